/* What admin-port answers, by path. Independent of the HTTP library. */
#ifndef BULKHEAD_LIBEXEC_MONITOR_ROUTES_H
#define BULKHEAD_LIBEXEC_MONITOR_ROUTES_H

#include "bulkhead/base/buf.h"

struct response {
	unsigned status;
	const char *content_type;
	struct buf body; /* the caller frees it */
};

/* May wait for the supervisor; see monitor_fetch(). */
struct response routes_answer(const char *method, const char *path);

#endif
