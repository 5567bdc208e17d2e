/* Commands on the expiry of a hash's fields: an array with an answer for each field. */
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/unchanged.h"
#include "exec/exec.h"
#include "types/hash/command/hash-local.h"
#include "types/hash/store/mutate_hash.h"

enum condition { ALWAYS, IF_NONE, IF_SOME, IF_LATER, IF_EARLIER };

/* What is answered for a field. */
enum { NO_FIELD = -2, NO_EXPIRY = -1, NOT_CHANGED = 0, CHANGED = 1, REMOVED = 2 };

bool hash_read_fields(struct exec *x, uint32_t at, const char *bad_number, uint32_t *ret_first)
{
	int64_t n;
	if (at + 1 >= x->argc || !exec_arg_is(&x->argv[at], "fields"))
		return refuse(x, "ERR Mandatory argument FIELDS is missing or not at the right "
				 "position");
	if (!exec_i64_within(x, at + 1, 1, INT64_MAX, bad_number, &n))
		return false;
	if (n != (int64_t)x->argc - at - 2)
		return refuse(x,
			      "ERR The `numfields` parameter must match the number of arguments");
	*ret_first = at + 2;
	return true;
}

/* ---- setting ---- */

static enum condition read_condition(const struct arg *a)
{
	if (exec_arg_is(a, "nx"))
		return IF_NONE;
	if (exec_arg_is(a, "xx"))
		return IF_SOME;
	if (exec_arg_is(a, "gt"))
		return IF_LATER;
	return exec_arg_is(a, "lt") ? IF_EARLIER : ALWAYS;
}

/* `had` is the field's expiry, 0 if none; that counts as later than any. */
static bool holds(enum condition c, uint64_t had, uint64_t at)
{
	switch (c) {
	case IF_NONE:
		return had == 0;
	case IF_SOME:
		return had != 0;
	case IF_LATER:
		return had != 0 && at > had;
	case IF_EARLIER:
		return had == 0 || at < had;
	default:
		return true;
	}
}

bool hash_read_time(struct exec *x, uint32_t i, bool in_seconds, bool is_absolute, uint64_t *ret)
{
	int64_t value, at;
	if (!read_at_least(x, i, 0, "ERR invalid expire time, must be >= 0", &value))
		return false;
	if (!exec_expiry(value, in_seconds, is_absolute ? 0 : (int64_t)x->sh->now_ms, &at) ||
	    (uint64_t)at > HASH_EXPIRE_MAX) {
		exec_error_expiry(x);
		return false;
	}
	*ret = (uint64_t)at;
	return true;
}

bool hash_may_retime(struct exec *x, const struct entry *e, uint32_t fields)
{
	enum { UNASKED = 64, SHORT_FIELD_MAX = 1100 };
	if (!hash_may_grow(x, e, fields))
		return false;
	return !e || fields <= UNASKED ||
	       exec_may_store(x, (uint64_t)fields * SHORT_FIELD_MAX, fields);
}

static int expire_field(struct exec *x, const struct key *k, struct entry **e, uint32_t arg,
			enum condition c, uint64_t at)
{
	const struct arg *field = &x->argv[arg];
	struct hash_item item;
	if (!mut_hash_lookup(x->sh, x->db, k, e, field->ptr, field->len, &item))
		return NO_FIELD;
	if (!holds(c, item.expire_ms, at))
		return NOT_CHANGED;
	if (at <= shard_expiry_ms(x->sh)) {
		*e = mut_hash_remove(x->sh, x->db, k, *e, field->ptr, field->len, REMOVE_DELETED);
		return REMOVED;
	}
	*e = mut_hash_ttl_set(x->sh, x->db, k, *e, field->ptr, field->len, at);
	return CHANGED;
}

static void expire(struct exec *x, bool in_seconds, bool is_absolute)
{
	struct key k;
	struct entry *e;
	uint64_t at;
	uint32_t first;
	if (!lookup_write(x, 1, TYPE_HASH, &k, &e) ||
	    !hash_read_time(x, 2, in_seconds, is_absolute, &at))
		return;
	enum condition c = read_condition(&x->argv[3]);
	if (!hash_read_fields(x, c == ALWAYS ? 3 : 4,
			      "ERR Parameter `numFields` should be greater than 0", &first) ||
	    !hash_may_retime(x, e, x->argc - first))
		return;
	resp_write_array_head(x->reply, x->argc - first);
	size_t mark = notify_mark(x->sh);
	bool has_removed = false, has_changed = false;
	for (uint32_t i = first; i < x->argc; i++) {
		int answer = expire_field(x, &k, &e, i, c, at);
		if (answer == REMOVED || answer == CHANGED) /* never both in one command */
			hash_note_field(x, i);
		has_removed |= answer == REMOVED;
		has_changed |= answer == CHANGED;
		resp_write_int(x->reply, answer);
	}
	if (has_removed)
		hash_notify_at(x, mark, &k, "hdel");
	if (has_changed)
		hash_notify(x, &k, "hexpire");
}

void run_hexpire(struct exec *x)
{
	expire(x, true, false);
}

void run_hpexpire(struct exec *x)
{
	expire(x, false, false);
}

void run_hexpireat(struct exec *x)
{
	expire(x, true, true);
}

void run_hpexpireat(struct exec *x)
{
	expire(x, false, true);
}

void run_hpersist(struct exec *x)
{
	struct key k;
	struct entry *e;
	uint32_t first;
	if (!lookup_write(x, 1, TYPE_HASH, &k, &e) ||
	    !hash_read_fields(x, 2, ERR_NO_FIELDS, &first) ||
	    !hash_may_retime(x, e, x->argc - first))
		return;
	resp_write_array_head(x->reply, x->argc - first);
	bool has_changed = false;
	for (uint32_t i = first; i < x->argc; i++) {
		const struct arg *field = &x->argv[i];
		struct hash_item item;
		int answer = NO_FIELD;
		if (mut_hash_lookup(x->sh, x->db, &k, &e, field->ptr, field->len, &item)) {
			answer = item.expire_ms != 0 ? CHANGED : NO_EXPIRY;
			if (item.expire_ms != 0)
				e = mut_hash_ttl_set(x->sh, x->db, &k, e, field->ptr, field->len,
						     TTL_NONE);
			else
				e = mut_unchanged_field_persist(x->sh, x->db, &k, e, field->ptr,
								field->len);
		}
		if (answer == CHANGED)
			hash_note_field(x, i);
		has_changed |= answer == CHANGED;
		resp_write_int(x->reply, answer);
	}
	if (has_changed)
		hash_notify(x, &k, "hpersist");
}

/* ---- showing ---- */

static int64_t shown(const struct exec *x, uint64_t expire_ms, bool in_seconds, bool is_absolute)
{
	uint64_t base = is_absolute ? 0 : x->sh->now_ms;
	uint64_t ms = expire_ms > base ? expire_ms - base : 0;
	return (int64_t)(in_seconds ? (ms + 999) / 1000 : ms);
}

static void reply_expiry(struct exec *x, bool in_seconds, bool is_absolute)
{
	struct entry *e;
	uint32_t first;
	if (!lookup_read(x, 1, TYPE_HASH, &e) || !hash_read_fields(x, 2, ERR_NO_FIELDS, &first))
		return;
	resp_write_array_head(x->reply, x->argc - first);
	for (uint32_t i = first; i < x->argc; i++) {
		const struct arg *field = &x->argv[i];
		struct hash_item item;
		int64_t answer = NO_FIELD;
		if (e && hash_find(e, shard_expiry_ms(x->sh), field->ptr, field->len, &item))
			answer = item.expire_ms == 0
					 ? NO_EXPIRY
					 : shown(x, item.expire_ms, in_seconds, is_absolute);
		resp_write_int(x->reply, answer);
	}
}

void run_httl(struct exec *x)
{
	reply_expiry(x, true, false);
}

void run_hpttl(struct exec *x)
{
	reply_expiry(x, false, false);
}

void run_hexpiretime(struct exec *x)
{
	reply_expiry(x, true, true);
}

void run_hpexpiretime(struct exec *x)
{
	reply_expiry(x, false, true);
}
