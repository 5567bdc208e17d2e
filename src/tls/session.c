/* A TLS connection with the semantics of a socket.
 *
 * OpenSSL writes its records to a buffer of the session, which is then sent with one system call.
 * SSL_write() therefore never has to be retried, and SSL_read() never waits for a writable socket.
 * If the socket takes only part of the buffer, tls_write() reports one byte less than it encrypted
 * and reports that byte once the buffer has drained. The caller sees a short write and keeps the
 * connection open and watched without knowing about the buffer.
 *
 * OpenSSL's error queue is empty between calls, so that the hot path does not have to clear it.
 */
#include "bulkhead/tls/session.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sysexits.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"

#include "tls-local.h"

enum {
	UNSENT_MAX = 4 * TLS_WRITE_MAX, /* stops a peer that provokes alerts and never reads */
	UNSENT_KEPT = 2048,             /* a larger buffer is freed when it has drained */
	RECEIVES_MAX = 8,               /* per call: records without data cannot hold the caller */
	CAUSE_MAX = 112,
};

struct tls_session {
	SSL *ssl;
	struct buf unsent;
	int fd;
	int error; /* an errno; once set, the session is dead */
	unsigned receives_left;
	bool is_byte_withheld;
	char withheld;
	bool is_at_end;
	bool has_input;
	bool is_still_readable; /* only sending has failed, and input is left */
	char cause[CAUSE_MAX];
};

static void fail(struct tls_session *session, int error, const char *cause)
{
	session->is_still_readable = false;
	if (session->error != 0)
		return;
	session->error = error;
	snprintf(session->cause, sizeof(session->cause), "%s", cause);
}

static int bio_read(BIO *bio, char *bytes, size_t len, size_t *ret_len)
{
	struct tls_session *session = BIO_get_data(bio);
	ssize_t n;

	/* The end and errors are recorded in the session; to OpenSSL they look like EAGAIN. */
	BIO_set_retry_read(bio);
	if (session->receives_left == 0)
		return 0;
	n = recv(session->fd, bytes, len, MSG_DONTWAIT);
	/* A short read has emptied the socket. */
	session->receives_left = n == (ssize_t)len ? session->receives_left - 1 : 0;
	if (n == 0)
		session->is_at_end = true;
	if (n < 0 && errno != EAGAIN && errno != EINTR)
		fail(session, errno, strerror(errno));
	*ret_len = n > 0 ? (size_t)n : 0;
	return n > 0;
}

static int bio_write(BIO *bio, const char *bytes, size_t len, size_t *ret_len)
{
	struct tls_session *session = BIO_get_data(bio);

	if (session->unsent.len + len > UNSENT_MAX)
		fail(session, ENOBUFS, "the remote end does not read");
	else
		buf_append(&session->unsent, bytes, len);
	*ret_len = len;
	return 1;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
	(void)bio;
	(void)number;
	(void)pointer;
	return command == BIO_CTRL_FLUSH;
}

static BIO *create_bio(void)
{
	static BIO_METHOD *method;

	if (!method) {
		method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "session");
		if (!method)
			return NULL;
		BIO_meth_set_read_ex(method, bio_read);
		BIO_meth_set_write_ex(method, bio_write);
		BIO_meth_set_ctrl(method, bio_control);
	}
	return BIO_new(method);
}

/* Returns 0 when nothing is left to send, else EAGAIN or the socket's error. */
static int flush(struct tls_session *session)
{
	struct buf *unsent = &session->unsent;
	ssize_t n;

	if (unsent->len == 0)
		return 0;
	n = send(session->fd, unsent->data, unsent->len, MSG_DONTWAIT | MSG_NOSIGNAL);
	if (n < 0)
		return errno == EINTR ? EAGAIN : errno;
	buf_consume(unsent, (size_t)n);
	if (unsent->len > 0)
		return EAGAIN;
	buf_trim(unsent, UNSENT_KEPT);
	return 0;
}

/* Records why an OpenSSL call made no progress, unless it only needs more input. */
static void note_result(struct tls_session *session, int result)
{
	int error = SSL_get_error(session->ssl, result);
	char cause[CAUSE_MAX];

	if (error == SSL_ERROR_WANT_READ)
		return;
	if (error == SSL_ERROR_ZERO_RETURN) {
		session->is_at_end = true;
	} else {
		tls_describe_failure(session->ssl, cause, sizeof(cause));
		fail(session, EPROTO, cause);
	}
	ERR_clear_error();
}

/* A remote end that refuses us sends an alert and closes; the alert says more than EPIPE. */
static void fail_sending(struct tls_session *session, int error)
{
	const bool has_ended = tls_has_ended(session);

	fail(session, error, strerror(error));
	session->is_still_readable = !has_ended;
}

/* True when nothing is left to send. */
static bool drain(struct tls_session *session)
{
	int error = flush(session);

	if (error != 0 && error != EAGAIN)
		fail_sending(session, error);
	return error == 0;
}

static ssize_t no_progress(const struct tls_session *session)
{
	errno = session->error != 0 ? session->error : EAGAIN;
	return -1;
}

static struct tls_session *create_session(SSL_CTX *context, int fd)
{
	struct tls_session *session = mem_calloc(1, sizeof(*session));
	BIO *bio = create_bio();

	session->fd = fd;
	session->ssl = SSL_new(context);
	if (!bio || !session->ssl)
		fatal(EX_OSERR, "cannot create a TLS session: %s", tls_library_error());
	BIO_set_data(bio, session);
	BIO_set_init(bio, 1);
	SSL_set_bio(session->ssl, bio, bio);
	return session;
}

struct tls_session *tls_session_accept(struct tls_context *context, int fd)
{
	struct tls_session *session = create_session(context->ssl, fd);

	SSL_set_accept_state(session->ssl);
	return session;
}

static bool expect_host(SSL *ssl, const char *host)
{
	char name[TLSEXT_MAXLEN_host_name + 1];

	if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host))
		return true;
	SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
	return (size_t)snprintf(name, sizeof(name), "%s", host) < sizeof(name) &&
	       SSL_set_tlsext_host_name(ssl, name) && SSL_set1_host(ssl, name);
}

struct tls_session *tls_session_connect(struct tls_context *context, int fd, const char *host)
{
	struct tls_session *session =
		create_session(context->connecting ? context->connecting : context->ssl, fd);

	SSL_set_connect_state(session->ssl);
	if (host && !expect_host(session->ssl, host))
		fail(session, EINVAL, "invalid host name");
	ERR_clear_error();
	return session;
}

void tls_session_destroy(struct tls_session *session)
{
	if (!session)
		return;
	if (session->error == 0 && SSL_is_init_finished(session->ssl)) {
		(void)SSL_shutdown(session->ssl);
		(void)flush(session);
	}
	SSL_free(session->ssl);
	ERR_clear_error();
	buf_free(&session->unsent);
	mem_free(session);
}

enum tls_status tls_handshake(struct tls_session *session)
{
	bool is_drained;
	int result;

	if (session->error != 0)
		return TLS_FAILED;
	session->receives_left = RECEIVES_MAX;
	result = SSL_do_handshake(session->ssl);
	tls_wipe_stack();
	if (result != 1)
		note_result(session, result);
	ERR_clear_error();
	if (session->is_at_end)
		fail(session, ECONNRESET, "connection closed during the TLS handshake");
	/* A client may send its request and leave without waiting for a session ticket. */
	is_drained = result == 1 ? flush(session) != EAGAIN : drain(session);
	if (session->error != 0)
		return TLS_FAILED;
	if (!is_drained)
		return TLS_WANT_WRITE;
	session->has_input = result == 1 && SSL_has_pending(session->ssl);
	return result == 1 ? TLS_DONE : TLS_WANT_READ;
}

ssize_t tls_read(struct tls_session *session, void *bytes, size_t len)
{
	size_t total = 0;

	session->receives_left = RECEIVES_MAX;
	session->has_input =
		(session->error == 0 || session->is_still_readable) && !session->is_at_end;
	while (session->has_input && total < len) {
		size_t n;

		if (SSL_read_ex(session->ssl, (char *)bytes + total, len - total, &n)) {
			total += n;
			session->has_input = SSL_has_pending(session->ssl);
			continue;
		}
		note_result(session, 0);
		(void)flush(session); /* an alert */
		session->has_input = false;
	}
	if (total > 0 || (session->is_at_end && session->error == 0))
		return (ssize_t)total;
	return no_progress(session);
}

bool tls_has_input(const struct tls_session *session)
{
	return session->has_input || session->is_at_end || session->error != 0;
}

bool tls_has_ended(struct tls_session *session)
{
	size_t n;
	char byte;

	if (session->error != 0 || session->is_at_end)
		return true;
	session->receives_left = 1;
	session->has_input = SSL_peek_ex(session->ssl, &byte, 1, &n) == 1;
	if (!session->has_input)
		note_result(session, 0);
	return session->error != 0 || session->is_at_end;
}

ssize_t tls_write(struct tls_session *session, const void *bytes, size_t len)
{
	size_t taken = session->is_byte_withheld ? 1 : 0;
	size_t n;

	if (len == 0)
		return 0;
	if (session->is_byte_withheld && *(const char *)bytes != session->withheld)
		fail(session, EINVAL, "output changed after it was encrypted");
	if (session->error != 0 || !drain(session))
		return no_progress(session);
	session->is_byte_withheld = false;
	if (len > TLS_WRITE_MAX)
		len = TLS_WRITE_MAX;
	if (taken == len)
		return (ssize_t)len;
	if (SSL_write_ex(session->ssl, (const char *)bytes + taken, len - taken, &n)) {
		session->is_byte_withheld = !drain(session);
		session->withheld = ((const char *)bytes)[len - 1];
	} else {
		note_result(session, 0);
		fail(session, EPROTO, "incomplete TLS handshake message");
	}
	taken = session->is_byte_withheld ? len - 1 : len;
	return session->error == 0 && taken > 0 ? (ssize_t)taken : no_progress(session);
}

void tls_seal(struct tls_session *session, struct buf *bytes)
{
	struct buf records = { 0 };
	size_t at = session->is_byte_withheld ? 1 : 0;

	while (session->error == 0) {
		const size_t left = at < bytes->len ? bytes->len - at : 0;
		size_t n = 0;

		if (left == 0 || !SSL_write_ex(session->ssl, bytes->data + at,
					       left < TLS_WRITE_MAX ? left : TLS_WRITE_MAX, &n)) {
			(void)SSL_shutdown(session->ssl);
			fail(session, ESHUTDOWN, "the session has ended");
		}
		at += n;
		buf_append(&records, session->unsent.data, session->unsent.len);
		buf_clear(&session->unsent);
	}
	ERR_clear_error();
	buf_free(bytes);
	*bytes = records;
}

const char *tls_error(const struct tls_session *session)
{
	return session->cause;
}

bool tls_peer_name(const struct tls_session *session, char *name, size_t size)
{
	const X509 *cert = SSL_get0_peer_certificate(session->ssl);
	const X509_NAME *subject;
	unsigned char *text = NULL;
	bool is_valid;
	int index, len;

	if (!cert || SSL_get_verify_result(session->ssl) != X509_V_OK)
		return false;
	subject = X509_get_subject_name(cert);
	index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
	if (index < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, index) >= 0)
		return false;
	len = ASN1_STRING_to_UTF8(&text,
				  X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)));
	is_valid = len > 0 && (size_t)len < size && !memchr(text, '\0', (size_t)len);
	if (is_valid) {
		memcpy(name, text, (size_t)len);
		name[len] = '\0';
	}
	OPENSSL_free(text);
	ERR_clear_error();
	return is_valid;
}

bool tls_is_resumed(const struct tls_session *session)
{
	return SSL_session_reused(session->ssl) == 1;
}
