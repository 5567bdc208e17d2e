/* Strong mode: lets a replica catch up without memory for the old data beside the new.
 *
 * When a worker is short of memory, the gate closes. The complete copies are then adopted, which
 * frees what they replace, and the partition that did not fit is dropped and copied again. So a
 * replica needs only the memory that its primary needs.
 *
 * Invariant: a dropped partition is due to be replaced, so no cut is reached without it.
 */
#include "sync/causal/room.h"

#include "bulkhead/base/panic.h"
#include "sync/causal/replace.h"
#include "sync/repair.h"
#include "transport/channel.h"

bool room_request(struct mesh *m, unsigned p)
{
	if (m->consensus == NULL || !m->consensus->log.replacement.is_planned)
		return false;
	m->causal->gate.wants_flush = true; /* a pending state or removal may free the memory */
	if (stored_get(&m->partition[p].applied)->count == 0)
		return false;
	partset_add(&m->consensus->log.replacement.crowded, p);
	repair_cancel(m, p);
	return true;
}

bool room_is_awaited(const struct mesh *m, unsigned p)
{
	return m->consensus != NULL && partset_has(&m->consensus->log.replacement.crowded, p);
}

void room_step(struct mesh *m)
{
	struct cut_log *log = &m->consensus->log;
	const uint64_t source =
		m->causal->rollback.stage == ROLLBACK_RESTORING ? UINT64_MAX : log->term;
	if (log->source == NULL)
		log->replacement.crowded = (struct partset){ 0 };
	if (source == log->copies_source)
		return;
	log->copies_source = source;
	for (unsigned i = 0; i < m->self.shards; i++)
		channel_put(&m->channel[i], WORKER_COPY_SOURCE,
			    (struct slice){ (const uint8_t *)&source, sizeof(source) });
}

void room_vacate(struct mesh *m, unsigned p)
{
	const uint8_t partition = (uint8_t)p;
	BH_ASSERT(m->causal->gate.state == MESH_GATE_CLOSED);
	channel_put(m->partition[p].channel, WORKER_VACATE, (struct slice){ &partition, 1 });
	m->causal->gate.has_unanswered_flush = true;
}

void room_make(struct mesh *m)
{
	struct replacement *r = &m->consensus->log.replacement;
	BH_ASSERT(m->held.bytes == 0);
	PARTSET_EACH (p, &r->crowded) {
		repair_cancel(m, p);
		repair_retry_now(m, p);
		replace_add(m, p);
		room_vacate(m, p);
	}
	r->crowded = (struct partset){ 0 };
}
