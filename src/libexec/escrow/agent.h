/* What the files of the escrow's agent share (log/escrow.h, ADR 28).
 *
 *   main.c      what the supervisor hands over, and the course of it all
 *   survey.c    how far the logs are on the disk, and whether nothing is missing with the rings
 *   rings.c     what a shard has not run yet
 *   stand_in.c  the end of the log of a shard that has no worker
 */
#ifndef BULKHEAD_LIBEXEC_ESCROW_AGENT_H
#define BULKHEAD_LIBEXEC_ESCROW_AGENT_H

#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/link.h"
#include "bulkhead/log/escrow.h"

struct agent_shard {
	struct shardpage *page; /* written by stand_in.c only */
	const struct reply_segment *replies;
	int dir;
	uint64_t released; /* its log's word, once the escrow's key was chosen */
	bool has_refused;  /* its disk, what was written for a dead worker */
};

struct agent_requests {
	struct control_segment told;
	const struct request_segment *segment;
};

struct agent {
	struct control_escrow order;
	const struct clockpage *clock;
	struct agent_shard shard[BH_SHARDS_MAX];
	struct agent_requests requests[BH_LINKS_MAX];
	unsigned request_count;
};

/* ---- survey.c ---- */

/* Fills the escrow, whose key is set. False: that cannot be done yet, because of *ret_shard. */
bool survey_all(struct agent *a, struct escrow *e, unsigned *ret_shard);

/* ---- rings.c ---- */

/* Adds the parts in the shard's rings with keys above kept[shard], up to the escrow's. What its
 * worker runs meanwhile is missing or garbled: the caller looks afterwards whether there was any.
 * True: among them is an operation whose home has read this shard. */
bool rings_copy(const struct agent *a, unsigned shard, struct escrow *e);

/* ---- stand_in.c ---- */

/* Is the shard's page about the log in question, and has the node's start come to its end there? */
bool has_log(const struct agent *a, unsigned shard);
/* If the shard has no worker, does what that would have done next: hands over what was committed,
 * writes and syncs it. False: it has one. Blocks on the disk. */
bool stand_in(struct agent *a, unsigned shard);

#endif
