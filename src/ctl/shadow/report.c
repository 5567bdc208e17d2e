#include "shadow/shadow-local.h"

#include <ctype.h>
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "bulkhead/base/json.h"

enum {
	UNKNOWN_MAX = 256, /* names of commands; the last row takes all further ones */
	ROWS = COMMAND__COUNT + UNKNOWN_MAX,
	NAME_BYTES = 48,
	EXCERPT_BYTES = 160,
};

enum { EXAMPLE_REQUEST, EXAMPLE_PRIMARY, EXAMPLE_SECONDARY, EXAMPLE__COUNT };

static struct row {
	char name[NAME_BYTES];
	bool is_ignored;
	uint64_t count[OUTCOME__COUNT];
	struct buf example[EXAMPLE__COUNT]; /* printable ASCII, terminated */
} rows[ROWS];

static const char *const outcome_names[] = { "same", "different", "inconclusive", "skipped",
					     "dropped" };
static const char *const example_names[] = { "request", "primary", "secondary" };
static uint64_t primary_messages, secondary_messages;

/* ---- counting ------------------------------------------------------------------------------- */

static struct row *find_row(const struct command *cmd, const char *name, size_t len)
{
	char clean[NAME_BYTES] = "?";
	size_t i = COMMAND__COUNT;

	if (cmd) {
		if (!rows[cmd->id].name[0])
			snprintf(rows[cmd->id].name, NAME_BYTES, "%s", cmd->name);
		return &rows[cmd->id];
	}
	for (size_t j = 0; j < len && j + 1 < NAME_BYTES; j++) {
		int c = (unsigned char)name[j];

		clean[j] = isalnum(c) || (c && strchr("._-", c)) ? (char)tolower(c) : '?';
	}
	while (i + 1 < ROWS && rows[i].name[0] && strcmp(rows[i].name, clean) != 0)
		i++;
	snprintf(rows[i].name, NAME_BYTES, "%s", i + 1 < ROWS ? clean : "(other)");
	return &rows[i];
}

static struct row *row_of(const struct call *c)
{
	return find_row(c->cmd, (const char *)c->argv[0].ptr, c->argv[0].len);
}

bool report_ignore(const char *command)
{
	char name[NAME_BYTES];
	struct row *row;
	size_t len = 0;

	for (; command[len] && len < NAME_BYTES; len++)
		name[len] = (char)tolower((unsigned char)command[len]);
	row = find_row(command_by_name(name, len), name, len);
	row->is_ignored = true;
	return row != &rows[ROWS - 1];
}

void report_count(const struct call *c, enum outcome outcome)
{
	list_each (it, &c->parts)
		report_count(list_container(it, struct call, node), outcome);
	row_of(c)->count[outcome]++;
}

void report_message(bool is_from_primary)
{
	++*(is_from_primary ? &primary_messages : &secondary_messages);
}

/* The line ends of RESP become spaces. */
static void append_excerpt(struct buf *out, const char *bytes, size_t len)
{
	for (size_t i = 0; i < len && out->len <= EXCERPT_BYTES; i++) {
		unsigned char c = (unsigned char)bytes[i];

		if (c == '\r' && i + 1 < len && bytes[i + 1] == '\n')
			buf_append_str(out, ++i + 1 < len ? " " : "");
		else if (c < ' ' || c > '~' || c == '\\')
			buf_printf(out, "\\x%02x", c);
		else
			buf_append(out, &c, 1);
	}
}

static void keep_example(struct row *row, const struct call *c, const char *reply, size_t len)
{
	struct buf *request = &row->example[EXAMPLE_REQUEST];
	uint32_t shown = c->traits & CALL_SECRET ? 1 : c->argc;
	const char *echo = shown < c->argc ? memmem(reply, len, ", with args", 11) : NULL;

	for (uint32_t i = 0; i < shown; i++) {
		append_excerpt(request, " ", i > 0);
		append_excerpt(request, (const char *)c->argv[i].ptr, c->argv[i].len);
	}
	if (shown < c->argc)
		buf_append_str(request, " (redacted)");
	append_excerpt(&row->example[EXAMPLE_PRIMARY], c->expected.data, c->expected.len);
	append_excerpt(&row->example[EXAMPLE_SECONDARY], reply,
		       echo ? (size_t)(echo - reply) : len);
	for (int i = 0; i < EXAMPLE__COUNT; i++)
		buf_printf(&row->example[i], "%s%c",
			   row->example[i].len > EXCERPT_BYTES ? "..." : "", '\0');
}

void report_difference(const struct call *c, const char *reply, size_t len)
{
	struct row *row = row_of(c);

	if (row->is_ignored) {
		row->count[OUTCOME_INCONCLUSIVE]++;
	} else if (row->count[OUTCOME_DIFFERENT]++ == 0) {
		keep_example(row, c, reply, len);
		report_notice("first difference in %s: %s; primary: %s; secondary: %s", row->name,
			      row->example[EXAMPLE_REQUEST].data,
			      row->example[EXAMPLE_PRIMARY].data,
			      row->example[EXAMPLE_SECONDARY].data);
	}
}

/* ---- output --------------------------------------------------------------------------------- */

void report_notice(const char *format, ...)
{
	struct pollfd out = { .fd = STDERR_FILENO, .events = POLLOUT };
	char line[1024];
	va_list ap;

	if (poll(&out, 1, 0) != 1)
		return;
	va_start(ap, format);
	vsnprintf(line, sizeof(line), format, ap);
	va_end(ap);
	fprintf(stderr, "bulkheadctl shadow: %s\n", line);
}

static int by_differences(const void *a, const void *b)
{
	const struct row *x = *(const struct row *const *)a, *y = *(const struct row *const *)b;
	uint64_t m = x->count[OUTCOME_DIFFERENT], n = y->count[OUTCOME_DIFFERENT];

	return m != n ? (m < n) - (m > n) : strcmp(x->name, y->name);
}

static void print_line(const struct row *row)
{
	printf("%-24s", row->name);
	for (int i = 0; i < OUTCOME__COUNT; i++)
		printf(" %12" PRIu64, row->count[i]);
	putchar('\n');
}

static void print_text(const struct row *const *used, size_t n, const struct row *total)
{
	printf("%-24s", "command");
	for (int i = 0; i < OUTCOME__COUNT; i++)
		printf(" %12s", outcome_names[i]);
	putchar('\n');
	for (size_t i = 0; i < n; i++)
		print_line(used[i]);
	print_line(total);
	if (primary_messages + secondary_messages > 0)
		printf("Pub/Sub messages: %" PRIu64 " from the primary, %" PRIu64
		       " from the secondary\n",
		       primary_messages, secondary_messages);
	for (size_t i = 0; i < n && used[i]->count[OUTCOME_DIFFERENT] > 0; i++) {
		printf("\nfirst difference in %s\n", used[i]->name);
		for (int j = 0; j < EXAMPLE__COUNT; j++)
			printf("  %-10s %s\n", example_names[j], used[i]->example[j].data);
	}
}

static void put_json_row(struct buf *out, const struct row *row)
{
	json_begin_object(out, row->name);
	for (int i = 0; i < OUTCOME__COUNT; i++)
		json_put_uint(out, outcome_names[i], row->count[i]);
	for (int i = 0; i < EXAMPLE__COUNT && row->example[i].data; i++)
		json_put_string(out, example_names[i], row->example[i].data);
	json_end_object(out);
}

static void print_json(const struct row *const *used, size_t n, const struct row *total)
{
	struct buf out = { 0 };

	json_begin_object(&out, NULL);
	json_begin_object(&out, "commands");
	for (size_t i = 0; i < n; i++)
		put_json_row(&out, used[i]);
	json_end_object(&out);
	put_json_row(&out, total);
	json_begin_object(&out, "messages");
	json_put_uint(&out, "primary", primary_messages);
	json_put_uint(&out, "secondary", secondary_messages);
	json_end_object(&out);
	json_end_document(&out);
	printf("%.*s", (int)out.len, out.data);
	buf_free(&out);
}

uint64_t report_print(bool is_json)
{
	const struct row *used[ROWS];
	struct row total = { .name = "total" };
	size_t n = 0;

	for (size_t i = 0; i < ROWS; i++) {
		uint64_t calls = 0;

		for (int j = 0; j < OUTCOME__COUNT; j++) {
			calls += rows[i].count[j];
			total.count[j] += rows[i].count[j];
		}
		if (calls > 0)
			used[n++] = &rows[i];
	}
	qsort(used, n, sizeof(used[0]), by_differences);
	(is_json ? print_json : print_text)(used, n, &total);
	fflush(stdout);
	return total.count[OUTCOME_DIFFERENT];
}
