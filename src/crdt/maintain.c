/* A replica's background work: merging epochs, folding metadata and removing garbage.
 *
 * Garbage is found the way expired keys are: by samples, which go on while more than a tenth of
 * them is garbage. A sample visits many tables even if they are empty, so one that finds nothing to
 * do is followed by a pause. Removing garbage and merging epochs are writes, so a partition that
 * has a primary leaves both to it.
 *
 * Invariant: convergence never depends on removing garbage. It does depend on the samples' finding
 * unordered ranges (types/string/crdt/patch.h).
 */
#include <sys/param.h>

#include "bulkhead/crdt/term.h"
#include "bulkhead/store/gate.h"
#include "copy/copy.h"
#include "diff/diff.h"
#include "crdt-local.h"
#include "merge/merge.h"
#include "object/walk.h"
#include "plain/plain.h"
#include "types/string/crdt/patch.h"

enum {
	SAMPLE = 64,
	GARBAGE_SHARE = 10,
	PAUSE_MIN_MS = 50,
	PAUSE_MAX_MS = 800,
	/* Every lost disk adds a span, and so does every restart while a peer stays away. Past the
	 * first number the newer ones are merged, once the peers that are there have had time to
	 * return lost writes. */
	OWN_SPANS_MAX = 16,
	OWN_SPANS_KEPT = 8,
	FORCED_MERGE_MS = 60000,
};

/* ---- epochs ---- */

/* A merge is *blind* if an absent or unknown member may have writes between the epochs. Its span
 * begins where no other does, so that such a member notices (mesh/membership/unawaited.c). */
static uint64_t blindly_from(const struct span *oldest, unsigned kept)
{
	while (kept > 0 && tx_stamp_ms(oldest[kept - 1].last) + 1 >= oldest[kept].first_ms)
		kept--;
	return oldest[kept].first_ms - 1;
}

/* Returns how far back this node's span may be extended; 0: not at all. The epochs of an earlier
 * data directory stay apart, since it may have been alone in knowing of a member (ADR 216). */
static uint64_t merge_from(const struct replica *r, unsigned partition)
{
	const struct vector *v = replicated_vector(r->sh, partition);
	const uint64_t epoch_start_ms = replicated_epoch_start_ms(r->sh, partition);
	const bool is_stable = retention_has_earlier_epochs(r, partition);
	const struct span *oldest = NULL;
	uint64_t known_ms = 0;
	unsigned count = 0;
	for (uint64_t i = v->count; i-- > 0;) {
		if (span_node(&v->span[i]) == r->config.node_id &&
		    v->span[i].epoch_start_ms < epoch_start_ms) {
			oldest = &v->span[i];
			known_ms = oldest->epoch_start_ms >= r->incarnation ? oldest->first_ms
									    : known_ms;
			count++;
		}
	}
	if (is_stable && known_ms != 0)
		return known_ms;
	if (is_stable && count > 0 && v->count >= VECTOR_SPANS_MAX / 2)
		return blindly_from(oldest, 0);
	if (count > OWN_SPANS_MAX &&
	    (is_stable || r->sh->now_ms > epoch_start_ms + FORCED_MERGE_MS))
		return blindly_from(oldest, OWN_SPANS_KEPT);
	return 0;
}

static enum refusal merge_epochs(struct replica *r, void *arg)
{
	unsigned partition = *(const unsigned *)arg;
	record_merge_epochs(r, partition, merge_from(r, partition));
	return REFUSAL_NONE;
}

/* ---- pauses ---- */

static bool is_paused(const struct replica *r, const struct sample_pause *pause)
{
	return pause->ms != 0 && r->sh->page->pressure == 0 && !r->retention.is_dropping &&
	       r->config.mono_ms() < pause->until_ms;
}

static void note_sample(const struct replica *r, struct sample_pause *pause, bool was_useful)
{
	if (was_useful || r->config.mono_ms == NULL) {
		pause->ms = 0;
		return;
	}
	pause->ms = MIN(MAX(2 * pause->ms, PAUSE_MIN_MS), PAUSE_MAX_MS);
	pause->until_ms = r->config.mono_ms() + pause->ms;
}

/* ---- folding ---- */

static enum refusal fold_some(struct replica *r, void *arg)
{
	bool *has_more = arg;
	const uint64_t undo_len = r->sh->tx.undo_len;
	*has_more = fold_step(r->sh, &r->folding);
	note_sample(r, &r->fold_pause, *has_more || r->sh->tx.undo_len != undo_len);
	return REFUSAL_NONE;
}

/* Returns true if another step is worthwhile. */
static bool fold_metadata(struct replica *r)
{
	bool has_more = false;
	return !is_paused(r, &r->fold_pause) &&
	       replica_transact(r, fold_some, &has_more) == REFUSAL_NONE && has_more;
}

/* ---- garbage ---- */

struct sampling {
	unsigned hidden; /* enum hidden_table */
	struct walk *walk;
	struct sweep sweep;
};

static void sweep_key(struct replica *r, struct sampling *s, unsigned db, struct key k)
{
	unsigned mark = replica_mark(r);
	uint64_t dot = 0;
	if (replica_is_plain(r, k.partition)) {
		s->sweep.seen++;
		return;
	}
	if (s->hidden == HIDDEN_PATCHES)
		k = key_of_derived(&k, &dot);
	struct object o =
		key_locate(r, db, &k,
			   s->hidden == HIDDEN_PATCHES ? TYPE_STRING : s->hidden - HIDDEN_META);
	s->sweep.random = ++r->samples * 0x9e3779b97f4a7c15ull >> 16;
	if (s->hidden == HIDDEN_PATCHES)
		patch_sweep(&o, dot, &s->sweep);
	else if (replica_may_write(r, k.partition))
		object_methods(&o)->sweep(&o, &s->sweep);
	else
		s->sweep.seen++;
	replica_release(r, mark);
}

static enum refusal sample(struct replica *r, void *arg)
{
	struct sampling *s = arg;
	struct bucket b = { .names = replica_buffer(r) };
	r->sh->tx.fixed_stamp = tx_stamp_unchanged(r->sh);
	while (s->sweep.seen < SAMPLE && walk_next(r, s->walk, s->hidden, &b)) {
		for (struct wire in = wire_of(slice_of_buf(b.names)); in.left > 0;)
			sweep_key(r, s, b.db, key_in_partition(b.partition, wire_bytes(&in)));
	}
	return REFUSAL_NONE;
}

/* Takes one sample. Returns true if another is worthwhile. */
static bool sweep_table(struct replica *r, unsigned hidden, struct walk *walk)
{
	struct sampling s = { .hidden = hidden, .walk = walk };
	bool was_at_start = walk->table == 0 && walk->cursor == 0;
	if (is_paused(r, &r->sweep_pause[hidden]) ||
	    replica_transact(r, sample, &s) != REFUSAL_NONE)
		return false;
	const bool has_more = s.sweep.removed * GARBAGE_SHARE > s.sweep.seen ||
			      (s.sweep.seen == 0 && !was_at_start);
	note_sample(r, &r->sweep_pause[hidden],
		    has_more || s.sweep.removed > 0 ||
			    (hidden == HIDDEN_PATCHES && s.sweep.seen > 0));
	return has_more;
}

bool replica_maintain(struct replica *r)
{
	if (gate_has(r->sh->page, GATE_MERGING))
		return false;
	bool has_more = upgrade_step(r);
	retention_update(r);
	libraries_forget_removals(r);
	record_maintain(r);
	source_maintain(r);
	receiver_maintain(r);
	compare_maintain(r);
	form_review(r);
	if (replicated_keeps_metadata(r->sh))
		has_more |= fold_metadata(r);
	if (r->trial.is_open)
		return has_more; /* a sweep takes a stamp, which would end the trial */
	for (unsigned p = r->first; p < r->end; p++) {
		if (replica_may_write(r, p) && merge_from(r, p) != 0)
			(void)replica_transact(r, merge_epochs, &p);
	}
	if (!replicated_keeps_metadata(r->sh))
		return shed_step(r) || has_more;
	for (unsigned type = 0; type < TYPE__COUNT; type++) {
		if (r->types[type]->sweep != NULL)
			has_more |= sweep_table(r, HIDDEN_META + type, &r->sweeps[type]);
	}
	return sweep_table(r, HIDDEN_PATCHES, &r->patch_sweep) || has_more;
}
