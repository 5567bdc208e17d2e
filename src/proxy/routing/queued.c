/* A shard runs its ring in order, so a command can pass an earlier one of its proxy only by
 * avoiding the ring: as a direct read, or while the earlier one is in the open group. Both ask here
 * first.
 *
 * A mark is the ring position after the last write that it covers, or IN_GROUP. The write is queued
 * until the worker's position reaches the mark, so replies need no bookkeeping. Marks cover
 *
 *   a key         by its hash, without its database;
 *   a partition   for a script's declared keys, from which it usually derives the others;
 *   a shard       for a write or script that names no key, and for SCRIPT LOAD and FLUSH.
 *
 * Invariant: no mark is below the end of a queued request that it covers. The model is
 * tests/model/arrival.pml.
 */
#include "routing/queued.h"

#include "bulkhead/base/fault.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/scratch.h"
#include "routing/scripts.h"

#define IN_GROUP UINT64_MAX

/* With 20 writes queued for a shard, 1 % of the other reads take the ring. */
enum { KEY_MARKS = 2048 };
/* Of a request with more keys, the others are covered by their shards' marks. */
enum { COLLECTED_MAX = 1024 };

static struct marks {
	uint64_t latest; /* of all others */
	uint64_t shard;
	uint64_t partitions[BH_PARTITIONS];
	uint64_t keys[QUEUED_KINDS][KEY_MARKS];
} marks[BH_SHARDS_MAX];

struct mark_ref {
	uint64_t *mark;
	unsigned shard;
};

static struct {
	unsigned count;
	bool covers_shards;
	struct mark_ref refs[COLLECTED_MAX];
} collected;

static struct buf grouped; /* a struct mark_ref for each mark that is IN_GROUP */

void queued_reset(void)
{
	for (unsigned s = 0; s < BH_SHARDS_MAX; s++) {
		if (marks[s].latest != 0) /* else its pages take no memory yet */
			marks[s] = (struct marks){ 0 };
	}
}

/* Calls `visit` for the command's keys, or for its channel. Returns false if it names none. */
static bool each_key(const struct command *cmd, uint32_t argc, const struct arg *argv,
		     void (*visit)(const struct command *cmd, const struct key *k, void *arg),
		     void *arg)
{
	static struct scratch room;
	struct key_ref *keys = scratch_take(&room, argc * sizeof(*keys));
	keys[0].index = 1;
	const int n = cmd->where == RUN_CHANNEL ? 1 : command_keys(cmd, argc, argv, keys, argc);
	for (int i = 0; i < n && (uint32_t)i < argc; i++) {
		struct key k;
		key_init(&k, argv[keys[i].index].ptr, argv[keys[i].index].len);
		visit(cmd, &k, arg);
	}
	return n > 0;
}

/* ---- recording ---- */

static bool may_push(const struct command *cmd)
{
	return (cmd->acl & (ACL_LIST | ACL_SORTEDSET | ACL_GEO | ACL_STREAM | ACL_KEYSPACE)) &&
	       (command_is_move(cmd) || (cmd->pop == POP_SYNTAX_NONE && !(cmd->flags & CMD_FREES)));
}

static void mark_in_ring(uint64_t *mark, unsigned shard)
{
	if (*mark != IN_GROUP)
		*mark = proxy.shards[shard].writer.tail;
}

static void mark_in_group(uint64_t *mark, unsigned shard)
{
	const struct mark_ref ref = { mark, shard };
	if (*mark != IN_GROUP)
		buf_append(&grouped, &ref, sizeof(ref));
	*mark = IN_GROUP;
}

void queued_note_key(const struct command *cmd, unsigned shard, const struct arg *key)
{
	const uint64_t at = hash_bytes(key->ptr, key->len) % KEY_MARKS;
	mark_in_ring(&marks[shard].latest, shard);
	mark_in_ring(&marks[shard].keys[QUEUED_WRITE][at], shard);
	if (may_push(cmd))
		mark_in_ring(&marks[shard].keys[QUEUED_PUSH][at], shard);
}

static void collect(uint64_t *mark, unsigned shard)
{
	if (collected.count < COLLECTED_MAX)
		collected.refs[collected.count++] = (struct mark_ref){ mark, shard };
	else
		collected.covers_shards = true;
}

static void collect_key(const struct command *cmd, const struct key *k, void *unused)
{
	const unsigned s = partition_shard(k->partition, proxy.shard_count);
	(void)unused;
	if (cmd->flags & CMD_SCRIPT)
		collect(&marks[s].partitions[k->partition], s);
	else
		collect(&marks[s].keys[QUEUED_WRITE][k->hash % KEY_MARKS], s);
	if (may_push(cmd))
		collect(&marks[s].keys[QUEUED_PUSH][k->hash % KEY_MARKS], s);
}

void queued_collect(const struct command *cmd, uint32_t argc, const struct arg *argv, void *unused)
{
	const bool writes = (cmd->flags & CMD_WRITE) || cmd->where == RUN_CHANNEL ||
			    cmd->id == COMMAND_script_load || cmd->id == COMMAND_script_flush ||
			    (cmd->flags & (CMD_SCRIPT | CMD_READONLY)) == CMD_SCRIPT;
	if (writes && !collected.covers_shards && !each_key(cmd, argc, argv, collect_key, unused))
		collected.covers_shards = true;
}

void queued_commit(uint64_t shards, bool is_in_group)
{
	void (*set)(uint64_t *mark, unsigned shard) = is_in_group ? mark_in_group : mark_in_ring;
	if (collected.count == 0 && !collected.covers_shards)
		return;
	for (unsigned i = 0; i < collected.count; i++) {
		if (shards >> collected.refs[i].shard & 1)
			set(collected.refs[i].mark, collected.refs[i].shard);
	}
	for (; shards != 0; shards &= shards - 1) {
		const unsigned s = (unsigned)__builtin_ctzll(shards);
		set(&marks[s].latest, s);
		if (collected.covers_shards)
			set(&marks[s].shard, s);
	}
	collected.count = 0;
	collected.covers_shards = false;
}

void queued_note_group_sent(void)
{
	const struct mark_ref *refs = (const void *)grouped.data;
	for (size_t i = 0; i < grouped.len / sizeof(*refs); i++)
		*refs[i].mark = proxy.shards[refs[i].shard].writer.tail;
	buf_clear(&grouped);
}

/* ---- asking ---- */

static bool is_ahead_of_worker(uint64_t mark, unsigned shard)
{
	struct request_writer *w = &proxy.shards[shard].writer;
	if (mark <= w->consumed || FAULT_BREAKS("queued.marks"))
		return false;
	(void)request_writer_refresh(w, 0);
	return mark > w->consumed;
}

static uint64_t wide_mark(unsigned shard, const struct key *k)
{
	const struct marks *m = &marks[shard];
	return m->shard > m->partitions[k->partition] ? m->shard : m->partitions[k->partition];
}

/* Keys that a slow script has not written stay readable. */
bool queued_has(enum queued_kind kind, unsigned shard, const struct key *k)
{
	return is_ahead_of_worker(marks[shard].keys[kind][k->hash % KEY_MARKS], shard) ||
	       (is_ahead_of_worker(wide_mark(shard, k), shard) && !scripts_may_become_busy(shard));
}

bool queued_has_any(unsigned shard)
{
	return is_ahead_of_worker(marks[shard].latest, shard);
}

bool queued_has_group(void)
{
	return grouped.len > 0;
}

static void check_key(const struct command *cmd, const struct key *k, void *meets)
{
	const unsigned s = partition_shard(k->partition, proxy.shard_count);
	(void)cmd;
	*(bool *)meets |= marks[s].keys[QUEUED_WRITE][k->hash % KEY_MARKS] == IN_GROUP ||
			  wide_mark(s, k) == IN_GROUP;
}

void queued_check_group(const struct command *cmd, uint32_t argc, const struct arg *argv,
			void *meets)
{
	if (!*(bool *)meets && !each_key(cmd, argc, argv, check_key, meets))
		*(bool *)meets = (cmd->flags & (CMD_READONLY | CMD_WRITE | CMD_SCRIPT)) ||
				 cmd->parent == COMMAND_script || cmd->parent == COMMAND_function;
}
