/* Consumer groups, and which entries they have consumed.
 *
 * An id alone cannot say what was consumed, because a peer's entry may arrive below it. A mark is
 * an id and a vector: it covers the entries up to that id whose dots the vector covers. A node that
 * delivers entries adds a mark at its position. A mark that another one dominates is dropped, which
 * leaves about one for each node that consumes concurrently.
 *
 * Before version 3 of the peer protocol, peers do not get pending entries (stream_records.c). A
 * mark then stays just below the oldest one, so that a peer delivers it again.
 *
 * Marks belong to a generation, the dot of an XGROUP CREATE or SETID. Generations are an
 * observed-remove set and take their marks along, so an acknowledgement never undoes a concurrent
 * SETID or DESTROY.
 *
 * A group's position, its last delivered id, is local. Invariant: every entry up to the position
 * was delivered here or is covered by a mark, and the next entry is neither. A late entry moves the
 * position back and leaves a local mark, so that XREADGROUP skips what it has already delivered.
 *
 * A group's standing spares writes a look at its marks. A group is quiet if its position is below
 * no mark and not above the stream's last id. While all are, only a late entry visits them.
 *
 *   marks   (generation u64 | id | entries read + 1, varint | vector), sorted by their bytes
 *   state   (name | marks other than local ones), both byte strings, by name
 *
 * STREAM_MARKS is a hash from name to marks.
 */
#include "bulkhead/base/fault.h"
#include "bulkhead/crdt/delta.h"
#include "types/hash/store/mutate_hash.h"
#include "types/stream/crdt/stream-local.h"
#include "types/zset/store/zset.h"

enum { GENERATION_LOCAL = 0 };

struct mark {
	uint64_t generation;
	struct stream_id bound;
	int64_t entries_read; /* at the bound, or STREAM_READ_UNKNOWN */
	struct slice encoded;
	struct vector seen;
};

/* ---- sets of marks, encoded ---- */

static bool next_mark(struct wire *in, struct mark *ret)
{
	const uint8_t *begin = in->at;
	if (in->left == 0)
		return false;
	ret->generation = wire_u64(in);
	ret->bound = wire_stream_id(in);
	ret->entries_read = (int64_t)(wire_varint(in) - 1);
	bool is_valid = wire_vector(in, &ret->seen) && ret->entries_read >= STREAM_READ_UNKNOWN;
	ret->encoded = (struct slice){ begin, (uint64_t)(in->at - begin) };
	return wire_require(in, is_valid);
}

#define FOR_EACH_MARK(m, marks) for (struct wire m##_in = wire_of(marks); next_mark(&m##_in, &(m));)

static void append(struct buf *out, struct slice bytes)
{
	buf_append(out, bytes.ptr, bytes.len);
}

static int compare_slices(struct slice a, struct slice b)
{
	return zset_compare_bytes(a.ptr, a.len, b.ptr, b.len);
}

static bool dominates(const struct mark *a, const struct mark *b)
{
	return !stream_id_is_below(a->bound, b->bound) && vector_includes(&a->seen, &b->seen);
}

static bool has_generation(struct slice marks, uint64_t generation)
{
	struct mark m;
	FOR_EACH_MARK (m, marks) {
		if (m.generation == generation)
			return true;
	}
	return false;
}

static void add_mark(struct replica *r, struct buf *marks, const struct mark *added)
{
	struct mark m;
	FOR_EACH_MARK (m, slice_of_buf(marks)) {
		if (m.generation == added->generation && dominates(&m, added) &&
		    (m.entries_read >= added->entries_read || !dominates(added, &m)))
			return;
	}
	unsigned buffers = replica_mark(r);
	struct buf *old = replica_buffer(r), *encoded = replica_buffer(r);
	wire_put_u64(encoded, added->generation);
	wire_put_stream_id(encoded, added->bound);
	wire_put_varint(encoded, (uint64_t)added->entries_read + 1);
	wire_put_vector(encoded, &added->seen);
	append(old, slice_of_buf(marks));
	buf_clear(marks);
	FOR_EACH_MARK (m, slice_of_buf(old)) {
		if (compare_slices(slice_of_buf(encoded), m.encoded) < 0) {
			append(marks, slice_of_buf(encoded));
			buf_clear(encoded);
		}
		if (m.generation != added->generation || !dominates(added, &m))
			append(marks, m.encoded);
	}
	append(marks, slice_of_buf(encoded));
	replica_release(r, buffers);
}

/* Returns a copy of the group's marks in a new buffer. */
static struct buf *load_marks(const struct replicated_stream *s, struct slice name)
{
	return stream_field_load(s, &s->marks_key, name);
}

static void store_marks(struct replicated_stream *s, struct slice name, struct slice marks)
{
	if (!slice_equals(marks, slice_of_buf(load_marks(s, name))))
		stream_field_store(s, &s->marks_key, name, marks);
}

void stream_groups_open_records(struct replicated_stream *s, struct slice name,
				struct group_records *ret)
{
	struct buf *generations = replica_buffer(s->o->r);
	uint64_t previous = GENERATION_LOCAL;
	struct mark m;
	FOR_EACH_MARK (m, slice_of_buf(load_marks(s, name))) {
		if (m.generation != previous)
			wire_put_u64(generations, m.generation);
		previous = m.generation;
	}
	stream_records_open(ret, s, name, slice_of_buf(generations));
}

static void drop_records(struct replicated_stream *s, struct slice name)
{
	unsigned buffers = replica_mark(s->o->r);
	struct group_records records;
	stream_records_open(&records, s, name, (struct slice){ 0 });
	stream_records_drop(&records);
	replica_release(s->o->r, buffers);
}

static void drop_records_of(const struct hash_item *item, void *s)
{
	drop_records(s, (struct slice){ item->field, item->field_len });
}

void stream_groups_drop(struct replicated_stream *s)
{
	const struct entry *hash = keyspace_find(s->o->sh, s->derived_db, &s->marks_key);
	if (hash != NULL)
		hash_each(hash, HASH_EVERY, drop_records_of, s);
	object_drop(s->o, s->derived_db, &s->marks_key);
}

/* ---- groups of the value ---- */

struct stream_group *stream_groups_find(const struct replicated_stream *s, struct slice name)
{
	return s->data.stream != NULL ? stream_group_find(s->data.stream, stream_name_of(name))
				      : NULL;
}

struct stream_group *stream_groups_at(const struct replicated_stream *s, uint64_t rank)
{
	if (s->data.stream == NULL || rank >= s->data.stream->groups.count)
		return NULL;
	return stream_group_at(otree_at(&s->data.stream->groups, rank));
}

static bool has_local_pending(const struct replicated_stream *s, const struct stream_group *g)
{
	return g->pending.count > 0 && !replicated_uses_version_3(s->o->sh);
}

/* Of those that peers do not get. Ignores trimmed ones: no peer has to deliver them. */
static const struct stream_item *oldest_pending(const struct replicated_stream *s,
						const struct stream_group *g,
						struct stream_id up_to)
{
	if (!has_local_pending(s, g))
		return NULL;
	const struct stream_id first = stream_first_id(s->data.stream);
	const struct otree_pos pos = otree_lower(&g->pending, &stream_item_type, &first);
	if (otree_is_end(pos))
		return NULL;
	const struct stream_item *item = otree_item(&stream_item_type, pos);
	return stream_id_is_below(up_to, item->id) ? NULL : item;
}

/* ---- positions ---- */

static bool covers_dot(struct slice marks, struct stream_id id, uint64_t dot)
{
	struct mark m;
	FOR_EACH_MARK (m, marks) {
		if (!stream_id_is_below(m.bound, id) && vector_covers(&m.seen, dot))
			return true;
	}
	return false;
}

static bool covers_entry(const struct replicated_stream *s, struct slice marks, struct stream_id id,
			 struct buf *scratch)
{
	stream_entries_dots(s, id, scratch);
	for (struct wire dots = wire_of(slice_of_buf(scratch)); dots.left > 0;) {
		if (!covers_dot(marks, id, wire_u64(&dots)))
			return false;
	}
	return true;
}

static struct stream_id highest_bound(struct slice marks)
{
	struct stream_id top = STREAM_ID_MIN;
	struct mark m;
	FOR_EACH_MARK (m, marks) {
		top = stream_id_max(top, m.bound);
	}
	return top;
}

bool stream_groups_was_delivered(struct replicated_stream *s, struct slice name,
				 struct stream_id id)
{
	const struct slice marks = slice_of_buf(load_marks(s, name));
	return !stream_id_is_below(highest_bound(marks), id) &&
	       covers_entry(s, marks, id, replica_buffer(s->o->r));
}

/* Moves the position to the bound of a mark that has seen every entry above it, if there is one.
 * Without this, replaying a peer's backlog would walk the same entries once per acknowledgement.
 * The heads tell which entries a mark has seen, so it needs all of them. */
static bool jump(const struct replicated_stream *s, struct slice marks, struct stream_id *position)
{
	struct mark m;
	if (s->may_lack_heads)
		return false;
	FOR_EACH_MARK (m, marks) {
		if (stream_id_is_below(*position, m.bound) &&
		    !stream_id_is_below(*position, stream_heads_last_unseen(s, &m.seen))) {
			*position = m.bound;
			return true;
		}
	}
	return false;
}

/* Returns the highest position, up to `top`, that passes only covered entries. */
static struct stream_id advance(const struct replicated_stream *s, struct slice marks,
				struct stream_id position, struct stream_id top)
{
	struct buf *scratch = replica_buffer(s->o->r);
	struct stream_walk w;
	struct stream_entry e;
	bool is_walking = false;
	while (stream_id_is_below(position, top)) {
		if (jump(s, marks, &position)) {
			is_walking = false;
			continue;
		}
		if (!is_walking) {
			(void)stream_id_increment(&position);
			stream_walk_init(&w, s->data.stream, position, top, false);
			is_walking = true;
		}
		if (!stream_walk_next(&w, &e))
			return top;
		position = e.id;
		if (!covers_entry(s, marks, position, scratch)) {
			(void)stream_id_decrement(&position);
			break;
		}
	}
	return position;
}

/* A mark's count holds only if that mark covers everything that was consumed. */
static int64_t entries_read_at(struct slice marks, struct stream_id position)
{
	struct mark m, other;
	FOR_EACH_MARK (m, marks) {
		bool holds = m.generation != GENERATION_LOCAL &&
			     stream_id_compare(m.bound, position) == 0;
		FOR_EACH_MARK (other, marks) {
			holds = holds &&
				(other.generation == GENERATION_LOCAL || dominates(&m, &other));
		}
		if (holds)
			return m.entries_read;
	}
	return STREAM_READ_UNKNOWN;
}

/* A group that is ahead of the stream stays unchecked, since each new entry concerns it. */
static void note_standing(struct replicated_stream *s, struct stream_group *g, struct stream_id top)
{
	enum stream_standing standing = STANDING_QUIET;
	if (stream_id_is_below(s->data.stream->last, g->last))
		standing = STANDING_UNCHECKED;
	else if (stream_id_is_below(g->last, top))
		standing = STANDING_WAITING;
	stream_group_set_standing(s->o->sh, s->data.stream, g, standing);
}

/* Stores the marks and restores the invariant, given that its first half holds for `from`. Creates
 * the group if needed. */
static void reposition(struct replicated_stream *s, struct slice name, struct slice marks,
		       struct stream_id from)
{
	struct stream_group *g = stream_groups_find(s, name);
	const struct stream_id top = highest_bound(marks), position = advance(s, marks, from, top);
	struct buf *kept = replica_buffer(s->o->r);
	struct mark m;
	FOR_EACH_MARK (m, marks) {
		if (m.generation != GENERATION_LOCAL || stream_id_is_below(position, m.bound))
			append(kept, m.encoded);
	}
	store_marks(s, name, slice_of_buf(kept));
	if (stream_id_is_below(top, position)) {
		note_standing(s, g, top); /* local deliveries are ahead of all marks */
		return;
	}
	/* A pending entry may be a late one that no mark has counted. */
	bool has_pending = g != NULL && has_local_pending(s, g);
	int64_t entries_read = has_pending ? STREAM_READ_UNKNOWN : entries_read_at(marks, position);
	if (g == NULL || stream_id_compare(position, g->last) != 0 ||
	    entries_read != g->entries_read)
		g = mut_group_set(&s->data, stream_name_of(name), position, entries_read);
	note_standing(s, g, top);
}

void stream_groups_settle(struct replicated_stream *s, struct slice name)
{
	unsigned buffers = replica_mark(s->o->r);
	struct stream_group *g = stream_groups_find(s, name);
	const struct slice marks = slice_of_buf(load_marks(s, name));
	const struct stream_id top = highest_bound(marks);
	if (stream_id_is_below(g->last, top))
		reposition(s, name, marks, g->last);
	else
		note_standing(s, g, top);
	replica_release(s->o->r, buffers);
}

/* Makes a local mark for everything up to the group's position. */
static void mark_position(const struct replicated_stream *s, const struct stream_group *g,
			  struct mark *ret)
{
	ret->generation = GENERATION_LOCAL;
	ret->bound = g->last;
	ret->entries_read = STREAM_READ_UNKNOWN;
	vector_copy(&ret->seen, s->seen);
}

static void rewind_group(struct replicated_stream *s, const struct stream_group *g)
{
	struct buf *marks = load_marks(s, slice_of_group(g));
	struct stream_id position = s->lowest_added;
	struct mark delivered;
	mark_position(s, g, &delivered);
	if (!FAULT_BREAKS("stream.delivers_once"))
		add_mark(s->o->r, marks, &delivered);
	(void)stream_id_decrement(&position);
	reposition(s, slice_of_group(g), slice_of_buf(marks), position);
}

static bool are_all_quiet(const struct stream *value)
{
	return value == NULL || value->quiet_groups == value->groups.count;
}

/* While a whole value is recorded, its groups come last and have no marks yet. */
bool stream_groups_may_be_ahead(const struct replicated_stream *s)
{
	return !are_all_quiet(s->data.stream) &&
	       keyspace_find(s->o->sh, s->derived_db, &s->marks_key) != NULL;
}

static bool has_lost_next_entry(const struct replicated_stream *s, const struct stream_group *g)
{
	struct stream_id next = g->last;
	return g->standing == STANDING_WAITING && s->has_removed && stream_id_increment(&next) &&
	       !stream_id_is_below(next, s->lowest_removed) &&
	       !stream_id_is_below(s->highest_removed, next);
}

void stream_groups_follow(struct replicated_stream *s)
{
	const bool has_late = s->has_added && !stream_id_is_below(s->last_before, s->lowest_added);
	if (!has_late && are_all_quiet(s->data.stream))
		return;
	unsigned buffers = replica_mark(s->o->r);
	const struct stream_group *g;
	STREAM_EACH_GROUP (g, s->data.stream) {
		if (s->has_added && !stream_id_is_below(g->last, s->lowest_added) &&
		    !FAULT_BREAKS("stream.delivers_late_entries")) {
			rewind_group(s, g);
			replica_release(s->o->r, buffers);
		} else if (g->standing == STANDING_UNCHECKED || has_lost_next_entry(s, g)) {
			stream_groups_settle(s, slice_of_group(g));
		}
	}
}

/* ---- recording ---- */

/* Turns a mark of what was delivered into one of what was acknowledged. */
static void exclude_pending(const struct replicated_stream *s, const struct stream_group *g,
			    struct mark *m)
{
	struct stream_walk w;
	struct stream_entry e;
	const struct stream_item *pending = oldest_pending(s, g, m->bound);
	if (pending == NULL || FAULT_BREAKS("stream.pending_is_not_consumed"))
		return;
	struct stream_id below = pending->id;
	(void)stream_id_decrement(&below);
	stream_walk_init(&w, s->data.stream, STREAM_ID_MIN, below, true);
	m->bound = stream_walk_next(&w, &e) ? e.id : STREAM_ID_MIN;
	m->entries_read = STREAM_READ_UNKNOWN;
}

static void mark_progress(const struct replicated_stream *s, const struct stream_group *g,
			  struct mark *ret)
{
	const struct shard *sh = s->o->sh;
	const uint64_t epoch_start_ms = replicated_epoch_start_ms(sh, s->o->key->partition);
	mark_position(s, g, ret);
	/* The partition's vector lacks the open transaction. If that does not fit, its entries are
	 * merely delivered again. */
	(void)vector_add(&ret->seen,
			 &(struct span){ epoch_start_ms, epoch_start_ms, sh->tx.fixed_stamp });
	ret->entries_read = g->entries_read;
	exclude_pending(s, g, ret);
}

void stream_groups_define(struct replicated_stream *s, struct slice name)
{
	const struct stream_group *g = stream_groups_find(s, name);
	struct buf *marks = replica_buffer(s->o->r);
	if (g != NULL) {
		struct mark start;
		mark_progress(s, g, &start);
		start.generation = s->o->sh->tx.fixed_stamp;
		add_mark(s->o->r, marks, &start);
	} else {
		drop_records(s, name);
	}
	store_marks(s, name, slice_of_buf(marks));
}

static void add_to_each_generation(struct replica *r, struct buf *marks, struct slice generations,
				   struct mark *added)
{
	struct mark m;
	FOR_EACH_MARK (m, generations) {
		if (m.generation != GENERATION_LOCAL && m.generation != added->generation) {
			added->generation = m.generation;
			add_mark(r, marks, added);
		}
	}
}

bool stream_groups_acknowledge(struct replicated_stream *s, struct slice name, struct stream_id id)
{
	const struct stream_group *g = stream_groups_find(s, name);
	if (oldest_pending(s, g, id) != NULL)
		return false;
	const struct slice old = slice_of_buf(load_marks(s, name));
	struct buf *marks = replica_buffer(s->o->r);
	struct mark m;
	append(marks, old);
	mark_progress(s, g, &m);
	add_to_each_generation(s->o->r, marks, old, &m);
	FOR_EACH_MARK (m, old) {
		if (m.generation == GENERATION_LOCAL) {
			exclude_pending(s, g, &m);
			add_to_each_generation(s->o->r, marks, old, &m);
		}
	}
	store_marks(s, name, slice_of_buf(marks));
	return marks->len > 0;
}

/* ---- states ---- */

void stream_groups_dump_one(struct replicated_stream *s, struct slice name, struct buf *out)
{
	struct buf *shared = replica_buffer(s->o->r);
	struct mark m;
	FOR_EACH_MARK (m, slice_of_buf(load_marks(s, name))) {
		if (m.generation != GENERATION_LOCAL)
			append(shared, m.encoded);
	}
	wire_put_bytes(out, name);
	wire_put_bytes(out, slice_of_buf(shared));
}

void stream_groups_dump(struct replicated_stream *s, struct buf *out)
{
	unsigned buffers = replica_mark(s->o->r);
	const struct stream_group *g;
	for (uint64_t i = 0; (g = stream_groups_at(s, i)) != NULL; i++) {
		stream_groups_dump_one(s, slice_of_group(g), out);
		replica_release(s->o->r, buffers);
	}
}

/* Leaves out the vectors: marks that cover the same entries can have different ones. */
void stream_groups_digest(const struct replicated_stream *s, const struct stream_group *g,
			  struct digest *d)
{
	uint64_t hash = digest_bytes(d, 0, slice_of_group(g)), generation = GENERATION_LOCAL;
	struct stream_id top = STREAM_ID_MIN;
	struct mark m;
	FOR_EACH_MARK (m, slice_of_buf(load_marks(s, slice_of_group(g)))) {
		if (m.generation == GENERATION_LOCAL)
			continue;
		hash = m.generation != generation ? digest_mix(hash, m.generation) : hash;
		generation = m.generation;
		top = stream_id_max(top, m.bound);
	}
	digest_add(d, s->o, digest_mix(digest_mix(hash, top.ms), top.seq));
}

static bool survives(const struct mark *m, struct slice other_marks, const struct vector *other)
{
	return !vector_covers(other, m->generation) || has_generation(other_marks, m->generation);
}

bool stream_groups_merge_one(struct replicated_stream *s, struct slice name, struct slice state,
			     const struct sides *sides)
{
	struct stream_group *g = stream_groups_find(s, name);
	const struct slice ours = slice_of_buf(load_marks(s, name));
	struct buf *merged = replica_buffer(s->o->r);
	struct mark m;
	/* With a generation goes what was consumed and delivered in it. */
	bool restarts = g == NULL;
	FOR_EACH_MARK (m, ours) {
		restarts = restarts || !survives(&m, state, sides->theirs);
	}
	FOR_EACH_MARK (m, ours) {
		if (!restarts ||
		    (m.generation != GENERATION_LOCAL && survives(&m, state, sides->theirs)))
			append(merged, m.encoded);
	}
	struct wire in = wire_of(state);
	while (next_mark(&in, &m) &&
	       wire_require(&in, vector_covers(sides->theirs, m.generation))) {
		if (survives(&m, ours, sides->ours))
			add_mark(s->o->r, merged, &m);
	}
	if (in.is_bad || (merged->len > 0 && s->data.stream == NULL))
		return false;
	if (slice_equals(slice_of_buf(merged), ours))
		return true;
	if (merged->len == 0) {
		store_marks(s, name, slice_of_buf(merged));
		drop_records(s, name);
		mut_group_remove(&s->data, g);
		s->o->event = "xgroup-destroy";
	} else if (restarts) {
		reposition(s, name, slice_of_buf(merged), STREAM_ID_MIN);
		struct group_records records;
		stream_groups_open_records(s, name, &records);
		stream_records_prune(&records);
		s->o->event = g == NULL ? "xgroup-create" : "xgroup-setid";
	} else {
		reposition(s, name, slice_of_buf(merged), g->last);
	}
	return true;
}

struct row {
	struct slice name, marks;
};

static bool next_row(struct wire *in, struct row *row)
{
	const struct slice previous = row->name;
	if (in->left == 0)
		return false;
	row->name = wire_bytes(in);
	row->marks = wire_bytes(in);
	return wire_require(in, previous.ptr == NULL || compare_slices(previous, row->name) < 0);
}

bool stream_groups_merge(struct replicated_stream *s, struct slice state, const struct sides *sides)
{
	struct buf *own = replica_buffer(s->o->r);
	stream_groups_dump(s, own);
	unsigned buffers = replica_mark(s->o->r);
	struct wire ours = wire_of(slice_of_buf(own)), theirs = wire_of(state);
	struct row a = { 0 }, b = { 0 };
	bool has_a = next_row(&ours, &a), has_b = next_row(&theirs, &b);
	while (has_a || has_b) {
		int order = has_a && has_b ? compare_slices(a.name, b.name) : has_b - has_a;
		const struct row row = order < 0 ? (struct row){ .name = a.name } : b;
		if (!stream_groups_merge_one(s, row.name, row.marks, sides))
			return false;
		replica_release(s->o->r, buffers);
		if (order <= 0)
			has_a = next_row(&ours, &a);
		if (order >= 0)
			has_b = next_row(&theirs, &b);
	}
	return !theirs.is_bad;
}
