/* What the commands on hashes share. All of them have CMD_COPIES_ARGS. */
#ifndef BULKHEAD_TYPES_HASH_COMMAND_HASH_LOCAL_H
#define BULKHEAD_TYPES_HASH_COMMAND_HASH_LOCAL_H

#include "bulkhead/store/value.h"
#include "types/common/command/handler.h"
#include "types/hash/store/hash.h"

/* Is there memory for so many more fields with the texts of the arguments? If not, aborts. */
bool hash_may_grow(struct exec *x, const struct entry *e, uint64_t fields);
/* Is there memory for an expiry of so many fields? Short ones are stored anew for it. */
bool hash_may_retime(struct exec *x, const struct entry *e, uint32_t fields);

/* FIELDS numfields field …, from argument `at` to the end; answers the error, `bad_number` for a
 * number that is none. */
bool hash_read_fields(struct exec *x, uint32_t at, const char *bad_number, uint32_t *ret_first);
#define ERR_NO_FIELDS "ERR Number of fields must be a positive integer"
/* Argument i as the time at which fields expire, absolute in ms; answers the error. */
bool hash_read_time(struct exec *x, uint32_t i, bool in_seconds, bool is_absolute, uint64_t *ret);

/* The field of argument i belongs to the next event. */
static inline void hash_note_field(struct exec *x, uint32_t i)
{
	notify_subkey(x->sh, x->argv[i].ptr, x->argv[i].len);
}
/* The event of those fields, in front of what was posted since the mark. */
static inline void hash_notify_at(struct exec *x, size_t mark, const struct key *k,
				  const char *event)
{
	notify_hash(x->sh, mark, 0, x->db, k, event);
}
static inline void hash_notify(struct exec *x, const struct key *k, const char *event)
{
	hash_notify_at(x, notify_mark(x->sh), k, event);
}

#endif
