/* Reads a file of unsent transactions. An operator may have edited it, so nothing is trusted.
 *
 * Invariant: a transaction is returned whole or not at all.
 */
#include <errno.h>
#include <inttypes.h>
#include <sys/mman.h>
#include <time.h>

#include "bulkhead/base/json.h"
#include "bulkhead/base/num.h"
#include "bulkhead/command/table.h"
#include "bulkhead/ipc/unsent.h"
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/search/schema/arguments.h"
#include "unsent/unsent-local.h"

enum { USES_SHOWN_MAX = 20, NAME_SHOWN_MAX = 200 };

int unsent_file_open(struct unsent_file *f, int dir_fd, const char *name)
{
	struct stat st;
	const int fd = openat(dir_fd, name, O_RDONLY | O_CLOEXEC | O_NOCTTY);
	void *bytes = NULL;

	*f = (struct unsent_file){ 0 };
	if (fd < 0)
		return -errno;
	if (fstat(fd, &st) != 0)
		bytes = MAP_FAILED;
	else if (st.st_size > 0)
		bytes = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
	const int err = bytes == MAP_FAILED ? -errno : 0;

	close(fd);
	if (err == 0)
		f->mapped = (struct slice){ bytes, (size_t)st.st_size };
	return err;
}

void unsent_file_close(struct unsent_file *f)
{
	if (f->mapped.len > 0)
		munmap((void *)(uintptr_t)f->mapped.ptr, f->mapped.len);
	buf_free(&f->argv);
	buf_free(&f->keys);
	buf_free(&f->uses);
}

/* ---- commands ---- */

static const char *text_at(const struct unsent_file *f, size_t at)
{
	return (const char *)f->mapped.ptr + at;
}

/* Returns the number on a line of this type, or -1. */
static int64_t read_head(const struct unsent_file *f, size_t *at, char type)
{
	struct resp_head head;

	if (resp_read_head(text_at(f, *at), f->mapped.len - *at, &head) != RESP_READ_DONE ||
	    head.type != type || head.value > UINT32_MAX)
		return -1;
	*at += head.bytes;
	return head.value;
}

/* Puts the words into f->argv. Returns their number, or 0 if the bytes are no command. */
static uint32_t read_command(struct unsent_file *f, size_t *at)
{
	const int64_t argc = read_head(f, at, '*');

	buf_clear(&f->argv);
	for (int64_t i = 0; i < argc; i++) {
		const int64_t len = read_head(f, at, '$');

		if (len < 0 || (size_t)len + 2 > f->mapped.len - *at ||
		    memcmp(text_at(f, *at) + len, "\r\n", 2) != 0)
			return 0;
		const struct arg word = { f->mapped.ptr + *at, (uint32_t)len };

		buf_append(&f->argv, &word, sizeof(word));
		*at += (size_t)len + 2;
	}
	return argc > 0 ? (uint32_t)argc : 0;
}

/* Leaves *ret alone unless the word is the prefix and a number. */
static bool read_number(struct arg word, const char *prefix, uint64_t *ret)
{
	const size_t len = strlen(prefix);

	return word.len > len && memcmp(word.ptr, prefix, len) == 0 &&
	       num_parse_u64((const char *)word.ptr + len, word.len - len, ret);
}

static void add_uses(struct unsent_file *f, uint32_t argc, const struct arg *argv, uint64_t db)
{
	bool is_unknown;
	const struct command *cmd = command_find(argc, argv, &is_unknown);
	struct unsent_use use = { .command = argv[0], .db = db };

	use.restores_collection = argc > 3 && word_is(argv[0], "RESTORE") &&
				  rdb_payload_is_collection(argv[3].ptr, argv[3].len);
	buf_reserve(&f->keys, argc * sizeof(struct key_ref));
	struct key_ref *keys = (void *)f->keys.data;
	const int count = cmd != NULL && !is_unknown && command_arity_ok(cmd, argc)
				  ? command_keys(cmd, argc, argv, keys, argc)
				  : 0;

	if (count <= 0)
		buf_append(&f->uses, &use, sizeof(use));
	for (int i = 0; i < count && (uint32_t)i < argc; i++) {
		use.key = argv[keys[i].index];
		buf_append(&f->uses, &use, sizeof(use));
	}
}

/* ---- transactions ---- */

/* Reads one command, or MULTI and all up to its EXEC. Returns false if the bytes are malformed. */
static bool read_unit(struct unsent_file *f, struct unsent_transaction *t)
{
	size_t at = f->at;
	uint64_t db = f->db;
	bool is_open = false;

	*t = (struct unsent_transaction){ .db = db, .commands.ptr = f->mapped.ptr + at };
	buf_clear(&f->uses);
	do {
		const uint32_t argc = read_command(f, &at);
		const struct arg *argv = (const void *)f->argv.data;

		if (argc == 0)
			return false;
		if (word_is(argv[0], "MULTI") || word_is(argv[0], "EXEC")) {
			if (is_open != word_is(argv[0], "EXEC"))
				return false;
			is_open = !is_open;
			if (is_open)
				t->commands.ptr = f->mapped.ptr + at;
			continue;
		}
		t->commands.len = (size_t)(f->mapped.ptr + at - t->commands.ptr);
		if (argc == 2 && word_is(argv[0], "ECHO"))
			(void)read_number(argv[1], UNSENT_TIME_PREFIX, &t->time_ms);
		else if (!word_is(argv[0], "SELECT"))
			add_uses(f, argc, argv, db);
		else if (argc != 2 || !read_number(argv[1], "", &db))
			return false;
	} while (is_open);
	t->bytes = (struct slice){ f->mapped.ptr + f->at, at - f->at };
	t->use = (const void *)f->uses.data;
	t->uses = f->uses.len / sizeof(*t->use);
	f->at = at;
	f->db = db;
	return true;
}

bool unsent_file_next(struct unsent_file *f, struct unsent_transaction *ret)
{
	while (f->at < f->mapped.len && !f->is_malformed) {
		f->is_malformed = !read_unit(f, ret);
		if (!f->is_malformed && ret->uses > 0)
			return true;
	}
	return false;
}

/* ---- for people ---- */

static void put_time(struct buf *line, uint64_t ms)
{
	const time_t seconds = (time_t)(ms / 1000);
	char text[sizeof("2000-01-01T00:00:00")];
	struct tm tm;

	if (ms != 0 && gmtime_r(&seconds, &tm) != NULL &&
	    strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &tm) > 0)
		buf_printf(line, "%s.%03uZ", text, (unsigned)(ms % 1000));
	else
		buf_append_str(line, "(time not known)");
}

static void put_use(struct buf *line, const struct unsent_use *use)
{
	for (uint32_t i = 0; i < use->command.len && i < NAME_SHOWN_MAX; i++) {
		const uint8_t c = use->command.ptr[i];

		buf_printf(line, "%c", c > ' ' && c <= '~' ? c : '?');
	}
	if (use->key.ptr != NULL) {
		buf_append_str(line, " ");
		json_quote(line, (const char *)use->key.ptr,
			   use->key.len < NAME_SHOWN_MAX ? use->key.len : NAME_SHOWN_MAX);
		buf_append_str(line, use->key.len > NAME_SHOWN_MAX ? "..." : "");
	}
	if (use->db != 0)
		buf_printf(line, " in db %" PRIu64, use->db);
}

void unsent_transaction_print(const struct unsent_transaction *t, const char *remark)
{
	struct buf line = { 0 };
	size_t distinct = 0;

	put_time(&line, t->time_ms);
	for (const struct unsent_use *use = t->use; use < t->use + t->uses; use++) {
		if (use > t->use && use->db == use[-1].db && word_equals(use->key, use[-1].key) &&
		    word_equals(use->command, use[-1].command))
			continue;
		if (++distinct > USES_SHOWN_MAX)
			continue;
		buf_append_str(&line, distinct == 1 ? "  " : ", ");
		put_use(&line, use);
	}
	if (distinct > USES_SHOWN_MAX)
		buf_printf(&line, " and %zu more", distinct - USES_SHOWN_MAX);
	if (remark != NULL)
		buf_printf(&line, ": %s", remark);
	printf("  %.*s\n", (int)line.len, line.data);
	buf_free(&line);
}
