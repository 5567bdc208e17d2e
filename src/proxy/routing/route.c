/* From a command to request records in the rings of the shards that own its keys.
 *
 * One shard: a single, which carries the horizon it may not overtake. Several: a multi, one record
 * per shard, all with one key from the bakery (PROTOCOLS 3). Everything a publication needs - room
 * in every ring, slab blocks - is secured first; from the ticket to the last tail nothing waits,
 * fails or calls the kernel.
 */
#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/resp/writer.h"
#include "budget.h"
#include "memory/memory.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "routing/blocked.h"
#include "session/session.h"
#include "stats/stats.h"

enum { KEYS_ON_STACK = 64, ARGS_ON_STACK = 16, NO_HOME = -1 };

#define NO_TICKET \
	"ERR cross-shard commands are unavailable: a proxy corrupted the sequence counter; " \
	"enable the WAL, then stop and start the server. A restart keeps the counter"

unsigned route_shard_of(const void *key, size_t len)
{
	return partition_shard(key_partition(key, len), proxy.shard_count);
}

uint64_t route_shards_of(const struct arg *argv, const struct key_ref *keys, int n)
{
	uint64_t shards = 0;
	for (int i = 0; i < n; i++)
		shards |= 1ull << route_shard_of(argv[keys[i].index].ptr, argv[keys[i].index].len);
	return shards;
}

uint64_t route_all_shards(void)
{
	return proxy.shard_count == BH_SHARDS_MAX ? UINT64_MAX : (1ull << proxy.shard_count) - 1;
}

static inline void put(const struct draft *d, struct request_head *head)
{
	struct shard_link *l = &proxy.shards[d->shard];
	head->argc = d->argc;
	head->body_unit = d->body_unit;
	head->body_bytes = (uint32_t)d->body_bytes;
	bool ok = request_writer_put(&l->writer, head, d->args);
	BH_ASSERT(ok);
	if (head->flags & REQUEST_QUIET)
		quiet_submit(l);
	else
		batch_submit(l);
	l->in_flight++;
	proxy.in_flight++;
}

/* The command's large arguments now belong to the pending. */
static void take_over(struct pending *p, struct client *c, struct blocks *t)
{
	if (t->at)
		blocks_hand_over(t, p);
	if (!c)
		return;
	for (size_t i = 0; i < c->parser.big_count; i++) {
		uint32_t unit = slab_unit_of(c->parser.bigs[i].memory);
		if (!unit)
			continue;
		pending_keep_slab(p, unit);
		c->parser.bigs[i].memory = NULL;
	}
}

/* An error instead of running the command. Clients retry after LOADING, but not after EXECABORT.
 * A transaction that writes keeps EXECABORT: ADR 108. */
static void refuse(struct client *c, const struct command *cmd, uint32_t flags, const char *text)
{
	const bool is_bare = !(flags & CMD_WRITE) && strcmp(text, SHARD_TIMED_OUT) == 0;
	proxy.page->commands[cmd->id].rejected++;
	if (cmd->id == COMMAND_shard_exec && !is_bare)
		client_errorf(c, "EXECABORT Transaction discarded because of: %s", text);
	else
		client_error(c, text);
}

/* `flags` (enum command_flag) are those of what is run. What scripts call is judged by their
 * worker, so the rules of a restricted user go with them, as one more argument. */
static bool needs_rules(const struct client *c, uint32_t flags)
{
	return (c->flags & CLIENT_RESTRICTED) && (flags & (CMD_SCRIPT | CMD_NEEDS_RULES));
}

static void draft_rules(struct draft *d, const struct client *c)
{
	const struct buf *rules = &c->user->selectors;
	draft_arg(d, &(struct arg){ (const uint8_t *)rules->data, (uint32_t)rules->len });
	d->made_last = 1;
}

/* Returns how many of a request's first arguments are not the client's. */
static uint8_t made_first(const struct command *cmd)
{
	return cmd->id == COMMAND_shard_exec ? TRANSACTION_ARGS : 0;
}

static inline struct request_head head_for(const struct client *c, const struct command *cmd,
					   uint32_t flags, struct pending *p)
{
	return (struct request_head){
		.command = cmd->id,
		.token = pending_token(p),
		.client_id = c->id,
		.db = (uint16_t)c->db,
		.resp = (uint8_t)c->resp,
		.flags = single_flags(c) | (needs_rules(c, flags) ? REQUEST_HAS_RULES : 0),
	};
}

/* ---- a member of the open group ---- */

/* The draft's shard runs the request if it is sent alone, with the other `shards` taking part. */
static enum dispatch_result route_member(struct client *c, const struct command *cmd,
					 uint32_t flags, struct draft *d, uint64_t shards)
{
	struct blocks t = { 0 };
	if (!group_make_way(c, shards))
		return DISPATCH_WAIT;
	if ((!group_has(c) && batch_is_needed(c, shards) && !batch_cover_previous(c)) ||
	    !draft_secure(c, d, 1, &t, &c->waits_for))
		return DISPATCH_PARK;
	struct pending *p = pending_create(c, cmd, 1);
	struct request_head head = head_for(c, cmd, flags, p);
	head.kind = REQUEST_SINGLE;
	head.shards = c->last_shards = shards;
	head.home = d->shard;
	head.argc = d->argc;
	head.body_unit = d->body_unit;
	head.body_bytes = (uint32_t)d->body_bytes;
	c->is_last_ordered = true;
	c->busy_shards |= shards;
	c->written_shards |= command_is_logged(cmd) ? shards : 0;
	p->merge = MERGE_OK; /* the coordinator's reply is complete */
	p->is_multi_write = (flags & CMD_WRITE) && shards != 1ull << d->shard;
	take_over(p, c, &t);
	again_keep(p, &head, flags, d->args, d->argc);
	proxy_stats()->commands_processed++;
	group_add(p, flags);
	return DISPATCH_DONE;
}

/* ---- one shard ---- */

/* Sends the draft, for which everything is secured. */
static struct pending *send_single(struct client *c, const struct command *cmd, uint32_t flags,
				   const struct draft *d, bool is_quiet,
				   struct request_head *ret_head)
{
	struct pending *p = single_begin(c, cmd, d->shard);
	*ret_head = head_for(c, cmd, flags, p);
	ret_head->kind = REQUEST_SINGLE;
	ret_head->shards = p->shard_mask;
	ret_head->order = shards_stamp(d->shard);
	if (cmd->flags & CMD_BLOCKING)
		ret_head->arrival_us = blocked_arrival(c);
	ret_head->flags |= is_quiet ? REQUEST_QUIET : 0;
	put(d, ret_head);
	ret_head->flags &= (uint16_t)~REQUEST_QUIET; /* a resent command wakes its worker */
	return p;
}

/* Returns the result of direct reads if they show that this pop will block, and if the worker need
 * not learn of it before the next push. Otherwise returns NULL. */
static const struct peek *peek_if_quiet(const struct client *c, const struct command *cmd,
					unsigned shard, uint32_t argc, const struct arg *argv)
{
	/* The worker's statistics lag until it wakes, which is worth it only for a consumer. */
	if (!blocked_is_consumer(c) || c->first)
		return NULL;
	/* `$` and a stream consumer's idle time depend on when the command runs. */
	if (cmd->pop == POP_SYNTAX_STREAMS)
		return NULL;
	/* A peer's push does not come through a ring, so it could pass the queued command. */
	if (proxy.gossip != NULL && !proxy.has_primary)
		return NULL;
	const struct peek *pk =
		peek_keys(c, c->db, cmd, argc, argv, 1ull << shard, (struct peek_hint){ 0 });
	return pk && pk->is_empty ? pk : NULL;
}

/* `flags` (enum command_flag) are those of what is run. */
static enum dispatch_result route_to_one(struct client *c, const struct command *cmd,
					 uint32_t flags, unsigned shard, uint32_t argc,
					 const struct arg *argv, bool is_confined)
{
	static struct scratch args;
	struct blocks t = { 0 };
	struct draft d = { .shard = shard, .made_first = made_first(cmd) };
	const char *refusal = shards_refusal(shard);
	if (refusal) {
		refuse(c, cmd, flags, refusal);
		return DISPATCH_DONE;
	}
	d.args = scratch_take(&args, (argc + 1) * sizeof(*d.args));
	for (uint32_t i = 0; i < argc; i++)
		draft_arg(&d, &argv[i]);
	if (needs_rules(c, flags))
		draft_rules(&d, c);
	refusal = draft_size_refusal(&d, 1);
	if (refusal) {
		refuse(c, cmd, flags, refusal);
		return DISPATCH_DONE;
	}
	/* A script or SCAN may reach other shards, and then all of them have to take part. */
	bool may_spread = ((flags & CMD_SCRIPT) || cmd->where == RUN_SCAN) && proxy.shard_count > 1;
	may_spread |= (cmd->traits & TRAIT_RUNS_IN_STEPS) != 0; /* it is sent again too */
	if (group_wants(c, 1ull << shard, may_spread && !is_confined))
		return route_member(c, cmd, flags, &d, 1ull << shard);
	if (command_is_logged(cmd) && batch_cannot_link(c, 1ull << shard))
		return DISPATCH_WAIT;
	bool may_wait = blocked_may_wait(cmd, argc, argv);
	c->waits_for = shard;
	if (may_wait && blocked_must_queue(shard))
		return DISPATCH_PARK;
	if (!batch_keep_order(c, cmd, shard, draft_record_bytes(&d)) ||
	    !draft_secure(c, &d, 1, &t, &c->waits_for))
		return DISPATCH_PARK;
	struct request_head head;
	const struct peek *empty = may_wait ? peek_if_quiet(c, cmd, shard, argc, argv) : NULL;
	struct pending *p = send_single(c, cmd, flags, &d, empty != NULL, &head);
	head.home = shard;
	if (flags & (CMD_WRITE | CMD_SCRIPT))
		batch_writes.shards |= 1ull << shard;
	if (may_spread)
		c->flags |= is_confined ? CLIENT_IN_SCRIPT : CLIENT_FENCED;
	p->is_confined = is_confined;
	take_over(p, c, &t);
	/* Outside a pipeline, a confined script can still be retried after a cold start. */
	if (may_wait || (may_spread && (!is_confined || c->first == p)))
		again_keep(p, &head, flags, d.args, d.argc);
	if (may_wait)
		blocked_begin(p);
	if (empty)
		blocked_found_empty(p, empty->form.timeout_ms, empty->epochs);
	return DISPATCH_DONE;
}

static enum dispatch_result route_single(struct client *c, const struct command *cmd,
					 uint32_t flags, unsigned shard, uint32_t argc,
					 const struct arg *argv)
{
	return route_to_one(c, cmd, flags, shard, argc, argv, false);
}

/* Records the collected writes, if c's command has become a request that has yet to run. */
static enum dispatch_result note_queued(const struct client *c, enum dispatch_result r)
{
	if (r != DISPATCH_DONE || !c->last || blocked_is_idle(c))
		queued_commit(0, false);
	else
		queued_commit(group_has(c) ? c->last_shards : c->last->shard_mask, group_has(c));
	return r;
}

enum dispatch_result route_confined(struct client *c, const struct command *cmd, unsigned shard,
				    uint32_t argc, const struct arg *argv)
{
	queued_collect(cmd, argc, argv, NULL);
	return note_queued(c, route_to_one(c, cmd, cmd->flags, shard, argc, argv, true));
}

/* ---- one shard, for the proxy itself ---- */

bool route_head(struct pending *p, unsigned shard, const struct request_head *given, uint32_t argc,
		const struct arg *argv)
{
	struct request_source few[ARGS_ON_STACK];
	struct draft d = { .shard = shard, .args = few };
	struct blocks t = { 0 };
	unsigned full;
	if (argc > ARGS_ON_STACK)
		d.args = mem_alloc(argc * sizeof(*d.args));
	for (uint32_t i = 0; i < argc; i++)
		draft_arg(&d, &argv[i]);
	bool is_secured = draft_secure(NULL, &d, 1, &t, &full);
	if (is_secured) {
		struct request_head head = *given;
		head.kind = REQUEST_SINGLE;
		head.token = pending_token(p);
		head.shards = 1ull << shard;
		head.order = shards_stamp(shard);
		head.flags &= (uint16_t)~REQUEST_FENCED;
		p->shard_mask |= head.shards;
		if (p->parts_total == 1 && p->client)
			p->client->busy_shards |= head.shards;
		put(&d, &head);
		queued_note_unnamed(shard);
		take_over(p, NULL, &t);
	}
	if (d.args != few)
		mem_free(d.args);
	return is_secured;
}

struct pending *route_to_shard(unsigned shard, const struct request_head *head, uint32_t argc,
			       const struct arg *argv)
{
	struct pending *p = pending_create(NULL, &command_table[head->command], 1);
	if (route_head(p, shard, head, argc, argv))
		return p;
	pending_finish(p);
	return NULL;
}

/* ---- several shards ---- */

struct multi {
	unsigned parts;
	uint64_t mask;
	int home;       /* the shard that runs it for all, or NO_HOME */
	uint32_t flags; /* of what is run (enum command_flag) */
	struct blocks blocks;
	struct request_source *args; /* all parts' arguments, one after the other */
	uint8_t *key_part;
	uint32_t key_count;
	enum merge_how merge; /* of the replies; MERGE_NONE: as the command's row says */
	bool may_be_late;     /* nobody waits for an answer, so slow scripts do not matter */
	bool is_retry;        /* its arguments are in the measured memory already */
	/* Large, so only the elements in use are initialized. */
	struct draft draft[BH_SHARDS_MAX];    /* by part */
	uint8_t part_of_shard[BH_SHARDS_MAX]; /* for the shards of `mask` */
};

static void multi_init(struct multi *m, uint32_t flags)
{
	memset(m, 0, offsetof(struct multi, draft));
	m->home = NO_HOME;
	m->flags = flags;
}

static void multi_free(struct multi *m)
{
	mem_free(m->args);
	mem_free(m->key_part);
}

static uint64_t argument_bytes(const struct multi *m)
{
	uint64_t bytes = 0;
	for (unsigned i = 0; i < m->parts; i++) {
		for (uint32_t k = 0; k < m->draft[i].argc; k++)
			bytes += m->draft[i].args[k].len;
	}
	return bytes;
}

/* Why this command cannot be sent at all, or NULL. */
static const char *multi_refusal(const struct multi *m)
{
	const char *refusal = draft_size_refusal(m->draft, m->parts);
	uint64_t bytes = (m->flags & CMD_DENYOOM) && !m->is_retry ? argument_bytes(m) : 0;
	for (unsigned i = 0; i < m->parts && !refusal; i++) {
		unsigned shard = m->draft[i].shard;
		refusal = m->may_be_late ? shards_absence(shard) : shards_refusal(shard);
		if (!refusal)
			refusal = budget_refusal(proxy.shards[shard].page, m->flags, bytes);
	}
	return refusal;
}

/* A two-phase commit is not begun with an absent shard: the others would pause for it in vain. Nor
 * is a split write with a WAL, because their replies would wait for an escrow (withheld.c). */
static bool takes_multi(const struct multi *m, unsigned shard)
{
	struct shard_link *l = &proxy.shards[shard];
	const bool holds_up_others =
		m->home != NO_HOME || (proxy.settings.appendonly && (m->flags & CMD_WRITE));
	return shards_is_attached(l) && (!holds_up_others || l->state == SHARD_UP);
}

static bool all_take_multis(const struct multi *m)
{
	for (unsigned i = 0; i < m->parts; i++) {
		if (!takes_multi(m, m->draft[i].shard))
			return false;
	}
	return true;
}

/* Sends the parts, for which everything is secured, under one key. */
static void multi_send(const struct multi *m, struct request_head *head, struct pending *p)
{
	head->kind = REQUEST_MULTI;
	head->shards = m->mask;
	if (m->home != NO_HOME) {
		head->flags |= REQUEST_FENCED;
		head->home = (uint32_t)m->home;
	}
	p->shard_mask = m->mask;
	p->is_multi_write |= (m->flags & CMD_WRITE) != 0;
	if (p->client && command_is_logged(&command_table[head->command]))
		p->client->written_shards |= m->mask;
	head->order =
		bakery_begin(proxy.page, proxy.pages, proxy.page_count, proxy.horizon_max >> 8);
	for (unsigned i = 0; i < m->parts; i++) {
		if (m->parts > 1)
			p->parts[i].shard = m->draft[i].shard;
		put(&m->draft[i], head);
		if (m->home == NO_HOME)
			batch_publish_shard_write(m->draft[i].shard, head->order);
		if (m->home == NO_HOME || m->is_retry) /* their keys have no marks */
			queued_note_unnamed(m->draft[i].shard);
		bakery_sent(proxy.page, m->draft[i].shard, head->order);
	}
	bakery_end(proxy.page);
}

/* Reserves everywhere, then publishes under one key. */
static enum dispatch_result multi_publish(struct client *c, const struct command *cmd,
					  struct multi *m, uint32_t argc, const struct arg *argv)
{
	const char *refusal = multi_refusal(m);
	if (!refusal && m->home != NO_HOME && group_wants(c, m->mask, true))
		return route_member(c, cmd, m->flags, &m->draft[0], m->mask);
	if (!refusal && batch_is_needed(c, m->mask) && !batch_cover_previous(c))
		return DISPATCH_PARK;
	if (!refusal && command_is_logged(cmd) && batch_needs_link(c, m->mask)) {
		if (batch_cannot_link(c, m->mask))
			return DISPATCH_WAIT;
		if (!batch_link(c, (unsigned)__builtin_ctzll(m->mask), 0))
			return DISPATCH_PARK;
	}
	batch_publish();
	bool is_exhausted =
		bakery_is_exhausted(proxy.pages, proxy.page_count, proxy.horizon_max >> 8);
	if (is_exhausted && *bakery_limit >= BAKERY_TICKET_MAX)
		refusal = NO_TICKET;
	if (refusal) {
		refuse(c, cmd, m->flags, refusal);
		return DISPATCH_DONE;
	}
	for (unsigned i = 0; i < m->parts; i++) {
		c->waits_for = m->draft[i].shard;
		/* Once it is sent, a split command can no longer be refused with BUSY. */
		if (is_exhausted || !takes_multi(m, c->waits_for) ||
		    scripts_may_become_busy(c->waits_for))
			return DISPATCH_PARK;
	}
	if (!draft_secure(c, m->draft, m->parts, &m->blocks, &c->waits_for))
		return DISPATCH_PARK;
	struct pending *p = pending_create(c, cmd, m->parts);
	struct request_head head = head_for(c, cmd, m->flags, p);
	c->busy_shards |= m->mask;
	c->last_shards = m->mask;
	if (command_is_logged(cmd))
		batch_note_write(c, m->mask);
	c->is_last_ordered = true;
	if (m->merge != MERGE_NONE)
		p->merge = m->merge;
	p->key_part = m->key_part;
	p->key_count = m->key_count;
	m->key_part = NULL;
	if (proxy.settings.slowlog_log_slower_than >= 0 && !(cmd->flags & CMD_SKIP_SLOWLOG))
		slow_pack(&p->line, argc, argv);
	multi_send(m, &head, p);
	take_over(p, c, &m->blocks);
	if (m->home == NO_HOME) {
		proxy.page->extra_parts[cmd->id] += m->parts - 1;
	} else {
		head.body_unit = m->draft[0].body_unit;
		again_keep(p, &head, m->flags, m->draft[0].args, m->draft[0].argc);
		c->flags |= CLIENT_FENCED;
		if (blocked_may_wait(cmd, argc, argv))
			blocked_begin(p);
	}
	proxy_stats()->commands_processed++;
	return DISPATCH_DONE;
}

static unsigned part_for(struct multi *m, unsigned shard)
{
	if (!(m->mask >> shard & 1)) {
		m->part_of_shard[shard] = (uint8_t)m->parts;
		m->draft[m->parts++] = (struct draft){ .shard = shard };
		m->mask |= 1ull << shard;
	}
	return m->part_of_shard[shard];
}

/* The same arguments for each of the shards. */
static void all_drafts(struct multi *m, uint64_t shards, uint32_t argc, const struct arg *argv)
{
	m->args = mem_alloc(argc * sizeof(*m->args));
	struct draft all = { .args = m->args };
	for (uint32_t i = 0; i < argc; i++)
		draft_arg(&all, &argv[i]);
	for (; shards != 0; shards &= shards - 1) {
		const unsigned s = (unsigned)__builtin_ctzll(shards);
		struct draft *d = &m->draft[part_for(m, s)];
		*d = all;
		d->shard = s;
		all.slab_bytes = 0; /* the blocks are shared */
	}
}

/* Every shard runs the whole command. */
static enum dispatch_result route_all(struct client *c, const struct command *cmd, uint32_t argc,
				      const struct arg *argv)
{
	struct multi m;
	multi_init(&m, cmd->flags);
	all_drafts(&m, route_all_shards(), argc, argv);
	enum dispatch_result r = multi_publish(c, cmd, &m, argc, argv);
	multi_free(&m);
	return r;
}

/* Each shard gets what stands in front of the first key, and its own keys, each with the arguments
 * up to the next key. */
static void split_draft(struct multi *m, const struct command *cmd, uint32_t argc,
			const struct arg *argv)
{
	uint32_t step = (uint32_t)cmd->key_step, first = (uint32_t)cmd->first_key;
	m->key_count = (argc - first) / step;
	m->key_part = mem_alloc(m->key_count);
	for (uint32_t k = 0; k < m->key_count; k++) {
		const struct arg *key = &argv[first + k * step];
		unsigned part = part_for(m, route_shard_of(key->ptr, key->len));
		m->key_part[k] = (uint8_t)part;
		m->draft[part].argc += step;
	}
	m->args = mem_alloc((argc + m->parts * first) * sizeof(*m->args));
	struct request_source *at = m->args;
	for (unsigned i = 0; i < m->parts; i++) {
		struct draft *d = &m->draft[i];
		d->args = at;
		at += d->argc + first;
		d->argc = 0;
		while (d->argc < first)
			draft_arg(d, &argv[d->argc]);
	}
	for (uint32_t k = 0; k < m->key_count; k++) {
		struct draft *d = &m->draft[m->key_part[k]];
		for (uint32_t j = 0; j < step; j++)
			draft_arg(d, &argv[first + k * step + j]);
	}
}

/* ---- several shards, of which one runs the command ---- */

/* The home, which gets the command, is the first part; the others only learn that they take part.
 */
static void home_draft(struct multi *m, uint32_t flags, unsigned home, uint64_t shards,
		       uint32_t argc)
{
	multi_init(m, flags);
	m->home = (int)home;
	m->args = mem_alloc((size_t)argc * sizeof(*m->args));
	m->draft[part_for(m, home)].args = m->args;
	for (; shards != 0; shards &= shards - 1)
		(void)part_for(m, (unsigned)__builtin_ctzll(shards));
}

static enum dispatch_result route_at_home(struct client *c, const struct command *cmd,
					  uint32_t flags, unsigned home, uint64_t shards,
					  uint32_t argc, const struct arg *argv)
{
	struct multi m;
	home_draft(&m, flags, home, shards, argc + 1);
	m.draft[0].made_first = made_first(cmd);
	for (uint32_t i = 0; i < argc; i++)
		draft_arg(&m.draft[0], &argv[i]);
	if (needs_rules(c, flags))
		draft_rules(&m.draft[0], c);
	if (cmd->where == RUN_SPLIT || cmd->where == RUN_ALL)
		m.merge = MERGE_OK; /* the coordinator's reply is complete */
	enum dispatch_result r = multi_publish(c, cmd, &m, argc, argv);
	multi_free(&m);
	return r;
}

/* Returns false, and does nothing, unless this is a pop that needs at most one of its shards. The
 * request is kept as the two-phase commit that it may still become. */
static bool route_narrowed(struct client *c, const struct command *cmd, unsigned home,
			   uint64_t shards, uint32_t argc, const struct arg *argv)
{
	static struct scratch args;
	if (c->first || c->grouping >= GROUPING_PIPELINED)
		return false;
	const struct peek *pk =
		peek_keys(c, c->db, cmd, argc, argv, shards, (struct peek_hint){ .is_new = true });
	if (!pk)
		return false;
	struct request_source *sources = scratch_take(&args, argc * sizeof(*sources));
	for (uint32_t i = 0; i < argc; i++)
		sources[i] = (struct request_source){ .data = argv[i].ptr, .len = argv[i].len };
	struct pending *p = pending_create(c, cmd, 1);
	struct request_head head = head_for(c, cmd, cmd->flags, p);
	head.shards = c->last_shards = c->busy_shards = shards;
	head.home = home;
	c->flags |= CLIENT_FENCED;
	again_keep(p, &head, cmd->flags, sources, argc);
	if (pk->form.blocks)
		blocked_begin(p);
	proxy_stats()->commands_processed++;
	if (!narrow_run(p, pk))
		again_now(p);
	return true;
}

/* `shards` are those that take part besides the ones of the keys. */
static enum dispatch_result route_home(struct client *c, const struct command *cmd, uint32_t argc,
				       const struct arg *argv, const struct key_ref *keys, int n,
				       uint64_t shards)
{
	shards |= route_shards_of(argv, keys, n);
	const unsigned home = command_home(argv, keys, n, proxy.shard_count);
	if (route_narrowed(c, cmd, home, shards, argc, argv))
		return DISPATCH_DONE;
	return route_at_home(c, cmd, cmd->flags, home, shards, argc, argv);
}

/* Returns a generous estimate of the memory that a write takes: slab, request, arena, undo, WAL
 * frame and buffer, and deltas for peers. */
static uint64_t write_bytes(const struct multi *m, uint64_t argc)
{
	enum { COPIES = 8, BYTES_PER_ARGUMENT = 512 };
	return COPIES * argument_bytes(m) + BYTES_PER_ARGUMENT * argc;
}

/* Could a shard run out of undo space, WAL space or memory for its part? The bound covers a value
 * that is freed in the transaction, and keeps the arguments well below the WAL's limit. */
static bool may_exceed_limits(const struct multi *m, const struct command *cmd, uint32_t argc)
{
	enum { UNDO_PER_KEY = 128 << 10, UNDO_PER_ARGUMENT_BYTE = 4 };
	for (unsigned i = 0; i < m->parts && (cmd->flags & CMD_WRITE); i++) {
		const struct draft *d = &m->draft[i];
		uint64_t undo = (uint64_t)d->argc / (uint32_t)cmd->key_step * UNDO_PER_KEY;
		for (uint32_t k = 0; k < d->argc; k++)
			undo += (uint64_t)d->args[k].len * UNDO_PER_ARGUMENT_BYTE;
		if (undo > SHARDPAGE_UNDO_BYTES)
			return true;
	}
	return (cmd->flags & CMD_DENYOOM) && !budget_allows(POOL_SPLIT_WRITE, write_bytes(m, argc));
}

/* Returns true if one shard could refuse its part of a write after another has run its own. */
static bool parts_may_be_refused(void)
{
	const struct cluster_mode mode = cluster_mode(&proxy.settings);
	if (!mode.has_all_keys) /* the partition may move to another node */
		return true;
	if (mode.merges_causally) /* the shard may have to catch up */
		return true;
	if (mode.switches_in_round) /* all shards change roles at one point */
		return false;
	/* The lease may end. The setting changes before the cluster's mode does. */
	return proxy.has_primary || (mode.prefers_primary && !mode.has_auto_writers);
}

/* Returns true if the shards cannot run their parts of the command independently (ADR 13). */
static bool needs_coordinator(const struct command *cmd)
{
	if (!(cmd->flags & (CMD_READONLY | CMD_WRITE)) || (cmd->flags & (CMD_INTERNAL | CMD_ADMIN)))
		return false;
	/* Any reply but OK shows which keys have expired, so all shards must use one time. */
	return cmd->merge != MERGE_OK || parts_may_be_refused();
}

/* Parts commit independently, so a command of which one might fail gets a coordinator instead. */
static enum dispatch_result route_split(struct client *c, const struct command *cmd, uint32_t argc,
					const struct arg *argv, const struct key_ref *keys, int n)
{
	/* Alone, a WATCH would run ahead of the open group, whose writes then fail its EXEC. */
	const bool joins_group =
		c->grouping >= GROUPING_NEEDED ||
		(c->grouping == GROUPING_PIPELINED && cmd->id == COMMAND_shard_watch);
	if (needs_coordinator(cmd) || joins_group)
		return route_home(c, cmd, argc, argv, keys, n, 0);
	struct multi m;
	multi_init(&m, cmd->flags);
	split_draft(&m, cmd, argc, argv);
	enum dispatch_result r = may_exceed_limits(&m, cmd, argc)
					 ? route_home(c, cmd, argc, argv, keys, n, 0)
					 : multi_publish(c, cmd, &m, argc, argv);
	multi_free(&m);
	return r;
}

enum dispatch_result route_transaction(struct client *c, uint32_t flags, unsigned home,
				       uint64_t shards, uint32_t argc, const struct arg *argv)
{
	const struct command *cmd = &command_table[COMMAND_shard_exec];
	if (shards == 1ull << home)
		return note_queued(c, route_single(c, cmd, flags, home, argc, argv));
	return note_queued(c, route_at_home(c, cmd, flags, home, shards, argc, argv));
}

/* A script goes to the shard of its keys, or to a home; without keys any shard will do: all know
 * all scripts, and what a client has been answered before holds on each (PROTOCOLS 3). */
static enum dispatch_result route_script(struct client *c, const struct command *cmd, uint32_t argc,
					 const struct arg *argv, const struct key_ref *keys, int n)
{
	const uint64_t shards = undeclared_shards(argc, argv, route_shards_of(argv, keys, n));
	const unsigned home = n > 0         ? command_home(argv, keys, n, proxy.shard_count)
			      : shards != 0 ? (unsigned)__builtin_ctzll(shards)
					    : shards_any();
	if ((shards & ~(1ull << home)) == 0)
		return route_single(c, cmd, cmd->flags, home, argc, argv);
	return route_at_home(c, cmd, cmd->flags, home, shards, argc, argv);
}

static enum dispatch_result route_home_all(struct client *c, const struct command *cmd,
					   uint32_t argc, const struct arg *argv)
{
	const uint64_t shards =
		cmd->id == COMMAND_script_load ? scripts_load_shards() : route_all_shards();
	const unsigned home = (unsigned)__builtin_ctzll(shards);
	if (shards == 1ull << home)
		return route_single(c, cmd, cmd->flags, home, argc, argv);
	return route_at_home(c, cmd, cmd->flags, home, shards, argc, argv);
}

/* An internal command of rows RUN_ALL or RUN_SPLIT, of c or of nobody; NULL: there is no room for
 * it now. */
static struct pending *send_internal(struct client *c, const struct command *cmd, uint64_t shards,
				     unsigned db, uint32_t argc, const struct arg *argv)
{
	struct multi m;
	unsigned waits_for;
	struct pending *p = NULL;
	multi_init(&m, cmd->flags);
	m.may_be_late = cmd->id == COMMAND_shard_script_put;
	if (cmd->where == RUN_SPLIT)
		split_draft(&m, cmd, argc, argv);
	else
		all_drafts(&m, shards, argc, argv);
	batch_publish();
	if (!multi_refusal(&m) &&
	    !bakery_is_exhausted(proxy.pages, proxy.page_count, proxy.horizon_max >> 8) &&
	    all_take_multis(&m) && draft_secure(NULL, m.draft, m.parts, &m.blocks, &waits_for)) {
		p = pending_create(c, cmd, m.parts);
		struct request_head head = {
			.command = cmd->id, .token = pending_token(p), .db = (uint16_t)db, .resp = 2
		};
		if (c) {
			head = head_for(c, cmd, 0, p);
			c->busy_shards |= m.mask;
		}
		p->is_silent = c != NULL;
		p->resp = head.resp;
		p->key_part = m.key_part;
		p->key_count = m.key_count;
		m.key_part = NULL;
		multi_send(&m, &head, p);
		proxy.page->extra_parts[cmd->id] += m.parts - 1;
		take_over(p, NULL, &m.blocks);
	}
	multi_free(&m);
	return p;
}

bool route_silently(struct client *c, const struct command *cmd, uint32_t argc,
		    const struct arg *argv)
{
	return send_internal(c, cmd, route_all_shards(), c->db, argc, argv) != NULL;
}

struct pending *route_for_nobody(const struct command *cmd, unsigned db, uint32_t argc,
				 const struct arg *argv)
{
	return send_internal(NULL, cmd, route_all_shards(), db, argc, argv);
}

struct pending *route_to_some(const struct command *cmd, uint64_t shards, uint32_t argc,
			      const struct arg *argv)
{
	return shards != 0 ? send_internal(NULL, cmd, shards, 0, argc, argv) : NULL;
}

static void resend_single(const struct draft *d, struct request_head *head, struct pending *p)
{
	head->order = shards_stamp(d->shard);
	p->shard_mask = head->shards;
	put(d, head);
	queued_note_unnamed(d->shard);
}

bool route_again(struct pending *p, const struct request_head *first, uint32_t flags,
		 const struct request_source *args, uint32_t argc, const char **refusal)
{
	struct multi m;
	unsigned waits_for;
	struct request_head head = *first;
	/* As at the first attempt, a request for one shard is checked by its worker. */
	home_draft(&m, head.shards == 1ull << head.home ? 0 : flags, head.home, head.shards, argc);
	m.is_retry = true;
	for (uint32_t i = 0; i < argc; i++)
		draft_arg(&m.draft[0], &(struct arg){ args[i].data, args[i].len });
	m.draft[0].body_unit = head.body_unit;
	m.draft[0].is_body_written = head.body_unit != 0;
	bool is_sent = false;
	/* A script that occupies them now is waited for: it is nobody's fault. */
	scripts_look();
	const char *busy = scripts_busy(m.mask);
	*refusal = busy ? NULL : multi_refusal(&m);
	batch_publish();
	if (!busy && !*refusal &&
	    !bakery_is_exhausted(proxy.pages, proxy.page_count, proxy.horizon_max >> 8) &&
	    (m.parts == 1 || all_take_multis(&m)) &&
	    draft_secure(NULL, m.draft, m.parts, &m.blocks, &waits_for)) {
		pending_renew(p, m.parts);
		head.token = pending_token(p);
		if (m.parts > 1)
			multi_send(&m, &head, p);
		else
			resend_single(&m.draft[0], &head, p);
		take_over(p, NULL, &m.blocks);
		is_sent = true;
	}
	multi_free(&m);
	return is_sent;
}

/* ---- which of them ---- */

/* The one shard of all keys, or -1 when they lie on several. */
static int common_shard(const struct arg *argv, const struct key_ref *keys, int n)
{
	int shard = -1;
	for (int i = 0; i < n; i++) {
		const struct arg *a = &argv[keys[i].index];
		int s = (int)route_shard_of(a->ptr, a->len);
		if (shard >= 0 && s != shard)
			return -1;
		shard = s;
	}
	return shard;
}

/* Of keys that each come with a value, does the last value miss? */
static bool lacks_value(const struct command *cmd, uint32_t argc)
{
	return cmd->key_step > 1 &&
	       (argc - (uint32_t)cmd->first_key) % (uint32_t)cmd->key_step != 0;
}

static enum dispatch_result route_by_keys(struct client *c, const struct command *cmd,
					  uint32_t argc, const struct arg *argv)
{
	struct key_ref few[KEYS_ON_STACK], *keys = few;
	int n = command_keys(cmd, argc, argv, few, KEYS_ON_STACK);
	if (n > KEYS_ON_STACK) {
		keys = mem_alloc((size_t)n * sizeof(*keys));
		n = command_keys(cmd, argc, argv, keys, (uint32_t)n);
	}
	enum dispatch_result r;
	/* keys that cannot be found, or one without its value: the handler words the error */
	int shard = 0;
	if (n > 0 && !lacks_value(cmd, argc))
		shard = common_shard(argv, keys, n);
	else if (cmd->where != RUN_SCRIPT)
		shard = (int)shards_any();
	uint64_t unnamed = command_unnamed_shards(cmd, argc, argv, proxy.shard_count);
	if (cmd->where == RUN_SCRIPT)
		r = route_script(c, cmd, argc, argv, keys, n);
	else if (shard >= 0 && (unnamed & ~(1ull << shard)) == 0)
		r = route_single(c, cmd, cmd->flags, (unsigned)shard, argc, argv);
	else if (cmd->where == RUN_SPLIT)
		r = route_split(c, cmd, argc, argv, keys, n);
	else
		r = route_home(c, cmd, argc, argv, keys, n, unnamed);
	if (keys != few)
		mem_free(keys);
	return r;
}

/* Empty shards are skipped, which saves a retry with all shards. This is a direct read, so it
 * must not overtake requests in flight, nor show an uncommitted removal. */
static unsigned next_scan_shard(const struct client *c, const struct arg *cursor)
{
	unsigned s = command_scan_shard(cursor, proxy.shard_count);
	while (s + 1 < proxy.shard_count && proxy.shards[s].state == SHARD_UP &&
	       c->busy_shards == 0 && !cluster_mode(&proxy.settings).replies_need_majority &&
	       !queued_has_any(s) &&
	       arena_read_is_empty(&proxy.shards[s].view, c->db, shards_horizon(s)))
		s++;
	return s;
}

static enum dispatch_result route_by_placement(struct client *c, const struct command *cmd,
					       uint32_t argc, const struct arg *argv)
{
	switch ((enum run_where)cmd->where) {
	case RUN_SCAN:
		/* As a local member it would abort its group at the end of the shard. */
		if (c->grouping >= GROUPING_PIPELINED)
			return route_at_home(c, cmd, cmd->flags,
					     command_scan_shard(&argv[1], proxy.shard_count),
					     route_all_shards(), argc, argv);
		return route_single(c, cmd, cmd->flags, next_scan_shard(c, &argv[1]), argc, argv);
	case RUN_CHANNEL:
		return route_single(c, cmd, cmd->flags, route_shard_of(argv[1].ptr, argv[1].len),
				    argc, argv);
	case RUN_ALL:
		if (proxy.shard_count == 1)
			return route_single(c, cmd, cmd->flags, 0, argc, argv);
		if (needs_coordinator(cmd) || c->grouping != GROUPING_NONE)
			return route_at_home(c, cmd, cmd->flags, 0, route_all_shards(), argc, argv);
		return route_all(c, cmd, argc, argv);
	case RUN_HOME_ALL:
		return route_home_all(c, cmd, argc, argv);
	default:
		return route_by_keys(c, cmd, argc, argv);
	}
}

enum dispatch_result route(struct client *c, const struct command *cmd, uint32_t argc,
			   const struct arg *argv)
{
	if (route_plain_alone(c, cmd, argc, argv))
		return DISPATCH_DONE;
	const enum dispatch_result r = route_by_placement(c, cmd, argc, argv);
	/* The shards' horizons cover a command that was split. */
	if (c->last && (c->last->parts_total == 1 || c->last->again))
		queued_collect(cmd, argc, argv, NULL);
	return note_queued(c, r);
}
