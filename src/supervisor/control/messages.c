/*
 * Messages from roles. A table says which role may send which message, and whether before GO;
 * anything else is a violation and ends the process. The lengths were checked by control_recv(),
 * but a handler still asks control_payload(), so that no handler depends on another file's table.
 */
#include "control/messages.h"

#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/config/changes.h"
#include "bulkhead/ipc/handover.h"
#include "bulkhead/ipc/import.h"
#include "bulkhead/ipc/reshard.h"
#include "bulkhead/report/report.h"
#include "bulkhead/supervisor/colocation.h"

#include "admin/audit_log.h"
#include "admin/member_requests.h"
#include "balance/balancer.h"
#include "cluster/cluster_command.h"
#include "cluster/import_lease.h"
#include "cluster/member_file.h"
#include "cluster/registers.h"
#include "cluster/unsent_files.h"
#include "control/handshake.h"
#include "crossshard/proxydeath.h"
#include "exports.h"
#include "migrators.h"
#include "process/crashes.h"
#include "process/handover.h"
#include "process/roles.h"
#include "process/shutdown.h"
#include "reshard/reshard.h"
#include "search/saved.h"
#include "search/search.h"
#include "shm/segments.h"
#include "snapshots.h"
#include "upgrade/upgrade.h"
#include "wal/logfiles.h"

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
		import_lease_review(gossip->sup);
	} else {
		slot_violation(gossip, "it sent definitions that this node does not replicate");
	}
}

struct permission {
	message_fn handle;
	size_t len_min;
	bool by_proxy, by_worker;
	bool before_go;
};

static void on_hello(struct slot *slot, const struct control_message *msg)
{
	/* A dead process must not be given anything: it has not touched its arena yet. */
	if (!slot->is_reaped)
		handshake_hello(slot, msg);
}

static void on_ready(struct slot *slot, const struct control_message *msg)
{
	handshake_ready(slot, (const struct control_ready *)(const void *)msg->payload);
}

static void on_config_ack(struct slot *slot, const struct control_message *msg)
{
	settings_sync_acknowledged(slot->role, slot->index, msg);
}

static void on_proxy_dead_ack(struct slot *slot, const struct control_message *msg)
{
	proxydeath_acknowledged(slot, (const void *)msg->payload);
}

static void on_ring_drained(struct slot *slot, const struct control_message *msg)
{
	proxydeath_drained(slot, (const void *)msg->payload);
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

static void on_log_ask(struct slot *slot, const struct control_message *msg)
{
	logfiles_asked(slot, (const void *)msg->payload);
}

static void on_export(struct slot *slot, const struct control_message *msg)
{
	exports_asked(slot, (const void *)msg->payload);
}

static void on_snapshot_state(struct slot *slot, const struct control_message *msg)
{
	snapshots_reported(slot, (const void *)msg->payload);
}

static void on_migrate(struct slot *slot, const struct control_message *msg)
{
	migrators_asked(slot, (const void *)msg->payload);
}

static void on_search_wanted(struct slot *slot, const struct control_message *msg)
{
	(void)msg;
	search_ask_for(slot->sup);
}

static void on_key_samples(struct slot *proxy, const struct control_message *msg)
{
	hotkeys_take_samples(proxy->index, (const void *)msg->payload);
}

static void on_hotkeys_report(struct slot *proxy, const struct control_message *msg)
{
	hotkeys_take_report(proxy->index, (const void *)msg->payload);
}

static const struct permission permissions[CONTROL__COUNT] = {
	[CONTROL_HELLO] = { on_hello, sizeof(struct control_hello), true, true, true },
	[CONTROL_READY] = { on_ready, sizeof(struct control_ready), true, true, false },
	[CONTROL_CONFIG_ACK] = { on_config_ack, sizeof(struct control_config_ack), true, true,
				 false },
	[CONTROL_PROXY_DEAD_ACK] = { on_proxy_dead_ack, sizeof(struct control_proxy_dead), false,
				     true, false },
	[CONTROL_RING_DRAINED] = { on_ring_drained, sizeof(struct control_proxy_dead), false, true,
				   false },
	[CONTROL_SETTINGS_SET] = { on_settings_set, sizeof(struct control_request), true, false,
				   false },
	[CONTROL_SETTINGS_REWRITE] = { on_settings_rewrite, sizeof(struct control_request), true,
				       false, false },
	[CONTROL_USERS] = { on_users, sizeof(struct control_request), true, false, false },
	[CONTROL_SHUTDOWN] = { on_shutdown, sizeof(struct control_request), true, false, false },
	[CONTROL_RELAY] = { on_relay, sizeof(struct control_relay), true, false, false },
	[CONTROL_LINK_VIOLATION] = { on_link_violation, sizeof(struct control_proxy_dead), true,
				     true, false },
	[CONTROL_LOG_ASK] = { on_log_ask, sizeof(struct control_log), false, true, false },
	[CONTROL_EXPORT] = { on_export, sizeof(struct control_export), true, false, false },
	[CONTROL_SNAPSHOT_STATE] = { on_snapshot_state, sizeof(struct control_snapshot), false,
				     true, false },
	[CONTROL_RESHARD] = { reshard_on_echo, sizeof(struct control_reshard), true, false, false },
	[CONTROL_CONNECTION] = { handover_on_connection, 0, true, false, false },
	[CONTROL_HANDED_OVER] = { handover_on_done, sizeof(struct control_takeover), true, false,
				  false },
	[CONTROL_TRANSFER] = { balancer_on_transfer, sizeof(struct control_transfer), true, false,
			       false },
	[CONTROL_MIGRATE] = { on_migrate, sizeof(struct control_request), true, false, false },
	[CONTROL_MEMBERS] = { member_file_take, sizeof(uint64_t), false, false, false },
	[CONTROL_DEFINITIONS] = { on_definitions, 1, false, false, false },
	[CONTROL_UNSENT] = { unsent_files_take, sizeof(struct control_unsent), false, false,
			     false },
	[CONTROL_PEER_ADMIN] = { member_requests_take, sizeof(uint32_t), false, false, false },
	[CONTROL_IMPORT_LEASE] = { import_lease_take_request,
				   sizeof(struct control_request) +
					   sizeof(struct import_lease_request),
				   true, false, false },
	[CONTROL_SEARCH_WANTED] = { on_search_wanted, 0, true, false, false },
	[CONTROL_SEARCH_SAVE] = { saved_indexes_on_done, 1, false, false, false },
	[CONTROL_AUDIT] = { audit_log_take, sizeof(struct audit_event), true, true, false },
	[CONTROL_CULPRITS] = { quarantine_take_culprits, 0, false, false, false },
	[CONTROL_COLOCATE] = { on_colocate, 0, false, false, false },
	[CONTROL_CLUSTER] = { cluster_command_take, sizeof(struct control_cluster), false, false,
			      false },
	[CONTROL_KEY_SAMPLES] = { on_key_samples, sizeof(struct key_samples), true, false, false },
	[CONTROL_HOTKEYS_REPORT] = { on_hotkeys_report, sizeof(struct hotkeys_report), true, false,
				     false },
};

static bool is_of_role(enum role role, const struct permission *p)
{
	if (role == ROLE_SEARCH)
		return p->handle == on_hello || p->handle == on_ready ||
		       p->handle == on_config_ack || p->handle == saved_indexes_on_done;
	if (role == ROLE_GOSSIP)
		return p->handle == on_hello || p->handle == on_ready ||
		       p->handle == on_config_ack || p->handle == member_file_take ||
		       p->handle == cluster_command_take || p->handle == on_colocate ||
		       p->handle == on_definitions || p->handle == member_requests_take ||
		       p->handle == unsent_files_take || p->handle == quarantine_take_culprits ||
		       p->handle == reshard_on_echo;
	return role == ROLE_PROXY ? p->by_proxy : p->by_worker;
}

static bool is_permitted(const struct slot *slot, const struct permission *p)
{
	if (!p->handle || !is_of_role(slot->role, p))
		return false;
	if (p->before_go)
		return slot->policy.state == SLOT_STARTING;
	return slot->is_granted;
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
	if (!is_permitted(slot, p) || !control_payload(msg, p->len_min)) {
		log_error("%s sent unexpected control message %u", slot_label(slot),
			  msg->head.type);
		slot_violation(slot, "it sent an unexpected control message");
		return;
	}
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
