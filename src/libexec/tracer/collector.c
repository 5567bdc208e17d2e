#include "tracer-local.h"

#include <curl/curl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/lines.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"

#define TRACES_PATH "/v1/traces"
enum { TIMEOUT_S = 10, HEADERS_BYTES_MAX = 64 << 10, RESPONSE_BYTES_MAX = 64 << 10 };

static CURLM *multi;
static CURL *request;
static const char *headers_path;
static struct curl_slist *headers;
static struct buf response;
static char error[CURL_ERROR_SIZE];

static size_t keep_response(char *data, size_t size, size_t n, void *arg)
{
	(void)arg;
	if (response.len + size * n <= RESPONSE_BYTES_MAX)
		buf_append(&response, data, size * n);
	return size * n;
}

/* Returns NULL, or the cause of a failure that leaves the headers as they were. */
static const char *read_headers(void)
{
	struct buf text = { 0 };
	const char *why =
		headers_path[0] ? lines_read_file(headers_path, HEADERS_BYTES_MAX, &text) : NULL;
	struct curl_slist *list = curl_slist_append(NULL, "Content-Type: application/json");

	list = curl_slist_append(list, "Expect:");
	buf_append(&text, "", 1);
	char *rest = text.data;

	for (const char *line; (line = strsep(&rest, "\r\n"));) {
		line += strspn(line, " \t");
		if (line[0] == '\0')
			continue;
		if (line[0] == ':' || line[strcspn(line, ": \t")] != ':')
			why = "each line must be Name: value";
		list = curl_slist_append(list, line);
	}
	buf_free(&text);
	curl_slist_free_all(why ? list : headers);
	if (!why)
		headers = list;
	curl_easy_setopt(request, CURLOPT_HTTPHEADER, headers);
	return why;
}

/* Runs before each request, so that a new API key needs no restart. */
static void update_headers(void)
{
	static bool has_warned;
	const char *why = read_headers();

	if (why && !headers)
		fatal(EX_CONFIG, "cannot read otlp-headers-file %s: %s", headers_path, why);
	if (why && !has_warned)
		log_warn("cannot read otlp-headers-file %s: %s; keeping the previous headers",
			 headers_path, why);
	has_warned = why != NULL;
}

static void set_url(const char *endpoint)
{
	const size_t path_len = strlen(TRACES_PATH);
	size_t len = strlen(endpoint);
	struct buf url = { 0 };

	len -= len > 0 && endpoint[len - 1] == '/';
	if (len > path_len && memcmp(endpoint + len - path_len, TRACES_PATH, path_len) == 0)
		len -= path_len;
	buf_append(&url, endpoint, len);
	buf_append(&url, TRACES_PATH, path_len + 1);
	curl_easy_setopt(request, CURLOPT_URL, url.data);
	buf_free(&url);
}

void collector_open(const char *endpoint, const char *headers_file)
{
	const char *ca_file = getenv("OTEL_EXPORTER_OTLP_CERTIFICATE");

	if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK || !(multi = curl_multi_init()) ||
	    !(request = curl_easy_init()))
		fatal(EX_OSERR, "cannot initialize libcurl");
	set_url(endpoint);
	curl_easy_setopt(request, CURLOPT_PROTOCOLS_STR, "http,https");
	headers_path = headers_file;
	update_headers();
	curl_easy_setopt(request, CURLOPT_USERAGENT, "bulkhead/" PACKAGE_VERSION);
	curl_easy_setopt(request, CURLOPT_TIMEOUT, (long)TIMEOUT_S);
	curl_easy_setopt(request, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(request, CURLOPT_QUICK_EXIT, 1L); /* do not wait for a stuck DNS lookup */
	curl_easy_setopt(request, CURLOPT_WRITEFUNCTION, keep_response);
	curl_easy_setopt(request, CURLOPT_ERRORBUFFER, error);
	if (ca_file && ca_file[0])
		curl_easy_setopt(request, CURLOPT_CAINFO, ca_file);
}

void collector_post(const struct buf *body)
{
	update_headers();
	buf_clear(&response);
	error[0] = '\0';
	curl_easy_setopt(request, CURLOPT_POSTFIELDSIZE, (long)body->len);
	curl_easy_setopt(request, CURLOPT_POSTFIELDS, body->data);
	if (curl_multi_add_handle(multi, request) != CURLM_OK)
		fatal(EX_OSERR, "libcurl cannot begin a request");
}

static void read_partial_success(struct collector_result *ret)
{
	json_t *root = json_loadb(response.data ? response.data : "", response.len, 0, NULL);
	const json_t *partial = json_object_get(root, "partialSuccess");
	const json_t *count = json_object_get(partial, "rejectedSpans");
	const char *message = json_string_value(json_object_get(partial, "errorMessage"));

	ret->rejected = json_is_string(count) ? strtoull(json_string_value(count), NULL, 10)
					      : (uint64_t)json_integer_value(count);
	if (ret->rejected > 0)
		snprintf(ret->why, sizeof(ret->why), "it rejects some spans: %.200s",
			 message ? message : "no reason given");
	json_decref(root);
}

/* Which failures are retried is as the OTLP specification says. */
static void judge(CURLcode result, struct collector_result *ret)
{
	curl_off_t retry_after = 0;
	long status = 0;

	*ret = (struct collector_result){ .outcome = COLLECTOR_RETRY };
	if (result != CURLE_OK) {
		snprintf(ret->why, sizeof(ret->why), "%s",
			 error[0] ? error : curl_easy_strerror(result));
		return;
	}
	curl_easy_getinfo(request, CURLINFO_RESPONSE_CODE, &status);
	if (status / 100 == 2) {
		ret->outcome = COLLECTOR_ACCEPTED;
		read_partial_success(ret);
		return;
	}
	curl_easy_getinfo(request, CURLINFO_RETRY_AFTER, &retry_after);
	ret->retry_after_s = retry_after > 0 ? (uint64_t)retry_after : 0;
	if (status != 429 && status != 502 && status != 503 && status != 504)
		ret->outcome = COLLECTOR_REFUSED;
	snprintf(ret->why, sizeof(ret->why), "HTTP status %ld", status);
}

bool collector_wait(int timeout_ms, struct collector_result *ret)
{
	const CURLMsg *done;
	int count;

	curl_multi_poll(multi, NULL, 0, timeout_ms, NULL);
	curl_multi_perform(multi, &count);
	done = curl_multi_info_read(multi, &count);
	if (!done)
		return false;
	judge(done->data.result, ret);
	curl_multi_remove_handle(multi, request);
	return true;
}
