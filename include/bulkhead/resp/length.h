/* Walks a command in RESP without a parser's state. */
#ifndef BULKHEAD_RESP_LENGTH_H
#define BULKHEAD_RESP_LENGTH_H

#include "bulkhead/base/arg.h"
#include "bulkhead/resp/writer.h"

/* Consumes a header of that type, whose number and a line end fit into the bytes that follow. */
static inline bool resp_take_length(struct arg *rest, char type, uint32_t *ret)
{
	struct resp_head head;
	if (resp_read_head((const char *)rest->ptr, rest->len, &head) != RESP_READ_DONE ||
	    head.type != type || head.value < 0 ||
	    (uint64_t)head.value + head.bytes + 2 > rest->len)
		return false;
	*rest = (struct arg){ rest->ptr + head.bytes, rest->len - (uint32_t)head.bytes };
	*ret = (uint32_t)head.value;
	return true;
}

/* Consumes `count` bulk strings. The results point into them. */
static inline bool resp_take_bulks(struct arg *rest, uint32_t count, struct arg *ret)
{
	for (uint32_t i = 0; i < count; i++) {
		struct arg *a = &ret[i];
		if (!resp_take_length(rest, '$', &a->len))
			return false;
		a->ptr = rest->ptr;
		*rest = (struct arg){ rest->ptr + a->len + 2, rest->len - a->len - 2 };
	}
	return true;
}

#endif
