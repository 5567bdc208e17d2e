#include "relay.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/relay.h"

#include "process/spawn.h"

enum { STABLE_MS = 10000, STALLED_MS = 3000, NUMBER_SIZE = 12 };

static struct {
	struct child child; /* its failures are exits in a row before STABLE_MS */
	int heartbeats[2];  /* one pipe for all generations */
	uint64_t started_ms, heard_ms;
	uint64_t kill_ms; /* 0: it has not been asked to stop */
} relay;

pid_t relay_pid(void)
{
	return relay.child.pid;
}

static void restart_later(struct supervisor *sup)
{
	if (clock_mono_ms() - relay.started_ms >= STABLE_MS)
		relay.child.failures = 0;
	child_retry_later(sup, &relay.child);
}

static void on_death(void *owner, const siginfo_t *info)
{
	if (relay.kill_ms != 0)
		return;
	log_warn("relay: %s %d; the clients of primary-port were disconnected; restarting it",
		 info->si_code == CLD_EXITED ? "exit" : "killed by signal", info->si_status);
	restart_later(owner);
}

static uint32_t find_listeners(const struct supervisor *sup, int fds[SETTINGS_ADDRS_MAX])
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < sup->node.listeners; i++) {
		if (sup->node.listener[i].type == LISTENER_PRIMARY)
			fds[count++] = sup->node.listener[i].fd;
	}
	return count;
}

/* Returns 0 or a negative errno. */
static int spawn(const struct supervisor *sup)
{
	const struct settings *s = &sup->node.settings;
	const int numbers[] = { s->port, s->tls_port, s->maxclients, s->tcp_keepalive, s->sandbox };
	char text[5][NUMBER_SIZE];
	char *argv[] = { (char *)RELAY_PROGRAM, text[0], text[1], text[2], text[3], text[4], NULL };
	int fds[SETTINGS_ADDRS_MAX], err;
	const struct helper helper = { .argv = argv,
				       .in = spawn_queue_listeners(fds, find_listeners(sup, fds)),
				       .out = relay.heartbeats[1],
				       .hold = sup->segments.gossip_ro };

	if (helper.in < 0)
		return helper.in;
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		snprintf(text[i], NUMBER_SIZE, "%d", numbers[i]);
	err = child_start(sup, &relay.child, &helper);
	close(helper.in);
	return err;
}

static void start(void *owner)
{
	const int err = spawn(owner);

	relay.started_ms = relay.heard_ms = clock_mono_ms();
	if (err == 0) {
		log_info("relay: started pid %d", (int)relay.child.pid);
		return;
	}
	log_error("cannot start " RELAY_PROGRAM ": %s; retrying", strerror(-err));
	restart_later(owner);
}

void relay_open(struct supervisor *sup)
{
	if (sup->node.settings.primary_port == 0)
		return;
	if (pipe2(relay.heartbeats, O_CLOEXEC | O_NONBLOCK) != 0)
		fatal(EX_OSERR, "cannot create a pipe: %m");
	relay.child = (struct child){ .owner = sup,
				      .on_death = on_death,
				      .on_retry = start,
				      .memory = CHILD_MEMORY_PRIVATE };
	start(sup);
}

void relay_tick(const struct supervisor *sup)
{
	const uint64_t now_ms = clock_mono_ms(), silent_ms = now_ms - relay.heard_ms;
	char bytes[64];

	if (relay.child.pid == 0 || relay.kill_ms != 0)
		return;
	if (read(relay.heartbeats[0], bytes, sizeof(bytes)) > 0) {
		relay.heard_ms = now_ms;
	} else if (silent_ms > STALLED_MS &&
		   silent_ms > (uint64_t)sup->node.settings.worker_stall_ms) {
		log_warn("relay: no heartbeat for %llu s; killing it",
			 (unsigned long long)silent_ms / 1000);
		child_signal(&relay.child, SIGKILL);
		relay.heard_ms = now_ms;
	}
}

const char *relay_problem(void)
{
	if (relay.started_ms == 0 || relay.kill_ms != 0)
		return NULL;
	if (relay.child.pid == 0)
		return "down";
	return clock_mono_ms() - relay.heard_ms > STALLED_MS ? "stalled" : NULL;
}

bool relay_stop(bool is_urgent)
{
	if (relay.kill_ms == 0) {
		relay.kill_ms = clock_mono_ms() + RELAY_STOP_MS + 2 * RELAY_HEARTBEAT_MS;
		child_signal(&relay.child, SIGTERM);
	}
	if (is_urgent || relay.child.pid == 0 || clock_mono_ms() >= relay.kill_ms)
		child_stop(&relay.child);
	return relay.child.pid == 0;
}
