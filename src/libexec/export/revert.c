/* Undoes a conversion for replication that did not finish (ADR 109).
 *
 * A node exchanges data with peers only once all its shards have converted. Until then the visible
 * data is that of a standalone node, and nobody else knows its dots, so they can be dropped.
 *
 * They are also dropped from a member's archive that was restored outside its cluster.
 */
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/log/names.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/replicated.h"
#include "export-local.h"

static unsigned membership_of(const struct source *s)
{
	static struct copy copy;
	copy_begin(&copy, s->shard, source_bytes(s));
	(void)copy_scan(&copy, s, NULL, NULL);
	const unsigned membership = replicated_membership(&copy.sh);
	copy_end(&copy);
	return membership;
}

/* The copy is discarded after its checkpoint, so nothing needs to be freed. */
static void drop_metadata(struct shard *sh)
{
	struct keyspace_root *root = sh->arena->root;
	root->member = (struct cluster_member){ 0 };
	memset(root->replicated, 0, sizeof(root->replicated));
}

bool revert_conversion(int dir_fd, const struct source *sources, unsigned n, unsigned shards)
{
	unsigned of_any = 0, of_all = MEMBERSHIP_ALL;
	if (faccessat(dir_fd, LOG_DIR "/" WAL_DETACHED_NAME, F_OK, 0) == 0) {
		log_warn("the data is from the archive of a cluster member, and node-id is not "
			 "set: rewriting it for a standalone node, which must not join that "
			 "cluster");
		divide(dir_fd, sources, n, shards, drop_metadata);
		return true;
	}
	for (unsigned i = 0; i < n; i++) {
		const unsigned membership = membership_of(&sources[i]);
		/* It has run as a member, so a shard that is not converted has lost its files. */
		if (membership & MEMBERSHIP_VERSION_3)
			return false;
		of_any |= membership;
		of_all &= membership;
	}
	if (of_all & MEMBERSHIP_CONVERTED)
		return false;
	if (of_any != 0) {
		log_info("the conversion for replication did not finish, and node-id is not set: "
			 "rewriting the data for a standalone node");
		divide(dir_fd, sources, n, shards, drop_metadata);
	}
	return true;
}
