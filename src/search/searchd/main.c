/* bulkhead-search: holds the indexes and answers searches (ADR 129).
 *
 * All its state is derived from the shards, so it may die at any moment, and it stops without
 * finishing any request: the proxies send those to the next process. It writes only its crash page,
 * the search page, the graph cache and the saved indexes.
 *
 * The main thread handles control messages and timers. pool.c has the other threads.
 */
#include <poll.h>
#include <signal.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/log_queue.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/proctitle.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/ipc/startup.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/sandbox/sandbox.h"
#include "bulkhead/search/engine/cursors.h"
#include "bulkhead/store/arena.h"
#include "searchd-local.h"
#include "images.h"

enum { SAVE_POLL_MS = 5 };

static volatile sig_atomic_t is_terminated;

static void on_terminate(int sig)
{
	(void)sig;
	is_terminated = 1;
}

/* ---- control messages ---- */

static void take_segment(const struct control_message *msg)
{
	const struct control_segment *seg = (const void *)msg->payload;
	const uint64_t i = seg->index;
	BH_ASSERT(i < BH_SHARDS_MAX);
	switch (seg->kind) {
	case SEGMENT_CRASHPAGE:
		searchd.crash = startup_map(msg, seg, 0, true);
		crashpage_own(searchd.crash, searchd.generation, activity_describe);
		break;
	case SEGMENT_CLOCK:
		searchd.clock = startup_map(msg, seg, 0, false);
		hash_set_seed(searchd.clock->hash_seed);
		break;
	case SEGMENT_SEARCHPAGE:
		searchd.page = startup_map(msg, seg, 0, true);
		break;
	case SEGMENT_ARENA:
		searchd.views[i].arena =
			startup_map(msg, seg, BH_ARENA_BASE + i * BH_ARENA_STRIDE, false);
		searchd.views[i].bytes = seg->bytes;
		searchd.shards++;
		break;
	case SEGMENT_SHARDPAGE:
		searchd.views[i].page =
			startup_map(msg, seg, BH_SHARDPAGE_BASE + i * BH_SHARDPAGE_STRIDE, false);
		heap_watch(seg->index, &searchd.views[i].page->claim.booked_bytes);
		break;
	case SEGMENT_PROXYPAGE: {
		const struct proxypage *page = startup_map(msg, seg, 0, false);
		heap_watch(LEDGER_FIRST_PROXY + seg->index, &page->booked_bytes);
		break;
	}
	default:
		panic("segment of unknown kind %u", seg->kind);
	}
}

static void take_link(const struct control_message *msg)
{
	const struct control_bell *peer = (const void *)msg->payload;
	BH_ASSERT(peer->index < (peer->role == ROLE_PROXY ? BH_PROXIES_MAX : searchd.shards));
	if (peer->role == ROLE_PROXY)
		links_connect(peer->index, msg->fd);
	else
		changes_connect(searchd.changes, peer->index, msg->fd);
	searchd.changes_due_ms = 0;
}

static void apply_settings(void *arg, const char *users, size_t len)
{
	(void)arg;
	(void)users;
	(void)len;
}

/* Returns true if it keeps the message's descriptor. */
static bool dispatch(const struct control_message *msg)
{
	switch (msg->head.type) {
	case CONTROL_CONFIG:
		control_take_config(PROCFD_CONTROL, searchd.generation, msg, &searchd.settings,
				    apply_settings, NULL);
		return false;
	case CONTROL_SEGMENT:
		take_segment(msg);
		return false;
	case CONTROL_SEARCH_CACHE:
		graphs_open(msg->fd);
		return true;
	case CONTROL_SEARCH_FILE:
		(searchd.is_going ? images_set_target : images_set_source)(msg->fd);
		return true;
	case CONTROL_SEARCH_SAVE:
		handover_begin(msg->payload[0]);
		return false;
	case CONTROL_SEARCH_LINK:
		take_link(msg);
		return true;
	case CONTROL_QUARANTINE:
		activity_take_quarantine(msg);
		return false;
	case CONTROL_GO:
		searchd.is_going = true;
		return false;
	case CONTROL_STDERR:
		logfile_adopt(msg->fd);
		return false;
	case CONTROL_STOP:
		searchd.stops_after_save = handover_delays_stop();
		searchd.is_stopping |= !searchd.stops_after_save;
		return false;
	default:
		log_warn("unexpected control message %u", msg->head.type);
		return false;
	}
}

/* Waits for one message and handles it. Call it without the mutex. */
static void read_control(void)
{
	static struct control_message msg;
	const int rc = control_recv(PROCFD_CONTROL, &msg);
	if (rc < 0)
		panic("control socket: %s", strerror(-rc));
	searchd_lock();
	if (rc == 0) {
		log_info("the supervisor has exited; stopping");
		searchd.is_stopping = true;
	} else if (!dispatch(&msg) && msg.fd >= 0) {
		close(msg.fd);
	}
	searchd_unlock();
}

/* ---- the main thread ---- */

static void start(void)
{
	static struct changes_host host;
	const struct control_ready ready = { 0 };
	searchd.epoll = epoll_create1(EPOLL_CLOEXEC);
	searchd.wake = doorbell_create();
	if (searchd.epoll < 0 || searchd.wake < 0)
		fatal(EX_OSERR, "cannot create the event loop: %m");
	heap_init();
	links_init(&(struct links_host){ jobs_add, jobs_cancel, overlays_add, overlays_forget });
	host = indexes_host();
	host.may_scan = intake_may_scan;
	host.request_cut = links_request_cut;
	searchd.changes = changes_create(&host, searchd.views, searchd.shards);
	searchd.cursors = search_cursors_create(heap_pool_limit(POOL_SEARCH_CURSORS),
						(unsigned)searchd.settings.node_id);
	searchd_watch(EPOLL_CTL_ADD, searchd.wake, EPOLLIN, EVENT_WAKE);
	searchd_watch(EPOLL_CTL_ADD, changes_fd(searchd.changes), EPOLLIN, EVENT_CHANGES);
	searchd.page->beat_ms = clock_mono_ms();
	handover_resume();
	pool_start();
	graphs_start();
	sandbox_enter(ROLE_SEARCH, searchd.settings.sandbox);
	crashpage_set_phase(searchd.crash, CRASH_PHASE_RUNNING);
	(void)control_send(PROCFD_CONTROL, searchd.generation, CONTROL_READY, &ready, sizeof(ready),
			   NULL, 0, -1);
}

/* The heartbeat needs the mutex, so the supervisor notices a thread that never releases it. */
static void tick(void)
{
	searchd_lock();
	crashpage_beat(searchd.crash);
	heap_tick();
	codec_tick(clock_mono_ms());
	jobs_tick();
	lead_tick();
	capacity_tick();
	publish_statistics();
	if (searchd.page->indexes_building > 0)
		searchd.changes_due_ms = 0; /* not all that lets a scan go on is an event */
	searchd_unlock();
	activity_tick(TICK_MS, (uint32_t)searchd.settings.worker_stall_ms);
	search_cursors_set_limit(searchd.cursors, heap_pool_limit(POOL_SEARCH_CURSORS));
	(void)search_cursors_expire(searchd.cursors);
	searchd.page->cursors = search_cursors_count(searchd.cursors, NULL);
	heap_trim();
}

static void run(void)
{
	struct pollfd control = { .fd = PROCFD_CONTROL, .events = POLLIN };
	uint64_t due_ms = 0;
	while (!searchd.is_stopping && !is_terminated) {
		const bool is_saving = handover_step();
		const uint64_t now_ms = clock_mono_ms();
		if (searchd.stops_after_save && !is_saving)
			return;
		if (now_ms >= due_ms) {
			tick();
			due_ms = clock_mono_ms() + TICK_MS;
			searchd_wake();
		} else if (poll(&control, 1, is_saving ? SAVE_POLL_MS : (int)(due_ms - now_ms)) >
			   0) {
			read_control();
			searchd_wake();
		}
	}
}

int main(int argc, char **argv, char **envp)
{
	version_answer(argc, argv, "bulkhead-search", arena_layout_hash());
	region_require_window();
	if (argc != 3)
		fatal(EX_USAGE, "usage: bulkhead-search SLOT GENERATION (started by bulkheadd)");
	searchd.generation = startup_parse_number(argv[2], "generation", UINT32_MAX);
	log_open("search", 0);
	log_queue_start_for_logfile();
	proctitle_init(argc, argv, envp);
	proctitle_set("bulkhead-search");
	signal(SIGPIPE, SIG_IGN);
	signal(SIGTERM, on_terminate);
	control_greet(PROCFD_CONTROL, ROLE_SEARCH, 0, searchd.generation, NULL, 0);
	while (!searchd.is_going && !searchd.is_stopping)
		read_control();
	if (searchd.is_going) {
		start();
		run();
		graphs_stop();
	}
	searchd_lock();
	handover_finish();
	if (searchd.crash)
		crashpage_set_phase(searchd.crash, CRASH_PHASE_DONE);
	_exit(EX_OK);
}
