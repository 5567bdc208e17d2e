/* A member can be without partitions while it copies them from a peer. An export of its files
 * would look like a good backup, so it fails instead. */
#include <sysexits.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/mesh/table_file.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/keyspace.h"
#include "export-local.h"

#define ADVICE "Let it catch up with its peers, or export another member"

void incomplete_check_directory(const char *dir)
{
	static struct member_table table;
	if (!membership_read(dir, &table))
		return;
	if (table.data_state != DATA_WHOLE)
		fatal(EX_DATAERR,
		      "this node lacks data: it is in the middle of a state sync. " ADVICE);
	partset_join(&table.dropped, &table.lost);
	if (!partset_is_empty(&table.dropped))
		fatal(EX_DATAERR,
		      "this node lacks data: it awaits a copy of %u of its partitions. " ADVICE,
		      partset_count(&table.dropped));
}

void incomplete_check_shard(const struct shard *sh)
{
	if (sh->arena->root->member.is_partial)
		fatal(EX_DATAERR, "this node lacks data: it has a part of a peer's state. " ADVICE);
}
