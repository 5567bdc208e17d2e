/* Commands on another participant's keys. A round trip costs two wake-ups, far more than the
 * command, so the coordinator reads the paused participant's arena itself and defers writes.
 *
 * A deferred command has been answered before it runs. If it then fails, an optimistic transaction
 * is retried without deferring such commands, so that the script sees the error in its place. */
#include "exec/exec.h"

#include "bulkhead/base/num.h"
#include "bulkhead/command/run.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec-local.h"

/* A prime: else a script that repeats itself might ask for one key only. */
enum { ASK_EVERY = 31 };
/* For more keys, one round trip costs less than a deferred command for each. */
enum { MGET_KEYS_MAX = 32 };

/* The owner is asked now and then, so that LRU and LFU know that its keys are in use. With keymiss
 * events it is always asked, so that one shard publishes all events of a key, in order. */
bool remote_is_read_directly(const struct exec *y)
{
	static unsigned reads;
	return (y->cmd->traits & TRAIT_REMOTE_READ) && !(y->sh->notify & NOTIFY_MISS) &&
	       ++reads % ASK_EVERY != 0;
}

/* ---- predicted replies ---- */

static const struct entry *first_entry(struct exec *y)
{
	struct key k;
	exec_key(y, 1, &k);
	return exec_lookup_write(y, &k);
}

static bool predict_removal(struct exec *y, int64_t *ret)
{
	if (y->argc != 2)
		return false;
	*ret = first_entry(y) != NULL;
	return true;
}

static bool predict_sum(struct exec *y, int64_t sign, int64_t *ret)
{
	char digits[NUM_I64_MAX];
	int64_t value = 0, step = 1;
	uint64_t len;
	if (y->argc == 3 && !num_parse_i64((const char *)y->argv[2].ptr, y->argv[2].len, &step))
		return false;
	const struct entry *e = first_entry(y);
	if (e && entry_type(e) != TYPE_STRING)
		return false;
	const uint8_t *text = e ? entry_string(e, digits, &len) : NULL;
	if (e && !num_parse_i64((const char *)text, len, &value))
		return false;
	return !__builtin_mul_overflow(step, sign, &step) &&
	       !__builtin_add_overflow(value, step, ret);
}

/* Computes the integer that y replies if it succeeds. May abort y. */
static bool predict_integer(struct exec *y, int64_t *ret)
{
	switch (y->cmd->prediction) {
	case PREDICT_EXISTS:
		return predict_removal(y, ret);
	case PREDICT_SUM:
		return predict_sum(y, 1, ret);
	case PREDICT_DIFFERENCE:
		return predict_sum(y, -1, ret);
	default:
		return false;
	}
}

/* ---- deferring ---- */

bool remote_may_have_events(const struct exec *y)
{
	const unsigned others = NOTIFY_CHANNELS | NOTIFY_EXPIRED | NOTIFY_EVICTED;
	return (y->sh->notify & ~others) != 0;
}

/* These fail only for lack of memory. */
static bool may_always_defer(const struct exec *y)
{
	return !(y->sh->notify &
		 (NOTIFY_STRING | NOTIFY_NEW | NOTIFY_OVERWRITTEN | NOTIFY_TYPE_CHANGED)) &&
	       ((y->cmd->id == COMMAND_set && y->argc == 3) ||
		(y->cmd->id == COMMAND_mset && y->argc % 2 == 1));
}

void remote_refer(struct exec *y, unsigned shard)
{
	buf_append(y->reply, (const uint8_t[]){ TRANSACTION_REFERENCE, (uint8_t)shard },
		   TRANSACTION_REFERENCE_BYTES);
}

bool remote_defer_queued(struct exec *y, unsigned shard)
{
	const struct exec_home *home = y->home;
	if (!home->put_off || shard >= y->shards || shard == y->sh->index ||
	    !(home->shards >> shard & 1))
		return false;
	/* Messages are created in order, and a read is tracked before the next write. */
	if (y->cmd->where == RUN_CHANNEL || remote_may_have_events(y) || y->tracks)
		return false;
	/* These need no reply from the shard at all. */
	if (may_always_defer(y) || ((y->cmd->traits & TRAIT_REMOTE_READ) && !home->is_behind))
		return false;
	y->is_reply_direct = true; /* for put_off() */
	y->is_reply_direct = home->put_off(y, shard, y->cmd, y->argc, y->argv);
	if (y->is_reply_direct && !y->is_aborted)
		remote_refer(y, shard);
	return y->is_reply_direct;
}

bool remote_run_mget(struct exec *x)
{
	if (x->cmd->id != COMMAND_mget || !x->home->is_behind || x->argc - 1 > MGET_KEYS_MAX)
		return false;
	resp_write_array_head(x->reply, x->argc - 1);
	for (uint32_t i = 1; i < x->argc && !x->is_aborted; i++) {
		const struct arg argv[] = { x->argv[0], x->argv[i] };
		struct exec y = *x;
		struct key k;
		y.argv = argv;
		y.argc = 2;
		exec_key(x, i, &k);
		if (!remote_defer_queued(&y, partition_shard(k.partition, x->shards))) {
			struct entry *e = exec_lookup(x, &k);
			if (!exec_reply_string(x, e && entry_type(e) == TYPE_STRING ? e : NULL))
				break;
		} else if (y.is_aborted) {
			x->is_aborted = true;
		} else {
			x->reply->data[0] = TRANSACTION_PARTIAL;
		}
	}
	return true;
}

void remote_run(struct exec *y, unsigned shard)
{
	const struct exec_home *home = y->home;
	bool may_defer = home->put_off && (home->shards >> shard & 1);
	bool may_guess = may_defer && home->is_optimistic && !remote_may_have_events(y);
	bool is_ok = (may_defer && may_always_defer(y)) || (may_guess && y->is_reply_unused);
	int64_t number = 0;
	bool is_number = !is_ok && may_guess && predict_integer(y, &number);
	if (y->is_aborted)
		return;
	if ((!is_ok && !is_number) || !home->put_off(y, shard, y->cmd, y->argc, y->argv))
		(void)command_ship(y, shard, false);
	else if (!y->is_aborted && is_number)
		resp_write_int(y->reply, number);
	else if (!y->is_aborted)
		resp_write_ok(y->reply);
}
