/* Connects authentication, Pub/Sub, tracking, MULTI, MONITOR and export to the connection code. */
#include "feature_hooks.h"

#include "commands/commands.h"
#include "multi/transaction.h"
#include "persist/export.h"
#include "pubsub/monitor.h"
#include "pubsub/pubsub.h"
#include "pubsub/tracking.h"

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
}

static void on_close(struct client *c)
{
	transaction_unwatch(c);
	if (c->flags & CLIENT_MONITOR)
		monitor_detach(c);
	if (c->flags & CLIENT_TAKES_RDB)
		export_forget(c);
}

static size_t feature_bytes(const struct client *c)
{
	return transaction_bytes(c) + pubsub_bytes(c);
}

const struct client_hooks feature_hooks = {
	.open = on_open,
	.unsubscribe = on_unsubscribe,
	.close = on_close,
	.destroy = transaction_close,
	.memory = feature_bytes,
	.is_subscriber = pubsub_is_on,
	.continue_reply = transaction_continue,
};
