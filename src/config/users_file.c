/*
 * After its first line, the file has records. Each is a section (crdt/wire.h) and its CRC-32C:
 *
 *   configured users | digests for `applied` (both byte strings) | notices, each a section
 *
 * The first record has everything. Each change appends one without configured users, until the
 * file has doubled. An incomplete last record was never acknowledged, and is ignored.
 */
#include "config-local.h"

#include <errno.h>
#include <stdio.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/saved_users.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/supervisor/state_file.h"

#define FIRST_LINE "bulkhead-users 1\n"
#define DAMAGED "it is corrupt or from a newer version"

static struct state_file restored = STATE_FILE_LOGGED(restored, USERS_RESTORED_NAME);
static bool has_merged_restored; /* that file stays until its users are saved */

static void on_saved(void *arg, int err)
{
	static bool is_failing;

	(void)arg;
	if (err != 0 && !is_failing)
		log_warn("cannot update " USERS_FILE_NAME
			 ": %s; until a retry succeeds, a restart has to "
			 "get the latest changes of users from a peer",
			 strerror(-err));
	is_failing = err != 0;
	if (err == 0 && has_merged_restored) {
		has_merged_restored = false;
		state_file_save(&restored, "", 0);
	}
}

static struct state_file file = { .name = USERS_FILE_NAME,
				  .what = "writing " USERS_FILE_NAME,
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

_Noreturn void users_file_refuse(const char *reason)
{
	fatal(EX_CONFIG,
	      "cannot restore the users from " USERS_FILE_NAME
	      " in the data directory: %s; remove the "
	      "file and set replicate-users = yes, to start with the configured users and to get "
	      "the others from the peers",
	      reason);
}

/* Appends the notices of all records to `notices`. Returns false if the text is damaged. */
static bool decode(struct slice text, struct users_history *history, struct buf *notices)
{
	const struct slice first_line = { (const uint8_t *)FIRST_LINE, strlen(FIRST_LINE) };
	struct wire in = wire_of(text);

	if (!slice_equals(wire_take(&in, first_line.len), first_line))
		return false;
	while (in.left > 0) {
		const struct slice record = wire_section(&in);
		const bool is_intact = wire_u64(&in) == crc32c(0, record.ptr, record.len);
		struct wire fields = wire_of(record);
		const struct slice configured = wire_bytes(&fields), applied = wire_bytes(&fields);
		const struct slice rest = wire_take(&fields, fields.left);

		if (record.len == 0 || (!is_intact && in.left == 0)) {
			log_warn(USERS_FILE_NAME ": ignoring an incomplete last change");
			break;
		}
		if (!is_intact || fields.is_bad)
			return false;
		buf_append(&history->configured, configured.ptr, configured.len);
		buf_append(&history->applied, applied.ptr, applied.len);
		buf_append(notices, rest.ptr, rest.len);
	}
	return history->configured.len > 0;
}

/* Stores the users of a file's text: all, or with `newer` only those with a higher version, which
 * it appends there. Returns false if the text is damaged. */
static bool store(struct slice text, struct users_history *history, struct buf *newer)
{
	struct buf notices = { 0 };
	struct definition_notice n;
	const bool is_good = decode(text, history, &notices);
	struct wire in = wire_of(slice_of_buf(&notices));

	while (is_good && definition_batch_next(&in, &n)) {
		if (!newer)
			registers_store(DEFINITION_USER, &n);
		else if (registers_accept(DEFINITION_USER, &n))
			definition_put_section(newer, registers_store(DEFINITION_USER, &n));
	}
	buf_free(&notices);
	return is_good && !in.is_bad;
}

bool users_file_exists(void)
{
	return access(USERS_FILE_NAME, F_OK) == 0;
}

bool users_file_read(struct users_history *history)
{
	struct buf text = { 0 };
	const int err = io_read_file(USERS_FILE_NAME, USERS_FILE_BYTES_MAX, &text);

	if (err == -ENOENT)
		return false;
	if (err != 0 || !store(slice_of_buf(&text), history, NULL))
		users_file_refuse(err != 0 ? strerror(-err) : DAMAGED);
	buf_free(&text);
	return true;
}

bool users_file_merge_restored(struct buf *notices)
{
	struct users_history unused = { 0 };
	struct buf text = { 0 };
	const int err = io_read_file(USERS_RESTORED_NAME, USERS_FILE_BYTES_MAX, &text);
	bool is_good = err == 0;

	if (err == -ENOENT)
		return false;
	for (struct wire in = wire_of(slice_of_buf(&text)); is_good && in.left > 0;)
		is_good = store(wire_bytes(&in), &unused, notices);
	if (!is_good)
		fatal(EX_CONFIG,
		      "cannot take the archive's users from " USERS_RESTORED_NAME
		      " in the data directory: %s; remove the file to start without them",
		      err != 0 ? strerror(-err) : DAMAGED);
	has_merged_restored = notices->len > 0;
	if (!has_merged_restored)
		(void)unlink(USERS_RESTORED_NAME);
	buf_free(&unused.configured);
	buf_free(&unused.applied);
	buf_free(&text);
	return true;
}

void users_file_retire(void)
{
	if (rename(USERS_RESTORED_NAME, USERS_RESTORED_NAME ".old") == 0)
		log_warn("the archive's users and passwords do not apply, because this node is no "
			 "member with replicate-users");
	if (rename(USERS_FILE_NAME, USERS_FILE_NAME ".old") == 0)
		log_warn("replicate-users is off: only the configured users and passwords apply; "
			 "the replicated ones were moved to " USERS_FILE_NAME ".old");
}
