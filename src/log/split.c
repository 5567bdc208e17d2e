/* Effects on one partition are copied as they are. The others need a rule:
 *
 *   FLUSH, SWAPDB       concern only the source's partitions, since the target's other sources
 *                       reach them at another time: NOTE_RANGE
 *   function libraries  are the same on all shards, so a target takes its first source's
 *   dictionaries        go to all of the source's targets
 *   membership, cut     are joined at the end, as when a start reshards
 *
 * With another placement rule, every target has all sources, and each effect is encoded again with
 * its key's new partition. A checkpoint has no effect with two keys.
 */
#include "bulkhead/log/split.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "checkpoint-local.h"

/* An effect on a key that may change its partition. */
struct moving {
	struct effect effect;
	bool is_compressed;
	uint64_t dictionary;
};

struct split {
	unsigned sources, targets;
	struct colocate_rule source_rule, target_rule;
	bool moves_keys; /* those differ */
	bool is_outdated;
	unsigned voided_membership; /* the bits that no target may have */
	struct buf moving; /* the block's struct moving, while the sources' rule is in use */
	struct split_source {
		unsigned index;
		struct shard_range targets;
		uint32_t crc;
		bool has_begun, is_complete;
		struct cluster_member member;
		struct note_end end;
	} source[BH_SHARDS_MAX];
	struct split_target {
		struct shard_range sources;
		struct buf records; /* of its next block */
		uint32_t crc;
		bool has_begun;
	} target[BH_SHARDS_MAX];
};

struct shard_range split_overlap(unsigned shard, unsigned shards, unsigned others)
{
	return (struct shard_range){
		.first = partition_shard(partition_first(shard, shards), others),
		.last = partition_shard(partition_first(shard + 1, shards) - 1, others),
	};
}

struct partition_range split_share(unsigned source, unsigned sources, unsigned target,
				   unsigned targets)
{
	return (struct partition_range){
		.first = MAX(partition_first(source, sources), partition_first(target, targets)),
		.end = MIN(partition_first(source + 1, sources),
			   partition_first(target + 1, targets)),
	};
}

static struct shard_range partners(const struct split *s, unsigned shard, unsigned shards,
				   unsigned others)
{
	return s->moves_keys ? (struct shard_range){ 0, others - 1 }
			     : split_overlap(shard, shards, others);
}

struct split *split_create(unsigned sources, unsigned targets, const char *source_rule)
{
	struct split *s = mem_calloc(1, sizeof(*s));
	const bool is_valid =
		colocate_parse(source_rule, strlen(source_rule), &s->source_rule, NULL);
	BH_ASSERT(is_valid && sources - 1 < BH_SHARDS_MAX && targets - 1 < BH_SHARDS_MAX);
	s->target_rule = colocate_current;
	s->moves_keys = strcmp(s->source_rule.text, s->target_rule.text) != 0;
	s->sources = sources;
	s->targets = targets;
	for (unsigned i = 0; i < sources; i++) {
		s->source[i].index = i;
		s->source[i].targets = partners(s, i, sources, targets);
	}
	for (unsigned i = 0; i < targets; i++)
		s->target[i].sources = partners(s, i, targets, sources);
	return s;
}

/* The caller appends the note's bytes. */
static void put_note(struct split_target *t, enum note_kind kind, size_t bytes)
{
	const struct note note = { .kind = (uint8_t)kind, .bytes = (uint32_t)bytes };
	buf_append(&t->records, &note, sizeof(note));
}

/* ---- notes ---- */

static bool take_begin(struct split *s, struct split_source *from, const uint8_t *p, uint32_t n)
{
	struct note_begin begin;
	if (from->has_begun || n < sizeof(begin))
		return false;
	memcpy(&begin, p, sizeof(begin));
	if (begin.shard != from->index || begin.shards != s->sources)
		return false;
	from->has_begun = true;
	const char *rule = s->target_rule.text;
	begin.shards = s->targets;
	begin.rule_crc = crc32c(0, rule, strlen(rule));
	for (begin.shard = from->targets.first; begin.shard <= from->targets.last; begin.shard++) {
		struct split_target *t = &s->target[begin.shard];
		if (t->has_begun)
			continue;
		t->has_begun = true;
		put_note(t, NOTE_BEGIN, sizeof(begin) + strlen(rule));
		buf_append(&t->records, &begin, sizeof(begin));
		buf_append_str(&t->records, rule);
	}
	return true;
}

static bool take_moving(struct split *s, const struct moving *m)
{
	const struct effect *e = &m->effect;
	s->is_outdated = e->kind == EFFECT_FLUSH || e->kind == EFFECT_SWAPDB;
	if (s->is_outdated || e->key == NULL || e->db >= BH_DBS)
		return false;
	buf_append(&s->moving, m, sizeof(*m));
	return true;
}

/* `p` and `len` are the whole note. */
static bool take_compressed(struct split *s, const struct split_source *from, const uint8_t *p,
			    size_t len)
{
	struct moving m = { .is_compressed = true };
	if (!checkpoint_decode_compressed(p + sizeof(struct note),
					  (uint32_t)(len - sizeof(struct note)), &m.dictionary,
					  &m.effect))
		return false;
	if (s->moves_keys)
		return take_moving(s, &m);
	if (partition_shard(m.effect.partition, s->sources) != from->index)
		return false;
	buf_append(&s->target[partition_shard(m.effect.partition, s->targets)].records, p, len);
	return true;
}

/* This and take_effect() return the length of the record at p, or 0 if it is invalid. */
static size_t take_note(struct split *s, struct split_source *from, const uint8_t *p, size_t n)
{
	struct note note;
	if (n < sizeof(note))
		return 0;
	memcpy(&note, p, sizeof(note));
	const size_t len = sizeof(note) + note.bytes;
	if (len > n)
		return 0;
	switch ((enum note_kind)note.kind) {
	case NOTE_BEGIN:
		return take_begin(s, from, p + sizeof(note), note.bytes) ? len : 0;
	case NOTE_END:
		if (note.bytes != sizeof(from->end))
			return 0;
		memcpy(&from->end, p + sizeof(note), note.bytes);
		from->is_complete = true;
		return len;
	case NOTE_NO_LIBRARIES:
	case NOTE_LIBRARY:
	case NOTE_LIBRARY_VERSION:
		for (unsigned i = from->targets.first; i <= from->targets.last; i++) {
			if (s->target[i].sources.first == from->index)
				buf_append(&s->target[i].records, p, len);
		}
		return len;
	case NOTE_DICTIONARY:
		for (unsigned i = from->targets.first; i <= from->targets.last; i++)
			buf_append(&s->target[i].records, p, len);
		return len;
	case NOTE_COMPRESSED:
		return take_compressed(s, from, p, len) ? len : 0;
	case NOTE_RANGE: /* no worker writes one */
		break;
	}
	return 0;
}

/* ---- effects ---- */

/* For a FLUSH or SWAPDB. */
static void pass_to_all(struct split *s, const struct split_source *from, const uint8_t *p,
			size_t len)
{
	const struct note_range range = { partition_first(from->index, s->sources),
					  partition_first(from->index + 1, s->sources) - 1 };
	for (unsigned i = from->targets.first; i <= from->targets.last; i++) {
		struct split_target *t = &s->target[i];
		if (t->sources.first != t->sources.last) {
			put_note(t, NOTE_RANGE, sizeof(range) + len);
			buf_append(&t->records, &range, sizeof(range));
		}
		buf_append(&t->records, p, len);
	}
}

static void pass_moving(struct split *s)
{
	struct buf encoded = { 0 };
	for (size_t at = 0; at < s->moving.len; at += sizeof(struct moving)) {
		struct moving *m = (struct moving *)(void *)(s->moving.data + at);
		struct effect *e = &m->effect;
		e->partition = (uint16_t)key_partition(e->key, e->key_len);
		struct split_target *t = &s->target[partition_shard(e->partition, s->targets)];
		if (!m->is_compressed) {
			effect_encode(e, &t->records);
			continue;
		}
		buf_clear(&encoded);
		buf_append(&encoded, &m->dictionary, sizeof(m->dictionary));
		effect_encode(e, &encoded);
		put_note(t, NOTE_COMPRESSED, encoded.len);
		buf_append(&t->records, encoded.data, encoded.len);
	}
	buf_free(&encoded);
	buf_clear(&s->moving);
}

/* Only a member's shard loads metadata. If one source has some, its targets must keep it. */
static void pass_membership(struct split *s, const struct split_source *from, struct effect e)
{
	if (!(e.offset & MEMBERSHIP_PLAIN))
		s->voided_membership = MEMBERSHIP_PLAIN | MEMBERSHIP_SHED;
	e.offset &= ~(uint64_t)s->voided_membership;
	for (unsigned i = from->targets.first; i <= from->targets.last; i++)
		effect_encode(&e, &s->target[i].records);
}

static size_t take_effect(struct split *s, struct split_source *from, const uint8_t *p, size_t n)
{
	struct effect e;
	const size_t len = effect_decode(p, n, &e);
	if (len == 0)
		return 0;
	if (s->moves_keys)
		return take_moving(s, &(struct moving){ .effect = e }) ? len : 0;
	if (e.partition != EFFECT_ALL_PARTITIONS) {
		if (partition_shard(e.partition, s->sources) != from->index)
			return 0;
		buf_append(&s->target[partition_shard(e.partition, s->targets)].records, p, len);
	} else if (e.kind == EFFECT_CUT) {
		from->member.cut = (struct cut_id){ e.id.ms, e.id.seq };
		from->member.is_partial = e.count != 0;
	} else if (e.kind == EFFECT_MEMBERSHIP) {
		from->member.membership = (uint32_t)e.offset;
		from->member.node_id = (uint32_t)e.count;
		pass_membership(s, from, e);
	} else {
		pass_to_all(s, from, p, len);
	}
	return len;
}

/* ---- blocks ---- */

static bool take_records(struct split *s, struct split_source *from,
			 const struct checkpoint_block *block)
{
	for (size_t at = 0, len; at < block->bytes; at += len) {
		const uint8_t *record = block->records + at;
		if (from->is_complete)
			return false;
		len = *record == 0 ? take_note(s, from, record, block->bytes - at)
				   : take_effect(s, from, record, block->bytes - at);
		if (len == 0 || !from->has_begun)
			return false;
	}
	return true;
}

enum checkpoint_read split_read(struct split *s, unsigned source, const void *p, size_t n,
				size_t *ret_used)
{
	struct split_source *from = &s->source[source];
	struct checkpoint_block block;
	const enum checkpoint_read found = checkpoint_find_block(p, n, from->crc, &block);
	if (found != CHECKPOINT_READ)
		return found;
	from->crc = block.crc;
	colocate_use_parsed(&s->source_rule); /* decoding checks each key's partition */
	const bool is_valid = take_records(s, from, &block);
	colocate_use_parsed(&s->target_rule);
	pass_moving(s);
	if (!is_valid)
		return CHECKPOINT_DAMAGED;
	*ret_used = block.used;
	return from->is_complete ? CHECKPOINT_COMPLETE : CHECKPOINT_READ;
}

bool split_is_outdated(const struct split *s)
{
	return s->is_outdated;
}

void split_take(struct split *s, unsigned target, struct buf *out)
{
	struct split_target *t = &s->target[target];
	struct block_head head = { .bytes = (uint32_t)t->records.len };
	if (head.bytes == 0)
		return;
	t->crc = crc32c(t->crc, &head.bytes, sizeof(head.bytes));
	head.crc = t->crc = crc32c(t->crc, t->records.data, head.bytes);
	buf_append(out, &head, sizeof(head));
	buf_append(out, t->records.data, head.bytes);
	buf_reset(&t->records, 4 * CHECKPOINT_BLOCK_BYTES);
}

uint64_t split_keys(const struct split *s)
{
	uint64_t keys = 0;
	for (unsigned i = 0; i < s->sources; i++)
		keys += s->source[i].end.keys;
	return keys;
}

static void put_member(struct split_target *t, const struct cluster_member *member, uint64_t stamp)
{
	struct effect e = { .kind = EFFECT_MEMBERSHIP,
			    .scope = EFFECT_LOCAL,
			    .partition = EFFECT_ALL_PARTITIONS,
			    .stamp = stamp,
			    .offset = member->membership,
			    .count = member->node_id };
	effect_encode(&e, &t->records);
	if (member->cut.term == 0 && !member->is_partial)
		return;
	e.kind = EFFECT_CUT;
	e.offset = 0;
	e.id = (struct stream_id){ member->cut.term, member->cut.index };
	e.count = member->is_partial;
	effect_encode(&e, &t->records);
}

void split_end(struct split *s, unsigned target, const struct checkpoint_facts *facts)
{
	struct split_target *t = &s->target[target];
	struct cluster_member member = s->source[t->sources.first].member;
	struct note_end end = { .cut = facts->cut,
				.keys = facts->keys,
				.operation = facts->operation };
	for (unsigned i = t->sources.first; i <= t->sources.last; i++) {
		const struct split_source *from = &s->source[i];
		BH_ASSERT(from->is_complete);
		member = replicated_join_members(member, from->member);
		if (from->end.hlc > end.hlc)
			end.hlc = from->end.hlc;
	}
	member.membership &= ~s->voided_membership;
	if (member.membership != 0)
		put_member(t, &member, end.hlc);
	put_note(t, NOTE_END, sizeof(end));
	buf_append(&t->records, &end, sizeof(end));
}
