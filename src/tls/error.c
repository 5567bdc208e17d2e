/* OpenSSL's errors, in words that tell an operator what to correct. */
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdarg.h>
#include <stdio.h>

#include "tls-local.h"

bool tls_refuse(char *error, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vsnprintf(error, TLS_ERROR_MAX, format, args);
	va_end(args);
	return false;
}

const char *tls_library_error(void)
{
	const char *text = ERR_reason_error_string(ERR_peek_error());

	return text ? text : "unknown OpenSSL error";
}

static const char *secret_failure(int reason)
{
	switch (reason) {
	case SSL_R_BINDER_DOES_NOT_VERIFY:
	case SSL_R_SSLV3_ALERT_ILLEGAL_PARAMETER:
	case SSL_R_TLSV1_ALERT_DECRYPT_ERROR:
		return "wrong secret: the two ends have different secrets";
	case SSL_R_CERTIFICATE_VERIFY_FAILED:
	case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
	case SSL_R_NO_SHARED_SIGNATURE_ALGORITHMS:
		return "the remote end does not authenticate with a secret";
	default:
		return NULL;
	}
}

static const char *protocol_failure(int reason)
{
	switch (reason) {
	case SSL_R_WRONG_VERSION_NUMBER:
	case SSL_R_HTTP_REQUEST:
	case SSL_R_UNKNOWN_PROTOCOL:
	case SSL_R_PACKET_LENGTH_TOO_LONG:
		return "the remote end does not speak TLS";
	case SSL_R_UNSUPPORTED_PROTOCOL:
	case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
		return "no TLS version in common";
	case SSL_R_NO_SHARED_CIPHER:
		return "no cipher in common";
	case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
		return "the remote end sent no certificate";
	case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
		return "the remote end requires a client certificate";
	case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
		return "the remote end refused our certificate: unknown CA";
	case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
		return "the remote end refused our certificate: expired";
	case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
	case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
	case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
		return "the remote end refused our certificate";
	case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
		return "the remote end refused the handshake: check ciphers and credentials";
	default:
		return tls_library_error();
	}
}

static const char *verify_failure(long result)
{
	switch (result) {
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
	case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
	case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
	case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
		return "unknown CA";
	default:
		return X509_verify_cert_error_string(result);
	}
}

void tls_describe_failure(const SSL *ssl, char *text, size_t size)
{
	unsigned long last = ERR_peek_last_error();
	int reason = ERR_GET_LIB(last) == ERR_LIB_SSL ? ERR_GET_REASON(last) : 0;
	const char *cause = tls_psk_is_enabled(ssl) ? secret_failure(reason) : NULL;

	/* Only the contexts of peers have that flag. A client expects the name of its host. */
	if (SSL_get_verify_result(ssl) == X509_V_ERR_HOSTNAME_MISMATCH &&
	    (X509_VERIFY_PARAM_get_hostflags(SSL_CTX_get0_param(SSL_get_SSL_CTX(ssl))) &
	     X509_CHECK_FLAG_NO_WILDCARDS))
		snprintf(text, size, "remote certificate refused: it has none of tls-peer-names");
	else if (!cause && reason == SSL_R_CERTIFICATE_VERIFY_FAILED)
		snprintf(text, size, "remote certificate refused: %s",
			 verify_failure(SSL_get_verify_result(ssl)));
	else
		snprintf(text, size, "%s", cause ? cause : protocol_failure(reason));
}
