/* An archive in a bucket, through libcurl, which signs the requests (AWS signature version 4).
 *
 * The SHA-256 of what is sent goes with it, so the store refuses what has changed on the way. Where
 * the store knows If-Match and If-None-Match, nobody replaces an object that he has not read;
 * elsewhere reading it right before has to do.
 */
#include <ctype.h>
#include <curl/curl.h>
#include <errno.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/aws_credentials.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/tls/digest.h"
#include "place-local.h"

#define DEFAULT_REGION "us-east-1"
enum {
	URL_MAX = 2048,
	CONNECT_S = 10,
	SILENT_S = 30, /* without a byte, until a connection is given up */
	ERROR_TEXT_MAX = 4096,
};

struct s3 {
	struct place place;
	CURL *curl;
	char base[URL_MAX / 2]; /* ENDPOINT/BUCKET/PREFIX */
	char provider[96];
	struct aws_credentials credentials;
	bool wants_bare_etag; /* the store rejects the quotes in If-Match, as Ceph does */
};

/* One request and its answer. */
struct request {
	struct s3 *s3;
	const char *method, *name;
	bool is_head;                            /* the answer has no body */
	const struct buf *data;                  /* NULL: nothing is sent */
	const char *condition, *condition_value; /* a header; NULL: none */
	struct curl_slist *headers;
	long status;
	struct buf *out;  /* NULL: the answer is not needed */
	struct buf error; /* what a store says that refuses */
	char etag[PLACE_VERSION_MAX];
};

static struct s3 *of(struct place *p)
{
	return (struct s3 *)(void *)p;
}

/* ---- what libcurl calls; `size` is always 1 ------------------------------------------------- */

static size_t on_write(char *data, size_t size, size_t n, void *arg)
{
	struct request *r = arg;
	bool is_good;
	long status = 0;
	struct buf *to;

	(void)size;
	curl_easy_getinfo(r->s3->curl, CURLINFO_RESPONSE_CODE, &status);
	is_good = status / 100 == 2;
	to = is_good ? r->out : &r->error;
	if (to && to->len + n > (is_good ? OBJECT_BYTES_MAX : ERROR_TEXT_MAX))
		return is_good ? 0 : n; /* the status of a long error page still counts */
	if (to)
		buf_append(to, data, n);
	return n;
}

static size_t on_header(char *data, size_t size, size_t n, void *arg)
{
	struct request *r = arg;
	static const char name[] = "etag:";
	size_t at = sizeof(name) - 1, end = n;

	(void)size;
	if (n <= at || strncasecmp(data, name, at) != 0)
		return n;
	while (at < end && isspace((unsigned char)data[at]))
		at++;
	while (end > at && isspace((unsigned char)data[end - 1]))
		end--;
	snprintf(r->etag, sizeof(r->etag), "%.*s", (int)(end - at), data + at);
	return n;
}

/* ---- a request ------------------------------------------------------------------------------ */

static void add_header(struct request *r, const char *name, const char *value)
{
	struct buf line = { 0 };
	struct curl_slist *more;

	buf_printf(&line, "%s: %s%c", name, value, '\0');
	more = curl_slist_append(r->headers, line.data);
	buf_free(&line);
	if (!more)
		fatal(EX_OSERR, "out of memory");
	r->headers = more;
}

static void set_request(struct request *r, const char *url)
{
	static const struct buf nothing;
	const struct aws_credentials *credentials = &r->s3->credentials;
	char sum[PLACE_VERSION_MAX], md5[TLS_CONTENT_MD5_SIZE];
	CURL *c = r->s3->curl;

	place_sum(r->data ? r->data : &nothing, sum);
	add_header(r, "x-amz-content-sha256", sum);
	if (credentials->token[0])
		add_header(r, "x-amz-security-token", credentials->token);
	if (r->condition)
		add_header(r, r->condition, r->condition_value);
	curl_easy_setopt(c, CURLOPT_USERNAME, credentials->key);
	curl_easy_setopt(c, CURLOPT_PASSWORD, credentials->secret);
	curl_easy_setopt(c, CURLOPT_HTTPGET, 1L);
	curl_easy_setopt(c, CURLOPT_NOBODY, (long)r->is_head);
	if (r->data) {
		add_header(r, "Content-Type", "application/octet-stream");
		/* Object Lock requires a checksum, and this is the one that every store knows. */
		if (tls_content_md5(r->data->data, r->data->len, md5))
			add_header(r, "Content-MD5", md5);
		curl_easy_setopt(c, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)r->data->len);
		curl_easy_setopt(c, CURLOPT_POSTFIELDS, r->data->data);
	}
	curl_easy_setopt(c, CURLOPT_CUSTOMREQUEST, r->method);
	curl_easy_setopt(c, CURLOPT_URL, url);
	curl_easy_setopt(c, CURLOPT_HTTPHEADER, r->headers);
	curl_easy_setopt(c, CURLOPT_WRITEDATA, r);
	curl_easy_setopt(c, CURLOPT_HEADERDATA, r);
}

/* What stands between <tag> and </tag> in the store's answer. */
static void find_text(struct buf *answer, const char *tag, char *dst, size_t size)
{
	const char *at, *end;

	buf_append(answer, "", 1);
	answer->len--;
	at = strstr(answer->data, tag);
	at = at ? at + strlen(tag) : "";
	end = strchr(at, '<');
	snprintf(dst, size, "%.*s", (int)(end ? end - at : 0), at);
}

static int judge_status(struct request *r, long status)
{
	char code[64], text[180];

	if (status / 100 == 2)
		return 0;
	find_text(&r->error, "<Code>", code, sizeof(code));
	find_text(&r->error, "<Message>", text, sizeof(text));
	snprintf(r->s3->place.why, PLACE_WHY_MAX,
		 "the object store rejected %s %.200s/%s: %ld %s%s%s", r->method, r->s3->base,
		 r->name, status, code, text[0] ? ": " : "", text);
	r->s3->place.is_failure_temporary = (status / 100 == 5 && status != 501) || status == 408 ||
					    status == 429 || strcmp(code, "RequestTimeout") == 0;
	switch (status) {
	case 404:
		/* A bucket that is not there is no object that is not there. */
		return strcmp(code, "NoSuchBucket") == 0 ? -EIO : -ENOENT;
	case 409: /* another one is being written */
	case 412:
		return -ESTALE;
	case 401:
	case 403:
		return -EACCES;
	case 501:
		return -ENOSYS;
	default:
		return -EIO;
	}
}

static bool is_temporary(CURLcode result)
{
	switch (result) {
	case CURLE_COULDNT_RESOLVE_PROXY:
	case CURLE_COULDNT_RESOLVE_HOST:
	case CURLE_COULDNT_CONNECT:
	case CURLE_OPERATION_TIMEDOUT:
	case CURLE_SSL_CONNECT_ERROR:
	case CURLE_SEND_ERROR:
	case CURLE_RECV_ERROR:
	case CURLE_GOT_NOTHING:
	case CURLE_PARTIAL_FILE:
	case CURLE_HTTP2:
	case CURLE_HTTP2_STREAM:
		return true;
	default:
		return false;
	}
}

static int perform_once(struct request *r)
{
	char url[URL_MAX], text[CURL_ERROR_SIZE] = "";
	struct s3 *s3 = r->s3;
	CURLcode result;
	int err;

	snprintf(url, sizeof(url), "%s/%s", s3->base, r->name);
	set_request(r, url);
	curl_easy_setopt(s3->curl, CURLOPT_ERRORBUFFER, text);
	result = curl_easy_perform(s3->curl);
	curl_easy_setopt(s3->curl, CURLOPT_ERRORBUFFER, NULL);
	curl_easy_getinfo(s3->curl, CURLINFO_RESPONSE_CODE, &r->status);
	if (result == CURLE_OK) {
		err = judge_status(r, r->status);
	} else {
		snprintf(s3->place.why, PLACE_WHY_MAX, "%.200s: %s", url,
			 text[0] ? text : curl_easy_strerror(result));
		s3->place.is_failure_temporary = is_temporary(result);
		err = -EIO;
	}
	curl_slist_free_all(r->headers);
	r->headers = NULL;
	buf_free(&r->error);
	return err;
}

/* True if they have changed. A file that is unusable, perhaps half written, changes nothing. */
static bool reload_credentials(struct s3 *s3)
{
	char error[AWS_CREDENTIALS_ERROR_MAX], *why = s3->place.why;
	struct aws_credentials fresh;
	bool has_changed;

	if (!aws_credentials_load(s3->place.options.credentials, &fresh, error)) {
		snprintf(why + strlen(why), PLACE_WHY_MAX - strlen(why), "; %.300s", error);
		return false;
	}
	has_changed = memcmp(&fresh, &s3->credentials, sizeof(fresh)) != 0;
	s3->credentials = fresh;
	explicit_bzero(&fresh, sizeof(fresh));
	return has_changed;
}

static int perform(struct request *r)
{
	int err = perform_once(r);

	/* AWS answers an expired token with 400. */
	if ((err == -EACCES || r->status == 400) && reload_credentials(r->s3))
		err = perform_once(r);
	return err;
}

/* ---- the place ------------------------------------------------------------------------------ */

static int get(struct place *p, const char *name, struct buf *out, char *version)
{
	struct request r = { .s3 = of(p), .method = "GET", .name = name, .out = out };
	size_t before = out->len;
	int err = perform(&r);

	if (err != 0)
		out->len = before;
	else if (version)
		snprintf(version, PLACE_VERSION_MAX, "%s", r.etag);
	return err;
}

/* For stores that ignore the conditions. */
static int check_version(struct place *p, const char *name, const char *version)
{
	char there[PLACE_VERSION_MAX] = "";
	struct buf old = { 0 };
	int err = get(p, name, &old, there);

	buf_free(&old);
	if (err != 0 && err != -ENOENT)
		return err;
	return strcmp(there, version) == 0
		       ? 0
		       : place_fail(p, -ESTALE, "another writer has modified", name);
}

static int put_if_match(struct request *r, const char *etag, bool is_bare)
{
	char value[PLACE_VERSION_MAX];
	const char *quote = is_bare ? strchr(etag, '"') : NULL;
	int err;

	if (quote)
		snprintf(value, sizeof(value), "%.*s", (int)strcspn(quote + 1, "\""), quote + 1);
	r->condition = "If-Match";
	r->condition_value = quote ? value : etag;
	err = perform(r);
	r->condition = r->condition_value = NULL;
	return err;
}

/* A refused condition means another writer only if the object has changed. Otherwise the store may
 * want the ETag in the other form. The write is never made without a condition that the store
 * enforces: its reads could be stale. */
static int replace(struct request *r, const char *etag)
{
	struct place *p = &r->s3->place;

	for (int form = 0; form < 2; form++) {
		int err = put_if_match(r, etag, r->s3->wants_bare_etag);

		if (r->status != 412)
			return err;
		err = check_version(p, r->name, etag);
		if (err != 0)
			return err;
		r->s3->wants_bare_etag = !r->s3->wants_bare_etag;
	}
	snprintf(p->why, PLACE_WHY_MAX,
		 "PUT %.200s/%s: 412 PreconditionFailed although the object is unchanged; the "
		 "store rejects If-Match with its own ETag, quoted or not",
		 r->s3->base, r->name);
	return -EIO;
}

static int put(struct place *p, const char *name, const struct buf *data, char *version)
{
	struct request r = { .s3 = of(p), .method = "PUT", .name = name, .data = data };
	int err = version ? check_version(p, name, version) : 0;

	if (err != 0)
		return err;
	if (version && !version[0]) {
		r.condition = "If-None-Match";
		r.condition_value = "*";
	}
	err = version && version[0] ? replace(&r, version) : perform(&r);
	r.condition = NULL;
	if (err == -ENOSYS && version)
		err = perform(&r); /* it does not know conditions, and says so */
	if (err == 0 && version)
		snprintf(version, PLACE_VERSION_MAX, "%s", r.etag);
	return err;
}

static int size(struct place *p, const char *name, uint64_t *ret)
{
	struct request r = { .s3 = of(p), .method = "HEAD", .name = name, .is_head = true };
	curl_off_t bytes = -1;
	int err = perform(&r);

	if (err != 0)
		return err;
	curl_easy_getinfo(r.s3->curl, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &bytes);
	*ret = bytes > 0 ? (uint64_t)bytes : 0;
	return 0;
}

static int remove_object(struct place *p, const char *name)
{
	struct request r = { .s3 = of(p), .method = "DELETE", .name = name };
	int err = perform(&r);

	return err == -ENOENT ? 0 : err;
}

static void close_s3(struct place *p)
{
	curl_easy_cleanup(of(p)->curl);
	explicit_bzero(&of(p)->credentials, sizeof(of(p)->credentials));
	mem_free(p);
}

/* ---- options -------------------------------------------------------------------------------- */

/* libcurl would take a bare host for plain HTTP. */
static const char *missing_scheme(const char *endpoint)
{
	if (strncasecmp(endpoint, "https://", 8) == 0 || strncasecmp(endpoint, "http://", 7) == 0)
		return "";
	if (strstr(endpoint, "://"))
		fatal(EX_CONFIG, "the S3 endpoint must begin with https:// or http://");
	return "https://";
}

static void set_base(struct s3 *s3, const struct place_options *o, const char *region)
{
	static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
				      "0123456789-._/";
	const char *path = o->to + strlen("s3://");
	size_t len = strlen(path), endpoint = strlen(o->endpoint);

	while (len > 0 && path[len - 1] == '/')
		len--;
	while (endpoint > 0 && o->endpoint[endpoint - 1] == '/')
		endpoint--;
	if (len == 0 || path[0] == '/' || strspn(path, allowed) < len)
		fatal(EX_CONFIG,
		      "%s is not s3://BUCKET/PREFIX of letters, digits and the characters -._/",
		      o->to);
	if (endpoint + len + strlen(region) + 32 > sizeof(s3->base))
		fatal(EX_CONFIG, "the archive URL is too long");
	if (endpoint > 0)
		snprintf(s3->base, sizeof(s3->base), "%s%.*s/%.*s", missing_scheme(o->endpoint),
			 (int)endpoint, o->endpoint, (int)len, path);
	else
		snprintf(s3->base, sizeof(s3->base), "https://s3.%s.amazonaws.com/%.*s", region,
			 (int)len, path);
}

static void set_options(struct s3 *s3)
{
	const char *ca_file = getenv("AWS_CA_BUNDLE");
	CURL *c = s3->curl;

	curl_easy_setopt(c, CURLOPT_AWS_SIGV4, s3->provider);
	curl_easy_setopt(c, CURLOPT_PROTOCOLS_STR, "http,https");
	curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(c, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_S);
	curl_easy_setopt(c, CURLOPT_LOW_SPEED_LIMIT, 1L);
	curl_easy_setopt(c, CURLOPT_LOW_SPEED_TIME, (long)SILENT_S);
	curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, on_write);
	curl_easy_setopt(c, CURLOPT_HEADERFUNCTION, on_header);
	if (ca_file && ca_file[0])
		curl_easy_setopt(c, CURLOPT_CAINFO, ca_file);
}

struct place *s3_open(const struct place_options *options)
{
	static const struct place_kind kind = { close_s3, put, get, size, remove_object, NULL };
	struct s3 *s3 = mem_calloc(1, sizeof(*s3));
	const char *region = options->region[0] ? options->region : DEFAULT_REGION;
	char error[AWS_CREDENTIALS_ERROR_MAX];

	s3->place.kind = &kind;
	if (!aws_credentials_load(options->credentials, &s3->credentials, error))
		fatal(EX_CONFIG, "%s", error);
	set_base(s3, options, region);
	snprintf(s3->provider, sizeof(s3->provider), "aws:amz:%s:s3", region);
	s3->curl = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK ? curl_easy_init() : NULL;
	if (!s3->curl)
		fatal(EX_OSERR, "cannot initialize libcurl");
	set_options(s3);
	return &s3->place;
}
