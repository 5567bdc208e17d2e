/* Watches what the key commands of a transaction really do, behind an overtaken command.
 *
 *   subscription   each participant looks at its messages and events, and at what PUBSUB reads
 *   MIGRATE        the coordinator compares the key at that place and at the end; if the key would
 *                  be gone, it also looks at the keys of each command
 *
 * Invariant: a conflict only sets `culprit`, and the last step reports it. So no deferred command
 * fails, no script can catch the error, and what an undone attempt has left is harmless.
 */
#include "bulkhead/command/overtaken.h"

#include <string.h>

#include "bulkhead/base/glob.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/command/run.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/channel_counts.h"
#include "bulkhead/store/channels.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/post_client.h"
#include "exec/exec-local.h"
#include "generic/generic.h"

enum { SEVERAL_DBS = BH_DBS + 1, EXEMPT_BYTES = 16 << 10, TABLE_EXPANSION = 8 };

struct migrated_key {
	struct arg name;
	unsigned db;
	bool is_gone;    /* it existed, and MIGRATE has no COPY */
	uint64_t digest; /* otherwise */
};

bool overtaken_is_watching;

static struct {
	/* The client's subscriptions: those that it has, and those of the present place. */
	struct channel_counts actual[CHANNEL_KINDS], expected[CHANNEL_KINDS];
	struct buf keys;            /* struct migrated_key * */
	struct channel_counts gone; /* their names, each with its database + 1, or SEVERAL_DBS */
	const struct command *culprit;
} watch;

static bool matches(struct arg pattern, struct arg name)
{
	return glob_match((const char *)pattern.ptr, pattern.len, (const char *)name.ptr, name.len,
			  false);
}

/* ---- subscriptions ---- */

static void compare_subscription(struct channel_name name)
{
	static const uint16_t commands[CHANNEL_KINDS][2] = {
		[CHANNEL_EXACT] = { COMMAND_unsubscribe, COMMAND_subscribe },
		[CHANNEL_PATTERN] = { COMMAND_punsubscribe, COMMAND_psubscribe },
		[CHANNEL_SHARD] = { COMMAND_sunsubscribe, COMMAND_ssubscribe },
	};
	const uint64_t expected = channel_counts_get(&watch.expected[name.kind], name);
	if (expected != channel_counts_get(&watch.actual[name.kind], name))
		watch.culprit = &command_table[commands[name.kind][expected]];
}

static void each_subscription(enum channel_kind kind, channel_count_fn *visit, void *arg)
{
	channel_counts_each(&watch.actual[kind], visit, arg);
	channel_counts_each(&watch.expected[kind], visit, arg);
}

static void compare_if_matching(const struct channel_count *pattern, void *channel)
{
	if (matches((struct arg){ pattern->name.ptr, pattern->name.len }, *(struct arg *)channel))
		compare_subscription(pattern->name);
}

/* Expiry and eviction have no place in a transaction: they may come at any time. */
static bool is_spontaneous(struct arg channel, struct arg text)
{
	if (matches(arg_of_text("__keyspace@*"), channel))
		return matches(arg_of_text("*expired"), text) ||
		       matches(arg_of_text("evicted"), text);
	return matches(arg_of_text("__keyevent@*expired"), channel) ||
	       matches(arg_of_text("__keyevent@*:evicted"), channel);
}

static void note_message(void *unused, const struct post_message *m)
{
	struct arg channel = { m->channel, m->channel_len };
	(void)unused;
	if (watch.culprit || is_spontaneous(channel, (struct arg){ m->text, (uint32_t)m->len }))
		return;
	overtaken_note_count(m->kind, &channel);
	if (m->kind == CHANNEL_EXACT)
		each_subscription(CHANNEL_PATTERN, compare_if_matching, &channel);
}

void overtaken_note_count(enum channel_kind kind, const struct arg *name)
{
	compare_subscription((struct channel_name){ kind, name->len, name->ptr });
}

struct listing {
	const struct exec *x;
	const struct arg *pattern;
};

/* A name with another subscriber is listed in any case. */
static void compare_if_listed(const struct channel_count *c, void *arg)
{
	const struct listing *l = arg;
	const struct channel_name name = c->name;
	const unsigned owner = partition_shard(key_partition(name.ptr, name.len), l->x->shards);
	uint64_t links;
	if ((owner == l->x->sh->index || channels_are_everywhere(name.kind)) &&
	    (!l->pattern || matches(*l->pattern, (struct arg){ name.ptr, name.len })) &&
	    channels_count(l->x->sh, name.kind, name.ptr, name.len, &links) <=
		    channel_counts_get(&watch.actual[name.kind], name))
		compare_subscription(name);
}

void overtaken_note_listing(const struct exec *x, enum channel_kind kind, const struct arg *pattern)
{
	each_subscription(kind, compare_if_listed, &(struct listing){ x, pattern });
}

/* ---- MIGRATE ---- */

static struct migrated_key **keys_begin(void)
{
	return (struct migrated_key **)(void *)watch.keys.data;
}

static size_t key_count(void)
{
	return watch.keys.len / sizeof(struct migrated_key *);
}

static struct channel_name in_table(struct arg name)
{
	return (struct channel_name){ CHANNEL_EXACT, name.len, name.ptr };
}

static const struct entry *look_up(struct exec *x, const struct migrated_key *key)
{
	const unsigned db = x->db;
	struct key k;
	key_init(&k, key->name.ptr, key->name.len);
	x->db = key->db;
	const struct entry *e = exec_lookup_write(x, &k);
	x->db = db;
	return e;
}

/* Returns a hash of what MIGRATE would send, or 0 for nothing. It may answer an error. */
static uint64_t digest_of(struct exec *x, const struct entry *e)
{
	struct buf payload = { 0 };
	if (!e || !dump_may_reply(x, e))
		return 0;
	rdb_payload_write(&payload, e);
	buf_append(&payload, &(uint64_t){ entry_expire(e) }, sizeof(uint64_t));
	const uint64_t digest = hash_bytes(payload.data, payload.len) | 1;
	buf_free(&payload);
	return digest;
}

static void add_key(struct exec *x, struct arg name, bool is_moved)
{
	struct migrated_key *key = mem_alloc(sizeof(*key) + name.len);
	*key = (struct migrated_key){ .name = { memcpy(key + 1, name.ptr, name.len), name.len },
				      .db = x->db };
	buf_append(&watch.keys, &key, sizeof(key));
	const struct entry *e = look_up(x, key);
	key->is_gone = e && is_moved;
	if (!key->is_gone) {
		key->digest = digest_of(x, e);
		return;
	}
	const uint64_t before = channel_counts_get(&watch.gone, in_table(name));
	channel_counts_set(&watch.gone, in_table(name),
			   before == 0 || before == x->db + 1 ? x->db + 1 : SEVERAL_DBS);
}

static void compare_digests(struct exec *x)
{
	for (size_t i = 0; i < key_count() && !x->is_error && !x->is_aborted; i++) {
		const struct migrated_key *key = keys_begin()[i];
		if (!key->is_gone && digest_of(x, look_up(x, key)) != key->digest)
			watch.culprit = &command_table[COMMAND_migrate];
	}
}

/* Returns true if the command may use the key without naming it. */
static bool reaches(const struct exec *y, const struct migrated_key *key)
{
	const struct command *cmd = y->cmd;
	if (cmd->id == COMMAND_keys)
		return key->db == y->db && matches(y->argv[1], key->name);
	return key->db == y->db || ((cmd->flags & CMD_WRITE) && cmd->id != COMMAND_flushdb);
}

static bool has_unnamed_keys(const struct exec *y, int named)
{
	const struct command *cmd = y->cmd;
	if (named > 0)
		return command_unnamed_shards(cmd, y->argc, y->argv, y->shards) != 0;
	const bool is_definition =
		cmd->parent == COMMAND_function || cmd->id == COMMAND_shard_function_put;
	return (cmd->flags & (CMD_READONLY | CMD_WRITE)) && !is_definition &&
	       cmd->id != COMMAND_shard_search_cut;
}

static bool is_gone(const struct exec *y, struct arg name)
{
	const uint64_t db_plus_1 = channel_counts_get(&watch.gone, in_table(name));
	if (db_plus_1 == 0 || y->cmd->id == COMMAND_move || y->cmd->id == COMMAND_copy)
		return db_plus_1 != 0;
	return db_plus_1 == y->db + 1 || db_plus_1 == SEVERAL_DBS;
}

void overtaken_note_command(const struct exec *y)
{
	static struct scratch room;
	if (key_count() == 0 || watch.culprit || (y->cmd->flags & CMD_SCRIPT))
		return;
	struct key_ref *keys = scratch_take(&room, y->argc * sizeof(*keys));
	const int n = command_keys(y->cmd, y->argc, y->argv, keys, y->argc);
	const bool has_unnamed = has_unnamed_keys(y, n);
	bool meets = false;
	for (int i = 0; i < n && (uint32_t)i < y->argc && !meets; i++)
		meets = is_gone(y, y->argv[keys[i].index]);
	for (size_t i = 0; has_unnamed && i < key_count() && !meets; i++)
		meets = keys_begin()[i]->is_gone && reaches(y, keys_begin()[i]);
	if (meets)
		watch.culprit = &command_table[COMMAND_migrate];
}

/* ---- the steps ---- */

void overtaken_forget(void)
{
	for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++) {
		channel_counts_clear(&watch.actual[kind]);
		channel_counts_clear(&watch.expected[kind]);
	}
	channel_counts_clear(&watch.gone);
	for (size_t i = 0; i < key_count(); i++)
		mem_free(keys_begin()[i]);
	buf_free(&watch.keys);
	post_watch(NULL);
	overtaken_is_watching = false;
}

static void begin(void)
{
	if (overtaken_is_watching)
		overtaken_forget(); /* an attempt was undone */
	for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++) {
		channel_counts_init(&watch.actual[kind]);
		channel_counts_init(&watch.expected[kind]);
	}
	channel_counts_init(&watch.gone);
	watch.culprit = NULL;
	post_watch(note_message);
	overtaken_is_watching = true;
}

static void end(struct exec *x, struct arg obstacle)
{
	enum { NAME_MAX_BYTES = 64 };
	char other[NAME_MAX_BYTES] = "";
	compare_digests(x);
	if (!watch.culprit || x->is_error || x->is_aborted)
		return;
	memcpy(other, obstacle.ptr, obstacle.len < sizeof(other) ? obstacle.len : 0);
	const bool is_other = strcmp(other, watch.culprit->name) != 0;
	exec_errorf(x, ERR_NO_PLACE, watch.culprit->name, is_other ? " because of " : "",
		    is_other ? other : "");
}

static void take_step(struct exec *x, struct overtaken_step step, struct arg name)
{
	const struct channel_name channel = { step.kind, name.len, name.ptr };
	switch ((enum overtaken_action)step.action) {
	case OVERTAKEN_BEGIN:
		begin();
		break;
	case OVERTAKEN_SUBSCRIBED:
		channel_counts_set(&watch.actual[step.kind], channel, 1);
		channel_counts_set(&watch.expected[step.kind], channel, 1);
		break;
	case OVERTAKEN_SUBSCRIBE:
	case OVERTAKEN_UNSUBSCRIBE:
		channel_counts_set(&watch.expected[step.kind], channel,
				   step.action == OVERTAKEN_SUBSCRIBE);
		break;
	case OVERTAKEN_UNSUBSCRIBE_ALL:
		channel_counts_clear(&watch.expected[step.kind]);
		break;
	case OVERTAKEN_MOVE:
	case OVERTAKEN_COPY:
		if (x->host) /* the coordinator */
			add_key(x, name, step.action == OVERTAKEN_MOVE);
		break;
	case OVERTAKEN_END:
		end(x, name);
		break;
	}
}

/* Removes the first step from the text. Returns false if it is malformed. */
static bool read_step(struct arg *text, struct overtaken_step *ret, struct arg *ret_name)
{
	if (text->len < sizeof(*ret))
		return false;
	memcpy(ret, text->ptr, sizeof(*ret));
	const uint32_t left = text->len - (uint32_t)sizeof(*ret);
	if (ret->len > left || ret->kind > CHANNEL_SHARD || ret->action > OVERTAKEN_END)
		return false;
	*ret_name = (struct arg){ text->ptr + sizeof(*ret), ret->len };
	*text = (struct arg){ ret_name->ptr + ret->len, left - ret->len };
	return overtaken_is_watching || ret->action == OVERTAKEN_BEGIN;
}

void overtaken_run(struct exec *x)
{
	struct arg text = x->argv[1], name;
	struct overtaken_step step;
	exec_catch_up(x);
	if (text.len > EXEMPT_BYTES &&
	    !memory_allows_heap(x->sh, (uint64_t)text.len * TABLE_EXPANSION))
		exec_error(x, ERR_OOM_NODE);
	while (text.len > 0 && !x->is_error && !x->is_aborted) {
		if (read_step(&text, &step, &name))
			take_step(x, step, name);
		else
			exec_error(x, ERR_MALFORMED_REQUEST);
	}
	if (!x->is_error && !x->is_aborted && command_run_on_others(x))
		resp_write_ok(x->reply);
}
