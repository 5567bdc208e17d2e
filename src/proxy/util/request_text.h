/* Commands in the form in which clients send them. */
#ifndef BULKHEAD_PROXY_UTIL_REQUEST_TEXT_H
#define BULKHEAD_PROXY_UTIL_REQUEST_TEXT_H

#include "bulkhead/base/arg.h"
#include "bulkhead/resp/writer.h"

static inline void request_text_write(struct buf *out, uint32_t argc, const struct arg *argv)
{
	resp_write_array_head(out, argc);
	for (uint32_t i = 0; i < argc; i++)
		resp_write_bulk(out, argv[i].ptr, argv[i].len);
}

#endif
