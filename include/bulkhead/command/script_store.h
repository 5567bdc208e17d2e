/* Scripts and libraries as the commands on them see them. Worker. */
#ifndef BULKHEAD_COMMAND_SCRIPT_STORE_H
#define BULKHEAD_COMMAND_SCRIPT_STORE_H

#include "bulkhead/base/hash.h"
#include "bulkhead/command/exec.h"

#define ERR_SCRIPT_TOO_LONG "ERR script too long: at most 16 MiB"

/* 40 hex digits in any case. False: it is something else. */
bool script_sha_parse(const struct arg *a, uint8_t ret[HASH_SHA1_SIZE]);

/* Argument 1 of a shard_function_put; argument 2 is the library's data (store/scripts.h). */
struct library_head {
	uint32_t name_len, code_len, functions;
};

/* What orders a change of a library after those of former primaries (ADR 187). */
struct library_term {
	uint64_t since_ms; /* 0: there are no primaries */
	bool has_one_writer;
	uint64_t removals_kept_ms; /* no shard forgets a removal sooner */
};

void libraries_set_term(struct library_term (*current)(void));

/* What FUNCTION DUMP and RESTORE exchange: the next library's code, appended to `code`. 1: there is
 * one; 0: there are no more; -1: the bytes are no such thing. */
int library_dump_next(const uint8_t **at, const uint8_t *end, struct buf *code);
/* Is it a payload with the right checksum and version? *ret_end is where libraries end. */
bool library_dump_is_valid(const struct arg *payload, const uint8_t **ret_end);

#endif
