/* Loads certificates, keys and parameters from PEM bytes into a context. */
#include <openssl/err.h>
#include <openssl/pem.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/panic.h"

#include "tls-local.h"

struct passphrase {
	const char *text;
	bool is_needed;
};

/* Passed to every reader: OpenSSL's default would prompt on the terminal. */
static int give_passphrase(char *out, int size, int is_writing, void *arg)
{
	struct passphrase *passphrase = arg;
	size_t len = passphrase && passphrase->text ? strlen(passphrase->text) : 0;

	(void)is_writing;
	if (passphrase)
		passphrase->is_needed = true;
	if (len == 0 || len > (size_t)size)
		return -1;
	memcpy(out, passphrase->text, len);
	return (int)len;
}

static BIO *open_pem(const struct credential *file)
{
	BIO *bio = BIO_new_mem_buf(file->pem, (int)file->len);

	if (!bio)
		fatal(EX_OSERR, "out of memory while reading %s", file->name);
	ERR_clear_error();
	return bio;
}

/* Calls use() for each certificate of the file. There must be one, and none may be damaged. */
static bool load_certificates(SSL_CTX *ssl, const struct credential *file,
			      bool (*use)(SSL_CTX *ssl, X509 *cert), char *error)
{
	BIO *bio = open_pem(file);
	bool is_usable = true;
	size_t count = 0;
	X509 *cert;

	while (is_usable &&
	       (cert = PEM_read_bio_X509_AUX(bio, NULL, give_passphrase, NULL)) != NULL) {
		is_usable = use(ssl, cert);
		X509_free(cert);
		count++;
	}
	BIO_free(bio);
	if (!is_usable || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
		return tls_refuse(error, "%s: invalid certificate: %s", file->name,
				  tls_library_error());
	return count > 0 || tls_refuse(error, "%s: no PEM certificate found", file->name);
}

static bool add_to_chain(SSL_CTX *ssl, X509 *cert)
{
	if (!SSL_CTX_get0_certificate(ssl))
		return SSL_CTX_use_certificate(ssl, cert) == 1;
	return SSL_CTX_add1_chain_cert(ssl, cert) == 1;
}

static bool add_to_trusted(SSL_CTX *ssl, X509 *cert)
{
	return X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl), cert) == 1;
}

bool tls_load_identity(SSL_CTX *ssl, const struct credential *cert, const struct credential *key,
		       const char *passphrase, char *error)
{
	struct passphrase asked = { .text = passphrase };
	EVP_PKEY *parsed;
	bool is_match;
	BIO *bio;

	if (!cert->name || !key->name)
		return tls_refuse(error, "both a certificate and its private key are required");
	if (!load_certificates(ssl, cert, add_to_chain, error))
		return false;
	bio = open_pem(key);
	parsed = PEM_read_bio_PrivateKey(bio, NULL, give_passphrase, &asked);
	BIO_free(bio);
	if (!parsed)
		return tls_refuse(error, "%s: %s", key->name,
				  asked.is_needed ? "wrong or missing passphrase"
						  : "no valid PEM private key found");
	is_match = X509_check_private_key(SSL_CTX_get0_certificate(ssl), parsed) == 1 &&
		   SSL_CTX_use_PrivateKey(ssl, parsed) == 1;
	EVP_PKEY_free(parsed);
	return is_match || tls_refuse(error, "%s: private key does not match the certificate %s",
				      key->name, cert->name);
}

bool tls_load_cas(SSL_CTX *ssl, const struct credential *cas, char *error)
{
	return !cas->name || load_certificates(ssl, cas, add_to_trusted, error);
}

bool tls_load_dh_params(SSL_CTX *ssl, const struct credential *params, char *error)
{
	EVP_PKEY *parsed;
	BIO *bio;

	if (!params->name) {
		SSL_CTX_set_dh_auto(ssl, 1);
		return true;
	}
	bio = open_pem(params);
	parsed = PEM_read_bio_Parameters(bio, NULL);
	BIO_free(bio);
	if (parsed && EVP_PKEY_is_a(parsed, "DH") && SSL_CTX_set0_tmp_dh_pkey(ssl, parsed))
		return true;
	EVP_PKEY_free(parsed);
	return tls_refuse(error, "%s: no usable DH parameters found", params->name);
}
