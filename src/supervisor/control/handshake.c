/*
 * The handshake with a new process (ipc/control.h). A worker gets everything and GO at once. A
 * proxy may have to wait: PROTOCOLS 3 gives a slot's bakery page to the next generation only after
 * every live worker has acknowledged the death of the last one, and its request segment takes the
 * place of the generation before the last three, which every shard must have drained.
 *
 * What a waiting proxy would have been told meanwhile it is told when it goes, so the moment in
 * which a process gets its segments and the moment of GO are the same one: is_granted.
 */
#include "control/control-local.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/numbers.h"
#include "bulkhead/config/changes.h"
#include "bulkhead/jobs/clients.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/jobs/wal.h"

#include "crossshard/crossshard-local.h"
#include "process/process-local.h"
#include "search/search-local.h"
#include "shm/shm-local.h"

/* Returns false, with the cause in `why`, if the process would misread the others' requests. */
static bool knows_commands(const struct slot *slot, const struct control_message *msg, char *why,
			   size_t size)
{
	struct command_numbers theirs = { 0 };

	if (!role_is_essential(slot->role))
		return true;
	if (control_payload(msg, sizeof(struct control_hello) + sizeof(theirs)))
		memcpy(&theirs, msg->payload + sizeof(struct control_hello), sizeof(theirs));
	return command_numbers_can_join(&theirs, command_numbers(), why, size);
}

void handshake_hello(struct slot *slot, const struct control_message *msg)
{
	const struct control_hello *hello = (const void *)msg->payload;
	char why[COMMAND_NUMBERS_WHY_MAX];

	if (hello->role != slot->role || hello->slot != slot->index ||
	    hello->generation != slot->generation || hello->pid != slot->pid) {
		slot_violation(slot, "its HELLO message identifies another process");
		return;
	}
	if (hello->abi != BH_ABI) {
		snprintf(why, sizeof(why),
			 "its program has ABI %u, the running supervisor has ABI %u", hello->abi,
			 BH_ABI);
	} else if (knows_commands(slot, msg, why, sizeof(why))) {
		slot_event(slot, SLOT_HELLO);
		return;
	}
	snprintf(slot->reason, sizeof(slot->reason), "%s: use bulkheadctl upgrade", why);
	log_error("%s: %s", slot_label(slot), slot->reason);
	slot_event(slot, SLOT_BAD_HELLO);
}

static const char *mode_name(enum start_mode mode)
{
	static const char *const names[] = { [START_FRESH] = ", fresh",
					     [START_WARM] = ", warm",
					     [START_COLD] = ", cold",
					     [START_VERIFY] = ", verified" };

	return mode <= START_VERIFY ? names[mode] : "";
}

static void send_go(struct slot *slot)
{
	struct control_go go = { .mode = slot->start.mode,
				 .skip_open = slot->start.skip_open,
				 .died_mono_ns = slot->paused_ns,
				 .command_count = COMMAND__COUNT };

	/* GO makes it the only writer of its slot's segments. */
	BH_ASSERT(slot->pid != 0 && !slot->is_granted);
	if (slot->role == ROLE_WORKER)
		slot->log = logswitch_greet(&slot->sup->node, slot->index, &go);
	if (slot->role == ROLE_WORKER && !logswitch_has_shard(slot->index))
		go.must_keep_memory = shard_loss_stops_node(slot->sup);
	if (slot->role == ROLE_WORKER && slot->start.mode != START_WARM)
		go.load_limit = memory_load_limit(slot->sup);
	channel_send_tail(&slot->channel, CONTROL_GO, &go, sizeof(go), former_names()->data,
			  slot->role == ROLE_PROXY ? former_names()->len : 0, -1);
	slot->is_granted = true;
	slot_event(slot, SLOT_GRANTED);
}

static void grant_worker(struct slot *slot)
{
	nodepage_note(slot, true, false);
	settings_send_greet(&slot->sup->node, slot->role, slot->index);
	segments_send_worker(slot);
	early_exit_watch(slot);
	send_go(slot);
}

static void grant_gossip(struct slot *slot)
{
	settings_send_greet(&slot->sup->node, slot->role, slot->index);
	segments_send_gossip(slot);
	member_file_greet(&slot->sup->node);
	rollback_file_greet(&slot->sup->node);
	send_go(slot);
	registers_greet(&slot->sup->node);
	crashes_tell_peers(slot->sup);
}

static void grant_search(struct slot *slot)
{
	settings_send_greet(&slot->sup->node, slot->role, slot->index);
	segments_send_search(slot);
	search_greet(slot);
	quarantine_send(slot);
	send_go(slot);
}

void handshake_send_shard_states(struct slot *proxy)
{
	for (uint32_t i = 0; i < proxy->sup->node.shards; i++) {
		struct control_shard_state state = roles_shard_state(&proxy->sup->worker[i]);

		channel_send(&proxy->channel, CONTROL_SHARD_STATE, &state, sizeof(state), -1);
	}
}

/* Says once why a proxy waits, because clients notice. */
static void report_wait(struct slot *slot, const char *why)
{
	if (slot->is_wait_reported)
		return;
	slot->is_wait_reported = true;
	log_warn("%s: start delayed: %s", slot_name(slot), why);
}

static void grant_proxy(struct slot *slot)
{
	int err;

	if (!settings_send_prepare(&slot->sup->node, slot->index))
		return;
	err = handover_keeps_link(slot) ? 0 : segments_add_requests(slot);
	if (err == -EAGAIN) {
		report_wait(slot, "the service manager did not store its request segment");
		return;
	}
	if (err != 0) {
		char why[SLOT_REASON_MAX];

		snprintf(why, sizeof(why), "no request segment: %s", strerror(-err));
		slot_violation(slot, why);
		return;
	}
	nodepage_note(slot, true, false);
	settings_send_greet(&slot->sup->node, slot->role, slot->index);
	segments_send_proxy(slot);
	handshake_send_shard_states(slot);
	early_exit_watch_channel(slot);
	quarantine_send(slot);
	handover_grant(slot);
	send_go(slot);
}

static void try_grant_proxy(struct slot *slot)
{
	if (is_switching_shards(&slot->sup->node))
		return;
	if (proxydeath_is_awaited(slot))
		return; /* the usual case after a death; it takes microseconds */
	if (!handover_keeps_link(slot) &&
	    !segments_can_add_requests(slot->sup, slot->index, slot->generation)) {
		report_wait(slot, "an unavailable shard has not drained the requests of an earlier "
				  "generation");
		return;
	}
	grant_proxy(slot);
}

void handshake_greet(struct slot *slot)
{
	if (slot->role == ROLE_WORKER)
		grant_worker(slot);
	else if (slot->role == ROLE_GOSSIP)
		grant_gossip(slot);
	else if (slot->role == ROLE_SEARCH)
		grant_search(slot);
	else
		try_grant_proxy(slot);
}

void handshake_retry(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);

	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		struct slot *slot = &sup->proxy[i];

		if (slot->policy.state == SLOT_LOADING && !slot->is_granted)
			try_grant_proxy(slot);
	}
}

void handshake_ready(struct slot *slot, const struct control_message *msg)
{
	const struct control_ready *ready = (const void *)msg->payload;
	char pause[64] = "";

	if (!slot->is_granted || slot->ready_ns != 0) {
		slot_violation(slot, "unexpected READY message");
		return;
	}
	slot->ready_ns = clock_mono_ns();
	slot->keys = ready->keys;
	slot->bytes = ready->bytes;
	/* A worker that could not use the memory it was told to use has started cold. */
	if (slot->role == ROLE_WORKER && ready->mode == START_COLD)
		slot->start.mode = START_COLD;
	if (slot->role == ROLE_WORKER && ready->mode == START_COLD &&
	    (slot->log == 0 || !logswitch_has_shard(slot->index)))
		crashes_note_loss(slot->sup, LOSS_OF_KEYS, slot->index);
	if (slot->role == ROLE_WORKER && ready->has_lost_part)
		crashes_note_loss(slot->sup, LOSS_OF_PART, slot->index);
	nodepage_note(slot, true, true);
	if (slot->died_ns != 0)
		snprintf(pause, sizeof(pause), ", %.1f ms after its predecessor exited",
			 (double)(slot->ready_ns - slot->died_ns) / 1e6);
	if (slot->role == ROLE_WORKER)
		log_info("%s: ready%s, %llu keys%s", slot_label(slot), mode_name(slot->start.mode),
			 (unsigned long long)slot->keys, pause);
	else
		log_info("%s: ready%s", slot_label(slot), pause);
	slot_event(slot, SLOT_READY);
	if (slot->role == ROLE_PROXY)
		balancer_greet(&slot->sup->node, slot->index);
	gossip_reconcile(&slot->sup->node);
	search_reconcile(&slot->sup->node);
	restart_observe(slot, RESTART_READY);
	logswitch_turn(&slot->sup->node);
}
