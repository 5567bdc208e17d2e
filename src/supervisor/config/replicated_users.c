/*
 * Each user is a register (cluster/registers.h) whose body is its rules. The registers are the
 * authority, and the files contribute only their edits. A change that is made before the peers'
 * users have arrived is tentative: it is in force and published at once, but with a version that
 * loses against any change that this node has not seen (users_version.c).
 *
 * Invariant: between two changes (settings_sync.c), sup->users has exactly the present registers.
 */
#include "config/replicated_users.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/log.h"
#include "bulkhead/command/acl.h"
#include "bulkhead/command/acl_login.h"
#include "bulkhead/ipc/users.h"

#include "cluster/registers.h"
#include "config/options.h"
#include "config/password.h"
#include "config/users_file.h"
#include "config/users_merge.h"
#include "config/users_text.h"
#include "config/users_version.h"
#include "config/users_wait.h"

enum { APPLIED_BYTES_MAX = 2 * ACL_USERS_MAX * sizeof(uint64_t) };

static const struct arg default_name = { (const uint8_t *)"default", 7 };
static struct users_history history;
static struct buf tentative; /* a patch (users_text.h) of which only the names count */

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

static uint64_t digest_of_password(const struct arg *name, const uint8_t hash[HASH_SHA256_SIZE])
{
	return digest_of(&(struct users_entry){ *name, { hash, HASH_SHA256_SIZE } });
}

/* Like users_parse(), for the user's register. Returns its version, or 0. */
static uint64_t parse_register(const struct arg *name, struct acl_user *ret)
{
	const struct definition_notice *n = registers_find(DEFINITION_USER, slice_of_arg(*name));

	acl_user_init(ret, false);
	if (n && n->state.is_present) /* it was validated before it was stored */
		(void)acl_user_parse(ret, (const char *)n->body.ptr, n->body.len, false);
	return n ? n->state.version : 0;
}

/* ---- recording changes ---- */

enum source {
	FROM_PEER,
	FROM_OPERATOR,  /* a command or a reload */
	FROM_FILES,     /* at start */
	FROM_OVERRIDES, /* at the first start with replicated users: overrides.h */
};

/* Returns true if the user's last change was tentative. */
static bool set_tentative(const struct arg *name, bool is_tentative)
{
	const struct users_line old = users_text_find(&tentative, name);
	struct buf line = { 0 };

	if (is_tentative)
		users_text_put_deletion(&line, name);
	if (is_tentative != old.is_there)
		users_text_replace(&tentative, &old, &line);
	buf_free(&line);
	return old.is_there;
}

/* The removal of a configured user is never forgotten, or the files of a new node would undo it. */
static const struct definition_notice *write_register(const struct supervisor *sup,
						      const struct users_entry *user,
						      const struct user_change *change)
{
	const struct slice name = slice_of_arg(user->name);
	const enum user_sources sources = users_wait_state(sup);
	const uint64_t version = users_version_next(change, sources, clock_real_ms());

	(void)set_tentative(&user->name, change->version != 0 && (change->is_configured ||
								  sources < USER_SOURCES_SOME));
	if (is_deletion(user))
		return registers_remove(DEFINITION_USER, name, version,
					users_text_find(&history.configured, &user->name).is_there);
	return registers_write(DEFINITION_USER, name, version, slice_of_arg(user->rules));
}

/* Appends the patch's digests to `applied`. Unless it comes from a peer, also writes its registers,
 * and appends them to `notices`. */
static void record(const struct supervisor *sup, const struct buf *patch, enum source source,
		   struct buf *applied, struct buf *notices)
{
	const bool has_no_peers =
		users_wait_state(sup) == USER_SOURCES_ALONE && !sup->settings.peers[0];
	struct users_entry user;

	for (size_t at = 0; users_text_next(patch, &at, &user);) {
		struct acl_user before, after;
		const struct user_change change = {
			.before = &before,
			.after = &after,
			.version = parse_register(&user.name, &before),
			.is_default = is_default(&user.name),
			.is_deletion = is_deletion(&user),
			.is_configured = source == FROM_FILES,
			.precedes_cluster = source == FROM_OVERRIDES || has_no_peers,
		};

		users_parse(patch, &user.name, &after);
		wire_put_u64(applied, digest_of(&user));
		for (uint32_t i = 0; i < before.password_count; i++) {
			if (!acl_login_has_hash(&after, before.passwords[i]))
				wire_put_u64(applied,
					     digest_of_password(&user.name, before.passwords[i]));
		}
		if (source != FROM_PEER)
			definition_put_section(notices, write_register(sup, &user, &change));
		else if (set_tentative(&user.name, false))
			log_warn("this node's change of the user %.*s is dropped, because the "
				 "cluster has one that this node had not seen; use ACL SETUSER or "
				 "ACL DELUSER to repeat it",
				 (int)user.name.len, user.name.ptr);
		acl_user_free(&before);
		acl_user_free(&after);
	}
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

	if (!replicated_users_are_on(&sup->settings))
		return;
	record(sup, patch, accepted->len > 0 ? FROM_PEER : FROM_OPERATOR, &applied, &notices);
	while (definition_batch_next(&in, &n)) {
		(void)set_tentative(&(struct arg){ n.name.ptr, (uint32_t)n.name.len }, false);
		definition_put_section(&notices, registers_store(DEFINITION_USER, &n));
	}
	registers_send(sup);
	save(sup, &applied, &notices);
	buf_free(&applied);
	buf_free(&notices);
}

void replicated_users_confirm(struct supervisor *sup)
{
	struct buf notices = { 0 };
	struct users_entry user;

	if (tentative.len == 0 || users_wait_state(sup) < USER_SOURCES_SOME)
		return;
	for (size_t at = 0; users_text_next(&tentative, &at, &user);) {
		const struct definition_notice *own =
			registers_find(DEFINITION_USER, slice_of_arg(user.name));

		if (!own) /* a removal that has been forgotten */
			continue;
		struct definition_notice raised = *own;

		raised.state.version++;
		definition_put_section(&notices, registers_store(DEFINITION_USER, &raised));
	}
	registers_send(sup);
	save(sup, &(struct buf){ 0 }, &notices);
	buf_free(&notices);
	buf_free(&tentative);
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

static bool predates_start(const struct supervisor *sup, const struct definition_notice *n)
{
	const struct definition_notice *own = registers_find(DEFINITION_USER, n->name);

	return own && users_version_predates(n->state.version, own->state.version,
					     sup->segments.clock_map->node_started_ms);
}

bool replicated_users_merge(const struct supervisor *sup, struct slice notices,
			    struct users_edit *edit, struct buf *accepted)
{
	enum { WARN_EVERY_MS = 60000 }; /* gossip repeats a refused user every second */
	static uint64_t warn_at_ms;
	struct wire in = wire_of(notices);
	struct slice last = { notices.ptr, 0 };
	struct definition_notice n;
	bool was_missed = users_wait_state(sup) < USER_SOURCES_SOME;

	/* In the order of names, no notice can undo an earlier one of the batch. */
	while (definition_batch_next(&in, &n) && definition_name_compare(last, n.name) < 0) {
		last = n.name;
		if (!registers_accept(DEFINITION_USER, &n))
			continue;
		const char *why = edit_by_notice(edit, &n);

		if (!why) {
			definition_put_section(accepted, &n);
			was_missed |= predates_start(sup, &n);
		} else if (clock_mono_ms() >= warn_at_ms) {
			warn_at_ms = clock_mono_ms() + WARN_EVERY_MS;
			log_warn("cannot take a user from a peer: %s; bulkheadctl health names it",
				 why);
		}
	}
	return was_missed;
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
static bool was_applied(uint64_t digest)
{
	return history.applied.len > 0 &&
	       memmem(history.applied.data, history.applied.len, &digest, sizeof(digest));
}

/* Returns true if the patch has a password that was removed after the files were last read. */
static bool revives_password(const struct buf *patch, const struct arg *name)
{
	struct acl_user running, edited;
	bool revives = false;

	(void)parse_register(name, &running);
	users_parse(patch, name, &edited);
	for (uint32_t i = 0; !running.has_nopass && i < edited.password_count && !revives; i++)
		revives = !acl_login_has_hash(&running, edited.passwords[i]) &&
			  was_applied(digest_of_password(name, edited.passwords[i]));
	acl_user_free(&running);
	acl_user_free(&edited);
	return revives;
}

/* The rest of the edit applies, since it may revoke permissions. */
static const char *edit_without_passwords(struct users_edit *edit, const struct users_entry *user,
					  struct buf *warnings)
{
	struct buf rules = { 0 };
	struct acl_user running;

	(void)parse_register(&user->name, &running);
	buf_printf(&rules, "%.*s resetpass", (int)user->rules.len, user->rules.ptr);
	for (uint32_t i = 0; i < running.password_count; i++) {
		char hash[2 * HASH_SHA256_SIZE + 1] = "";

		acl_write_hash(running.passwords[i], hash);
		buf_printf(&rules, " #%s", hash);
	}
	const struct arg text = { (const uint8_t *)rules.data, (uint32_t)rules.len };
	const char *error = users_edit_replace(edit, &user->name, &text);

	if (warnings->len < USERS_WARNINGS_BYTES_MAX)
		buf_printf(
			warnings,
			"ignoring the configured passwords of the user %.*s, because the cluster "
			"has retired one; use ACL SETUSER to change them\n",
			(int)user->name.len, user->name.ptr);
	acl_user_free(&running);
	buf_free(&rules);
	return error;
}

static const char *follow_files(const struct supervisor *sup, const struct reading *r,
				struct users_edit *edit, struct buf *warnings)
{
	struct buf patch = { 0 };
	struct users_entry user;
	const char *error = find_edits(sup, r, &patch);

	for (size_t at = 0; !error && users_text_next(&patch, &at, &user);) {
		const char *why = is_default(&user.name) ? refuse_default(sup, r) : NULL;

		if (!why && !r->loaded && was_applied(digest_of(&user)))
			why = "the cluster has had that change, and a later one";
		const bool revives = !why && !r->loaded && revives_password(&patch, &user.name);

		if (revives && !users_text_find(&sup->users, &user.name).is_there)
			why = "the cluster has deleted it, with that password";
		if (!why && is_deletion(&user))
			(void)users_edit_delete(edit, &user.name);
		else if (!why && revives)
			error = edit_without_passwords(edit, &user, warnings);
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
	struct buf warnings = { 0 }, applied = { 0 }, notices = { 0 };

	if (!replicated_users_are_on(&sup->settings)) {
		users_file_retire();
		return;
	}
	users_wait_begin(sup);
	if (users_file_read(&history)) {
		restore(sup);
		const struct reading start = { .files = &sup->given_users, .is_start = true };
		const char *error = follow_files(sup, &start, &edit, &warnings);

		if (error)
			users_file_refuse(error);
		users_text_apply(&sup->users, &edit.patch);
		record(sup, &edit.patch, FROM_FILES, &applied, &notices);
	} else {
		record(sup, &sup->given_users, FROM_FILES, &applied, &notices);
		users_text_diff(&sup->given_users, &sup->users, &edit.patch);
		record(sup, &edit.patch, FROM_OVERRIDES, &applied, &notices);
	}
	save(sup, &applied, &notices);
	buf_free(&applied);
	buf_free(&notices);
	options_log_warnings(&warnings);
	buf_free(&warnings);
	buf_free(&edit.patch);
}
