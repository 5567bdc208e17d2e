/* Decides whether the primary's partitions are plain or mergeable (crdt/term.h, ADR 260).
 *
 * With primaries they are plain, unless something has to be merged: the data of a node or cluster
 * that joins, or the writes of all members after a change to `writers = any`.
 *
 * Invariant: a partition becomes plain only while every member is connected, agrees, and has
 * reported no write that the primary lacks.
 */
#include "membership/membership.h"

#include "bulkhead/store/replicated.h"
#include "state/lookup.h"
#include "transport/transport.h"
#include "util/util.h"

enum {
	MERGE_US = 10 * 1000 * 1000, /* the other cluster dials again every second */
	RETRY_US = 30 * 1000 * 1000,
	/* A replica gets no write to a converted partition until it has taken the copy. */
	UNCOPIED_MAX = 32,
};

static const struct vector *own(const struct mesh *m, unsigned p)
{
	return stored_get(&m->partition[p].applied);
}

/* ---- wishes ---- */

static enum peer_wish own_wish(const struct mesh *m)
{
	if (m->forms.merge_us != 0 && elapsed_us(m, m->forms.merge_us) < MERGE_US)
		return PEER_WISH_MERGEABLE;
	if (m->members.saved_protocol < PEER_VERSION_5 || !m->primary.is_on ||
	    m->members.table.rule_change.refuses_writes || m->loading.stage != LOAD_IDLE)
		return PEER_WISH_NONE;
	/* Until then a worker has consumer groups that it has yet to send, as operations. */
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (!(m->channel[i].membership & MEMBERSHIP_GROUPS_SHARED))
			return PEER_WISH_NONE;
	}
	return PEER_WISH_PLAIN;
}

void forms_send(const struct mesh *m, struct peer_link *l)
{
	const enum peer_wish wish = own_wish(m);
	if (wish == l->forms.sent || m->members.table.protocol < PEER_VERSION_5)
		return;
	const size_t begin = peer_begin(link_out(l), PEER_WISH);
	wire_put_u8(link_out(l), l->forms.sent = wish);
	wire_end_section(link_out(l), begin);
}

void forms_on_wish(struct link_forms *forms, struct wire *in)
{
	const unsigned wish = wire_u8(in);
	if (wire_require(in, wish <= PEER_WISH_MERGEABLE))
		forms->theirs = wish;
}

/* ---- the primary's choice ---- */

static unsigned count_uncopied(const struct mesh *m)
{
	struct partset uncopied = { 0 };
	for (unsigned i = 0; i < m->links; i++) {
		const struct partset shared =
			partset_common(m->primary.writable, &m->link[i]->ownership.wants);
		PARTSET_EACH (p, &shared) {
			if (!vector_is_plain(own(m, p)) &&
			    vector_is_plain(peer_latest(m->link[i], p)))
				partset_add(&uncopied, p);
		}
	}
	return partset_count(&uncopied);
}

struct form_policy forms_policy(const struct mesh *m)
{
	const enum peer_wish wish = own_wish(m);
	bool has_all = members_hash(m) != 0, all_agree = wish == PEER_WISH_PLAIN;
	bool all_want_any = m->primary.stance.writers == MESH_WRITERS_ANY && m->consensus == NULL;
	bool must_merge = wish == PEER_WISH_MERGEABLE;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		has_all &= l->primary.has_arrived && l->report.has_arrived;
		all_agree &= l->forms.theirs == PEER_WISH_PLAIN;
		all_want_any &= l->primary.stance.writers == MESH_WRITERS_ANY;
		must_merge |= l->forms.theirs == PEER_WISH_MERGEABLE;
	}
	struct form_policy policy = { FORMS_STAY, UNCOPIED_MAX };
	if (must_merge || (has_all && all_want_any)) {
		policy.goal = FORMS_TO_MERGEABLE;
		policy.conversions -= (unsigned)num_min(count_uncopied(m), UNCOPIED_MAX);
	} else if (has_all && all_agree) {
		policy.goal = FORMS_TO_PLAIN;
	}
	return policy;
}

static bool has_foreign_peer(const struct mesh *m, unsigned p)
{
	for (unsigned i = 0; i < m->links && m->consensus == NULL; i++) {
		const struct peer_link *l = m->link[i];
		if (partset_has(&l->report.behind, p) &&
		    vectors_have_forked(peer_latest(l, p), own(m, p)) &&
		    vector_is_foreign(peer_latest(l, p), own(m, p)))
			return true;
	}
	return false;
}

static bool has_all_writes(const struct mesh *m, unsigned p)
{
	for (unsigned i = 0; i < m->links; i++) {
		if (!vector_includes(own(m, p), peer_latest(m->link[i], p)) ||
		    report_shard(m->link[i], p)->is_stalled)
			return false;
	}
	return true;
}

bool forms_choose(const struct mesh *m, struct form_policy *policy, unsigned p)
{
	const bool is_plain = vector_is_plain(own(m, p));
	if (m->now.mono_us < m->forms.retry_us)
		return is_plain;
	if (!is_plain)
		return policy->goal == FORMS_TO_PLAIN && has_all_writes(m, p);
	if (policy->conversions == 0 ||
	    (policy->goal != FORMS_TO_MERGEABLE && !has_foreign_peer(m, p)))
		return true;
	policy->conversions--;
	return false;
}

void forms_note_refusal(struct mesh *m, unsigned p, enum refusal refusal)
{
	m->forms.retry_us = m->now.mono_us + RETRY_US;
	events_log(m, true, "shard %u cannot convert its data, and will try again: %s",
		   m->partition[p].channel->shard, refusal_text(refusal));
}

/* ---- what needs mergeable partitions ---- */

bool forms_has_plain(const struct mesh *m)
{
	bool has = false;
	for (unsigned p = 0; p < BH_PARTITIONS && !has; p++) {
		has = vector_is_plain(own(m, p));
		for (unsigned i = 0; i < m->links; i++)
			has |= vector_is_plain(peer_latest(m->link[i], p));
	}
	return has;
}

bool forms_permit_writers(const struct mesh *m)
{
	bool is_loading = m->loading.stage != LOAD_IDLE;
	for (unsigned i = 0; i < m->links && m->members.table.protocol >= PEER_VERSION_5; i++)
		is_loading |= m->link[i]->forms.theirs == PEER_WISH_NONE;
	return channels_have_reported(m) && !forms_has_plain(m) && !is_loading;
}

bool forms_need_primary(const struct mesh *m)
{
	bool needs = false;
	for (unsigned p = 0; p < BH_PARTITIONS && !needs; p++) {
		needs = vector_is_plain(own(m, p));
		for (unsigned i = 0; i < m->links && needs; i++)
			needs = vector_term(peer_latest(m->link[i], p)) <= vector_term(own(m, p));
	}
	return needs;
}

bool forms_admit_merge(struct mesh *m)
{
	if (m->consensus != NULL)
		return true; /* a node with data of its own is refused later (causal/replace.c) */
	m->forms.merge_us = m->now.mono_us;
	return channels_have_reported(m) && !forms_has_plain(m);
}
