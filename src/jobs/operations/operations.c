/*
 *   operation_begin() ──> CHECKING ──> RUNNING
 *                           │  ▲
 *                           ▼  │
 *                          WAITING
 *
 * Invariant: `run` is called in the same turn of the event loop in which the checks have passed and
 * the table has found no conflict. So the checks are repeated after a wait.
 *
 * Whether an operation runs is read from the state of its module. There is no second record that
 * could outlive it.
 */
#include "operations/operations.h"

#include <stdio.h>
#include <sys/socket.h>
#include <sysexits.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/supervisor/disk.h"

#include "admin/admin.h"
#include "exports.h"
#include "follower.h"
#include "snapshots.h"

/* ---- what is running ---- */

/* The follower of REPLICAOF imports too, but a new supervisor starts it again. */
static bool is_operators_import(const struct admin_client *client)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);

	return client->holds_import_mode &&
	       (getsockopt(client->fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) != 0 ||
		peer.pid == 0 || peer.pid != follower_pid(client->sup));
}

static bool is_in_stage(const struct admin_client *client, unsigned stage)
{
	return client->operation.stage == stage && !client->is_ended && !client->is_gone;
}

static uint32_t running_for_clients(const struct supervisor *sup)
{
	uint32_t running = 0;

	list_each (it, &sup->admin->clients) {
		const struct admin_client *client = list_container(it, struct admin_client, link);

		if (is_operators_import(client))
			running |= OP(IMPORT);
		if (is_in_stage(client, OPERATION_RUNNING) ||
		    (is_in_stage(client, OPERATION_CHECKING) && client->operation.is_continued))
			running |= UINT32_C(1) << client->operation.kind;
	}
	return running;
}

/* Under rdb-on-save, the high half of `tried_saves` counts the requests that the file covers. A
 * request does not count while a shard is down, since it may never end. */
static bool has_save_request(const struct supervisor *sup)
{
	const struct clockpage *clock = sup->node.clock_page;
	bool has_checkpoint = false, lacks_file = sup->node.settings.rdb_on_save != RDB_ON_SAVE_NO;

	for (uint32_t i = 0; i < sup->node.shards; i++) {
		if (sup->worker[i].policy.state != SLOT_UP)
			return false;
		const struct checkpoint_words *c = &node_shard_page(&sup->node, i)->checkpoint;

		has_checkpoint |= c->wanted > c->answered;
		lacks_file &= c->files_answered + c->heard > clock->exports.tried_saves >> 32;
	}
	if (!sup->node.settings.appendonly)
		return node_shard_page(&sup->node, 0)->checkpoint.wanted >
		       clock->snapshots.answered;
	return has_checkpoint || lacks_file;
}

uint32_t operations_running(const struct supervisor *sup)
{
	const bool has_wal = sup->node.settings.appendonly;
	uint32_t running = running_for_clients(sup);
	uint64_t stalled_ms;

	if (upgrade_is_stopping(&sup->upgrade))
		running |= UINT32_C(1) << sup->upgrade.kind;
	else if (is_shutting_down(&sup->node))
		running |= sup->node.is_stopping ? OP(STOP) : OP(STOP_PENDING);
	if (!sup->node.was_ready)
		running |= OP(START);
	if (disk_stall(&stalled_ms))
		running |= OP(DISK_STALL);
	if (sup->node.has_reshard)
		running |= OP(RESHARD) | (is_switching_shards(&sup->node) ? OP(RESHARD_SWITCH) : 0);
	if (exports_has_client(sup) || snapshots_has_client(sup))
		running |= OP(EXPORT);
	else if (exports_pid(sup) != 0 || snapshots_are_busy(sup))
		running |= OP(SAVE) | (has_wal && exports_pid(sup) != 0 ? OP(SAVE_FROM_WAL) : 0);
	if (sup->node.clock_page->repairing_shards != 0)
		running |= OP(REPAIR);
	if (sup->log.is_busy || sup->log.state != (has_wal ? LOGSWITCH_WHOLE : LOGSWITCH_OFF))
		running |= has_wal ? OP(WAL_ENABLE) : OP(WAL_DISABLE);
	else if (sup->node.is_appendonly_proposed)
		running |= has_wal ? OP(WAL_DISABLE) : OP(WAL_ENABLE);
	else if (has_save_request(sup))
		running |= OP(SAVE_REQUEST);
	return running;
}

struct conflict operations_judge(const struct supervisor *sup, enum operation wanted)
{
	return conflicts_judge(wanted, operations_running(sup));
}

/* ---- the sequence ---- */

void operation_refuse(struct admin_client *client, int code, const char *why, const char *details)
{
	log_warn("%s: %s", client->operation.refusal, why);
	admin_err(client, "%s: %s\n", client->operation.refusal, why);
	admin_err(client, "%s", details);
	admin_end(client, code);
}

/* Applies the table, and refuses the request if it says so. */
static struct conflict admit(struct admin_client *client)
{
	const struct conflict conflict = operations_judge(client->sup, client->operation.kind);

	if (conflict.verdict == CONFLICT_REFUSE)
		operation_refuse(client, EX_TEMPFAIL, conflict.why, "");
	return conflict;
}

static void check(struct admin_client *client)
{
	client->operation.stage = OPERATION_CHECKING;
	client->operation.check(client);
}

static void await_rival(struct admin_client *client, const char *why)
{
	struct operation_request *request = &client->operation;
	char text[128];

	if (client->peer.node_id != 0) {
		operation_refuse(client, EX_TEMPFAIL, why, "");
	} else if (clock_mono_ms() - request->begun_ms > OPERATION_WAIT_MS_MAX) {
		snprintf(text, sizeof(text), "after %d s, %s", OPERATION_WAIT_MS_MAX / 1000, why);
		operation_refuse(client, EX_TEMPFAIL, text, "");
	} else if (request->awaited != why) {
		admin_out(client, "waiting: %s\n", why);
	}
	request->stage = OPERATION_WAITING;
	request->awaited = why;
}

void operation_begin(struct admin_client *client, const struct operation_request *request)
{
	client->operation = *request;
	client->operation.begun_ms = clock_mono_ms();
	if (admit(client).verdict != CONFLICT_REFUSE)
		check(client);
}

struct admin_client *operation_find_checking(uint64_t client_id)
{
	struct admin_client *client = admin_find(client_id);

	return client && is_in_stage(client, OPERATION_CHECKING) ? client : NULL;
}

/* Tells those that the running operations refuse, even in the midst of their checks. */
static void refuse_rivals(struct supervisor *sup)
{
	list_each (it, &sup->admin->clients) {
		struct admin_client *client = list_container(it, struct admin_client, link);

		if (is_in_stage(client, OPERATION_CHECKING) ||
		    is_in_stage(client, OPERATION_WAITING))
			(void)admit(client);
	}
}

void operation_passed(struct admin_client *client)
{
	BH_ASSERT(client->operation.stage == OPERATION_CHECKING);
	const struct conflict conflict = admit(client);

	if (conflict.verdict == CONFLICT_REFUSE)
		return;
	if (!client->operation.run) {
		admin_end(client, 0);
	} else if (conflict.verdict == CONFLICT_WAIT) {
		await_rival(client, conflict.why);
	} else {
		client->operation.stage = OPERATION_RUNNING;
		client->operation.run(client);
		refuse_rivals(client->sup);
	}
}

void operations_review(struct supervisor *sup)
{
	refuse_rivals(sup);
	list_each (it, &sup->admin->clients) {
		struct admin_client *client = list_container(it, struct admin_client, link);

		if (!is_in_stage(client, OPERATION_WAITING))
			continue;
		const struct conflict conflict = operations_judge(sup, client->operation.kind);

		if (conflict.why)
			await_rival(client, conflict.why);
		else
			check(client);
	}
}
