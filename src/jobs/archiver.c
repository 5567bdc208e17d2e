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
#include "archiver.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/archive.h"
#include "bulkhead/log/names.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/supervisor/notify.h"

#include "hooks.h"
#include "process/spawn.h"

enum {
	SAY_EVERY_MS = 60000,
	ARCHIVER_NICE = 19,
	WATCH_MS = 200,
	HELD_UP_MS = 2 * WATCH_MS, /* the archiver itself allows a second for the way to a file */
	LAG_TOLERATED_MS = 5000,
	BACKOFF_BASE = 1,   /* skips the first step of the backoff, which is no delay */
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

struct archiver {
	struct supervisor *sup;
	struct child child;
	int reports;
	ev_io report;
	uint64_t copied, failed; /* by earlier processes */
	uint64_t said_ms;        /* when the log told of files that were given up last */
	bool awaits_repair;      /* no process is started until that has ended */
	struct archive_report last;
	uint64_t earlier_ms; /* reached_ms of the timeline before the last reshard; 0: none */
	uint64_t renewed_ms; /* since when the process finishes that; 0: it does not */
	ev_timer watch;
	struct wal_mark {
		uint64_t committed, at_ms; /* a position that the files lacked then; wall clock */
		uint64_t written_ms;       /* they have all that was committed before */
	} mark[BH_SHARDS_MAX];
	struct archive_member member;
	bool is_member_sent;
	enum last_copy last_copy;
	ev_timer silence; /* runs during the last copy */
	bool is_hung;     /* the process was killed for its silence */
};

/* Wall clock, or 0: the checkpoints from before rewritten_ms have the state of switched_ms. A start
 * sets them before it has an archiver. */
static uint64_t switched_ms, rewritten_ms;

static struct node_archive *words(const struct archiver *a)
{
	return &a->sup->node.clock_page->archive;
}

const struct archive_report *archiver_report(const struct supervisor *sup)
{
	return sup->archiver ? &sup->archiver->last : NULL;
}

pid_t archiver_pid(const struct supervisor *sup)
{
	return sup->archiver ? sup->archiver->child.pid : 0;
}

bool archiver_is_finishing(const struct supervisor *sup)
{
	const struct archiver *a = sup->archiver;

	return a && (a->last_copy == LAST_COPY_BY_RUNNING || a->last_copy == LAST_COPY_BY_NEW);
}

/* ---- what it reports ------------------------------------------------------------------------ */

static void publish(const struct archiver *a)
{
	struct node_archive *n = words(a);

	atomic_store_explicit(&n->reached_ms, a->last.reached_ms, memory_order_relaxed);
	atomic_store_explicit(&n->waiting, a->last.waiting, memory_order_relaxed);
	atomic_store_explicit(&n->copied, a->copied + a->last.copied, memory_order_relaxed);
	atomic_store_explicit(&n->failures, a->failed + a->last.failures, memory_order_relaxed);
	atomic_store_explicit(&n->has_failed, a->last.why[0] != '\0', memory_order_relaxed);
}

/* A new process knows less than its predecessor until it has written something. */
static void take(struct archiver *a, const struct archive_report *report)
{
	struct archive_report before = a->last;

	a->last = *report;
	a->last.why[ARCHIVE_WHY_MAX - 1] = '\0';
	if (report->reached_ms == 0) {
		a->last.reached_ms = before.reached_ms;
		a->last.waiting = before.waiting;
		memcpy(a->last.needed, before.needed, sizeof(before.needed));
	}
	if (!report->is_restorable && report->reached_ms != 0)
		a->last.reached_ms = a->earlier_ms; /* WALs without checkpoints restore nothing */
	if (!a->last.why[0])
		a->child.failures = BACKOFF_BASE;
	publish(a);
}

static int silence_max_ms(const struct archiver *a)
{
	return MAX(a->sup->node.settings.shutdown_deadline_ms, RESPONSE_MS);
}

static void expect_report(struct archiver *a, int within_ms)
{
	a->silence.repeat = within_ms / 1000.0;
	ev_timer_again(a->sup->node.loop, &a->silence);
}

static void on_report(struct ev_loop *loop, ev_io *w, int events)
{
	static struct archive_report report;
	struct archiver *a = w->data;
	ssize_t n;

	(void)events;
	while ((n = recv(a->reports, &report, sizeof(report), MSG_DONTWAIT)) == sizeof(report)) {
		if (report.abi == BH_ABI && report.shards == a->sup->node.shards)
			take(a, &report);
		if (archiver_is_finishing(a->sup))
			expect_report(a, silence_max_ms(a));
	}
	if (n >= 0)
		ev_io_stop(loop, w); /* it has ended, or is none of ours */
}

/* ---- what it is told of the WALs ------------------------------------------------------------ */

/* Returns false if the peers may have writes that do not reach this node. */
static bool is_current(const struct supervisor *sup)
{
	struct gossip_status status;
	const struct mesh_status *mesh = &status.mesh;
	unsigned members = 1, heard = 1;

	if (!gossippage_status(sup->node.gossip_page, clock_mono_ms(), &status) ||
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

static void send_member(struct archiver *a, int fd)
{
	a->is_member_sent =
		send(fd, &a->member, sizeof(a->member), MSG_DONTWAIT | MSG_NOSIGNAL) > 0;
}

/* Returns when the shard's files last had all its writes, or UINT64_MAX if they keep up. The files
 * of a stalled disk look like those of an idle shard. */
static uint64_t written_until_ms(struct archiver *a, uint32_t shard, uint64_t now_ms)
{
	const struct log_words *wal = &node_shard_page(&a->sup->node, shard)->log;
	const uint64_t committed = wal->committed, written = wal->written;
	struct wal_mark *mark = &a->mark[shard];

	if (written >= committed)
		*mark = (struct wal_mark){ committed, now_ms, now_ms };
	else if (written >= mark->committed || committed < mark->committed)
		*mark = (struct wal_mark){ committed, now_ms, mark->at_ms };
	return mark->written_ms + HELD_UP_MS < now_ms ? mark->written_ms : UINT64_MAX;
}

static void update_member(struct archiver *a)
{
	const bool was_current = a->member.current_since_ms != UINT64_MAX;
	const uint64_t now_ms = clock_real_ms();
	struct archive_member next = a->member;

	if (a->sup->node.has_gossip && !a->sup->node.is_stopping &&
	    is_current(a->sup) != was_current)
		next.current_since_ms = was_current ? UINT64_MAX : now_ms;
	next.written_until_ms = UINT64_MAX;
	for (uint32_t i = 0; i < a->sup->node.shards; i++) {
		const uint64_t until_ms = written_until_ms(a, i, now_ms);

		next.written_until_ms = MIN(next.written_until_ms, until_ms);
	}
	a->is_member_sent &= memcmp(&next, &a->member, sizeof(next)) == 0;
	a->member = next;
	if (!a->is_member_sent && a->child.pid != 0)
		send_member(a, a->reports);
}

static void on_watch(struct ev_loop *loop, ev_timer *w, int events)
{
	struct archiver *a = w->data;

	(void)loop;
	(void)events;
	if (a->last_copy == LAST_COPY_NOT_BEGUN && a->renewed_ms == 0 &&
	    !is_switching_shards(&a->sup->node))
		update_member(a);
}

static void reset_marks(struct archiver *a)
{
	const uint64_t now_ms = clock_real_ms();

	for (uint32_t i = 0; i < BH_SHARDS_MAX; i++)
		a->mark[i] = (struct wal_mark){ 0, now_ms, now_ms };
}

static struct archive_member starting_member(const struct settings *s)
{
	const struct cluster_mode mode = cluster_mode(s);

	return (struct archive_member){ mode.is_member ? (uint32_t)s->node_id : 0,
					!mode.has_all_keys, UINT64_MAX, UINT64_MAX };
}

static void watch_member(struct archiver *a)
{
	a->member = starting_member(&a->sup->node.settings);
	reset_marks(a);
	ev_timer_init(&a->watch, on_watch, WATCH_MS / 1000.0, WATCH_MS / 1000.0);
	a->watch.data = a;
	ev_timer_start(a->sup->node.loop, &a->watch);
}

/* ---- the process ---------------------------------------------------------------------------- */

/* Returns "" if the archiver is to take the region from its environment. */
static const char *region_of(const struct settings *s)
{
	return s->is_given[SETTING_ID_archive_region] ? s->archive_region : "";
}

static int start(struct archiver *a, int reports)
{
	struct supervisor *sup = a->sup;
	struct settings *s = &sup->node.settings;
	const bool is_awaited = sup->node.is_stopping || !a->child.on_death;
	char interval[24], keep[24], switched[24], rewritten[24];
	char *argv[] = { (char *)"bulkhead-archiver",
			 (char *)"--from",
			 s->archive,
			 (char *)"--dir",
			 sup->node.dir,
			 (char *)"--endpoint",
			 s->archive_endpoint,
			 (char *)"--region",
			 (char *)region_of(s),
			 (char *)"--credentials",
			 s->archive_credentials,
			 (char *)"--interval",
			 interval,
			 (char *)"--keep",
			 keep,
			 (char *)"--switched",
			 switched,
			 (char *)"--rewritten",
			 rewritten,
			 s->archive_compression == ARCHIVE_COMPRESSION_NO ? NULL
									  : (char *)"--compression",
			 (char *)"zstd",
			 NULL };

	snprintf(interval, sizeof(interval), "%d", s->archive_interval);
	snprintf(keep, sizeof(keep), "%" PRIu64, (uint64_t)s->archive_keep * 86400);
	snprintf(switched, sizeof(switched), "%" PRIu64, switched_ms);
	snprintf(rewritten, sizeof(rewritten), "%" PRIu64, rewritten_ms);
	return child_start(sup, &a->child,
			   &(struct helper){ .argv = argv,
					     .in = reports,
					     .out = STDOUT_FILENO,
					     .hold = STDERR_FILENO,
					     .nice = is_awaited ? 0 : ARCHIVER_NICE });
}

static void send_order(int fd, uint8_t order)
{
	(void)send(fd, &order, sizeof(order), MSG_DONTWAIT | MSG_NOSIGNAL);
}

static bool is_repairing(const struct supervisor *sup)
{
	return sup->node.clock_page->repairing_shards != 0 ||
	       sup->node.clock_page->lacks_partitions;
}

static void begin(struct archiver *a)
{
	int pair[2], err = 0;

	a->awaits_repair = is_repairing(a->sup);
	if (a->awaits_repair) {
		snprintf(a->last.why, ARCHIVE_WHY_MAX, "paused %s",
			 a->sup->node.clock_page->lacks_partitions
				 ? "while this node lacks data"
				 : "until a damaged shard is repaired");
		memset(a->last.needed, 0, sizeof(a->last.needed)); /* file numbers begin again */
		publish(a);
		return;
	}
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
		err = -errno;
	if (err == 0) {
		send_member(a, pair[0]);
		if (a->last_copy == LAST_COPY_BY_NEW)
			send_order(pair[0], ARCHIVE_HAS_ENDED);
		err = start(a, pair[1]);
		close(pair[1]);
		if (err != 0)
			close(pair[0]);
	}
	if (err != 0) {
		snprintf(a->last.why, ARCHIVE_WHY_MAX, "cannot start the archiver: %s",
			 strerror(-err));
		log_error("%s", a->last.why);
		publish(a);
		child_retry_later(a->sup, &a->child);
		return;
	}
	a->reports = pair[0];
	ev_io_set(&a->report, a->reports, EV_READ);
	ev_io_start(a->sup->node.loop, &a->report);
	log_info("archive: started pid %d", (int)a->child.pid);
	if (!cluster_mode(&a->sup->node.settings).has_all_keys)
		log_info("archive: it has only this node's partitions (replication-factor); "
			 "archive every node");
}

static void on_again(void *owner)
{
	struct archiver *a = owner;

	if (is_switching_shards(&a->sup->node))
		child_retry_later(a->sup, &a->child);
	else if (!a->sup->node.is_stopping)
		begin(a);
}

static void describe_end(struct archiver *a, const siginfo_t *info)
{
	char *why = a->last.why;

	if (info->si_code == CLD_EXITED)
		snprintf(why, ARCHIVE_WHY_MAX,
			 "the archiver exited with code %d; see the server log", info->si_status);
	else
		snprintf(why, ARCHIVE_WHY_MAX, "the archiver was killed by signal %d",
			 info->si_status);
}

static void note_end(struct archiver *a, const siginfo_t *info)
{
	describe_end(a, info);
	log_error("%s; restarting it, clients are not affected", a->last.why);
	a->copied += a->last.copied;
	a->failed += a->last.failures + 1;
	a->last.copied = a->last.failures = 0;
	publish(a);
}

static void start_last_process(struct archiver *a)
{
	a->last_copy = LAST_COPY_BY_NEW;
	a->last.why[0] = '\0';
	a->renewed_ms = 0;
	a->is_hung = false;
	begin(a);
	if (a->child.pid != 0)
		expect_report(a, silence_max_ms(a));
	else
		a->last_copy = LAST_COPY_FAILED;
}

static void continue_last_copy(struct archiver *a, const siginfo_t *info)
{
	ev_timer_stop(a->sup->node.loop, &a->silence);
	if (info->si_status == EX_OK && a->renewed_ms == 0) {
		a->last_copy = LAST_COPY_COMPLETE;
	} else if (info->si_status == ARCHIVE_EXIT_LACKS_USERS && a->renewed_ms == 0) {
		a->last_copy = LAST_COPY_LACKS_USERS;
	} else if (a->last_copy == LAST_COPY_BY_RUNNING) {
		start_last_process(a);
	} else {
		a->last_copy = LAST_COPY_FAILED;
		if (!a->last.why[0])
			describe_end(a, info);
	}
	a->sup->node.hooks->helper_ended(&a->sup->node);
}

static void on_silence(struct ev_loop *loop, ev_timer *w, int events)
{
	struct archiver *a = w->data;

	(void)events;
	if (!a->is_hung) {
		a->is_hung = true;
		snprintf(a->last.why, ARCHIVE_WHY_MAX,
			 "timed out uploading: no progress within shutdown-deadline-ms");
		child_signal(&a->child, SIGKILL);
		expect_report(a, silence_max_ms(a));
		return;
	}
	/* Even SIGKILL has not ended it, so it waits for a file system that is gone. */
	ev_timer_stop(loop, w);
	a->last_copy = LAST_COPY_FAILED;
	a->sup->node.hooks->helper_ended(&a->sup->node);
}

static void on_death(void *owner, const siginfo_t *info)
{
	struct archiver *a = owner;

	on_report(a->sup->node.loop, &a->report, 0);
	ev_io_stop(a->sup->node.loop, &a->report);
	close(a->reports);
	if (a->last_copy != LAST_COPY_NOT_BEGUN) {
		continue_last_copy(a, info);
		return;
	}
	if (is_repairing(a->sup)) {
		a->copied += a->last.copied;
		a->failed += a->last.failures;
		a->last.copied = a->last.failures = a->renewed_ms = 0;
		begin(a);
		return;
	}
	if (a->renewed_ms == 0 || info->si_status != 0)
		note_end(a, info);
	a->renewed_ms = 0;
	child_retry_later(a->sup, &a->child);
}

void archiver_review_repairs(struct supervisor *sup)
{
	struct archiver *a = sup->archiver;

	if (a && is_repairing(sup))
		child_signal(&a->child, SIGKILL);
	else if (a && a->awaits_repair)
		on_again(a);
}

void archiver_check(struct supervisor *sup)
{
	const struct settings *s = &sup->node.settings;
	const char *argv[] = { "bulkhead-archiver",
			       "probe",
			       "--from",
			       s->archive,
			       "--endpoint",
			       s->archive_endpoint,
			       "--region",
			       region_of(s),
			       "--credentials",
			       s->archive_credentials,
			       NULL };
	const struct helper helper = { .argv = (char *const *)argv,
				       .dir = s->dir,
				       .out = STDOUT_FILENO,
				       .hold = STDERR_FILENO };
	int pidfd, status;
	pid_t pid;

	if (s->archive[0] == '\0')
		return;
	spawn_locate(sup);
	pidfd = spawn_helper(&helper, &pid);
	if (pidfd < 0)
		fatal(EX_OSFILE, "cannot start the archiver: %s", strerror(-pidfd));
	if (TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0 || status != 0)
		fatal(EX_CONFIG, "the archive is unusable, so a server would run without a backup");
	close(pidfd);
}

void archiver_open(struct supervisor *sup)
{
	struct archiver *a;

	/* An earlier supervisor's has ended with it. */
	memset(&sup->node.clock_page->archive, 0, sizeof(struct node_archive));
	if (sup->node.settings.archive[0] == '\0')
		return;
	a = mem_calloc(1, sizeof(*a));
	a->sup = sup;
	a->last.shards = sup->node.shards;
	a->child = (struct child){ .owner = a,
				   .on_death = on_death,
				   .on_retry = on_again,
				   .memory = CHILD_MEMORY_PRIVATE,
				   .failures = BACKOFF_BASE };
	ev_init(&a->report, on_report);
	a->report.data = a;
	ev_init(&a->silence, on_silence);
	a->silence.data = a;
	sup->archiver = a;
	watch_member(a);
	begin(a);
}

/* Returns true if the process has succeeded. It is waited for while it reports progress. */
static bool await_copy(struct archiver *a)
{
	uint64_t heard_ms = clock_mono_ms();
	siginfo_t info;

	while (!child_wait(&a->child, WATCH_MS, &info)) {
		while (recv(a->reports, &a->last, sizeof(a->last), MSG_DONTWAIT) > 0)
			heard_ms = clock_mono_ms();
		notify_send("EXTEND_TIMEOUT_USEC=%d", RENEW_MS * 1000);
		if (clock_mono_ms() - heard_ms <= (uint64_t)silence_max_ms(a))
			continue;
		child_signal(&a->child, SIGKILL);
		if (!child_wait(&a->child, RESPONSE_MS, &info))
			child_forget(&a->child);
		return false;
	}
	return info.si_code == CLD_EXITED &&
	       (info.si_status == EX_OK || info.si_status == ARCHIVE_EXIT_LACKS_USERS);
}

static bool copy_before_rewrite(struct supervisor *sup)
{
	struct archiver a = { .sup = sup, .member = starting_member(&sup->node.settings) };
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
		return false;
	a.reports = pair[0];
	a.member.written_until_ms = switched_ms;
	send_member(&a, a.reports);
	send_order(a.reports, ARCHIVE_WILL_BE_REWRITTEN);
	const bool is_copied = start(&a, pair[1]) == 0 && await_copy(&a);

	close(pair[0]);
	close(pair[1]);
	return is_copied;
}

void archiver_begin_rewrite(struct supervisor *sup)
{
	if (sup->node.settings.archive[0] == '\0' || switched_ms != 0)
		return;
	switched_ms = clock_real_ms();
	if (!copy_before_rewrite(sup))
		log_warn("archive: cannot complete the timeline before the WAL is rewritten, so "
			 "the times since its end cannot be restored; local data is complete");
}

void archiver_end_rewrite(void)
{
	rewritten_ms = clock_real_ms() + 1;
}

/* The process' reports are ignored from now on, because they have the old count. */
void archiver_renew(struct supervisor *sup)
{
	const uint64_t now_ms = clock_real_ms();
	struct archiver *a = sup->archiver;

	if (!a)
		return;
	switched_ms = rewritten_ms = now_ms;
	a->copied += a->last.copied;
	a->failed += a->last.failures;
	reset_marks(a);
	a->earlier_ms = a->last.reached_ms;
	a->last =
		(struct archive_report){ .shards = sup->node.shards, .reached_ms = a->earlier_ms };
	publish(a);
	if (a->child.pid == 0)
		return;
	a->renewed_ms = clock_mono_ms();
	a->member.written_until_ms = now_ms;
	send_member(a, a->reports);
	a->member.written_until_ms = UINT64_MAX;
	send_order(a->reports, ARCHIVE_HAS_ENDED);
}

bool archiver_is_renewing(const struct supervisor *sup)
{
	const struct archiver *a = sup->archiver;

	if (!a || a->renewed_ms == 0)
		return false;
	if (clock_mono_ms() - a->renewed_ms > RENEW_MS)
		child_signal(&a->child, SIGKILL);
	return true;
}

bool archiver_finish(struct supervisor *sup)
{
	struct archiver *a = sup->archiver;

	/* The last copy would repair an archive that has missed a reshard. */
	if (!a || a->last_copy != LAST_COPY_NOT_BEGUN || FAULT_BREAKS("reshard.archive"))
		return archiver_is_finishing(sup);
	log_info("archive: copying the rest; SIGINT stops without it");
	if (a->renewed_ms == 0)
		update_member(a);
	if (a->child.pid == 0) {
		start_last_process(a);
		return archiver_is_finishing(sup);
	}
	a->last_copy = LAST_COPY_BY_RUNNING;
	if (a->renewed_ms == 0)
		send_order(a->reports, ARCHIVE_HAS_ENDED);
	/* No other process could finish the WALs from before a reshard. */
	expect_report(a, a->renewed_ms != 0 ? silence_max_ms(a) : RESPONSE_MS);
	return true;
}

const char *archiver_close(struct supervisor *sup)
{
	static char warning[ARCHIVE_WHY_MAX + 256];
	struct archiver *a = sup->archiver;
	siginfo_t info;

	if (!a || a->last_copy == LAST_COPY_COMPLETE)
		return NULL;
	child_signal(&a->child, SIGKILL);
	/* Not for ever: it may hang in a file system that is gone. */
	if (a->child.pid != 0)
		(void)child_wait(&a->child, RESPONSE_MS, &info);
	const char *missed =
		"the end of the WAL was archived, so a restore may lack the last writes";

	if (a->last_copy == LAST_COPY_LACKS_USERS)
		missed = "the users were archived, so a restore may revive a password";
	else if (a->last.reached_ms == 0)
		missed = "a restore point was confirmed, so the data may have no backup";
	snprintf(warning, sizeof(warning),
		 "archive: stopping before %s: %s. Keep the data directory; the next start "
		 "uploads the rest",
		 missed, a->last_copy > LAST_COPY_COMPLETE ? a->last.why : "the stop was forced");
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

struct archive_backlog archiver_backlog(const struct supervisor *sup, uint32_t shard)
{
	return (struct archive_backlog){
		.first = sup->archiver ? sup->archiver->last.needed[shard] : UINT64_MAX,
		.limit = sup->node.settings.archive_backlog,
		.shards = sup->node.shards,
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

void archiver_note_gap(struct supervisor *sup)
{
	struct archiver *a = sup->archiver;
	uint64_t now_ms = clock_mono_ms();

	atomic_fetch_add_explicit(&words(a)->given_up, 1, memory_order_relaxed);
	if (a->said_ms == 0 || now_ms - a->said_ms >= SAY_EVERY_MS) {
		a->said_ms = now_ms;
		log_error("the archive lags too far behind: removing WAL files that are not "
			  "archived yet, which leaves a gap in the archive; local data is "
			  "complete");
	}
}
