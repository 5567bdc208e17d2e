/* A round trip costs more than a command, and about every second multi-shard command writes on
 * another shard than its transaction's coordinator. Delegated commands share one round trip.
 *
 * Invariant: every key sees its commands in their order (tests/model/delegation.pml). A participant
 * runs its commands in order anyway. The coordinator's keys are *lent* to a delegated command until
 * that has run, and until the commands that it has returned have run here. Only commands on two
 * shards are delegated, so no third shard has to keep its keys unchanged.
 *
 * Only an optimistic transaction delegates, because a failure cannot be reported in its place.
 */
#include "exec/exec.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/command/run.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/watch_keys.h"
#include "exec/exec-local.h"

enum { KEYS_MAX = 16, LENT_BITS = 12 };

/* A key may be lent if the place of its hash holds the current round. A false match only costs a
 * round trip. */
static struct {
	uint32_t places[1 << LENT_BITS];
	uint32_t round;
} lent;

/* ---- lent keys ---- */

static uint32_t *place_of(uint64_t hash)
{
	return &lent.places[hash >> (64 - LENT_BITS)];
}

static bool is_lent(const struct key *k)
{
	return *place_of(k->hash) == lent.round;
}

static void lend(struct coordinator *c, const struct arg *name)
{
	lent.round += !c->has_delegated;
	c->has_delegated = true;
	*place_of(hash_bytes(name->ptr, name->len)) = lent.round;
}

void delegation_finish(struct exec *x)
{
	struct coordinator *c = coordinator_of(x);
	exec_catch_up(x);
	if (!c || !c->has_delegated || x->is_aborted)
		return;
	c->has_delegated = false;
	if (!c->run_returned(x))
		exec_abort(x, "TRYAGAIN another shard was lost");
}

static bool uses_only_named_keys(const struct exec *y)
{
	const enum run_where where = y->cmd->where;
	return (where == RUN_ONE || where == RUN_SPLIT || where == RUN_HOME) &&
	       command_unnamed_shards(y->cmd, y->argc, y->argv, y->shards) == 0;
}

static bool may_use_lent_key(const struct exec *y)
{
	struct key_ref keys[KEYS_MAX];
	if (y->cmd->where == RUN_CHANNEL)
		return false;
	const int n = command_keys(y->cmd, y->argc, y->argv, keys, KEYS_MAX);
	if (n <= 0 || n > KEYS_MAX || !uses_only_named_keys(y))
		return true;
	for (int i = 0; i < n; i++) {
		const struct arg *name = &y->argv[keys[i].index];
		if (*place_of(hash_bytes(name->ptr, name->len)) == lent.round)
			return true;
	}
	return false;
}

void delegation_make_way(struct exec *y)
{
	const struct coordinator *c = coordinator_of(y);
	if (c && c->has_delegated && may_use_lent_key(y))
		delegation_finish(y);
}

void delegation_make_way_for_watch(struct exec *x, const struct watcher_id *id)
{
	const struct coordinator *c = coordinator_of(x);
	if (c && c->has_delegated && watch_any_key(x->sh, id, is_lent))
		delegation_finish(x);
}

/* ---- delegating ---- */

/* A command and its keys. */
struct candidate {
	struct coordinator *coordinator;
	struct exec *y;
	const struct key_ref *keys;
	int count;
	unsigned shard; /* the only participant with keys */
	unsigned own;   /* a bit for each key of the coordinator */
	bool is_direct; /* the participant would send the reply to the proxy */
};

static const struct arg *name_of(const struct candidate *c, int i)
{
	return &c->y->argv[c->keys[i].index];
}

/* Returns false unless the keys belong to the coordinator and one participant. */
static bool find_shard(struct candidate *c)
{
	const struct exec *y = c->y;
	uint64_t others = 0;
	for (int i = 0; i < c->count; i++) {
		const struct arg *name = name_of(c, i);
		const unsigned s = partition_shard(key_partition(name->ptr, name->len), y->shards);
		if (s == y->sh->index)
			c->own |= 1u << i;
		else
			others |= 1ull << s;
	}
	if (__builtin_popcountll(others) != 1 || !(others & y->home->shards))
		return false;
	c->shard = (unsigned)__builtin_ctzll(others);
	return true;
}

/* Returned commands run late and outside their request. Blocked clients, caches and peers could
 * tell, because they learn which request has made a change, or are served after it. */
static bool may_lend_for_writing(const struct shard *sh)
{
	return sh->page->stats.waiters == 0 && !sh->tracking && !replicated_is_recording(sh);
}

static bool may_lend(const struct candidate *c)
{
	for (int i = 0; i < c->count; i++) {
		if ((c->own >> i & 1) && !(c->keys[i].flags & KEY_RO))
			return may_lend_for_writing(c->y->sh);
	}
	return true;
}

/* Of a deferred command. */
static void reply_in_advance(const struct candidate *c)
{
	struct exec *y = c->y;
	if (y->is_aborted)
		return;
	c->coordinator->has_guessed |= c->is_direct && y->in_script;
	if (c->is_direct)
		remote_refer(y, c->shard);
	else
		resp_write_ok(y->reply);
}

static bool delegate(const struct candidate *c)
{
	struct exec *y = c->y;
	if ((!c->is_direct && !y->is_reply_unused) || !may_lend(c))
		return false;
	y->is_reply_direct = c->is_direct;
	if (!c->coordinator->delegate(y, c->shard)) {
		y->is_reply_direct = false;
		return false;
	}
	for (int i = 0; i < c->count; i++) {
		if (c->own >> i & 1)
			lend(c->coordinator, name_of(c, i));
	}
	reply_in_advance(c);
	return true;
}

/* Returns true if the coordinator would have to wait before it reads the participant's key. */
static bool is_pending(const struct candidate *c, int i)
{
	const struct exec_home *home = c->y->home;
	struct key k;
	if (!home->is_behind || (c->own >> i & 1))
		return false;
	key_init(&k, name_of(c, i)->ptr, name_of(c, i)->len);
	return home->is_pending(&k);
}

static bool has_pending_key(const struct candidate *c)
{
	for (int i = 0; i < c->count; i++) {
		if (is_pending(c, i))
			return true;
	}
	return false;
}

/* ---- pops ---- */

/* A pop that finds its first key needs no other, so it can go to that key's shard as a single-shard
 * command. If it needs a key of another shard, it fails there and has changed nothing. */

static bool send_pop(const struct candidate *c)
{
	struct exec *y = c->y;
	const size_t at = y->reply->len;
	if (!command_ship(y, c->shard, false) || !y->is_error)
		return true;
	y->reply->len = at;
	y->is_error = false;
	return false;
}

static bool has_first_key(const struct candidate *c)
{
	struct key k;
	key_init(&k, name_of(c, 0)->ptr, name_of(c, 0)->len);
	return exec_lookup_write(c->y, &k) != NULL;
}

static bool delegate_pop(const struct candidate *c)
{
	struct exec *y = c->y;
	/* It would go on to the participant's keys behind one of the coordinator. */
	const unsigned others = ~c->own & ((1u << c->count) - 1);
	if ((others & (others + 1)) != 0)
		return false;
	const bool is_unknown = is_pending(c, 0);
	if (y->in_script && !c->is_direct)
		return is_unknown && !c->coordinator->has_delegated && send_pop(c);
	if (!c->is_direct || (is_unknown ? !c->coordinator->may_guess : !has_first_key(c)))
		return y->is_aborted;
	y->is_reply_direct = true; /* for put_off() */
	y->is_reply_direct = y->home->put_off(y, c->shard, y->cmd, y->argc, y->argv);
	if (!y->is_reply_direct)
		return false;
	c->coordinator->has_guessed |= is_unknown;
	reply_in_advance(c);
	return true;
}

/* A read is delegated instead of waiting for its keys. The coordinator would not learn that its own
 * are in use, which eviction needs. */
static bool may_leave_read(const struct exec *y)
{
	return y->home->is_behind && (y->cmd->flags & CMD_READONLY) &&
	       (y->sh->policy == EVICT_NONE || y->sh->node_maxmemory == 0);
}

bool delegation_try(struct exec *x, struct exec *y, const struct key_ref *keys, int n,
		    unsigned runner)
{
	struct candidate c = { .coordinator = coordinator_of(y), .y = y, .keys = keys, .count = n };
	const bool is_pop = y->cmd->pop == POP_SYNTAX_KEYS || y->cmd->pop == POP_SYNTAX_COUNTED;
	const bool runs_here = runner == y->sh->index;
	if (!c.coordinator || !c.coordinator->may_delegate || y->cmd->where != RUN_HOME ||
	    n > KEYS_MAX)
		return false;
	if (runs_here && !is_pop && !may_leave_read(y))
		return false;
	/* Messages are created in order, and a read is tracked before the next write. */
	if (remote_may_have_events(y) || y->tracks || !uses_only_named_keys(y) || !find_shard(&c))
		return false;
	if (y->in_script)
		c.is_direct = c.coordinator->is_tail_call;
	else if (x == y || x->cmd->id == COMMAND_shard_exec)
		c.is_direct = c.coordinator->may_refer;
	if (is_pop)
		return delegate_pop(&c);
	return (!runs_here || has_pending_key(&c)) && delegate(&c);
}

bool delegation_try_tail_call(struct exec *y, unsigned shard)
{
	struct coordinator *c = coordinator_of(y);
	if (!c || !c->is_tail_call || !remote_defer_queued(y, shard))
		return false;
	c->has_guessed = true;
	return true;
}
