/* Taking over a shard (PROTOCOLS 2).
 *
 *   fresh  nothing was ever stored: format
 *   warm   the predecessor was stopped or killed from outside: roll back what it left open, publish
 *          what it had committed, go on with the next request in the same rings
 *   verify it crashed, and worker-crash = verify: warm if the arena passes a check, else cold
 *   cold   it crashed (or the layout differs): the dataset is not trusted. It comes back from the
 *          log. Without one, a cache starts empty, and any other node stops. Positions in the
 *          shardpage are kept: published replies are delivered, requests not yet run go to the new
 *          dataset, and the request that crashed is answered WORKERLOST, not run again. The
 *          exception is a part of a split write.
 *
 * Every step may be cut short by another kill and is repeated by the next successor.
 */
#include <inttypes.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/tx.h"
#include "crossshard/crossshard.h"
#include "worker-local.h"
#include "request/request.h"
#include "wal/wal.h"

#define PART_LOST \
	"WORKERLOST the shard crashed twice while it ran its part of this command: only the " \
	"other shards may have run theirs"

/* Workers that one request may take with it before it is answered instead of run again. */
enum { FATAL_DEATHS_MAX = 3 };
/* The same for a part of a split write that crashes them. The quarantine begins at that count. */
enum { PART_DEATHS_MAX = 2 };

static void start_page(struct worker *w)
{
	struct shardpage *page = w->page;
	page->abi = BH_ABI;
	page->shard = w->index;
	page->layout_hash = arena_layout_hash();
	page->open_link = page->fatal_link = UINT64_MAX;
	memset(&page->fence, 0, sizeof(page->fence));
	page->magic = SHARDPAGE_MAGIC;
}

static bool page_is_usable(const struct shardpage *page)
{
	return page->magic == SHARDPAGE_MAGIC && page->abi == BH_ABI &&
	       page->layout_hash == arena_layout_hash();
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
	(void)keyspace_verify(&w->shard, blob_visit_all, show_progress, w, &why);
	return why;
}

/* `worker-crash = verify` (ADR 125): ends the predecessor's open transaction, checks the arena and
 * opens it to readers. Returns false, and logs why, if the shard has to reload.
 *
 * Invariant: from the rollback until the check has passed, no other process reads keys from the
 * arena. If this process dies meanwhile, for whatever reason, its successor reloads. */
static bool start_verified(struct worker *w, bool *ret_rolled_back)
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

static bool start_warm(struct worker *w, bool *ret_rolled_back)
{
	/* The supervisor does not learn that a warm start has turned cold until it is complete. */
	if (w->page->state == SHARD_LOADING) {
		log_warn("the last cold start of shard %u did not finish: repeating it", w->index);
		return false;
	}
	if (!page_is_usable(w->page) || !arena_attach(&w->shard, w->arena_memory, w->arena_bytes)) {
		log_error("the shared memory of shard %u is incompatible with this build: cold "
			  "start",
			  w->index);
		return false;
	}
	if (w->go.mode == START_VERIFY)
		return start_verified(w, ret_rolled_back);
	if (fence_recover(w, true)) {
		tx_recover_commit(&w->shard);
		w->page->stats.warm_starts++;
		log_info("committed the interrupted request, as the other shards did");
		return true;
	}
	switch (tx_recover(&w->shard, true)) {
	case TX_RECOVERY_CLEAN:
		break;
	case TX_RECOVERY_ROLLED_BACK:
		*ret_rolled_back = true;
		log_info("rolled back the interrupted request");
		break;
	case TX_RECOVERY_CORRUPT:
		log_error("the undo area of shard %u is corrupt: cold start", w->index);
		return false;
	}
	w->page->stats.warm_starts++;
	return true;
}

/* DEBUG RELOAD: the predecessor has left so that the data is loaded. */
static bool is_to_reload(const struct worker *w)
{
	const struct checkpoint_words *c = &w->page->checkpoint;
	return w->log && c->reload_wanted != c->reloaded && log_has_data(w);
}

static void start_cold(struct worker *w)
{
	const uint64_t keys = shardpage_sum(w->page, w->page->keys);
	w->page->state = SHARD_LOADING;
	if (w->go.must_keep_memory)
		fatal(EX_DATAERR, "shard %u has lost its memory, and has no WAL", w->index);
	w->page->search.session = 0; /* the recovered data may differ from what was indexed */
	w->shard.arena = NULL;
	if (!page_is_usable(w->page)) {
		start_page(w);
	} else {
		/* What the others have committed is in the log buffer, and counts. */
		if (fence_recover(w, false))
			tx_discard(&w->shard);
		if (tx_recover(&w->shard, false) == TX_RECOVERY_CORRUPT)
			tx_discard(&w->shard);
		else
			backlog_publish(&w->shard); /* a handover waits for it */
		log_finish_predecessor(w);
	}
	worker_format(w);
	atomic_store_explicit(&w->page->scripts_lost, w->shards > 1, memory_order_relaxed);
	w->page->stats.cold_starts++;
	if (log_load(w)) {
		struct checkpoint_words *c = &w->page->checkpoint;
		atomic_store_explicit(&c->reloaded, c->reload_wanted, memory_order_release);
		log_warn("cold start of shard %u: its data was recovered from disk", w->index);
		return;
	}
	log_error("COLD START of shard %u: its %llu keys are gone (no WAL to recover from)",
		  w->index, (unsigned long long)keys);
}

/* Returns true if the record at `wanted` is next, or becomes so once the earlier members of its
 * aborted group have been sent back. The earlier requests of its run have been rolled back, and are
 * left to the main loop. */
static bool advance_to(struct worker *w, struct link *l, uint64_t wanted, struct request_head *ret)
{
	const uint64_t tail = request_reader_tail(&l->reader);
	for (;;) {
		uint64_t position = link_position(w, l)->applied;
		if (request_ring_next(&l->reader, tail, &position, ret) != RING_RECORD)
			return false;
		if (position < wanted && ret->kind == REQUEST_SINGLE &&
		    !(ret->flags & REQUEST_MEMBER))
			l->lost_mark = wanted + 1;
		if (position >= wanted || !(ret->flags & REQUEST_MEMBER))
			return position == wanted;
		serve_request(w, l, ret, position, false);
	}
}

/* The other shards keep their parts of such a write, so dropping this one would leave half. */
static bool is_part_of_split_write(const struct request_head *head)
{
	return head->kind == REQUEST_MULTI && !(head->flags & REQUEST_FENCED) &&
	       head->command < COMMAND__COUNT &&
	       (command_table[head->command].flags & (CMD_WRITE | CMD_ADMIN)) == CMD_WRITE;
}

/* Returns true if the part stays at the front of its ring, and false if it is given up. A shard
 * with data would then show half a write, so it is held unless the operator allows that. */
static bool runs_part_again(struct worker *w, const struct request_head *head)
{
	const char *name = command_table[head->command].name;
	if (w->page->fatal_deaths < PART_DEATHS_MAX) {
		log_info("the interrupted part of a cross-shard %s runs again", name);
		return true;
	}
	const bool has_lost_keys = w->go.mode == START_COLD && !w->log;
	if (!has_lost_keys && w->settings.recover != RECOVERY_TRUNCATE) {
		w->page->fatal_deaths = 0; /* a restart by the operator tries again */
		fatal(EX_CONFIG,
		      "the part of shard %u in a cross-shard %s has ended %d workers; "
		      "bulkheadctl restart worker %u tries it again, and a start with "
		      "--recover=truncate may give it up",
		      w->index, name, PART_DEATHS_MAX, w->index);
	}
	log_error("the part of shard %u in a cross-shard %s is LOST, because it has ended %d "
		  "workers; the other shards keep their parts",
		  w->index, name, PART_DEATHS_MAX);
	return false;
}

/* The request that was running when the predecessor crashed gets its answer. Returns true if it
 * was a part of a split write. */
static bool answer_open_request(struct worker *w, uint64_t open_link, uint64_t open_position)
{
	if (open_link == UINT64_MAX)
		return false;
	for (unsigned i = 0; i < w->links_used; i++) {
		struct link *l = &w->links[i];
		if (!l->in_use || !l->is_ready || l->is_broken ||
		    open_link != ((uint64_t)l->slot << 8 | l->index))
			continue;
		struct request_head head;
		if (!advance_to(w, l, open_position, &head))
			return false;
		const bool is_part = is_part_of_split_write(&head);
		if (is_part && runs_part_again(w, &head))
			return false;
		serve_lose(w, l, &head, open_position, is_part ? PART_LOST : WORKERLOST);
		doorbell_kick(w->proxy_bells[l->slot].fd);
		return is_part;
	}
	return false;
}

/* A request that asks for more memory than there is ends its worker by fatal() or by the kernel's
 * OOM killer: no damage, so a warm start, which would run it again, for ever. */
static bool is_fatal_again(struct shardpage *page, uint64_t open_link, uint64_t open_position)
{
	if (open_link != page->fatal_link || open_position != page->fatal_position) {
		page->fatal_link = open_link;
		page->fatal_position = open_position;
		page->fatal_deaths = 0;
	}
	page->fatal_deaths++;
	return open_link != UINT64_MAX && page->fatal_deaths >= FATAL_DEATHS_MAX;
}

bool worker_take_over(struct worker *w)
{
	struct shardpage *page = w->page;
	uint64_t open_link = page->magic == SHARDPAGE_MAGIC ? page->open_link : UINT64_MAX;
	uint64_t open_position = page->open_position;
	bool was_rolled_back = false;
	switch (w->go.mode) {
	case START_FRESH:
		start_page(w);
		worker_format(w);
		(void)log_load(w);
		break;
	case START_WARM:
	case START_VERIFY:
		if (start_warm(w, &was_rolled_back) && !is_to_reload(w) &&
		    !FAULT_BREAKS("takeover.warm")) {
			log_resume(w);
			break;
		}
		w->go.mode = START_COLD;
		start_cold(w);
		break;
	default:
		start_cold(w);
		break;
	}
	/* Gossip takes a recovering shard as fenced, so the routes are read after this store. */
	if (atomic_exchange(&page->is_recovering, false))
		ownership_refresh();
	if (w->go.mode != START_WARM || !FAULT_BREAKS("takeover.wal"))
		log_attach(w);
	feed_host_start(w);
	search_host_start(w);
	replication_start(w);
	blob_count(w);
	messages_start(w);
	tracking_listen(&w->shard);
	script_host_forget(w);
	page->stats.watched_keys = 0;
	links_refresh(w);
	w->is_lost = is_fatal_again(page, open_link, open_position) || w->go.skip_open;
	life_begin(&page->fence);
	fence_resume(w, was_rolled_back);
	const bool has_lost_part = w->is_lost && answer_open_request(w, open_link, open_position);
	w->is_lost = false;
	page->open_link = UINT64_MAX;
	page->stats.waiters = page->stats.awaited_keys = page->stats.awaited_group_keys = 0;
	atomic_store_explicit(&page->generation, w->generation, memory_order_relaxed);
	atomic_store_explicit(&page->state, SHARD_UP, memory_order_release);
	if (w->go.died_mono_ns)
		page->stats.last_start_pause_us =
			(int64_t)(clock_mono_ns() - w->go.died_mono_ns) / 1000;
	return has_lost_part;
}
