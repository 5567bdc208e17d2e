#include "bulkhead/tls/digest.h"

#include <openssl/evp.h>

bool tls_content_md5(const void *p, size_t n, char out[TLS_CONTENT_MD5_SIZE])
{
	unsigned char sum[EVP_MAX_MD_SIZE];
	size_t len;

	/* It is only a checksum, so it need not come from a FIPS provider. */
	if (!EVP_Q_digest(NULL, "MD5", "-fips", p, n, sum, &len))
		return false;
	EVP_EncodeBlock((unsigned char *)out, sum, (int)len);
	return true;
}
