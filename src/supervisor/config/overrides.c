/*
 * The file exists only while the running configuration differs from the files. It holds the two
 * older sides of the merge (config_merge.h): the overridden settings, and all users.
 *
 *   bulkhead-overrides 1
 *   base maxmemory auto
 *   base user default on nopass ...
 *   running maxmemory 1000000
 *   running user default on nopass ...
 *   end
 */
#include "config/overrides.h"

#include <errno.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/lines.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/acl.h"

#include "config/config_merge.h"
#include "config/options.h"
#include "config/users.h"
#include "disk/state_file.h"
#include "process/ulimits.h"
#include "systemd/fdstore.h"

#define FILE_NAME "bulkhead.overrides"
#define FIRST_LINE "bulkhead-overrides 1"
#define LAST_LINE "end\n"

enum { FILE_BYTES_MAX = 2 * (ACL_TEXT_MAX + SETTINGS_FILE_MAX) };

struct side {
	struct settings settings;
	struct buf user_lines, users;
};

static void wipe_and_free(struct buf *text)
{
	if (text->len > 0)
		explicit_bzero(text->data, text->len);
	buf_free(text);
}

/* Appends the name of everything that was changed at run time, each after a space. */
static void list_changes(const struct supervisor *sup, struct buf *names)
{
	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		if (config_is_overridden(&sup->given_settings, &sup->settings, id))
			buf_printf(names, " %s", settings_name(id));
	}
	if (!users_are_equal(&sup->given_users, &sup->users))
		buf_append_str(names, " users");
}

static void log_changes(const struct supervisor *sup, const char *event)
{
	struct buf names = { 0 };

	list_changes(sup, &names);
	if (names.len > 0)
		log_warn("%s run-time changes not saved by CONFIG REWRITE or ACL SAVE:%.*s", event,
			 (int)names.len, names.data);
	buf_free(&names);
}

/* ---- writing -------------------------------------------------------------------------------- */

static void encode_side(const struct supervisor *sup, const char *label, const struct settings *s,
			const struct buf *users, struct buf *out)
{
	char scratch[SETTINGS_VALUE_MAX];
	struct text_line line;

	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		if (config_is_overridden(&sup->given_settings, &sup->settings, id))
			buf_printf(out, "%s %s %s\n", label, settings_name(id),
				   config_value(s, id, scratch));
	}
	explicit_bzero(scratch, sizeof(scratch));
	for (const char *at = users->data; lines_next(&at, users->data + users->len, &line);)
		buf_printf(out, "%s %.*s\n", label, (int)line.len, line.start);
}

static bool has_text(const struct buf *text)
{
	struct buf old = { 0 };
	bool is_same = io_read_file(FILE_NAME, FILE_BYTES_MAX, &old) == 0 && old.len == text->len &&
		       memcmp(old.data, text->data, old.len) == 0;

	wipe_and_free(&old);
	return is_same;
}

static void on_saved(void *arg, int err)
{
	static bool is_failing;
	const struct supervisor *sup = arg;

	if (err != 0 && !is_failing)
		log_warn("cannot update %s/" FILE_NAME
			 ": %s; until a retry succeeds, a crash loses "
			 "the latest run-time changes of settings, passwords and users",
			 sup->dir, strerror(-err));
	else if (err == 0 && is_failing)
		log_info("%s/" FILE_NAME " is up to date again", sup->dir);
	is_failing = err != 0;
}

static struct state_file file = { .name = FILE_NAME,
				  .what = "writing " FILE_NAME,
				  .on_saved = on_saved };

static int remove_file(const struct supervisor *sup)
{
	if (unlink(FILE_NAME) != 0)
		return errno == ENOENT ? 0 : -errno;
	return fsync(sup->dir_fd) == 0 ? 0 : -errno;
}

void overrides_save(struct supervisor *sup)
{
	/* Clients wait for this start, and the predecessor has synced the file. */
	const bool is_upgrade = fdstore_is_from_upgrade() && !file.arg;
	struct buf names = { 0 }, text = { 0 };

	if (sup->is_dir_read_only)
		return;
	file.arg = sup;
	list_changes(sup, &names);
	if (names.len > 0) {
		buf_append_str(&text, FIRST_LINE "\n");
		encode_side(sup, "base", &sup->given_settings, &sup->given_users, &text);
		encode_side(sup, "running", &sup->settings, &sup->users, &text);
		buf_append_str(&text, LAST_LINE);
	}
	if (!is_upgrade || text.len == 0 || !has_text(&text))
		state_file_save(&file, text.data, text.len);
	wipe_and_free(&text);
	buf_free(&names);
}

void overrides_retry(void)
{
	state_file_retry(&file);
}

void overrides_discard(struct supervisor *sup)
{
	int err = sup->is_dir_read_only ? 0 : remove_file(sup);

	if (err != 0) {
		log_warn("cannot remove %s/" FILE_NAME ": %s; the next start will apply it",
			 sup->dir, strerror(-err));
		return;
	}
	log_changes(sup, "discarding");
	if (users_require_auth(&sup->users) && !users_require_auth(&sup->given_users))
		log_warn("authentication was enabled at run time only: set requirepass in the "
			 "configuration, or the next start accepts clients without a password");
}

/* ---- reading -------------------------------------------------------------------------------- */

static bool decode_line(char *line, struct side *base, struct side *running)
{
	const char *label = strsep(&line, " ");
	const char *name = strsep(&line, " ");
	struct side *side = strcmp(label, "base") == 0 ? base : running;
	char reason[SETTINGS_REASON_MAX];

	if (!line || (side == running && strcmp(label, "running") != 0))
		return false;
	if (strcmp(name, "user") != 0)
		return settings_set(&side->settings, name, line, reason);
	buf_printf(&side->user_lines, "user %s\n", line);
	return true;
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

static bool decode(char *text, struct side *base, struct side *running)
{
	if (strcmp(strsep(&text, "\n"), FIRST_LINE) != 0)
		return false;
	while (text && strcmp(text, LAST_LINE) != 0) {
		if (!decode_line(strsep(&text, "\n"), base, running))
			return false;
	}
	return text && decode_users(base) && decode_users(running);
}

static _Noreturn void refuse_start(const struct supervisor *sup, const char *reason)
{
	fatal(EX_CONFIG,
	      "cannot restore run-time settings from %s/" FILE_NAME ": %s; remove the file to "
	      "start without the settings, passwords and users in it",
	      sup->dir, reason);
}

static void apply(struct supervisor *sup, const struct side *base, const struct side *running)
{
	const struct config_merge merge = {
		.base = { &base->settings, &base->users },
		.running = { &running->settings, &running->users },
		.files = { &sup->given_settings, &sup->given_users },
	};
	char reason[SETTINGS_REASON_MAX];
	struct buf warnings = { 0 };
	const char *error =
		config_merge(&merge, CONFIG_KEEP_ALL, &sup->settings, &sup->users, &warnings);

	if (!error && settings_check(&sup->given_settings, &sup->settings, reason) >= 0) {
		log_warn("run-time settings conflict with the edited configuration (%s); restoring "
			 "only passwords and users",
			 reason);
		buf_clear(&warnings);
		error = config_merge(&merge, CONFIG_KEEP_PASSWORDS, &sup->settings, &sup->users,
				     &warnings);
	}
	if (error)
		refuse_start(sup, error);
	ulimits_lower_maxclients(&sup->settings);
	options_log_warnings(&warnings);
	buf_free(&warnings);
}

static void side_fini(struct side *side)
{
	settings_wipe(&side->settings);
	buf_free(&side->user_lines);
	buf_free(&side->users);
}

void overrides_restore(struct supervisor *sup)
{
	struct side base = { 0 }, running = { 0 };
	struct buf text = { 0 };
	int err = io_read_file(FILE_NAME, FILE_BYTES_MAX, &text);

	if (err == -ENOENT)
		return;
	if (err != 0)
		refuse_start(sup, strerror(-err));
	base.settings = running.settings = sup->given_settings;
	buf_append(&text, "", 1);
	if (!decode(text.data, &base, &running))
		refuse_start(sup, "it is corrupt or from a newer version");
	apply(sup, &base, &running);
	log_changes(sup,
		    fdstore_is_from_upgrade() ? "upgrade: kept" : "unclean shutdown: restored");
	settings_apply_log_level(&sup->settings);
	wipe_and_free(&text);
	side_fini(&base);
	side_fini(&running);
}
