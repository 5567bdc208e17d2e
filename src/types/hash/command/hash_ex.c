/* Commands that read or write fields and remove them or change their expiry in the same step:
 * HGETDEL, HGETEX, HSETEX. */
#include <limits.h>

#include "bulkhead/resp/writer.h"
#include "bulkhead/store/unchanged.h"
#include "exec/exec.h"
#include "types/hash/command/hash-local.h"
#include "types/hash/store/mutate_hash.h"

enum kind { GETEX, SETEX };

enum expiry { UNSET, KEEP, PERSIST, TIME };

struct options {
	enum kind kind;
	enum expiry expiry;
	uint64_t at;                        /* with TIME: absolute in ms */
	bool only_if_none;                  /* FNX */
	bool only_if_all;                   /* FXX */
	bool if_key_absent, if_key_present; /* NX, XX */
	uint32_t first, n; /* the fields: argument of the first one; 0: not seen yet */
};

/* ---- options ---- */

/* Texts of a field among the arguments. */
static uint32_t width(const struct options *o)
{
	return o->kind == SETEX ? 2 : 1;
}

/* FIELDS is argument *i, which is then the last one of the fields. */
static bool read_fields(struct exec *x, struct options *o, uint32_t *i)
{
	const char *bad_number = "ERR invalid number of fields";
	int64_t n = 0;
	if (o->first != 0)
		return refuse(x, "ERR FIELDS keyword specified multiple times");
	if (*i + 1 < x->argc && !exec_i64_within(x, *i + 1, 1, INT_MAX, bad_number, &n))
		return false;
	if (*i + 1 >= x->argc || n * width(o) > x->argc - *i - 2)
		return refuse(x, "ERR wrong number of arguments");
	o->first = *i + 2;
	o->n = (uint32_t)n;
	*i += 1 + o->n * width(o);
	return true;
}

static bool set_expiry(struct exec *x, struct options *o, enum expiry expiry)
{
	if (o->expiry != UNSET) {
		exec_errorf(x,
			    "ERR Only one of EX, PX, EXAT, PXAT or %s arguments can be specified",
			    o->kind == SETEX ? "KEEPTTL" : "PERSIST");
		return false;
	}
	o->expiry = expiry;
	return true;
}

/* Is argument i EX, PX, EXAT or PXAT? */
static bool is_time(const struct exec *x, uint32_t i, bool *ret_in_seconds, bool *ret_is_absolute)
{
	const struct arg *a = &x->argv[i];
	*ret_in_seconds = exec_arg_is(a, "ex") || exec_arg_is(a, "exat");
	*ret_is_absolute = exec_arg_is(a, "exat") || exec_arg_is(a, "pxat");
	return *ret_in_seconds || *ret_is_absolute || exec_arg_is(a, "px");
}

static bool read_time(struct exec *x, struct options *o, uint32_t *i, bool in_seconds,
		      bool is_absolute)
{
	if (!set_expiry(x, o, TIME))
		return false;
	if (*i + 1 >= x->argc)
		return refuse(x, "ERR missing expire time");
	(*i)++;
	return hash_read_time(x, *i, in_seconds, is_absolute, &o->at);
}

static bool read_condition(struct exec *x, struct options *o, bool if_all)
{
	if (o->only_if_all || o->only_if_none)
		return refuse(x, "ERR Only one of FXX or FNX arguments can be specified");
	o->only_if_all = if_all;
	o->only_if_none = !if_all;
	return true;
}

static bool read_key_condition(struct exec *x, struct options *o, bool if_present)
{
	*(if_present ? &o->if_key_present : &o->if_key_absent) = true;
	if (o->if_key_present && o->if_key_absent)
		exec_error(x, ERR_SYNTAX);
	return !x->is_error;
}

static bool read_option(struct exec *x, struct options *o, uint32_t *i)
{
	const struct arg *a = &x->argv[*i];
	bool is_set = o->kind == SETEX, in_seconds, is_absolute;
	if (exec_arg_is(a, "fields"))
		return read_fields(x, o, i);
	if (is_time(x, *i, &in_seconds, &is_absolute))
		return read_time(x, o, i, in_seconds, is_absolute);
	if (is_set && exec_arg_is(a, "keepttl"))
		return set_expiry(x, o, KEEP);
	if (!is_set && exec_arg_is(a, "persist"))
		return set_expiry(x, o, PERSIST);
	if (is_set && (exec_arg_is(a, "fxx") || exec_arg_is(a, "fnx")))
		return read_condition(x, o, exec_arg_is(a, "fxx"));
	if (is_set && (exec_arg_is(a, "xx") || exec_arg_is(a, "nx")))
		return read_key_condition(x, o, exec_arg_is(a, "xx"));
	exec_errorf(x, "ERR unknown argument: %.*s", a->len < 512 ? (int)a->len : 512,
		    (const char *)a->ptr);
	return false;
}

/* Options and fields, in any order. */
static bool read_options(struct exec *x, struct options *o)
{
	for (uint32_t i = 2; i < x->argc; i++)
		if (!read_option(x, o, &i))
			return false;
	if (o->first == 0)
		exec_error(x, "ERR missing FIELDS argument");
	return o->first != 0;
}

/* ---- HGETDEL, HGETEX ---- */

/* Answers the field of argument i as a bulk string, nil if it is absent. False: the command is
 * aborted, as memory is too short for the reply. */
static bool reply_field(struct exec *x, const struct key *k, struct entry **e, uint32_t i,
			struct hash_item *ret, bool *ret_is_there)
{
	const struct arg *field = &x->argv[i];
	*ret_is_there = mut_hash_lookup(x->sh, x->db, k, e, field->ptr, field->len, ret);
	if (!*ret_is_there) {
		resp_write_nil(x->reply, x->resp);
		return true;
	}
	if (!exec_may_reply_element(x, ret->value_len)) {
		exec_abort(x, ERR_OOM_NODE);
		return false;
	}
	resp_write_bulk(x->reply, hash_item_value(ret, NULL), ret->value_len);
	return true;
}

void run_hgetdel(struct exec *x)
{
	struct key k;
	struct entry *e;
	uint32_t first;
	if (!lookup_write(x, 1, TYPE_HASH, &k, &e) ||
	    !hash_read_fields(x, 2, ERR_NO_FIELDS, &first))
		return;
	resp_write_array_head(x->reply, x->argc - first);
	size_t mark = notify_mark(x->sh);
	bool has_removed = false;
	for (uint32_t i = first; i < x->argc; i++) {
		const struct arg *field = &x->argv[i];
		struct hash_item item;
		bool is_there;
		if (!reply_field(x, &k, &e, i, &item, &is_there))
			return;
		if (!is_there)
			continue;
		e = mut_hash_remove(x->sh, x->db, &k, e, field->ptr, field->len, REMOVE_DELETED);
		hash_note_field(x, i);
		has_removed = true;
	}
	if (has_removed)
		hash_notify_at(x, mark, &k, "hdel");
}

static struct entry *retime(struct exec *x, const struct options *o, const struct key *k,
			    struct entry *e, uint32_t i)
{
	const struct arg *field = &x->argv[i];
	if (o->expiry == TIME && o->at <= shard_expiry_ms(x->sh))
		return mut_hash_remove(x->sh, x->db, k, e, field->ptr, field->len, REMOVE_DELETED);
	return mut_hash_ttl_set(x->sh, x->db, k, e, field->ptr, field->len,
				o->expiry == TIME ? o->at : TTL_NONE);
}

/* `mark`: before the first field. */
static void notify_retimed(struct exec *x, const struct options *o, const struct key *k,
			   size_t mark)
{
	if (o->expiry == PERSIST)
		hash_notify_at(x, mark, k, "hpersist");
	else
		hash_notify_at(x, mark, k, o->at <= shard_expiry_ms(x->sh) ? "hdel" : "hexpire");
}

void run_hgetex(struct exec *x)
{
	struct options o = { .kind = GETEX };
	struct key k;
	struct entry *e;
	if (!lookup_write(x, 1, TYPE_HASH, &k, &e) || !read_options(x, &o))
		return;
	if (o.expiry != UNSET && !hash_may_retime(x, e, o.n))
		return;
	resp_write_array_head(x->reply, o.n);
	size_t mark = notify_mark(x->sh);
	bool has_changed = false;
	for (uint32_t i = o.first; i < o.first + o.n; i++) {
		struct hash_item item;
		bool is_there;
		if (!reply_field(x, &k, &e, i, &item, &is_there))
			return;
		if (!is_there || o.expiry == UNSET)
			continue;
		if (o.expiry == PERSIST && item.expire_ms == 0) {
			e = mut_unchanged_field_persist(x->sh, x->db, &k, e, x->argv[i].ptr,
							x->argv[i].len);
			continue;
		}
		e = retime(x, &o, &k, e, i);
		hash_note_field(x, i);
		has_changed = true;
	}
	if (has_changed)
		notify_retimed(x, &o, &k, mark);
}

/* ---- HSETEX ---- */

static bool holds(const struct exec *x, const struct options *o, const struct entry *e)
{
	struct hash_item item;
	if (e != NULL ? o->if_key_absent : o->if_key_present)
		return false;
	if (!o->only_if_all && !o->only_if_none)
		return true;
	for (uint32_t i = o->first; i < o->first + 2 * o->n; i += 2) {
		const struct arg *field = &x->argv[i];
		bool is_there = e != NULL &&
				hash_find(e, shard_expiry_ms(x->sh), field->ptr, field->len, &item);
		if (is_there != o->only_if_all)
			return false;
	}
	return true;
}

/* Sets the field of argument i; at a time that is over, removes it instead. */
static struct entry *set_field(struct exec *x, const struct options *o, const struct key *k,
			       struct entry *e, uint32_t i)
{
	const struct arg *field = &x->argv[i], *value = &x->argv[i + 1];
	struct hash_item item;
	/* What has expired is gone: its expiry is not kept. */
	bool is_there = mut_hash_lookup(x->sh, x->db, k, &e, field->ptr, field->len, &item);
	uint64_t at = o->expiry == TIME ? o->at : o->expiry == KEEP ? HASH_TTL_KEEP : TTL_NONE;
	if (o->expiry != TIME || at > shard_expiry_ms(x->sh))
		return mut_hash_set(x->sh, x->db, k, e, field->ptr, field->len, value->ptr,
				    value->len, at, NULL);
	if (!is_there)
		return e;
	return mut_hash_remove(x->sh, x->db, k, e, field->ptr, field->len, REMOVE_DELETED);
}

static void notify_fields(struct exec *x, const struct options *o, const struct key *k, size_t mark,
			  const char *event)
{
	for (uint32_t i = o->first; i < o->first + 2 * o->n; i += 2)
		hash_note_field(x, i);
	hash_notify_at(x, mark, k, event);
}

void run_hsetex(struct exec *x)
{
	struct options o = { .kind = SETEX };
	struct key k;
	struct entry *e;
	if (!read_options(x, &o) || !lookup_write(x, 1, TYPE_HASH, &k, &e))
		return;
	if (!holds(x, &o, e)) {
		resp_write_int(x->reply, 0);
		return;
	}
	if (!hash_may_grow(x, e, o.n))
		return;
	size_t mark = notify_mark(x->sh);
	for (uint32_t i = o.first; i < o.first + 2 * o.n; i += 2)
		e = set_field(x, &o, &k, e, i);
	if (o.expiry == TIME && o.at <= shard_expiry_ms(x->sh)) {
		notify_fields(x, &o, &k, mark, "hdel");
		notify_fields(x, &o, &k, mark, "hset");
	} else {
		notify_fields(x, &o, &k, notify_mark(x->sh), "hset");
		if (o.expiry == TIME)
			notify_fields(x, &o, &k, notify_mark(x->sh), "hexpire");
	}
	resp_write_int(x->reply, 1);
}
