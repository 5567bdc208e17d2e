/* The primary's side: has a former primary's unsent transactions judged, has that node save the
 * rejected ones (keeper.c), and only then lets the workers merge that node's state (state/late.h).
 *
 * Deltas would replay the former primary's history in front of the clients: a job that was pushed
 * and popped there would be in its queue for a moment. A state has only the result. The states of
 * all partitions are held until the last has arrived, and judged once more just before they are
 * fed. States that share a transaction are merged in a joint round (crdt/round.h): by all workers
 * at one point, or by none. If they are too large for that, they are fed in several releases, and a
 * transaction that two of these would divide is rejected first (ADR 192). A partition that was not
 * merged is still late, and is fetched and judged again.
 *
 * If the list may be incomplete, the states are first fed for a survey, in which no worker merges.
 * If that finds strays (crdt/history.h), all unsent writes are merged or all are saved.
 *
 * A partition is left out if there is no memory to merge it, or if the list lacks the commands of a
 * rejected write (withdraw.c).
 *
 * After any failure the next case, on any node, starts from the vectors and recalls the tags.
 *
 * Invariant: a state is fed only when its worker has the latest ruling, and every transaction that
 * has been rejected is durable.
 */
#include "sync/late/case.h"

#include <inttypes.h>

#include "bulkhead/mesh/unsent.h"
#include "membership/reach.h"
#include "sync/causal/pending.h"
#include "sync/late/fetch.h"
#include "sync/late/terms.h"
#include "sync/late/transactions.h"
#include "sync/late/withdraw.h"
#include "sync/repair.h"
#include "sync/spool.h"
#include "sync/whole/parts.h"
#include "transport/channel.h"
#include "util/events.h"

enum {
	/* With more unsent writes, the workers could not hold the diffs of all partitions. */
	HELD_LIST_BYTES_MAX = 2 << 20,
	HELD_BYTES_MAX = 64 << 20,
	HELD_SHARE = 16, /* of node-memory */
};

static void end_case(struct mesh *m)
{
	struct late *c = &m->late;
	m->parts.is_complete &= partset_is_empty(&c->open); /* a merge may still be running */
	PARTSET_EACH (p, &c->open) {
		if (m->partition[p].repair.source == c->link)
			repair_cancel(m, p);
	}
	PARTSET_EACH (p, &c->held)
		buf_free(&c->state[p]);
	withdraw_end_case(m);
	transactions_free(&c->list);
	buf_free(&c->question);
	buf_free(&c->conflicts);
	buf_free(&c->strays);
	fifo_free(&c->text);
	c->has_merged = false;
	c->open = c->outdated = c->judging = c->held = c->surveyed = (struct partset){ 0 };
	c->stage = LATE_NONE;
	c->link = NULL;
	c->held_bytes = 0;
	c->finding = FOUND_UNTRIED;
	c->is_judged = c->is_releasing = c->has_conflict = false;
}

void late_close_link(struct mesh *m, const struct peer_link *l)
{
	if (m->late.link == l)
		end_case(m);
}

void late_close_channel(struct mesh *m)
{
	end_case(m);
}

/* ---- beginning ---- */

/* Two judges would both restore a list, and so double it. The judge is the primary. But a late node
 * may itself be named, if no other can lead. It then waits for the first node with the latest
 * term. */
static bool may_judge(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	const struct leadership_record *record = &m->members.table.primary[p];
	if (partset_has(&l->primary.stance.writing, p))
		return false;
	if (partset_has(&m->primary.active, p))
		return partset_has(&m->primary.writable, p);
	if (record->node_id != l->peer->node_id || l->primary.rank[p] != leadership_rank(record) ||
	    partset_has(&m->primary.stance.writing, p))
		return false;
	const uint64_t term = vector_term(stored_get(&m->partition[p].fed));
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *other = m->link[i];
		const uint64_t theirs = vector_term(stored_get(&other->report.latest[p]));
		if (reach_hears(m, other) &&
		    (theirs > term || (theirs == term && other->peer->node_id < m->self.node_id)))
			return false;
	}
	return true;
}

/* Only their origin knows the transactions of unsent writes. So those that a replica has are left
 * to it, if it has come back at about the same time. */
static bool awaits_origin(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	const struct vector *theirs = stored_get(&l->report.latest[p]);
	if (elapsed_us(m, l->report.target[p].since_us) > PEER_DOWN_US)
		return false;
	for (const struct span *s = theirs->span; s < theirs->span + theirs->count; s++) {
		if (stamp_node(s->last) != l->peer->node_id &&
		    !vector_covers_span(stored_get(&m->partition[p].fed), s))
			return true;
	}
	return false;
}

/* A transaction may span all shards of both nodes. */
static bool are_shards_ready(const struct mesh *m, const struct peer_link *l)
{
	for (unsigned i = 0; i < l->stream->remote.shards; i++) {
		if (l->report.shard[i].is_stalled)
			return false;
	}
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (!m->channel[i].is_ready)
			return false;
	}
	return true;
}

/* Returns the partitions of the case that the peer needs now. */
static struct partset find_late(const struct mesh *m, const struct peer_link *l)
{
	const struct partset none = { 0 };
	struct partset late = none;
	if (!l->primary.has_arrived || !reach_hears(m, l))
		return none;
	PARTSET_EACH (p, &l->report.behind) {
		if (!terms_is_peer_late(m, l, p) || !may_judge(m, l, p))
			continue;
		if (awaits_origin(m, l, p))
			return none;
		partset_add(&late, p);
	}
	return partset_is_empty(&late) || are_shards_ready(m, l) ? late : none;
}

/* In cluster mode, a transaction has one partition. */
static enum unsent_question question_for(const struct mesh *m, unsigned p)
{
	const struct peer_link *l = m->late.link;
	if (partset_has(&m->late.open, p))
		return ASKED;
	const bool is_due = partset_has(&l->primary.stance.writing, p) || may_judge(m, l, p);
	return has_sole_primary(m) && is_due ? ASKED_IF_LATE : ASKED_NOT;
}

static uint64_t room_for_page(const struct mesh *m)
{
	/* The message, the list, the file's text here and in the supervisor, and a margin. */
	enum { PAGE_COPIES = 6, PAGE_BYTES_MIN = 512 << 10 };
	const uint64_t room = m->primary.host.recovery_bytes;
	return room != 0 ? max_u64(room / PAGE_COPIES, PAGE_BYTES_MIN) : UINT64_MAX;
}

/* Each answer lists all writes, but has the commands of only as many as fit in the memory of both
 * nodes. */
static void ask_for_page(struct mesh *m)
{
	struct late *c = &m->late;
	struct buf *out = link_out(c->link);
	const size_t begin = peer_begin(out, PEER_UNSENT_ASK);
	wire_put_varint(out, c->cases);
	wire_put_varint(out, room_for_page(m));
	transactions_put_page(&c->list, out);
	buf_append(out, c->question.data, c->question.len);
	wire_end_section(out, begin);
	c->stage = LATE_ASKING;
}

static void ask(struct mesh *m)
{
	struct buf *out = &m->late.question;
	PARTSET_EACH (p, &m->ownership.wants) {
		wire_put_u8(out, p);
		wire_put_u8(out, question_for(m, p));
		wire_put_vector(out, stored_get(&m->partition[p].applied));
	}
	ask_for_page(m);
}

static void begin_case(struct mesh *m)
{
	struct late *c = &m->late;
	for (unsigned i = 0; i < m->links && c->link == NULL; i++) {
		struct peer_link *l = m->link[c->turn++ % m->links];
		c->outdated = c->open = find_late(m, l);
		c->link = partset_is_empty(&c->open) ? NULL : l;
	}
	if (c->link == NULL)
		return;
	c->cases++;
	c->extent = UNSENT_TRUSTED;
	c->stray_rule = STRAYS_SAVE;
	c->stage = c->has_files ? LATE_ASKING : LATE_JUDGING;
	if (c->has_files)
		ask(m);
	events_log(m, false, "node %u has writes from before a failover, in %u partitions%s",
		   c->link->peer->node_id, partset_count(&c->open),
		   c->has_files ? "" : "; they merge as concurrent writes");
}

static void reject_all(struct late *c)
{
	for (uint32_t i = 0; i < c->list.transactions; i++)
		transactions_reject(&c->list, i, &c->outdated);
}

static void on_page(struct mesh *m, enum unsent_extent extent, struct slice writes)
{
	m->late.stage = LATE_JUDGING;
	if (extent != UNSENT_ALL || !transactions_read_page(&m->late.list, writes))
		end_case(m);
}

static void recall(struct late *c)
{
	struct buf *out = link_out(c->link);
	const size_t begin = peer_begin(out, PEER_UNSENT_RECALL);
	wire_put_varint(out, c->cases);
	partset_put(out, &c->open);
	wire_end_section(out, begin);
	c->stage = LATE_RECALLING;
}

void late_on_unsent(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct late *c = &m->late;
	const uint64_t number = wire_varint(in);
	const enum unsent_extent extent = wire_u8(in);
	const bool is_stuck = wire_u8(in) != 0;
	const struct slice writes = wire_take(in, in->left);
	if (c->link == l && c->stage == LATE_ASKING && number == c->cases && c->is_releasing) {
		on_page(m, extent, writes);
		return;
	}
	if (c->link != l || c->stage != LATE_ASKING || number != c->cases ||
	    !wire_require(in, extent <= UNSENT_UNASKED) ||
	    !wire_require(in, transactions_read(&c->list, writes)))
		return;
	c->extent = extent;
	if (extent == UNSENT_UNASKED) {
		end_case(m);
		return;
	}
	if (extent == UNSENT_FLUSH)
		reject_all(c);
	else if (extent != UNSENT_ALL)
		c->stray_rule = STRAYS_SURVEY;
	withdraw_repeated(m);
	if (is_stuck)
		withdraw_parts(m);
	recall(c);
}

static uint64_t term_tag(const struct late *c, unsigned p)
{
	return unsent_term_tag(p, vector_term(stored_get(&c->link->report.latest[p])));
}

/* The list may no longer name a rejected write. Its partition's term still shows a conflict. */
void late_on_tags(struct mesh *m, const struct peer_link *l, struct wire *in)
{
	struct late *c = &m->late;
	const uint64_t number = wire_varint(in);
	const bool is_last = wire_u8(in) != 0;
	const struct slice tags = wire_take(in, in->left);
	if (c->link != l || c->stage != LATE_RECALLING || number != c->cases)
		return;
	c->has_conflict |= transactions_recall(&c->list, tags, &c->outdated);
	for (struct wire each = wire_of(tags); each.left >= sizeof(uint64_t);) {
		const uint64_t tag = wire_u64(&each);
		const unsigned p = unsent_tag_partition(tag);
		c->has_conflict |= partset_has(&c->open, p) && tag == term_tag(c, p);
	}
	if (is_last)
		c->stage = LATE_JUDGING;
}

/* ---- judging ---- */

static void send_rulings(struct mesh *m)
{
	struct late *c = &m->late;
	struct buf message[BH_PARTITIONS] = { 0 }, *out[BH_PARTITIONS] = { 0 };
	c->judging = c->outdated;
	c->outdated = (struct partset){ 0 };
	PARTSET_EACH (p, &c->judging) {
		out[p] = &message[p];
		wire_put_varint(out[p], c->cases);
		wire_put_u8(out[p], p);
		wire_put_u8(out[p], c->extent);
		wire_put_u8(out[p], c->stray_rule);
		wire_put_varint(out[p], c->link->peer->node_id);
		wire_put_vector(out[p], stored_get(&c->link->report.latest[p]));
	}
	transactions_put_writes(&c->list, out);
	PARTSET_EACH (p, &c->judging) {
		channel_put(m->partition[p].channel, WORKER_JUDGE, slice_of_buf(out[p]));
		buf_free(out[p]);
	}
}

void late_on_judged(struct mesh *m, struct wire *in)
{
	struct late *c = &m->late;
	const uint64_t number = wire_varint(in);
	const unsigned p = wire_u8(in);
	const enum stray_finding finding = wire_u8(in);
	const bool lacks_room = wire_u8(in) != 0;
	const struct slice conflicts = wire_section(in);
	const struct slice strays = wire_take(in, in->left);
	if (number != c->cases || !partset_has(&c->judging, p))
		return;
	partset_remove(&c->judging, p);
	if (finding != FOUND_UNTRIED)
		partset_add(&c->surveyed, p);
	c->finding = finding > c->finding ? finding : c->finding;
	c->has_conflict |= conflicts.len > 0;
	buf_append(&c->conflicts, conflicts.ptr, conflicts.len);
	buf_append(&c->strays, strays.ptr, strays.len);
	if (lacks_room)
		withdraw_request(m, p);
}

static void review_stray_rule(struct late *c)
{
	const bool has_strays = c->finding > FOUND_NO_STRAY || c->extent == UNSENT_UNKNOWN;
	const bool has_conflict = c->has_conflict || c->finding == FOUND_CONFLICT;
	if (c->stray_rule == STRAYS_SURVEY ? !partset_includes(&c->surveyed, &c->open)
					   : c->stray_rule != STRAYS_ACCEPT || !has_conflict)
		return;
	if ((c->stray_rule == STRAYS_SURVEY || partset_is_empty(&c->list.merged)) && has_strays &&
	    has_conflict)
		reject_all(c);
	c->stray_rule = has_strays && !has_conflict ? STRAYS_ACCEPT : STRAYS_SAVE;
	c->outdated = c->open;
}

/* ---- saving ---- */

/* Returns false if nothing is to be saved. */
static bool make_text(struct mesh *m)
{
	struct late *c = &m->late;
	struct buf terms = { 0 };
	PARTSET_EACH (p, &c->open) {
		if (terms_is_peer_late(m, c->link, p))
			buf_printf(&terms, "%0*" PRIx64, UNSENT_TAG_DIGITS, term_tag(c, p));
	}
	const uint64_t count =
		transactions_put_commands(&c->list, c->extent == UNSENT_ALL && !c->has_merged,
					  slice_of_buf(&c->strays), slice_of_buf(&terms),
					  &c->text.buf);
	buf_free(&terms);
	buf_free(&c->strays);
	if (count == 0)
		return fifo_len(&c->text) > 0;
	events_log(m, true,
		   "%" PRIu64
		   " unsent transactions of node %u are saved there instead of applied: %s",
		   count, c->link->peer->node_id,
		   c->extent != UNSENT_ALL
			   ? "they are in doubt, since its WAL does not name all their keys"
			   : "they may conflict with later writes");
	if (c->list.divided != 0)
		events_log(m, true,
			   "%u of them are also applied in part, since their partitions could not "
			   "merge together; check them before a replay",
			   c->list.divided);
	c->list.divided = 0;
	return true;
}

static void send_text(struct mesh *m)
{
	struct late *c = &m->late;
	struct buf *out = link_out(c->link);
	while (fifo_len(&c->text) > 0 && link_has_room(c->link, WINDOW_BYTES)) {
		const uint64_t len = min_u64(fifo_len(&c->text), CHUNK_BYTES);
		const size_t begin = peer_begin(out, PEER_UNSENT_TEXT);
		wire_put_varint(out, c->cases);
		wire_put_u8(out, len == fifo_len(&c->text));
		buf_append(out, fifo_bytes(&c->text).ptr, len);
		wire_end_section(out, begin);
		fifo_consume(&c->text, len);
	}
	if (fifo_len(&c->text) > 0)
		wake_in(m, BATCH_US);
	else
		fifo_free(&c->text);
}

/* Clients have written meanwhile. */
void late_on_kept(struct mesh *m, const struct peer_link *l, struct wire *in)
{
	struct late *c = &m->late;
	const uint64_t number = wire_varint(in);
	const bool is_saved = wire_u8(in) != 0;
	if (c->link != l || number != c->cases)
		return;
	if (!is_saved || !wire_require(in, c->stage == LATE_SAVING && fifo_len(&c->text) == 0)) {
		end_case(m);
		return;
	}
	partset_join(&c->outdated, &c->held);
	partset_join(&c->outdated, &c->list.rejected);
	c->stage = LATE_JUDGING;
}

/* ---- the states ---- */

/* A causal node merges states only when a cut includes them. The peer's cuts do not count before it
 * has caught up, but it has stopped writing, so its states are a cut. */
static void feed_states(struct mesh *m)
{
	struct late *c = &m->late;
	if (c->stray_rule != STRAYS_SURVEY)
		transactions_note_fed(&c->list, &c->held);
	PARTSET_EACH (p, &c->held) {
		struct wire in = wire_of(slice_of_buf(&c->state[p]));
		struct vector v;
		(void)wire_u8(&in);
		(void)wire_vector(&in, &v);
		const bool is_due = !late_is_surveyed(c, p);
		c->has_merged = true;
		if (is_due)
			repair_feed_state(m, NULL, &v, &c->state[p]);
		buf_free(&c->state[p]);
		if (is_due && m->causal != NULL) {
			vectors_join(&m->causal->pending.safe, p, &v);
			m->causal->pending.has_news = true;
		}
	}
	c->held = (struct partset){ 0 };
	c->held_bytes = 0;
	c->is_releasing = false;
}

/* Returns the partitions that have a part of a transaction on several, as far as can be told. */
static const struct partset *find_spanned(const struct late *c)
{
	return c->stray_rule == STRAYS_ACCEPT ? &c->open : &c->list.spanned;
}

/* Between two releases, a client's write could reject what the first has merged. */
static void reject_divided(struct mesh *m)
{
	struct late *c = &m->late;
	struct partset later = { 0 };
	PARTSET_EACH (p, &c->list.spanned) {
		if (late_awaits_state(m, c->link, p) && !spool_blocks(m, p))
			partset_add(&later, p);
	}
	if (partset_is_empty(&later))
		return;
	transactions_reject_between(&c->list, &c->held, &later, &c->outdated);
	(void)withdraw_review(m); /* after a merge, the peer could not supply further pages */
}

static bool needs_joint_round(const struct mesh *m)
{
	const struct late *c = &m->late;
	const struct partset shared = partset_common(c->held, find_spanned(c));
	/* Only version 2 of the protocol has states that are too large for a round. */
	return has_sole_primary(m) && c->stray_rule != STRAYS_SURVEY &&
	       partset_count(&shared) > 1 &&
	       c->held_bytes < SHARDPAGE_STAGING_BYTES - BH_PARTITIONS * VARINT_BYTES_MAX;
}

static bool should_release(const struct mesh *m)
{
	const struct late *c = &m->late;
	const uint64_t share = m->node_memory != 0 ? m->node_memory / HELD_SHARE : UINT64_MAX;
	if (c->held_bytes == 0)
		return false;
	if (c->held_bytes > min_u64(share, HELD_BYTES_MAX))
		return true;
	/* A partition with a rejected write may yet be withdrawn, which rejects more. */
	const bool is_long = c->list.encoded.len > HELD_LIST_BYTES_MAX && m->causal == NULL;
	struct partset awaited = is_long ? c->list.rejected : c->open;
	partset_join(&awaited, find_spanned(c));
	PARTSET_EACH (p, &awaited) {
		const bool is_shared = partset_has(find_spanned(c), p);
		if (late_awaits_state(m, c->link, p) &&
		    (!partset_has(&m->paused, p) || (is_shared && withdraw_is_patient(m, p))))
			return false;
	}
	return true;
}

/* ---- the steps ---- */

/* A case that waits for memory or a disk gives way to another peer's. */
static bool should_yield(const struct mesh *m)
{
	const struct late *c = &m->late;
	if (c->stage != LATE_FETCHING || !partset_includes(&m->paused, &c->open))
		return false;
	for (unsigned i = 0; i < m->links; i++) {
		const struct partset late =
			m->link[i] != c->link ? find_late(m, m->link[i]) : (struct partset){ 0 };
		if (!partset_is_empty(&late))
			return true;
	}
	return false;
}

/* Returns false if the case is over. */
static bool review(struct mesh *m)
{
	struct late *c = &m->late;
	PARTSET_EACH (p, &c->open) {
		if (!partset_has(&c->held, p) &&
		    !vector_is_late(stored_get(&c->link->report.latest[p]),
				    stored_get(&m->partition[p].applied))) {
			partset_remove(&c->open, p);
			transactions_note_merged(&c->list, p);
			parts_assume(m, p, p + 1);
		} else if (!terms_apply(m) || !may_judge(m, c->link, p)) {
			return false;
		}
	}
	return !partset_is_empty(&c->open) && reach_hears(m, c->link) && !withdraw_is_outdated(m);
}

static void judge(struct mesh *m)
{
	struct late *c = &m->late;
	if (!partset_is_empty(&c->judging))
		return;
	transactions_reject_conflicts(&c->list, slice_of_buf(&c->conflicts),
				      c->extent == UNSENT_ALL, &c->outdated);
	buf_free(&c->conflicts);
	review_stray_rule(c);
	if (c->is_releasing && c->stray_rule != STRAYS_SURVEY)
		reject_divided(m);
	/* A merged write would seem to conflict with itself. */
	PARTSET_EACH (p, &c->outdated) {
		if (!partset_has(&c->open, p) || !terms_is_peer_late(m, c->link, p))
			partset_remove(&c->outdated, p);
	}
	if (!partset_is_empty(&c->outdated)) {
		send_rulings(m);
		return;
	}
	if (c->is_releasing && c->stray_rule != STRAYS_SURVEY && make_text(m)) {
		c->stage = LATE_SAVING;
		return;
	}
	if (c->is_releasing && c->list.wanted < c->list.transactions) {
		ask_for_page(m);
		return;
	}
	if (c->is_releasing && withdraw_unsaved(m)) {
		wake_in(m, 0);
		return;
	}
	if (c->is_releasing) {
		PARTSET_EACH (p, &c->open) /* the peer must not show one without the others */
			parts_assume(m, p, p + 1);
		withdraw_tell(m);
	}
	if (c->is_releasing && needs_joint_round(m)) {
		transactions_note_fed(&c->list, &c->held);
		c->joint = c->held;
		c->stage = LATE_READY;
		wake_in(m, 0);
		return;
	}
	if (c->is_releasing)
		feed_states(m);
	c->is_judged = m->is_repair_due = true;
	c->stage = LATE_FETCHING;
	wake_in(m, 0);
}

void late_step(struct mesh *m, bool is_tick)
{
	struct late *c = &m->late;
	if (is_tick)
		terms_tick(m);
	if (c->link != NULL && (!review(m) || (is_tick && should_yield(m))))
		end_case(m);
	if (c->link == NULL && is_tick && terms_apply(m))
		begin_case(m);
	if (c->stage == LATE_FETCHING && (withdraw_review(m) || should_release(m))) {
		c->stage = LATE_JUDGING;
		c->is_releasing = true;
	}
	if (c->stage == LATE_JUDGING)
		judge(m);
	if (c->link != NULL && c->stage == LATE_SAVING)
		send_text(m);
}
