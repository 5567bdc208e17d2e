/* Keeps a torn replica from showing its parts, and from forgetting them (ADR 190, 191).
 *
 * A partition is *loose* once it has got a write outside a round that may be a part. While there is
 * one, each other partition that may lack a part is closed to readers. So an open partition has its
 * part of every transaction of which any open partition has one.
 *
 * The member table names the loose partitions before they get such a write, and until the rest is
 * durable. A process that finds them there learns from a primary what it lacks.
 *
 * Invariant: a partition opens only when its worker has reported its parts, or this node leads.
 */
#include "sync/whole/loose.h"

#include "bulkhead/mesh/torn.h"
#include "sync/whole/parts.h"
#include "transport/channel.h"

enum { SETTLE_US = 4 * TICK_US }; /* so that a state sync does not save the table for each state */

static bool is_replica(const struct mesh *m)
{
	return parts_apply(m) && partset_is_empty(&m->primary.active) &&
	       partset_is_empty(&m->primary.writable);
}

void loose_open(struct mesh *m)
{
	m->loose.partitions = m->members.table.torn;
	m->parts.is_unknown = !partset_is_empty(&m->loose.partitions);
}

/* The table names one partition or all, so it is saved at most twice. */
static void record(struct mesh *m, const struct partset *partitions)
{
	struct partset *torn = &m->members.table.torn;
	m->loose.whole_us = 0;
	if (partset_includes(torn, partitions))
		return;
	partset_join(torn, partitions);
	if (partset_count(torn) > 1)
		*torn = partset_all();
	m->loose.members_version = ++m->members.version;
}

/* Returns true if the undo file has these partitions, or could not undo anything. Otherwise undo.c
 * saves them. */
static bool have_bases(struct mesh *m, const struct partset *partitions)
{
	struct undo *u = &m->undo;
	if (u->stage == UNDO_NO_FILE || u->stage == UNDO_VOID || FAULT_BREAKS("whole.undo"))
		return true;
	if (u->stage == UNDO_CLOSED && u->file.end == 0) {
		u->stage = UNDO_SAVING;
		u->since_us = m->now.mono_us;
		u->is_used = u->is_quiet = u->is_logged = false;
		u->wanted = (struct partset){ 0 };
		wake_in(m, 0);
	}
	if (u->stage != UNDO_SAVING)
		return false;
	partset_join(&u->wanted, partitions);
	u->wanted_us = m->now.mono_us;
	const struct partset unfinished =
		partset_common(partset_without(*partitions, &u->saved), &m->spool.unfinished);
	if (!partset_is_empty(&unfinished) && m->spool.stage >= SPOOL_FREE &&
	    m->spool.stage <= SPOOL_SYNCING)
		u->failure = "it has lost the file of a state sync";
	return u->is_logged && partset_includes(&u->durable, partitions);
}

bool loose_permits(struct mesh *m, const struct partset *partitions)
{
	if (!is_replica(m) || FAULT_BREAKS("whole.restart"))
		return true;
	if (!have_bases(m, partitions))
		return false;
	record(m, partitions);
	return loose_is_recorded(m);
}

void loose_note(struct mesh *m, const struct partset *partitions)
{
	partset_join(&m->loose.partitions, partitions);
	m->undo.is_used |= partset_includes(&m->undo.durable, partitions);
}

static struct partset find_closed(const struct mesh *m)
{
	const struct partset *loose = &m->loose.partitions;
	if (m->undo.stage == UNDO_RESTORING)
		return partset_all();
	if (partset_is_empty(loose) || !is_replica(m))
		return (struct partset){ 0 };
	const struct partset lacking = parts_lacking(m);
	return partset_count(loose) == 1 ? partset_without(lacking, loose) : lacking;
}

struct partset mesh_closed_partitions(const struct mesh *m)
{
	if (m->catch_up.serves_while_syncing || FAULT_BREAKS("whole.read"))
		return (struct partset){ 0 };
	struct partset closed = find_closed(m);
	partset_join(&closed, &m->divergence.partitions);
	return closed;
}

static void review_record(struct mesh *m)
{
	struct loose *loose = &m->loose;
	bool is_durable = loose->whole_us != 0 && elapsed_us(m, loose->whole_us) > SETTLE_US;
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (loose->whole_us == 0)
			loose->lsn[i] = m->channel[i].vectors_lsn;
		is_durable &= channel_durable_lsn(&m->channel[i]) >= loose->lsn[i];
	}
	if (loose->whole_us == 0)
		loose->whole_us = m->now.mono_us;
	if (!is_durable)
		return;
	m->members.table.torn = (struct partset){ 0 };
	loose->members_version = ++m->members.version;
}

void loose_step(struct mesh *m)
{
	struct loose *loose = &m->loose;
	const struct partset lacking = parts_lacking(m), closed = find_closed(m);
	if (partset_is_empty(&lacking) || !is_replica(m))
		loose->partitions = (struct partset){ 0 };
	PARTSET_EACH (p, &closed) { /* its readers wait for the worker's report */
		const struct mesh_partition *part = &m->partition[p];
		part->channel->wants_poll |= partset_has(&m->parts.unapplied, p) &&
					     !partset_has(&m->parts.needed.open, p);
	}
	if (!partset_is_empty(&closed) && !FAULT_BREAKS("whole.restart"))
		record(m, &loose->partitions); /* a refusal within a round has not asked */
	else if (!partset_is_empty(&loose->partitions))
		loose->whole_us = 0;
	else if (!partset_is_empty(&m->members.table.torn))
		review_record(m);
}
