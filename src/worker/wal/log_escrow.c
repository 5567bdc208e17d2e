/* At a start from files: what the shard owes by the escrow (log/escrow.h) is run, and logged as it
 * would have been. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/redo.h"
#include "bulkhead/log/names.h"
#include "bulkhead/store/tx.h"
#include "wal/log-local.h"
#include "wal/wal.h"

#define FILE_NAME LOG_DIR "/" ESCROW_NAME
/* Places in it, as log_try_apply() knows them. */
#define IN_ESCROW (1ull << 62)

static void refuse(const struct worker *w, const char *why)
{
	if (w->settings.recover != RECOVERY_TRUNCATE)
		fatal(EX_CONFIG,
		      FILE_NAME " cannot be used for shard %u: %s; --recover=truncate starts "
				"without it, which may leave cross-shard transactions partly "
				"applied",
		      w->index, why);
	log_error(FILE_NAME " cannot be used for shard %u: %s; its writes are LOST, as recover = "
			    "truncate allows",
		  w->index, why);
}

void log_read_escrow(struct worker_log *log, struct wal_found *found, struct escrow *ret)
{
	const struct worker *w = log->w;
	int err = escrow_read(log_ask(log, LOG_ESCROW, 0, NULL), true, ret);
	if (err != 0)
		refuse(w, err == -EBADMSG ? "it is corrupt" : strerror(-err));
	if (!escrow_fits(ret, w->index, found->last_key)) {
		refuse(w, "the WAL has lost records that were synced");
		buf_free(&ret->parts);
	}
	escrow_spare(ret, w->index, found);
}

/* Each successor begins with the first part, so all that end workers are remembered; and behind
 * too many of them nothing is tried any more. */
static bool may_try(struct worker_log *log, uint64_t key)
{
	uint64_t *given_up = log->w->page->log.given_up;
	unsigned n = 0;
	for (; n < LOG_GIVEN_UP_MAX && given_up[n] != 0; n++) {
		if (given_up[n] == key)
			return false;
	}
	if (n == LOG_GIVEN_UP_MAX)
		return key < given_up[n - 1];
	if (log_try_apply(log, IN_ESCROW | key))
		return true;
	given_up[n] = key;
	return false;
}

/* What cannot be run would have been answered an error. That is no reason to keep a node down. But
 * only the operator gives up a part that ends workers, as in successor.c. */
static void redo_part(struct worker_log *log, const struct escrow_part *part, const void *commands)
{
	struct shard *sh = &log->w->shard;
	const char *why = "workers died repeatedly while replaying it";
	bool tries = may_try(log, part->key);
	if (!tries && log->w->settings.recover != RECOVERY_TRUNCATE)
		refuse(log->w, why);
	tx_begin(sh);
	if (tries) {
		FAULT_POINT("escrow.redo");
		why = redo_run(sh, log->w->shards, commands, part->bytes);
	}
	if (why)
		log_error("the part of shard %u in cross-shard transaction %" PRIu64 " is LOST: %s",
			  sh->index, part->key, why);
	sh->journal.key = part->key - sh->page->log.key_base;
	sh->journal.shards = part->shards;
	tx_commit(sh);
	log_end_apply(log);
	FAULT_POINT("escrow.redone");
}

void log_redo(struct worker_log *log, const struct escrow *e)
{
	struct worker *w = log->w;
	uint64_t after = w->page->log.last_key, now_ms = w->shard.now_ms, count = 0;
	struct escrow_part part;
	const void *commands;
	size_t at = 0;
	w->shard.now_ms = e->head.made_ms;
	for (; (commands = escrow_next(e, w->index, after, &at, &part)); count++) {
		redo_part(log, &part, commands);
		w->hooks.read_control_while_loading(w);
	}
	w->shard.now_ms = now_ms;
	log_turn(w);
	if (count > 0)
		log_info("completed %" PRIu64 " cross-shard transactions from " FILE_NAME, count);
}
