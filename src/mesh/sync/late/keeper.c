/* A former primary keeps the files of its own rejected writes (ADR 214, tests/model/keeper.pml).
 *
 * Any number of primaries may judge those writes, one after the other. Each first recalls the tags
 * of the files, and then sends the text of what it rejects besides. Only the latest to recall a
 * partition may send one.
 *
 * A file is *pending* while this node still has its writes. It may yet lead with them, or pass them
 * to a new primary that lacks the rejecting one's history. The driver is told the partitions'
 * terms, which show that (mesh/unsent.h).
 *
 * Invariant: no write is in two files, or both in a file that can be replayed and in the data.
 */
#include "sync/late/keeper.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/mesh/unsent.h"
#include "sync/late/displaced.h"
#include "sync/spool.h"
#include "sync/whole/parts.h"
#include "transport/channel.h"

enum { REPEAT_US = 10 * 1000 * 1000 }; /* the driver may have failed to rename a file */

void mesh_unsent_attach(struct mesh *m)
{
	struct keeper *k = &m->late.keeper;
	m->late.has_files = k->has_pending = true;
	k->request = ++k->numbers;
	k->terms = 1; /* of no partition, so the answer only tells whether a file is pending */
}

/* ---- the primary's requests ---- */

void keeper_close_link(struct peer_link *l)
{
	buf_free(&l->keeper.text);
	l->keeper = (struct link_keeper){ 0 };
}

static void answer_text(struct peer_link *l, bool is_saved)
{
	const size_t begin = peer_begin(link_out(l), PEER_UNSENT_KEPT);
	wire_put_varint(link_out(l), l->keeper.theirs);
	wire_put_u8(link_out(l), is_saved);
	wire_end_section(link_out(l), begin);
	buf_free(&l->keeper.text);
	l->keeper.text_number = 0;
}

void keeper_on_recall(struct mesh *m, struct peer_link *l, struct wire *in)
{
	keeper_close_link(l);
	l->keeper.theirs = wire_varint(in);
	const struct partset partitions = partset_read(in);
	for (unsigned i = 0; i < m->links; i++) {
		const struct partset shared =
			partset_common(m->link[i]->keeper.partitions, &partitions);
		if (partset_is_empty(&shared))
			continue;
		answer_text(m->link[i], false);
		keeper_close_link(m->link[i]);
	}
	l->keeper.partitions = partitions;
	l->keeper.request = ++m->late.keeper.numbers;
}

void keeper_on_text(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct keeper *k = &m->late.keeper;
	const uint64_t number = wire_varint(in);
	const bool is_last = wire_u8(in) != 0;
	const struct slice bytes = wire_take(in, in->left);
	if (number != l->keeper.theirs ||
	    !wire_require(in, l->keeper.text_number == 0 &&
				      l->keeper.text.len + bytes.len <= UNSENT_TEXT_BYTES_MAX))
		return;
	buf_append(&l->keeper.text, bytes.ptr, bytes.len);
	if (is_last)
		l->keeper.text_number = ++k->numbers;
}

/* ---- the driver ---- */

/* Returns the link with the earliest complete text, or NULL. */
static struct peer_link *find_text(const struct mesh *m)
{
	struct peer_link *first = NULL;
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		if (l->keeper.text_number != 0 &&
		    (first == NULL || l->keeper.text_number < first->keeper.text_number))
			first = l;
	}
	return first;
}

uint64_t mesh_unsent_text(const struct mesh *m, struct slice *ret)
{
	const struct peer_link *l = find_text(m);
	if (l == NULL)
		return displaced_text(m, ret);
	*ret = slice_of_buf(&l->keeper.text);
	return l->keeper.text_number;
}

void mesh_unsent_saved(struct mesh *m, uint64_t number)
{
	struct peer_link *l = find_text(m);
	displaced_note_saved(m, number);
	if (l != NULL && l->keeper.text_number == number)
		answer_text(l, true);
}

static struct peer_link *find_recall(const struct mesh *m)
{
	struct peer_link *first = NULL;
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		if (l->keeper.request != 0 &&
		    (first == NULL || l->keeper.request < first->keeper.request))
			first = l;
	}
	return first;
}

uint64_t mesh_unsent_wants_tags(const struct mesh *m, struct slice *ret_terms)
{
	const struct keeper *k = &m->late.keeper;
	const struct peer_link *l = find_recall(m);
	*ret_terms = (struct slice){ (const uint8_t *)k->term,
				     l == NULL ? k->terms * sizeof(k->term[0]) : 0 };
	return l != NULL ? l->keeper.request : k->request;
}

void mesh_unsent_recall(struct mesh *m, uint64_t number, struct slice tags, bool is_last)
{
	struct keeper *k = &m->late.keeper;
	struct peer_link *l = find_recall(m);
	if (number == k->request) {
		k->has_pending = tags.len > 0;
		k->settled = k->digest;
		k->settled_us = m->now.mono_us;
		k->request = k->digest = 0;
	}
	if (l == NULL || number != l->keeper.request)
		return;
	const size_t begin = peer_begin(link_out(l), PEER_UNSENT_TAGS);
	wire_put_varint(link_out(l), l->keeper.theirs);
	wire_put_u8(link_out(l), is_last);
	buf_append(link_out(l), tags.ptr, tags.len);
	wire_end_section(link_out(l), begin);
	if (is_last)
		l->keeper.request = 0;
}

/* ---- pending files ---- */

/* Returns a digest of them, which is not 0. */
static uint64_t list_terms(const struct mesh *m, uint64_t term[BH_PARTITIONS])
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		term[p] = unsent_term_tag(p, vector_term(stored_get(&m->partition[p].applied)));
		if (partset_has(&m->late.keeper.to_lead, p))
			term[p] |= UNSENT_TAG_LEADS;
	}
	return hash_xxh3(term, BH_PARTITIONS * sizeof(*term)) | 1;
}

bool keeper_permits_leading(struct mesh *m, const struct partset *partitions)
{
	struct keeper *k = &m->late.keeper;
	uint64_t term[BH_PARTITIONS];
	k->to_lead = *partitions;
	return !k->has_pending || k->settled == list_terms(m, term);
}

/* Returns true if a peer is about to lead, and takes this node's writes without a ruling. */
static bool is_taken_as_it_is(const struct mesh *m, unsigned p)
{
	const struct leadership_record *record = &m->members.table.primary[p];
	const uint64_t term = vector_term(stored_get(&m->partition[p].applied));
	bool is_named = false;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (vector_term(stored_get(&l->report.latest[p])) > term)
			return false;
		is_named |= record->node_id == l->peer->node_id && l->report.has_arrived &&
			    l->primary.rank[p] == leadership_rank(record) &&
			    !partset_has(&l->primary.stance.writing, p);
	}
	return is_named;
}

/* A torn node may yet undo what it has taken back. */
static bool is_steady(const struct mesh *m)
{
	return !parts_are_torn(m) && partset_is_empty(&m->members.table.torn) &&
	       !spool_has_writes(m);
}

/* A peer's new term would soon hide that a file is to be set aside, so that does not wait. */
static void settle(struct mesh *m, struct keeper *k, bool is_urgent)
{
	const uint64_t digest = list_terms(m, k->term);
	bool is_durable = true;
	if (digest == k->settled && elapsed_us(m, k->settled_us) < REPEAT_US)
		return;
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (digest != k->digest)
			k->lsn[i] = m->channel[i].vectors_lsn;
		k->lsn[i] = min_u64(k->lsn[i], m->channel[i].vectors_lsn); /* it may be reloaded */
		is_durable &= channel_durable_lsn(&m->channel[i]) >= k->lsn[i];
	}
	k->digest = digest;
	k->terms = BH_PARTITIONS;
	if (is_durable || is_urgent)
		k->request = ++k->numbers;
}

void keeper_step(struct mesh *m, bool is_tick)
{
	struct keeper *k = &m->late.keeper;
	if (find_text(m) != NULL) { /* an earlier answer would not cover its file */
		k->has_pending = true;
		k->request = k->settled = 0;
	} else if (k->has_pending && k->request == 0 && channels_have_reported(m)) {
		for (unsigned p = 0; p < BH_PARTITIONS; p++) {
			if (is_taken_as_it_is(m, p))
				partset_add(&k->to_lead, p);
		}
		const bool is_urgent = !partset_is_empty(&k->to_lead);
		if (is_urgent || (is_tick && is_steady(m)))
			settle(m, k, is_urgent);
	}
	k->to_lead = (struct partset){ 0 };
}
