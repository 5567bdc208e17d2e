/* An archive in a bucket, through libcurl, which signs the requests (AWS signature version 4).
 *
 * The SHA-256 of what is sent goes with it, so the store refuses what has changed on the way. Where
 * the store knows If-Match and If-None-Match, nobody replaces an object that he has not read;
 * elsewhere reading it right before has to do.
 */
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/tls/digest.h"
#include "place-local.h"

#define DEFAULT_REGION "us-east-1"
enum {
	URL_MAX = 2048,
	REGION_MAX = 63,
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
	const struct aws_keys *credentials = &r->s3->credentials.grant.keys;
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
}

static int judge_status(struct request *r, long status)
{
	char code[64], text[180];

	if (status / 100 == 2)
		return 0;
	http_find_text(&r->error, "<Code>", code, sizeof(code));
	http_find_text(&r->error, "<Message>", text, sizeof(text));
	snprintf(r->s3->place.why, PLACE_WHY_MAX,
		 "the object store rejected %s %.200s/%s: %ld %s%s%s", r->method, r->s3->base,
		 r->name, status, code, text[0] ? ": " : "", text);
	r->s3->place.is_failure_temporary =
		http_is_status_temporary(status) || strcmp(code, "RequestTimeout") == 0;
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

static int perform_once(struct request *r)
{
	char url[URL_MAX], text[CURL_ERROR_SIZE] = "";
	struct s3 *s3 = r->s3;
	struct curl_header *etag;
	CURLcode result;
	int err;

	snprintf(url, sizeof(url), "%s/%s", s3->base, r->name);
	set_request(r, url);
	curl_easy_setopt(s3->curl, CURLOPT_ERRORBUFFER, text);
	result = curl_easy_perform(s3->curl);
	curl_easy_setopt(s3->curl, CURLOPT_ERRORBUFFER, NULL);
	curl_easy_getinfo(s3->curl, CURLINFO_RESPONSE_CODE, &r->status);
	if (curl_easy_header(s3->curl, "ETag", 0, CURLH_HEADER, -1, &etag) == CURLHE_OK)
		snprintf(r->etag, sizeof(r->etag), "%s", etag->value);
	if (result == CURLE_OK) {
		err = judge_status(r, r->status);
	} else {
		snprintf(s3->place.why, PLACE_WHY_MAX, "%.200s: %s", url,
			 text[0] ? text : curl_easy_strerror(result));
		s3->place.is_failure_temporary = http_is_error_temporary(result);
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
	const struct aws_grant *grant = &s3->credentials.grant;
	char *why = s3->place.why;
	bool has_changed;

	if (aws_credentials_renew(&s3->credentials, &has_changed))
		return has_changed;
	snprintf(why + strlen(why), PLACE_WHY_MAX - strlen(why), "; %.300s", grant->error);
	s3->place.is_failure_temporary |= grant->is_failure_temporary;
	return false;
}

static int perform(struct request *r)
{
	struct s3 *s3 = r->s3;

	if (!aws_credentials_prepare(&s3->credentials)) {
		snprintf(s3->place.why, PLACE_WHY_MAX, "%s", s3->credentials.grant.error);
		s3->place.is_failure_temporary = s3->credentials.grant.is_failure_temporary;
		r->status = 0;
		return -EACCES;
	}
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
		err = place_check_version(p, r->name, etag);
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
	/* For stores that ignore the conditions. */
	int err = version ? place_check_version(p, name, version) : 0;
	/* Then only the store's condition can tell that the object is missing. */
	const bool is_hidden = err == -EACCES && !version[0];

	if (err != 0 && !is_hidden)
		return err;
	if (version && !version[0]) {
		r.condition = "If-None-Match";
		r.condition_value = "*";
	}
	err = version && version[0] ? replace(&r, version) : perform(&r);
	r.condition = NULL;
	if (err == -ENOSYS && version && !is_hidden)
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
	char aws[AWS_ENDPOINT_MAX];

	aws_default_endpoint("s3", region, aws);
	const char *url = o->endpoint[0] ? o->endpoint : aws;
	size_t len = strlen(path), endpoint = strlen(url);

	while (len > 0 && path[len - 1] == '/')
		len--;
	while (endpoint > 0 && url[endpoint - 1] == '/')
		endpoint--;
	if (len == 0 || path[0] == '/' || strspn(path, allowed) < len)
		fatal(EX_CONFIG,
		      "%s is not s3://BUCKET/PREFIX of letters, digits and the characters -._/",
		      o->to);
	if (endpoint + len + 32 > sizeof(s3->base))
		fatal(EX_CONFIG, "the archive URL is too long");
	snprintf(s3->base, sizeof(s3->base), "%s%.*s/%.*s", missing_scheme(url), (int)endpoint, url,
		 (int)len, path);
}

/* It may become part of a host name. */
static const char *default_region(void)
{
	const char *name = aws_variable("AWS_REGION") ? "AWS_REGION" : "AWS_DEFAULT_REGION";
	const char *region = aws_variable(name);

	for (const char *c = region; c && *c; c++) {
		if ((!isalnum((unsigned char)*c) && !strchr("-_", *c)) || c - region >= REGION_MAX)
			fatal(EX_CONFIG, "%s is '%.80s', which is not the name of a region", name,
			      region);
	}
	return region ? region : DEFAULT_REGION;
}

struct place *s3_open(const struct place_options *options)
{
	static const struct place_kind kind = { close_s3, put, get, size, remove_object, NULL };
	struct s3 *s3 = mem_calloc(1, sizeof(*s3));
	const char *region = options->region[0] ? options->region : default_region();

	s3->place.kind = &kind;
	aws_credentials_init(&s3->credentials, options->credentials);
	set_base(s3, options, region);
	snprintf(s3->provider, sizeof(s3->provider), "aws:amz:%s:s3", region);
	if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
		fatal(EX_OSERR, "cannot initialize libcurl");
	s3->curl = http_open();
	curl_easy_setopt(s3->curl, CURLOPT_AWS_SIGV4, s3->provider);
	curl_easy_setopt(s3->curl, CURLOPT_WRITEFUNCTION, on_write);
	return &s3->place;
}
