/* A former primary may have writes that its successor lacks, and so may a replica that it reached.
 * Such a node has *diverged* (crdt/term.h). The writes cannot be merged, since nobody knows why the
 * application made them. The node finds that out from the vectors, and the primary takes no part:
 *
 *   1. It closes those partitions to readers, takes and acknowledges nothing in them, and does not
 *      lead.
 *   2. It has its WAL synced and linked into a directory.
 *   3. Repair fetches the primary's copy of each partition, which replaces it (sync/copy.c).
 *   4. Its vectors have shrunk, so it reconnects, like any node that has lost writes.
 *
 * All copies go through the redo file, so the node never shows partitions of
 * two histories (sync/prefix/).
 *
 * Invariant: a partition is replaced only by a peer's copy for which `saved` has the digest. So
 * every write that leaves the data is in a durable file.
 */
#include "sync/diverged/diverged.h"

#include <inttypes.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/mesh/unsent.h"
#include "membership/membership.h"
#include "sync/sync.h"
#include "transport/transport.h"
#include "util/util.h"

/* A delta without operations may be on its way to the primary, which still takes it. */
enum { SETTLE_US = TICK_US };

/* ---- whose history counts ---- */

static bool has_same_record(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return reach_hears(m, l) && l->report.has_arrived && l->primary.has_arrived &&
	       l->primary.rank[p] == leadership_rank(&m->members.table.primary[p]);
}

/* Returns the peer whose history this node follows, or NULL. That is the primary, even if a peer
 * has a higher term: after a split with two primaries, the one that stays raises its term only when
 * it meets the other. If no primary is heard, it is a peer with the highest term. */
static const struct peer_link *find_history(const struct mesh *m, unsigned p)
{
	const struct peer_link *best = NULL;
	if (partset_has(&m->primary.stance.writing, p) || partset_has(&m->primary.active, p))
		return NULL;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (!has_same_record(m, l, p))
			continue;
		if (partset_has(&l->primary.stance.writing, p))
			return l->peer->node_id == m->members.table.primary[p].node_id ? l : NULL;
		if (best == NULL ||
		    vector_term(peer_latest(l, p)) > vector_term(peer_latest(best, p)))
			best = l;
	}
	return best;
}

/* Returns that peer if this node has diverged from it. */
static const struct peer_link *find_source(const struct mesh *m, unsigned p)
{
	const struct peer_link *l = find_history(m, p);
	return l != NULL && terms_has_diverged(m, l, p) ? l : NULL;
}

/* Names the writes of `own` that the history lacks, by where each span ends on both sides. It does
 * not change as the primary writes, nor with a successor that has the same of them. Never 0. */
static uint64_t digest_unsent(const struct vector *own, const struct vector *history)
{
	uint64_t digest = 0;
	for (const struct span *s = own->span; s < own->span + own->count; s++) {
		if (vector_covers_span(history, s))
			continue;
		uint64_t words[] = { digest, s->first_ms, s->last, 0 };
		for (const struct span *t = history->span; t < history->span + history->count; t++)
			words[3] += span_covers(s, t->last) ? t->last : 0;
		digest = hash_xxh3(words, sizeof(words));
	}
	return digest | 1;
}

static uint64_t digest_for(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return digest_unsent(stored_get(&m->partition[p].fed), peer_latest(l, p));
}

bool divergence_is_source(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return divergence_has(&m->divergence, p) && find_source(m, p) == l &&
	       (m->divergence.saved[p] == digest_for(m, l, p) || FAULT_BREAKS("diverged.save"));
}

bool divergence_awaits_copy(const struct mesh *m)
{
	PARTSET_EACH (p, &m->divergence.partitions) {
		if (find_source(m, p) != NULL)
			return true;
	}
	return false;
}

/* ---- finding it out ---- */

/* Without a peer that has the history, a partition stays as it was last found, unless this node has
 * come to lead it. Its writes are then the history. */
static bool has_diverged(const struct mesh *m, unsigned p)
{
	const struct peer_link *l = find_history(m, p);
	if (!terms_apply(m) || partset_has(&m->primary.active, p))
		return false;
	return l != NULL ? terms_has_diverged(m, l, p) : divergence_has(&m->divergence, p);
}

static void review(struct mesh *m, struct divergence *d)
{
	struct partset candidates = d->partitions, found = { 0 };
	partset_join(&candidates, &m->ownership.frozen);
	for (unsigned i = 0; i < m->links && terms_apply(m); i++)
		partset_join(&candidates, &m->link[i]->report.behind);
	PARTSET_EACH (p, &candidates) {
		if (has_diverged(m, p))
			partset_add(&found, p);
	}
	if (!partset_includes(&d->partitions, &found))
		d->grown_us = m->now.mono_us;
	if (!partset_includes(&found, &d->partitions))
		m->releasable = partset_all();
	d->partitions = found;
}

/* ---- saving ---- */

/* The unsent writes of a sole primary go all together, or a part of a transaction would stay. But
 * the successor may have marked its term in only some partitions so far. */
static bool may_find_more(const struct mesh *m)
{
	const struct peer_link *l = find_source(m, partset_next(&m->divergence.partitions, 0));
	for (unsigned p = 0; p < BH_PARTITIONS && l != NULL && has_sole_primary(m); p++) {
		const struct vector *fed = stored_get(&m->partition[p].fed);
		if (!divergence_has(&m->divergence, p) && partset_has(&l->ownership.wants, p) &&
		    vector_term(peer_latest(l, p)) <= vector_term(fed) &&
		    !vector_includes(peer_latest(l, p), fed) &&
		    (vector_is_plain(fed) || elapsed_us(m, m->divergence.grown_us) < STALL_US))
			return true;
	}
	return false;
}

/* Returns false while the workers may have writes that they have not reported. A partition that is
 * half replaced has none, although its vector has gone. */
static bool is_reported(const struct mesh *m, const struct partset *partitions)
{
	PARTSET_EACH (p, partitions) {
		const struct mesh_partition *part = &m->partition[p];
		if (!stored_includes(&part->applied, &part->fed) &&
		    !partset_has(&m->spool.unfinished, p))
			return false;
	}
	return true;
}

/* Appends an entry for each partition whose unsent writes are not saved yet. */
static void put_diverged(const struct mesh *m, struct buf *entries, uint64_t *term)
{
	const struct divergence *d = &m->divergence;
	struct buf history = { 0 };
	if (partset_is_empty(&d->partitions) || elapsed_us(m, d->grown_us) < SETTLE_US ||
	    may_find_more(m) || !is_reported(m, &d->partitions) || FAULT_BREAKS("diverged.save"))
		return;
	PARTSET_EACH (p, &d->partitions) {
		const struct peer_link *l = find_source(m, p);
		if (l == NULL || d->saved[p] == digest_for(m, l, p))
			continue;
		buf_clear(&history);
		wire_put_vector(&history, peer_latest(l, p));
		unsent_entry_put(entries, &(struct unsent_entry){ p, digest_for(m, l, p),
								  slice_of_buf(&history) });
		*term = num_max(*term, vector_term(peer_latest(l, p)));
	}
	buf_free(&history);
}

static void put_blindly_merged(const struct mesh *m, struct buf *entries, uint64_t *term)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (!unawaited_must_save(m, p))
			continue;
		unsent_entry_put(entries, &(struct unsent_entry){ .partition = p });
		*term = num_max(*term, vector_term(stored_get(&m->partition[p].fed)));
	}
}

/* Each worker also begins a new WAL file. The driver can link only files that take no more frames,
 * and has to copy the open one. */
static void request_save(struct mesh *m, struct unsent_save *s, uint64_t term, struct slice entries)
{
	BH_ASSERT(s->stage == SAVE_IDLE && s->request.len == 0);
	s->stage = SAVE_SYNCING;
	s->number++;
	wire_put_varint(&s->request, term_epoch(term));
	buf_append(&s->request, entries.ptr, entries.len);
	for (unsigned i = 0; i < m->self.shards; i++) {
		BH_ASSERT(m->channel[i].is_ready);
		s->lsn[i] = m->channel[i].vectors_lsn;
		channel_put(&m->channel[i], WORKER_CLOSE_WAL, (struct slice){ 0 });
	}
}

/* The driver sees a request only after every shard's WAL is durable up to its writes. */
static void await_wals(const struct mesh *m, struct unsent_save *s)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (channel_durable_lsn(&m->channel[i]) < s->lsn[i])
			return;
	}
	s->stage = SAVE_LINKING;
}

void divergence_end_save(struct divergence *d)
{
	d->save.stage = SAVE_IDLE;
	buf_free(&d->save.request);
}

static void begin_saving(struct mesh *m, struct divergence *d)
{
	struct buf entries = { 0 };
	uint64_t term = 0;
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (!m->channel[i].is_ready)
			return;
	}
	put_diverged(m, &entries, &term);
	if (entries.len > 0)
		events_log(m, false,
			   "this node has diverged from the primary of epoch %" PRIu64 " in %u "
			   "partitions: it saves its own writes, and takes the primary's copy",
			   term_epoch(term), partset_count(&d->partitions));
	if (d->must_save_all)
		put_blindly_merged(m, &entries, &term);
	d->must_save_all = false;
	if (entries.len == 0)
		return;
	request_save(m, &d->save, term, slice_of_buf(&entries));
	buf_free(&entries);
}

uint64_t mesh_unsent_request(const struct mesh *m, struct slice *ret)
{
	const struct unsent_save *s = &m->divergence.save;
	*ret = slice_of_buf(&s->request);
	return s->stage == SAVE_LINKING ? s->number : 0;
}

void mesh_unsent_saved(struct mesh *m, uint64_t number)
{
	struct divergence *d = &m->divergence;
	if (d->save.stage != SAVE_LINKING || number != d->save.number)
		return;
	struct wire in = wire_of(slice_of_buf(&d->save.request));
	(void)wire_varint(&in);
	for (struct unsent_entry e; unsent_entry_next(&in, &e);) {
		if (e.digest != 0)
			d->saved[e.partition] = e.digest;
		else
			unawaited_note_saved(m, e.partition);
	}
	BH_ASSERT(!in.is_bad);
	divergence_end_save(d);
	m->is_repair_due = true;
}

/* ---- the replacement ---- */

/* Only the vectors tell of it, because an earlier gossip process may have begun it. */
void divergence_note_vector(struct mesh *m, unsigned p, const struct vector *v)
{
	struct divergence *d = &m->divergence;
	struct mesh_partition *part = &m->partition[p];
	const bool was_fed = !vector_has_diverged(stored_get(&part->fed), v); /* by the redo file */
	if (!(terms_apply(m) || d->saved[p] != 0) || partset_has(&m->primary.active, p) ||
	    (was_fed && !vector_has_diverged(stored_get(&part->applied), v)))
		return;
	partset_remove(&d->partitions, p);
	if (!was_fed)
		stored_free(&part->fed);
	part->own_last = 0;
	partset_remove(&m->written, p);
	if (part->repair.replaces)
		repair_cancel(m, p);
	PARTSET_EACH (other, &m->paused) /* the old data may have kept its copy out */
		repair_retry_now(m, other);
	d->has_replaced = true;
	d->replaced_shard = part->channel->shard;
}

bool divergence_tick(struct mesh *m)
{
	struct divergence *d = &m->divergence;
	review(m, d);
	if (d->save.stage == SAVE_SYNCING)
		await_wals(m, &d->save);
	else if (d->save.stage == SAVE_IDLE)
		begin_saving(m, d);
	const struct partset led = partset_common(d->partitions, &m->primary.active);
	BH_ASSERT(partset_is_empty(&led));
	BH_ASSERT((d->save.stage == SAVE_IDLE) == (d->save.request.len == 0));
	if (!d->has_replaced || divergence_awaits_copy(m))
		return false;
	d->has_replaced = false;
	return true;
}
