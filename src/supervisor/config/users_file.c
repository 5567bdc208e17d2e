/*
 * After its first line, the file has records. Each is a section (crdt/wire.h) and its CRC-32C:
 *
 *   configured users | digests for `applied` (both byte strings) | notices, each a section
 *
 * The first record has everything. Each change appends one without configured users, until the
 * file has doubled. An incomplete last record was never acknowledged, and is ignored.
 */
#include "config/users_file.h"

#include <errno.h>
#include <stdio.h>
#include <sysexits.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"

#include "cluster/registers.h"
#include "disk/state_file.h"

#define FILE_NAME "bulkhead.users"
#define FIRST_LINE "bulkhead-users 1\n"

enum { FILE_BYTES_MAX = 256 << 20 };

static void on_saved(void *arg, int err)
{
	static bool is_failing;

	(void)arg;
	if (err != 0 && !is_failing)
		log_warn("cannot update " FILE_NAME
			 ": %s; until a retry succeeds, a restart has to "
			 "get the latest changes of users from a peer",
			 strerror(-err));
	is_failing = err != 0;
}

static struct state_file file = { .name = FILE_NAME,
				  .what = "writing " FILE_NAME,
				  .on_saved = on_saved };
static size_t replaced_bytes;

static void put_record(struct slice configured, const struct buf *applied,
		       const struct buf *notices, struct buf *out)
{
	const size_t begin = wire_begin_section(out);

	wire_put_bytes(out, configured);
	wire_put_bytes(out, slice_of_buf(applied));
	buf_append(out, notices->data, notices->len);
	wire_end_section(out, begin);
	wire_put_u64(out, crc32c(0, out->data + begin, out->len - begin));
}

void users_file_replace(const struct users_history *history)
{
	const struct definition_notice *n;
	struct buf notices = { 0 }, text = { 0 };

	for (size_t i = 0; (n = registers_at(DEFINITION_USER, i)); i++)
		definition_put_section(&notices, n);
	buf_append_str(&text, FIRST_LINE);
	put_record(slice_of_buf(&history->configured), &history->applied, &notices, &text);
	replaced_bytes = text.len;
	state_file_take(&file, &text);
	buf_free(&notices);
}

void users_file_append(const struct users_history *history, const struct buf *applied,
		       const struct buf *notices)
{
	const size_t saved = state_file_saved_bytes(&file);
	struct buf record = { 0 };

	put_record((struct slice){ 0 }, applied, notices, &record);
	if (saved > 0 && saved + record.len <= 2 * replaced_bytes)
		state_file_append(&file, record.data, record.len);
	else
		users_file_replace(history);
	buf_free(&record);
}

void users_file_retry(void)
{
	state_file_retry(&file);
}

_Noreturn void users_file_refuse(const char *reason)
{
	fatal(EX_CONFIG,
	      "cannot restore the users from " FILE_NAME " in the data directory: %s; remove the "
	      "file to start with the configured users, and to get the others from the peers",
	      reason);
}

static bool take_record(struct slice record, struct users_history *history)
{
	struct wire in = wire_of(record);
	const struct slice configured = wire_bytes(&in), applied = wire_bytes(&in);
	struct definition_notice n;

	buf_append(&history->configured, configured.ptr, configured.len);
	buf_append(&history->applied, applied.ptr, applied.len);
	while (definition_batch_next(&in, &n))
		registers_store(DEFINITION_USER, &n);
	return !in.is_bad;
}

bool users_file_read(struct users_history *history)
{
	const struct slice first_line = { (const uint8_t *)FIRST_LINE, strlen(FIRST_LINE) };
	struct buf text = { 0 };
	const int err = io_read_file(FILE_NAME, FILE_BYTES_MAX, &text);
	struct wire in = wire_of(slice_of_buf(&text));

	if (err == -ENOENT)
		return false;
	if (err != 0)
		users_file_refuse(strerror(-err));
	bool is_good = slice_equals(wire_take(&in, first_line.len), first_line);

	while (is_good && in.left > 0) {
		const struct slice record = wire_section(&in);
		const bool is_intact = wire_u64(&in) == crc32c(0, record.ptr, record.len);

		if (record.len == 0 || (!is_intact && in.left == 0)) {
			log_warn(FILE_NAME ": ignoring an incomplete last change");
			break;
		}
		is_good = is_intact && take_record(record, history);
	}
	if (!is_good || history->configured.len == 0)
		users_file_refuse("it is corrupt or from a newer version");
	buf_free(&text);
	return true;
}

void users_file_retire(void)
{
	if (rename(FILE_NAME, FILE_NAME ".old") == 0)
		log_warn("replicate-users is off: only the configured users and passwords apply; "
			 "the replicated ones were moved to " FILE_NAME ".old");
}
