/* One-shot SHA-1 and SHA-256 over libmd, which allocates nothing and makes no system call here. */
#include <sha1.h>
#include <sha2.h>

#include "bulkhead/base/hash.h"

_Static_assert(HASH_SHA1_SIZE == SHA1_DIGEST_LENGTH, "size of a SHA-1 digest");
_Static_assert(HASH_SHA256_SIZE == SHA256_DIGEST_LENGTH, "size of a SHA-256 digest");

void hash_sha1(const void *p, size_t n, uint8_t out[HASH_SHA1_SIZE])
{
	SHA1_CTX context;

	SHA1Init(&context);
	if (n > 0)
		SHA1Update(&context, p, n);
	SHA1Final(out, &context);
}

void hash_sha256(const void *p, size_t n, uint8_t out[HASH_SHA256_SIZE])
{
	SHA2_CTX context;

	SHA256Init(&context);
	if (n > 0)
		SHA256Update(&context, p, n);
	SHA256Final(out, &context);
}
