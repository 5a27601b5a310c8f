/* x509_intact.h - finds damage in PEM files by what they carry anyway, so that they stay plain PEM
 * for other tools. Dates and trust are not checked. Both return ERR_CORRUPT. */
#ifndef COMMON_X509_INTACT_H
#define COMMON_X509_INTACT_H

#include "common/err.h"

/* The private part of the key belongs to its public part. */
int x509_key_is_intact(const char *key_pem, struct err *e);

/* Every certificate in `pem` parses, and the first is signed by one in `pem` or `issuers_pem`. With
 * `issuers_pem` NULL each must be self-signed. */
int x509_certificates_are_intact(const char *pem, const char *issuers_pem, struct err *e);

#endif
