/* ed25519ph.h - verifies Ed25519ph (RFC 8032, 5.1.7), with which cosign 3 signs when its key is an
 * Ed25519 one. OpenSSL has this variant only from 3.2 on. */
#ifndef PROTO_TRUST_ED25519PH_H
#define PROTO_TRUST_ED25519PH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ED25519_KEY_BYTES       32
#define ED25519_SIGNATURE_BYTES 64

/* With an empty context. May leave errors in OpenSSL's queue. */
bool ed25519ph_verifies(const uint8_t key[ED25519_KEY_BYTES], const void *message, size_t n,
                        const uint8_t signature[ED25519_SIGNATURE_BYTES]);

#endif
