/* ca_bundle.h - the file with the certificate authorities that this host trusts.
 *
 * Each distribution has its own path. The one compiled into OpenSSL and libcurl is wrong where the
 * programs come from the tarball, with libraries that were built for Debian. */
#ifndef COMMON_CA_BUNDLE_H
#define COMMON_CA_BUNDLE_H

#define CA_BUNDLE_BYTES_MAX ((size_t)4 << 20)

/* The first of the known absolute paths that exists; Debian's if none does. */
const char *ca_bundle_path(void);

/* The same for the system in the directory `root`. The result does not begin with `root`. */
const char *ca_bundle_path_in(const char *root);

#endif
