/* The loop of the archiver: logs every few seconds, a piece of a checkpoint in between, and now and
 * then a look at what is too old. What fails is tried again, later and later. Meanwhile the log's
 * files wait in the server's directory, and the server goes on.
 */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sysexits.h>

#include "archive-local.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/rand.h"

enum {
	SOON_MS = 200,        /* for files that change at the moment */
	SOON_MAX = 50,        /* times; then it is a failure */
	FIRST_POINT_MS = 200, /* between rounds, while the first checkpoints wait for the WALs */
	RETRY_FIRST_MS = 1000,
	RETRY_MAX_MS = 60000,
	PRUNE_MS = 3600000,
	CLEANUP_FAILURES_MAX = 3, /* in a row; then the status says so */
};

struct course {
	unsigned soon, failures; /* in a row */
	uint64_t logs_ms;        /* monotonic: when logs were copied last */
	bool has_more_logs;
	char users_why[ARCHIVE_WHY_MAX]; /* "": the archive has them */
	char told[ARCHIVE_WHY_MAX];      /* the log has this failure */
	/* Pruning and deleting have their own back-off, so that they never delay the copy. */
	uint64_t prune_due_ms, cleanup_due_ms; /* monotonic */
	unsigned cleanup_failures;             /* in a row */
	char cleanup_why[ARCHIVE_WHY_MAX];     /* "": nothing to report */
};

/* ---- what others hear ----------------------------------------------------------------------- */

static void tell(struct archiver *a, struct course *c)
{
	const char *lesser = c->users_why[0] ? c->users_why : c->cleanup_why;
	const char *why = c->failures > 0 ? a->why : a->flaw[0] ? a->flaw : lesser;

	memcpy(a->report.why, why, sizeof(a->report.why));
	if (strcmp(c->told, why) == 0)
		return;
	memcpy(c->told, why, sizeof(c->told));
	if (c->failures > 0)
		log_error("the archive cannot be written: %s; keeping the unarchived files and "
			  "retrying",
			  why);
	else if (a->flaw[0])
		log_error("the archive lacks a checkpoint: %s", why);
	else if (why[0])
		log_error("%s; retrying", why);
	else
		log_info("archiving has resumed");
}

/* ---- the course ----------------------------------------------------------------------------- */

static uint64_t round_ms(const struct archiver *a)
{
	if (a->is_before_begin)
		return RETRY_FIRST_MS;
	return a->copying.is_active && !a->report.is_restorable ? FIRST_POINT_MS : a->interval_ms;
}

static uint64_t retry_ms(unsigned failures)
{
	uint64_t ms = RETRY_FIRST_MS, jitter;

	while (--failures > 0 && ms < RETRY_MAX_MS)
		ms *= 2;
	if (ms > RETRY_MAX_MS)
		ms = RETRY_MAX_MS;
	rand_bytes(&jitter, sizeof(jitter));
	return ms - jitter % (ms / 4);
}

static void clean_up(struct archiver *a, struct course *c, bool *ret_has_more)
{
	const uint64_t now_ms = clock_mono_ms();
	int err = 0;

	if (!a->is_joined || now_ms < c->cleanup_due_ms)
		return;
	if (a->keep_ms != 0 && now_ms >= c->prune_due_ms) {
		err = archiver_prune(a);
		if (err == 0)
			c->prune_due_ms = now_ms + PRUNE_MS;
	}
	if (err == 0)
		err = garbage_collect(a);
	if (err == 0) {
		c->cleanup_failures = 0;
		c->cleanup_why[0] = '\0';
		*ret_has_more |= a->garbage.histories > 0 && !a->has_changed;
		return;
	}
	a->report.failures++;
	c->cleanup_due_ms = clock_mono_ms() + retry_ms(++c->cleanup_failures);
	if (c->cleanup_failures == 1)
		log_warn("cannot delete old files from the archive: %s; retrying", a->why);
	/* Without a retention period, only leftovers of interrupted uploads are at stake. */
	if (c->cleanup_failures >= CLEANUP_FAILURES_MAX && a->keep_ms != 0 && !c->cleanup_why[0])
		snprintf(c->cleanup_why, sizeof(c->cleanup_why),
			 "files older than archive-keep cannot be deleted: %.400s", a->why);
}

/* A failure does not hold back the WAL, whose files the server cannot keep for long. */
static void copy_users(struct archiver *a, char why[ARCHIVE_WHY_MAX])
{
	why[0] = '\0';
	if (users_archive(a) == 0)
		return;
	a->report.failures++;
	snprintf(why, ARCHIVE_WHY_MAX, "the archive lacks the latest users: %.450s", a->why);
}

static int turn(struct archiver *a, struct course *c, bool *ret_has_more)
{
	uint64_t now_ms = clock_mono_ms();
	int err = a->is_joined ? 0 : archiver_join(a);

	if (err == 0 && (c->has_more_logs || now_ms - c->logs_ms >= round_ms(a))) {
		copy_users(a, c->users_why);
		err = archiver_copy_logs(a, &c->has_more_logs);
		if (err == 0 && !c->has_more_logs)
			c->logs_ms = now_ms;
	}
	if (err == 0)
		err = archiver_copy_checkpoint(a, ret_has_more);
	if (err == 0)
		clean_up(a, c, ret_has_more);
	*ret_has_more |= c->has_more_logs;
	return err;
}

/* How long to wait for the next turn. */
static uint64_t judge(struct archiver *a, struct course *c, int err, bool has_more)
{
	if (err == -EAGAIN && ++c->soon < SOON_MAX)
		return SOON_MS;
	if (err == -EAGAIN)
		snprintf(a->why, sizeof(a->why), "cannot read the WAL files");
	c->soon = 0;
	if (err != 0) {
		a->report.failures++;
		c->failures++;
		tell(a, c);
		return retry_ms(c->failures);
	}
	c->failures = 0;
	tell(a, c);
	return has_more ? 0 : round_ms(a);
}

static int fail(struct archiver *a, const char *why)
{
	snprintf(a->why, sizeof(a->why), "%s", why);
	return -EIO;
}

/* Returns 0 if a restore would have all data, -EINPROGRESS after a step towards that, or another
 * negative errno. */
static int last_turn(struct archiver *a)
{
	bool has_more = false;
	int err = a->is_joined ? 0 : archiver_join(a);

	if (err == 0)
		err = archiver_copy_logs(a, &has_more);
	if (err == 0 && !has_more && !a->report.is_restorable)
		err = archiver_copy_checkpoint(a, &has_more);
	if (err != 0 || has_more)
		return err != 0 ? err : -EINPROGRESS;
	for (unsigned i = 0; i < a->shards; i++) {
		if (archiver_is_owing(a, i))
			return fail(a,
				    "an unavailable shard lacks its part of a cross-shard write");
	}
	if (!a->report.is_restorable)
		return fail(a, a->flaw[0] ? a->flaw : "the archive lacks a checkpoint");
	return 0;
}

/* If the server has ended in order, its next start finds nothing to cut off, and the copy may have
 * everything. */
static _Noreturn void finish(struct archiver *a)
{
	unsigned soon = 0;
	uint8_t order = 0;
	int err;

	if (recv(ARCHIVE_REPORTS_FD, &order, sizeof(order), 0) != sizeof(order) ||
	    (order != ARCHIVE_HAS_ENDED && order != ARCHIVE_WILL_BE_REWRITTEN))
		exit(EX_UNAVAILABLE);
	a->has_ended = true;
	a->only_continues = order == ARCHIVE_WILL_BE_REWRITTEN;
	a->report.why[0] = '\0';
	do {
		archiver_send_report(a);
		err = last_turn(a);
	} while (err == -EINPROGRESS || (err == -EAGAIN && ++soon < SOON_MAX));
	if (err == -ESRCH && a->only_continues)
		exit(EX_OK);
	if (err == -EAGAIN)
		err = fail(a, "cannot read the WAL files");
	if (err != 0) {
		log_warn("cannot archive the end of the WAL: %s", a->why);
		memcpy(a->report.why, a->why, sizeof(a->report.why));
	} else {
		copy_users(a, a->report.why);
	}
	archiver_send_report(a);
	if (err != 0)
		exit(EX_TEMPFAIL);
	exit(a->report.why[0] ? ARCHIVE_EXIT_LACKS_USERS : EX_OK);
}

static void await_turn(struct archiver *a, uint64_t wait_ms)
{
	struct pollfd orders = { .fd = ARCHIVE_REPORTS_FD, .events = POLLIN };
	const uint64_t until_ms = clock_mono_ms() + wait_ms;

	while (poll(&orders, 1, (int)wait_ms) > 0) {
		const uint64_t now_ms = clock_mono_ms();

		if (!archiver_receive_member(a))
			finish(a);
		wait_ms = until_ms > now_ms ? until_ms - now_ms : 0;
	}
}

_Noreturn void archiver_run(struct archiver *a)
{
	enum { TRIM_BYTES = 1 << 20 };
	struct course c = { 0 };

	notes_read(a);
	garbage_read(a);
	for (unsigned i = 0; i < a->shards; i++)
		tail_open(&a->tail[i], a->dir_fd, i);
	await_turn(a, 0); /* it may have been started only for the last copy */
	for (;;) {
		bool has_more = false;
		int err = turn(a, &c, &has_more);
		uint64_t wait_ms = judge(a, &c, err, has_more);

		archiver_send_report(a);
		if (!has_more && mem_peak() >= mem_used() + TRIM_BYTES)
			mem_trim(); /* its pieces would count against node-memory for good */
		await_turn(a, wait_ms);
	}
}
