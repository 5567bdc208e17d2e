/* Runs bulkhead-relay, which serves primary-port (ipc/relay.h, ADR 78). */
#include <sys/param.h>

#include "bulkhead/base/log.h"

#include "jobs-local.h"

enum { STALLED_MS = 3000 };

static bool is_wanted(const struct service *s)
{
	return s->node->settings.primary_port != 0;
}

/* Its standard output carries the heartbeats. */
static int start(const struct service *service)
{
	const struct settings *s = &service->node->settings;
	const struct launch launch = { .args = { DECIMAL(s->port), DECIMAL(s->tls_port),
						 DECIMAL(s->maxclients), DECIMAL(s->tcp_keepalive),
						 DECIMAL(s->sandbox) },
				       .in = FD_PRIMARY_PORT,
				       .out = FD_LINK,
				       .extra = FD_GOSSIP_PAGE };
	const int err = service_spawn(service->node, service->id, &launch);

	if (err == 0)
		log_info("relay: started pid %d", (int)service->pid);
	return err;
}

static uint32_t silence_ms(const struct service *s)
{
	return (uint32_t)MAX(s->node->settings.worker_stall_ms, STALLED_MS);
}

static void on_death(const struct service *s)
{
	if (!s->was_asked)
		log_warn("relay: ended with %s; the clients of primary-port were disconnected; "
			 "restarting it",
			 service_ending(s));
}

const struct service_calls relay_calls = {
	.is_wanted = is_wanted, .start = start, .silence_ms = silence_ms, .on_exit = on_death
};

void relay_check_health(const struct node *node, struct health *h)
{
	const struct service *s = service_find(SERVICE_RELAY);

	if (node->settings.primary_port != 0 && !node->is_stopping &&
	    (!s || s->still_ms > STALLED_MS))
		health_add(h, HEALTH_PROCESS_DOWN, "primary-port does not answer", "relay: %s",
			   s ? "stalled" : "down");
}
