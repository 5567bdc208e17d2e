#ifndef BULKHEAD_MESH_SYNC_PREFIX_LIVE_CUTS_H
#define BULKHEAD_MESH_SYNC_PREFIX_LIVE_CUTS_H

#include "bulkhead/log/cut.h"
#include "state/mesh.h"

/* Each function takes the node's channels and their number. */

/* Reads a cut from the WALs. The parts that the `abandoned` shards lack are not waited for. */
void live_cuts_take(const struct worker_channel *channels, unsigned shards, uint64_t abandoned,
		    struct wal_live_cut *ret);
/* For each record that a scan passes, at that position. */
void live_cuts_note_record(struct shard_sections *s, uint64_t position,
			   const struct backlog_record *record);
/* Finds that cut in the backlogs, whose `committed` was read after it. Returns true if `latest` has
 * moved. */
bool live_cuts_advance(struct live_cuts *cuts, struct worker_channel *channels, unsigned shards,
		       const struct wal_live_cut *cut);

/* Returns a cut that is nowhere before `from`: the furthest within so many bytes, or else the
 * nearest. NULL: there is none yet. It is valid until the next call of live_cuts_advance(). */
const uint64_t *live_cuts_choose(const struct live_cuts *cuts, unsigned shards,
				 const uint64_t *from, uint64_t bytes);

#endif
