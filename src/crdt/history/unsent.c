/* Only the WAL still knows which writes formed a transaction: a state does not, and the backlog is
 * empty after a start from files. A frame is unsent in each partition where it has added a span
 * that the primary's vector lacks. A replica can have such frames too. It has merged each
 * partition's part on its own, so all that it has merged counts as one transaction.
 *
 * The first pass reads the frames, and notes each visible effect with its commands. The second goes
 * backwards through the notes of each key, from its present value. That yields the length of a list
 * at each write, and so the end at which it was pushed or popped. Going forwards again shows which
 * writes concern only elements that were pushed unsent, which the primary cannot have touched.
 *
 * If the WAL may lack writes, the keys whose last write is unsent are listed by value, as one
 * transaction. The primary could not find those whose values lose against its own. In a partition
 * whose names do not all fit, one more write without commands stands for the rest.
 *
 * Invariant: the answer is UNSENT_ALL only if the frames are contiguous, reach the partitions'
 * vectors, and begin with the WAL or with a write that the primary has. That write must be this
 * node's own exactly if the unsent one is. It may be the last one before a checkpoint.
 */
#include "history/unsent.h"

#include <stdlib.h>
#include <sys/param.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/log/frame.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/value.h"
#include "history/commands.h"
#include "history/marks.h"
#include "history/touched.h"
#include "object/key.h"
#include "types/list/store/list.h"
#include "types/stream/store/stream.h"

enum {
	SHARD_BITS = 8, /* of a sequence; those below 2 << SHARD_BITS number a group's requests */
	SIZE_SAMPLES = 8,
	OWN_ID_MS = 60 * 1000, /* an entry's id that is so near to its stamp is taken to be `*` */
	MEMORY_COPIES = 4,     /* the notes, the answer, and both again in gossip */
	BYTES_MIN = 256 << 10,
	SPAN_WORDS = VECTOR_SPANS_MAX / 64 + 1,
};

enum delta_progress { BEFORE_SPANS, IN_SENT, IN_UNSENT };

/* Part of a buffer that may move. */
struct extent {
	size_t at, len;
};

struct note {
	struct unsent_write write; /* its slices are set last */
	struct extent key, detail, commands;
	enum effect_kind kind;
	uint64_t offset, count, stamp;
	bool needs_value;   /* no command expresses it */
	bool is_in_doubt;   /* only its key's stamp shows it */
	bool is_last;       /* such a key, which stands for the rest of its partition */
	bool creates_group; /* as far as a mark shows */
};

struct listing {
	struct replica *r;
	struct slice primary[BH_PARTITIONS]; /* its vectors, encoded */
	bool is_asked[BH_PARTITIONS];
	bool is_dropped[BH_PARTITIONS]; /* and its next spans are those of a whole copy */
	uint64_t reached[BH_PARTITIONS][SPAN_WORDS]; /* a bit for each span whose end a frame has */
	uint64_t from_order, from_sequence;          /* earlier writes get no commands */
	uint64_t bytes_max;                          /* of the names, and again of the commands */
	uint64_t granted;                            /* the part of that which memory allows */
	uint64_t page_bytes;                         /* of commands that the primary has room for */
	uint64_t next_lsn, frames;
	uint64_t stamp;       /* of the frame's last span */
	uint64_t identity;    /* of the effect that is being read */
	uint64_t heads_stamp; /* of the last write to a stream's heads */
	size_t unmarked;      /* the first note of the frame that no request has claimed */
	/* By whether they are this node's own: sent writes precede the first unsent one. */
	bool has_beginning[2];
	bool is_own, is_beyond_page; /* the frame that is being read */
	enum unsent_extent extent;
	struct buf notes, names, commands;
	size_t effect_bytes; /* the commands of the first pass; values have a limit of their own */
};

static struct slice slice_in(const struct buf *b, struct extent e)
{
	return (struct slice){ slice_of_buf(b).ptr + e.at, e.len };
}

static struct extent since(const struct buf *b, size_t at)
{
	return (struct extent){ at, b->len - at };
}

static bool primary_has(const struct listing *l, unsigned partition, uint64_t stamp)
{
	struct vector v;
	struct wire in = wire_of(l->primary[partition]);
	return in.left > 0 && wire_vector(&in, &v) && vector_covers(&v, stamp);
}

static void worsen(struct listing *l, enum unsent_extent extent)
{
	l->extent = extent > l->extent ? extent : l->extent;
}

/* Memory is reserved as the list grows, so that a shard with few writes leaves it to the next. */
static bool fits(struct listing *l, uint64_t bytes)
{
	if (bytes <= l->granted || bytes > l->bytes_max)
		return bytes <= l->bytes_max;
	if (!memory_allows_heap(l->r->sh, MEMORY_COPIES * bytes))
		return false;
	l->granted = bytes + BYTES_MIN;
	return true;
}

/* ---- the first pass ---- */

static enum write_action action_of(const struct effect *e)
{
	switch (e->kind) {
	case EFFECT_KEY_REMOVE:
		return e->reason == REMOVE_OVERWRITTEN ? ACTION_SET : ACTION_REMOVE;
	case EFFECT_LIST_SET:
		return ACTION_SET;
	case EFFECT_LIST_REMOVE:
	case EFFECT_GROUP_REMOVE:
	case EFFECT_SET_REMOVE:
	case EFFECT_HASH_REMOVE:
	case EFFECT_ZSET_REMOVE:
	case EFFECT_ZSET_REMOVE_RANGE:
		return ACTION_REMOVE;
	case EFFECT_COUNTER_ADD:
	case EFFECT_COUNTER_ADD_FLOAT:
	case EFFECT_HASH_ADD:
	case EFFECT_HASH_ADD_FLOAT:
	case EFFECT_ZSET_ADD:
	case EFFECT_SET_ADD:
	case EFFECT_SET_REFRESH:
		return ACTION_ADD;
	default:
		return effect_type(e->kind) == TYPE_LIST || effect_type(e->kind) == TYPE_STREAM
			       ? ACTION_ADD
			       : ACTION_SET;
	}
}

/* MKSTREAM has the same effect, with 0-0. So has a merge, whenever it moves the id. */
static bool sets_last_id(const struct effect *e)
{
	return e->kind == EFFECT_STREAM_SET_ID && stream_id_compare(e->id, STREAM_ID_MIN) != 0;
}

static void describe_stream(struct listing *l, const struct effect *e, struct unsent_write *w)
{
	const struct slice group = { e->member, e->member_len }, none = { 0 };
	const struct slice id = { (const uint8_t *)&e->id, sizeof(e->id) };
	if (e->kind == EFFECT_STREAM_ADD || e->kind == EFFECT_STREAM_INSERT) {
		w->flags = WRITE_OF_MEMBER | WRITE_APPENDS;
		w->member = touched_member(INTENT_ENTRY, none, id);
	} else if (e->kind == EFFECT_PENDING_SET) {
		w->flags = WRITE_IN_GROUP | WRITE_DELIVERS;
		w->member = touched_member(INTENT_PENDING, group, id);
	} else if (e->kind == EFFECT_PENDING_REMOVE) {
		w->flags = WRITE_IN_GROUP | WRITE_ACKNOWLEDGES;
	} else if (e->kind == EFFECT_CONSUMER_REMOVE) {
		w->flags = WRITE_IN_GROUP;
	} else if (e->kind == EFFECT_CONSUMER_SET) {
		w->flags = WRITE_IN_GROUP | WRITE_OF_MEMBER;
		w->member = touched_member(INTENT_CONSUMER, group,
					   (struct slice){ e->value, e->value_len });
	} else if (e->kind == EFFECT_GROUP_SET || e->kind == EFFECT_GROUP_REMOVE) {
		w->flags = e->kind == EFFECT_GROUP_REMOVE ? WRITE_OF_MEMBER : WRITE_IN_GROUP;
		w->member = touched_member(INTENT_GROUP, group, none);
	} else if (l->is_own && (sets_last_id(e) || commands_set_limits(e))) {
		w->flags = WRITE_OF_MEMBER;
		w->action = ACTION_SET;
		w->member = sets_last_id(e) ? MEMBER_LAST_ID : MEMBER_LIMITS;
	}
	if (!(w->flags & (WRITE_APPENDS | WRITE_IN_GROUP)))
		return;
	wire_put_u64(&l->names, e->id.ms);
	wire_put_u64(&l->names, e->id.seq);
	buf_append(&l->names, group.ptr, group.len);
}

static void describe(struct listing *l, const struct effect *e, struct note *n)
{
	const int type = effect_value_type(e);
	const struct slice none = { 0 };
	struct unsent_write *w = &n->write;
	const size_t detail = l->names.len;
	w->type = type >= 0 ? (unsigned)type : WRITE_ANY_TYPE;
	w->action = action_of(e);
	if (type >= 0 && l->r->types[type]->collection != NULL &&
	    e->kind != EFFECT_ZSET_REMOVE_RANGE) {
		w->flags = WRITE_OF_MEMBER;
		w->member = touched_member(INTENT_MEMBER, none,
					   (struct slice){ e->member, e->member_len });
	} else if (e->kind == EFFECT_LIST_INSERT) {
		w->flags = WRITE_OF_MEMBER | WRITE_PUSHES;
		w->member = touched_member(INTENT_MEMBER, none,
					   (struct slice){ e->value, e->value_len });
		wire_put_u64(&l->names, e->stamp);
	} else if (type == TYPE_LIST) {
		w->flags = WRITE_OF_MEMBER;
		w->member = MEMBER_ELEMENT;
	} else if (type == TYPE_STREAM) {
		describe_stream(l, e, w);
	} else if (e->expire_ms != 0) {
		w->member = MEMBER_TTL;
	}
	if (w->action == ACTION_REMOVE && e->reason == REMOVE_DELETED && type != TYPE_STREAM)
		w->flags |= WRITE_TAKES;
	n->detail = since(&l->names, detail);
}

/* The requests of a group get their numbers later, so a page that begins among them has all. */
static bool is_on_page(const struct listing *l, const struct wal_view *frame,
		       const struct unsent_write *w)
{
	if (w->order != l->from_order)
		return w->order > l->from_order && !l->is_beyond_page;
	if (l->is_own && frame->shards != 0 && l->from_sequence < 2 << SHARD_BITS)
		return true;
	return w->sequence >= l->from_sequence && !l->is_beyond_page;
}

static void note_effect(struct listing *l, const struct wal_view *frame, const struct effect *e)
{
	struct note n = { .write = { .order = l->is_own ? frame->key : 0,
				     .identity = l->identity,
				     .partition = e->partition,
				     .db = e->db },
			  .key = { l->names.len, e->key_len },
			  .kind = e->kind,
			  .offset = e->offset,
			  .count = e->count,
			  .stamp = e->stamp };
	if (!fits(l, l->notes.len / 4 + l->names.len + e->key_len)) {
		worsen(l, UNSENT_UNKNOWN);
		return;
	}
	if (l->is_own && frame->shards == 0)
		n.write.sequence = (frame->lsn + 2) << SHARD_BITS | l->r->sh->index;
	buf_append(&l->names, e->key, e->key_len);
	describe(l, e, &n);
	const size_t commands = l->commands.len;
	const bool has_room = fits(l, commands + e->key_len + e->member_len + e->value_len);
	n.needs_value = has_room && !commands_of_effect(e, &l->commands);
	if (!has_room || !is_on_page(l, frame, &n.write)) {
		n.write.flags |= WRITE_LACKS_COMMANDS;
		l->commands.len = commands;
	}
	n.commands = since(&l->commands, commands);
	buf_append(&l->notes, &n, sizeof(n));
}

static bool next_effect(struct wire *in, struct effect *ret)
{
	const size_t len = in->left > 0 ? effect_decode(in->at, in->left, ret) : 0;
	(void)wire_take(in, len);
	return len > 0;
}

static bool is_visible(const struct effect *e)
{
	if (e->kind == EFFECT_SET_REFRESH || e->kind == EFFECT_ZSET_REFRESH)
		return e->db < BH_MEMBER_DBS; /* it gives the member a new dot */
	return !effect_is_hidden(e);
}

/* XGROUP CREATE and SETID have the effect of a read, but also write the stream's heads under the
 * same stamp: afterwards on their origin, and before that in a merge. */
static void find_definition(struct listing *l)
{
	struct note *n =
		l->notes.len > 0 ? (struct note *)(void *)(l->notes.data + l->notes.len) - 1 : NULL;
	if (n == NULL || n->kind != EFFECT_GROUP_SET || n->stamp != l->heads_stamp)
		return;
	n->write.flags = (n->write.flags & ~(unsigned)WRITE_IN_GROUP) | WRITE_OF_MEMBER;
	n->write.action = ACTION_SET;
}

static void note_request(struct listing *l, unsigned number)
{
	for (; l->unmarked < l->notes.len; l->unmarked += sizeof(struct note))
		((struct note *)(void *)(l->notes.data + l->unmarked))->write.sequence = number + 1;
}

static void note_replacement(struct listing *l, const struct wal_view *frame,
			     const struct effect *mark, struct slice key)
{
	const struct effect removal = { .kind = EFFECT_KEY_REMOVE,
					.partition = mark->partition,
					.db = (uint16_t)visible_db(mark->db),
					.reason = REMOVE_OVERWRITTEN,
					.key = key.ptr,
					.key_len = (uint32_t)key.len };
	note_effect(l, frame, &removal);
}

/* `e` is the effect of the frame's latest note. The marked one may have been pruned. */
static void note_patch(struct listing *l, const struct effect *e, const struct wal_mark *mark)
{
	if (e->kind != EFFECT_STRING_PATCH && e->kind != EFFECT_STRING_SET &&
	    e->kind != EFFECT_GROUP_SET)
		return;
	struct note *n = (struct note *)(void *)(l->notes.data + l->notes.len) - 1;
	n->creates_group = e->kind == EFFECT_GROUP_SET;
	if (n->commands.len == 0 || e->offset != mark->first_bit / 8 ||
	    e->value_len < (mark->first_bit % 8 + mark->bits + 7) / 8 ||
	    !slice_equals(mark->key, (struct slice){ e->key, e->key_len }))
		return;
	l->commands.len = n->commands.at;
	commands_of_patch(e, mark->first_bit, mark->bits, &l->commands);
	n->commands = since(&l->commands, n->commands.at);
}

static void note_visible(struct listing *l, const struct wal_view *frame, const struct effect *e)
{
	/* These change keys without naming them. */
	if (e->kind == EFFECT_FLUSH || e->kind == EFFECT_PARTITION_ADOPT)
		worsen(l, e->kind == EFFECT_FLUSH ? UNSENT_FLUSH : UNSENT_UNKNOWN);
	else if (e->partition != EFFECT_ALL_PARTITIONS)
		note_effect(l, frame, e);
	if (e->kind == EFFECT_KEY_MOVE && e->offset < BH_MEMBER_DBS) {
		const struct effect removal = effect_source_removal(e);
		note_effect(l, frame, &removal);
	}
}

static void note_reached(struct listing *l, unsigned partition, uint64_t stamp)
{
	const struct vector *v = replicated_vector(l->r->sh, partition);
	for (uint64_t i = 0; i < v->count; i++)
		l->reached[partition][i / 64] |= (uint64_t)(v->span[i].last == stamp) << i % 64;
}

/* The partition was replaced, so this node no longer has its earlier writes. */
static void forget_partition(struct listing *l, unsigned partition)
{
	struct note *notes = (void *)l->notes.data;
	size_t kept = 0;
	for (size_t i = 0; i < l->notes.len / sizeof(*notes); i++) {
		if (notes[i].write.partition != partition)
			notes[kept++] = notes[i];
	}
	l->notes.len = kept * sizeof(*notes);
	l->is_dropped[partition] = true;
}

/* Sets the partitions in which the frame is unsent. Returns false if there are none. A span that
 * only forwards a merge is no write: the primary may have merged the same state itself. */
static bool find_unsent(struct listing *l, struct wire in, bool is_unsent[BH_PARTITIONS])
{
	bool has_unsent = false, has_sent = false, has_own = false;
	bool is_forwarded[BH_PARTITIONS] = { 0 };
	unsigned adopted = BH_PARTITIONS;
	for (struct effect e; next_effect(&in, &e);) {
		if (e.kind == EFFECT_PARTITION_DROP)
			forget_partition(l, e.partition);
		if (marks_read(&e).kind == MARK_FORWARD)
			is_forwarded[e.partition] = true;
		if (e.kind != EFFECT_VECTOR_ADD)
			continue;
		const uint64_t stamp = replicated_span_of(&e).last;
		if (is_forwarded[e.partition] && !primary_has(l, e.partition, stamp)) {
			note_reached(l, e.partition, stamp);
			continue;
		}
		l->stamp = stamp;
		has_own |= stamp_node(stamp) == l->r->config.node_id;
		if (primary_has(l, e.partition, stamp)) {
			has_sent = true;
		} else if (l->is_asked[e.partition]) {
			has_unsent = is_unsent[e.partition] = true;
			note_reached(l, e.partition, stamp);
			if (l->is_dropped[e.partition])
				worsen(l, UNSENT_UNKNOWN);
		}
		if (l->is_dropped[e.partition])
			adopted = e.partition;
	}
	if (adopted < BH_PARTITIONS)
		l->is_dropped[adopted] = false;
	l->is_own = has_own;
	if (has_unsent && !l->has_beginning[has_own])
		worsen(l, UNSENT_LATEST);
	l->has_beginning[has_own] |= has_sent;
	return has_unsent;
}

/* Returns true if the primary has all that this node wrote before that frame. */
static bool is_sent_before(const struct listing *l, uint64_t lsn)
{
	const struct wal_start *start = l->r->config.wal_start;
	if (start == NULL || lsn > start->lsn)
		return false;
	for (unsigned p = l->r->first; p < l->r->end; p++) {
		if (l->is_asked[p] && start->own_last[p] != 0 &&
		    !primary_has(l, p, start->own_last[p]))
			return false;
	}
	return true;
}

/* A round merges several deltas of a partition in one frame, each after its span. The primary may
 * have the first ones. Returns true for the effects of those. */
static bool is_of_sent_delta(const struct listing *l, const struct effect *e,
			     enum delta_progress progress[BH_PARTITIONS])
{
	if (e->kind == EFFECT_VECTOR_ADD && progress[e->partition] != IN_UNSENT)
		progress[e->partition] = primary_has(l, e->partition, replicated_span_of(e).last)
						 ? IN_SENT
						 : IN_UNSENT;
	return !l->is_own && progress[e->partition] == IN_SENT;
}

static bool read_frame(void *arg, const struct wal_view *frame)
{
	struct listing *l = arg;
	struct wire in = wire_of((struct slice){ frame->payload, frame->payload_bytes });
	bool is_unsent[BH_PARTITIONS] = { 0 };
	if (frame->lsn != l->next_lsn && l->frames > 0)
		worsen(l, l->notes.len > 0 ? UNSENT_UNKNOWN : UNSENT_LATEST);
	if (frame->lsn == 0)
		l->has_beginning[false] = l->has_beginning[true] = true;
	else if (l->frames == 0)
		l->has_beginning[true] = is_sent_before(l, frame->lsn);
	l->next_lsn = frame->lsn + frame->bytes;
	l->frames++;
	if (!find_unsent(l, in, is_unsent))
		return true;
	enum delta_progress progress[BH_PARTITIONS] = { 0 };
	l->unmarked = l->notes.len;
	/* Only a complete list has further pages, and they begin with a transaction. */
	l->is_beyond_page = l->extent == UNSENT_ALL && l->is_own && l->commands.len > l->page_bytes;
	for (struct effect e, noted = { .kind = EFFECT_KEY_REMOVE }; next_effect(&in, &e);) {
		const size_t notes = l->notes.len;
		const struct wal_mark mark = marks_read(&e);
		if (mark.kind == MARK_REQUEST)
			note_request(l, mark.request);
		if (e.partition != EFFECT_ALL_PARTITIONS &&
		    (!is_unsent[e.partition] || is_of_sent_delta(l, &e, progress)))
			continue;
		/* A place in the WAL alone is used again after a loss. */
		const uint64_t place[] = { l->stamp, frame->lsn, in.left };
		l->identity = hash_xxh3(place, sizeof(place));
		if (mark.kind == MARK_REPLACEMENT)
			note_replacement(l, frame, &e, mark.key);
		else if (mark.kind == MARK_PATCH)
			note_patch(l, &noted, &mark);
		else if (is_visible(&e))
			note_visible(l, frame, &e);
		else if (e.db == hidden_db(visible_db(e.db), HIDDEN_META + TYPE_STREAM))
			l->heads_stamp = e.stamp;
		find_definition(l);
		if (l->notes.len > notes)
			noted = e;
	}
	return true;
}

static bool has_reached_vectors(const struct listing *l)
{
	for (unsigned p = l->r->first; p < l->r->end; p++) {
		const struct vector *v = replicated_vector(l->r->sh, p);
		for (uint64_t i = 0; i < v->count && l->is_asked[p]; i++) {
			if (!(l->reached[p][i / 64] >> i % 64 & 1) &&
			    !primary_has(l, p, v->span[i].last))
				return false;
		}
	}
	return true;
}

struct doubt_walk {
	struct listing *l;
	unsigned partition, db;
	bool is_full;
};

/* The primary finds the additions to a queue itself, and those need not conflict. */
static void note_doubt(struct entry *e, void *arg)
{
	struct doubt_walk *w = arg;
	struct listing *l = w->l;
	uint32_t len;
	if (w->is_full || entry_type(e) == TYPE_LIST || entry_type(e) == TYPE_STREAM ||
	    stamp_node(e->stamp) != l->r->config.node_id ||
	    !vector_covers(replicated_vector(l->r->sh, w->partition), e->stamp) ||
	    primary_has(l, w->partition, e->stamp))
		return;
	const uint8_t *key = entry_key(e, &len);
	w->is_full = !fits(l, l->notes.len / 4 + l->names.len + len);
	const struct note n = { .write = { .identity = e->stamp,
					   .partition = w->partition,
					   .db = w->db,
					   .type = entry_type(e),
					   .action = ACTION_SET,
					   .member = entry_expire(e) != 0 ? MEMBER_TTL
									  : MEMBER_NONE },
				.key = { l->names.len, len },
				.needs_value = true,
				.is_in_doubt = true,
				.is_last = w->is_full };
	buf_append(&l->names, key, len);
	buf_append(&l->notes, &n, sizeof(n));
}

static void note_doubts(struct listing *l)
{
	for (unsigned p = l->r->first; p < l->r->end; p++) {
		const uint64_t first = (uint64_t)p << 48, end = first + (1ull << 48);
		struct doubt_walk w = { .l = l, .partition = p };
		for (; w.db < BH_MEMBER_DBS && l->is_asked[p]; w.db++) {
			for (uint64_t at = first; at < end && !w.is_full;)
				at = keyspace_scan(l->r->sh, w.db, at, p, note_doubt, &w);
		}
	}
}

/* ---- the second pass ---- */

static bool has_same_key(const struct note *a, const struct note *b)
{
	return a->write.db == b->write.db && slice_equals(a->write.key, b->write.key);
}

/* Of one key, the latest note comes first. */
static int by_key(const void *a, const void *b)
{
	const struct note *x = *(struct note *const *)a, *y = *(struct note *const *)b;
	if (x->write.db != y->write.db)
		return x->write.db < y->write.db ? -1 : 1;
	if (x->key.len != y->key.len)
		return x->key.len < y->key.len ? -1 : 1;
	const int order =
		x->key.len > 0 ? memcmp(x->write.key.ptr, y->write.key.ptr, x->key.len) : 0;
	return order != 0 ? order : x < y ? 1 : -1;
}

static uint64_t length_of(const struct entry *value)
{
	if (value != NULL && entry_type(value) == TYPE_LIST)
		return list_count(value);
	return value != NULL && entry_type(value) == TYPE_STREAM ? stream_of(value)->length : 0;
}

static void finish_insertion(struct listing *l, struct note *n, uint64_t length)
{
	if (n->offset + 1 == length || (n->offset > 0 && length == LENGTH_UNKNOWN))
		return;
	if (n->offset > 0) {
		n->write.flags &= ~(unsigned)WRITE_PUSHES;
		n->needs_value = true;
	} else if (n->commands.len > 0) {
		commands_push_at_head(l->commands.data + n->commands.at);
	}
}

static void finish_removal(struct listing *l, struct note *n, uint64_t length)
{
	const struct effect e = { .kind = n->kind,
				  .key = n->write.key.ptr,
				  .key_len = (uint32_t)n->key.len,
				  .offset = n->offset,
				  .count = n->count };
	const size_t commands = l->commands.len;
	n->needs_value = !commands_of_removal(&e, length, &l->commands);
	n->write.flags &= ~(unsigned)WRITE_LACKS_COMMANDS; /* they are as short as the names */
	n->commands = since(&l->commands, commands);
}

/* Completes a note, given the length after its write. Returns the length before. */
static uint64_t finish_note(struct listing *l, struct note *n, uint64_t length)
{
	const bool removes = n->kind == EFFECT_LIST_REMOVE || n->kind == EFFECT_STREAM_TRIM;
	if (n->kind == EFFECT_LIST_INSERT)
		finish_insertion(l, n, length);
	else if (removes)
		finish_removal(l, n, length);
	if (length == LENGTH_UNKNOWN || n->kind == EFFECT_KEY_REMOVE ||
	    n->kind == EFFECT_STRING_SET || n->kind == EFFECT_KEY_MOVE)
		return LENGTH_UNKNOWN;
	if (removes || n->kind == EFFECT_STREAM_REMOVE)
		return length + (removes ? n->count : 1);
	return length - (n->kind == EFFECT_LIST_INSERT || n->kind == EFFECT_STREAM_ADD ||
			 n->kind == EFFECT_STREAM_INSERT);
}

/* The key's final value replaces all its commands. Its writes then stand or fall together. */
static void use_value(struct listing *l, struct note **notes, size_t count,
		      const struct entry *value)
{
	const size_t commands = l->commands.len;
	const uint64_t bytes = value != NULL ? value_bytes(l->r->sh, value, SIZE_SAMPLES) : 0;
	bool is_union = commands_need_union(value);
	for (size_t i = 0; i < count; i++) {
		is_union &= notes[i]->kind != EFFECT_KEY_REMOVE;
		notes[i]->commands.len = 0;
		notes[i]->write.flags &= ~(unsigned)(WRITE_PUSHES | WRITE_LACKS_COMMANDS);
		notes[i]->write.flags |= WRITE_BY_VALUE;
	}
	if (fits(l, commands - l->effect_bytes + bytes))
		(is_union ? commands_of_union : commands_of_value)(notes[0]->write.key, value,
								   &l->commands);
	if (l->commands.len == commands || l->commands.len > 3 * l->bytes_max) {
		l->commands.len = commands;
		notes[0]->write.flags |= WRITE_LACKS_COMMANDS;
	}
	notes[0]->commands = since(&l->commands, commands);
}

/* Places in a list: `first` to before `end`. */
struct places {
	uint64_t first, end;
};

/* Given where the elements lie that the list had before all its notes, returns that for after this
 * one. If the note concerns none of them, it only adds to the list. */
static struct places follow_elements(struct note *n, struct places old)
{
	const uint64_t end = n->offset + (n->kind == EFFECT_LIST_REMOVE ? n->count : 1);
	if (n->kind == EFFECT_LIST_INSERT)
		return (struct places){ old.first + (n->offset <= old.first),
					old.end + (n->offset <= old.first || n->offset < old.end) };
	if (n->kind != EFFECT_LIST_REMOVE && n->kind != EFFECT_LIST_SET)
		return n->kind == EFFECT_KEY_REMOVE ? (struct places){ 0 } : old;
	if (MAX(n->offset, old.first) >= MIN(end, old.end)) {
		n->write.flags &= ~(unsigned)(WRITE_OF_MEMBER | WRITE_TAKES);
		n->write.action = ACTION_ADD;
	}
	if (n->kind == EFFECT_LIST_SET)
		return old;
	return (struct places){ old.first - (MIN(end, old.first) - MIN(n->offset, old.first)),
				old.end - (MIN(end, old.end) - MIN(n->offset, old.end)) };
}

/* A stream that these writes have not replaced has gone on without them. So an entry gets the next
 * id if the server chose its id, and a read moves no group. */
static void finish_stream(struct listing *l, struct note *n, bool is_replaced)
{
	struct wire detail = wire_of(n->write.detail);
	struct effect e = { .key = n->write.key.ptr, .key_len = (uint32_t)n->key.len };
	e.id.ms = wire_u64(&detail);
	e.id.seq = wire_u64(&detail);
	e.member = detail.at;
	e.member_len = detail.left;
	if ((n->write.flags & WRITE_APPENDS) && n->commands.len > 0 && !is_replaced &&
	    e.id.ms - tx_stamp_ms(n->stamp) + OWN_ID_MS < 2 * OWN_ID_MS) {
		const size_t saved =
			commands_use_next_id(l->commands.data + n->commands.at, n->key.len);
		n->commands = (struct extent){ n->commands.at + saved, n->commands.len - saved };
	}
	if (n->kind != EFFECT_GROUP_SET || (n->write.flags & WRITE_LACKS_COMMANDS))
		return;
	const size_t commands = l->commands.len;
	const bool is_read = (n->write.flags & WRITE_IN_GROUP) && !is_replaced;
	const bool is_marked = stamp_node(n->stamp) == l->r->config.node_id && !is_replaced;
	commands_of_group(&e, n->creates_group || (!is_read && !is_marked),
			  !n->creates_group && !is_read, &l->commands);
	n->commands = since(&l->commands, commands);
}

static void finish_key(struct listing *l, struct note **notes, size_t count)
{
	const struct unsent_write *w = &notes[0]->write;
	const struct key k = key_in_partition(w->partition, w->key);
	const struct entry *value = keyspace_find(l->r->sh, w->db, &k);
	uint64_t length = length_of(value);
	bool needs_value = commands_need_union(value);
	for (size_t i = 0; i < count; i++) {
		length = finish_note(l, notes[i], length);
		needs_value |= notes[i]->needs_value;
	}
	struct places old = { 0, MIN(length, (uint64_t)INT64_MAX) };
	bool is_replaced = false;
	for (size_t i = count; i-- > 0;) {
		old = follow_elements(notes[i], old);
		is_replaced |= notes[i]->kind == EFFECT_KEY_REMOVE;
		if (notes[i]->write.type == TYPE_STREAM)
			finish_stream(l, notes[i], is_replaced);
	}
	if (needs_value)
		use_value(l, notes, count, value);
}

/* Appends the extent and the writes. */
static void put_notes(struct listing *l, struct buf *out)
{
	struct note *notes = (void *)l->notes.data;
	const size_t count = l->notes.len / sizeof(*notes);
	struct note **sorted = mem_calloc(count + 1, sizeof(struct note *));
	for (size_t i = 0; i < count; i++) {
		notes[i].write.key = slice_in(&l->names, notes[i].key);
		notes[i].write.detail = slice_in(&l->names, notes[i].detail);
		sorted[i] = &notes[i];
	}
	qsort(sorted, count, sizeof(struct note *), by_key);
	l->effect_bytes = l->commands.len;
	for (size_t first = 0, end = 0; first < count; first = end) {
		while (end < count && has_same_key(sorted[first], sorted[end]))
			end++;
		/* A key that has other notes is listed by those. */
		for (; end - first > 1 && sorted[first]->is_in_doubt; first++) {
			sorted[first]->needs_value = false;
			if (sorted[first]->is_last)
				worsen(l, UNSENT_UNKNOWN);
		}
		if (sorted[first]->is_in_doubt)
			worsen(l, UNSENT_UNKNOWN); /* its transaction may have written any key */
		finish_key(l, sorted + first, end - first);
	}
	mem_free(sorted);
	wire_put_u8(out, l->extent);
	for (size_t i = 0; i < count; i++) {
		notes[i].write.commands = slice_in(&l->commands, notes[i].commands);
		if (notes[i].is_last) {
			notes[i].write.flags |= WRITE_LACKS_COMMANDS;
			notes[i].write.commands.len = 0;
		}
		if (!notes[i].is_in_doubt || notes[i].needs_value || notes[i].is_last)
			unsent_write_put(out, &notes[i].write);
	}
}

/* ---- the request ---- */

static void read_request(struct listing *l, struct wire *in)
{
	l->bytes_max = wire_varint(in);
	l->granted = BYTES_MIN;
	l->page_bytes = wire_varint(in);
	l->from_order = wire_varint(in);
	l->from_sequence = wire_varint(in);
	while (in->left > 0) {
		struct vector v;
		const unsigned p = wire_u8(in), question = wire_u8(in);
		l->is_asked[p] = question == ASKED;
		l->primary[p].ptr = in->at;
		if (!wire_vector(in, &v))
			return;
		l->primary[p].len = (uint64_t)(in->at - l->primary[p].ptr);
		if (question == ASKED_IF_LATE && replica_owns(l->r, p) &&
		    vector_is_late(replicated_vector(l->r->sh, p), &v))
			l->extent = UNSENT_UNASKED;
	}
}

void unsent_serve(struct replica *r, struct wire *in, struct buf *out)
{
	struct listing l = { .r = r };
	const uint64_t number = wire_varint(in);
	read_request(&l, in);
	if (in->is_bad)
		return;
	const bool has_list = l.extent != UNSENT_UNASKED && !has_reached_vectors(&l);
	if (has_list && r->config.read_wal != NULL &&
	    !r->config.read_wal(r->config.context, read_frame, &l))
		l.extent = UNSENT_PENDING;
	else if (!has_reached_vectors(&l))
		worsen(&l, UNSENT_UNKNOWN);
	if (l.extent == UNSENT_LATEST || l.extent == UNSENT_UNKNOWN)
		note_doubts(&l);
	const size_t begin = worker_message_begin(out, WORKER_UNSENT);
	wire_put_varint(out, number);
	put_notes(&l, out);
	wire_end_section(out, begin);
	buf_free(&l.notes);
	buf_free(&l.names);
	buf_free(&l.commands);
}
