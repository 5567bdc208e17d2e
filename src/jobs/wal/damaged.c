/* Invariant: files are moved only while the saved member table says that their shard is lost, so no
 * later start takes the empty shard for complete. They are never deleted. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/disk.h"

#include "jobs-local.h"

enum {
	RETRY_MS = 5000,
	MOVES_MAX = 3, /* in one repair, so that a failing disk is not filled with copies */
};

static struct move {
	struct disk_job job;
	const struct node *node;
	uint32_t shard;
	enum { MOVE_IDLE, MOVE_RUNNING, MOVE_DONE } stage;
	unsigned count;
	uint64_t due_ms;
	char kept[2 * LOG_NAME_BYTES]; /* below the data directory */
} moves[BH_SHARDS_MAX];

static bool is_damaged(const struct node *node, uint32_t shard)
{
	return role_status(node, ROLE_WORKER, shard).state == SLOT_HELD &&
	       node_shard_page(node, shard)->has_damaged_files;
}

bool damaged_awaits_repair(const struct node *node, uint32_t shard)
{
	return node->has_gossip && is_damaged(node, shard) &&
	       (node->settings.recover == RECOVERY_PEERS ||
		clockpage_is_repairing(node->clock_page, shard));
}

/* Uses one step where it can, because a start counts the shards by their directories. */
static int exchange_with_empty(int dir, const char *name, const char *kept)
{
	if (mkdirat(dir, kept, 0750) != 0)
		return -errno;
	if (renameat2(dir, name, dir, kept, RENAME_EXCHANGE) == 0)
		return 0;
	(void)unlinkat(dir, kept, AT_REMOVEDIR);
	if (renameat(dir, name, dir, kept) != 0 && errno != ENOENT)
		return -errno;
	return mkdirat(dir, name, 0750) == 0 ? 0 : -errno;
}

/* The files leave LOG_DIR, which resharding replaces, unless that is a file system of its own. */
static int run_move(struct disk_job *job)
{
	struct move *m = (struct move *)job;
	const int dir = m->node->dir_fd;
	char name[LOG_NAME_BYTES], dated[LOG_NAME_BYTES];

	snprintf(name, sizeof(name), "damaged-shard-%u", m->shard);
	log_dated_name(dated, name, clock_real_ms());
	log_shard_dir(name, m->shard);
	snprintf(m->kept, sizeof(m->kept), "%s", dated);
	int err = exchange_with_empty(dir, name, m->kept);

	if (err == -EXDEV) {
		snprintf(m->kept, sizeof(m->kept), LOG_DIR "/%s", dated);
		err = exchange_with_empty(dir, name, m->kept);
	}
	if (err == 0)
		err = loader_wal_sync_directory(dir);
	return err == 0 && fsync(dir) != 0 ? -errno : err;
}

static void on_moved(struct disk_job *job, int err)
{
	struct move *m = (struct move *)job;

	m->stage = err == 0 ? MOVE_DONE : MOVE_IDLE;
	if (err != 0) {
		m->due_ms = clock_mono_ms() + RETRY_MS;
		log_error("cannot set the damaged files of shard %u aside: %s; retrying", m->shard,
			  strerror(-err));
		return;
	}
	log_warn("the damaged files of shard %u are kept in %s/%s%s", m->shard, m->node->dir,
		 m->kept,
		 ++m->count < MOVES_MAX ? "" : "; this is the last attempt, so check the disk");
}

static void advance(const struct node *node, uint32_t shard)
{
	const struct role_status worker = role_status(node, ROLE_WORKER, shard);
	struct move *m = &moves[shard];

	/* The escrow's agent writes the shardpage under the lock of the old directory. */
	if (m->stage == MOVE_DONE && escrow_is_idle()) {
		m->stage = MOVE_IDLE;
		if (worker.state == SLOT_HELD)
			worker_restart(node, shard, true);
	} else if (m->stage == MOVE_IDLE && is_damaged(node, shard) && member_file_is_saved() &&
		   !worker.has_stuck && m->count < MOVES_MAX && clock_mono_ms() >= m->due_ms) {
		m->job = (struct disk_job){ .what = "setting damaged files aside",
					    .run = run_move,
					    .done = on_moved };
		m->node = node;
		m->shard = shard;
		m->stage = MOVE_RUNNING;
		disk_submit(DISK_DATA, &m->job);
	}
}

void damaged_tick(const struct node *node)
{
	if (operations_judge(node, OPERATION_REPAIR).why)
		return;
	for (uint32_t i = 0; i < node->shards; i++) {
		if (clockpage_is_repairing(node->clock_page, i))
			advance(node, i);
		else
			moves[i].count = 0;
	}
}
