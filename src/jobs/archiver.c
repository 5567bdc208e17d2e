/*
 * Starts the archiver, again when it ends, and keeps what it reports: for INFO, for the status, and
 * to know which files of the logs need not stay. Before its first report nobody knows what it
 * needs, and every file stays.
 *
 * At a graceful stop, the running process is told to copy the rest. If there is none, or it works
 * on the WALs from before a reshard, fails or hangs, one more is started for that. The stop waits
 * while reports arrive. Invariant: it ends without a warning only if a process that read the
 * current WALs has confirmed with exit status 0 that the archive has all of them.
 *
 * A reshard or another rewrite of the files ends a timeline. No worker runs meanwhile, so the old
 * one is completed up to one moment, and the new one begins with the state of that moment.
 */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/archive.h"
#include "bulkhead/log/names.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/supervisor/notify.h"

#include "jobs-local.h"

enum {
	SAY_EVERY_MS = 60000,
	ARCHIVER_NICE = 19,
	WATCH_MS = 200,
	HELD_UP_MS = 2 * WATCH_MS, /* the archiver itself allows a second for the way to a file */
	LAG_TOLERATED_MS = 5000,
	GRACE_MS = 60000,   /* beyond two intervals, before health reports a lag */
	RENEW_MS = 60000,   /* for the end of the WALs that a reshard has replaced */
	RESPONSE_MS = 2000, /* for a process to react to the stop, or to SIGKILL */
};

enum last_copy {
	LAST_COPY_NOT_BEGUN,
	LAST_COPY_BY_RUNNING, /* the process that ran before the stop */
	LAST_COPY_BY_NEW,
	LAST_COPY_COMPLETE,
	LAST_COPY_LACKS_USERS,
	LAST_COPY_FAILED,
};

static struct {
	uint64_t copied, failed; /* by earlier processes */
	uint64_t said_ms;        /* when the log told of files that were given up last */
	struct archive_report last;
	uint64_t earlier_ms; /* reached_ms of the timeline before the last reshard; 0: none */
	uint64_t renewed_ms; /* since when the process finishes that; 0: it does not */
	struct wal_mark {
		uint64_t committed, at_ms; /* a position that the files lacked then; wall clock */
		uint64_t written_ms;       /* they have all that was committed before */
	} mark[BH_SHARDS_MAX];
	struct archive_member member;
	bool is_member_sent;
	enum last_copy last_copy;
	ev_timer silence;        /* runs during the last copy */
	bool is_hung;            /* the process was killed for its silence */
	const struct node *node; /* NULL: there is no archive */
} archiver;

/* Wall clock, or 0: the checkpoints from before rewritten_ms have the state of switched_ms. A start
 * sets them before it has an archiver. */
static uint64_t switched_ms, rewritten_ms;

static struct node_archive *words(const struct node *node)
{
	return &node->clock_page->archive;
}

const struct archive_report *archiver_report(void)
{
	return archiver.node ? &archiver.last : NULL;
}

static enum service_id current(void)
{
	return service_pid(SERVICE_ARCHIVE_ONCE) != 0 ? SERVICE_ARCHIVE_ONCE : SERVICE_ARCHIVER;
}

pid_t archiver_pid(void)
{
	return service_pid(current());
}

bool archiver_is_finishing(void)
{
	return archiver.last_copy == LAST_COPY_BY_RUNNING || archiver.last_copy == LAST_COPY_BY_NEW;
}

/* ---- what it reports ------------------------------------------------------------------------ */

static void publish(const struct node *node)
{
	struct node_archive *n = words(node);

	atomic_store_explicit(&n->reached_ms, archiver.last.reached_ms, memory_order_relaxed);
	atomic_store_explicit(&n->waiting, archiver.last.waiting, memory_order_relaxed);
	atomic_store_explicit(&n->copied, archiver.copied + archiver.last.copied,
			      memory_order_relaxed);
	atomic_store_explicit(&n->failures, archiver.failed + archiver.last.failures,
			      memory_order_relaxed);
	atomic_store_explicit(&n->has_failed, archiver.last.why[0] != '\0', memory_order_relaxed);
}

/* A new process knows less than its predecessor until it has written something. */
static void take(const struct node *node, const struct archive_report *report)
{
	struct archive_report before = archiver.last;

	archiver.last = *report;
	archiver.last.why[ARCHIVE_WHY_MAX - 1] = '\0';
	if (report->reached_ms == 0) {
		archiver.last.reached_ms = before.reached_ms;
		archiver.last.waiting = before.waiting;
		memcpy(archiver.last.needed, before.needed, sizeof(before.needed));
	}
	if (!report->is_restorable && report->reached_ms != 0)
		archiver.last.reached_ms =
			archiver.earlier_ms; /* WALs without checkpoints restore nothing */
	if (!archiver.last.why[0])
		service_note_working(SERVICE_ARCHIVER);
	publish(node);
}

static int silence_max_ms(const struct node *node)
{
	return MAX(node->settings.shutdown_deadline_ms, RESPONSE_MS);
}

static void expect_report(const struct node *node, int within_ms)
{
	archiver.silence.repeat = within_ms / 1000.0;
	ev_timer_again(node->loop, &archiver.silence);
}

static void on_report(const struct service *s, const void *data, size_t len)
{
	const struct archive_report *report = data;

	if (len == sizeof(*report) && report->abi == BH_ABI && report->shards == s->node->shards)
		take(s->node, report);
	if (archiver_is_finishing())
		expect_report(s->node, silence_max_ms(s->node));
}

/* ---- what it is told of the WALs ------------------------------------------------------------ */

/* Returns false if the peers may have writes that do not reach this node. */
static bool is_current(const struct node *node)
{
	struct gossip_status status;
	const struct mesh_status *mesh = &status.mesh;
	unsigned members = 1, heard = 1;

	if (!gossippage_status(node->gossip_page, clock_mono_ms(), &status) ||
	    mesh->catch_up != MESH_CAUGHT_UP || mesh->gate == MESH_GATE_CLOSED)
		return false;
	for (const struct mesh_peer_status *p = mesh->peer; p < mesh->peer + mesh->peer_count;
	     p++) {
		if (!p->is_member)
			continue;
		if (gossip_peer_is_up(p) && p->behind_ms > LAG_TOLERATED_MS)
			return false;
		members++;
		heard += gossip_peer_is_up(p);
	}
	return 2 * heard > members;
}

static void send_member(void)
{
	archiver.is_member_sent =
		service_send(current(), &archiver.member, sizeof(archiver.member));
}

/* Returns when the shard's files last had all its writes, or UINT64_MAX if they keep up. The files
 * of a stalled disk look like those of an idle shard. */
static uint64_t written_until_ms(const struct node *node, uint32_t shard, uint64_t now_ms)
{
	const struct log_words *wal = &node_shard_page(node, shard)->log;
	const uint64_t committed = wal->committed, written = wal->written;
	struct wal_mark *mark = &archiver.mark[shard];

	if (written >= committed)
		*mark = (struct wal_mark){ committed, now_ms, now_ms };
	else if (written >= mark->committed || committed < mark->committed)
		*mark = (struct wal_mark){ committed, now_ms, mark->at_ms };
	return mark->written_ms + HELD_UP_MS < now_ms ? mark->written_ms : UINT64_MAX;
}

static void update_member(const struct node *node)
{
	const bool was_current = archiver.member.current_since_ms != UINT64_MAX;
	const uint64_t now_ms = clock_real_ms();
	struct archive_member next = archiver.member;

	if (node->has_gossip && !node->is_stopping && is_current(node) != was_current)
		next.current_since_ms = was_current ? UINT64_MAX : now_ms;
	next.written_until_ms = UINT64_MAX;
	for (uint32_t i = 0; i < node->shards; i++) {
		const uint64_t until_ms = written_until_ms(node, i, now_ms);

		next.written_until_ms = MIN(next.written_until_ms, until_ms);
	}
	archiver.is_member_sent &= memcmp(&next, &archiver.member, sizeof(next)) == 0;
	archiver.member = next;
	if (!archiver.is_member_sent)
		send_member();
}

static void reset_marks(void)
{
	const uint64_t now_ms = clock_real_ms();

	for (uint32_t i = 0; i < BH_SHARDS_MAX; i++)
		archiver.mark[i] = (struct wal_mark){ 0, now_ms, now_ms };
}

static struct archive_member starting_member(const struct settings *s)
{
	const struct cluster_mode mode = cluster_mode(s);

	return (struct archive_member){ mode.is_member ? (uint32_t)s->node_id : 0,
					!mode.has_all_keys, UINT64_MAX, UINT64_MAX };
}

/* ---- the process ---------------------------------------------------------------------------- */

/* Returns "" if the archiver is to take the region from its environment. */
static const char *region_of(const struct settings *s)
{
	return s->is_given[SETTING_ID_archive_region] ? s->archive_region : "";
}

static bool is_repairing(const struct node *node)
{
	return node->clock_page->repairing_shards != 0 || node->clock_page->lacks_partitions;
}

static void send_end(void)
{
	(void)service_send(current(), &(uint8_t){ ARCHIVE_HAS_ENDED }, 1);
}

/* A process for one job finds its order beside the member. */
static int greet(const struct node *node, int link)
{
	const uint8_t order = archiver.node ? ARCHIVE_HAS_ENDED : ARCHIVE_WILL_BE_REWRITTEN;

	(void)node;
	archiver.is_member_sent =
		send(link, &archiver.member, sizeof(archiver.member), MSG_NOSIGNAL) > 0;
	if (!archiver.node || archiver.last_copy == LAST_COPY_BY_NEW)
		(void)send(link, &order, sizeof(order), MSG_NOSIGNAL);
	return 0;
}

static int spawn(const struct node *node, enum service_id id, int *ret_link)
{
	const struct settings *s = &node->settings;
	const struct launch launch = {
		.args = { "--from",
			  s->archive,
			  "--dir",
			  node->dir,
			  "--endpoint",
			  s->archive_endpoint,
			  "--region",
			  region_of(s),
			  "--credentials",
			  s->archive_credentials,
			  "--interval",
			  DECIMAL(s->archive_interval),
			  "--keep",
			  DECIMAL(s->archive_keep * 86400ull),
			  "--switched",
			  DECIMAL(switched_ms),
			  "--rewritten",
			  DECIMAL(rewritten_ms),
			  s->archive_compression == ARCHIVE_COMPRESSION_NO ? NULL : "--compression",
			  "zstd" },
		.in = FD_LINK,
		.nice = id == SERVICE_ARCHIVER ? ARCHIVER_NICE : 0,
		.greet = greet,
		.ret_link = ret_link,
	};

	return service_spawn(node, id, &launch);
}

static int begin(const struct node *node, enum service_id id)
{
	const int err = spawn(node, id, NULL);

	if (err != 0) {
		snprintf(archiver.last.why, ARCHIVE_WHY_MAX, "cannot start the archiver: %s",
			 strerror(-err));
		publish(node);
		return err;
	}
	log_info("archive: started pid %d", (int)archiver_pid());
	if (!cluster_mode(&node->settings).has_all_keys)
		log_info("archive: it has only this node's partitions (replication-factor); "
			 "archive every node");
	return 0;
}

/* Returns true during a repair, because a restore point would lack that shard's data. */
static bool pause_for_repair(const struct node *node)
{
	if (!is_repairing(node))
		return false;
	snprintf(archiver.last.why, ARCHIVE_WHY_MAX, "paused %s",
		 node->clock_page->lacks_partitions ? "while this node lacks data"
						    : "until a damaged shard is repaired");
	memset(archiver.last.needed, 0,
	       sizeof(archiver.last.needed)); /* file numbers begin again */
	publish(node);
	return true;
}

static bool is_wanted(const struct service *s)
{
	return archiver.node && !s->node->is_stopping && !is_switching_shards(s->node) &&
	       !pause_for_repair(s->node);
}

static int start(const struct service *s)
{
	return begin(s->node, s->id);
}

static void describe_end(const struct service *s)
{
	snprintf(archiver.last.why, ARCHIVE_WHY_MAX,
		 s->signal == 0 ? "the archiver exited with code %d; see the server log"
				: "the archiver was killed by signal %d",
		 s->signal == 0 ? s->exit_code : s->signal);
}

static void start_last_process(const struct node *node)
{
	archiver.last_copy = LAST_COPY_BY_NEW;
	archiver.last.why[0] = '\0';
	archiver.renewed_ms = 0;
	archiver.is_hung = false;
	if (!pause_for_repair(node) && begin(node, SERVICE_ARCHIVE_ONCE) == 0)
		expect_report(node, silence_max_ms(node));
	else
		archiver.last_copy = LAST_COPY_FAILED;
}

static void continue_last_copy(const struct node *node, const struct service *s)
{
	ev_timer_stop(node->loop, &archiver.silence);
	if (s->exit_code == EX_OK && archiver.renewed_ms == 0) {
		archiver.last_copy = LAST_COPY_COMPLETE;
	} else if (s->exit_code == ARCHIVE_EXIT_LACKS_USERS && archiver.renewed_ms == 0) {
		archiver.last_copy = LAST_COPY_LACKS_USERS;
	} else if (archiver.last_copy == LAST_COPY_BY_RUNNING) {
		start_last_process(node);
	} else {
		archiver.last_copy = LAST_COPY_FAILED;
		if (!archiver.last.why[0])
			describe_end(s);
	}
	node->hooks->helper_ended(node);
}

static void on_silence(struct ev_loop *loop, ev_timer *w, int events)
{
	const struct node *node = archiver.node;

	(void)events;
	if (!archiver.is_hung) {
		archiver.is_hung = true;
		snprintf(archiver.last.why, ARCHIVE_WHY_MAX,
			 "timed out uploading: no progress within shutdown-deadline-ms");
		service_signal(current(), SIGKILL);
		expect_report(node, silence_max_ms(node));
		return;
	}
	/* Even SIGKILL has not ended it, so it waits for a file system that is gone. */
	ev_timer_stop(loop, w);
	archiver.last_copy = LAST_COPY_FAILED;
	node->hooks->helper_ended(node);
}

static void on_death(const struct service *s)
{
	if (archiver.last_copy != LAST_COPY_NOT_BEGUN) {
		continue_last_copy(s->node, s);
		return;
	}
	if (!pause_for_repair(s->node) && (archiver.renewed_ms == 0 || s->exit_code != 0)) {
		describe_end(s);
		log_error("%s; restarting it, clients are not affected", archiver.last.why);
		archiver.failed++;
	}
	archiver.copied += archiver.last.copied;
	archiver.failed += archiver.last.failures;
	archiver.last.copied = archiver.last.failures = archiver.renewed_ms = 0;
	publish(s->node);
}

const struct service_calls archiver_calls = {
	.is_wanted = is_wanted, .start = start, .on_message = on_report, .on_exit = on_death
};
const struct service_calls archive_once_calls = { .on_message = on_report, .on_exit = on_death };

void archiver_tick(const struct node *node)
{
	if (!archiver.node)
		return;
	if (is_repairing(node) && archiver_pid() != 0)
		service_restart(SERVICE_ARCHIVER, true);
	if (archiver.last_copy == LAST_COPY_NOT_BEGUN && archiver.renewed_ms == 0 &&
	    !is_switching_shards(node))
		update_member(node);
}

void archiver_check(const struct node *node)
{
	const struct settings *s = &node->settings;
	const struct launch launch = { .args = { "probe", "--from", s->archive, "--endpoint",
						 s->archive_endpoint, "--region", region_of(s),
						 "--credentials", s->archive_credentials },
				       .dir = s->dir };
	struct service ended;

	if (s->archive[0] == '\0')
		return;
	const int err = service_run(node, SERVICE_ARCHIVE_ONCE, &launch, &ended);

	if (err != 0)
		fatal(EX_OSFILE, "cannot start the archiver: %s", strerror(-err));
	if (ended.exit_code != 0)
		fatal(EX_CONFIG, "the archive is unusable, so a server would run without a backup");
}

void archiver_open(const struct node *node)
{
	/* An earlier supervisor's has ended with it. */
	memset(words(node), 0, sizeof(struct node_archive));
	if (node->settings.archive[0] == '\0' || loader_is_pending())
		return;
	archiver.node = node;
	archiver.last.shards = node->shards;
	archiver.member = starting_member(&node->settings);
	ev_init(&archiver.silence, on_silence);
	reset_marks();
}

void archiver_check_health(const struct node *node, struct health *h)
{
	const struct archive_report *r = archiver_report();
	const uint64_t now_ms = clock_real_ms();
	uint64_t behind_ms = clock_mono_ms() - node->started_ms;

	if (!r)
		return;
	if (r->reached_ms != 0 && r->reached_ms + behind_ms > now_ms)
		behind_ms = now_ms > r->reached_ms ? now_ms - r->reached_ms : 0;
	if (r->why[0])
		health_add(h, HEALTH_ARCHIVE_FAILED, r->why,
			   "the archive is failing, new writes are not backed up");
	else if (behind_ms > 2000 * (uint64_t)node->settings.archive_interval + GRACE_MS)
		health_add(h, HEALTH_ARCHIVE_BEHIND,
			   amount(behind_ms / 1000, "s without a new restore point").text,
			   "the archive is behind, new writes are not backed up");
}

/* Returns true if the process has succeeded. It is waited for while it reports progress. */
static bool await_copy(const struct node *node, int link)
{
	uint64_t heard_ms = clock_mono_ms();
	struct archive_report report;
	struct service ended;

	while (!service_wait(SERVICE_ARCHIVE_ONCE, WATCH_MS, &ended)) {
		while (recv(link, &report, sizeof(report), 0) > 0)
			heard_ms = clock_mono_ms();
		notify_send("EXTEND_TIMEOUT_USEC=%d", RENEW_MS * 1000);
		if (clock_mono_ms() - heard_ms > (uint64_t)silence_max_ms(node)) {
			service_kill(SERVICE_ARCHIVE_ONCE);
			return false;
		}
	}
	return ended.exit_code == EX_OK || ended.exit_code == ARCHIVE_EXIT_LACKS_USERS;
}

static bool copy_before_rewrite(const struct node *node)
{
	int link;

	archiver.member = starting_member(&node->settings);
	archiver.member.written_until_ms = switched_ms;
	if (spawn(node, SERVICE_ARCHIVE_ONCE, &link) != 0)
		return false;
	const bool is_copied = await_copy(node, link);

	close(link);
	return is_copied;
}

void archiver_begin_rewrite(const struct node *node)
{
	if (node->settings.archive[0] == '\0' || switched_ms != 0)
		return;
	switched_ms = clock_real_ms();
	if (!copy_before_rewrite(node))
		log_warn("archive: cannot complete the timeline before the WAL is rewritten, so "
			 "the times since its end cannot be restored; local data is complete");
}

void archiver_end_rewrite(void)
{
	rewritten_ms = clock_real_ms() + 1;
}

/* The process' reports are ignored from now on, because they have the old count. */
void archiver_renew(const struct node *node)
{
	const uint64_t now_ms = clock_real_ms();

	if (!archiver.node)
		return;
	switched_ms = rewritten_ms = now_ms;
	archiver.copied += archiver.last.copied;
	archiver.failed += archiver.last.failures;
	reset_marks();
	archiver.earlier_ms = archiver.last.reached_ms;
	archiver.last = (struct archive_report){ .shards = node->shards,
						 .reached_ms = archiver.earlier_ms };
	publish(node);
	if (archiver_pid() == 0)
		return;
	archiver.renewed_ms = clock_mono_ms();
	archiver.member.written_until_ms = now_ms;
	send_member();
	archiver.member.written_until_ms = UINT64_MAX;
	send_end();
}

bool archiver_is_renewing(void)
{
	if (!archiver.node || archiver.renewed_ms == 0)
		return false;
	if (clock_mono_ms() - archiver.renewed_ms > RENEW_MS)
		service_signal(current(), SIGKILL);
	return true;
}

bool archiver_finish(const struct node *node)
{
	/* The last copy would repair an archive that has missed a reshard. */
	if (!archiver.node || archiver.last_copy != LAST_COPY_NOT_BEGUN ||
	    FAULT_BREAKS("reshard.archive"))
		return archiver_is_finishing();
	log_info("archive: copying the rest; SIGINT stops without it");
	if (archiver.renewed_ms == 0)
		update_member(node);
	if (archiver_pid() == 0) {
		start_last_process(node);
		return archiver_is_finishing();
	}
	archiver.last_copy = LAST_COPY_BY_RUNNING;
	if (archiver.renewed_ms == 0)
		send_end();
	/* No other process could finish the WALs from before a reshard. */
	expect_report(node, archiver.renewed_ms != 0 ? silence_max_ms(node) : RESPONSE_MS);
	return true;
}

const char *archiver_close(void)
{
	static char warning[ARCHIVE_WHY_MAX + 256];

	if (!archiver.node || archiver.last_copy == LAST_COPY_COMPLETE)
		return NULL;
	service_kill(current());
	const char *missed =
		"the end of the WAL was archived, so a restore may lack the last writes";

	if (archiver.last_copy == LAST_COPY_LACKS_USERS)
		missed = "the users were archived, so a restore may revive a password";
	else if (archiver.last.reached_ms == 0)
		missed = "a restore point was confirmed, so the data may have no backup";
	snprintf(warning, sizeof(warning),
		 "archive: stopping before %s: %s. Keep the data directory; the next start "
		 "uploads the rest",
		 missed,
		 archiver.last_copy > LAST_COPY_COMPLETE ? archiver.last.why
							 : "the stop was forced");
	log_warn("%s", warning);
	return warning;
}

/* ---- files that wait for it ----------------------------------------------------------------- */

static uint64_t bytes_of_files(int dir, uint64_t first, uint64_t end)
{
	uint64_t bytes = 0;

	for (uint64_t number = first; number < end; number++) {
		char name[LOG_NAME_BYTES];
		struct stat st;

		log_file_name(name, number, LOG_SUFFIX);
		if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
			bytes += (uint64_t)st.st_size;
	}
	return bytes;
}

/* What waits may take half of the room that the server has without it. */
static bool takes_too_much(int dir, uint64_t bytes)
{
	struct statvfs fs;

	return fstatvfs(dir, &fs) == 0 && bytes > (uint64_t)fs.f_bavail * fs.f_frsize;
}

struct archive_backlog archiver_backlog(const struct node *node, uint32_t shard)
{
	return (struct archive_backlog){
		.first = archiver.node ? archiver.last.needed[shard] : UINT64_MAX,
		.limit = node->settings.archive_backlog,
		.shards = node->shards,
	};
}

bool archiver_needs(struct archive_backlog *backlog, int dir, uint64_t first, uint64_t end)
{
	uint64_t bytes;

	if (first < backlog->first)
		return false;
	bytes = bytes_of_files(dir, first, end) * backlog->shards; /* the others may have as much */
	backlog->is_exceeded =
		(backlog->limit != 0 && bytes > backlog->limit) || takes_too_much(dir, bytes);
	return !backlog->is_exceeded;
}

void archiver_note_gap(const struct node *node)
{
	uint64_t now_ms = clock_mono_ms();

	atomic_fetch_add_explicit(&words(node)->given_up, 1, memory_order_relaxed);
	if (archiver.said_ms == 0 || now_ms - archiver.said_ms >= SAY_EVERY_MS) {
		archiver.said_ms = now_ms;
		log_error("the archive lags too far behind: removing WAL files that are not "
			  "archived yet, which leaves a gap in the archive; local data is "
			  "complete");
	}
}
