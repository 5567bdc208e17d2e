/* Whether an operation runs is read from the state of its module. There is no second record that
 * could outlive it. */
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/supervisor/admin.h"
#include "bulkhead/supervisor/disk.h"

#include "jobs-local.h"

_Static_assert(OPERATION__COUNT <= 32, "a set of operations fits a word");

static const struct {
	const char *phrase;
	uint32_t refused_by, waits_for;
} rows[] = {
#define OPERATION(id, phrase, refused_by, waits_for) { phrase, refused_by, waits_for },
#include "bulkhead/supervisor/operations.def"
#undef OPERATION
};

struct conflict conflicts_judge(enum operation wanted, uint32_t running)
{
	const uint32_t refusing = running & rows[wanted].refused_by;
	const uint32_t rivals = refusing != 0 ? refusing : running & rows[wanted].waits_for;

	if (rivals == 0)
		return (struct conflict){ .verdict = CONFLICT_NONE };
	const enum operation rival = (enum operation)__builtin_ctz(rivals);

	return (struct conflict){ refusing != 0 ? CONFLICT_REFUSE : CONFLICT_WAIT, rival,
				  rows[rival].phrase };
}

/* Under rdb-on-save, the high half of `tried_saves` counts the requests that the file covers. A
 * request does not count while a shard is down, since it may never end. */
static bool has_save_request(const struct node *node)
{
	const struct clockpage *clock = node->clock_page;
	bool has_checkpoint = false, lacks_file = node->settings.rdb_on_save != RDB_ON_SAVE_NO;

	for (uint32_t i = 0; i < node->shards; i++) {
		if (role_status(node, ROLE_WORKER, i).state != SLOT_UP)
			return false;
		const struct checkpoint_words *c = &node_shard_page(node, i)->checkpoint;

		has_checkpoint |= c->wanted > c->answered;
		lacks_file &= c->files_answered + c->heard > clock->exports.tried_saves >> 32;
	}
	if (!node->settings.appendonly)
		return node_shard_page(node, 0)->checkpoint.wanted > clock->snapshots.answered;
	return has_checkpoint || lacks_file;
}

uint32_t operations_running(const struct node *node)
{
	const bool has_wal = node->settings.appendonly;
	uint32_t running = admin_operations();
	uint64_t stalled_ms;

	if (node->upgrade.is_stopping)
		running |= UINT32_C(1) << node->upgrade.kind;
	else if (is_shutting_down(node))
		running |= node->is_stopping ? OP(STOP) : OP(STOP_PENDING);
	if (!node->was_ready)
		running |= OP(START);
	if (disk_stall(&stalled_ms))
		running |= OP(DISK_STALL);
	if (node->has_reshard)
		running |= OP(RESHARD) | (is_switching_shards(node) ? OP(RESHARD_SWITCH) : 0);
	if (exports_has_client() || snapshots_has_client(node))
		running |= OP(EXPORT);
	else if (service_pid(SERVICE_EXPORTER) != 0 || snapshots_are_busy())
		running |= OP(SAVE) |
			   (has_wal && service_pid(SERVICE_EXPORTER) != 0 ? OP(SAVE_FROM_WAL) : 0);
	if (node->clock_page->repairing_shards != 0)
		running |= OP(REPAIR);
	if (logswitch.is_busy || logswitch.state != (has_wal ? LOGSWITCH_WHOLE : LOGSWITCH_OFF))
		running |= has_wal ? OP(WAL_ENABLE) : OP(WAL_DISABLE);
	else if (node->is_appendonly_proposed)
		running |= has_wal ? OP(WAL_DISABLE) : OP(WAL_ENABLE);
	else if (has_save_request(node))
		running |= OP(SAVE_REQUEST);
	return running;
}

struct conflict operations_judge(const struct node *node, enum operation wanted)
{
	return conflicts_judge(wanted, operations_running(node));
}
