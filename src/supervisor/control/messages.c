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
#include "bulkhead/jobs/clients.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/jobs/reshard.h"
#include "bulkhead/jobs/saves.h"
#include "bulkhead/jobs/wal.h"
#include "bulkhead/report/report.h"
#include "bulkhead/supervisor/colocation.h"

#include "admin/audit_log.h"
#include "admin/member_requests.h"
#include "admin/cluster_command.h"
#include "control/handshake.h"
#include "crossshard/proxydeath.h"
#include "process/crashes.h"
#include "process/handover.h"
#include "process/roles.h"
#include "process/shutdown.h"
#include "search/saved.h"
#include "search/search.h"
#include "shm/segments.h"
#include "upgrade/upgrade.h"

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

struct permission {
	message_fn handle;
	size_t len_min;
	bool by_proxy, by_worker;
	bool before_go;
	/* Instead of `handle`, for a handler outside this folder. */
	void (*take)(const struct node *node, const struct role_status *from,
		     const struct control_message *msg);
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
	[CONTROL_HELLO] = { .handle = on_hello,
			    .len_min = sizeof(struct control_hello),
			    .by_proxy = true,
			    .by_worker = true,
			    .before_go = true },
	[CONTROL_READY] = { .handle = on_ready,
			    .len_min = sizeof(struct control_ready),
			    .by_proxy = true,
			    .by_worker = true },
	[CONTROL_CONFIG_ACK] = { .handle = on_config_ack,
				 .len_min = sizeof(struct control_config_ack),
				 .by_proxy = true,
				 .by_worker = true },
	[CONTROL_PROXY_DEAD_ACK] = { .handle = on_proxy_dead_ack,
				     .len_min = sizeof(struct control_proxy_dead),
				     .by_worker = true },
	[CONTROL_RING_DRAINED] = { .handle = on_ring_drained,
				   .len_min = sizeof(struct control_proxy_dead),
				   .by_worker = true },
	[CONTROL_SETTINGS_SET] = { .handle = on_settings_set,
				   .len_min = sizeof(struct control_request),
				   .by_proxy = true },
	[CONTROL_SETTINGS_REWRITE] = { .handle = on_settings_rewrite,
				       .len_min = sizeof(struct control_request),
				       .by_proxy = true },
	[CONTROL_USERS] = { .handle = on_users,
			    .len_min = sizeof(struct control_request),
			    .by_proxy = true },
	[CONTROL_SHUTDOWN] = { .handle = on_shutdown,
			       .len_min = sizeof(struct control_request),
			       .by_proxy = true },
	[CONTROL_RELAY] = { .handle = on_relay,
			    .len_min = sizeof(struct control_relay),
			    .by_proxy = true },
	[CONTROL_LINK_VIOLATION] = { .handle = on_link_violation,
				     .len_min = sizeof(struct control_proxy_dead),
				     .by_proxy = true,
				     .by_worker = true },
	[CONTROL_LOG_ASK] = { .take = logfiles_asked,
			      .len_min = sizeof(struct control_log),
			      .by_worker = true },
	[CONTROL_EXPORT] = { .take = exports_asked,
			     .len_min = sizeof(struct control_export),
			     .by_proxy = true },
	[CONTROL_SNAPSHOT_STATE] = { .take = snapshots_reported,
				     .len_min = sizeof(struct control_snapshot),
				     .by_worker = true },
	[CONTROL_RESHARD] = { .take = reshard_on_echo,
			      .len_min = sizeof(struct control_reshard),
			      .by_proxy = true },
	[CONTROL_CONNECTION] = { .handle = handover_on_connection, .by_proxy = true },
	[CONTROL_HANDED_OVER] = { .handle = handover_on_done,
				  .len_min = sizeof(struct control_takeover),
				  .by_proxy = true },
	[CONTROL_TRANSFER] = { .take = balancer_on_transfer,
			       .len_min = sizeof(struct control_transfer),
			       .by_proxy = true },
	[CONTROL_MIGRATE] = { .take = migrators_asked,
			      .len_min = sizeof(struct control_request),
			      .by_proxy = true },
	[CONTROL_MEMBERS] = { .take = member_file_take, .len_min = sizeof(uint64_t) },
	[CONTROL_DEFINITIONS] = { .handle = on_definitions, .len_min = 1 },
	[CONTROL_UNSENT] = { .take = unsent_files_take, .len_min = sizeof(struct control_unsent) },
	[CONTROL_PEER_ADMIN] = { .handle = member_requests_take, .len_min = sizeof(uint32_t) },
	[CONTROL_IMPORT_LEASE] = { .take = import_lease_take_request,
				   .len_min = sizeof(struct control_request) +
					      sizeof(struct import_lease_request),
				   .by_proxy = true },
	[CONTROL_SEARCH_WANTED] = { .handle = on_search_wanted, .by_proxy = true },
	[CONTROL_SEARCH_SAVE] = { .handle = saved_indexes_on_done, .len_min = 1 },
	[CONTROL_AUDIT] = { .handle = audit_log_take,
			    .len_min = sizeof(struct audit_event),
			    .by_proxy = true,
			    .by_worker = true },
	[CONTROL_CULPRITS] = { .handle = quarantine_take_culprits },
	[CONTROL_COLOCATE] = { .handle = on_colocate },
	[CONTROL_CLUSTER] = { .handle = cluster_command_take,
			      .len_min = sizeof(struct control_cluster) },
	[CONTROL_KEY_SAMPLES] = { .handle = on_key_samples,
				  .len_min = sizeof(struct key_samples),
				  .by_proxy = true },
	[CONTROL_HOTKEYS_REPORT] = { .handle = on_hotkeys_report,
				     .len_min = sizeof(struct hotkeys_report),
				     .by_proxy = true },
};

static bool is_of_role(enum role role, const struct permission *p)
{
	if (role == ROLE_SEARCH)
		return p->handle == on_hello || p->handle == on_ready ||
		       p->handle == on_config_ack || p->handle == saved_indexes_on_done;
	if (role == ROLE_GOSSIP)
		return p->handle == on_hello || p->handle == on_ready ||
		       p->handle == on_config_ack || p->take == member_file_take ||
		       p->handle == cluster_command_take || p->handle == on_colocate ||
		       p->handle == on_definitions || p->handle == member_requests_take ||
		       p->take == unsent_files_take || p->handle == quarantine_take_culprits ||
		       p->take == reshard_on_echo;
	return role == ROLE_PROXY ? p->by_proxy : p->by_worker;
}

static bool is_permitted(const struct slot *slot, const struct permission *p)
{
	if ((!p->handle && !p->take) || !is_of_role(slot->role, p))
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
