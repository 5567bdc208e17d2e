/* Turns the links of a diverged node into a file of unsent transactions (ipc/unsent.h, ADR 249).
 *
 * A write is unsent if the node's vector has its stamp and the primary's has not. Each shard's
 * files are read twice:
 *
 *   1. for the node's vectors, and for the keys whose commands depend on their values
 *   2. for the commands. Only those *tracked* keys are loaded.
 *
 * An effect that no command expresses becomes the key's whole value. A large value is *deferred*:
 * it is written once, at the end, and earlier transactions only name its key. The same goes for a
 * key with unsent writes in the checkpoint. A move becomes the value of its target and the removal
 * of its source, because the source may have another value when the file is replayed.
 *
 * Invariant: unless unsent_export() returns false, the file has every unsent write.
 */
#include <errno.h>
#include <sys/param.h>
#include <sysexits.h>

#include "export-local.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/crdt/delta.h"
#include "bulkhead/crdt/term.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/ipc/unsent.h"
#include "bulkhead/mesh/unsent.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"
#include "unsent-local.h"

enum {
	SMALL_VALUE_BYTES = 4096, /* may be repeated in every transaction that changes it */
	BUCKETS = 1 << 18,
	FREE_US = 10000,
};

struct partition {
	bool is_requested;
	struct vector primary, own;
	unsigned drops;    /* still ahead in the WAL. What precedes one was dropped earlier. */
	bool lacks_frames; /* it has unsent writes that no frame shows */
};

struct tracked_key {
	struct tracked_key *next, *next_in_bucket, *next_changed;
	struct slice name; /* its bytes follow */
	unsigned db, partition;
	enum { AS_COMMANDS, AS_VALUE, AS_DEFERRED_VALUE } form; /* AS_VALUE: in this frame */
	uint64_t stamp; /* of the latest unsent write that the deferred value stands for */
};

static struct {
	struct partition partition[BH_PARTITIONS];
	int out_fd;
	uint64_t memory;
	bool is_incomplete;
	struct buf parts;
	uint64_t flush_stamp; /* of the last flush in them */
} request;

/* The reading of one shard. */
struct scan {
	const struct source *source;
	unsigned node_id;
	struct tracked_key *tracked, **buckets;
	uint64_t tracked_bytes;
	struct buf moves;  /* each KEY_MOVE of the first pass, followed by its length as a size_t */
	struct copy *copy; /* of their values; NULL if there are none */

	struct log_point point;           /* of the current section */
	uint64_t batch_key, batch_shards; /* no shards: the frames are in no batch */
	struct buf offsets; /* of this shard's parts in request.parts, each a size_t */
	struct unsent_part part;
	size_t part_at; /* in request.parts */
	struct tracked_key *changed;
};

/* ---- the request ---- */

static void read_request(const char *dir)
{
	char path[PATH_MAX + sizeof(UNSENT_REQUEST_NAME)];
	struct buf bytes = { 0 };
	snprintf(path, sizeof(path), "%s/" UNSENT_REQUEST_NAME, dir);
	const int err = io_read_file(path, UNSENT_REQUEST_BYTES_MAX, &bytes);
	if (err != 0)
		fatal(EX_NOINPUT, "cannot read %s: %s", path, strerror(-err));
	struct wire in = wire_of(slice_of_buf(&bytes));
	(void)wire_varint(&in);
	for (struct unsent_entry e; unsent_entry_next(&in, &e);) {
		struct partition *p = &request.partition[e.partition];
		struct wire history = wire_of(e.history);
		if (e.digest != 0 && wire_vector(&history, &p->primary))
			p->is_requested = true;
		else
			request.is_incomplete = true;
	}
	request.is_incomplete |= in.is_bad;
	buf_free(&bytes);
}

void unsent_open(int dir_fd, const char *dir, uint64_t memory)
{
	read_request(dir);
	request.memory = memory;
	request.out_fd = openat(dir_fd, UNSENT_OUTPUT_NAME,
				O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (request.out_fd < 0)
		fatal(errno == ENOSPC ? EX_IOERR : EX_CANTCREAT,
		      "cannot create the file " UNSENT_OUTPUT_NAME ": %m");
}

/* Returns NULL unless the effect is about one partition of the request. */
static struct partition *partition_of(const struct effect *e)
{
	return e->partition < BH_PARTITIONS && request.partition[e->partition].is_requested
		       ? &request.partition[e->partition]
		       : NULL;
}

static bool is_unsent_span(const struct effect *e)
{
	const struct partition *p = partition_of(e);
	if (p == NULL || e->kind != EFFECT_VECTOR_ADD)
		return false;
	const struct span span = replicated_span_of(e);
	return span_term(&span) == 0 && !vector_covers(&p->primary, span.last);
}

/* The primary expires and evicts by itself. */
static bool is_client_write(const struct effect *e)
{
	if (e->key == NULL)
		return e->kind == EFFECT_FLUSH && (e->db < BH_DBS || e->db == EFFECT_ALL_DBS);
	return e->db < BH_DBS && e->reason != REMOVE_EXPIRED && e->reason != REMOVE_EVICTED;
}

/* ---- tracked keys ---- */

static struct tracked_key **bucket_of(const struct scan *s, const struct effect *e)
{
	return &s->buckets[hash_bytes(e->key, e->key_len) % BUCKETS];
}

/* A staged key counts as the key that it becomes. */
static struct tracked_key *find_tracked(const struct scan *s, const struct effect *e)
{
	const struct slice name = { e->key, e->key_len };
	struct tracked_key *t = e->key != NULL ? *bucket_of(s, e) : NULL;
	while (t != NULL && !(t->db == e->db % STAGED_DB && slice_equals(t->name, name)))
		t = t->next_in_bucket;
	return t;
}

/* Returns NULL if there are too many. */
static struct tracked_key *track(struct scan *s, const struct effect *e)
{
	struct tracked_key *t = find_tracked(s, e);
	if (t != NULL || s->tracked_bytes > request.memory / 2)
		return t;
	t = mem_calloc(1, sizeof(*t) + e->key_len);
	*t = (struct tracked_key){ .next = s->tracked,
				   .next_in_bucket = *bucket_of(s, e),
				   .name = { memcpy(t + 1, e->key, e->key_len), e->key_len },
				   .db = e->db,
				   .partition = e->partition };
	s->tracked = *bucket_of(s, e) = t;
	s->tracked_bytes += sizeof(*t) + e->key_len;
	return t;
}

static const struct entry *value_of(const struct scan *s, const struct tracked_key *t)
{
	struct key k;
	key_init(&k, t->name.ptr, (uint32_t)t->name.len);
	return keyspace_find(&s->copy->sh, t->db, &k);
}

/* ---- reading ---- */

static bool next_effect(struct wire *in, struct effect *ret)
{
	if (in->left == 0)
		return false;
	const size_t len = effect_decode(in->at, in->left, ret);
	if (len == 0)
		fatal(EX_DATAERR, "the WAL has a record that this release does not know");
	(void)wire_take(in, len);
	return true;
}

static struct wire effects_of(const struct wal_view *frame)
{
	return wire_of((struct slice){ frame->payload, frame->payload_bytes });
}

static void read_files(struct scan *s, copy_scan_fn *of_checkpoint, wal_frame_fn *of_frame)
{
	static struct copy empty;
	const struct source *source = s->source;
	struct wal_end end;
	copy_begin(&empty, COPY_OF_SCAN, source_bytes(source));
	copy_scan_checkpoint(&empty, source, of_checkpoint, s);
	s->node_id = empty.sh.arena->root->member.node_id;
	copy_end(&empty);
	wal_read_segments(&source->files, &source->index, 0, source->limit, of_frame, s, &end);
	source_check_end(source, &end, NULL);
}

/* ---- the first pass ---- */

static void note_vector(const struct effect *e, struct partition *p)
{
	if (e->kind == EFFECT_VECTOR_ADD) {
		const struct span span = replicated_span_of(e);
		(void)vector_add(&p->own, &span);
	} else if (e->kind == EFFECT_PARTITION_DROP) {
		p->own.count = 0;
		p->lacks_frames = false;
	}
}

static bool survey_checkpoint(void *arg, const struct stored_effect *stored)
{
	const struct effect *e = stored->effect;
	struct partition *p = partition_of(e);
	if (p == NULL)
		return true;
	note_vector(e, p);
	p->lacks_frames |= is_unsent_span(e); /* a checkpoint does not show removals */
	if (e->key == NULL || e->db >= BH_DBS || vector_covers(&p->primary, e->stamp))
		return true;
	struct tracked_key *t = track(arg, e);
	if (t != NULL)
		t->stamp = MAX(t->stamp, e->stamp);
	return true;
}

static void note_move(struct scan *s, const struct effect *move)
{
	const size_t begin = s->moves.len;
	effect_encode(move, &s->moves);
	const size_t len = s->moves.len - begin;
	buf_append(&s->moves, &len, sizeof(len));
}

/* A tracked value may have been built under other names. The last move comes first, so that one
 * pass follows a whole chain. Returns true if it has tracked further keys. */
static bool track_sources(struct scan *s)
{
	const uint64_t before = s->tracked_bytes;
	for (size_t end = s->moves.len, len; end > 0; end -= len) {
		struct effect move;
		end -= sizeof(len);
		memcpy(&len, s->moves.data + end, sizeof(len));
		(void)effect_decode((const uint8_t *)s->moves.data + end - len, len, &move);
		const struct effect source = effect_source_removal(&move);
		if (find_tracked(s, &move) != NULL)
			(void)track(s, &source);
	}
	return s->tracked_bytes != before;
}

static bool survey_frame(void *arg, const struct wal_view *frame)
{
	struct wire in = effects_of(frame);
	for (struct effect e; next_effect(&in, &e);) {
		struct partition *p = partition_of(&e);
		if (p == NULL)
			continue;
		note_vector(&e, p);
		p->drops += e.kind == EFFECT_PARTITION_DROP;
		if (e.kind == EFFECT_KEY_MOVE)
			note_move(arg, &e);
		if (is_client_write(&e) && commands_need_value(&e) &&
		    !vector_covers(&p->primary, e.stamp))
			(void)track(arg, &e);
	}
	return true;
}

static void defer_keys_of_checkpoint(struct scan *s)
{
	for (struct tracked_key *t = s->tracked; t != NULL; t = t->next) {
		const struct partition *p = &request.partition[t->partition];
		if (t->stamp != 0 && p->lacks_frames && vector_covers(&p->own, t->stamp))
			t->form = AS_DEFERRED_VALUE;
	}
}

/* ---- parts ---- */

static void part_begin(struct scan *s, uint64_t key, uint64_t shards)
{
	s->part = (struct unsent_part){
		.cut = s->point, .point = s->point, .key = key, .shards = shards
	};
	s->part_at = request.parts.len;
	buf_append(&request.parts, &s->part, sizeof(s->part));
}

/* Returns the buffer for the commands of a write. */
static struct buf *part_select(struct scan *s, unsigned db, uint64_t stamp)
{
	if (db == EFFECT_ALL_DBS)
		db = s->part.last_db;
	if (s->part.stamp == 0)
		s->part.first_db = db;
	else if (db != s->part.last_db)
		commands_of_select(db, &request.parts);
	s->part.last_db = db;
	s->part.stamp = MAX(s->part.stamp, MAX(stamp, 1));
	return &request.parts;
}

static void part_end(struct scan *s)
{
	s->part.bytes = request.parts.len - s->part_at - sizeof(s->part);
	memcpy(request.parts.data + s->part_at, &s->part, sizeof(s->part));
	if (s->part.bytes == 0)
		request.parts.len = s->part_at;
	else
		buf_append(&s->offsets, &s->part_at, sizeof(s->part_at));
}

/* The cut at a section's point includes all earlier sections, also those with a higher point. */
static void begin_section(struct scan *s, const struct wal_opening *opening)
{
	s->point = opening->point;
	if (opening->batch_shards != 0) {
		s->batch_key = opening->point.key;
		s->batch_shards = opening->batch_shards;
	}
	for (size_t end = s->offsets.len, at; end > 0; end -= sizeof(at)) {
		struct unsent_part part;
		memcpy(&at, s->offsets.data + end - sizeof(at), sizeof(at));
		memcpy(&part, request.parts.data + at, sizeof(part));
		if (!wal_point_is_below(s->point, part.cut))
			return;
		part.cut = s->point;
		memcpy(request.parts.data + at, &part, sizeof(part));
	}
}

/* Returns false, and only names the key, if the value takes more than `bytes_max`. */
static bool put_value(struct scan *s, const struct tracked_key *t, uint64_t bytes_max)
{
	struct buf *out = part_select(s, t->db, t->stamp);
	const size_t begin = out->len;
	commands_of_value(t->name, value_of(s, t), out);
	if (out->len - begin <= bytes_max + t->name.len)
		return true;
	out->len = begin;
	commands_of_mention(t->name, out);
	return false;
}

/* ---- the second pass ---- */

static void apply(struct scan *s, const struct stored_effect *stored)
{
	const struct effect *e = stored->effect;
	struct effect removal;
	if (e->kind == EFFECT_KEY_MOVE && find_tracked(s, e) == NULL) {
		removal = effect_source_removal(e);
		e = &removal;
	}
	if (s->copy == NULL || (e->key != NULL && find_tracked(s, e) == NULL))
		return;
	struct shard *sh = &s->copy->sh;
	tx_begin(sh);
	const bool fits = e->partition == EFFECT_ALL_PARTITIONS
				  ? wal_apply_to_all(sh, e, stored->first, stored->last)
				  : effect_apply(sh, e);
	request.is_incomplete |= !fits && e->key != NULL;
	tx_commit(sh);
	while (lazyfree_step(sh, FREE_US))
		;
}

static bool load_checkpoint(void *arg, const struct stored_effect *stored)
{
	apply(arg, stored);
	return true;
}

/* Every shard has a flush, and a replica has it in every partition. */
static bool repeats_flush(const struct scan *s, const struct effect *e)
{
	const bool repeats = e->stamp == request.flush_stamp && s->part.shards == 0;
	request.flush_stamp = e->stamp;
	return repeats;
}

static void put_write(struct scan *s, const struct effect *e)
{
	struct tracked_key *t = find_tracked(s, e);
	if (e->kind == EFFECT_FLUSH && repeats_flush(s, e))
		return;
	struct buf *out = part_select(s, e->db, e->stamp);
	if (t == NULL) {
		if (!commands_need_value(e) && commands_of_effect(e, NULL, out))
			return;
		commands_of_mention((struct slice){ e->key, e->key_len }, out);
		request.is_incomplete = true;
		return;
	}
	t->stamp = e->stamp;
	if (t->form == AS_DEFERRED_VALUE) {
		commands_of_mention(t->name, out);
	} else if (t->form == AS_COMMANDS && !commands_of_effect(e, value_of(s, t), out)) {
		t->form = AS_VALUE;
		t->next_changed = s->changed;
		s->changed = t;
	}
}

/* Returns a partition in which the frame adds an unsent write to the vector, or NULL. */
static const struct partition *find_unsent_span(const struct wal_view *frame)
{
	struct wire in = effects_of(frame);
	for (struct effect e; next_effect(&in, &e);) {
		if (is_unsent_span(&e))
			return partition_of(&e);
	}
	return NULL;
}

/* A merge may stamp a removal by itself. Only the span in its frame shows whose write that is. */
static bool is_unsent(const struct effect *e, const struct partition *with_span)
{
	const struct partition *p =
		e->partition == EFFECT_ALL_PARTITIONS ? with_span : partition_of(e);
	return p != NULL && p->drops == 0 && is_client_write(e) &&
	       !vector_covers(&p->primary, e->stamp) &&
	       (with_span != NULL || vector_covers(&p->own, e->stamp));
}

/* The writes of an adopted copy are in staged databases, among all the others. */
static void note_replacement(const struct effect *e, const struct partition *with_span)
{
	struct partition *p = partition_of(e);
	if (p == NULL)
		return;
	p->drops -= e->kind == EFFECT_PARTITION_DROP;
	p->lacks_frames |= e->kind == EFFECT_PARTITION_ADOPT && p->drops == 0 && with_span != NULL;
}

static void transaction_begin(struct scan *s, const struct wal_view *frame)
{
	if (s->batch_shards != 0)
		part_begin(s, s->batch_key, s->batch_shards);
	else
		part_begin(s, frame->key, frame->shards);
}

static void transaction_end(struct scan *s)
{
	for (; s->changed != NULL; s->changed = s->changed->next_changed)
		s->changed->form = put_value(s, s->changed, SMALL_VALUE_BYTES) ? AS_COMMANDS
									       : AS_DEFERRED_VALUE;
	s->part.is_whole = s->part.shards == 0 && stamp_node(s->part.stamp) == s->node_id;
	part_end(s);
}

/* The commands of a run are unrelated, so each change of key begins another transaction. */
static void split_run(struct scan *s, const struct wal_view *frame, const struct effect *e,
		      struct slice *last_key)
{
	const struct slice key = { e->key, e->key_len };
	if (s->part.stamp != 0 && !slice_equals(key, *last_key)) {
		transaction_end(s);
		transaction_begin(s, frame);
	}
	*last_key = key;
}

static bool translate_frame(void *arg, const struct wal_view *frame)
{
	struct scan *s = arg;
	const struct partition *with_span = find_unsent_span(frame);
	struct wire in = effects_of(frame);
	struct slice last_key = { 0 };
	if (frame->has_opening)
		begin_section(s, &frame->opening);
	if (frame->shards != 0)
		s->batch_shards = 0;
	transaction_begin(s, frame);
	for (struct effect e; next_effect(&in, &e);) {
		if (e.kind == EFFECT_MEMBERSHIP)
			s->node_id = (unsigned)e.count;
		note_replacement(&e, with_span);
		if (is_unsent(&e, with_span)) {
			const struct effect source = effect_source_removal(&e);
			if (frame->is_run)
				split_run(s, frame, &e, &last_key);
			put_write(s, &e);
			if (e.kind == EFFECT_KEY_MOVE)
				put_write(s, &source);
		}
		apply(s, &(struct stored_effect){ .effect = &e, .last = BH_PARTITIONS - 1 });
	}
	transaction_end(s);
	return true;
}

static void put_deferred(struct scan *s)
{
	s->point = (struct log_point){ UINT64_MAX, UINT64_MAX };
	for (const struct tracked_key *t = s->tracked; t != NULL; t = t->next) {
		if (t->form != AS_DEFERRED_VALUE)
			continue;
		part_begin(s, UINT64_MAX, 0);
		if (!put_value(s, t, EFFECT_BYTES_MAX))
			request.is_incomplete = true;
		part_end(s);
	}
}

static void export_shard(const struct source *source)
{
	static struct copy copy;
	struct scan s = { .source = source, .buckets = mem_calloc(BUCKETS, sizeof(*s.buckets)) };
	read_files(&s, survey_checkpoint, survey_frame);
	while (track_sources(&s))
		;
	buf_free(&s.moves);
	defer_keys_of_checkpoint(&s);
	if (s.tracked != NULL) {
		s.copy = &copy;
		copy_begin_large(&copy, COPY_OF_BATCH, source_bytes(source));
	}
	read_files(&s, load_checkpoint, translate_frame);
	put_deferred(&s);
	if (s.copy != NULL)
		copy_end(&copy);
	for (struct tracked_key *t; (t = s.tracked) != NULL; mem_free(t))
		s.tracked = t->next;
	buf_free(&s.offsets);
	mem_free(s.buckets);
}

bool unsent_export(const struct source *sources, unsigned shards)
{
	size_t ends[BH_SHARDS_MAX];
	for (unsigned i = 0; i < shards; i++) {
		export_shard(&sources[i]);
		ends[i] = request.parts.len;
	}
	unsent_write_in_order(request.out_fd, slice_of_buf(&request.parts), ends, shards);
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		request.is_incomplete |= request.partition[p].lacks_frames;
	return !request.is_incomplete;
}
