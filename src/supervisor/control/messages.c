/*
 * Messages from roles. A table says which role may send which message, and whether before GO;
 * anything else is a violation and ends the process. The lengths were checked by control_recv(),
 * but a handler still asks control_payload(), so that no handler depends on another file's table.
 */
#include "control/control-local.h"

#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/config/changes.h"
#include "bulkhead/ipc/handover.h"
#include "bulkhead/ipc/import.h"
#include "bulkhead/ipc/reshard.h"
#include "bulkhead/jobs/clients.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/jobs/reshard.h"
#include "bulkhead/jobs/saves.h"
#include "bulkhead/jobs/wal.h"
#include "bulkhead/report/report.h"
#include "bulkhead/supervisor/colocation.h"

#include "admin/admin-local.h"
#include "crossshard/crossshard-local.h"
#include "process/process-local.h"
#include "search/search-local.h"
#include "shm/shm-local.h"
#include "upgrade/upgrade-local.h"

typedef void (*message_fn)(struct slot *slot, const struct control_message *msg);

/* Without a rule to adopt, the message says that the node holds all partitions. */
static void on_colocate(struct slot *gossip, const struct control_message *msg)
{
	if (msg->head.len > 0)
		upgrade_adopt_rule(gossip, msg);
	else if (cluster_mode(&gossip->sup->node.settings).has_all_keys)
		colocation_note_complete();
}

static void on_definitions(struct slot *gossip, const struct control_message *msg)
{
	struct wire in = wire_of((struct slice){ msg->payload, msg->head.len });
	const unsigned kind = wire_u8(&in);
	struct definition_notice n;

	if (kind == DEFINITION_USER && gossip->sup->node.settings.replicate_users) {
		settings_sync_submit(CHANGE_PEER_USERS, 0, in.at, in.left);
	} else if (kind == DEFINITION_PROFILE || kind == DEFINITION_IMPORT) {
		while (definition_batch_next(&in, &n)) {
			if (registers_accept(kind, &n))
				registers_store(kind, &n);
		}
		import_lease_review(&gossip->sup->node);
	} else {
		slot_violation(gossip, "it sent definitions that this node does not replicate");
	}
}

static void on_hello(struct slot *slot, const struct control_message *msg)
{
	/* A dead process must not be given anything: it has not touched its arena yet. */
	if (!slot->is_reaped)
		handshake_hello(slot, msg);
}

static void on_config_ack(struct slot *slot, const struct control_message *msg)
{
	settings_sync_acknowledged(slot->role, slot->index, msg);
}

static void on_settings_set(struct slot *proxy, const struct control_message *msg)
{
	settings_sync_request(CHANGE_SET, proxy->index, msg);
}

static void on_settings_rewrite(struct slot *proxy, const struct control_message *msg)
{
	settings_sync_request(FAULT_BREAKS("settings.rewrite") ? CHANGE_SET : CHANGE_REWRITE,
			      proxy->index, msg);
}

static void on_users(struct slot *proxy, const struct control_message *msg)
{
	settings_sync_request(CHANGE_USERS, proxy->index, msg);
}

static void on_shutdown(struct slot *slot, const struct control_message *msg)
{
	const struct control_request *request = (const void *)msg->payload;

	if (request->flags & SHUTDOWN_ABORT) {
		shutdown_abort(slot->sup);
		return;
	}
	log_info("SHUTDOWN by a client of %s", slot_name(slot));
	shutdown_begin(slot->sup, true, request->flags);
}

/* Proxy to proxy. Only the sender's name is ours to say; the rest is between the two. */
static void on_relay(struct slot *slot, const struct control_message *msg)
{
	struct control_relay relay = *(const struct control_relay *)(const void *)msg->payload;
	const uint8_t *bytes = msg->payload + sizeof(relay);
	struct supervisor *sup = slot->sup;

	relay.from_slot = slot->index;
	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		struct slot *to = &sup->proxy[i];
		bool is_addressed =
			relay.to_slot == i || (relay.to_slot == UINT32_MAX && i != slot->index);

		if (is_addressed && to->is_granted)
			channel_offer(&to->channel, slot->index, CONTROL_RELAY, &relay,
				      sizeof(relay), bytes, msg->head.len - sizeof(relay));
	}
}

/*
 * A proxy that broke a rule of its ring is killed. A worker is more trusted than the proxy that
 * accuses it, so it is restarted in order: if the proxy lied, nothing is lost but milliseconds. A
 * proxy ends itself after an accusation, so one that accuses again does mean harm.
 */
static void on_link_violation(struct slot *slot, const struct control_message *msg)
{
	const struct control_proxy_dead *about = (const void *)msg->payload;
	struct supervisor *sup = slot->sup;
	uint32_t peers = slot->role == ROLE_WORKER ? sup->node.proxies : sup->node.shards;
	struct slot *peer;

	if (about->slot >= peers) {
		slot_violation(slot, "it reported a protocol violation by a nonexistent process");
		return;
	}
	peer = slot->role == ROLE_WORKER ? &sup->proxy[about->slot] : &sup->worker[about->slot];
	if (slot->role == ROLE_PROXY && slot->has_accused) {
		slot_violation(slot, "it reported more than one protocol violation");
		return;
	}
	slot->has_accused = true;
	log_error("%s reports a ring protocol violation by %s %u generation %llu", slot_label(slot),
		  role_name(peer->role), peer->index, (unsigned long long)about->generation);
	if (!peer->is_granted ||
	    about->generation != (peer->role == ROLE_PROXY
					  ? segments_live_requests(peer)->generation
					  : peer->generation))
		return;
	if (peer->role == ROLE_PROXY)
		slot_violation(peer, "it violated the request ring protocol");
	else
		slot_event(peer, SLOT_RESTART);
}

enum {
	PROXY = 1 << ROLE_PROXY,
	WORKER = 1 << ROLE_WORKER,
	GOSSIP = 1 << ROLE_GOSSIP,
	SEARCH = 1 << ROLE_SEARCH,
	ANY = PROXY | WORKER | GOSSIP | SEARCH,
};

static const struct permission {
	unsigned senders;
	size_t len_min;
	message_fn handle;
	/* Instead of `handle`, for a handler outside this folder. */
	void (*take)(const struct node *node, const struct role_status *from,
		     const struct control_message *msg);
} permissions[CONTROL__COUNT] = {
	[CONTROL_HELLO] = { ANY, sizeof(struct control_hello), .handle = on_hello },
	[CONTROL_READY] = { ANY, sizeof(struct control_ready), .handle = handshake_ready },
	[CONTROL_CONFIG_ACK] = { ANY, sizeof(struct control_config_ack), .handle = on_config_ack },
	[CONTROL_PROXY_DEAD_ACK] = { WORKER, sizeof(struct control_proxy_dead),
				     .handle = proxydeath_take_answer },
	[CONTROL_RING_DRAINED] = { WORKER, sizeof(struct control_proxy_dead),
				   .handle = proxydeath_take_answer },
	[CONTROL_SETTINGS_SET] = { PROXY, sizeof(struct control_request),
				   .handle = on_settings_set },
	[CONTROL_SETTINGS_REWRITE] = { PROXY, sizeof(struct control_request),
				       .handle = on_settings_rewrite },
	[CONTROL_USERS] = { PROXY, sizeof(struct control_request), .handle = on_users },
	[CONTROL_SHUTDOWN] = { PROXY, sizeof(struct control_request), .handle = on_shutdown },
	[CONTROL_RELAY] = { PROXY, sizeof(struct control_relay), .handle = on_relay },
	[CONTROL_LINK_VIOLATION] = { PROXY | WORKER, sizeof(struct control_proxy_dead),
				     .handle = on_link_violation },
	[CONTROL_LOG_ASK] = { WORKER, sizeof(struct control_log), .take = logfiles_asked },
	[CONTROL_EXPORT] = { PROXY, sizeof(struct control_export), .take = exports_asked },
	[CONTROL_SNAPSHOT_STATE] = { WORKER, sizeof(struct control_snapshot),
				     .take = snapshots_reported },
	[CONTROL_RESHARD] = { PROXY | GOSSIP, sizeof(struct control_reshard),
			      .take = reshard_on_echo },
	[CONTROL_CONNECTION] = { PROXY, 0, .handle = handover_on_connection },
	[CONTROL_HANDED_OVER] = { PROXY, sizeof(struct control_takeover),
				  .handle = handover_on_done },
	[CONTROL_TRANSFER] = { PROXY, sizeof(struct control_transfer),
			       .take = balancer_on_transfer },
	[CONTROL_MIGRATE] = { PROXY, sizeof(struct control_request), .take = migrators_asked },
	[CONTROL_TRAIN] = { WORKER, 0, .take = trainers_asked },
	[CONTROL_MEMBERS] = { GOSSIP, sizeof(uint64_t), .take = member_file_take },
	[CONTROL_DEFINITIONS] = { GOSSIP, 1, .handle = on_definitions },
	[CONTROL_UNSENT] = { GOSSIP, sizeof(struct control_unsent), .take = unsent_files_take },
	[CONTROL_PEER_ADMIN] = { GOSSIP, sizeof(uint32_t), .handle = member_requests_take },
	[CONTROL_IMPORT_LEASE] = { PROXY,
				   sizeof(struct control_request) +
					   sizeof(struct import_lease_request),
				   .take = import_lease_take_request },
	[CONTROL_SEARCH_WANTED] = { PROXY, 0, .handle = search_ask_for },
	[CONTROL_SEARCH_SAVE] = { SEARCH, 1, .handle = saved_indexes_on_done },
	[CONTROL_AUDIT] = { PROXY | WORKER, sizeof(struct audit_event), .handle = audit_log_take },
	[CONTROL_CULPRITS] = { GOSSIP, 0, .handle = quarantine_take_culprits },
	[CONTROL_COLOCATE] = { GOSSIP, 0, .handle = on_colocate },
	[CONTROL_CLUSTER] = { GOSSIP, sizeof(struct control_cluster),
			      .handle = cluster_command_take },
	[CONTROL_KEY_SAMPLES] = { PROXY, sizeof(struct key_samples), .take = hotkeys_take_samples },
	[CONTROL_HOTKEYS_REPORT] = { PROXY, sizeof(struct hotkeys_report),
				     .take = hotkeys_take_report },
};

static bool is_permitted(const struct slot *slot, enum control_type type)
{
	if (!(permissions[type].senders & 1u << slot->role))
		return false;
	return type == CONTROL_HELLO ? slot->policy.state == SLOT_STARTING : slot->is_granted;
}

static void handle(struct slot *slot, const struct control_message *msg)
{
	const struct permission *p = &permissions[msg->head.type];

	if (msg->fd >= 0 && msg->head.type != CONTROL_CONNECTION &&
	    msg->head.type != CONTROL_TRANSFER) {
		slot_violation(slot, "it sent an unexpected file descriptor");
		return;
	}
	if (msg->head.generation != slot->generation) {
		slot->stale_messages++;
		return;
	}
	/* What a process says while it is being stopped for a fault is not asked for any more. */
	if (slot->policy.state == SLOT_STOPPING)
		return;
	if (!is_permitted(slot, msg->head.type) || !control_payload(msg, p->len_min)) {
		log_error("%s sent unexpected control message %u", slot_label(slot),
			  msg->head.type);
		slot_violation(slot, "it sent an unexpected control message");
		return;
	}
	const struct role_status from = slot_status(slot);

	if (p->take)
		p->take(&slot->sup->node, &from, msg);
	else
		p->handle(slot, msg);
}

void messages_handle(void *arg, struct control_message *msg)
{
	handle(arg, msg);
	if (msg->fd >= 0)
		close(msg->fd);
}

void messages_broken(void *arg, const char *why)
{
	slot_violation(arg, why);
}
