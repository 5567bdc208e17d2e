/* DUMP and RESTORE: one value as bytes that Redis and others of its kind understand.
 *
 *   kind (1) | value as in RDB files | RDB version (2) | CRC-64 of all before (8)
 *
 * with both numbers in little endian. Newer versions are accepted than Redis 7.0, whose version is
 * written, would accept itself.
 */

#include "bulkhead/base/bytes.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "generic/generic.h"

enum {
	FOOTER_VERSION_BYTES = 2,
	FOOTER_BYTES = 10,
};

void dump_write(struct buf *reply, const struct entry *e)
{
	struct buf payload;
	buf_init(&payload);
	rdb_payload_write(&payload, e);
	resp_write_bulk(reply, payload.data, payload.len);
	buf_free(&payload);
}

bool dump_may_reply(struct exec *x, const struct entry *e)
{
	return exec_may_reply(x, exec_value_bytes(x, e, 0));
}

void run_dump(struct exec *x)
{
	struct key k;
	exec_key(x, 1, &k);
	const struct entry *e = exec_lookup(x, &k);
	if (!e)
		resp_write_nil(x->reply, x->resp);
	else if (dump_may_reply(x, e))
		dump_write(x->reply, e);
}

/* ---- RESTORE ---- */

struct restore {
	bool replace, is_absolute;
	int64_t idle_seconds, freq; /* -1: not given */
	int64_t ttl;
};

/* A number that must not be negative (nor above `max`), with its own words for that. */
static bool read_bounded(struct exec *x, uint32_t i, int64_t max, const char *error, int64_t *ret)
{
	int64_t v;
	if (!exec_i64(x, i, NULL, &v))
		return false;
	if (v < 0 || v > max) {
		exec_error(x, error);
		return false;
	}
	*ret = v;
	return true;
}

static bool read_options(struct exec *x, struct restore *r)
{
	for (uint32_t i = 4; i < x->argc; i++) {
		const struct arg *a = &x->argv[i];
		bool has_value = i + 1 < x->argc;
		if (exec_arg_is(a, "replace")) {
			r->replace = true;
		} else if (exec_arg_is(a, "absttl")) {
			r->is_absolute = true;
		} else if (exec_arg_is(a, "idletime") && has_value && r->freq < 0) {
			if (!read_bounded(x, ++i, INT64_MAX,
					  "ERR Invalid IDLETIME value, must be >= 0",
					  &r->idle_seconds))
				return false;
		} else if (exec_arg_is(a, "freq") && has_value && r->idle_seconds < 0) {
			if (!read_bounded(x, ++i, UINT8_MAX,
					  "ERR Invalid FREQ value, must be >= 0 and <= 255",
					  &r->freq))
				return false;
		} else {
			exec_error(x, ERR_SYNTAX);
			return false;
		}
	}
	return true;
}

/* Redis 8.10 logs and replicates a compact hash as a RESTORE whose checksum is 0, for none. */
static bool footer_is_right(const uint8_t *p, uint64_t n)
{
	if (n < FOOTER_BYTES)
		return false;
	const uint64_t version = get_le(p + n - FOOTER_BYTES, FOOTER_VERSION_BYTES);
	const uint64_t crc = get_le(p + n - sizeof(crc), sizeof(crc));
	return rdb_version_is_known(version) && ((crc == 0 && version == RDB_VERSION_TEMPLATES) ||
						 crc == crc64_jones(0, p, n - sizeof(crc)));
}

/* For a payload whose footer is right. Answers an error if not. */
static bool has_supported_type(struct exec *x, const uint8_t *p, uint64_t n)
{
	const char *type =
		rdb_unsupported_type(p[0], get_le(p + n - FOOTER_BYTES, FOOTER_VERSION_BYTES));
	if (type)
		exec_errorf(x, "ERR Bad data format: the type %s is not supported", type);
	return !type;
}

static void mark_use(struct exec *x, const struct restore *r, struct entry *e)
{
	bool is_lfu = evict_policy_is_lfu(x->sh->policy);
	if (is_lfu && r->freq >= 0)
		mut_set_lfu(x->sh, e, (unsigned)r->freq);
	else if (!is_lfu && r->idle_seconds >= 0)
		mut_set_idle(x->sh, e, (uint64_t)r->idle_seconds);
}

/* The value of a payload whose footer is right, `n` bytes without it, with its absolute expiry. */
static void store(struct exec *x, const struct restore *r, const struct key *k,
		  const uint8_t *value, uint64_t n, uint64_t expire_ms)
{
	struct rdb_target target = { .sh = x->sh, .db = x->db, .key = k };
	struct entry *old = exec_lookup_write(x, k);
	const int old_type = notify_type_of(old);
	const uint64_t unwritten = arena_unwritten_bytes(x->sh);
	if (old)
		mut_key_remove(x->sh, x->db, k, old, REMOVE_OVERWRITTEN);
	x->sh->post.is_replacing = false; /* to Redis it is a new key */
	size_t mark = notify_mark(x->sh);
	if (!rdb_value_read(&target, value, n)) {
		exec_abort(x, target.lacks_memory ? ERR_OOM_NODE : "ERR Bad data format");
		return;
	}
	if (!admit_unwritten(x, unwritten))
		return;
	struct entry *e = target.entry;
	if (expire_ms != TTL_NONE && expire_ms <= shard_expiry_ms(x->sh)) {
		mut_key_remove(x->sh, x->db, k, e, REMOVE_DELETED);
		notify_drop(x->sh, mark); /* the new one has never been there */
		if (old)
			exec_notify(x, k, NOTIFY_GENERIC, "del");
	} else {
		if (expire_ms != TTL_NONE)
			e = mut_ttl_set(x->sh, x->db, k, e, expire_ms);
		mark_use(x, r, e);
		exec_notify(x, k, NOTIFY_GENERIC, "restore");
		notify_overwritten(x->sh, x->db, k, old_type, entry_type(e));
	}
	resp_write_ok(x->reply);
}

static void restore(struct exec *x, const struct restore *r, const struct key *k)
{
	uint64_t n = x->argv[3].len;
	int64_t at = r->ttl;
	/* Judged and used must be the same bytes. */
	uint8_t *payload = mem_memdup(x->argv[3].ptr, n);
	if (at != 0 && !r->is_absolute && __builtin_add_overflow(at, (int64_t)x->sh->now_ms, &at))
		at = INT64_MAX;
	if (!footer_is_right(payload, n))
		exec_error(x, "ERR DUMP payload version or checksum are wrong");
	else if (has_supported_type(x, payload, n))
		store(x, r, k, payload, n - FOOTER_BYTES, (uint64_t)at);
	mem_free(payload);
}

void run_restore(struct exec *x)
{
	struct restore r = { .idle_seconds = -1, .freq = -1 };
	struct key k;
	if (!read_options(x, &r))
		return;
	exec_key(x, 1, &k);
	if (!r.replace && exec_lookup_write(x, &k)) {
		exec_error(x, "BUSYKEY Target key name already exists.");
		return;
	}
	if (read_bounded(x, 2, INT64_MAX, "ERR Invalid TTL value, must be >= 0", &r.ttl))
		restore(x, &r, &k);
}

/* Here no slot is ever being imported, so there is nothing that it may do more. */
void run_restore_asking(struct exec *x)
{
	run_restore(x);
}
