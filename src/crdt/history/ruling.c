/* A ruling lists a partition's unsent writes, each accepted or rejected with its transaction.
 * Gossip makes it from the conflicts that all shards report (mesh/sync/late/case.c).
 *
 * The former primary's state is merged as any other, so the nodes converge whatever the ruling
 * says. The same transaction then *restores* each key that has a rejected write: it stores the
 * value from before the merge as a new write, which has seen the unsent ones and so replaces them
 * on every node. Of a large collection it rewrites only what the merge has changed (revert.c).
 * Accepted pushes are repeated on a restored list. An accepted delivery is taken back if the
 * primary has delivered, claimed or acknowledged that entry itself. A *void* write is one that the
 * merge discards: its transaction is rejected, but its key needs no restore.
 *
 * If the list may lack writes, the merge is tried first and rolled back. That shows the strays
 * (crdt/history.h). If they are to be saved, the merge is refused, the next WORKER_JUDGED reports
 * them with their merged values, and from then on they are restored too.
 *
 * Invariant: a late state is merged only if, in that very transaction, each key that changes is
 * restored or has no conflict.
 */
#include "history/ruling.h"

#include <stdlib.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/notify.h"
#include "bulkhead/store/value.h"
#include "history/commands.h"
#include "history/revert.h"
#include "history/touched.h"
#include "joint.h"
#include "merge/transact.h"
#include "object/key.h"
#include "object/scratch.h"
#include "types/list/crdt/list_object.h"
#include "types/stream/crdt/stream_object.h"
#include "types/stream/store/mutate_stream.h"

enum {
	SIZE_SAMPLES = 8,
	RESTORE_COPIES = 4, /* the kept value, the new one, its delta and its WAL frame */
	LARGE_RESTORE_BYTES = 1 << 20, /* for a smaller one, the merge itself decides */
	STRAY_COPIES = 4, /* the commands here, in the answer, in gossip and in the supervisor */
};
#define STRAY_BYTES_MAX (STATE_BYTES_MAX / 2)

struct ruling {
	unsigned partition, origin;
	uint64_t number; /* of gossip's case */
	enum unsent_extent extent;
	enum stray_rule stray_rule;
	enum stray_finding finding; /* of the last trial */
	struct buf listed, strays;  /* encoded writes; a stray is a rejected one */
	struct buf unreported;      /* the latest strays again, with their commands */
	struct buf index;           /* of both, as struct unsent_write, sorted by key */
};

/* The writes of one key. */
struct group {
	const struct unsent_write *first, *end;
	unsigned flags; /* of any */
};

#define GROUP_EACH(w, g) for (const struct unsent_write *w = (g)->first; w < (g)->end; w++)

void ruling_cancel(struct replica *r, unsigned partition)
{
	struct ruling *ruling = r->rulings[partition];
	if (ruling == NULL)
		return;
	buf_free(&ruling->listed);
	buf_free(&ruling->strays);
	buf_free(&ruling->unreported);
	buf_free(&ruling->index);
	mem_free(ruling);
	r->rulings[partition] = NULL;
}

void ruling_cancel_all(struct replica *r)
{
	for (unsigned p = r->first; p < r->end; p++)
		ruling_cancel(r, p);
}

static void index_writes(struct buf *index, const struct buf *encoded)
{
	struct wire in = wire_of(slice_of_buf(encoded));
	for (struct unsent_write w; unsent_write_next(&in, &w);)
		buf_append(index, &w, sizeof(w));
	if (index->len > 0)
		qsort(index->data, index->len / sizeof(struct unsent_write),
		      sizeof(struct unsent_write), compare_keys_of_writes);
}

/* Begin with an empty group. Returns false after the last. */
static bool next_group(const struct buf *index, struct group *g)
{
	const struct unsent_write *all = (const void *)index->data;
	const size_t count = index->len / sizeof(*all);
	if (count == 0 || g->end == all + count)
		return false;
	g->first = g->end = g->end != NULL ? g->end : all;
	for (g->flags = 0; g->end < all + count && compare_keys_of_writes(g->first, g->end) == 0;
	     g->end++)
		g->flags |= g->end->flags;
	return true;
}

static void index_ruling(struct ruling *ruling)
{
	buf_clear(&ruling->index);
	index_writes(&ruling->index, &ruling->listed);
	index_writes(&ruling->index, &ruling->strays);
}

static struct entry *find(const struct replica *r, const struct unsent_write *w)
{
	const struct key k = key_in_partition(w->partition, w->key);
	return keyspace_find(r->sh, w->db, &k);
}

/* ---- judging ---- */

static bool is_of_queue(const struct unsent_write *w)
{
	return w->type == TYPE_LIST || w->type == TYPE_STREAM;
}

/* An element that is added to a queue changes none that the primary has written. */
static bool adds_to_queue(const struct unsent_write *w)
{
	return is_of_queue(w) && w->action == ACTION_ADD;
}

/* Returns true if the primary may have meant to remove what the write adds, without finding it. */
static bool may_meet_intent(const struct unsent_write *w)
{
	const bool has_members = w->type != WRITE_ANY_TYPE && w->type != TYPE_STRING;
	return w->action != ACTION_REMOVE && !adds_to_queue(w) &&
	       (has_members || w->member == MEMBER_TTL);
}

static struct stream_id id_of_entry(const struct unsent_write *w)
{
	struct wire in = wire_of(w->detail);
	const uint64_t ms = wire_u64(&in);
	return (struct stream_id){ ms, wire_u64(&in) };
}

/* Returns true if the primary has something else in the write's place. A merge that is under way
 * may have brought the entry itself. */
static bool is_taken(const struct replica *r, const struct unsent_write *w, const struct entry *e)
{
	struct stream_entry unused;
	if (w->type != WRITE_ANY_TYPE && w->type != entry_type(e))
		return true;
	return (w->flags & WRITE_APPENDS) && entry_type(e) == TYPE_STREAM &&
	       !r->is_unfinished[w->partition] &&
	       stream_find(stream_of(e), id_of_entry(w), &unused);
}

/* Returns true if the removal of a range may include the member that the write adds. */
static bool may_be_in_range(const struct unsent_write *w, const struct entry *e)
{
	if (w->type != TYPE_STREAM)
		return w->action != ACTION_REMOVE;
	return (w->flags & WRITE_APPENDS) &&
	       (e == NULL || stream_of(e)->length == 0 ||
		stream_id_compare(id_of_entry(w), stream_first_id(stream_of(e))) < 0);
}

/* Returns true if the queue still has an element that the former primary has too, which shows that
 * nobody has removed or replaced it. */
static bool has_lasted(struct replica *r, const struct unsent_write *w, const struct vector *theirs)
{
	const struct key k = key_in_partition(w->partition, w->key);
	const unsigned mark = replica_mark(r);
	struct object o = key_locate(r, w->db, &k, w->type);
	const bool has = w->type == TYPE_LIST ? list_has_seen_end(&o, theirs)
					      : stream_object_has_seen_first(&o, theirs);
	replica_release(r, mark);
	return has;
}

static bool was_removed(const struct replica *r, const struct unsent_write *w, uint64_t member)
{
	return touched_conflicts(r, w, member, ACTION_ADD, true);
}

static struct slice name_of_group(const struct unsent_write *w)
{
	struct wire in = wire_of(w->detail);
	(void)wire_take(&in, sizeof(struct stream_id));
	return wire_take(&in, in.left);
}

/* Returns the group of a WRITE_IN_GROUP, or NULL. */
static struct stream_group *group_of(const struct entry *e, const struct unsent_write *w)
{
	const struct slice name = name_of_group(w);
	if (e == NULL || entry_type(e) != TYPE_STREAM)
		return NULL;
	return stream_group_find(stream_of(e),
				 (struct stream_name){ name.ptr, (uint32_t)name.len });
}

/* Returns true if the entry that the write delivers may have been dropped with another consumer. */
static bool may_be_dropped(const struct replica *r, const struct unsent_write *w,
			   const struct entry *e)
{
	const struct stream_group *g = w->flags & WRITE_DELIVERS ? group_of(e, w) : NULL;
	return g != NULL && stream_id_compare(id_of_entry(w), g->last) <= 0 &&
	       stream_pending_find(g, id_of_entry(w)) == NULL && was_removed(r, w, MEMBER_CONSUMER);
}

/* The write is compared with the record. `e` is of its type, or NULL. */
static bool meets_record(const struct replica *r, const struct unsent_write *w,
			 const struct entry *e)
{
	/* What both have taken is gone, and must not turn up where this transaction has put it. */
	const bool moves = w->flags & WRITE_MOVES, is_absent = e == NULL && !moves;
	const enum write_action action = moves ? ACTION_SET : w->action;
	if (!(w->flags & WRITE_OF_MEMBER))
		return touched_conflicts(r, w, MEMBER_NONE, action, is_absent) ||
		       (action == ACTION_SET &&
			(was_removed(r, w, MEMBER_INTENDED) || was_removed(r, w, MEMBER_ELEMENT)));
	return touched_conflicts(r, w, w->member, action, is_absent) ||
	       touched_conflicts(r, w, MEMBER_NONE, ACTION_ADD, is_absent) ||
	       (may_be_in_range(w, e) && was_removed(r, w, MEMBER_RANGE));
}

/* Returns true if the write may undo or alter one that `theirs` lacks. */
static bool conflicts(struct replica *r, const struct ruling *ruling, const struct unsent_write *w,
		      const struct vector *theirs)
{
	const struct entry *e = find(r, w);
	const bool is_unchanged = e != NULL && vector_covers(theirs, e->stamp);
	if (FAULT_BREAKS("history.conflict"))
		return false;
	if (e == NULL && w->action == ACTION_REMOVE && !(w->flags & WRITE_MOVES))
		return false;
	if (!touched_is_complete(r, w->partition, theirs)) {
		if (is_unchanged)
			return may_meet_intent(w);
		if (!adds_to_queue(w) || (e != NULL && is_taken(r, w, e)))
			return true;
		/* A merge that is under way was judged before it began. */
		return !r->is_unfinished[w->partition] && (e == NULL || !has_lasted(r, w, theirs));
	}
	if (is_unchanged && !was_removed(r, w, MEMBER_INTENDED))
		return false;
	if ((e != NULL && is_taken(r, w, e)) || touched_was_flushed(r, w->partition, w->db))
		return true;
	/* The key may have other writes, which are not listed. */
	if (ruling->extent != UNSENT_ALL && !is_of_queue(w))
		return e != NULL || touched_conflicts(r, w, MEMBER_NONE, ACTION_SET, false) ||
		       was_removed(r, w, MEMBER_INTENDED);
	return meets_record(r, w, e) || may_be_dropped(r, w, e);
}

/* Progress ends with the group's generation, and an acknowledgement removes only the deliveries
 * that it has seen (types/stream/crdt/stream_records.c). */
static bool is_void(struct replica *r, const struct unsent_write *w, const struct vector *theirs)
{
	const struct entry *e = w->flags & WRITE_IN_GROUP ? find(r, w) : NULL;
	if (e == NULL || vector_covers(theirs, e->stamp))
		return false;
	const struct stream_group *g = group_of(e, w);
	/* The group may also be an unsent one. Without a record, its creation conflicts anyway. */
	if (g == NULL)
		return !touched_is_complete(r, w->partition, theirs) ||
		       was_removed(r, w,
				   touched_member(INTENT_GROUP, name_of_group(w),
						  (struct slice){ 0 }));
	const struct key k = key_in_partition(w->partition, w->key);
	const unsigned mark = replica_mark(r);
	struct object o = key_locate(r, w->db, &k, TYPE_STREAM);
	const bool has_seen_group = stream_object_has_seen_group(&o, g, theirs);
	const uint64_t dot = w->flags & WRITE_ACKNOWLEDGES
				     ? stream_object_pending_dot(&o, g, id_of_entry(w))
				     : 0;
	replica_release(r, mark);
	return !has_seen_group || (dot != 0 && !vector_covers(theirs, dot));
}

/* Lists the accepted writes that conflict or are void. */
static void list_conflicts(struct replica *r, const struct ruling *ruling,
			   const struct vector *theirs, struct buf *out)
{
	struct wire in = wire_of(slice_of_buf(&ruling->listed));
	for (struct unsent_write w; unsent_write_next(&in, &w);) {
		if (w.flags & WRITE_IS_REJECTED)
			continue;
		const bool has_conflict = conflicts(r, ruling, &w, theirs);
		if (has_conflict || is_void(r, &w, theirs)) {
			wire_put_varint(out, w.order);
			wire_put_u8(out, !has_conflict);
		}
	}
}

static bool check_writes(struct wire in, unsigned partition)
{
	struct key k;
	for (struct unsent_write w; unsent_write_next(&in, &w);) {
		key_init(&k, w.key.ptr, (uint32_t)w.key.len);
		(void)wire_require(&in, w.partition == partition && k.partition == partition);
	}
	return !in.is_bad;
}

static bool needs_copy(const struct entry *e, const struct group *g)
{
	bool is_replaced = false;
	GROUP_EACH(w, g)
	{
		is_replaced |= w->type == WRITE_ANY_TYPE ? w->action == ACTION_REMOVE
							 : w->type != entry_type(e);
	}
	return is_replaced || !reversal_handles(entry_type(e));
}

/* Gossip learns this before it feeds any partition, so that no transaction is merged in part. */
static bool lacks_room(struct replica *r, struct ruling *ruling)
{
	uint64_t bytes = 0;
	index_ruling(ruling);
	for (struct group g = { 0 }; next_group(&ruling->index, &g);) {
		const struct entry *e = g.flags & WRITE_IS_REJECTED ? find(r, g.first) : NULL;
		if (e != NULL && needs_copy(e, &g))
			bytes += value_bytes(r->sh, e, SIZE_SAMPLES);
	}
	return bytes > LARGE_RESTORE_BYTES && !memory_allows(r->sh, RESTORE_COPIES * bytes);
}

void ruling_serve(struct replica *r, struct wire *in, struct buf *out)
{
	struct vector theirs;
	const uint64_t number = wire_varint(in);
	const unsigned p = wire_u8(in), extent = wire_u8(in), stray_rule = wire_u8(in);
	const unsigned origin = (unsigned)wire_varint(in);
	if (!wire_vector(in, &theirs) || !wire_require(in, replica_owns(r, p)))
		return;
	const struct slice listed = wire_take(in, in->left);
	joint_veto(r->sh->page); /* its states were staged under the former rulings */
	if (r->rulings[p] != NULL && r->rulings[p]->number != number)
		ruling_cancel(r, p);
	if (r->rulings[p] == NULL)
		r->rulings[p] = mem_calloc(1, sizeof(struct ruling));
	struct ruling *ruling = r->rulings[p];
	ruling->partition = p;
	ruling->origin = origin;
	ruling->number = number;
	ruling->extent = extent;
	ruling->stray_rule = stray_rule;
	buf_clear(&ruling->listed);
	if (check_writes(wire_of(listed), p))
		buf_append(&ruling->listed, listed.ptr, listed.len);
	else
		ruling->extent = UNSENT_UNKNOWN; /* the peer's fault, so not a malformed request */
	const size_t begin = worker_message_begin(out, WORKER_JUDGED);
	wire_put_varint(out, number);
	wire_put_u8(out, p);
	wire_put_u8(out, ruling->finding);
	wire_put_u8(out, lacks_room(r, ruling));
	const size_t section = wire_begin_section(out);
	/* A merged write would seem to conflict with itself. */
	if (!vector_includes(replicated_vector(r->sh, p), &theirs))
		list_conflicts(r, ruling, &theirs, out);
	wire_end_section(out, section);
	buf_append(out, ruling->unreported.data, ruling->unreported.len);
	buf_free(&ruling->unreported);
	wire_end_section(out, begin);
}

/* ---- strays ---- */

uint64_t ruling_unreported_bytes(const struct replica *r, unsigned partition)
{
	return r->rulings[partition] != NULL ? r->rulings[partition]->unreported.len : 0;
}

bool ruling_has_room_for_strays(struct replica *r, uint64_t bytes)
{
	return bytes <= STRAY_BYTES_MAX && memory_allows_heap(r->sh, STRAY_COPIES * bytes);
}

struct merging {
	struct effect_sink sink; /* of a trial */
	struct ruling *ruling;
	const struct vector *theirs;
	enum refusal (*merge)(struct replica *r, void *arg);
	void *arg;
	bool has_loser;     /* a write has met a concurrent one, and may have changed nothing */
	bool is_tried;      /* the trial has run to its end */
	size_t conflicts;   /* the length of the replica's before it */
	struct buf changed; /* keys, as encoded writes */
	struct buf suspects, summaries; /* those that may be strays; their merged values */
	struct buf strays, owners;
	struct reversal reversal;
};

/* Returns true if the file will have all that the merge does to the key, or needs nothing. */
static bool explains(const struct group *g)
{
	bool lacks_commands = false;
	GROUP_EACH(w, g)
	{
		if (w->sequence == UINT64_MAX)
			return true; /* a known stray */
		lacks_commands |=
			(w->flags & WRITE_IS_REJECTED) && (w->flags & WRITE_LACKS_COMMANDS);
	}
	return !lacks_commands;
}

static bool explains_all(const struct replica *r, const struct ruling *ruling,
			 const struct vector *theirs)
{
	const struct vector *ours = replicated_vector(r->sh, ruling->partition);
	for (const struct span *s = theirs->span; s < theirs->span + theirs->count; s++) {
		if (stamp_node(s->last) != ruling->origin && !vector_covers_span(ours, s))
			return false;
	}
	for (struct group g = { 0 }; next_group(&ruling->index, &g);) {
		if (!explains(&g))
			return false;
	}
	return ruling->extent == UNSENT_ALL;
}

static void put_stray(struct buf *out, unsigned partition, unsigned db, struct slice key)
{
	unsent_write_put(out, &(struct unsent_write){ .sequence = UINT64_MAX,
						      .partition = partition,
						      .db = db,
						      .flags = WRITE_IS_REJECTED,
						      .key = key });
}

static void note_change(struct effect_sink *sink, const struct effect *e)
{
	struct merging *m = (struct merging *)(void *)sink;
	if (!effect_is_hidden(e) && e->kind != EFFECT_PARTITION_ADOPT)
		put_stray(&m->changed, e->partition, e->db, (struct slice){ e->key, e->key_len });
}

/* The adoption of a copy has no effect for each key, so any may change. */
static void note_staged(struct replica *r, struct merging *m)
{
	const unsigned p = m->ruling->partition, mark = replica_mark(r);
	for (unsigned db = 0; db < BH_MEMBER_DBS && replicated_has_staged(r->sh, p); db++) {
		struct buf *names = replica_buffer(r);
		key_list(r->sh, db, p, names);
		key_list(r->sh, STAGED_DB + db, p, names);
		for (struct wire in = wire_of(slice_of_buf(names)); in.left > 0;)
			put_stray(&m->changed, p, db, wire_bytes(&in));
		replica_release(r, mark);
	}
}

static void list_suspects(struct replica *r, struct merging *m)
{
	struct buf *index = replica_buffer(r);
	struct group known = { 0 };
	bool has_known = next_group(&m->ruling->index, &known);
	index_writes(index, &m->changed);
	for (struct group g = { 0 }; next_group(index, &g);) {
		while (has_known && compare_keys_of_writes(known.first, g.first) < 0)
			has_known = next_group(&m->ruling->index, &known);
		if (!has_known || compare_keys_of_writes(known.first, g.first) != 0 ||
		    !explains(&known))
			unsent_write_put(&m->suspects, g.first);
	}
}

struct summary {
	uint8_t type, digest[KEYSPACE_DIGEST_BYTES];
};

static struct summary summary_of(const struct entry *e)
{
	struct summary s = { .type = e != NULL ? (uint8_t)entry_type(e) : WRITE_ANY_TYPE };
	if (e != NULL)
		keyspace_digest_entry(e, s.digest);
	return s;
}

/* This and the next function always refuse, for the rollback. */
static enum refusal try_for_digests(struct replica *r, void *arg)
{
	struct merging *m = arg;
	note_staged(r, m);
	const enum refusal refusal = m->merge(r, m->arg);
	if (refusal != REFUSAL_NONE)
		return refusal;
	m->has_loser = r->conflicts.len > m->conflicts;
	list_suspects(r, m);
	struct wire in = wire_of(slice_of_buf(&m->suspects));
	for (struct unsent_write w; unsent_write_next(&in, &w);) {
		const struct summary merged = summary_of(find(r, &w));
		buf_append(&m->summaries, &merged, sizeof(merged));
	}
	m->is_tried = true;
	return REFUSAL_GAP;
}

static enum refusal try_for_commands(struct replica *r, void *arg)
{
	struct merging *m = arg;
	struct buf *out = &m->ruling->unreported;
	const enum refusal refusal = m->merge(r, m->arg);
	if (refusal != REFUSAL_NONE)
		return refusal;
	struct buf *commands = replica_buffer(r);
	struct wire in = wire_of(slice_of_buf(&m->strays));
	for (struct unsent_write w; unsent_write_next(&in, &w); buf_clear(commands)) {
		const struct entry *e = find(r, &w);
		const uint64_t bytes =
			out->len + (e != NULL ? value_bytes(r->sh, e, SIZE_SAMPLES) : 0);
		if (bytes > STRAY_BYTES_MAX)
			return REFUSAL_TOO_LARGE;
		if (!memory_allows_heap(r->sh, STRAY_COPIES * bytes))
			return REFUSAL_MEMORY;
		commands_of_value(w.key, e, commands);
		w.commands = slice_of_buf(commands);
		unsent_write_put(out, &w);
	}
	m->is_tried = true;
	return REFUSAL_GAP;
}

static enum refusal try(struct replica *r, struct merging *m,
			enum refusal (*fn)(struct replica *r, void *arg))
{
	struct shardpage *page = r->sh->page;
	struct effect_sink *const sink = r->sh->sink;
	const uint64_t changes = page->changes, rollbacks = page->stats.rollbacks,
		       merged = page->replica.states_merged;
	const bool is_nested = r->sh->tx.is_open;
	const struct tx_savepoint before = is_nested ? tx_save(r->sh) : (struct tx_savepoint){ 0 };
	m->is_tried = false;
	m->conflicts = r->conflicts.len;
	r->sh->sink = &m->sink;
	const enum refusal refusal = replica_transact(r, fn, m);
	if (is_nested)
		tx_rollback_to(r->sh, &before);
	r->conflicts.len = m->conflicts;
	r->sh->sink = sink;
	page->changes = changes;
	page->stats.rollbacks = rollbacks;
	page->replica.states_merged = merged;
	return m->is_tried ? REFUSAL_NONE : refusal;
}

/* Lists the suspects whose value the merge changes. */
static enum stray_finding list_strays(struct replica *r, struct merging *m,
				      const struct vector *theirs)
{
	const struct summary *merged = (const void *)m->summaries.data;
	struct wire in = wire_of(slice_of_buf(&m->suspects));
	bool has_conflict = m->has_loser;
	for (struct unsent_write w; unsent_write_next(&in, &w); merged++) {
		const struct summary now = summary_of(find(r, &w));
		if (memcmp(&now, merged, sizeof(now)) == 0)
			continue;
		unsent_write_put(&m->strays, &w);
		w.type = merged->type;
		w.action = is_of_queue(&w) ? ACTION_ADD : ACTION_SET;
		has_conflict |= conflicts(r, m->ruling, &w, theirs);
	}
	if (has_conflict)
		return FOUND_CONFLICT;
	return m->strays.len > 0 ? FOUND_HARMLESS_STRAYS : FOUND_NO_STRAY;
}

/* Returns REFUSAL_GAP if gossip has to hear of the result first. */
static enum refusal find_strays(struct replica *r, struct merging *m, const struct vector *theirs)
{
	struct ruling *ruling = m->ruling;
	enum refusal refusal = try(r, m, try_for_digests);
	if (refusal != REFUSAL_NONE)
		return refusal;
	ruling->finding = list_strays(r, m, theirs);
	if (ruling->stray_rule == STRAYS_SURVEY ||
	    (ruling->stray_rule == STRAYS_ACCEPT && ruling->finding == FOUND_CONFLICT))
		return REFUSAL_GAP;
	if (ruling->stray_rule == STRAYS_ACCEPT || m->strays.len == 0)
		return REFUSAL_NONE;
	refusal = try(r, m, try_for_commands);
	if (refusal != REFUSAL_NONE) {
		buf_free(&m->ruling->unreported);
		return refusal;
	}
	buf_append(&m->ruling->strays, m->strays.data, m->strays.len);
	return REFUSAL_GAP;
}

/* ---- restoring ---- */

/* Returns the name under which the value is kept during the merge. It lies in a replica buffer. */
static struct key kept_name(struct replica *r, const struct unsent_write *w)
{
	const struct key k = key_in_partition(w->partition, w->key);
	const struct object o = key_object(r, w->db, &k, TYPE_STRING);
	return object_derive_key(&o, 1, replica_buffer(r)); /* no write has this dot */
}

/* The copy is gone before the commit, so neither it nor its removal is logged. */
static const struct entry *keep(struct replica *r, const struct unsent_write *w)
{
	struct shard *sh = r->sh;
	struct effect_sink *const sink = sh->sink;
	const struct entry *e = find(r, w);
	const unsigned mark = replica_mark(r);
	const struct key name = kept_name(r, w);
	sh->sink = NULL;
	if (e != NULL)
		e = mut_value_copy(sh, e, hidden_db(w->db, HIDDEN_DERIVED), &name, NULL);
	sh->sink = sink;
	replica_release(r, mark);
	return e;
}

/* An adoption has detached the copy with its table, which stays readable until the commit. */
static void discard_kept(struct replica *r, const struct unsent_write *w)
{
	struct shard *sh = r->sh;
	struct effect_sink *const sink = sh->sink;
	const struct key name = kept_name(r, w);
	const unsigned db = hidden_db(w->db, HIDDEN_DERIVED);
	struct entry *e = keyspace_find(sh, db, &name);
	sh->sink = NULL;
	if (e != NULL)
		mut_key_remove(sh, db, &name, e, REMOVE_DELETED);
	sh->sink = sink;
}

/* What follows the merge: a key to restore, or with an empty group a delivery to take back. */
struct amendment {
	struct group group;
	const struct key_changes *changes; /* or NULL: it is restored from the next */
	const struct entry *kept;
	/* Of a delivery: the primary's own, with its consumer's name in `merging.owners`. */
	struct pending_entry {
		bool exists;
		size_t owner_at, owner_len;
		uint64_t time_ms, count;
	} pending;
	bool was_absent; /* the stream's entry, so that the merge may bring it undelivered */
};

static void replace_by_kept(struct replica *r, const struct unsent_write *w,
			    const struct entry *kept)
{
	const struct key k = key_in_partition(w->partition, w->key);
	struct entry *merged = find(r, w);
	if (merged != NULL)
		mut_key_remove(r->sh, w->db, &k, merged, REMOVE_DELETED);
	if (kept != NULL)
		(void)mut_value_copy(r->sh, kept, w->db, &k, NULL);
}

static void restore(struct replica *r, const struct amendment *a)
{
	const struct group *g = &a->group;
	struct shard *sh = r->sh;
	const unsigned db = g->first->db, mark = replica_mark(r);
	const struct key k = key_in_partition(g->first->partition, g->first->key);
	const uint64_t fixed_stamp = sh->tx.fixed_stamp;
	struct buf *dots = replica_buffer(r), *pushed = replica_buffer(r);
	GROUP_EACH(w, g)
	{
		struct wire detail = wire_of(w->detail);
		if ((w->flags & (WRITE_PUSHES | WRITE_IS_REJECTED)) == WRITE_PUSHES)
			wire_put_u64(dots, wire_u64(&detail));
	}
	struct object list = key_locate(r, db, &k, TYPE_LIST);
	list_select_elements(&list, dots, pushed);
	sh->tx.fixed_stamp = 0;
	if (a->changes != NULL)
		key_changes_revert(r, a->changes);
	else
		replace_by_kept(r, g->first, a->kept);
	list_push_selected(&list, slice_of_buf(pushed));
	sh->tx.fixed_stamp = fixed_stamp;
	discard_kept(r, g->first);
	replica_release(r, mark);
}

/* Returns true if the primary has delivered or claimed the pending entry since the failover, and
 * the unsent delivery may be later by the clocks. */
static bool may_lose_owner(struct replica *r, const struct unsent_write *w,
			   const struct stream_group *g, const struct vector *theirs)
{
	const struct key k = key_in_partition(w->partition, w->key);
	const unsigned mark = replica_mark(r);
	struct object o = key_locate(r, w->db, &k, TYPE_STREAM);
	const uint64_t dot = stream_object_pending_dot(&o, g, id_of_entry(w));
	bool has_later = false;
	replica_release(r, mark);
	for (uint64_t i = 0; i < theirs->count; i++)
		has_later |= theirs->span[i].last > dot;
	return dot != 0 && has_later && !vector_covers(theirs, dot);
}

/* Returns true if the merge may have to be amended for the delivery, and then completes *a. The
 * entries from `appended` on are unsent ones. */
static bool plan_delivery(struct replica *r, struct merging *m, struct stream_id appended,
			  struct amendment *a)
{
	const struct unsent_write *w = a->group.first;
	const struct entry *e = find(r, w);
	struct stream_entry unused;
	const struct stream_id id = id_of_entry(w);
	const struct stream_group *g = group_of(e, w);
	if (g == NULL)
		return false;
	const struct stream_pending *p = stream_pending_find(g, id);
	if (p == NULL && touched_was_acknowledged(r, w))
		return true;
	if (p == NULL) {
		a->was_absent = !stream_find(stream_of(e), id, &unused);
		return stream_id_compare(id, g->last) <= 0 &&
		       (!a->was_absent || stream_id_compare(id, appended) < 0);
	}
	if (!may_lose_owner(r, w, g, m->theirs))
		return false;
	a->pending = (struct pending_entry){ true, m->owners.len, p->consumer->name_len, p->time_ms,
					     p->count };
	buf_append(&m->owners, p->consumer->name, p->consumer->name_len);
	return true;
}

static void take_back_delivery(struct replica *r, const struct merging *m,
			       const struct amendment *a)
{
	const struct unsent_write *w = a->group.first;
	const struct key k = key_in_partition(w->partition, w->key);
	const uint64_t fixed_stamp = r->sh->tx.fixed_stamp;
	struct entry *e = find(r, w);
	struct stream_entry unused;
	struct stream_edit ed;
	const struct stream_id id = id_of_entry(w);
	struct stream_group *g = group_of(e, w);
	if (g == NULL || (a->was_absent && stream_find(stream_of(e), id, &unused)))
		return;
	r->sh->tx.fixed_stamp = 0;
	mut_stream_open(&ed, r->sh, w->db, &k, e);
	if (a->pending.exists) {
		const struct stream_name owner = { slice_of_buf(&m->owners).ptr +
							   a->pending.owner_at,
						   (uint32_t)a->pending.owner_len };
		struct stream_consumer *c = stream_consumer_find(g, owner);
		if (c == NULL)
			c = mut_consumer_set(&ed, g, owner, (int64_t)a->pending.time_ms,
					     (int64_t)a->pending.time_ms);
		mut_pending_set(&ed, g, c, id, a->pending.time_ms, a->pending.count);
	} else {
		(void)mut_pending_remove(&ed, g, id);
	}
	r->sh->tx.fixed_stamp = fixed_stamp;
}

static struct stream_id first_appended(const struct group *g)
{
	struct stream_id first = STREAM_ID_MAX;
	GROUP_EACH(w, g)
	{
		if ((w->flags & WRITE_APPENDS) && stream_id_compare(id_of_entry(w), first) < 0)
			first = id_of_entry(w);
	}
	return first;
}

static void list_amendments(struct replica *r, struct merging *m, struct buf *out)
{
	for (struct group g = { 0 }; next_group(&m->ruling->index, &g);) {
		if (g.flags & WRITE_IS_REJECTED) {
			buf_append(out, &(struct amendment){ .group = g },
				   sizeof(struct amendment));
			continue;
		}
		const struct stream_id appended = first_appended(&g);
		GROUP_EACH(w, &g)
		{
			struct amendment a = { .group = { w, w, 0 } };
			if ((w->flags & WRITE_DELIVERS) && plan_delivery(r, m, appended, &a))
				buf_append(out, &a, sizeof(a));
		}
	}
}

static bool is_restore(const struct amendment *a)
{
	return a->group.first < a->group.end;
}

static enum refusal merge_and_follow(struct replica *r, struct merging *m)
{
	reversal_begin(&m->reversal);
	const enum refusal refusal = m->merge(r, m->arg);
	reversal_end(&m->reversal);
	return refusal == REFUSAL_NONE && m->reversal.has_failed ? REFUSAL_GAP : refusal;
}

static enum refusal try_for_changes(struct replica *r, void *arg)
{
	struct merging *m = arg;
	const enum refusal refusal = merge_and_follow(r, m);
	m->is_tried = refusal == REFUSAL_NONE;
	return m->is_tried ? REFUSAL_GAP : refusal;
}

/* The adoption of a copy has no effect for each key, so it cannot be followed. */
static enum refusal find_changes(struct replica *r, struct merging *m)
{
	if (replicated_has_staged(r->sh, m->ruling->partition))
		return REFUSAL_NONE;
	for (struct group g = { 0 }; next_group(&m->ruling->index, &g);) {
		if (g.flags & WRITE_IS_REJECTED)
			reversal_consider(&m->reversal, r, g.first);
	}
	return m->reversal.keys.len > 0 ? try(r, m, try_for_changes) : REFUSAL_NONE;
}

/* Decides how the key is restored, and returns the bytes that this writes. */
static uint64_t plan_restore(const struct replica *r, const struct merging *m, struct amendment *a)
{
	const struct entry *e = find(r, a->group.first);
	a->changes = reversal_find(&m->reversal, a->group.first);
	if (a->changes != NULL)
		return key_changes_bytes(a->changes);
	return e != NULL ? value_bytes(r->sh, e, SIZE_SAMPLES) : 0;
}

static enum refusal merge_and_amend(struct replica *r, void *arg)
{
	struct merging *m = arg;
	struct buf *list = replica_buffer(r);
	list_amendments(r, m, list);
	reversal_prepare(&m->reversal);
	struct amendment *all = (void *)list->data;
	const size_t count = list->len / sizeof(*all), events = notify_mark(r->sh);
	uint64_t bytes = 0;
	for (size_t i = 0; i < count; i++)
		bytes += is_restore(&all[i]) ? plan_restore(r, m, &all[i]) : 0;
	if (bytes > 0 && !memory_allows(r->sh, RESTORE_COPIES * bytes))
		return REFUSAL_MEMORY;
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	for (size_t i = 0; i < count; i++) {
		if (is_restore(&all[i]) && all[i].changes == NULL)
			all[i].kept = keep(r, all[i].group.first);
	}
	const enum refusal refusal = merge_and_follow(r, m);
	for (size_t i = 0; i < count && refusal == REFUSAL_NONE; i++) {
		if (is_restore(&all[i]))
			restore(r, &all[i]);
		else
			take_back_delivery(r, m, &all[i]);
	}
	if (count > 0)
		notify_drop(r->sh, events); /* they would tell of rejected writes */
	return refusal;
}

/* ---- merging ---- */

/* Sets *ret to the ruling that the merge must follow, or to NULL for an ordinary merge. */
static enum refusal admit(struct replica *r, unsigned partition, const struct vector *theirs,
			  struct ruling **ret)
{
	const struct vector *ours = replicated_vector(r->sh, partition);
	const bool has_history = (r->poll_flags & POLL_HAS_ONE_WRITER) && !r->config.is_strong;
	struct ruling *ruling = r->rulings[partition];
	struct buf found = { 0 };
	*ret = NULL;
	if (has_history && vector_is_late(ours, theirs))
		return REFUSAL_GAP;
	if (!forward_is_due(r, partition, theirs)) {
		touched_lose_track(r, partition);
		return REFUSAL_NONE;
	}
	if (ruling == NULL || ruling->unreported.len > 0)
		return REFUSAL_GAP;
	if (ruling->extent == UNSENT_TRUSTED)
		return REFUSAL_NONE;
	list_conflicts(r, ruling, theirs, &found);
	const bool has_conflict = found.len > 0;
	buf_free(&found);
	index_ruling(ruling);
	*ret = ruling;
	return has_conflict ? REFUSAL_GAP : REFUSAL_NONE;
}

enum refusal ruling_transact(struct replica *r, struct state_merge merge)
{
	const unsigned partition = merge.partition;
	const struct vector *theirs = merge.theirs;
	struct merging m = {
		.sink = { note_change }, .theirs = theirs, .merge = merge.run, .arg = merge.arg
	};
	struct effect_sink *const sink = r->sh->sink;
	enum refusal refusal = admit(r, partition, theirs, &m.ruling);
	if (refusal != REFUSAL_NONE)
		return refusal;
	if (m.ruling == NULL)
		return replica_transact(r, forward_run, &merge);
	merge.run = merge_and_amend;
	merge.arg = &m;
	if (!explains_all(r, m.ruling, theirs))
		refusal = find_strays(r, &m, theirs);
	if (refusal == REFUSAL_NONE)
		refusal = find_changes(r, &m);
	if (refusal == REFUSAL_NONE)
		refusal = replica_transact(r, forward_run, &merge);
	reversal_end(&m.reversal);
	r->sh->sink = sink; /* a shortage may have ended keep() */
	if (refusal == REFUSAL_NONE && !r->sh->tx.is_open)
		ruling_cancel(r, partition);
	buf_free(&m.changed);
	buf_free(&m.suspects);
	buf_free(&m.summaries);
	buf_free(&m.strays);
	buf_free(&m.owners);
	reversal_free(&m.reversal);
	return refusal;
}

/* A merge in place cannot wait for the other parts of a transaction, nor they for it. */
static bool has_parts(const struct ruling *ruling)
{
	unsigned flags = 0;
	for (struct group g = { 0 }; next_group(&ruling->index, &g);)
		flags |= g.flags;
	return (flags & WRITE_IS_PART) != 0;
}

enum refusal ruling_check_in_place(struct replica *r, unsigned partition,
				   const struct vector *theirs)
{
	struct merging m = { .theirs = theirs };
	struct buf amendments = { 0 };
	const enum refusal refusal = admit(r, partition, theirs, &m.ruling);
	if (refusal != REFUSAL_NONE || m.ruling == NULL)
		return refusal;
	list_amendments(r, &m, &amendments);
	const bool is_plain =
		amendments.len == 0 && !has_parts(m.ruling) && explains_all(r, m.ruling, theirs);
	buf_free(&amendments);
	buf_free(&m.owners);
	return is_plain ? REFUSAL_NONE : REFUSAL_MEMORY;
}
