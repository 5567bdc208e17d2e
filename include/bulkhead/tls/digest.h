/* Digests that HTTP needs and src/base does not have. Any thread. */
#ifndef BULKHEAD_TLS_DIGEST_H
#define BULKHEAD_TLS_DIGEST_H

#include <stdbool.h>
#include <stddef.h>

enum { TLS_CONTENT_MD5_SIZE = 25 };

/* The value of a Content-MD5 header (RFC 1864) for `n` bytes. False if OpenSSL offers no MD5. */
bool tls_content_md5(const void *p, size_t n, char out[TLS_CONTENT_MD5_SIZE]);

#endif
