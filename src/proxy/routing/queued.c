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
 * Keys that share a mark are mostly told apart by a few more bits of their hashes. One further mark
 * follows the requests that can write keys which they do not name, such as scripts, and pushes that
 * serve a blocked move.
 *
 * Invariant: no mark is below the end of a queued request that it covers. The model is
 * tests/model/arrival.pml.
 */
#include "routing/routing.h"

#include "bulkhead/base/fault.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/scratch.h"

#define IN_GROUP UINT64_MAX

/* With 300 writes queued for a shard, 1 % of the other reads take the ring. */
enum { KEY_MARKS = 2048, KEY_BITS = 16 };
/* Of a request with more keys, the others are covered by their shards' marks. */
enum { COLLECTED_MAX = 1024 };

static struct marks {
	uint64_t latest; /* of all others */
	uint64_t shard, unnamed;
	uint64_t partitions[BH_PARTITIONS];
	uint64_t keys[QUEUED_KINDS][KEY_MARKS];
	uint16_t written[KEY_MARKS]; /* the key_bit() of each key under a QUEUED_WRITE mark */
} marks[BH_SHARDS_MAX];

struct mark_ref {
	uint64_t *mark;
	unsigned shard;
	uint16_t key_bit; /* 0 unless it is a key's QUEUED_WRITE mark */
};

static struct {
	unsigned count;
	bool covers_shards, has_unnamed;
	struct mark_ref refs[COLLECTED_MAX];
} collected;

static struct buf grouped; /* a struct mark_ref for each mark that is IN_GROUP */
static bool group_has_unnamed;

void queued_reset(void)
{
	for (unsigned s = 0; s < BH_SHARDS_MAX; s++) {
		if (marks[s].latest != 0) /* else its pages take no memory yet */
			marks[s] = (struct marks){ 0 };
		else if (marks[s].unnamed != 0)
			marks[s].unnamed = 0;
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

static uint16_t key_bit(uint64_t hash)
{
	return (uint16_t)(1u << hash / KEY_MARKS % KEY_BITS);
}

static uint64_t key_mark(enum queued_kind kind, unsigned shard, uint64_t hash)
{
	const struct marks *m = &marks[shard];
	const uint64_t at = hash % KEY_MARKS;
	return kind != QUEUED_WRITE || (m->written[at] & key_bit(hash)) ? m->keys[kind][at] : 0;
}

/* ---- recording ---- */

/* Call before the mark at `at` is advanced. */
static void add_written(unsigned shard, size_t at, uint16_t bit)
{
	struct marks *m = &marks[shard];
	const bool is_queued = m->keys[QUEUED_WRITE][at] > proxy.shards[shard].writer.consumed;
	m->written[at] = (uint16_t)(is_queued ? m->written[at] | bit : bit);
}

static bool may_push(const struct command *cmd)
{
	return (cmd->acl & (ACL_LIST | ACL_SORTEDSET | ACL_GEO | ACL_STREAM | ACL_KEYSPACE)) &&
	       (command_is_move(cmd) || (cmd->pop == POP_SYNTAX_NONE && !(cmd->flags & CMD_FREES)));
}

/* The blocked move then writes its destination. */
static bool may_serve_move(const struct command *cmd)
{
	const bool has_one_key = cmd->last_key == 1 && !cmd->find_keys;
	return (cmd->traits & TRAIT_SERVES_MOVE) || (!has_one_key && may_push(cmd));
}

static void mark_in_ring(uint64_t *mark, unsigned shard)
{
	if (*mark != IN_GROUP)
		*mark = proxy.shards[shard].writer.tail;
}

static void mark_in_group(uint64_t *mark, unsigned shard)
{
	const struct mark_ref ref = { .mark = mark, .shard = shard };
	if (*mark != IN_GROUP)
		buf_append(&grouped, &ref, sizeof(ref));
	*mark = IN_GROUP;
}

bool queued_note_key(const struct command *cmd, unsigned shard, const struct key *key)
{
	const uint64_t hash = key->hash, at = hash % KEY_MARKS;
	add_written(shard, at, key_bit(hash));
	mark_in_ring(&marks[shard].latest, shard);
	mark_in_ring(&marks[shard].keys[QUEUED_WRITE][at], shard);
	if (may_push(cmd))
		mark_in_ring(&marks[shard].keys[QUEUED_PUSH][at], shard);
	if (!may_serve_move(cmd))
		return false;
	queued_note_unnamed(shard);
	return true;
}

void queued_note_script(unsigned shard, const struct key *key)
{
	mark_in_ring(&marks[shard].latest, shard);
	mark_in_ring(&marks[shard].partitions[key->partition], shard);
	queued_note_unnamed(shard);
}

void queued_note_unnamed(unsigned shard)
{
	mark_in_ring(&marks[shard].unnamed, shard);
}

static void collect(uint64_t *mark, unsigned shard, uint16_t bit)
{
	if (collected.count < COLLECTED_MAX)
		collected.refs[collected.count++] = (struct mark_ref){ mark, shard, bit };
	else
		collected.covers_shards = true;
}

static void collect_key(const struct command *cmd, const struct key *k, void *unused)
{
	const unsigned s = partition_shard(k->partition, proxy.shard_count);
	(void)unused;
	if (cmd->flags & CMD_SCRIPT)
		collect(&marks[s].partitions[k->partition], s, 0);
	else
		collect(&marks[s].keys[QUEUED_WRITE][k->hash % KEY_MARKS], s, key_bit(k->hash));
	if (may_push(cmd))
		collect(&marks[s].keys[QUEUED_PUSH][k->hash % KEY_MARKS], s, 0);
}

void queued_collect(const struct command *cmd, uint32_t argc, const struct arg *argv, void *unused)
{
	const bool writes = (cmd->flags & CMD_WRITE) || cmd->where == RUN_CHANNEL ||
			    cmd->id == COMMAND_script_load || cmd->id == COMMAND_script_flush ||
			    (cmd->flags & (CMD_SCRIPT | CMD_READONLY)) == CMD_SCRIPT;
	if (writes && !collected.covers_shards && !each_key(cmd, argc, argv, collect_key, unused))
		collected.covers_shards = true;
	collected.has_unnamed |= writes && ((cmd->flags & CMD_SCRIPT) || may_serve_move(cmd));
}

void queued_commit(uint64_t shards, bool is_in_group)
{
	void (*set)(uint64_t *mark, unsigned shard) = is_in_group ? mark_in_group : mark_in_ring;
	if (collected.count == 0 && !collected.covers_shards)
		return;
	const bool has_unnamed = shards != 0 && (collected.covers_shards || collected.has_unnamed);
	for (unsigned i = 0; i < collected.count; i++) {
		const struct mark_ref *ref = &collected.refs[i];
		if (!(shards >> ref->shard & 1))
			continue;
		if (ref->key_bit != 0) {
			const uint64_t *first = marks[ref->shard].keys[QUEUED_WRITE];
			add_written(ref->shard, (size_t)(ref->mark - first), ref->key_bit);
		}
		set(ref->mark, ref->shard);
	}
	for (; shards != 0; shards &= shards - 1) {
		const unsigned s = (unsigned)__builtin_ctzll(shards);
		set(&marks[s].latest, s);
		if (collected.covers_shards)
			set(&marks[s].shard, s);
		if (has_unnamed && !is_in_group)
			queued_note_unnamed(s);
	}
	group_has_unnamed |= has_unnamed && is_in_group;
	collected.count = 0;
	collected.covers_shards = collected.has_unnamed = false;
}

void queued_note_group_sent(uint64_t shards)
{
	const struct mark_ref *refs = (const void *)grouped.data;
	for (size_t i = 0; i < grouped.len / sizeof(*refs); i++)
		*refs[i].mark = proxy.shards[refs[i].shard].writer.tail;
	buf_clear(&grouped);
	/* A script reaches all shards of its group, not only its own. */
	for (; group_has_unnamed && shards != 0; shards &= shards - 1)
		queued_note_unnamed((unsigned)__builtin_ctzll(shards));
	group_has_unnamed = false;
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
	return is_ahead_of_worker(key_mark(kind, shard, k->hash), shard) ||
	       (is_ahead_of_worker(wide_mark(shard, k), shard) && !scripts_may_become_busy(shard));
}

bool queued_has_unnamed(unsigned shard)
{
	return is_ahead_of_worker(marks[shard].unnamed, shard);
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
	*(bool *)meets |=
		key_mark(QUEUED_WRITE, s, k->hash) == IN_GROUP || wide_mark(s, k) == IN_GROUP;
}

void queued_check_group(const struct command *cmd, uint32_t argc, const struct arg *argv,
			void *meets)
{
	if (!*(bool *)meets && !each_key(cmd, argc, argv, check_key, meets))
		*(bool *)meets = (cmd->flags & (CMD_READONLY | CMD_WRITE | CMD_SCRIPT)) ||
				 cmd->parent == COMMAND_script || cmd->parent == COMMAND_function;
}
