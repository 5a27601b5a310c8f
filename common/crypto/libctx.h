/* libctx.h - the OpenSSL library context for a swarm's own keys and certificates.
 *
 * Before 3.2, OpenSSL matches every decoder against every key type each time it parses a key or a
 * certificate, and likewise its encoders. That is most of a join's time and a third of a
 * handshake's. This context has the same algorithms from the same provider, but no keys other
 * than ECDSA, RSA and X25519, and only the decoders and encoders for certificates and PKCS 8. */
#ifndef COMMON_LIBCTX_H
#define COMMON_LIBCTX_H

#include <openssl/types.h>

/* One for the process, for any thread; never freed. NULL, which OpenSSL takes for its default
 * context, from 3.2 on and where the host has configured FIPS mode or another provider. */
OSSL_LIB_CTX *libctx_internal(void);

#endif
