/* Invariant: from the rollback until the check has passed, no other process reads keys from the
 * arena. If this process dies meanwhile, for whatever reason, its successor reloads. */
#include "verify.h"

#include <inttypes.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/tx.h"
#include "crossshard/fence.h"
#include "request/blob.h"
#include "request/messages.h"
#include "wal/log.h"

static void visit_replies(const struct shard *sh, void (*visit)(const void *block, void *arg),
			  void *arg)
{
	for (unsigned slot = 0; slot < BH_PROXIES_MAX; slot++) {
		for (unsigned i = 0; i < BH_RING_GENERATIONS; i++) {
			if (!blob_verify(sh, &sh->page->link[slot][i], visit, arg) ||
			    !messages_verify(sh, &sh->page->backlog[slot][i], visit, arg))
				visit(NULL, arg); /* is no block, and so fails the check */
		}
	}
}

static void show_progress(void *arg)
{
	struct worker *w = arg;
	w->hooks.read_control_while_loading(w);
}

/* Returns why the arena cannot be kept, or NULL. */
static const char *find_fault(struct worker *w, bool *ret_rolled_back)
{
	const char *why = NULL;
	if (fence_recover(w, true))
		tx_discard(&w->shard); /* commits, as the other shards did */
	const enum tx_recovery recovery = tx_recover_unverified(&w->shard);
	if (recovery == TX_RECOVERY_CORRUPT)
		return "the undo area is corrupt";
	*ret_rolled_back = recovery == TX_RECOVERY_ROLLED_BACK;
	backlog_publish(&w->shard); /* a handover waits for it */
	log_finish_predecessor(w);
	(void)keyspace_verify_with_progress(&w->shard, visit_replies, show_progress, w, &why);
	return why;
}

bool verify_take_over(struct worker *w, bool *ret_rolled_back)
{
	const uint64_t begun_ms = clock_mono_ms();
	const char *why = find_fault(w, ret_rolled_back);
	if (why != NULL) {
		log_error("the memory of shard %u cannot be kept (%s): cold start", w->index, why);
		return false;
	}
	(void)tx_recover(&w->shard, true);
	w->page->verified_ms = clock_mono_ms();
	w->page->stats.warm_starts++;
	log_warn("verified the memory of shard %u in %" PRIu64 " ms; keeping its data", w->index,
		 w->page->verified_ms - begun_ms);
	return true;
}
