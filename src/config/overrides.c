/*
 * DIR/bulkhead.overrides keeps run-time changes across a crash of the supervisor (ADR 31). It
 * exists only while the running configuration differs from the files, and holds the two older
 * inputs of the resolver (resolve.c): the overridden settings, and all users.
 *
 *   bulkhead-overrides 1
 *   base user default on nopass ...
 *   end
 *   base maxmemory auto
 *   running maxmemory 2000000
 *   running user bob deleted
 *   end 1c291ca3
 *
 * The first part has the users of the base, and records follow it. A record has all overridden
 * settings, the users that have changed, and its CRC-32C. With many users, each change appends one,
 * until the file has doubled. An incomplete last record was never acknowledged, and is ignored.
 * The file of an earlier release may have no record, and everything in its first part.
 *
 * A secret that has been replaced is needed only to notice an edit, so the file has its SHA-256,
 * in a line that the next one overrides:
 *
 *   running requirepass replaced-sha256:5e884898...
 *   running requirepass the-new-one
 */
#include "config-local.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/acl.h"
#include "bulkhead/supervisor/fdstore.h"
#include "bulkhead/supervisor/state_file.h"
#include "bulkhead/supervisor/ulimits.h"

#define FILE_NAME "bulkhead.overrides"
#define FIRST_LINE "bulkhead-overrides 1"
#define LAST_LINE "end\n"
#define REPLACED "replaced-sha256:"
#define RECORD_END "end %08" PRIx32 "\n"

enum { FILE_BYTES_MAX = 6 * (ACL_TEXT_MAX + SETTINGS_FILE_MAX) };
enum { APPEND_FROM_BYTES = 4 << 10, RECORD_END_BYTES = sizeof("end 01234567\n") - 1 };

struct side {
	struct settings settings;
	struct buf user_lines, users;
	struct buf patch_lines; /* of the records, in their order */
};

static void list_changes(const struct node *node, struct buf *names)
{
	const struct config_view base = { &node->given_settings, &node->given_users };
	const struct config_view running = { &node->settings, &node->users };

	config_list_changes(&base, &running, names);
}

static void log_changes(const struct node *node, const char *event)
{
	struct buf names = { 0 };

	list_changes(node, &names);
	if (names.len > 0)
		log_warn("%s run-time changes not saved by CONFIG REWRITE or ACL SAVE:%.*s", event,
			 (int)names.len, names.data);
	buf_free(&names);
}

struct replaced {
	char text[sizeof(REPLACED) + 2 * HASH_SHA256_SIZE];
};

static struct replaced replaced_of(const struct settings *s, enum settings_id id)
{
	struct replaced replaced = { REPLACED };
	char value[SETTINGS_VALUE_MAX];
	uint8_t hash[HASH_SHA256_SIZE];

	hash_sha256(value, settings_get(s, id, value), hash);
	acl_write_hash(hash, replaced.text + strlen(REPLACED));
	explicit_bzero(value, sizeof(value));
	return replaced;
}

/* ---- writing -------------------------------------------------------------------------------- */

static void encode_users(const char *label, const struct buf *users, struct buf *out)
{
	struct users_entry user;

	for (size_t at = 0, begin = 0; users_text_next(users, &at, &user); begin = at) {
		buf_append_str(out, label);
		buf_append(out, users->data + begin, at - begin);
	}
}

static void encode_record(const struct node *node, const struct buf *patch, struct buf *out)
{
	const struct settings *base = &node->given_settings;
	const size_t begin = out->len;
	char scratch[SETTINGS_VALUE_MAX];

	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		const char *name = settings_name(id);

		if (!config_is_overridden(base, &node->settings, id))
			continue;
		if ((settings_flags(id) & SETTING_SENSITIVE) && settings_get(base, id, scratch) > 0)
			buf_printf(out, "running %s %s\n", name, replaced_of(base, id).text);
		else
			buf_printf(out, "base %s %s\n", name, config_value(base, id, scratch));
		buf_printf(out, "running %s %s\n", name,
			   config_value(&node->settings, id, scratch));
	}
	explicit_bzero(scratch, sizeof(scratch));
	encode_users("running ", patch, out);
	buf_printf(out, RECORD_END, crc32c(0, out->data + begin, out->len - begin));
}

static void encode(const struct node *node, struct buf *out)
{
	struct buf patch = { 0 };

	buf_append_str(out, FIRST_LINE "\n");
	encode_users("base ", &node->given_users, out);
	buf_append_str(out, LAST_LINE);
	users_text_diff(&node->given_users, &node->users, &patch);
	encode_record(node, &patch, out);
	buf_free(&patch);
}

static bool has_text(const struct buf *text)
{
	struct buf old = { 0 };
	bool is_same = io_read_file(FILE_NAME, FILE_BYTES_MAX, &old) == 0 && old.len == text->len &&
		       memcmp(old.data, text->data, old.len) == 0;

	buf_wipe(&old);
	return is_same;
}

static const char *data_dir; /* NULL before the first write */
static int failure;          /* of the last write */

const char *overrides_failure(void)
{
	return failure != 0 ? strerror(-failure) : NULL;
}

void overrides_check_health(const struct node *node, struct health *h)
{
	(void)node;
	if (failure != 0)
		health_add(h, HEALTH_OVERRIDES_UNSAVED, strerror(-failure),
			   OVERRIDES_UNSAVED "; " OVERRIDES_ADVICE);
}

static void on_saved(void *arg, int err)
{
	const bool is_failing = failure != 0;

	(void)arg;
	if (err != 0 && !is_failing)
		log_warn("cannot update %s/" FILE_NAME
			 ": %s; until a retry succeeds, a crash loses "
			 "the latest run-time changes of settings, passwords and users",
			 data_dir, strerror(-err));
	else if (err == 0 && is_failing)
		log_info("%s/" FILE_NAME " is up to date again", data_dir);
	failure = err;
}

static struct state_file file = { .name = FILE_NAME,
				  .what = "writing " FILE_NAME,
				  .on_saved = on_saved };

static struct state_file password_file = STATE_FILE_LOGGED(password_file, PASSWORD_RECORD_NAME);
static bool has_password_file;

static size_t replaced_bytes; /* its length when it was last replaced */

static int remove_file(const struct node *node)
{
	if (unlink(FILE_NAME) != 0)
		return errno == ENOENT ? 0 : -errno;
	return fsync(node->dir_fd) == 0 ? 0 : -errno;
}

static bool has_changes(const struct node *node)
{
	struct buf names = { 0 };

	list_changes(node, &names);
	const bool has_any = names.len > 0;

	buf_free(&names);
	return has_any;
}

static void save_password_record(const char *record)
{
	if (record[0] || has_password_file)
		state_file_save(&password_file, record, strlen(record));
	has_password_file = record[0] != '\0';
}

void overrides_save(const struct node *node)
{
	/* Clients wait for this start, and the predecessor has synced the file. */
	const bool is_upgrade = fdstore_is_from_upgrade() && !data_dir;
	struct buf text = { 0 };

	if (node->is_dir_read_only)
		return;
	data_dir = node->dir;
	save_password_record(node->given_settings.password_record);
	if (has_changes(node))
		encode(node, &text);
	replaced_bytes = text.len;
	if (!is_upgrade || text.len == 0 || !has_text(&text))
		state_file_take(&file, &text);
	buf_wipe(&text);
}

void overrides_save_change(const struct node *node, const struct buf *patch)
{
	const size_t saved = state_file_saved_bytes(&file);
	struct buf record = { 0 };

	if (saved > 0 && replaced_bytes >= APPEND_FROM_BYTES && has_changes(node))
		encode_record(node, patch, &record);
	if (record.len > 0 && saved + record.len <= 2 * replaced_bytes)
		state_file_append(&file, record.data, record.len);
	else
		overrides_save(node);
	buf_wipe(&record);
}

void overrides_discard(const struct node *node)
{
	int err = node->is_dir_read_only ? 0 : remove_file(node);

	if (err != 0) {
		log_warn("cannot remove %s/" FILE_NAME ": %s; the next start will apply it",
			 node->dir, strerror(-err));
		return;
	}
	log_changes(node, "discarding");
	if (!config_replicates_users(&node->settings) && users_require_auth(&node->users) &&
	    !users_require_auth(&node->given_users))
		log_warn("authentication was enabled at run time only: set requirepass in the "
			 "configuration, or the next start accepts clients without a password");
}

/* ---- reading -------------------------------------------------------------------------------- */

/* The base begins with the configured values. If the replaced secret was another one, the base gets
 * its hash, which differs from the configured and the running value as the secret did. */
static bool decode_setting(const char *name, const char *value, struct side *side,
			   struct side *base)
{
	const int id = settings_find(name, strlen(name));
	char reason[SETTINGS_REASON_MAX];

	if (id >= 0 && (settings_flags(id) & SETTING_SENSITIVE) &&
	    strncmp(value, REPLACED, strlen(REPLACED)) == 0 &&
	    strcmp(value, replaced_of(&base->settings, id).text) != 0 &&
	    !settings_set(&base->settings, name, value, reason))
		return false;
	return settings_set(&side->settings, name, value, reason);
}

static bool decode_line(char *line, bool is_of_record, struct side *base, struct side *running)
{
	const char *label = strsep(&line, " ");
	const char *name = strsep(&line, " ");
	struct side *side = strcmp(label, "base") == 0 ? base : running;

	if (!line || (side == running && strcmp(label, "running") != 0))
		return false;
	if (strcmp(name, "user") != 0)
		return decode_setting(name, line, side, base);
	buf_printf(is_of_record ? &side->patch_lines : &side->user_lines, "user %s\n", line);
	return !is_of_record || (side == running && strchr(line, ' '));
}

static bool decode_users(struct side *side)
{
	struct buf errors = { 0 };
	bool is_good;

	side->settings.aclfile[0] = '\0'; /* or users_load() would read that file */
	is_good = side->user_lines.len > 0 &&
		  users_load(&side->settings, FILE_NAME, &side->user_lines, NULL, &side->users,
			     &errors);
	buf_free(&errors);
	return is_good;
}

/* Turns the users into lines again, with the changes. Those have yet to be parsed. */
static void apply_patch_lines(struct side *side)
{
	const struct buf *lines = &side->patch_lines;
	struct users_entry user;

	for (size_t at = 0, begin = 0; users_text_next(lines, &at, &user); begin = at)
		users_text_apply(&side->users, &(struct buf){ lines->data + begin, at - begin, 0 });
	users_copy(&side->user_lines, &side->users);
	buf_clear(&side->users);
}

/* Returns the length of the record at `text`, or 0 if it has no end. */
static size_t record_bytes(const char *text, size_t len)
{
	const char *end = memmem(text - 1, len + 1, "\nend ", 5); /* a line's end precedes it */
	const size_t bytes = end ? (size_t)(end + 1 - text) + RECORD_END_BYTES : 0;

	return bytes <= len ? bytes : 0;
}

static bool is_intact(const char *record, size_t len)
{
	char end[RECORD_END_BYTES + 1];

	snprintf(end, sizeof(end), RECORD_END, crc32c(0, record, len - RECORD_END_BYTES));
	return memcmp(record + len - RECORD_END_BYTES, end, RECORD_END_BYTES) == 0;
}

/* The lines from `text` up to `end`, where a line begins. */
static bool decode_lines(char *text, const char *end, bool is_record, const struct settings *given,
			 struct side *base, struct side *running)
{
	base->settings = running->settings = *given;
	while (text < end) {
		char *newline = memchr(text, '\n', (size_t)(end - text));

		*newline = '\0';
		const bool is_good = strlen(text) == (size_t)(newline - text) &&
				     decode_line(text, is_record, base, running);

		*newline = '\n';
		if (!is_good)
			return false;
		text = newline + 1;
	}
	return true;
}

static bool decode(const struct buf *text, const struct settings *given, struct side *base,
		   struct side *running)
{
	const size_t head = strlen(FIRST_LINE "\n");
	bool has_records = false;
	char *at = text->len > head ? memmem(text->data, text->len, "\n" LAST_LINE, 5) : NULL;

	if (!at || memcmp(text->data, FIRST_LINE "\n", head) != 0 ||
	    !decode_lines(text->data + head, at + 1, false, given, base, running))
		return false;
	at += strlen("\n" LAST_LINE);
	for (size_t left = text->len - (size_t)(at - text->data), len; left > 0;
	     at += len, left -= len) {
		len = record_bytes(at, left);
		if (len == 0 || (len == left && !is_intact(at, len))) {
			log_warn(FILE_NAME ": ignoring an incomplete last change");
			break;
		}
		if (!is_intact(at, len) ||
		    !decode_lines(at, at + len - RECORD_END_BYTES, true, given, base, running))
			return false;
		has_records = true;
	}
	if (!decode_users(base))
		return false;
	if (has_records) {
		users_copy(&running->users, &base->users);
		apply_patch_lines(running);
	}
	return decode_users(running);
}

static _Noreturn void refuse_start(const struct node *node, const char *reason)
{
	fatal(EX_CONFIG,
	      "cannot restore run-time settings from %s/" FILE_NAME ": %s; remove the file to "
	      "start without the settings, passwords and users in it",
	      node->dir, reason);
}

static void apply(struct node *node, const struct side *base, const struct side *running)
{
	struct config_inputs in = {
		.event = CONFIG_START,
		.base = { &base->settings, &base->users },
		.running = { &running->settings, &running->users },
		.files = { &node->given_settings, &node->given_users },
	};
	struct config_outcome out;

	/* The cluster's record has the users, and replicated_users_open() resolves them. */
	if (config_replicates_users(&node->settings) && users_file_exists())
		in.base.users = in.running.users = in.files.users;
	const bool is_resolved = config_resolve(&in, &out);

	options_log_lines(LOG_LEVEL_WARN, &out.warnings);
	if (!is_resolved)
		fatal(EX_CONFIG, "cannot apply %s/" FILE_NAME ": %s", node->dir, out.error);
	node->settings = out.settings;
	ulimits_lower_maxclients(&node->settings);
	users_copy(&node->users, in.running.users);
	users_text_apply(&node->users, &out.patch);
	config_outcome_fini(&out);
}

static void side_fini(struct side *side)
{
	settings_wipe(&side->settings);
	buf_free(&side->user_lines);
	buf_free(&side->users);
	buf_free(&side->patch_lines);
}

void overrides_restore(struct node *node)
{
	struct side base = { 0 }, running = { 0 };
	struct buf text = { 0 };
	int err = io_read_file(FILE_NAME, FILE_BYTES_MAX, &text);

	has_password_file = access(PASSWORD_RECORD_NAME, F_OK) == 0;
	if (err == -ENOENT)
		return;
	if (err != 0)
		refuse_start(node, strerror(-err));
	if (!decode(&text, &node->given_settings, &base, &running))
		refuse_start(node, "it is corrupt or from a newer version");
	apply(node, &base, &running);
	log_changes(node,
		    fdstore_is_from_upgrade() ? "upgrade: kept" : "unclean shutdown: restored");
	settings_apply_log_level(&node->settings);
	buf_wipe(&text);
	side_fini(&base);
	side_fini(&running);
}
