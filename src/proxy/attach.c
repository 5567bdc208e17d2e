/* What the supervisor hands over to the proxy, one message at a time. */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/ipc/consumers.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/startup.h"
#include "acl/acl.h"
#include "attach.h"
#include "budget.h"
#include "client/client.h"
#include "commands/commands.h"
#include "control/relay.h"
#include "handover/handover.h"
#include "persist/persist.h"
#include "proxy.h"
#include "pubsub/pubsub.h"
#include "receive.h"
#include "report/report.h"
#include "routing/routing.h"
#include "search/search.h"
#include "sentinel/sentinel.h"
#include "session/session.h"

static struct shard_link *shard_of(const struct control_segment *seg)
{
	BH_ASSERT(seg->index < BH_SHARDS_MAX);
	if (seg->index >= proxy.shard_count)
		proxy.shard_count = seg->index + 1;
	return &proxy.shards[seg->index];
}

static void take_proxypage(const struct control_message *msg, const struct control_segment *seg)
{
	/* In the order of their slots: pages[i] is slot i's. */
	BH_ASSERT(seg->index == proxy.page_count && proxy.page_count < BH_PROXIES_MAX);
	struct proxypage *page = startup_map(msg, seg, 0, seg->writable);
	proxy.pages[proxy.page_count++] = page;
	if (seg->index == proxy.slot)
		proxy.page = page;
}

static void take_segment(const struct control_message *msg)
{
	const struct control_segment *seg = control_payload(msg, sizeof(*seg));
	if (!seg || msg->fd < 0)
		panic("SEGMENT message without a segment");
	switch (seg->kind) {
	case SEGMENT_CRASHPAGE:
		proxy.crash = startup_map(msg, seg, 0, true);
		crashpage_own(proxy.crash, proxy.generation, NULL);
		break;
	case SEGMENT_CLOCK:
		proxy.clock = startup_map(msg, seg, 0, false);
		hash_set_seed(proxy.clock->hash_seed);
		bakery_limit = &proxy.clock->ticket_limit;
		break;
	case SEGMENT_ARENA: {
		struct shard_link *l = shard_of(seg);
		l->view.arena =
			startup_map(msg, seg,
				    BH_ARENA_BASE + (uint64_t)seg->index * BH_ARENA_STRIDE, false);
		l->view.bytes = seg->bytes;
		break;
	}
	case SEGMENT_SHARDPAGE:
		shard_of(seg)->page =
			startup_map(msg, seg,
				    BH_SHARDPAGE_BASE + (uint64_t)seg->index * BH_SHARDPAGE_STRIDE,
				    false);
		break;
	case SEGMENT_REPLIES:
		shard_of(seg)->replies = startup_map(msg, seg, 0, false);
		shard_of(seg)->replies_bytes = seg->bytes;
		break;
	case SEGMENT_PROXYPAGE:
		take_proxypage(msg, seg);
		break;
	case SEGMENT_GOSSIPPAGE:
		proxy.gossip = startup_map(msg, seg, 0, false);
		break;
	case SEGMENT_SEARCHPAGE:
		proxy.search = startup_map(msg, seg, 0, false);
		break;
	case SEGMENT_REQUESTS:
		proxy.requests = startup_map(msg, seg, 0, true);
		proxy.requests_bytes = seg->bytes;
		proxy.link_generation = (uint32_t)seg->generation;
		break;
	default:
		panic("segment of unknown kind %u", seg->kind);
	}
}

static void take_bell(struct control_message *msg)
{
	const struct control_bell *bell = control_payload(msg, sizeof(*bell));
	if (!bell || msg->fd < 0)
		panic("BELL message without a bell");
	if (bell->role == ROLE_PROXY && bell->index >= HANGUP_SET_INDEX) {
		consumers_attach(msg->fd);
	} else if (bell->role == ROLE_PROXY) {
		proxy.own_bell = msg->fd;
	} else if (bell->role == ROLE_GOSSIP) {
		peer_wait_attach(msg->fd);
	} else {
		BH_ASSERT(bell->index < BH_SHARDS_MAX);
		proxy.shards[bell->index].bell.fd = msg->fd;
	}
	msg->fd = -1; /* kept */
}

static void take_listener(struct control_message *msg)
{
	if (msg->fd < 0 || proxy.listener_count == PROXY_LISTENERS_MAX)
		panic("LISTENER message without a listener, or too many");
	proxy.listeners[proxy.listener_count++] = msg->fd;
	msg->fd = -1; /* kept */
}

static void apply_settings(void *arg, const char *users, size_t len)
{
	(void)arg;
	const bool were_awaited = users_are_awaited();
	users_take(users, len);
	if (were_awaited && !users_are_awaited() && proxy.is_going)
		auth_end_wait();
	replicaof_unblock_writers();
	proxy.limits.max_bulk_bytes = (size_t)proxy.settings.proto_max_bulk_len;
}

static void take_config(const struct control_message *msg)
{
	transfer_settle(); /* a change of the users must reach every client */
	save_review();     /* a change of appendonly has waited for their end */
	const bool had_master = proxy.settings.replicaof[0] != '\0';
	control_take_config(PROCFD_CONTROL, proxy.generation, msg, &proxy.settings, apply_settings,
			    NULL);
	if (proxy.is_going && had_master != (proxy.settings.replicaof[0] != '\0'))
		messages_announce_role();
}

static void take_quarantine(const struct control_message *msg)
{
	size_t n = msg->head.len / sizeof(struct control_quarantine);
	proxy.quarantine_count = (unsigned)(n < QUARANTINE_MAX ? n : QUARANTINE_MAX);
	memcpy(proxy.quarantine, msg->payload, proxy.quarantine_count * sizeof(*proxy.quarantine));
}

static void take_go(const struct control_message *msg)
{
	const struct control_go *go = control_payload(msg, sizeof(*go));
	if (!go || !proxy.crash || !proxy.clock || !proxy.page || !proxy.requests ||
	    !proxy.shard_count)
		panic("GO before everything was handed over");
	command_set_renames(proxy.settings.rename_command);
	command_hide_from(go->command_count);
	view_set_former_names((const char *)(go + 1), msg->head.len - sizeof(*go));
	budget_init();
	proxy.is_going = true;
}

static void take_balance(const struct control_message *msg)
{
	const struct control_balance *plan = (const void *)msg->payload;
	listeners_follow(plan);
	shed_begin(&plan->order);
}

/* Returns false unless the message gives, takes or pauses connections. */
static bool dispatch_connections(struct control_message *msg)
{
	switch (msg->head.type) {
	case CONTROL_LOADER:
		accept_loader(msg->fd);
		msg->fd = -1; /* kept */
		return true;
	case CONTROL_SEARCH_LINK:
		searches_connect(msg->fd);
		msg->fd = -1; /* kept */
		return true;
	case CONTROL_HANDOVER:
		handover_order(msg);
		return true;
	case CONTROL_TAKEOVER:
		takeover_order(msg);
		return true;
	case CONTROL_RESHARD:
		reshard_told(msg);
		budget_watch_holders();
		return true;
	case CONTROL_BALANCE:
		take_balance(msg);
		return true;
	case CONTROL_TRANSFER:
		transfer_receive(msg);
		return true;
	default:
		return false;
	}
}

static void dispatch_control(struct control_message *msg)
{
	const void *payload;
	switch (msg->head.type) {
	case CONTROL_CONFIG:
		take_config(msg);
		break;
	case CONTROL_CREDENTIALS:
		client_tls_load(msg->fd);
		break;
	case CONTROL_SEGMENT:
		take_segment(msg);
		break;
	case CONTROL_BELL:
		take_bell(msg);
		break;
	case CONTROL_LISTENER:
		take_listener(msg);
		break;
	case CONTROL_GO:
		take_go(msg);
		break;
	case CONTROL_QUARANTINE:
		take_quarantine(msg);
		break;
	case CONTROL_SHARD_STATE:
		payload = control_payload(msg, sizeof(struct control_shard_state));
		if (payload)
			receive_shard_state(payload);
		break;
	case CONTROL_RELAY:
		transfer_settle(); /* a question must find each client once */
		relay_message(msg);
		break;
	case CONTROL_RESULT:
		if (!export_refused(msg) && !migrate_refused(msg))
			relay_result(msg);
		break;
	case CONTROL_EXPORTER:
		export_given(msg);
		break;
	case CONTROL_SNAPSHOT_CUT:
		snapshot_send_cut(msg);
		break;
	case CONTROL_MIGRATOR:
		migrate_given(msg);
		break;
	case CONTROL_STDERR:
		logfile_adopt(msg->fd);
		break;
	case CONTROL_HOTKEYS:
		hotkeys_start(msg);
		break;
	case CONTROL_STOP:
		proxy.is_stopping = true;
		break;
	default:
		log_warn("unexpected control message %u", msg->head.type);
		break;
	}
}

void attach_read_control(void)
{
	static struct control_message msg;
	for (;;) {
		int rc = control_recv(PROCFD_CONTROL, &msg);
		if (rc == -EAGAIN && reshard_is_attaching()) {
			(void)poll(&(struct pollfd){ .fd = PROCFD_CONTROL, .events = POLLIN }, 1,
				   -1);
			continue;
		}
		if (rc == -EAGAIN)
			return;
		if (rc == 0) {
			log_info("the supervisor has exited; stopping");
			if (reshard_is_attaching())
				_exit(EX_OK);
			proxy.is_stopping = proxy.is_orphan = true;
			return;
		}
		if (rc < 0)
			panic("control socket: %s", strerror(-rc));
		bool was_going = proxy.is_going;
		if (msg.head.generation != proxy.generation)
			log_warn("dropped a control message for generation %u",
				 msg.head.generation);
		else if (!dispatch_connections(&msg))
			dispatch_control(&msg);
		if (msg.fd >= 0)
			close(msg.fd);
		if (!was_going && (proxy.is_going || proxy.is_stopping))
			return; /* main() starts or exits before it reads on */
	}
}
