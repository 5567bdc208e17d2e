/* Writing a checkpoint: the cursor over the keys, the blocks, and following what has been written.
 *
 * Effects are heard inside transactions, and none of those may be written that are undone in the
 * end. They wait in `heard`, and how many bytes of it count stands in shardpage.followed, a [tx]
 * word: a rollback of any kind takes back what it had been told, and nobody has to tell us.
 * Whether a key has been written is asked when the effect comes, as long as the database has the
 * name that the effect gives it. */
#include "checkpoint-local.h"

#include <stdlib.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/fold.h"
#include "bulkhead/store/image.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/range.h"
#include "bulkhead/store/tx.h"
#include "types/zset/store/zset.h"

enum {
	LOOKS_MAX = 1024,         /* buckets in a step, should most of them be empty */
	WHOLE_STRING_MAX = 65536, /* longer ones are written in pieces */
	AMPLE_COPIES = 4,         /* of a record, in free memory */
};

_Static_assert((int)COMPRESS_BYTES_MAX <= (int)WHOLE_STRING_MAX, "no pieces are compressed");

/* ---- blocks ---- */

static void open_block(struct checkpoint *c)
{
	static const struct block_head empty;
	c->block = c->out->len;
	buf_append(c->out, &empty, sizeof(empty));
}

static void close_block(struct checkpoint *c)
{
	struct block_head head;
	char *records = c->out->data + c->block + sizeof(head);
	head.bytes = (uint32_t)(c->out->len - c->block - sizeof(head));
	if (head.bytes == 0) {
		c->out->len = c->block;
		return;
	}
	c->crc = crc32c(c->crc, &head.bytes, sizeof(head.bytes));
	c->crc = crc32c(c->crc, records, head.bytes);
	head.crc = c->crc;
	memcpy(c->out->data + c->block, &head, sizeof(head));
}

static void end_record(struct checkpoint *c)
{
	if (c->out->len - c->block < CHECKPOINT_BLOCK_BYTES)
		return;
	close_block(c);
	open_block(c);
}

/* A record is built in one piece. Unless memory is ample, a large one goes to the spill file, and
 * else needs a reservation. Returns false if the checkpoint cannot go on. */
static bool make_room(struct checkpoint *c, struct buf *b, const struct effect *e)
{
	const uint64_t bytes = (uint64_t)e->key_len + e->member_len + e->value_len;
	if (spill_is_due(bytes) && !memory_has_spare(c->sh, AMPLE_COPIES * bytes))
		c->lacks_room |= !spill_reserve(b, bytes + SPILL_BYTES_MIN) &&
				 !memory_reserve(c->sh, POOL_RECOVERY, bytes);
	return !c->lacks_room;
}

void checkpoint_tell(struct checkpoint *c, const struct effect *e)
{
	if (effect_is_too_long(e)) {
		c->has_too_long = true;
		return;
	}
	if (make_room(c, c->out, e))
		effect_encode(e, c->out);
	end_record(c);
}

void checkpoint_note(struct checkpoint *c, enum note_kind kind, const void *a, size_t a_len,
		     const void *b, size_t b_len)
{
	const struct note note = { .kind = (uint8_t)kind, .bytes = (uint32_t)(a_len + b_len) };
	buf_append(c->out, &note, sizeof(note));
	buf_append(c->out, a, a_len);
	buf_append(c->out, b, b_len);
	end_record(c);
}

static void tell(struct effect_sink *sink, const struct effect *e)
{
	checkpoint_tell(list_container(sink, struct checkpoint, teller), e);
}

bool checkpoint_has_enough(const struct checkpoint *c)
{
	return c->out->len - c->begin >= c->budget || c->looks >= LOOKS_MAX || c->lacks_room;
}

/* ---- following ---- */

static bool is_up_to_last(const struct checkpoint *c, const void *key, uint32_t len)
{
	return c->has_last && zset_compare_bytes(key, len, c->last.data, c->last.len) <= 0;
}

/* Is it about something that was written, or is being written? */
static bool concerns_written(const struct checkpoint *c, const struct effect *e)
{
	if (e->partition == EFFECT_ALL_PARTITIONS)
		return e->kind == EFFECT_FLUSH || e->kind == EFFECT_SWAPDB ||
		       (e->kind == EFFECT_MEMBERSHIP && !c->is_partition);
	if (c->is_partition && (e->partition != c->first || e->db >= STAGED_DB))
		return false;
	if (c->omits_metadata && e->db >= BH_DBS && e->db != EFFECT_ALL_DBS)
		return false;
	if (e->kind == EFFECT_VECTOR_ADD)
		return false; /* vectors are written at the end */
	if (e->kind == EFFECT_PARTITION_DROP || e->kind == EFFECT_FLUSH)
		return true;
	if (e->partition != c->partition)
		return e->partition < c->partition;
	if (e->kind == EFFECT_PARTITION_ADOPT)
		return true;
	unsigned row = e->db < BH_DBS ? keyspace_row_number(c->sh->arena->root, e->db) : e->db;
	if (row != c->row)
		return row < c->row;
	uint64_t position = dict_position(hash_bytes(e->key, e->key_len));
	if (position != c->position)
		return position < c->position;
	return is_up_to_last(c, e->key, e->key_len);
}

/* Takes back what undone transactions had told. */
static void settle_heard(struct checkpoint *c)
{
	c->heard.len = c->told + (*c->followed - c->heard_at);
}

static void hear(struct checkpoint *c, const struct effect *e)
{
	uint64_t *followed = c->followed;
	settle_heard(c);
	size_t before = c->heard.len;
	if (before > c->followed_max || !make_room(c, &c->heard, e)) {
		c->is_lost = true;
		buf_free(&c->heard);
		return;
	}
	effect_spill_removals(c->sh, e, &c->heard);
	effect_encode(e, &c->heard);
	tx_touch_quiet(c->sh, followed, sizeof(*followed));
	*followed += c->heard.len - before;
}

/* The cursor stands still during a transaction, so all effects on a key are heard, or none. */
static uint64_t prune_heard(struct tx_log *log, const struct tx_savepoint *since)
{
	struct checkpoint *c = list_container(log, struct checkpoint, log);
	const uint64_t before = tx_word_at(c->sh, since, c->followed);
	if (c->is_lost || before == *c->followed)
		return 0;
	settle_heard(c);
	const size_t from = c->heard.len - (*c->followed - before);
	effect_prune(c->sh, &c->heard, from);
	*c->followed = before + (c->heard.len - from); /* saved by hear() */
	return c->heard.len - from;
}

static void consider(struct checkpoint *c, const struct effect *e)
{
	if (effect_is_too_long(e)) /* a WAL rejects it and rolls the transaction back */
		c->has_too_long |= c->sh->journal.wal == NULL;
	else if (!c->is_lost && concerns_written(c, e))
		hear(c, e);
}

struct listener {
	struct effect_sink sink;
	struct checkpoint *c;
};

static void consider_part(struct effect_sink *sink, const struct effect *e)
{
	consider(((struct listener *)(void *)sink)->c, e);
}

/* The file may have only one of the two keys, so it gets the value and a removal. */
static void consider_move(struct checkpoint *c, const struct effect *move)
{
	struct listener listener = { { consider_part }, c };
	const struct effect removal = effect_source_removal(move);
	struct effect marker;
	if (!c->is_lost && concerns_written(c, move)) {
		if (postponed_make_marker(c, move, &marker))
			consider(c, &marker);
		else
			mut_emit_move_target(c->sh, move, &listener.sink);
	}
	consider(c, &removal);
}

/* The file may have only some of the members. So it gets a removal for each, or, if those do not
 * fit into memory, the set again. */
static void consider_range(struct checkpoint *c, const struct effect *range)
{
	struct listener listener = { { consider_part }, c };
	struct effect marker;
	if (c->is_lost || !concerns_written(c, range))
		return;
	if (memory_allows_heap(c->sh, 2 * range_expanded_bytes(c->sh, range)) ||
	    !postponed_make_marker(c, range, &marker)) {
		range_expand(c->sh, range, &listener.sink);
		return;
	}
	struct effect removal = marker;
	removal.scope = EFFECT_GLOBAL;
	removal.kind = EFFECT_STRING_SET; /* KEY_REMOVE fits only a key that exists */
	consider(c, &removal);
	removal.kind = EFFECT_KEY_REMOVE;
	consider(c, &removal);
	consider(c, &marker);
}

static void emit(struct effect_sink *sink, const struct effect *e)
{
	struct checkpoint *c = (struct checkpoint *)(void *)sink;
	if (e->kind == EFFECT_KEY_MOVE)
		consider_move(c, e);
	else if (e->kind == EFFECT_ZSET_REMOVE_RANGE)
		consider_range(c, e);
	else
		consider(c, e);
	effect_tap_pass(&c->tap, e);
}

/* What is in the file is dropped: all of it, or so much that moving the rest is cheap. */
static void forget_told(struct checkpoint *c)
{
	size_t left = c->heard.len - c->told;
	if (c->told < left)
		return;
	memmove(c->heard.data, c->heard.data + c->told, left);
	c->heard.len = left;
	c->told = 0;
	if (left == 0 && c->heard.cap > CHECKPOINT_BLOCK_BYTES)
		buf_free(&c->heard);
}

/* The partition has been replaced by tables that were not all written. It is written again. */
static void rewind_partition(struct checkpoint *c, const struct effect *adoption)
{
	struct effect flush = *adoption;
	flush.kind = EFFECT_FLUSH;
	flush.db = EFFECT_ALL_DBS;
	if (!c->is_partition)
		checkpoint_tell(c, adoption);
	checkpoint_tell(c, &flush);
	c->partition = adoption->partition;
	c->row = 0;
	c->position = 0;
	c->has_last = c->value.is_active = c->is_copied = false;
	c->is_rewound = true;
}

static void follow_effect(struct checkpoint *c, struct effect *e, const char *bytes, size_t len)
{
	if ((c->is_rewound && e->partition == c->partition) || postponed_follow(c, e))
		return;
	if (e->kind == EFFECT_PARTITION_ADOPT &&
	    (c->is_partition || e->partition == c->partition)) {
		rewind_partition(c, e);
	} else if (c->value.is_active) {
		piecemeal_follow(c, e);
	} else if (make_room(c, c->out, e)) {
		buf_append(c->out, bytes, len);
		end_record(c);
	}
}

/* Writes what was heard, about so many bytes. False: there is more. */
static bool follow(struct checkpoint *c, uint64_t bytes)
{
	settle_heard(c);
	size_t begin = c->told, end = c->heard.len;
	while (c->told < end && c->told - begin < bytes) {
		struct effect e;
		const char *at = c->heard.data + c->told;
		size_t used = effect_decode(at, end - c->told, &e);
		BH_ASSERT(used > 0);
		follow_effect(c, &e, at, used);
		c->told += used;
	}
	c->heard_at += c->told - begin;
	bool is_up_to_date = c->told == end;
	c->is_rewound &= !is_up_to_date;
	if (end > 0)
		forget_told(c);
	return is_up_to_date;
}

/* ---- the cursor ---- */

static void next_table(struct checkpoint *c)
{
	unsigned rows = c->is_partition ? ALL_DBS : STAGED_DBS_END;
	if (c->omits_metadata || c->sh->arena->root->replicated[c->partition].hidden == NULL)
		rows = BH_DBS;
	c->position = 0;
	c->has_last = false;
	c->row = next_db(c->sh, c->row); /* what a skipped row gets later is followed */
	if (c->row < rows)
		return;
	c->row = 0;
	c->partition++;
	c->looks += shardpage_dbs(c->sh->page) / DB_GROUP - 1; /* many empty tables take time too */
}

static unsigned db_of_row(const struct checkpoint *c)
{
	const struct keyspace_root *root = c->sh->arena->root;
	unsigned db = c->row;
	/* The rows are a permutation of the databases, so this cycle leads back to the row. */
	while (c->row < BH_DBS && keyspace_row_number(root, db) != c->row)
		db = keyspace_row_number(root, db);
	return db;
}

/* Is it written at once? */
static bool is_whole(const struct entry *e)
{
	return image_size(e) <=
	       (entry_type(e) == TYPE_STRING ? WHOLE_STRING_MAX : EFFECT_BYTES_MAX);
}

/* A bucket may begin before the cursor. */
static void add_found(struct checkpoint *c, const struct entry *e, bool is_folded)
{
	uint32_t len;
	const uint8_t *key = entry_key(e, &len);
	const struct found found = { dict_position(hash_bytes(key, len)), e, is_folded };
	if (found.position < c->position ||
	    (found.position == c->position && is_up_to_last(c, key, len)))
		return;
	buf_append(&c->found, &found, sizeof(found));
	c->has_pieces |= !is_folded && !is_whole(e);
}

static void collect(void *item, void *arg)
{
	add_found(arg, item, false);
}

static void collect_folded(void *item, void *arg)
{
	if (((const struct entry *)item)->flags & ENTRY_FOLDED)
		add_found(arg, item, true);
}

/* Finds the keys of the table from the cursor up to the position that it returns, and perhaps some
 * beyond. A folded key has the same position as the entry that holds it. */
static uint64_t find_keys(struct checkpoint *c, unsigned db, const struct keyspace *ks)
{
	buf_clear(&c->found);
	c->has_pieces = false;
	const uint64_t next = dict_scan(&ks->keys, c->position, collect, c);
	if (ks->folded == 0)
		return next;
	const struct keyspace *holders = keyspace_at(c->sh, visible_db(db), c->partition);
	const uint64_t other = dict_scan(&holders->keys, c->position, collect_folded, c);
	return next == 0 || (other != 0 && other < next) ? other : next;
}

static int by_place(const void *a, const void *b)
{
	const struct found *x = a, *y = b;
	uint32_t x_len, y_len;
	if (x->position != y->position)
		return x->position < y->position ? -1 : 1;
	const uint8_t *x_key = entry_key(x->entry, &x_len), *y_key = entry_key(y->entry, &y_len);
	return zset_compare_bytes(x_key, x_len, y_key, y_len);
}

struct effect checkpoint_effect(unsigned db, const struct key *k, const struct entry *e)
{
	return (struct effect){
		.partition = k->partition,
		.db = (uint16_t)db,
		.stamp = e->stamp,
		.key = k->ptr,
		.key_len = k->len,
	};
}

bool checkpoint_keeps_dots(const struct checkpoint *c)
{
	return !c->omits_metadata && replicated_keeps_metadata(c->sh);
}

/* `named` is the entry that has the key's name. */
static bool write_image(struct checkpoint *c, unsigned db, unsigned partition,
			const struct entry *named, const struct entry *e)
{
	struct image image;
	struct key k = { .partition = (uint8_t)partition };
	if (!is_whole(e) || !image_of(e, &c->scratch, &image))
		return false;
	if (!checkpoint_keeps_dots(c))
		image.dot_count = 0;
	k.ptr = entry_key(named, &k.len);
	struct effect set = checkpoint_effect(db, &k, e);
	set.kind = EFFECT_IMAGE_SET;
	set.scope = effect_scope(set.kind);
	set.expire_ms = entry_expire(e);
	set.offset = image.access;
	set.count = image.dot_count << IMAGE_DOTS_SHIFT | image.type_enc;
	set.value = image.bytes;
	set.value_len = image.len + image.dot_count * sizeof(uint64_t);
	if (image.compressed.bytes != NULL)
		checkpoint_tell_compressed(c, set, image.compressed);
	else
		checkpoint_tell(c, &set);
	return true;
}

bool checkpoint_write_whole(struct checkpoint *c, unsigned db, unsigned partition,
			    const struct entry *e)
{
	return write_image(c, db, partition, e, e);
}

void checkpoint_keep_name(struct buf *b, const void *name, size_t len)
{
	buf_clear(b);
	if (spill_is_due(len))
		(void)spill_reserve(b, len);
	buf_append(b, name, len);
}

static void stand_at(struct checkpoint *c, const struct found *f)
{
	uint32_t len;
	const uint8_t *key = entry_key(f->entry, &len);
	c->position = f->position;
	c->has_last = true;
	checkpoint_keep_name(&c->last, key, len);
}

/* Writes the bucket at the cursor, up to a value that takes more than this step. */
static void write_bucket(struct checkpoint *c)
{
	unsigned db = db_of_row(c);
	const struct keyspace *ks = keyspace_at(c->sh, db, c->partition);
	if (!fold_table_has_keys(ks)) {
		next_table(c);
		return;
	}
	c->looks++;
	const uint64_t next = find_keys(c, db, ks);
	struct found *found = (struct found *)(void *)c->found.data;
	size_t n = c->found.len / sizeof(*found);
	if (c->has_pieces) /* the order matters only where it may be interrupted */
		qsort(found, n, sizeof(*found), by_place);
	for (size_t i = 0; i < n; i++) {
		const struct entry *named = found[i].entry;
		const struct entry *e = found[i].is_folded ? fold_read_from(named, db) : named;
		if (e == NULL || (next != 0 && found[i].position >= next))
			continue;
		c->keys++;
		if (write_image(c, db, c->partition, named, e))
			continue;
		stand_at(c, &found[i]);
		piecemeal_begin(c, db, c->partition, found[i].entry);
		if (!piecemeal_go_on(c))
			return;
	}
	c->position = next;
	c->has_last = false;
	if (next == 0)
		next_table(c);
}

/* ---- steps ---- */

static struct checkpoint *begin(struct shard *sh, uint64_t *followed)
{
	struct checkpoint *c = mem_calloc(1, sizeof(*c));
	BH_ASSERT(!sh->tx.is_open);
	c->sh = sh;
	c->teller.emit = tell;
	c->tap.sink.emit = emit;
	c->followed = followed;
	c->heard_at = *followed;
	effect_tap_attach(&sh->sink, &c->tap);
	c->log.prune = prune_heard;
	tx_log_attach(sh, &c->log);
	return c;
}

static struct checkpoint *begin_shard(struct shard *sh, unsigned shards, uint64_t *followed)
{
	struct checkpoint *c = begin(sh, followed);
	c->shard = sh->index;
	c->shards = shards;
	c->end = BH_PARTITIONS;
	c->followed_max = CHECKPOINT_FOLLOWED_MAX;
	return c;
}

struct checkpoint *checkpoint_begin(struct shard *sh, unsigned shards)
{
	return begin_shard(sh, shards, &sh->page->followed);
}

struct checkpoint *checkpoint_begin_stream(struct shard *sh, unsigned shards)
{
	struct checkpoint *c = begin_shard(sh, shards, &sh->page->reshard.followed);
	c->is_end_deferred = true;
	return c;
}

struct checkpoint *checkpoint_begin_share(struct shard *sh, unsigned shard, unsigned shards)
{
	struct checkpoint *c = checkpoint_begin(sh, shards);
	c->shard = shard;
	c->first = c->partition = partition_first(shard, shards);
	c->end = partition_first(shard + 1, shards);
	return c;
}

struct checkpoint *checkpoint_begin_partition(struct shard *sh, unsigned partition, unsigned slot,
					      uint64_t followed_max, bool omits_metadata)
{
	BH_ASSERT(partition < BH_PARTITIONS && slot < PARTITION_COPIES_MAX);
	struct checkpoint *c = begin(sh, &sh->arena->root->followed[slot]);
	c->is_partition = c->has_begun = c->is_end_deferred = true;
	c->first = c->partition = partition;
	c->end = partition + 1;
	c->followed_max = followed_max;
	c->omits_metadata = omits_metadata;
	return c;
}

static void write_begin(struct checkpoint *c)
{
	bool is_replicated = replicated_membership(c->sh) != 0;
	const char *rule = colocate_current.text;
	struct note_begin begin = {
		.magic = CHECKPOINT_MAGIC,
		.version = CHECKPOINT_VERSION,
		.shard = c->shard,
		.shards = c->shards,
		.rule_crc = crc32c(0, rule, strlen(rule)),
		.begun_ms = c->sh->now_ms,
	};
	checkpoint_note(c, NOTE_BEGIN, &begin, sizeof(begin), rule, strlen(rule));
	c->has_begun = true;
	if (is_replicated) {
		const struct effect membership = replicated_membership_effect(c->sh);
		checkpoint_tell(c, &membership);
	}
}

static void write_vectors(struct checkpoint *c)
{
	for (unsigned p = c->first; p < c->end; p++) {
		const struct vector *v = replicated_vector(c->sh, p);
		for (uint64_t i = 0; i < v->count; i++) {
			const struct effect span = replicated_span_effect(c->sh, p, &v->span[i]);
			checkpoint_tell(c, &span);
		}
	}
}

static void write_end(struct checkpoint *c, uint64_t position)
{
	const struct shardpage *page = c->sh->page;
	struct note_end end = { .cut = position,
				.hlc = page->hlc,
				.operation = page->log.last_key };
	end.keys = c->end - c->first == BH_PARTITIONS
			   ? shardpage_sum(page, page->keys)
			   : checkpoint_count_keys(c->sh, c->first, c->end - 1);
	const struct effect reached = replicated_cut_effect(c->sh);
	write_vectors(c);
	if (reached.id.ms != 0 || reached.count != 0)
		checkpoint_tell(c, &reached);
	checkpoint_note(c, NOTE_END, &end, sizeof(end), NULL, 0);
	c->is_done = true;
}

/* Writes what comes next, until it is enough. True: there is nothing more. */
static bool go_on(struct checkpoint *c)
{
	while (!checkpoint_has_enough(c)) {
		if (c->value.is_active)
			(void)piecemeal_go_on(c);
		else if (c->partition < c->end)
			write_bucket(c);
		else if (c->postponed_count > 0)
			postponed_begin_next(c);
		else
			return c->is_partition || checkpoint_libraries_go_on(c);
	}
	return false;
}

enum checkpoint_state checkpoint_step(struct checkpoint *c, uint64_t position, uint64_t followed,
				      uint64_t bytes, struct buf *out)
{
	BH_ASSERT(!c->sh->tx.is_open && !c->is_done);
	if (c->is_lost)
		return c->lacks_room ? CHECKPOINT_NO_SPACE : CHECKPOINT_LOST;
	c->out = out;
	open_block(c);
	if (!c->has_begun)
		write_begin(c);
	bool is_up_to_date = follow(c, followed);
	c->begin = out->len;
	c->budget = bytes;
	c->looks = 0;
	/* What was heard was judged by the cursor's place, so that stands still until then. */
	if (is_up_to_date && go_on(c)) {
		c->is_copied = true;
		if (!c->is_end_deferred)
			write_end(c, position);
	}
	close_block(c);
	c->out = NULL;
	if (c->has_too_long)
		return CHECKPOINT_TOO_LONG;
	if (c->lacks_room)
		return CHECKPOINT_NO_SPACE;
	return c->is_done ? CHECKPOINT_DONE : CHECKPOINT_GOES_ON;
}

void checkpoint_defer_end(struct checkpoint *c, bool is_deferred)
{
	c->is_end_deferred = is_deferred;
}

bool checkpoint_is_copied(const struct checkpoint *c)
{
	return c->is_copied;
}

uint64_t checkpoint_backlog(const struct checkpoint *c)
{
	return *c->followed - c->heard_at;
}

unsigned checkpoint_progress(const struct checkpoint *c)
{
	const uint64_t all = shardpage_sum(c->sh->page, c->sh->page->keys);
	if (c->is_done)
		return 1000;
	return c->keys < all ? (unsigned)(c->keys * 1000 / all) : 999;
}

void checkpoint_end(struct checkpoint *c)
{
	if (c == NULL)
		return;
	BH_ASSERT(!c->sh->tx.is_open);
	effect_tap_detach(&c->sh->sink, &c->tap);
	tx_log_detach(c->sh, &c->log);
	buf_free(&c->heard);
	buf_free(&c->last);
	postponed_free(c);
	buf_free(&c->value.key.name);
	buf_free(&c->value.state);
	buf_free(&c->value.name);
	buf_free(&c->libraries);
	buf_free(&c->dictionaries);
	buf_free(&c->scratch);
	buf_free(&c->found);
	mem_free(c);
}
