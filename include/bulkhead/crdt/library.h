/* A function library as a definition (crdt/definition.h). Its tie is the start of the code's SHA-1,
 * and its body is: code length varint | functions varint | data as in store/scripts.h
 *
 * Pure; any process. The decoder trusts nothing.
 */
#ifndef BULKHEAD_CRDT_LIBRARY_H
#define BULKHEAD_CRDT_LIBRARY_H

#include "bulkhead/crdt/definition.h"

struct library_notice {
	enum notice_type kind;
	struct slice name;
	struct definition_state state;
	/* Of a BODY. */
	uint32_t code_len, functions;
	struct slice data;
};

void library_notice_put(struct buf *out, const struct library_notice *notice);
/* Consumes the rest of the input. Returns false if it is malformed. */
bool library_notice_read(struct wire *in, struct library_notice *ret);

#endif
