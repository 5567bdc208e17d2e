/*
 * Lines collect in memory, and one child process at a time appends and syncs them. A thread would
 * not do: one that hangs in a disk keeps the supervisor from exiting or executing its successor.
 * Each child opens the file by name, so it can be rotated without a signal. The bytes that it fails
 * to write are tried again, after an upgrade by the successor.
 *
 * Invariant: every event is in the file, waits for it, or is counted as omitted. Failed logins and
 * denials get only half of the memory, so they displace no change.
 */
#include "admin/admin-local.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/json.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/fdstore.h"
#include "bulkhead/supervisor/inherit.h"
#include "bulkhead/supervisor/service.h"

#define UNWRITTEN_NAME "audit-lines"

enum {
	WAITING_BYTES_MAX = 2 << 20,
	INHERITED_BYTES_MAX = 8 * WAITING_BYTES_MAX,
	RETRY_MS = 1000,
	UPGRADE_WAIT_MS = 100, /* clients are paused meanwhile */
};

static const char *const kind_names[AUDIT_KINDS] = { "login", "denial", "command", "control",
						     "change" };
static const char *const result_names[AUDIT_RESULTS] = { "ok",      "failed",  "denied",
							 "started", "unknown", "omitted" };

static struct {
	char path[SETTINGS_VALUE_MAX];
	struct buf waiting;
	struct buf writing;
	const struct supervisor *sup;
	size_t *written;   /* of `writing`; shared with the writer */
	uint64_t begun_ms; /* when the last writer was started */
	int error;         /* of the last one that has ended */
	uint64_t omitted[AUDIT_KINDS];
} audit;

/* Runs in the child, which must not keep the supervisor's sockets and locks open. Returns 0 or an
 * errno. Neither a FIFO without a reader nor a full pipe blocks it. */
static int append(const struct buf *lines, size_t *written)
{
	(void)close_range(STDERR_FILENO + 1, ~0u, 0);
	const int fd =
		open(audit.path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK,
		     0600);

	if (fd < 0)
		return errno;
	while (*written < lines->len) {
		const ssize_t n = write(fd, lines->data + *written, lines->len - *written);

		if (n >= 0)
			*written += (size_t)n;
		else if (errno != EINTR)
			return errno;
	}
	return fdatasync(fd) != 0 && errno != EINVAL ? errno : 0;
}

static void note_result(int error)
{
	if (error != 0 && audit.error == 0)
		log_warn("cannot write the audit log %s: %s; retrying", audit.path,
			 strerror(error));
	audit.error = error;
	buf_consume(&audit.writing, *audit.written);
	*audit.written = 0;
}

static void on_writer_ended(const struct service *s)
{
	note_result(s->signal == 0 ? s->exit_code : EINTR);
}

const struct service_calls audit_writer_calls = { .on_exit = on_writer_ended };

/* Returns the child's pid, or -1. It outlives this process, and a signal to the whole service. */
static pid_t fork_writer(const struct buf *lines, size_t *written)
{
	sigset_t all, before;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &before);
	const pid_t pid = fork();

	if (pid == 0)
		_exit(append(lines, written));
	sigprocmask(SIG_SETMASK, &before, NULL);
	return pid;
}

static void start_writer(void)
{
	const pid_t pid = fork_writer(&audit.writing, audit.written);

	audit.begun_ms = clock_mono_ms();
	if (pid >= 0 && service_adopt(&audit.sup->node, SERVICE_AUDIT_WRITER, pid, NULL))
		return;
	const int error = errno;

	if (pid >= 0 && kill(pid, SIGKILL) == 0)
		(void)TEMP_FAILURE_RETRY(waitpid(pid, NULL, 0));
	note_result(error);
}

/* Returns false if the writer still runs afterwards. */
static bool await_writer(uint64_t timeout_ms)
{
	struct service ended;

	if (audit_log_writer() != 0 && service_wait(SERVICE_AUDIT_WRITER, (int)timeout_ms, &ended))
		on_writer_ended(&ended);
	return audit_log_writer() == 0;
}

static bool is_stalled(void)
{
	return audit_log_writer() != 0 && clock_mono_ms() - audit.begun_ms > DISK_STALL_MS;
}

/* Returns the length of the multibyte UTF-8 character that `s` begins with, or 0. */
static size_t decode_utf8(const unsigned char *s, uint32_t *ret)
{
	static const uint32_t least[] = { [2] = 0x80, [3] = 0x800, [4] = 0x10000 };
	const size_t len = s[0] >= 0xf8   ? 0
			   : s[0] >= 0xf0 ? 4
			   : s[0] >= 0xe0 ? 3
			   : s[0] >= 0xc0 ? 2
					  : 0;
	uint32_t c = s[0] & 0x7fu >> len;

	for (size_t i = 1; i < len; i++) {
		if ((s[i] & 0xc0) != 0x80)
			return 0;
		c = c << 6 | (s[i] & 0x3f);
	}
	if (len == 0 || c < least[len] || c > 0x10ffff || (c >= 0xd800 && c < 0xe000))
		return 0;
	*ret = c;
	return len;
}

/* Unlike json_put_string(), reads the text as UTF-8 where that is valid. The file stays ASCII. */
static void put_name(struct buf *line, const char *key, const char *text)
{
	buf_printf(line, ",\"%s\":\"", key);
	for (const unsigned char *s = (const unsigned char *)text; *s;) {
		uint32_t c = *s;
		const size_t len = decode_utf8(s, &c);

		s += len > 0 ? len : 1;
		if (c > 0xffff)
			buf_printf(line, "\\u%04x\\u%04x", 0xd800 + ((c - 0x10000) >> 10),
				   0xdc00 + (c & 0x3ff));
		else if (c < ' ' || c > '~')
			buf_printf(line, "\\u%04x", c);
		else
			buf_printf(line, "%s%c", c == '"' || c == '\\' ? "\\" : "", (int)c);
	}
	buf_append_str(line, "\"");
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
	put_name(&line, "user", e->user);
	json_put_string(&line, "address", e->address);
	json_put_string(&line, "action", e->action);
	put_name(&line, "object", e->object);
	json_put_string(&line, "result", result_names[e->result]);
	json_put_uint(&line, "count", e->count);
	json_end_document(&line);
	buf_append(&audit.waiting, line.data, line.len);
	buf_free(&line);
}

static void put_omitted(void)
{
	for (unsigned kind = 0; kind < AUDIT_KINDS; kind++) {
		if (audit.omitted[kind] > 0)
			put_line(&(struct audit_event){ .time_ms = clock_real_ms(),
							.count = audit.omitted[kind],
							.kind = kind,
							.result = AUDIT_OMITTED });
		audit.omitted[kind] = 0;
	}
}

static void take_waiting(void)
{
	put_omitted();
	buf_append(&audit.writing, audit.waiting.data, audit.waiting.len);
	buf_free(&audit.waiting);
}

void audit_log_flush(const struct node *node)
{
	(void)node;
	if (audit_log_writer() != 0 ||
	    (audit.error != 0 && clock_mono_ms() - audit.begun_ms < RETRY_MS))
		return;
	if (audit.writing.len == 0) {
		buf_free(&audit.writing);
		take_waiting();
	}
	if (audit.writing.len > 0 || audit.error != 0)
		start_writer();
}

/* Gives the successor all lines that are not written. Returns false if that fails. */
static bool hand_over(void)
{
	const int fd = memfd_create("bulkhead-" UNWRITTEN_NAME, MFD_CLOEXEC);
	const size_t written = *audit.written;

	take_waiting();
	if (fd < 0 ||
	    io_write_all(fd, audit.writing.data + written, audit.writing.len - written) != 0)
		return false;
	inherit_note(UNWRITTEN_NAME, fd);
	buf_free(&audit.writing);
	return true;
}

static void take_over(void)
{
	const int fd = fdstore_take(UNWRITTEN_NAME);
	char path[32];

	if (fd < 0)
		return;
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	if (io_read_file(path, INHERITED_BYTES_MAX, &audit.writing) != 0)
		log_warn("the last events of the audit log before the upgrade are lost");
	close(fd);
}

/* A writer that does not end in time is left to finish when its disk responds. */
void audit_log_close(void)
{
	if (!audit.path[0])
		return;
	const bool has_successor = audit.sup->node.upgrade.is_stopping;
	const uint64_t patience_ms = has_successor ? UPGRADE_WAIT_MS : DISK_STALL_MS;

	if (await_writer(is_stalled() ? 0 : patience_ms)) {
		take_waiting();
		if (audit.writing.len > 0)
			start_writer();
		(void)await_writer(patience_ms);
	} else if (!has_successor || audit.error == 0) {
		put_omitted();
		if (audit.waiting.len > 0 && fork_writer(&audit.waiting, &(size_t){ 0 }) < 0)
			log_warn("the last events of the audit log are lost: %m");
	}
	if (has_successor && audit.error != 0 && audit.writing.len + audit.waiting.len > 0 &&
	    !hand_over())
		log_warn("the last events of the audit log are lost: %m");
	else if (audit_log_writer() == 0 && audit.writing.len > 0)
		log_warn("the last events of the audit log are lost: %s", strerror(audit.error));
	else if (is_stalled())
		log_warn("the last events of the audit log wait for its disk in another process");
	service_release(audit_log_writer());
	audit.path[0] = '\0';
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

void audit_log_take(struct slot *sender, const struct control_message *msg)
{
	struct audit_event e;

	memcpy(&e, msg->payload, sizeof(e));
	e.user[sizeof(e.user) - 1] = e.address[sizeof(e.address) - 1] = '\0';
	e.action[sizeof(e.action) - 1] = e.object[sizeof(e.object) - 1] = '\0';
	if (sender->role == ROLE_WORKER) /* it knows no users, and only counts */
		e = (struct audit_event){
			clock_real_ms(), e.count, e.kind, AUDIT_OMITTED, "", "", "", ""
		};
	if (e.kind <= AUDIT_COMMAND && e.result < AUDIT_RESULTS)
		add(&e);
}

void audit_log_open(const struct supervisor *sup)
{
	snprintf(audit.path, sizeof(audit.path), "%s", sup->node.settings.audit_log);
	if (!audit.path[0])
		return;
	audit.sup = sup;
	audit.written = mmap(NULL, sizeof(*audit.written), PROT_READ | PROT_WRITE,
			     MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (audit.written == MAP_FAILED)
		fatal(EX_OSERR, "cannot map memory for the audit log: %m");
	take_over();
	start_writer();
	(void)await_writer(fdstore_is_from_upgrade() ? 0 : DISK_STALL_MS);
}

pid_t audit_log_writer(void)
{
	return service_pid(SERVICE_AUDIT_WRITER);
}

void audit_log_check_health(const struct node *node, struct health *h)
{
	(void)node;
	if (is_stalled() || audit.error != 0)
		health_add(h, HEALTH_AUDIT_LOG_FAILED,
			   is_stalled() ? "its disk does not respond" : strerror(audit.error),
			   "the audit log cannot be written");
}
