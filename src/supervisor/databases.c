/*
 * Each shard converts its data for replication by itself. If one of them then found a database
 * that cannot be replicated, undoing the others' work would take a rewrite of all the data.
 * So a file marks a directory that may have such databases, and keeps conversion from
 * beginning. It is written before a client can use them, and removed once they are seen empty.
 */
#include "supervisor.h"

#include <fcntl.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/supervisor/disk.h"

#define MARK_NAME "bulkhead.databases"

static bool is_marked; /* at the start */

static void create_mark(const struct supervisor *sup)
{
	const int fd = openat(sup->node.dir_fd, MARK_NAME, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0 || close(fd) != 0 || fsync(sup->node.dir_fd) != 0)
		fatal(EX_CANTCREAT, "cannot create %s/" MARK_NAME ": %m", sup->node.dir);
}

void databases_open(const struct supervisor *sup)
{
	is_marked = faccessat(sup->node.dir_fd, MARK_NAME, F_OK, 0) == 0;
	if (is_marked && cluster_mode(&sup->node.settings).is_member)
		fatal(EX_CONFIG,
		      "%s was used with more than the %d databases that a cluster replicates. "
		      "Empty the others, then start once with databases %d and without node-id",
		      sup->node.dir, BH_MEMBER_DBS, BH_MEMBER_DBS);
	if (!is_marked && sup->node.settings.databases > BH_MEMBER_DBS &&
	    !sup->node.is_dir_read_only)
		create_mark(sup);
}

void databases_loaded(const struct supervisor *sup)
{
	const unsigned databases = (unsigned)sup->node.settings.databases;
	unsigned needed = 0;

	for (uint32_t shard = 0; shard < sup->node.shards; shard++) {
		const struct shardpage *page = node_shard_page(&sup->node, shard);

		for (unsigned db = needed; db < shardpage_dbs(page); db++) {
			if (page->keys[db] != 0)
				needed = db + 1;
		}
	}
	if (needed > databases)
		log_warn("database %u has keys, but databases is %u; they are kept, and clients "
			 "cannot select them until you raise it",
			 needed - 1, databases);
	if (is_marked && needed <= BH_MEMBER_DBS && databases <= BH_MEMBER_DBS)
		disk_remove(sup->node.dir_fd, MARK_NAME);
}
