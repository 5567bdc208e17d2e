/*
 * Log lines on standard error; the line format is in the header.
 *
 * Everything a line needs is on the stack, because panic() logs when the heap may be damaged. The
 * text often quotes what a client or a peer sent, so it is escaped: a line feed in a key name must
 * not start what looks like a line of ours, and an escape character must not reach a terminal.
 *
 * If standard error is the systemd journal, which adds its own timestamp, a line starts with its
 * syslog priority instead (sd-daemon(3)).
 */
#include "bulkhead/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/proctitle.h"

#define LOG_IDENT_MAX 48
#define JSON_END "\"}"

enum { TIME_BYTES = 64, ESCAPE_MAX = 6 };

enum log_level log_threshold = LOG_LEVEL_INFO;
bool log_hides_user_data;

static char log_ident[LOG_IDENT_MAX] = "bulkhead";
static char log_role[LOG_IDENT_MAX] = "bulkhead";
static int log_slot = -1;
static bool is_journal, is_json, is_deferring;
static struct buf deferred;       /* for each line: its level as a byte, and its terminated text */
static const char *followed_path; /* NULL: standard error is never reopened here */
static void (*_Atomic line_output)(const char *line, size_t len);

static const char *const level_names[] = {
	[LOG_LEVEL_DEBUG] = "debug", [LOG_LEVEL_INFO] = "info",   [LOG_LEVEL_WARN] = "warning",
	[LOG_LEVEL_ERROR] = "error", [LOG_LEVEL_PANIC] = "panic",
};

static const int level_priorities[] = {
	[LOG_LEVEL_DEBUG] = 7, [LOG_LEVEL_INFO] = 6,  [LOG_LEVEL_WARN] = 4,
	[LOG_LEVEL_ERROR] = 3, [LOG_LEVEL_PANIC] = 2,
};

/* What replaces the rest of a text that is too long. */
static const char ellipsis[] = "...";

/* The variable alone is not enough: it is inherited past redirections (systemd.exec(5)). */
static bool is_stderr_journal(void)
{
	const char *stream = getenv("JOURNAL_STREAM");
	char own[48];
	struct stat st;

	if (!stream || fstat(STDERR_FILENO, &st) != 0)
		return false;
	snprintf(own, sizeof(own), "%llu:%llu", (unsigned long long)st.st_dev,
		 (unsigned long long)st.st_ino);
	return strcmp(stream, own) == 0;
}

void log_open(const char *role, int slot)
{
	proctitle_restore_name();
	is_journal = is_stderr_journal();
	is_json = getenv(LOG_JSON_ENVIRONMENT) != NULL;
	snprintf(log_role, sizeof(log_role), "%s", role);
	log_slot = slot;
	if (slot < 0)
		snprintf(log_ident, sizeof(log_ident), "bulkhead-%s", role);
	else
		snprintf(log_ident, sizeof(log_ident), "bulkhead-%s[%d]", role, slot);
}

void log_set_level(enum log_level level)
{
	log_threshold = level;
}

void log_defer(void)
{
	is_deferring = true;
}

void log_set_json(bool is_wanted)
{
	is_json = is_wanted;
	is_deferring = false;
	for (size_t at = 0; at < deferred.len; at += strlen(deferred.data + at + 1) + 2)
		log_write((enum log_level)deferred.data[at], "%s", deferred.data + at + 1);
	buf_free(&deferred);
}

void log_set_output(void (*output)(const char *line, size_t len))
{
	line_output = output;
}

void logfile_adopt(int fd)
{
	if (dup3(fd, STDERR_FILENO, 0) >= 0)
		is_journal = false;
}

int logfile_reopen(const char *path)
{
	struct stat named, own;
	int fd;

	if (stat(path, &named) == 0 && fstat(STDERR_FILENO, &own) == 0 &&
	    named.st_dev == own.st_dev && named.st_ino == own.st_ino)
		return 0;
	fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY, 0640);
	if (fd < 0)
		return -errno;
	logfile_adopt(fd);
	close(fd);
	return 1;
}

void logfile_follow(void)
{
	followed_path = getenv(LOGFILE_ENVIRONMENT);
}

static const char *format_now(char text[TIME_BYTES])
{
	struct timespec now = { 0 };
	struct tm tm = { 0 };
	size_t n;

	clock_gettime(CLOCK_REALTIME, &now);
	gmtime_r(&now.tv_sec, &tm);
	n = strftime(text, TIME_BYTES, "%Y-%m-%dT%H:%M:%S", &tm);
	snprintf(text + n, TIME_BYTES - n, ".%03dZ", (int)(now.tv_nsec / 1000000));
	return text;
}

/* Writes time, process and level to `line`; they are short, so they always fit. */
static size_t put_prefix(char *line, enum log_level level)
{
	char now[TIME_BYTES], slot[32] = "";
	size_t n = 0;

	if (is_journal)
		n = (size_t)snprintf(line, LOG_LINE_MAX, "<%d>", level_priorities[level]);
	if (!is_json)
		return n + (size_t)snprintf(line + n, LOG_LINE_MAX - n,
					    "%s%s%s %s: ", is_journal ? "" : format_now(now),
					    is_journal ? "" : " ", log_ident, level_names[level]);
	if (log_slot >= 0)
		snprintf(slot, sizeof(slot), "\"slot\":%d,", log_slot);
	return n +
	       (size_t)snprintf(line + n, LOG_LINE_MAX - n,
				"{\"time\":\"%s\",\"level\":\"%s\",\"role\":\"%s\",%s\"pid\":%d,"
				"\"message\":\"",
				format_now(now), level_names[level], log_role, slot, (int)getpid());
}

/* Like json_quote(), which allocates. Returns the length. */
static size_t escape_json(char *out, unsigned char c)
{
	if (c < ' ' || c > '~')
		return (size_t)snprintf(out, ESCAPE_MAX + 1, "\\u%04x", c);
	out[0] = c == '"' || c == '\\' ? '\\' : (char)c;
	out[1] = (char)c;
	return out[0] == '\\' ? 2 : 1;
}

/* Writes one byte of text so that it cannot control anything; returns 1 to 4 bytes' length. */
static size_t escape_byte(char *out, unsigned char c)
{
	static const char hex[] = "0123456789abcdef";

	if (c >= 0x20 && c != 0x7f && c != '\\') {
		out[0] = (char)c;
		return 1;
	}
	out[0] = '\\';
	switch (c) {
	case '\\':
		out[1] = '\\';
		return 2;
	case '\n':
		out[1] = 'n';
		return 2;
	case '\r':
		out[1] = 'r';
		return 2;
	case '\t':
		out[1] = 't';
		return 2;
	default:
		out[1] = 'x';
		out[2] = hex[c >> 4];
		out[3] = hex[c & 15];
		return 4;
	}
}

/* Appends `text`, escaped, to the `n` bytes of `line`; leaves room for the newline. */
static size_t put_text(char *line, size_t n, const char *text)
{
	const size_t room =
		LOG_LINE_MAX - 1 - (sizeof(ellipsis) - 1) - (is_json ? strlen(JSON_END) : 0);

	for (; *text != '\0'; text++) {
		char piece[ESCAPE_MAX + 1];
		size_t len = (is_json ? escape_json : escape_byte)(piece, (unsigned char)*text);

		if (!is_json && text[0] == '\\' && text[1] == 'x')
			len = 1; /* it is an escape already */
		if (n + len > room) {
			for (const char *e = ellipsis; *e != '\0'; e++)
				line[n++] = *e;
			break;
		}
		for (size_t i = 0; i < len; i++)
			line[n++] = piece[i];
	}
	for (const char *e = JSON_END; is_json && *e != '\0'; e++)
		line[n++] = *e;
	return n;
}

void log_write(enum log_level level, const char *fmt, ...)
{
	int saved_errno = errno;
	char line[LOG_LINE_MAX];
	char text[LOG_LINE_MAX];
	size_t n = put_prefix(line, level);
	void (*output)(const char *, size_t) = line_output;
	va_list ap;

	errno = saved_errno;
	va_start(ap, fmt);
	if (vsnprintf(text, sizeof(text), fmt, ap) < 0)
		text[0] = '\0';
	va_end(ap);

	if (is_deferring && level < LOG_LEVEL_ERROR) {
		buf_printf(&deferred, "%c%s%c", level, text, '\0');
		errno = saved_errno;
		return;
	}
	n = put_text(line, n, text);
	line[n++] = '\n';
	if (followed_path)
		(void)logfile_reopen(followed_path);
	if (output && level != LOG_LEVEL_PANIC)
		output(line, n);
	else
		(void)TEMP_FAILURE_RETRY(write(STDERR_FILENO, line, n));
	errno = saved_errno;
}
