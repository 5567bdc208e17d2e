/* A replica's lifetime.
 *
 * Invariant: a new epoch starts above every stamp that this node can have issued before.
 */
#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/crdt/copy.h"
#include "bulkhead/store/arena.h"
#include "copy/copy.h"
#include "crdt-local.h"
#include "diff/diff.h"
#include "merge/merge.h"
#include "object/stamps.h"
#include "object/subscribers.h"
#include "plain/plain.h"
#include "round-local.h"

enum { COPY_KEEP_MS = 60000 };

static bool can_keep_backlog(const struct replica *r)
{
	const struct replica_words *ring = &r->sh->page->replica;
	const uint64_t size = ring->size, configured = r->config.backlog_bytes;
	const bool has_grown =
		r->config.may_grow_backlog && size > configured && size % configured == 0;
	const bool was_killed_in_reset = ring->begin > ring->end;
	return (size == configured || has_grown) && !was_killed_in_reset;
}

struct replica *replica_create(struct shard *sh, const struct replica_config *config)
{
	const struct cluster_member *member = &sh->arena->root->member;
	struct replica *r = mem_calloc(1, sizeof(*r));
	r->sh = sh;
	r->types = object_types;
	r->config = *config;
	r->config.piece_bytes = config->piece_bytes != 0 ? config->piece_bytes : PIECE_BYTES;
	r->config.copy_keep_ms = config->copy_keep_ms != 0 ? config->copy_keep_ms : COPY_KEEP_MS;
	r->has_leftovers = true;
	r->first = partition_first(sh->index, config->shards);
	r->end = partition_first(sh->index + 1, config->shards);
	sh->actor = (uint16_t)config->node_id;
	bool is_new_epoch = member->epoch_start_ms == 0 || member->node_id != config->node_id;
	replica_watch_clock(r, is_new_epoch);
	unfinished_refresh(r);
	in_place_reset(r);
	round_start(r, is_new_epoch);
	cut_start(r);
	if (is_new_epoch || !can_keep_backlog(r))
		backlog_reset(sh, config->backlog_bytes);
	if (is_new_epoch)
		replica_begin_epoch(r);
	r->grown_ms = sh->now_ms; /* a predecessor may have enlarged the backlog */
	retention_init(r);
	subscribers_init(r);
	record_attach(r);
	r->shedding.partition = r->first;
	form_review(r);
	return r;
}

void replica_destroy(struct replica *r)
{
	if (r == NULL)
		return;
	for (unsigned p = r->first; p < r->end; p++) {
		source_cancel(r, p);
		receiver_cancel(r, p);
		compare_cancel(r, p);
		drop_revoke(r, p);
	}
	record_detach(r);
	assembly_free(r);
	subscribers_reset(r);
	accesses_reset(r);
	r->sh->recording.subscribers = NULL;
	r->sh->recording.reclaim_ms = 0;
	r->sh->recording.mono_ms = NULL;
	for (unsigned i = 0; i < r->buffers_count; i++) {
		buf_free(r->buffers[i]);
		mem_free(r->buffers[i]);
	}
	mem_free(r->buffers);
	buf_free(&r->prior.value);
	buf_free(&r->conflicts);
	buf_free(&r->spooled);
	buf_free(&r->restarts);
	buf_free(&r->conversion.large);
	audit_cancel_all(r);
	mem_free(r);
}
