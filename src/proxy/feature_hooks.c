/* Registers the features with the two lower layers that call them: sessions and the relay. */
#include "feature_hooks.h"

#include "bulkhead/base/mem.h"
#include "acl/acl.h"
#include "commands/commands.h"
#include "control/relay.h"
#include "drain.h"
#include "feed/feed.h"
#include "handover/handover.h"
#include "multi/transaction.h"
#include "persist/persist.h"
#include "pubsub/pubsub.h"
#include "receive.h"
#include "report/report.h"
#include "routing/blocked.h"
#include "search/search.h"
#include "sentinel/sentinel.h"
#include "session/session.h"
#include "stats/stats.h"

static void on_open(struct client *c)
{
	auth_reset(c);
	if (c->tls)
		auth_by_certificate(c);
}

static void on_unsubscribe(struct client *c)
{
	pubsub_close(c);
	tracking_close(c);
	channels_forget(c);
}

static void on_close(struct client *c)
{
	transaction_unwatch(c);
	if (c->flags & CLIENT_MONITOR)
		monitor_detach(c);
	if (c->flags & CLIENT_TAKES_RDB) {
		replicas_forget(c);
		export_forget(c);
	}
	mem_free(c->announced_host);
	c->announced_host = NULL;
}

static void take_messages(void)
{
	if (receive_replies())
		invalid_step();
}

static size_t feature_bytes(const struct client *c)
{
	return transaction_bytes(c) + pubsub_bytes(c);
}

static const struct client_hooks client_hooks = {
	.open = on_open,
	.recall = blocked_recall,
	.unsubscribe = on_unsubscribe,
	.close = on_close,
	.destroy = transaction_close,
	.take_messages = take_messages,
	.memory = feature_bytes,
	.feed_bytes = replicas_held_bytes,
	.is_subscriber = pubsub_is_on,
	.keeps_time = transaction_keeps_time,
	.await_barrier = searches_await_barrier,
	.forget_overlays = searches_forget_overlays,
	.foresee = forecast_pass,
	.free_forecast = forecast_free,
	.early_invalidations = transaction_early_invalidations,
};

/* The new proxy may know of a pause that is over, so it is told even if there is none. */
static void on_peer_started(unsigned slot)
{
	monitor_peer_started(slot);
	(void)relay_tell(slot, RELAY_PAUSE, pause_current(), sizeof(struct pause_order));
}

static const struct relay_hooks relay_hooks = {
	.peer_started = on_peer_started,
	.forbid_moves = transfer_forbid,
	.answers = {
		[RELAY_MONITOR_TEXT] = monitor_take_text,
		[RELAY_MONITOR_TAKEN] = monitor_text_taken,
		[RELAY_MONITORS] = monitor_answer_recount,
		[RELAY_PAUSE] = drain_answer,
		[RELAY_CLIENT_LIST] = client_list_answer,
		[RELAY_CLIENT_KILL] = client_kill_answer,
		[RELAY_CLIENT_FIND] = tracking_find_answer,
		[RELAY_CLIENT_UNBLOCK] = blocked_unblock_answer,
		[RELAY_SLOWLOG_GET] = slowlog_answer_get,
		[RELAY_SLOWLOG_LEN] = slowlog_answer_len,
		[RELAY_SLOWLOG_RESET] = slowlog_answer_reset,
		[RELAY_ACL_LOG_GET] = acl_log_answer_get,
		[RELAY_ACL_LOG_RESET] = acl_log_answer_reset,
		[RELAY_LATENCY_EVENTS] = latency_answer_events,
		[RELAY_LATENCY_RESET] = latency_answer_reset,
		[RELAY_STATS_RESET] = stats_answer_reset,
	},
};

void feature_hooks_install(void)
{
	proxy.client_hooks = &client_hooks;
	proxy.relay_hooks = &relay_hooks;
}
