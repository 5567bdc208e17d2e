#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/logfile.h"

static ssize_t write_lines(void *cookie, const char *text, size_t n)
{
	(void)cookie;
	for (size_t at = 0, len; at < n; at += len + 1) {
		const char *lf = memchr(text + at, '\n', n - at);

		len = lf ? (size_t)(lf - text) - at : n - at;
		if (len > 0)
			log_write(LOG_LEVEL_INFO, "%.*s", (int)len, text + at);
	}
	return (ssize_t)n;
}

void log_capture_stdio(const char *role)
{
	FILE *lines;

	if (!getenv(LOG_JSON_ENVIRONMENT))
		return;
	log_open(role, -1);
	lines = fopencookie(NULL, "w", (cookie_io_functions_t){ .write = write_lines });
	if (!lines)
		return;
	setlinebuf(lines);
	stdout = stderr = lines;
}
