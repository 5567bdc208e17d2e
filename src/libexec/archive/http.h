/* What requests to the object store and to the sources of its credentials have in common. */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_HTTP_H
#define BULKHEAD_LIBEXEC_ARCHIVE_HTTP_H

#include <curl/curl.h>
#include <stdbool.h>

#include "bulkhead/base/buf.h"

/* Returns a handle with timeouts and $AWS_CA_BUNDLE, for which a bare host means HTTPS. Fatal on
 * failure. After curl_global_init(). */
CURL *http_open(void);

/* These return true if the same request may succeed later. */
bool http_is_error_temporary(CURLcode result);
bool http_is_status_temporary(long status);

/* Copies the text that follows `tag`, such as "<Code>", in an XML answer; "" if there is none. */
void http_find_text(struct buf *answer, const char *tag, char *dst, size_t size);

#endif
