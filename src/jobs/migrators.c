/*
 * Starts migrators and sees them end. Who the other server is and what it is sent is between them
 * and the proxy that has asked; each ends when that closes its socket.
 */
#include "migrators.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/migrate.h"

#include "process/spawn.h"

/* Those that a proxy has given up may need a while to notice. */
enum { MIGRATORS_MAX = 2 * MIGRATIONS_PER_PROXY * BH_PROXIES_MAX };

struct migrator {
	struct supervisor *sup;
	struct child child;
};

static void on_death(void *owner, const siginfo_t *info)
{
	struct migrator *m = owner;

	if (info->si_code != CLD_EXITED)
		log_error("a migrator (pid %d) was killed by signal %d", (int)info->si_pid,
			  info->si_status);
	m->sup->migrators--;
	mem_free(m);
}

/* Returns the end of its socket that the proxy gets, or a negative errno. */
static int start(struct supervisor *sup)
{
	bool is_tls = sup->node.settings.tls_cluster;
	char *argv[] = { (char *)"bulkhead-migrate", is_tls ? (char *)MIGRATE_TLS_OPTION : NULL,
			 NULL };
	struct migrator *m;
	int pair[2], err;

	if (sup->migrators == MIGRATORS_MAX)
		return -EAGAIN;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
		return -errno;
	io_set_nonblock(pair[0], true); /* the proxy's end only */
	m = mem_alloc(sizeof(*m));
	*m = (struct migrator){ .sup = sup, .child = { .owner = m, .on_death = on_death } };
	err = child_start(sup, &m->child,
			  &(struct helper){ .argv = argv,
					    .in = pair[1],
					    .out = pair[1],
					    .hold = is_tls ? sup->node.certificates : pair[1] });
	close(pair[1]);
	if (err != 0) {
		close(pair[0]);
		mem_free(m);
		return err;
	}
	sup->migrators++;
	return pair[0];
}

void migrators_asked(struct slot *proxy, const struct control_request *request)
{
	struct control_request answer = { .id = request->id, .result = 1 };
	char why[128];
	int fd = start(proxy->sup);

	if (fd >= 0) {
		channel_send(&proxy->channel, CONTROL_MIGRATOR, request, sizeof(*request), fd);
		close(fd);
		return;
	}
	snprintf(why, sizeof(why), "ERR cannot start bulkhead-migrate: %s", strerror(-fd));
	log_warn("%s", why + strlen("ERR "));
	channel_send_tail(&proxy->channel, CONTROL_RESULT, &answer, sizeof(answer), why,
			  strlen(why), -1);
}
