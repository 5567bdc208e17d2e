/* Commands on the fields of a hash: setting, counting, removing, returning them. */
#include <math.h>

#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/hash/command/hash-local.h"
#include "types/hash/store/mutate_hash.h"
#include "util/util.h"

/* A request with more fields asks for memory first: for fewer, what the worker keeps ready for any
 * request is enough. */
enum { FIELDS_UNASKED = 64, ITEM_REPLY_OVERHEAD = 32 };

bool hash_may_grow(struct exec *x, const struct entry *e, uint64_t fields)
{
	uint64_t bytes = 0;
	/* A pack that becomes a table needs room for all of it again. */
	if (e && entry_encoding(e) != ENCODING_HASHTABLE) {
		fields += hash_count(e, HASH_EVERY);
		bytes = value_bytes(x->sh, e, 0);
	}
	if (fields <= FIELDS_UNASKED)
		return true;
	for (uint32_t i = 2; i < x->argc; i++)
		bytes += x->argv[i].len;
	return exec_may_store(x, bytes, fields);
}

/* ---- setting ---- */

/* Sets the pairs of the arguments; false if an error was answered. */
static bool set_pairs(struct exec *x, int64_t *ret_created)
{
	struct key k;
	struct entry *e;
	int64_t created = 0;
	if (x->argc % 2 != 0)
		return refuse_arity(x);
	if (!lookup_write(x, 1, TYPE_HASH, &k, &e) || !hash_may_grow(x, e, x->argc / 2 - 1))
		return false;
	for (uint32_t i = 2; i < x->argc; i += 2) {
		const struct arg *field = &x->argv[i], *value = &x->argv[i + 1];
		bool is_new = false;
		struct hash_item item;
		bool was_hidden = e && (e->flags & ENTRY_FIELD_TTL) &&
				  hash_find(e, HASH_EVERY, field->ptr, field->len, &item) &&
				  item.expire_ms != 0 && item.expire_ms <= shard_expiry_ms(x->sh);
		e = mut_hash_set(x->sh, x->db, &k, e, field->ptr, field->len, value->ptr,
				 value->len, TTL_NONE, &is_new);
		created += is_new || was_hidden;
		hash_note_field(x, i);
	}
	hash_notify(x, &k, "hset");
	*ret_created = created;
	return true;
}

void run_hset(struct exec *x)
{
	int64_t created = 0;
	if (set_pairs(x, &created))
		resp_write_int(x->reply, created);
}

void run_hmset(struct exec *x)
{
	int64_t created;
	if (set_pairs(x, &created))
		resp_write_ok(x->reply);
}

void run_hsetnx(struct exec *x)
{
	struct key k;
	struct entry *e;
	struct hash_item item;
	const struct arg *field = &x->argv[2], *value = &x->argv[3];
	if (!lookup_write(x, 1, TYPE_HASH, &k, &e) || !hash_may_grow(x, e, 1))
		return;
	bool is_there = mut_hash_lookup(x->sh, x->db, &k, &e, field->ptr, field->len, &item);
	if (!is_there) {
		mut_hash_set(x->sh, x->db, &k, e, field->ptr, field->len, value->ptr, value->len,
			     TTL_NONE, NULL);
		hash_note_field(x, 2);
		hash_notify(x, &k, "hset");
	}
	resp_write_int(x->reply, !is_there);
}

/* ---- counting ---- */

void run_hincrby(struct exec *x)
{
	struct key k;
	struct entry *e;
	struct hash_item item;
	int64_t delta, value = 0, result;
	const struct arg *field = &x->argv[2];
	if (!exec_i64(x, 3, NULL, &delta) || !lookup_write(x, 1, TYPE_HASH, &k, &e) ||
	    !hash_may_grow(x, e, 1))
		return;
	if (mut_hash_lookup(x->sh, x->db, &k, &e, field->ptr, field->len, &item) &&
	    !num_parse_i64((const char *)hash_item_value(&item, NULL), item.value_len, &value)) {
		exec_error(x, "ERR hash value is not an integer");
		return;
	}
	if (__builtin_add_overflow(value, delta, &result)) {
		exec_error(x, "ERR increment or decrement would overflow");
		return;
	}
	mut_hash_add(x->sh, x->db, &k, e, field->ptr, field->len, delta, result);
	hash_note_field(x, 2);
	hash_notify(x, &k, "hincrby");
	resp_write_int(x->reply, result);
}

/* The decimal in argument 3; its text must fit what effects carry. */
static bool read_delta(struct exec *x, long double *ret)
{
	const struct arg *a = &x->argv[3];
	if (!num_parse_ld((const char *)a->ptr, a->len, ret))
		return refuse(x, ERR_NOT_FLOAT);
	if (!isfinite(*ret))
		return refuse(x, "ERR value is NaN or Infinity");
	return true;
}

void run_hincrbyfloat(struct exec *x)
{
	struct key k;
	struct entry *e;
	struct hash_item item;
	long double delta, value = 0;
	char result[NUM_LD_MAX];
	const struct arg *field = &x->argv[2], *given = &x->argv[3];
	if (!read_delta(x, &delta) || !lookup_write(x, 1, TYPE_HASH, &k, &e) ||
	    !hash_may_grow(x, e, 1))
		return;
	if (mut_hash_lookup(x->sh, x->db, &k, &e, field->ptr, field->len, &item) &&
	    !num_parse_ld((const char *)hash_item_value(&item, NULL), item.value_len, &value)) {
		exec_error(x, "ERR hash value is not a float");
		return;
	}
	value += delta;
	if (!isfinite(value)) {
		exec_error(x, "ERR increment would produce NaN or Infinity");
		return;
	}
	size_t len = num_format_ld_human(result, value);
	mut_hash_add_float(x->sh, x->db, &k, e, field->ptr, field->len, (const char *)given->ptr,
			   given->len, result, len);
	hash_note_field(x, 2);
	hash_notify(x, &k, "hincrbyfloat");
	resp_write_bulk(x->reply, result, len);
}

/* ---- removing ---- */

void run_hdel(struct exec *x)
{
	struct key k;
	struct entry *e;
	int64_t removed = 0;
	if (!lookup_write(x, 1, TYPE_HASH, &k, &e))
		return;
	size_t mark = notify_mark(x->sh);
	for (uint32_t i = 2; e && i < x->argc; i++) {
		const struct arg *field = &x->argv[i];
		struct hash_item item;
		if (!mut_hash_lookup(x->sh, x->db, &k, &e, field->ptr, field->len, &item))
			continue;
		e = mut_hash_remove(x->sh, x->db, &k, e, field->ptr, field->len, REMOVE_DELETED);
		hash_note_field(x, i);
		removed++;
	}
	if (removed > 0)
		hash_notify_at(x, mark, &k, "hdel");
	resp_write_int(x->reply, removed);
}

/* ---- returning ---- */

/* Finds the field of argument i. */
static bool find(const struct exec *x, const struct entry *e, uint32_t i, struct hash_item *ret)
{
	return e && hash_find(e, shard_expiry_ms(x->sh), x->argv[i].ptr, x->argv[i].len, ret);
}

void run_hget(struct exec *x)
{
	struct entry *e;
	struct hash_item item;
	if (!lookup_read(x, 1, TYPE_HASH, &e))
		return;
	if (!find(x, e, 2, &item))
		resp_write_nil(x->reply, x->resp);
	else if (exec_may_reply(x, item.value_len))
		resp_write_bulk(x->reply, hash_item_value(&item, NULL), item.value_len);
}

void run_hmget(struct exec *x)
{
	struct entry *e;
	if (!lookup_read(x, 1, TYPE_HASH, &e))
		return;
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 2; i < x->argc; i++) {
		struct hash_item item;
		if (!find(x, e, i, &item))
			resp_write_nil(x->reply, x->resp);
		else if (exec_may_reply(x, item.value_len))
			resp_write_bulk(x->reply, hash_item_value(&item, NULL), item.value_len);
		else
			return;
	}
}

void run_hexists(struct exec *x)
{
	struct entry *e;
	struct hash_item item;
	if (lookup_read(x, 1, TYPE_HASH, &e))
		resp_write_int(x->reply, find(x, e, 2, &item));
}

void run_hstrlen(struct exec *x)
{
	struct entry *e;
	struct hash_item item;
	if (lookup_read(x, 1, TYPE_HASH, &e))
		resp_write_int(x->reply, find(x, e, 2, &item) ? (int64_t)item.value_len : 0);
}

void run_hlen(struct exec *x)
{
	struct entry *e;
	if (lookup_read(x, 1, TYPE_HASH, &e))
		resp_write_int(x->reply, e ? (int64_t)hash_count(e, shard_expiry_ms(x->sh)) : 0);
}

/* ---- all fields ---- */

struct listing {
	struct exec *x;
	bool fields, values;
	uint64_t bytes; /* of the reply, when it is measured */
};

static void measure(const struct hash_item *item, void *arg)
{
	struct listing *l = arg;
	l->bytes += (l->fields ? item->field_len + ITEM_REPLY_OVERHEAD : 0) +
		    (l->values ? item->value_len + ITEM_REPLY_OVERHEAD : 0);
}

static void list_item(const struct hash_item *item, void *arg)
{
	const struct listing *l = arg;
	if (l->fields)
		resp_write_bulk(l->x->reply, item->field, item->field_len);
	if (l->values)
		resp_write_bulk(l->x->reply, hash_item_value(item, NULL), item->value_len);
}

/* Measures the reply first only where it may be big. */
static bool may_list(struct exec *x, const struct entry *e, struct listing *l)
{
	if (entry_encoding(e) != ENCODING_HASHTABLE)
		return exec_may_reply(x, exec_value_bytes(x, e, 0));
	hash_each(e, shard_expiry_ms(x->sh), measure, l);
	return exec_may_reply(x, l->bytes);
}

static void list(struct exec *x, bool fields, bool values)
{
	struct entry *e;
	struct listing l = { .x = x, .fields = fields, .values = values };
	if (!lookup_read(x, 1, TYPE_HASH, &e))
		return;
	uint64_t n = e ? hash_count(e, shard_expiry_ms(x->sh)) : 0;
	if (e && !may_list(x, e, &l))
		return;
	if (fields && values)
		resp_write_map_head(x->reply, x->resp, n);
	else
		resp_write_array_head(x->reply, n);
	if (e)
		hash_each(e, shard_expiry_ms(x->sh), list_item, &l);
}

void run_hgetall(struct exec *x)
{
	list(x, true, true);
}

void run_hkeys(struct exec *x)
{
	list(x, true, false);
}

void run_hvals(struct exec *x)
{
	list(x, false, true);
}

/* ---- HSCAN ---- */

static void scan_visit(const struct hash_item *item, void *arg)
{
	struct collection_scan *s = arg;
	if (!collection_scan_takes(s, item->field, item->field_len))
		return;
	collection_scan_put(s, item->field, item->field_len);
	if (!s->no_values)
		collection_scan_put(s, hash_item_value(item, NULL), item->value_len);
}

static uint64_t scan_step(const struct entry *e, uint64_t cursor, struct collection_scan *s)
{
	return hash_scan(e, s->now_ms, cursor, scan_visit, s);
}

void run_hscan(struct exec *x)
{
	uint64_t cursor;
	struct entry *e;
	if (exec_cursor(x, 2, &cursor) && lookup_read(x, 1, TYPE_HASH, &e))
		collection_scan(x, e, cursor, scan_step, "novalues");
}
