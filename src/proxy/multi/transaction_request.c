/* Builds the one request of a transaction (command/transaction.h), and sends it. */
#include "multi/transaction-local.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "routing/routing.h"
#include "session/session.h"

/* A request; its arguments lie in the queue. */
struct request {
	struct arg *argv;
	uint32_t argc;
	uint32_t count; /* commands */
	uint8_t mode;
	uint16_t order; /* TRANSACTION_IN_ORDER or 0 */
	struct buf table;
	struct buf texts; /* struct buf: of internal commands */
	struct buf steps; /* for the next shard_overtaken */
	uint16_t access;  /* TRANSACTION_READ_ONLY, TRANSACTION_WRITABLE or 0 */
	uint32_t flags;   /* besides those of the commands */
};

static void request_init(struct request *r, const struct client *c, uint32_t args)
{
	*r = (struct request){ .argc = TRANSACTION_ARGS,
			       .mode = transaction_mode(c->resp, c->flags) };
	r->argv = mem_alloc((args + TRANSACTION_ARGS) * sizeof(*r->argv));
	buf_append(&r->table, &(struct transaction_head){ 0 }, sizeof(struct transaction_head));
}

static void request_free(struct request *r)
{
	mem_free(r->argv);
	buf_free(&r->table);
	for (size_t at = 0; at < r->texts.len; at += sizeof(struct buf))
		buf_free((struct buf *)(void *)(r->texts.data + at));
	buf_free(&r->texts);
	buf_free(&r->steps);
}

static void request_add(struct request *r, const struct transaction_item *it)
{
	const struct transaction_entry e = { .command = it->q.command,
					     .db = it->q.db,
					     .shard = it->q.shard,
					     .differs = (it->q.mode ? it->q.mode ^ r->mode : 0) |
							r->order | r->access,
					     .argc = it->q.argc };
	buf_append(&r->table, &e, sizeof(e));
	memcpy(r->argv + r->argc, it->argv, it->q.argc * sizeof(*it->argv));
	r->argc += it->q.argc;
	r->count++;
}

static void request_add_place(struct request *r, const struct transaction_item *search,
			      const struct queued_search *s, unsigned home)
{
	const struct search_place *place = &s->plan.place;
	struct buf text = { 0 };
	buf_append(&text, place, sizeof(*place));
	buf_append(&text, s->needs.data, s->needs.len);
	buf_append(&r->texts, &text, sizeof(text));
	const struct arg argv[SEARCH_PLACE_ARGC] = {
		search->argv[0],
		search->argv[place->is_of_cursor ? 2 : 1],
		{ (const uint8_t *)text.data, (uint32_t)text.len },
	};
	const struct queued q = { .command = COMMAND_shard_search_cut,
				  .shard = (uint8_t)home,
				  .argc = SEARCH_PLACE_ARGC };
	request_add(r, &(struct transaction_item){ .q = q, .argv = argv });
}

static void request_add_internal(struct request *r, enum command_id id, uint32_t argc,
				 const struct arg *argv)
{
	const struct queued q = { .command = id, .shard = NO_SHARD, .argc = argc };
	request_add(r, &(struct transaction_item){ .q = q, .argv = argv });
}

static void request_add_settings(struct request *r, const struct settings *s)
{
	struct buf text = { 0 };
	settings_encode(s, SETTING_ROLE_WORKER, &text);
	buf_append(&r->texts, &text, sizeof(text));
	const struct arg argv[] = { { (const uint8_t *)"config", 6 },
				    { (const uint8_t *)text.data, (uint32_t)text.len } };
	request_add_internal(r, COMMAND_shard_settings, 2, argv);
}

static void request_add_steps(struct request *r, unsigned db)
{
	const struct arg argv[] = { { (const uint8_t *)"exec", 4 },
				    { (const uint8_t *)r->steps.data, (uint32_t)r->steps.len } };
	const struct queued q = {
		.command = COMMAND_shard_overtaken, .db = (uint16_t)db, .shard = NO_SHARD, .argc = 2
	};
	request_add(r, &(struct transaction_item){ .q = q, .argv = argv });
	buf_append(&r->texts, &r->steps, sizeof(r->steps));
	r->steps = (struct buf){ 0 };
}

/* `s` and `rules` are those of its place, or NULL if they are the same as before. */
static void request_add_key_command(struct request *r, const struct transaction_item *it,
				    const struct settings *s, const struct buf *rules)
{
	if (rules) {
		const struct arg argv[] = { { (const uint8_t *)"exec", 4 },
					    { (const uint8_t *)rules->data,
					      (uint32_t)rules->len } };
		request_add_internal(r, COMMAND_shard_rules, 2, argv);
	}
	if (s && s->replicaof[0] != '\0' && (it->cmd->flags & CMD_SCRIPT))
		r->access = s->replica_read_only ? TRANSACTION_READ_ONLY : TRANSACTION_WRITABLE;
	if (r->access == TRANSACTION_WRITABLE && replicaof_refuses_writes() &&
	    scripts_may_write(it->cmd, it->q.argc, it->argv))
		r->flags |= CMD_WRITE; /* or the worker would treat expired keys as for a read */
	request_add(r, it);
	r->access = 0;
}

/* Changes s as that CONFIG SET would, if it is valid. */
static void apply_config_set(struct settings *s, const struct transaction_item *it)
{
	char error[SETTINGS_REASON_MAX]; /* the command itself will answer it */
	const uint32_t count = it->q.argc - 2;
	struct settings_text *pairs = mem_alloc(count * sizeof(*pairs));
	for (uint32_t i = 0; i < count; i++)
		pairs[i] = (struct settings_text){ (const char *)it->argv[i + 2].ptr,
						   it->argv[i + 2].len };
	(void)settings_config_set(s, pairs, count, error);
	mem_free(pairs);
}

static void request_add_report(struct request *r, const struct transaction_item *it,
			       bool follows_reset)
{
	const struct transaction_report report = { it->q.shard == REFUSED ? COMMAND_exec
									  : it->cmd->id,
						   follows_reset };
	const struct queued q = { .command = COMMAND_shard_info,
				  .shard = NO_SHARD,
				  .mode = it->q.mode,
				  .argc = it->q.argc };
	struct buf first = { 0 };
	buf_append(&first, &report, sizeof(report));
	buf_append(&r->texts, &first, sizeof(first));
	request_add(r, &(struct transaction_item){ .q = q, .argv = it->argv });
	r->argv[r->argc - q.argc] = (struct arg){ (const uint8_t *)first.data, sizeof(report) };
}

/* Adds one command for the placed one that begins at `at`. Returns the shards that it needs. */
static uint64_t request_add_placed(struct request *r, const struct transaction *t,
				   const struct transaction_item *it, size_t at,
				   const struct settings *s)
{
	if (it->cmd->id == COMMAND_config_set) {
		request_add_settings(r, s);
	} else if (transaction_can_be_overtaken(it->cmd)) {
		const uint64_t shards = transaction_order_add(it, &r->steps);
		request_add_steps(r, it->q.db);
		return shards;
	} else if (it->cmd->id == COMMAND_config_resetstat && it->q.shard != REFUSED) {
		request_add_internal(r, COMMAND_shard_resetstat, 1, it->argv);
		return route_all_shards();
	} else {
		request_add_report(r, it, at > t->reset_at);
	}
	return 0;
}

/* Returns the shards that the commands need besides those of their keys. */
static uint64_t request_add_all(struct request *r, const struct transaction *t, unsigned home)
{
	struct transaction_item it;
	struct settings *s = t->settings ? mem_memdup(t->settings, sizeof(*s)) : NULL;
	uint32_t places = 0;
	size_t rules = 0;
	uint64_t shards = 0;
	for (size_t begin = 0, at = 0; transaction_next(t, &at, &it); begin = at) {
		const struct queued_search *search = transaction_searches_next(t, it.cmd, &places);
		/* First the settings at the start, since a CONFIG SET may have run too early. */
		if (s && r->count == 0 && (search || it.q.is_placed || !transaction_is_ours(&it)))
			request_add_settings(r, s);
		if (s && it.cmd->id == COMMAND_config_set && it.q.shard != REFUSED)
			apply_config_set(s, &it);
		if (search)
			request_add_place(r, &it, search, home);
		else if (it.q.is_placed)
			shards |= request_add_placed(r, t, &it, begin, s);
		else if (!transaction_is_ours(&it))
			request_add_key_command(r, &it, s, transaction_rules_at(t, begin, &rules));
	}
	if (t->obstacle) {
		transaction_order_end(t, &r->steps);
		request_add_steps(r, 0);
	}
	if (t->ends_with_place)
		request_add_internal(r, COMMAND_shard_info, 1,
				     &(struct arg){ (const uint8_t *)"", 0 });
	if (s)
		settings_wipe(s);
	mem_free(s);
	return shards;
}

struct transaction_head transaction_head_of(const struct client *c, uint32_t flags, uint32_t count)
{
	return (struct transaction_head){
		.flags = flags,
		.count = count,
		.watching = c->watch.shards,
		.watched = c->watch.has_failed ? -1 : c->watch.named, /* no count matches -1 */
		.watcher = transaction_watcher_of(c),
	};
}

static void request_end(struct request *r, const struct client *c, const struct transaction *t)
{
	const struct transaction_head head =
		transaction_head_of(c, transaction_flags_of(t) | r->flags, r->count);
	memcpy(r->table.data, &head, sizeof(head));
	r->argv[0] = (struct arg){ (const uint8_t *)"exec", 4 };
	r->argv[1] = (struct arg){ (const uint8_t *)r->table.data, (uint32_t)r->table.len };
}

/* All of it for one shard, be it the home of others. */
enum dispatch_result transaction_send(struct client *c, const struct transaction *t)
{
	const struct pending *before = c->last;
	struct request r;
	struct transaction_item it;
	uint64_t shards = t->shards | c->watch.shards;
	if (shards == 0)
		shards = 1ull << shards_any();
	unsigned home = (unsigned)__builtin_ctzll(t->shards ? t->shards : shards);
	if (t->home_votes > 0)
		home = t->home;
	request_init(&r, c, t->args + 2 * (uint32_t)(t->rules.len / sizeof(struct placed_rules)));
	r.order = t->has_places ? TRANSACTION_IN_ORDER : 0;
	if (t->obstacle)
		transaction_order_begin(c, &r.steps);
	shards |= request_add_all(&r, t, home);
	if (t->searches.place_count > 0)
		shards |= shards_serving(); /* for a snapshot */
	request_end(&r, c, t);
	for (size_t at = 0; transaction_next(t, &at, &it);)
		queued_collect(it.cmd, it.q.argc, it.argv, NULL);
	enum dispatch_result result =
		route_transaction(c, transaction_flags_of(t), home, shards, r.argc, r.argv);
	request_free(&r);
	if (c->last != before && c->last)
		c->last->has_write = (t->flags & CMD_WRITE) != 0;
	return result;
}
