/* bulkhead-gossip: moves bytes between the mesh (mesh/mesh.h), the workers and the peers.
 *
 * It keeps no state that must survive it, and no other role waits for it. The loop uses ppoll(2)
 * instead of libev because the mesh batches with deadlines of less than a millisecond.
 */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/log_queue.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/proctitle.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/mesh/stopping.h"
#include "bulkhead/mesh/trim.h"
#include "bulkhead/sandbox/sandbox.h"
#include "bulkhead/store/arena.h"
#include "file.h"
#include "gossip.h"

enum { HANDSHAKE_BUDGET_NS = 1000 * 1000 }; /* per iteration */
enum { LOAD_PERIOD_US = 1000 * 1000 };
enum { POLLED_CONTROL, POLLED_BELL, POLLED_DIALER, POLLED_FILE, POLLED_LISTENERS };

static volatile sig_atomic_t is_terminated;

static void on_terminate(int sig)
{
	(void)sig;
	is_terminated = 1;
}

void gossip_read_clocks(struct gossip *g)
{
	g->now.mono_us = clock_mono_ns() / 1000;
	g->now.wall_ms = clock_real_ms();
}

_Noreturn void gossip_exit(struct gossip *g)
{
	if (g->crash != NULL)
		crashpage_set_phase(g->crash, CRASH_PHASE_DONE);
	_exit(EX_OK);
}

/* `fds` has one element per connection, in list order. */
static void handle_connections(struct gossip *g, const struct pollfd *fds, nfds_t count)
{
	struct list *next = g->connections.next;
	const uint64_t now_us = clock_mono_ns() / 1000;
	uint64_t handshakes_ns = 0;
	for (nfds_t i = 0; i < count; i++) {
		struct connection *c = list_container(next, struct connection, link);
		const bool is_due = c->batches_until_us != 0 && now_us >= c->batches_until_us;
		int revents = fds[i].revents | (is_due || connection_has_input(c) ? POLLIN : 0);
		next = next->next;
		if (revents == 0)
			continue;
		if (c->state != CONNECTION_HANDSHAKE) {
			connection_handle(g, c, revents);
		} else if (handshakes_ns < HANDSHAKE_BUDGET_NS) {
			uint64_t begun_ns = clock_mono_ns();
			connection_handle(g, c, revents);
			handshakes_ns += clock_mono_ns() - begun_ns;
		}
	}
}

static void handle_events(struct gossip *g, uint64_t deadline_us)
{
	static struct pollfd fds[POLLED_LISTENERS + SETTINGS_ADDRS_MAX + CONNECTIONS_MAX];
	nfds_t count = POLLED_LISTENERS;
	fds[POLLED_CONTROL] = (struct pollfd){ .fd = PROCFD_CONTROL, .events = POLLIN };
	fds[POLLED_BELL] = (struct pollfd){ .fd = g->bell, .events = POLLIN };
	fds[POLLED_DIALER] = (struct pollfd){ .fd = g->dialer, .events = POLLIN };
	fds[POLLED_FILE] = (struct pollfd){ .fd = file_done_fd(), .events = POLLIN };
	for (unsigned i = 0; i < g->listener_count && g->now.mono_us >= g->accept_after_us; i++)
		fds[count++] = (struct pollfd){ .fd = g->listeners[i], .events = POLLIN };
	const nfds_t first_connection = count;
	list_each (it, &g->connections) {
		struct connection *c = list_container(it, struct connection, link);
		BH_ASSERT(count - first_connection < CONNECTIONS_MAX);
		connection_pace(g, c);
		if (c->batches_until_us != 0 && c->batches_until_us < deadline_us)
			deadline_us = c->batches_until_us;
		fds[count++] = connection_interest(c);
		if (connection_has_input(c))
			deadline_us = 0;
	}

	uint64_t now_us = clock_mono_ns() / 1000;
	long wait_us = deadline_us > now_us ? (long)(deadline_us - now_us) : 0;
	const struct timespec timeout = { wait_us / 1000000, wait_us % 1000000 * 1000 };
	if (ppoll(fds, count, &timeout, NULL) < 0 && errno != EINTR)
		fatal(EX_OSERR, "ppoll: %m");

	/* Connections first: the other handlers change their list. */
	handle_connections(g, fds + first_connection, count - first_connection);
	for (nfds_t i = POLLED_LISTENERS; i < first_connection; i++) {
		if (fds[i].revents != 0)
			accept_connections(g, fds[i].fd);
	}
	g->has_bell_rung = fds[POLLED_BELL].revents != 0;
	if (g->has_bell_rung)
		doorbell_clear(g->bell);
	if (fds[POLLED_DIALER].revents != 0)
		dial_read_result(g);
	if (fds[POLLED_FILE].revents != 0)
		file_finish_job(g->mesh);
	if (fds[POLLED_CONTROL].revents != 0) {
		g->commanded_us = now_us; /* an operator counts as a client */
		attach_read_control(g);
	}
}

static void pass_load(struct gossip *g)
{
	uint64_t commands[BH_PARTITIONS] = { 0 };
	if (g->now.mono_us < g->load_due_us)
		return;
	g->load_due_us = g->now.mono_us + LOAD_PERIOD_US;
	for (unsigned i = 0; i < g->proxies; i++) {
		for (unsigned p = 0; p < BH_PARTITIONS; p++)
			commands[p] += g->proxypages[i]->partition_commands[p];
	}
	mesh_set_load(g->mesh, commands);
}

/* What a burst of deltas has taken counts against node-memory until it goes back to the kernel. */
static void return_memory(struct gossip *g)
{
	enum { TRIM_BYTES = 2 << 20, TRIM_PERIOD_US = 1000 * 1000 };
	if (g->now.mono_us < g->trim_due_us)
		return;
	g->trim_due_us = g->now.mono_us + TRIM_PERIOD_US;
	mesh_trim(g->mesh);
	if (mem_peak() >= mem_used() + TRIM_BYTES)
		mem_trim();
}

/* Returns when the next step is due. */
static uint64_t step(struct gossip *g)
{
	crashpage_beat(g->crash);
	gossip_read_clocks(g);
	if (g->clock->start.ready_mono_ms == 0)
		mesh_note_loading(g->mesh);
	crash_close_workers(g);
	host_report(g);
	uint64_t deadline_us = mesh_step(g->mesh, g->now);
	if (mesh_routes_version(g->mesh) != g->routes_version) {
		publish_status(g); /* INFO and ROLE combine the two */
		publish_routes(g);
	}
	publish_closed(g);
	publish_commit(g);
	publish_lease(g);
	list_each_safe (it, &g->connections) {
		if (!connection_flush(g, list_container(it, struct connection, link)))
			deadline_us = 0;
	}
	crash_pass_culprits(g);
	host_confirm_detach(g);
	dial_due_peers(g);
	membership_save(g);
	management_pass(g);
	unsent_pass(g);
	file_start_job(g->mesh);
	if (publish_has_new_acks(g))
		publish_acks(g);
	publish_catch_up(g);
	publish_barrier(g);
	publish_needs_workers(g);
	if (g->now.mono_us >= g->status_due_us) {
		/* It needs no timer: the mesh's ticks are aligned in the same way. */
		const uint64_t period_us = GOSSIP_STATUS_PERIOD_MS * 1000;
		g->status_due_us = g->now.mono_us - g->now.mono_us % period_us + period_us;
		accept_expire(g);
		membership_request_rule(g);
		membership_report_complete(g);
		pass_load(g);
		return_memory(g);
		publish_status(g);
	} else if (g->clock->is_resharding && g->settings.min_replicas_to_write > 0) {
		publish_status(g); /* the pause lasts until it shows enough good peers */
	}
	return deadline_us;
}

/* Gives connected peers time to acknowledge the writes made so far: what is left of a shutdown's
 * wait, but at least a short time. In strong mode they have all that was acknowledged, but the
 * vote state has to be saved, and the primary may need this node for its last commits. */
static void drain(struct gossip *g)
{
	uint64_t positions[BH_SHARDS_MAX] = { 0 };
	uint64_t until_us = clock_mono_ns() / 1000 + GOSSIP_DRAIN_MS * 1000;
	if (until_us < g->clock->shutdown.until_ms * 1000)
		until_us = g->clock->shutdown.until_ms * 1000;
	crashpage_set_phase(g->crash, CRASH_PHASE_STOPPING);
	for (unsigned i = 0; i < g->shards; i++)
		positions[i] = atomic_load(&g->shardpages[i]->replica.committed_own);
	const struct write_position last = { positions, g->shards,
					     definition_position_now(g->shardpages[0], g->clock) };
	while (g->now.mono_us < until_us) {
		uint64_t deadline_us = step(g);
		if (mesh_commit(g->mesh) != NULL ? !g->is_saving && !mesh_is_needed(g->mesh)
						 : gossippage_is_acked(g->page, &last) &&
							   !mesh_awaits_last_writes(g->mesh))
			return;
		handle_events(g, deadline_us);
	}
	if (mesh_awaits_last_writes(g->mesh))
		log_warn("stopping without the primary's last writes; start that node first");
	else
		log_warn(
			"a peer has not acknowledged the last writes; they are sent after the next "
			"start");
}

/* The member table says whether the next start may change the placement rule at once. */
static void finish_saving(struct gossip *g)
{
	const uint64_t until_us = g->now.mono_us + GOSSIP_DRAIN_MS * 1000 / 2;
	for (uint64_t deadline_us = 0; g->is_saving && g->now.mono_us < until_us;) {
		handle_events(g, deadline_us);
		deadline_us = step(g);
	}
}

static void start(struct gossip *g)
{
	const struct control_ready ready = { 0 };
	/* A reshard's standby gets its credentials first, and loads them before clients pause. */
	if (recv(PROCFD_CONTROL, &(char){ 0 }, 1, MSG_PEEK | MSG_DONTWAIT) == 1)
		attach_read_control(g);
	control_greet(PROCFD_CONTROL, ROLE_GOSSIP, 0, g->generation, NULL, 0);
	while (g->mesh == NULL)
		attach_read_control(g);
	io_set_nonblock(PROCFD_CONTROL, true);
	proctitle_set("bulkhead-gossip: node %d", g->settings.node_id);
	sandbox_enter(ROLE_GOSSIP, g->settings.sandbox);
	publish_acks(g);
	publish_status(g);
	crashpage_set_phase(g->crash, CRASH_PHASE_RUNNING);
	if (control_send(PROCFD_CONTROL, g->generation, CONTROL_READY, &ready, sizeof(ready), NULL,
			 0, -1) < 0)
		gossip_exit(g);
}

int main(int argc, char **argv, char **envp)
{
	static struct gossip g;
	uint64_t generation;
	version_answer(argc, argv, "bulkhead-gossip", arena_layout_hash());
	if (argc != 3 || !num_parse_u64(argv[2], strlen(argv[2]), &generation))
		fatal(EX_USAGE, "usage: bulkhead-gossip SLOT GENERATION (started by bulkheadd)");
	g.generation = (uint32_t)generation;
	g.bell = g.dialer = -1;
	list_init(&g.connections);
	log_open("gossip", 0);
	log_queue_start_for_logfile();
	proctitle_init(argc, argv, envp);
	signal(SIGTERM, on_terminate);
	tls_init();
	start(&g);
	while (!g.is_stopping && !is_terminated)
		handle_events(&g, step(&g));
	g.is_stopping = true;
	drain(&g);
	if (g.clock->shutdown.is_final)
		finish_saving(&g);
	gossip_exit(&g);
}
