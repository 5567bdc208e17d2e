/* The order is removed last and every step can be repeated, so the next start completes an
 * installation that was interrupted. No old file is deleted. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/staged_restore.h"
#include "bulkhead/log/names.h"
#include "bulkhead/mesh/file.h"
#include "bulkhead/mesh/table.h"
#include "bulkhead/supervisor/colocation.h"

#include "jobs-local.h"

#define STAGED_WAL RESTORE_READY_DIR "/" LOG_DIR

static char kept_dir[LOG_NAME_BYTES];
static bool was_empty;

const char *restore_kept_dir(void)
{
	return kept_dir[0] ? kept_dir : NULL;
}

bool restore_was_empty(void)
{
	return was_empty;
}

const char *restore_obstacle(const struct node *node)
{
	if (!cluster_mode(&node->settings).is_member)
		return "this node is standalone: node-id is not set";
	if (node->settings.cluster_merge_data)
		return "cluster-merge-data is set, so peers would send their later writes back";
	if (member_file_lacks_cluster_id())
		return "the cluster has no id yet, so peers would send their later writes back; "
		       "stop all nodes, and restore all before you start any";
	return NULL;
}

static void require(const struct node *node, bool has_succeeded, const char *name)
{
	if (!has_succeeded)
		fatal(EX_CANTCREAT,
		      "cannot install the restored data: %s/%s: %m; the next start continues",
		      node->dir, name);
}

/* Returns false if no restore is pending. */
static bool read_order(const struct node *node, struct restore_order *ret)
{
	struct buf bytes = { 0 };
	const int err = io_read_file(RESTORE_ORDER_PATH, sizeof(*ret), &bytes);

	if (err == -ENOENT)
		return false;
	if (err != 0 || bytes.len != sizeof(*ret))
		fatal(EX_CONFIG, "cannot read %s/" RESTORE_ORDER_PATH ": %s; repeat the restore",
		      node->dir, err != 0 ? strerror(-err) : "it is corrupt");
	memcpy(ret, bytes.data, sizeof(*ret));
	buf_free(&bytes);
	return true;
}

static void replace_files(const struct node *node)
{
	const struct settings *s = &node->settings;
	/* A member without data refuses to start beside the files of Redis. */
	const char *const names[] = { LOG_DIR,         ROLLBACK_FILE_NAME,
				      REDO_FILE_NAME,  COLOCATION_MARK_NAME,
				      s->dbfilename,   s->appendfilename,
				      s->appenddirname };

	require(node, mkdirat(node->dir_fd, kept_dir, 0750) == 0 || errno == EEXIST, kept_dir);
	const int kept = log_open_name(node->dir_fd, kept_dir, O_RDONLY | O_DIRECTORY);

	require(node, kept >= 0, kept_dir);
	(void)linkat(node->dir_fd, MEMBER_FILE_NAME, kept, MEMBER_FILE_NAME, 0);
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		require(node,
			renameat(node->dir_fd, names[i], kept, names[i]) == 0 || errno == ENOENT,
			names[i]);
	require(node, fsync(kept) == 0 && fsync(node->dir_fd) == 0, kept_dir);
	close(kept);
	require(node, renameat(node->dir_fd, STAGED_WAL, node->dir_fd, LOG_DIR) == 0, STAGED_WAL);
}

void restore_install(const struct node *node)
{
	struct restore_order order;

	if (!read_order(node, &order)) {
		if (faccessat(node->dir_fd, RESTORE_READY_DIR, F_OK, 0) == 0)
			log_warn("%s/" RESTORE_READY_DIR
				 " is left from an interrupted restore, and can be removed",
				 node->dir);
		return;
	}
	if (restore_obstacle(node))
		fatal(EX_CONFIG,
		      "cannot install the restored data: %s. Correct that, or remove "
		      "%s/" RESTORE_READY_DIR,
		      restore_obstacle(node), node->dir);
	if (order.only_node_id != 0 && order.only_node_id != (uint64_t)node->settings.node_id)
		fatal(EX_CONFIG,
		      "cannot install the restored data: it is from node %u, which had only a "
		      "part of the cluster's data. Repeat the restore. " RESTORE_SUBSTITUTE_ADVICE,
		      (unsigned)order.only_node_id);
	log_dated_name(kept_dir, "before-restore", order.staged_ms);
	nodepage_discard(node);
	if (faccessat(node->dir_fd, STAGED_WAL, F_OK, 0) == 0)
		replace_files(node);
	else /* an earlier start has done that */
		require(node, errno == ENOENT && access(kept_dir, F_OK) == 0, STAGED_WAL);
	require(node, fsync(node->dir_fd) == 0, LOG_DIR);
	was_empty = log_count_shards(node->dir_fd) == 0;
	member_file_restore(node, order.cluster_id);
	errno = -log_remove_tree(node->dir_fd, RESTORE_READY_DIR);
	require(node, errno == 0 && fsync(node->dir_fd) == 0, RESTORE_READY_DIR);
	log_warn("installed the restored data, with the cluster id " CLUSTER_ID_FORMAT
		 "; the previous files are in %s/%s",
		 order.cluster_id, node->dir, kept_dir);
}
