/* Reading a checkpoint: every record is judged, then applied like an effect of the log. */
#include <string.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/tx.h"
#include "checkpoint-local.h"

void checkpoint_reader_init(struct checkpoint_reader *r, struct shard *sh)
{
	*r = (struct checkpoint_reader){ .sh = sh, .last = BH_PARTITIONS - 1 };
}

static bool damaged(struct checkpoint_reader *r, const char *why)
{
	r->why = why;
	return false;
}

/* ---- what is no effect ---- */

/* Partitions of the file's shard that are taken: none if *first > *last. */
static void taken(const struct checkpoint_reader *r, unsigned *first, unsigned *last)
{
	unsigned begin = partition_first(r->facts.shard, r->facts.shards);
	unsigned end = partition_first(r->facts.shard + 1, r->facts.shards) - 1;
	*first = begin > r->first ? begin : r->first;
	*last = end < r->last ? end : r->last;
}

static bool read_begin(struct checkpoint_reader *r, const uint8_t *p, uint32_t n)
{
	struct note_begin begin;
	if (r->has_begun || n < sizeof(begin))
		return damaged(r, "unexpected header record");
	memcpy(&begin, p, sizeof(begin));
	if (begin.magic != CHECKPOINT_MAGIC || begin.version == 0 ||
	    begin.version > CHECKPOINT_VERSION)
		return damaged(r, "unsupported checkpoint format");
	if (n - sizeof(begin) != strlen(colocate_current.text) ||
	    memcmp(p + sizeof(begin), colocate_current.text, n - sizeof(begin)) != 0)
		return damaged(r, "it was written with another colocate rule than the WAL");
	if (begin.shards == 0 || begin.shards > BH_SHARDS_MAX || begin.shard >= begin.shards)
		return damaged(r, "invalid shard number");
	r->facts.shard = begin.shard;
	r->facts.shards = begin.shards;
	r->facts.begun_ms = begin.begun_ms;
	r->has_begun = true;
	return true;
}

uint64_t checkpoint_count_keys(const struct shard *sh, unsigned first, unsigned last)
{
	uint64_t n = 0;
	for (unsigned db = 0; db < shardpage_dbs(sh->page); db++) {
		for (unsigned p = first; p <= last; p++) {
			const struct keyspace *ks = keyspace_at(sh, db, p);
			n += ks != NULL ? ks->keys.count : 0;
		}
	}
	return n;
}

static bool read_end(struct checkpoint_reader *r, const uint8_t *p, uint32_t n)
{
	struct note_end end;
	unsigned first, last;
	if (n != sizeof(end))
		return damaged(r, "corrupt end record");
	memcpy(&end, p, sizeof(end));
	taken(r, &first, &last);
	bool has_all = last + 1 - first == partition_first(r->facts.shard + 1, r->facts.shards) -
						   partition_first(r->facts.shard, r->facts.shards);
	if (has_all && checkpoint_count_keys(r->sh, first, last) != end.keys)
		return damaged(r, "key count mismatch");
	tx_stamp_seen(r->sh, end.hlc);
	r->facts.cut = end.cut;
	r->facts.operation = end.operation;
	r->facts.keys = end.keys;
	r->is_complete = true;
	return true;
}

static bool read_library(struct checkpoint_reader *r, const uint8_t *p, uint32_t n)
{
	struct note_library head;
	if (n < sizeof(head))
		return damaged(r, "corrupt function library");
	memcpy(&head, p, sizeof(head));
	p += sizeof(head);
	n -= (uint32_t)sizeof(head);
	if (!library_is_valid(head.name_len, head.code_len, head.functions, p, n))
		return damaged(r, "corrupt function library");
	libraries_put(r->sh, head.name_len, head.code_len, head.functions, p, n);
	return true;
}

static bool read_library_version(struct checkpoint_reader *r, const uint8_t *p, uint32_t n)
{
	struct note_library_version head;
	if (n <= sizeof(head))
		return damaged(r, "corrupt function library");
	memcpy(&head, p, sizeof(head));
	library_version_set(r->sh, p + sizeof(head), n - (uint32_t)sizeof(head), head.version,
			    head.removed_ms);
	return true;
}

/* Whole databases were those of the shard that wrote the file; here may be keys of others. */
static bool apply_to_range(struct checkpoint_reader *r, const struct effect *e,
			   struct note_range range)
{
	unsigned first, last;
	if (e->kind != EFFECT_FLUSH && e->kind != EFFECT_SWAPDB)
		return damaged(r, "unexpected record");
	taken(r, &first, &last);
	first = range.first > first ? range.first : first;
	last = range.last < last ? range.last : last;
	if (first > last)
		return true;
	if (e->kind == EFFECT_FLUSH)
		mut_flush_partitions(r->sh, e->db, first, last);
	else
		mut_swapdb_partitions(r->sh, e->db, (unsigned)e->offset, first, last);
	return true;
}

static bool read_range(struct checkpoint_reader *r, const uint8_t *p, uint32_t n)
{
	struct note_range range;
	struct effect e;
	if (n <= sizeof(range) ||
	    effect_decode(p + sizeof(range), n - sizeof(range), &e) != n - sizeof(range) ||
	    e.partition != EFFECT_ALL_PARTITIONS)
		return damaged(r, "malformed record");
	memcpy(&range, p, sizeof(range));
	if (r->observe != NULL)
		r->observe(r->arg,
			   &(struct stored_effect){ &e, p + sizeof(range), n - sizeof(range),
						    range.first, range.last });
	return apply_to_range(r, &e, range);
}

/* ---- effects ---- */

static bool apply_to_dbs(struct checkpoint_reader *r, const struct effect *e)
{
	if (e->kind == EFFECT_MEMBERSHIP || e->kind == EFFECT_CUT)
		return effect_apply(r->sh, e);
	return apply_to_range(r, e, (struct note_range){ 0, BH_PARTITIONS - 1 });
}

static bool take_effect(struct checkpoint_reader *r, const struct effect *e, const void *bytes,
			size_t len)
{
	if (r->observe != NULL)
		r->observe(r->arg, &(struct stored_effect){ e, bytes, len, 0, BH_PARTITIONS - 1 });
	if (e->partition == EFFECT_ALL_PARTITIONS)
		return apply_to_dbs(r, e);
	if (partition_shard(e->partition, r->facts.shards) != r->facts.shard)
		return damaged(r, "a key of another shard");
	if (e->partition < r->first || e->partition > r->last)
		return true;
	return effect_apply(r->sh, e) ||
	       damaged(r, "a record is inconsistent with earlier records");
}

static bool read_effect(struct checkpoint_reader *r, const uint8_t **at, const uint8_t *end)
{
	struct effect e;
	const size_t used = effect_decode(*at, (size_t)(end - *at), &e);
	if (used == 0 || !r->has_begun)
		return damaged(r, "malformed record");
	*at += used;
	return take_effect(r, &e, *at - used, used);
}

/* An observer gets the plain effect. */
static bool read_compressed(struct checkpoint_reader *r, const uint8_t *p, uint32_t n)
{
	static struct scratch_buf encoded;
	struct buf *plain = scratch_buffer(&encoded);
	struct effect e;
	if (!checkpoint_expand(r->sh, p, n, &e, &r->sh->compression.given))
		return damaged(r, "corrupt compressed value");
	if (r->observe != NULL)
		effect_encode(&e, plain);
	const bool is_taken = take_effect(r, &e, plain->data, plain->len);
	r->sh->compression.given = (struct compressed){ 0 };
	return is_taken;
}

/* ---- notes ---- */

static bool read_note(struct checkpoint_reader *r, const uint8_t **at, const uint8_t *end)
{
	struct note note;
	if ((size_t)(end - *at) < sizeof(note))
		return damaged(r, "truncated record");
	memcpy(&note, *at, sizeof(note));
	const uint8_t *p = *at + sizeof(note);
	if (note.bytes > (size_t)(end - p))
		return damaged(r, "truncated record");
	*at = p + note.bytes;
	if (note.kind != NOTE_BEGIN && !r->has_begun)
		return damaged(r, "missing header record");
	switch (note.kind) {
	case NOTE_BEGIN:
		return read_begin(r, p, note.bytes);
	case NOTE_END:
		return read_end(r, p, note.bytes);
	case NOTE_NO_LIBRARIES:
		libraries_flush(r->sh);
		return true;
	case NOTE_LIBRARY:
		return read_library(r, p, note.bytes);
	case NOTE_LIBRARY_VERSION:
		return read_library_version(r, p, note.bytes);
	case NOTE_RANGE:
		return read_range(r, p, note.bytes);
	case NOTE_DICTIONARY:
		return checkpoint_load_dictionary(r->sh, p, note.bytes) ||
		       damaged(r, "corrupt compression dictionary");
	case NOTE_COMPRESSED:
		return read_compressed(r, p, note.bytes);
	default:
		return damaged(r, "a record with a valid checksum " UNKNOWN_RECORD);
	}
}

/* ---- blocks ---- */

struct reading {
	struct checkpoint_reader *r;
	const uint8_t *p, *end;
	bool is_good;
};

static void read_records(void *arg)
{
	struct reading *rd = arg;
	bool is_good = true;
	while (is_good && rd->p < rd->end) {
		if (rd->r->is_complete)
			is_good = damaged(rd->r, "data after the end record");
		else if (*rd->p == 0)
			is_good = read_note(rd->r, &rd->p, rd->end);
		else
			is_good = read_effect(rd->r, &rd->p, rd->end);
	}
	rd->is_good = is_good;
	if (is_good)
		tx_commit(rd->r->sh);
}

static enum checkpoint_read read_block(struct checkpoint_reader *r, const uint8_t *p, uint32_t n)
{
	struct reading rd = { .r = r, .p = p, .end = p + n };
	tx_begin(r->sh);
	bool has_room = tx_try(r->sh, read_records, &rd) == TX_SHORT_OF_NOTHING;
	r->sh->compression.given = (struct compressed){ 0 };
	if (!has_room || !rd.is_good)
		tx_rollback(r->sh);
	if (!has_room)
		return CHECKPOINT_NO_ROOM;
	if (!rd.is_good)
		return CHECKPOINT_DAMAGED;
	return r->is_complete ? CHECKPOINT_COMPLETE : CHECKPOINT_READ;
}

enum checkpoint_read checkpoint_find_block(const void *p, size_t n, uint32_t crc,
					   struct checkpoint_block *ret)
{
	struct block_head head = { 0 };
	if (n >= sizeof(head))
		memcpy(&head, p, sizeof(head));
	*ret = (struct checkpoint_block){ .bytes = head.bytes,
					  .used = sizeof(head) + head.bytes,
					  .why = "invalid block header" };
	if (head.bytes > BLOCK_BYTES_MAX)
		return CHECKPOINT_DAMAGED;
	if (n < ret->used)
		return CHECKPOINT_SHORT;
	ret->records = (const uint8_t *)p + sizeof(head);
	ret->crc = crc32c(crc32c(crc, &head.bytes, sizeof(head.bytes)), ret->records, head.bytes);
	ret->why = "checksum mismatch";
	return head.bytes > 0 && ret->crc == head.crc ? CHECKPOINT_READ : CHECKPOINT_DAMAGED;
}

enum checkpoint_read checkpoint_read(struct checkpoint_reader *r, const void *p, size_t n,
				     size_t *ret_used)
{
	struct checkpoint_block block;
	enum checkpoint_read found = checkpoint_find_block(p, n, r->crc, &block);
	r->needs = block.used;
	if (r->is_complete || found == CHECKPOINT_DAMAGED) {
		(void)damaged(r, r->is_complete ? "invalid block header" : block.why);
		return CHECKPOINT_DAMAGED;
	}
	if (found == CHECKPOINT_SHORT)
		return found;
	r->crc = block.crc;
	*ret_used = r->needs;
	return read_block(r, block.records, (uint32_t)block.bytes);
}
