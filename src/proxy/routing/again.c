/* Commands that are sent again.
 *
 * A retry takes no further memory: what the first attempt has put into the slab stays there, and
 * is not copied. Only changed arguments need new blocks, which last for one attempt.
 */
#include "routing/routing.h"

#include <string.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/redis_cluster/min_replicas.h"
#include "bulkhead/resp/writer.h"
#include "memory/memory.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "session/session.h"
#include "stats/stats.h"

/* From the first attempt on: longer than a worker takes to be replaced, shorter than clients
 * wait. */
enum { PATIENCE_MS = 10000 };

/* An attempt that took longer was held up by somebody's script: patience begins anew. */
enum { HELD_UP_MS = 1000 };
/* One that took this long has probably met a worker's timeout. */
enum { SLOW_MS = 100 };
/* After so many retries with one more shard, a script gets all. */
enum { WIDENINGS_MAX = 2 };

/* What decides how a member is retried if its group aborts. */
struct membership {
	bool is_follower; /* the group has an earlier request of its client */
	bool is_speculative;
	size_t in_at;            /* its client's, when it was parsed */
	uint64_t total_commands; /* likewise */
};

struct again {
	struct list link; /* in `waiting`, when it could not be sent */
	struct pending *pending;
	struct request_head head; /* body_unit is 0 unless that block matches `args` */
	uint32_t argc;
	uint32_t flags; /* of what it runs (enum command_flag) */
	struct narrowing narrowing;
	struct membership member;
	struct barrier_writes *last_step; /* the next one waits until the peers have it */
	bool is_of_loader;
	bool is_of_aborted_group;
	uint8_t widenings;
	uint64_t wider_shards; /* for the next attempt */
	bool is_paused;        /* while in `waiting` */
	/* How many of the pending's first slab blocks `args` may point into. */
	uint32_t block_count;
	uint64_t until_ms; /* monotonic */
	uint64_t sent_ms;  /* likewise, of the last attempt */
	size_t kept_bytes; /* of it */
	size_t body_bytes; /* of the short arguments, if they lie in a body in the slab */
	size_t own_bytes;  /* of arguments in memory of their own */
	bool *owns;        /* which they are; NULL: none */
	struct request_source args[]; /* followed by the bytes of those that are not in the slab */
};

static struct list waiting = { &waiting, &waiting };

static bool is_request_of(const struct request_head *head, uint64_t position, void *pending)
{
	(void)position;
	return head->token == pending_token(pending);
}

void again_withdraw(struct pending *p, unsigned shard)
{
	if (proxy.shards[shard].state != SHARD_UP)
		request_writer_withdraw(&proxy.shards[shard].writer, is_request_of, p);
}

/* The next worker must not pop for nobody. */
static void abandon(struct pending *p)
{
	if (again_is_speculative(p) && p->shard_mask != 0 &&
	    (command_table[p->command].flags & CMD_BLOCKING))
		again_withdraw(p, (unsigned)__builtin_ctzll(p->shard_mask));
}

static const struct pending_ops ops = { .release = again_end, .abandon = abandon };

void again_keep(struct pending *p, const struct request_head *head, uint32_t flags,
		const struct request_source *args, uint32_t argc)
{
	size_t bytes = 0;
	for (uint32_t i = 0; i < argc; i++)
		bytes += args[i].unit ? 0 : args[i].len;
	size_t copied_bytes = head->body_unit ? 0 : bytes;
	const size_t kept_bytes = sizeof(struct again) + argc * sizeof(*args) + copied_bytes;
	struct again *a = mem_alloc(kept_bytes);
	*a = (struct again){ .kept_bytes = kept_bytes };
	a->body_bytes = bytes - copied_bytes;
	a->block_count = p->slab_count;
	list_init(&a->link);
	a->pending = p;
	a->head = *head;
	a->argc = argc;
	a->flags = flags | ((p->client->flags & CLIENT_ONLY_READS) ? CMD_READONLY : 0u);
	a->is_of_loader = p->client->user == &loader_user;
	a->sent_ms = proxy.mono_ms;
	a->until_ms = a->sent_ms + PATIENCE_MS;
	uint8_t *at = (uint8_t *)(a->args + argc);
	if (a->body_bytes > 0)
		at = (uint8_t *)slab_at(head->body_unit) + argc * sizeof(struct request_arg);
	for (uint32_t i = 0; i < argc; i++) {
		a->args[i] = args[i];
		if (args[i].unit) {
			a->args[i].data = slab_at(args[i].unit);
			continue;
		}
		if (copied_bytes > 0 && args[i].len > 0)
			memcpy(at, args[i].data, args[i].len);
		a->args[i].data = at;
		at += args[i].len;
	}
	BH_ASSERT(!p->again);
	p->again = a;
	p->ops = &ops;
}

static void each_command(const void *pending, admit_visit_fn visit, void *arg)
{
	const struct pending *p = pending;
	struct transaction_head head;
	struct exec x = { 0 };
	struct arg *argv = again_args(p, &x.argc);
	x.argv = argv;
	if (p->command == COMMAND_shard_exec && transaction_read_head(&x, &head)) {
		for (uint32_t i = 0, at = TRANSACTION_ARGS; i < head.count; i++) {
			const struct transaction_entry e = transaction_entry_at(&x, i);
			visit(&command_table[e.command], e.argc, argv + at, arg);
			at += e.argc;
		}
	} else {
		visit(&command_table[p->command], x.argc, argv, arg);
	}
	mem_free(argv);
}

static enum admission admit_retry(const struct again *a)
{
	const struct pending *p = a->pending;
	struct admit_request r = { a->flags, a->is_of_loader, each_command, p };
	if ((a->flags & (CMD_SCRIPT | CMD_READONLY)) == CMD_SCRIPT) {
		const struct arg argv[] = { again_arg(p, 0), again_arg(p, 1) };
		if (scripts_may_write(&command_table[p->command], 2, argv))
			r.flags |= CMD_MAY_REPLICATE;
	}
	return admit(&r);
}

static bool refuse(struct pending *p, const char *error)
{
	resp_write_error(&p->reply, busy_error(p, error));
	pending_finish(p);
	return true;
}

/* The time does not count against the request's patience. */
static bool hold(struct again *a)
{
	a->until_ms = proxy.mono_ms + PATIENCE_MS;
	list_append(&waiting, &a->link);
	return false;
}

/* Sends it, or leaves it waiting, or answers why not. Returns true if it may have ended. */
static bool try(struct again *a)
{
	const char *refusal = NULL;
	struct pending *p = a->pending;
	list_remove(&a->link);
	pending_give_slab(p, a->block_count);
	if (blocked_gives_up(p))
		return true;
	const enum admission verdict = blocked_awaits_primary(p) ? ADMIT_PAUSED
				       : admit_is_open()         ? ADMIT_RUN
								 : admit_retry(a);
	a->is_paused = verdict == ADMIT_PAUSED;
	switch (verdict) {
	case ADMIT_READ_ONLY:
		return refuse(p, ERR_READ_ONLY_REPLICA);
	case ADMIT_UNSAVED:
		return refuse(p, ERR_SAVE_FAILED);
	case ADMIT_NO_REPLICAS:
		return refuse(p, ERR_NO_REPLICAS);
	case ADMIT_PAUSED:
	case ADMIT_EVICTING:
	case ADMIT_INDEXING:
		return hold(a);
	case ADMIT_RUN:
		break;
	}
	if (replicaof_refuses_writes() && !a->is_of_loader)
		a->head.flags |= REQUEST_READ_ONLY; /* the worker refuses a script's writes */
	/* Only a blocked command and a master's command wait for a slow script. */
	scripts_look();
	const char *busy = scripts_busy(a->head.shards);
	if (busy && !p->blocked && !a->is_of_loader)
		return refuse(p, busy);
	if (busy && (proxy.mono_ms < a->until_ms || a->is_of_loader)) {
		list_append(&waiting, &a->link);
		return false;
	}
	if (a->last_step && !barriers_peers_have(a->last_step)) {
		if (proxy.mono_ms >= a->until_ms)
			return refuse(p, "TRYAGAIN another primary does not acknowledge writes");
		list_append(&waiting, &a->link);
		return false;
	}
	if (narrow_retry(p))
		return true;
	if (route_again(p, &a->head, a->flags, a->args, a->argc, &refusal)) {
		a->sent_ms = proxy.mono_ms;
		return false;
	}
	if (refusal && p->blocked && shards_await_handover(a->head.shards)) {
		a->is_paused = true;
		return hold(a);
	}
	if (!refusal && proxy.mono_ms < a->until_ms) {
		list_append(&waiting, &a->link);
		return false;
	}
	resp_write_error(&p->reply, refusal ? refusal : AGAIN_TOO_LONG);
	pending_finish(p);
	return true;
}

/* A write that was accepted does not depend on the connection being open. The exceptions are a
 * blocking command, and a confined script, which later commands may have passed. */
static bool is_wanted(const struct pending *p)
{
	const bool writes = (p->again->flags & (CMD_WRITE | CMD_MAY_REPLICATE | CMD_SCRIPT)) &&
			    !(command_table[p->command].flags & CMD_BLOCKING);
	return pending_wants_reply(p) || (p->state == PENDING_OPEN && !p->is_confined && writes);
}

void again_widen(struct pending *p, const struct arg *key, uint32_t usec)
{
	struct again *a = p->again;
	const uint64_t tried = a->head.shards;
	const uint64_t missing = key->len > 0 ? 1ull << route_shard_of(key->ptr, key->len) : 0;
	const bool adds_one = (missing & ~tried) != 0 && a->widenings++ < WIDENINGS_MAX;
	a->wider_shards = adds_one ? tried | missing : route_all_shards();
	if (command_table[p->command].where != RUN_SCRIPT)
		return;
	const struct undeclared_miss miss = { .key = *key,
					      .tried = tried,
					      .needed = a->wider_shards,
					      .usec = usec,
					      .has_aborted_group = a->is_of_aborted_group };
	uint32_t argc;
	struct arg *argv = again_args(p, &argc);
	undeclared_note_miss(argc, argv, &miss);
	mem_free(argv);
}

bool again_begin(struct pending *p)
{
	struct again *a = p->again;
	if (!a || !is_wanted(p))
		return false;
	pending_give_slab(p, a->block_count);
	if (blocked_was_too_early(p))
		return true;
	if (p->is_member) {
		proxy_stats()->sent_again++;
		a->is_of_aborted_group = true;
		pending_renew(p, 1);
		again_send_in_turn(p);
		return true;
	}
	if (proxy.mono_ms - a->sent_ms >= HELD_UP_MS)
		a->until_ms = proxy.mono_ms + PATIENCE_MS;
	if (proxy.mono_ms >= a->until_ms && !p->wants_all)
		return false;
	if (p->is_confined) {
		/* Its shard has lost the script. A retry must not follow later commands. */
		if (p->next)
			return false;
		p->is_confined = false;
		p->client->flags |= CLIENT_FENCED;
	}
	proxy_stats()->sent_again++;
	if (p->wants_all) {
		/* It came to a key that nobody had told of. */
		a->head.shards = a->wider_shards;
		a->until_ms = proxy.mono_ms + PATIENCE_MS;
	} else {
		a->head.flags |= REQUEST_IS_RETRY;
		if (proxy.mono_ms - a->sent_ms >= SLOW_MS && a->head.slow_attempts < UINT8_MAX)
			a->head.slow_attempts++;
	}
	(void)try(a);
	return true;
}

bool again_takes_step(struct pending *p, const char *reply, size_t len)
{
	const struct command *cmd = &command_table[p->command];
	if (!(cmd->traits & TRAIT_RUNS_IN_STEPS) || len == 0 || reply[0] != ':')
		return false;
	(void)again_change(p, 0, reply, (uint32_t)len);
	barriers_forget_writes(p->again->last_step);
	p->again->last_step = barriers_mark_writes();
	p->again->until_ms = proxy.mono_ms + PATIENCE_MS;
	p->wants_again = true;
	return true;
}

void again_now(struct pending *p)
{
	p->again->head.slow_attempts = 0;
	p->again->narrowing.attempts = 0;
	p->again->sent_ms = proxy.mono_ms;
	p->again->until_ms = proxy.mono_ms + PATIENCE_MS;
	(void)try(p->again);
}

/* ---- members of groups ---- */

void again_make_member(struct pending *p, bool is_follower)
{
	struct client *c = p->client;
	c->speculation.is_active |= c->grouping == GROUPING_SPECULATIVE;
	p->is_member = true;
	p->again->member = (struct membership){ is_follower, c->speculation.is_active, c->in_at,
						c->total_commands };
}

bool again_is_speculative(const struct pending *p)
{
	return p->again && p->again->member.is_speculative;
}

static bool send_alone(struct pending *p)
{
	p->is_member = false;
	p->again->until_ms = proxy.mono_ms + PATIENCE_MS;
	return try(p->again);
}

void again_send_alone(struct pending *p)
{
	(void)send_alone(p);
}

void again_send_in_turn(struct pending *p)
{
	list_append(&waiting, &p->again->link);
}

/* Takes back a speculative member and all that follows it. It may block for hours, in which rights
 * and roles change, so they are retried from the input and pass dispatch() again. */
static void return_to_input(struct pending *first)
{
	const struct membership *m = &first->again->member;
	for (struct pending *p = first; p; p = p->next) {
		p->is_silent = !p->is_message;
		proxy_stats()->commands_processed -= again_is_speculative(p);
	}
	first->client->speculation.has_failed = true;
	client_rewind(first->client, m->in_at, m->total_commands);
}

static bool is_member_wanted(const struct pending *p)
{
	const struct membership *m = &p->again->member;
	if (m->is_speculative) /* a silent one is back in the input already */
		return p->client && !p->is_silent;
	/* Without its group, a follower would still be input, which a closed client loses. */
	return is_wanted(p) && (p->client || !m->is_follower);
}

/* Retries a member once its client's earlier requests have ended. Returns true if it has ended. */
static bool step_member(struct again *a)
{
	struct pending *p = a->pending;
	list_remove(&a->link);
	if (is_member_wanted(p)) {
		if (p->client && p->client->first != p && !FAULT_BREAKS("group.turn")) {
			list_append(&waiting, &a->link);
			return false;
		}
		if (!a->member.is_speculative)
			return send_alone(p);
		return_to_input(p);
	}
	pending_finish(p);
	return true;
}

/* ---- the request ---- */

const struct request_source *again_sources(const struct pending *p)
{
	return p->again->args;
}

struct narrowing *again_narrowing(const struct pending *p)
{
	return &p->again->narrowing;
}

uint64_t again_argument_bytes(const struct pending *p)
{
	uint64_t bytes = 0;
	for (uint32_t i = 0; i < p->again->argc; i++)
		bytes += p->again->args[i].len;
	return bytes;
}

const struct request_head *again_head(const struct pending *p)
{
	return &p->again->head;
}

struct arg again_arg(const struct pending *p, uint32_t i)
{
	return (struct arg){ p->again->args[i].data, p->again->args[i].len };
}

struct arg *again_args(const struct pending *p, uint32_t *ret_argc)
{
	const struct again *a = p->again;
	struct arg *argv = mem_alloc(a->argc * sizeof(*argv));
	for (uint32_t i = 0; i < a->argc; i++)
		argv[i] = again_arg(p, i);
	*ret_argc = a->argc;
	return argv;
}

void again_keep_for_slowlog(struct pending *p)
{
	const int64_t slow = proxy.settings.slowlog_log_slower_than;
	uint32_t argc;
	if (!p->again || p->line.len > 0 || slow < 0 || p->usec < (uint64_t)slow)
		return;
	struct arg *argv = again_args(p, &argc);
	const char *name = command_table[p->command].name;
	if (command_table[p->command].traits & TRAIT_RUNS_IN_STEPS)
		argv[0] = arg_of_text(name);
	argc -= (p->again->head.flags & REQUEST_HAS_RULES) != 0;
	slowlog_keep(p, &command_table[p->command], argc, argv);
	mem_free(argv);
}

static void disown(struct again *a, uint32_t i)
{
	if (!a->owns || !a->owns[i])
		return;
	a->own_bytes -= a->args[i].len;
	mem_free((void *)(uintptr_t)a->args[i].data);
	a->owns[i] = false;
}

bool again_change(struct pending *p, uint32_t i, const void *bytes, uint32_t len)
{
	struct again *a = p->again;
	if (i >= a->argc)
		return false;
	if (!a->owns)
		a->owns = mem_calloc(a->argc, sizeof(*a->owns));
	void *copy = mem_memdup(bytes, len);
	disown(a, i);
	a->args[i] = (struct request_source){ .data = copy, .len = len };
	a->head.body_unit = 0;
	a->owns[i] = true;
	a->own_bytes += len;
	return true;
}

void again_leave_slab(struct pending *p)
{
	struct again *a = p->again;
	for (uint32_t i = 0; i < a->argc; i++) {
		if (a->args[i].unit || a->body_bytes > 0)
			(void)again_change(p, i, a->args[i].data, a->args[i].len);
	}
	a->head.body_unit = 0;
	a->body_bytes = 0;
	a->block_count = 0;
	pending_give_slab(p, 0);
}

size_t again_bytes(const struct pending *p)
{
	const struct again *a = p->again;
	return a ? a->kept_bytes + a->body_bytes + a->own_bytes : 0;
}

void again_end(struct pending *p)
{
	struct again *a = p->again;
	if (!a)
		return;
	narrow_end(p);
	barriers_forget_writes(a->last_step);
	list_remove(&a->link);
	for (uint32_t i = 0; i < a->argc; i++)
		disown(a, i);
	mem_free(a->owns);
	mem_free(a);
	p->again = NULL;
}

bool again_is_idle(void)
{
	list_each (it, &waiting) {
		const struct pending *p = list_container(it, struct again, link)->pending;
		if (p->is_member && p->client)
			p = p->client->first; /* which it waits for */
		if (!p->again || !p->again->is_paused)
			return false;
	}
	return true;
}

/* Once round, with a mark at the end: who still cannot be sent goes behind it. */
bool again_step(void)
{
	struct list end;
	bool has_ended = false;
	if (list_empty(&waiting))
		return false;
	list_append(&waiting, &end);
	while (waiting.next != &end) {
		struct again *a = list_container(waiting.next, struct again, link);
		has_ended |= a->pending->is_member ? step_member(a) : try(a);
	}
	list_remove(&end);
	return has_ended;
}
