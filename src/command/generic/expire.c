/* Commands that set, show and remove the time when a key expires. */
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/unchanged.h"
#include "exec/exec-local.h"
#include "exec/exec.h"

enum expire_condition {
	EXPIRE_NX = 1, /* only if it has no expiry */
	EXPIRE_XX = 2, /* only if it has one */
	EXPIRE_GT = 4, /* only if the new one is later; no expiry counts as for ever */
	EXPIRE_LT = 8, /* only if the new one is earlier */
};

static bool read_conditions(struct exec *x, unsigned *ret)
{
	unsigned c = 0;
	for (uint32_t i = 3; i < x->argc; i++) {
		const struct arg *a = &x->argv[i];
		if (exec_arg_is(a, "nx")) {
			c |= EXPIRE_NX;
		} else if (exec_arg_is(a, "xx")) {
			c |= EXPIRE_XX;
		} else if (exec_arg_is(a, "gt")) {
			c |= EXPIRE_GT;
		} else if (exec_arg_is(a, "lt")) {
			c |= EXPIRE_LT;
		} else {
			exec_errorf(x, "ERR Unsupported option %.*s", (int)a->len,
				    (const char *)a->ptr);
			return false;
		}
	}
	if ((c & EXPIRE_NX) && (c & ~(unsigned)EXPIRE_NX)) {
		exec_error(x, "ERR NX and XX, GT or LT options at the same time are not "
			      "compatible");
		return false;
	}
	if ((c & EXPIRE_GT) && (c & EXPIRE_LT)) {
		exec_error(x, "ERR GT and LT options at the same time are not compatible");
		return false;
	}
	*ret = c;
	return true;
}

/* `now_at` is the key's expiry, 0 if none. */
static bool conditions_hold(unsigned c, uint64_t now_at, int64_t at)
{
	if ((c & EXPIRE_NX) && now_at != TTL_NONE)
		return false;
	if ((c & EXPIRE_XX) && now_at == TTL_NONE)
		return false;
	if ((c & EXPIRE_GT) && (now_at == TTL_NONE || at <= (int64_t)now_at))
		return false;
	return !(c & EXPIRE_LT) || now_at == TTL_NONE || at < (int64_t)now_at;
}

static void expire(struct exec *x, bool in_seconds, bool is_absolute)
{
	struct key k;
	unsigned conditions;
	int64_t value, at;
	if (!read_conditions(x, &conditions) || !exec_i64(x, 2, NULL, &value))
		return;
	if (!exec_expiry(value, in_seconds, is_absolute ? 0 : (int64_t)x->sh->now_ms, &at)) {
		exec_error_expiry(x);
		return;
	}
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup_write(x, &k);
	bool holds = e && conditions_hold(conditions, entry_expire(e), at);
	if (holds && at <= (int64_t)shard_expiry_ms(x->sh)) {
		mut_key_remove(x->sh, x->db, &k, e, REMOVE_DELETED);
	} else if (holds) {
		mut_ttl_set(x->sh, x->db, &k, e, (uint64_t)at);
		exec_notify(x, &k, NOTIFY_GENERIC, "expire");
	}
	resp_write_int(x->reply, holds);
}

void run_expire(struct exec *x)
{
	expire(x, true, false);
}

void run_pexpire(struct exec *x)
{
	expire(x, false, false);
}

void run_expireat(struct exec *x)
{
	expire(x, true, true);
}

void run_pexpireat(struct exec *x)
{
	expire(x, false, true);
}

static void reply_expiry(struct exec *x, bool in_seconds, bool is_absolute)
{
	struct key k;
	exec_key(x, 1, &k);
	struct entry *e = exec_peek(x, &k);
	if (!e || entry_expire(e) == TTL_NONE) {
		resp_write_int(x->reply, e ? -1 : -2);
		return;
	}
	uint64_t base = is_absolute ? 0 : x->sh->now_ms, at = entry_expire(e);
	uint64_t ms = at > base ? at - base : 0;
	resp_write_int(x->reply, (int64_t)(in_seconds ? (ms + 500) / 1000 : ms));
}

void run_ttl(struct exec *x)
{
	reply_expiry(x, true, false);
}

void run_pttl(struct exec *x)
{
	reply_expiry(x, false, false);
}

void run_expiretime(struct exec *x)
{
	reply_expiry(x, true, true);
}

void run_pexpiretime(struct exec *x)
{
	reply_expiry(x, false, true);
}

void run_persist(struct exec *x)
{
	struct key k;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup_write(x, &k);
	bool has_expiry = e && entry_expire(e) != TTL_NONE;
	if (has_expiry) {
		mut_ttl_set(x->sh, x->db, &k, e, TTL_NONE);
		exec_notify(x, &k, NOTIFY_GENERIC, "persist");
	} else if (e) {
		mut_unchanged_persist(x->sh, x->db, &k, e);
	}
	resp_write_int(x->reply, has_expiry);
}

void run_shard_expire(struct exec *x)
{
	struct key k;
	exec_key(x, 1, &k);
	resp_write_int(x->reply, exec_lookup_write(x, &k) != NULL);
}
