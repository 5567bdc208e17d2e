/* Usually the backlog has the writes that the copy lacks, and they are replayed into it. Otherwise
 * a walk merges each key into its staged counterpart, and later writes are replayed into the keys
 * behind the walk. A walk can start over at any time, since merging a key twice does no harm.
 *
 * Invariant: the walk moves only while `reached` includes the partition's vector.
 */
#include "copy/rebase.h"

#include "bulkhead/base/fault.h"
#include "bulkhead/crdt/backlog.h"
#include "merge/merge.h"
#include "merge/transact.h"
#include "object/key.h"
#include "object/recent.h"
#include "object/scratch.h"

void rebase_init(struct replica *r, struct rebase *b, unsigned partition,
		 const struct vector *theirs)
{
	b->partition = partition;
	vector_copy(&b->base, theirs);
	vector_copy(&b->reached, theirs);
	b->depth = 0;
	b->is_walking = false;
	b->position = rebase_is_done(r, b) ? r->sh->page->replica.end : recent_position(r, 0);
}

static bool has_everything(const struct replica *r, const struct rebase *b)
{
	return vector_includes(&b->reached, replicated_vector(r->sh, b->partition));
}

bool rebase_is_done(const struct replica *r, const struct rebase *b)
{
	return !b->is_walking && has_everything(r, b);
}

/* ---- the replay ---- */

struct replay {
	struct rebase *b;
	bool has_gap;
};

static bool is_behind_walk(const void *context, unsigned db, const struct key *k)
{
	const struct rebase *b = context;
	if (b->is_walking && FAULT_BREAKS("copy.follow_walk"))
		return false;
	return !b->is_walking || db < b->db || (db == b->db && dict_position(k->hash) < b->cursor);
}

static enum refusal replay_records(struct replica *r, void *arg)
{
	struct replay *p = arg;
	struct rebase *b = p->b;
	const struct key_filter filter = { is_behind_walk, b };
	struct buf *records = replica_buffer(r);
	struct delta d;
	p->has_gap = !backlog_read(r->sh->page, b->position, 2 * r->config.piece_bytes, records);
	for (struct wire in = wire_of(slice_of_buf(records));
	     !p->has_gap && recent_next(&in, b->partition, &b->reached, &d);) {
		p->has_gap = !vector_includes(&b->reached, &d.context);
		if (p->has_gap)
			break;
		if (!merge_staged_delta(r, &d, &b->reached, &filter))
			return REFUSAL_MALFORMED;
		if (!vector_add(&b->reached, &d.span))
			return REFUSAL_EPOCHS;
	}
	b->position += records->len;
	if (!b->is_walking)
		vector_copy(&b->base, &b->reached);
	return REFUSAL_NONE;
}

/* REFUSAL_GAP: the rest of the backlog does not have the missing writes. */
static enum refusal replay(struct replica *r, struct rebase *b)
{
	struct replay p = { .b = b };
	backlog_publish(r->sh);
	enum refusal refusal =
		has_everything(r, b) ? REFUSAL_NONE : replica_transact(r, replay_records, &p);
	if (has_everything(r, b))
		b->position = r->sh->page->replica.end;
	else if (refusal == REFUSAL_NONE && (p.has_gap || b->position >= r->sh->page->replica.end))
		return REFUSAL_GAP;
	return refusal;
}

enum refusal rebase_finish(struct replica *r, struct rebase *b)
{
	enum refusal refusal = REFUSAL_NONE;
	while (refusal == REFUSAL_NONE && !has_everything(r, b))
		refusal = replay(r, b);
	return refusal;
}

/* ---- the walk ---- */

static enum refusal begin_walk(const struct replica *r, struct rebase *b)
{
	b->is_walking = true;
	b->db = 0;
	b->cursor = 0;
	b->position = r->sh->page->replica.end;
	return vector_join(&b->reached, replicated_vector(r->sh, b->partition)) ? REFUSAL_NONE
										: REFUSAL_EPOCHS;
}

static enum refusal walk(struct replica *r, void *arg)
{
	enum { KEY_COST = 256 };
	struct rebase *b = arg;
	const struct sides sides = { &b->base, replicated_vector(r->sh, b->partition) };
	struct buf *names = replica_buffer(r);
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	for (uint64_t work = 0; b->db < BH_DBS && work < r->config.piece_bytes;) {
		buf_clear(names);
		b->cursor = key_scan_both(r->sh, b->db, b->partition, b->cursor, names);
		for (struct wire in = wire_of(slice_of_buf(names)); in.left > 0; work += KEY_COST) {
			const struct key k = key_in_partition(b->partition, wire_bytes(&in));
			if (!merge_staged_key(r, b->db, &k, &sides, &work))
				return REFUSAL_MALFORMED;
		}
		b->db += b->cursor == 0;
	}
	b->is_walking = b->db < BH_DBS;
	if (!b->is_walking)
		vector_copy(&b->base, &b->reached);
	return REFUSAL_NONE;
}

enum refusal rebase_step(struct replica *r, struct rebase *b)
{
	enum refusal refusal = replay(r, b);
	if (refusal == REFUSAL_GAP && (b->is_walking || recent_is_oldest(r, b->depth))) {
		refusal = begin_walk(r, b);
	} else if (refusal == REFUSAL_GAP) {
		b->position = recent_position(r, ++b->depth);
		return REFUSAL_NONE;
	}
	if (refusal != REFUSAL_NONE || !b->is_walking || !has_everything(r, b))
		return refusal;
	return replica_transact(r, walk, b);
}
