/*
 * Lines collect in memory, and one job at a time appends and syncs them on a disk thread. Each job
 * opens the file by name, so it can be rotated without a signal. A failed job keeps the bytes that
 * it has not written, and is repeated.
 *
 * Invariant: every event is in the file, waits for it, or is counted as omitted. Failed logins and
 * denials get only half of the memory, so they displace no change.
 */
#include "admin/audit_log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/json.h"
#include "bulkhead/base/log.h"

#include "disk/disk.h"

enum { WAITING_BYTES_MAX = 2 << 20 };

static const char *const kind_names[AUDIT_KINDS] = { "login", "denial", "command", "control",
						     "change" };
static const char *const result_names[AUDIT_RESULTS] = { "ok",      "failed",  "denied",
							 "started", "unknown", "omitted" };

static struct {
	char path[SETTINGS_VALUE_MAX];
	struct buf waiting;
	struct buf writing; /* belongs to the disk thread while is_busy */
	bool is_busy;
	int error; /* of the last job */
	uint64_t omitted[AUDIT_KINDS];
} audit;

/* Neither a FIFO without a reader nor a full pipe blocks the queue. */
static int append(struct disk_job *job)
{
	const int fd =
		open(audit.path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK,
		     0600);
	int err = 0;

	(void)job;
	if (fd < 0)
		return -errno;
	while (err == 0 && audit.writing.len > 0) {
		const ssize_t n = write(fd, audit.writing.data, audit.writing.len);

		if (n >= 0)
			buf_consume(&audit.writing, (size_t)n);
		else if (errno != EINTR)
			err = -errno;
	}
	if (err == 0 && fdatasync(fd) != 0 && errno != EINVAL)
		err = -errno;
	close(fd);
	return err;
}

static void on_appended(struct disk_job *job, int result)
{
	(void)job;
	if (result != 0 && audit.error == 0)
		log_warn("cannot write the audit log %s: %s; retrying", audit.path,
			 strerror(-result));
	audit.error = result;
	audit.is_busy = false;
}

static void submit(void)
{
	static struct disk_job job;

	job = (struct disk_job){ .what = "writing the audit log",
				 .run = append,
				 .done = on_appended };
	audit.is_busy = true;
	disk_submit(DISK_LOGFILE, &job);
}

static void put_line(const struct audit_event *e)
{
	const time_t seconds = (time_t)(e->time_ms / 1000);
	struct buf line = { 0 };
	struct tm tm = { 0 };
	char text[64];

	gmtime_r(&seconds, &tm);
	const size_t len = strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &tm);

	snprintf(text + len, sizeof(text) - len, ".%03uZ", (unsigned)(e->time_ms % 1000));
	json_begin_object(&line, NULL);
	json_put_string(&line, "time", text);
	json_put_string(&line, "event", kind_names[e->kind]);
	json_put_string(&line, "user", e->user);
	json_put_string(&line, "address", e->address);
	json_put_string(&line, "action", e->action);
	json_put_string(&line, "object", e->object);
	json_put_string(&line, "result", result_names[e->result]);
	json_put_uint(&line, "count", e->count);
	json_end_document(&line);
	buf_append(&audit.waiting, line.data, line.len);
	buf_free(&line);
}

void audit_log_flush(void)
{
	if (audit.is_busy)
		return;
	if (audit.writing.len == 0) {
		for (unsigned kind = 0; kind < AUDIT_KINDS; kind++) {
			if (audit.omitted[kind] > 0)
				put_line(&(struct audit_event){ .time_ms = clock_real_ms(),
								.count = audit.omitted[kind],
								.kind = kind,
								.result = AUDIT_OMITTED });
			audit.omitted[kind] = 0;
		}
		buf_free(&audit.writing);
		audit.writing = audit.waiting;
		audit.waiting = (struct buf){ 0 };
	}
	if (audit.writing.len > 0 || audit.error != 0)
		submit();
}

static void add(const struct audit_event *e)
{
	if (!audit.path[0])
		return;
	if (audit.waiting.len <
	    (e->kind < AUDIT_COMMAND ? WAITING_BYTES_MAX / 2 : WAITING_BYTES_MAX))
		put_line(e);
	else
		audit.omitted[e->kind] += e->count;
}

void audit_log_add(struct audit_event *event)
{
	event->time_ms = clock_real_ms();
	event->count = 1;
	add(event);
}

void audit_log_take(struct slot *proxy, const struct control_message *msg)
{
	struct audit_event e;

	(void)proxy;
	memcpy(&e, msg->payload, sizeof(e));
	e.user[sizeof(e.user) - 1] = e.address[sizeof(e.address) - 1] = '\0';
	e.action[sizeof(e.action) - 1] = e.object[sizeof(e.object) - 1] = '\0';
	if (e.kind <= AUDIT_COMMAND && e.result < AUDIT_RESULTS)
		add(&e);
}

void audit_log_open(const struct supervisor *sup)
{
	snprintf(audit.path, sizeof(audit.path), "%s", sup->settings.audit_log);
	if (audit.path[0])
		submit();
}

const char *audit_log_failure(void)
{
	return audit.error != 0 ? strerror(-audit.error) : NULL;
}
