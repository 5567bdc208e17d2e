/*
 * Each user is a register (cluster/registers.h) whose body is its rules. Versions have two ranges:
 *
 *   ORIGIN - time   a user as configured when a node first replicates. The oldest wins, so the
 *                   files of a node that joins replace nothing in the cluster.
 *   ORIGIN + time   a change, by a command or an edit of the files. The newest wins.
 *
 * Invariant: between two changes (settings_sync.c), sup->users has exactly the present registers.
 */
#include "config/replicated_users.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/log.h"
#include "bulkhead/command/acl.h"
#include "bulkhead/ipc/users.h"

#include "cluster/registers.h"
#include "config/options.h"
#include "config/password.h"
#include "config/users_file.h"
#include "config/users_merge.h"
#include "config/users_text.h"

#define ORIGIN (1ull << 48)

enum { APPLIED_BYTES_MAX = ACL_USERS_MAX * sizeof(uint64_t) };

static const struct arg default_name = { (const uint8_t *)"default", 7 };
static struct users_history history;

bool replicated_users_are_on(const struct settings *s)
{
	return s->replicate_users && cluster_mode(s).is_member;
}

static struct slice slice_of_arg(struct arg a)
{
	return (struct slice){ a.ptr, a.len };
}

static bool is_default(const struct arg *name)
{
	return acl_compare(name, &default_name) == 0;
}

static bool is_deletion(const struct users_entry *user)
{
	return users_is_deletion(user->rules.ptr, user->rules.len);
}

static uint64_t digest_of(const struct users_entry *user)
{
	uint64_t hash[2];

	hash_xxh3_pair(user->name.ptr, user->name.len, user->rules.ptr, user->rules.len, hash);
	return hash[0];
}

/* ---- recording changes ---- */

/* The removal of a configured user is never forgotten, or the files of a new node would undo it. */
static const struct definition_notice *write_register(const struct users_entry *user)
{
	const struct slice name = slice_of_arg(user->name);
	const uint64_t version = ORIGIN + clock_real_ms();

	if (is_deletion(user))
		return registers_remove(DEFINITION_USER, name, version,
					users_text_find(&history.configured, &user->name).is_there);
	return registers_write(DEFINITION_USER, name, version, slice_of_arg(user->rules));
}

static void save(struct supervisor *sup, const struct buf *applied, const struct buf *notices)
{
	const bool has_new_files = !users_are_equal(&history.configured, &sup->given_users);

	buf_append(&history.applied, applied->data, applied->len);
	if (history.applied.len > APPLIED_BYTES_MAX)
		buf_consume(&history.applied, history.applied.len - APPLIED_BYTES_MAX);
	if (has_new_files) {
		users_copy(&history.configured, &sup->given_users);
		buf_clear(&history.applied);
	}
	if (has_new_files && !sup->is_dir_read_only)
		users_file_replace(&history);
	else if (notices->len > 0 && !sup->is_dir_read_only)
		users_file_append(&history, applied, notices);
}

void replicated_users_commit(struct supervisor *sup, const struct buf *patch,
			     const struct buf *accepted)
{
	struct wire in = wire_of(slice_of_buf(accepted));
	struct buf applied = { 0 }, notices = { 0 };
	struct definition_notice n;
	struct users_entry user;

	if (!replicated_users_are_on(&sup->settings))
		return;
	while (definition_batch_next(&in, &n))
		definition_put_section(&notices, registers_store(DEFINITION_USER, &n));
	for (size_t at = 0; users_text_next(patch, &at, &user);) {
		wire_put_u64(&applied, digest_of(&user));
		if (accepted->len == 0)
			definition_put_section(&notices, write_register(&user));
	}
	registers_send(sup);
	save(sup, &applied, &notices);
	buf_free(&applied);
	buf_free(&notices);
}

/* ---- changes of peers ---- */

/* Returns NULL, or why the user cannot have that state. */
static const char *edit_by_notice(struct users_edit *edit, const struct definition_notice *n)
{
	const struct arg name = { n->name.ptr, (uint32_t)n->name.len };

	if (n->state.is_present)
		return users_edit_replace(edit, &name,
					  &(struct arg){ n->body.ptr, (uint32_t)n->body.len });
	if (is_default(&name))
		return "the user default cannot be removed";
	(void)users_edit_delete(edit, &name);
	return NULL;
}

void replicated_users_merge(struct slice notices, struct users_edit *edit, struct buf *accepted)
{
	enum { WARN_EVERY_MS = 60000 }; /* gossip repeats a refused user every second */
	static uint64_t warn_at_ms;
	struct wire in = wire_of(notices);
	struct slice last = { notices.ptr, 0 };
	struct definition_notice n;

	/* In the order of names, no notice can undo an earlier one of the batch. */
	while (definition_batch_next(&in, &n) && definition_name_compare(last, n.name) < 0) {
		last = n.name;
		if (!registers_accept(DEFINITION_USER, &n))
			continue;
		const char *why = edit_by_notice(edit, &n);

		if (!why) {
			definition_put_section(accepted, &n);
		} else if (clock_mono_ms() >= warn_at_ms) {
			warn_at_ms = clock_mono_ms() + WARN_EVERY_MS;
			log_warn("cannot take a user from a peer: %s; bulkheadctl health names it",
				 why);
		}
	}
}

/* ---- edits of the files ---- */

struct reading {
	const struct buf *files;
	const struct buf *loaded; /* by ACL LOAD, or NULL */
	bool is_start;
};

/* Returns why an edit of the default user must not reach the cluster, or NULL. */
static const char *refuse_default(const struct supervisor *sup, const struct reading *r)
{
	const struct buf *files = r->files;

	if (users_require_auth(&sup->users) && !users_require_auth(files))
		return "it would disable authentication on all members";
	/* Two passwords are valid during a rotation, and a restart must not end that. */
	if (r->is_start && users_differ_only_in_passwords(&history.configured, files) &&
	    password_is_valid(files, sup->given_settings.requirepass) &&
	    password_is_valid(&sup->users, sup->given_settings.requirepass))
		return "it has that password already, and keeps its others";
	return NULL;
}

/* Appends the patch that the edits of the files would make of the running users. */
static const char *find_edits(const struct supervisor *sup, const struct reading *r,
			      struct buf *patch)
{
	const char *configured = sup->given_settings.requirepass;
	const bool is_overridden =
		r->is_start && strcmp(configured, sup->settings.requirepass) != 0;
	const struct users_merge merge = { &history.configured, &sup->users, r->files,
					   is_overridden ? configured : NULL };
	struct buf merged = { 0 }, reset = { 0 };
	const char *error = users_merge(&merge, &merged, NULL);

	if (r->loaded) { /* the other merged users are not used, so their number is no error */
		users_copy(&reset, r->loaded);
		error = users_copy_default(&reset, &merged);
	}
	users_text_diff(&sup->users, r->loaded ? &reset : &merged, patch);
	buf_free(&merged);
	buf_free(&reset);
	return error;
}

/* The same edit reaches the files of all members, but each may read it much later. */
static bool was_applied(const struct users_entry *user)
{
	const uint64_t digest = digest_of(user);

	return history.applied.len > 0 &&
	       memmem(history.applied.data, history.applied.len, &digest, sizeof(digest));
}

static const char *follow_files(const struct supervisor *sup, const struct reading *r,
				struct users_edit *edit, struct buf *warnings)
{
	struct buf patch = { 0 };
	struct users_entry user;
	const char *error = find_edits(sup, r, &patch);

	for (size_t at = 0; !error && users_text_next(&patch, &at, &user);) {
		const char *why = is_default(&user.name) ? refuse_default(sup, r) : NULL;

		if (!why && !r->loaded && was_applied(&user))
			why = "the cluster has had that change, and a later one";
		if (!why && is_deletion(&user))
			(void)users_edit_delete(edit, &user.name);
		else if (!why)
			error = users_edit_replace(edit, &user.name, &user.rules);
		else if (warnings->len < USERS_WARNINGS_BYTES_MAX)
			buf_printf(warnings,
				   "ignoring the edit of the user %.*s, because %s; use ACL "
				   "SETUSER or ACL DELUSER to change it\n",
				   (int)user.name.len, user.name.ptr, why);
	}
	buf_free(&patch);
	return error;
}

const char *replicated_users_follow_files(const struct supervisor *sup, const struct buf *files,
					  const struct buf *loaded, struct users_edit *edit,
					  struct buf *warnings)
{
	return follow_files(sup, &(struct reading){ files, loaded, false }, edit, warnings);
}

/* ---- the start ---- */

/* A default user without a password loses against any other, so that no join opens a node. */
static void seed(const struct buf *configured)
{
	const uint64_t version = ORIGIN - clock_real_ms();
	struct users_entry user;

	for (size_t at = 0; users_text_next(configured, &at, &user);) {
		const bool is_open = is_default(&user.name) && !users_require_auth(configured);

		registers_write(DEFINITION_USER, slice_of_arg(user.name), is_open ? 1 : version,
				slice_of_arg(user.rules));
	}
}

/* Parses all rules again, because another release may have printed them differently. */
static void restore(struct supervisor *sup)
{
	struct users_edit running = { .users = &(struct buf){ 0 } }, configured = running;
	const struct definition_notice *n;
	struct users_entry user;
	const char *error = NULL;

	for (size_t i = 0; !error && (n = registers_at(DEFINITION_USER, i)); i++)
		error = edit_by_notice(&running, n);
	for (size_t at = 0; !error && users_text_next(&history.configured, &at, &user);)
		error = users_edit_replace(&configured, &user.name, &user.rules);
	if (error)
		users_file_refuse(error);
	users_copy(&sup->users, &running.patch);
	users_copy(&history.configured, &configured.patch);
	buf_free(&running.patch);
	buf_free(&configured.patch);
}

void replicated_users_open(struct supervisor *sup)
{
	struct users_edit edit = { .users = &sup->users };
	struct buf warnings = { 0 };

	if (!replicated_users_are_on(&sup->settings)) {
		users_file_retire();
		return;
	}
	if (users_file_read(&history)) {
		restore(sup);
		const struct reading start = { .files = &sup->given_users, .is_start = true };
		const char *error = follow_files(sup, &start, &edit, &warnings);

		if (error)
			users_file_refuse(error);
		users_text_apply(&sup->users, &edit.patch);
	} else {
		seed(&sup->given_users);
		users_text_diff(&sup->given_users, &sup->users, &edit.patch); /* from overrides.h */
	}
	replicated_users_commit(sup, &edit.patch, &(struct buf){ 0 });
	options_log_warnings(&warnings);
	buf_free(&warnings);
	buf_free(&edit.patch);
}
