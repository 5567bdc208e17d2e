/*
 * Starts migrators and sees them end. Who the other server is and what it is sent is between them
 * and the proxy that has asked; each ends when that closes its socket.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/ipc/migrate.h"

#include "jobs-local.h"

/* Those that a proxy has given up may need a while to notice. */
enum { MIGRATORS_MAX = 2 * MIGRATIONS_PER_PROXY * BH_PROXIES_MAX };

static unsigned running;

static void on_death(const struct service *s)
{
	if (s->signal != 0)
		log_error("a migrator (pid %d) was killed by signal %d", (int)s->pid, s->signal);
	running--;
}

const struct service_calls migrator_calls = { .on_exit = on_death };

void migrators_asked(const struct node *node, const struct role_status *from,
		     const struct control_message *msg)
{
	const struct control_request *request = (const void *)msg->payload;
	const struct control_request refusal = { .id = request->id, .result = 1 };
	const bool is_tls = node->settings.tls_cluster;
	int link;
	const struct launch launch = { .args = { is_tls ? MIGRATE_TLS_OPTION : NULL },
				       .in = FD_LINK,
				       .out = FD_LINK,
				       .extra = is_tls ? node->certificates : FD_LINK,
				       .ret_link = &link };
	const int err =
		running < MIGRATORS_MAX ? service_spawn(node, SERVICE_MIGRATOR, &launch) : -EAGAIN;
	char why[128];

	if (err == 0) {
		running++;
		role_send(node, ROLE_PROXY, from->index, CONTROL_MIGRATOR, request,
			  sizeof(*request), link);
		close(link);
		return;
	}
	snprintf(why, sizeof(why), "ERR cannot start bulkhead-migrate: %s", strerror(-err));
	log_warn("%s", why + strlen("ERR "));
	role_send_tail(node, ROLE_PROXY, from->index, CONTROL_RESULT, &refusal, sizeof(refusal),
		       why, strlen(why));
}
