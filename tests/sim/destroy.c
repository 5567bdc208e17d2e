/* Frees a mesh. The gossip process never does, since its mesh lasts until it exits. */
#include "bulkhead/base/mem.h"
#include "invariants.h"
#include "membership/membership.h"
#include "mesh-local.h"
#include "sync/causal/causal.h"
#include "sync/sync.h"
#include "sync/prefix/prefix.h"

static void free_causal(struct mesh *m)
{
	struct causal *c = m->causal;
	if (c == NULL)
		return;
	pending_reset(m);
	buf_free(&c->libraries.own);
	buf_free(&c->libraries.reached);
	vectors_free(&c->gate.unverified);
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		stored_free(&c->own.cut[p]);
	mem_free(c);
	if (m->consensus != NULL)
		buf_free(&m->consensus->log.base);
	mem_free(m->consensus);
}

static void free_cuts(struct mesh *m)
{
	for (unsigned i = 0; i < BH_SHARDS_MAX; i++) {
		buf_free(&m->held.items[i]);
		fifo_free(&m->live_cuts.sections[i].list);
	}
	vectors_free(&m->held.safe);
	fifo_free(&m->live_cuts.earlier);
}

static void free_files(struct mesh *m)
{
	segment_free(&m->redo.segment);
	fifo_free(&m->redo.unwritten);
	buf_free(&m->redo.file.job.bytes);
	segment_free(&m->loading.segment);
	segment_free(&m->loading.scanned);
	vectors_free(&m->loading.worker);
	fifo_free(&m->loading.unread);
	fifo_free(&m->spool.unwritten);
	buf_free(&m->spool.file.job.bytes);
	buf_free(&m->divergence.save.request);
}

static void free_members(struct mesh *m)
{
	for (struct peer *peer = m->peer; peer < m->peer + m->peer_slots; peer++) {
		for (unsigned p = 0; p < BH_PARTITIONS; p++)
			stored_free(&peer->unreached[p]);
	}
	leave_reset(m);
	for (unsigned i = 0; i < m->addresses; i++)
		mem_free(m->address[i]);
	buf_free(&m->primary.announcement);
}

static void free_partitions(struct mesh *m)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		stored_free(&m->partition[p].applied);
		stored_free(&m->partition[p].fed);
		stored_free(&m->partition[p].repair.goal);
		stored_free(&m->partition[p].repair.refused);
		stored_free(&m->release[p].vector);
		buf_free(&m->audit.relay[p].request);
	}
}

static void free_audit_round(struct audit_round *round)
{
	for (unsigned i = 0; i < round->copies; i++) {
		for (unsigned op = 0; op < AUDIT__COUNT; op++)
			buf_free(&round->copy[i].answer[op]);
	}
	buf_free(&round->findings);
}

static void free_definitions(struct known_definitions *all)
{
	EACH_DEFINITION (e, all) {
		buf_free(&e->name);
		buf_free(&e->body);
	}
	mem_free(all->entry);
}

void mesh_destroy(struct mesh *m)
{
	while (m->connections > 0)
		connection_destroy(m, m->connection[0]);
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (m->channel[i].stream != NULL)
			shard_view_detach(m, &m->channel[i]);
		buf_free(&m->channel[i].chunk);
	}
	free_causal(m);
	free_cuts(m);
	free_files(m);
	free_members(m);
	free_partitions(m);
	free_audit_round(&m->audit.round);
	for (unsigned kind = 0; kind < DEFINITION_KINDS; kind++)
		free_definitions(&m->definitions[kind]);
	buf_free(&m->admin_inbox);
	channel_counts_clear(&m->subscribers.own);
	channel_counts_clear(&m->subscribers.remote);
	mem_free(m);
}
