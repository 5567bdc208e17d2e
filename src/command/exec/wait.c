/* Commands that wait for data: what their handlers share, and the requests by which proxies have a
 * shard tell them when a key is worth another try, or end a waiting.
 *
 * A handler that finds nothing calls exec_wait() instead of answering. What becomes of it is the
 * worker's business (worker/blocking/waiters.c), or the proxy's, if the keys lie on several shards.
 * It is run again when a key may have become what it waits for; it must not count on that, for
 * something may have taken the element before.
 */
#include <math.h>

#include "bulkhead/base/num.h"
#include "bulkhead/command/may_pop.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/stream/command/stream_args.h"
#include "types/stream/store/stream.h"

static exec_pop_check_fn pop_check;
static void *pop_check_arg;

void exec_set_pop_check(exec_pop_check_fn check, void *arg)
{
	pop_check = check;
	pop_check_arg = arg;
}

bool exec_may_pop(const struct exec *x, const struct key *k)
{
	return !(x->cmd->flags & CMD_BLOCKING) || !x->waiting || !pop_check ||
	       pop_check(x, k, pop_check_arg);
}

bool exec_wait(struct exec *x, enum exec_awaited kind, uint32_t first, uint32_t count,
	       uint32_t step, uint64_t timeout_ms)
{
	struct exec_waiting *wt = x->waiting;
	if (!wt)
		return false;
	wt->is_waiting = true;
	wt->kind = kind;
	wt->first_key = first;
	wt->key_count = count;
	wt->key_step = step;
	wt->timeout_ms = timeout_ms;
	wt->claim_due_ms = 0;
	return true;
}

void exec_wait_change(struct exec *x, uint32_t i, const void *bytes, uint32_t len)
{
	struct exec_change change = { i, len };
	if (!x->waiting)
		return;
	buf_append(&x->waiting->changes, &change, sizeof(change));
	buf_append(&x->waiting->changes, bytes, len);
}

/* ---- timeouts ---- */

static bool take_timeout(struct exec *x, int64_t ms, uint64_t *ret_ms)
{
	if (ms < 0)
		exec_error(x, "ERR timeout is negative");
	else if (ms > INT64_MAX - (int64_t)x->sh->now_ms)
		exec_error(x, "ERR timeout is out of range");
	else
		*ret_ms = (uint64_t)ms;
	return !x->is_error;
}

bool exec_timeout(struct exec *x, uint32_t i, uint64_t *ret_ms)
{
	double s;
	if (!exec_double(x, i, "ERR timeout is not a float or out of range", &s))
		return false;
	double ms = ceil(s * 1000);
	if (ms >= (double)INT64_MAX) {
		exec_error(x, "ERR timeout is out of range");
		return false;
	}
	return take_timeout(x, ms < 0 ? -1 : (int64_t)ms, ret_ms);
}

bool exec_timeout_ms(struct exec *x, uint32_t i, uint64_t *ret_ms)
{
	int64_t ms;
	return exec_i64(x, i, "ERR timeout is not an integer or out of range", &ms) &&
	       take_timeout(x, ms, ret_ms);
}

/* ---- watching keys for a command that several shards are needed for ---- */

static bool read_kind(struct exec *x, enum exec_awaited *ret)
{
	const struct arg *a = &x->argv[AWAIT_KIND_ARG];
	switch (a->len == 1 ? a->ptr[0] : 0) {
	case 'l':
		*ret = AWAIT_LIST;
		return true;
	case 'z':
		*ret = AWAIT_ZSET;
		return true;
	case 's':
		*ret = AWAIT_STREAM;
		return true;
	case 'g':
	case 'c':
		*ret = AWAIT_GROUP;
		return true;
	default:
		x->is_foreign = true; /* of a proxy that breaks the rules */
		return false;
	}
}

/* Is the key, which holds the type that is waited for or is not there, worth a try? */
static bool is_worth_it(struct exec *x, enum exec_awaited kind, uint32_t i, const struct entry *e)
{
	struct stream_id after = { 0 };
	const struct stream_group *g;
	switch (kind) {
	case AWAIT_LIST:
		return e && entry_type(e) == TYPE_LIST;
	case AWAIT_ZSET:
		return e && entry_type(e) == TYPE_ZSET;
	case AWAIT_STREAM:
		return e && entry_type(e) == TYPE_STREAM &&
		       stream_arg_id(&x->argv[i + 1], 0, NULL, &after) &&
		       stream_of(e)->length > 0 &&
		       stream_id_compare(stream_last_id(stream_of(e)), after) > 0;
	case AWAIT_GROUP:
		if (!e || entry_type(e) != TYPE_STREAM)
			return true;
		g = stream_group_find(stream_of(e), stream_arg_name(&x->argv[AWAIT_GROUP_ARG]));
		return !g || (stream_of(e)->length > 0 &&
			      stream_id_compare(stream_last_id(stream_of(e)), g->last) > 0);
	}
	return false;
}

/* When the key at argument i has something to claim, as exec_waiting has it. */
static uint64_t claim_due_ms(struct exec *x, uint32_t i, const struct key *k)
{
	const struct entry *e = exec_lookup_write(x, k);
	struct stream_group *g = NULL;
	int64_t idle_ms;
	if (e && entry_type(e) == TYPE_STREAM)
		g = stream_group_find(stream_of(e), stream_arg_name(&x->argv[AWAIT_GROUP_ARG]));
	if (!g || !num_parse_i64((const char *)x->argv[i + 1].ptr, x->argv[i + 1].len, &idle_ms) ||
	    idle_ms < 0)
		return UINT64_MAX;
	return stream_claim_due_ms(x, k, stream_of(e), g, idle_ms);
}

static const struct entry *find_alive(const struct exec *x, const struct key *k)
{
	const struct entry *e = keyspace_find(x->sh, x->db, k);
	return e && !entry_is_expired(e, shard_expiry_ms(x->sh)) ? e : NULL;
}

void run_shard_await(struct exec *x)
{
	enum exec_awaited kind;
	struct key k;
	if (!read_kind(x, &kind))
		return;
	if ((x->argc - AWAIT_FIRST_KEY_ARG) % 2 != 0) {
		x->is_foreign = true; /* likewise */
		return;
	}
	const bool claims = exec_arg_is(&x->argv[AWAIT_KIND_ARG], "c");
	uint64_t first_due_ms = UINT64_MAX;
	for (uint32_t i = AWAIT_FIRST_KEY_ARG; i < x->argc; i += 2) {
		exec_key(x, i, &k);
		uint64_t due_ms = claims && x->woken_key ? claim_due_ms(x, i, &k) : UINT64_MAX;
		if (due_ms <= x->sh->now_ms ||
		    (x->woken_key == i && is_worth_it(x, kind, i, exec_lookup_write(x, &k)))) {
			resp_write_int(x->reply, 1);
			return;
		}
		/* Without a write, which a replica or a paused node must not make. */
		if (x->waiting && x->woken_key == 0)
			x->waiting->is_ready |=
				claims || is_worth_it(x, kind, i, find_alive(x, &k));
		first_due_ms = due_ms < first_due_ms ? due_ms : first_due_ms;
	}
	if (!exec_wait(x, kind, AWAIT_FIRST_KEY_ARG, (x->argc - AWAIT_FIRST_KEY_ARG) / 2, 2, 0))
		resp_write_int(x->reply, 0);
	else if (claims)
		x->waiting->claim_due_ms = first_due_ms;
}

void run_shard_cancel(struct exec *x)
{
	resp_write_int(x->reply, x->waiting && x->waiting->cancel(x));
}
