#include "archive-local.h"

#include <stdio.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/panic.h"

enum {
	CONNECT_S = 10,
	SILENT_S = 30, /* without a byte, until a connection is given up */
};

CURL *http_open(void)
{
	const char *ca_file = aws_variable("AWS_CA_BUNDLE");
	CURL *c = curl_easy_init();

	if (!c)
		fatal(EX_OSERR, "cannot initialize libcurl");
	curl_easy_setopt(c, CURLOPT_DEFAULT_PROTOCOL, "https");
	curl_easy_setopt(c, CURLOPT_PROTOCOLS_STR, "http,https");
	curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(c, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_S);
	curl_easy_setopt(c, CURLOPT_LOW_SPEED_LIMIT, 1L);
	curl_easy_setopt(c, CURLOPT_LOW_SPEED_TIME, (long)SILENT_S);
	if (ca_file)
		curl_easy_setopt(c, CURLOPT_CAINFO, ca_file);
	return c;
}

bool http_is_error_temporary(CURLcode result)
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

bool http_is_status_temporary(long status)
{
	return (status / 100 == 5 && status != 501) || status == 408 || status == 429;
}

void http_find_text(struct buf *answer, const char *tag, char *dst, size_t size)
{
	const char *at, *end;

	buf_append(answer, "", 1);
	answer->len--;
	at = strstr(answer->data, tag);
	at = at ? at + strlen(tag) : "";
	end = strchr(at, '<');
	snprintf(dst, size, "%.*s", (int)(end ? end - at : 0), at);
}
