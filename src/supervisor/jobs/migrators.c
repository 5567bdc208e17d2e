/*
 * Starts migrators and sees them end. Who the other server is and what it is sent is between them
 * and the proxy that has asked; each ends when that closes its socket.
 */
#include "jobs/migrators.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/migrate.h"

#include "config/certificates.h"
#include "process/spawn.h"

/* Those that a proxy has given up may need a while to notice. */
enum { MIGRATORS_MAX = 2 * MIGRATIONS_PER_PROXY * BH_PROXIES_MAX };

struct migrator {
	struct supervisor *sup;
	pid_t pid;
	int pidfd;
	ev_io death;
};

static void on_death(struct ev_loop *loop, ev_io *w, int events)
{
	struct migrator *m = w->data;
	siginfo_t info;

	(void)events;
	if (!spawn_has_ended(m->pidfd, &info))
		return;
	if (info.si_code != CLD_EXITED)
		log_error("a migrator (pid %d) was killed by signal %d", (int)m->pid,
			  info.si_status);
	ev_io_stop(loop, &m->death);
	close(m->pidfd);
	m->sup->migrators--;
	mem_free(m);
}

/* Returns the end of its socket that the proxy gets, or a negative errno. */
static int start(struct supervisor *sup)
{
	bool is_tls = sup->settings.tls_cluster;
	char *argv[] = { (char *)"bulkhead-migrate", is_tls ? (char *)MIGRATE_TLS_OPTION : NULL,
			 NULL };
	struct migrator *m;
	int pair[2], pidfd;
	pid_t pid;

	if (sup->migrators == MIGRATORS_MAX)
		return -EAGAIN;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
		return -errno;
	io_set_nonblock(pair[0], true); /* the proxy's end only */
	pidfd = spawn_helper(sup,
			     &(struct helper){ .argv = argv,
					       .in = pair[1],
					       .out = pair[1],
					       .hold = is_tls ? certificates_bundle() : pair[1] },
			     &pid);
	close(pair[1]);
	if (pidfd < 0) {
		close(pair[0]);
		return pidfd;
	}
	m = mem_calloc(1, sizeof(*m));
	m->sup = sup;
	m->pid = pid;
	m->pidfd = pidfd;
	ev_io_init(&m->death, on_death, pidfd, EV_READ);
	m->death.data = m;
	ev_io_start(sup->loop, &m->death);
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
