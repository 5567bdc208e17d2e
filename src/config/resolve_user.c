/*
 * A user has parts: its existence, on or off, its passwords, and those of its permissions
 * (acl_edit.h). An edit changes only the parts in which `files` differs from `base`.
 *
 * A password is retired if a command or a peer has removed it since `base`. A new password, which
 * is neither valid nor retired, replaces the running ones. It also brings back a user that a
 * command has deleted, since that is how an operator ends a leak, and no old password returns.
 *
 * The same edit reaches the files of all members, but each may read it much later. If the cluster
 * has had the edit and has moved on, only the parts that revoke access apply.
 *
 * Invariants: no edit makes a retired password valid. An edit that deletes or disables a user, or
 * only removes passwords, always applies.
 */
#include "users-local.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/command/acl_edit.h"
#include "bulkhead/command/acl_login.h"
#include "bulkhead/command/acl_within.h"

#define DROPPED(why, advice) "the edit is not in force, because " why "; " advice
#define ADVICE_RETIRED "its password may be retired, so give the configuration a current or new one"
#define ADVICE_ROTATING \
	"once all clients have the new password, remove the old one with ACL SETUSER"
#define ADVICE_OTHER \
	"make it with ACL SETUSER or ACL DELUSER, or give the configuration the cluster's users"
#define ADVICE_COMMAND "use ACL SETUSER to make it"

/* A missing user is off, and has no password. */
struct versions {
	const struct user_edit *edit;
	struct acl_user base, running, files;
	struct acl_user permissions; /* those of `running`, with the edit */
	bool is_added, is_running, is_removed;
};

static void versions_init(struct versions *v, const struct user_edit *e)
{
	v->edit = e;
	v->is_added = !users_parse(e->base, &e->name, &v->base);
	v->is_running = users_parse(e->running, &e->name, &v->running);
	v->is_removed = !users_parse(e->files, &e->name, &v->files);
	acl_edit_apply(&v->base, &v->running, &v->files, &v->permissions);
}

static void versions_fini(struct versions *v)
{
	acl_user_free(&v->base);
	acl_user_free(&v->running);
	acl_user_free(&v->files);
	acl_user_free(&v->permissions);
}

/* ---- the history ---- */

static uint64_t digest_of(const struct arg *name, const void *bytes, size_t len)
{
	uint64_t hash[2];

	hash_xxh3_pair(name->ptr, name->len, bytes, len, hash);
	return hash[0];
}

void resolve_user_note_change(const struct users_entry *line, const struct acl_user *before,
			      const struct acl_user *after, struct buf *history)
{
	uint64_t digest = digest_of(&line->name, line->rules.ptr, line->rules.len);

	buf_append(history, &digest, sizeof(digest));
	for (uint32_t i = 0; i < before->password_count; i++) {
		digest = digest_of(&line->name, before->passwords[i], HASH_SHA256_SIZE);
		if (!acl_login_has_hash(after, before->passwords[i]))
			buf_append(history, &digest, sizeof(digest));
	}
}

static bool is_in_history(const struct user_edit *e, const void *bytes, size_t len)
{
	const uint64_t digest = digest_of(&e->name, bytes, len);

	return e->history && e->history->len > 0 &&
	       memmem(e->history->data, e->history->len, &digest, sizeof(digest));
}

bool resolve_user_restores_password(const struct arg *name, const struct acl_user *before,
				    const struct acl_user *after, const struct buf *history)
{
	const struct user_edit edit = { .name = *name, .history = history };

	for (uint32_t i = 0; i < after->password_count; i++) {
		if (!acl_login_has_hash(before, after->passwords[i]) &&
		    is_in_history(&edit, after->passwords[i], HASH_SHA256_SIZE))
			return true;
	}
	return false;
}

static bool cluster_has_had(const struct user_edit *e, const struct acl_user *u)
{
	struct buf rules = { 0 };

	acl_user_describe(u, &rules);
	const bool has_had = is_in_history(e, rules.data, rules.len);

	buf_free(&rules);
	return has_had;
}

/* ---- passwords ---- */

static bool is_hash_of(const uint8_t *hash, const char *password)
{
	uint8_t own[HASH_SHA256_SIZE];

	if (!password)
		return false;
	hash_sha256(password, strlen(password), own);
	return memcmp(own, hash, sizeof(own)) == 0;
}

static bool is_retired(const struct versions *v, const uint8_t *hash)
{
	if (v->running.has_nopass || acl_login_has_hash(&v->running, hash) ||
	    is_hash_of(hash, v->edit->new_password))
		return false;
	return acl_login_has_hash(&v->base, hash) || is_hash_of(hash, v->edit->retired_password) ||
	       is_in_history(v->edit, hash, HASH_SHA256_SIZE);
}

static bool has_all_passwords(const struct acl_user *u, const struct acl_user *of)
{
	for (uint32_t i = 0; i < of->password_count; i++) {
		if (!acl_login_has_hash(u, of->passwords[i]))
			return false;
	}
	return true;
}

static bool have_same_passwords(const struct acl_user *a, const struct acl_user *b)
{
	const size_t bytes = (size_t)a->password_count * HASH_SHA256_SIZE;

	return a->has_nopass == b->has_nopass && a->password_count == b->password_count &&
	       (bytes == 0 || memcmp(a->passwords, b->passwords, bytes) == 0);
}

static bool has_new_password(const struct versions *v)
{
	for (uint32_t i = 0; i < v->files.password_count; i++) {
		const uint8_t *hash = v->files.passwords[i];

		if (!acl_login_has_hash(&v->base, hash) && !acl_login_has_hash(&v->running, hash) &&
		    !is_retired(v, hash))
			return true;
	}
	return v->edit->new_password != NULL;
}

static bool is_edited_out(const struct versions *v, const uint8_t *hash)
{
	return acl_login_has_hash(&v->base, hash) && !acl_login_has_hash(&v->files, hash);
}

static void take_passwords(const struct versions *v, const struct acl_user *from,
			   bool (*is_left_out)(const struct versions *, const uint8_t *),
			   struct acl_user *out)
{
	out->has_nopass = from->has_nopass;
	out->password_count = 0;
	for (uint32_t i = 0; i < from->password_count; i++) {
		if (!is_left_out || !is_left_out(v, from->passwords[i]))
			memcpy(out->passwords[out->password_count++], from->passwords[i],
			       HASH_SHA256_SIZE);
	}
}

static void merge_passwords(const struct versions *v, bool only_revokes, struct acl_user *out)
{
	const bool is_edited =
		!have_same_passwords(&v->base, &v->files) || v->is_added || v->edit->new_password;

	if (!is_edited || v->edit->is_rotating || (only_revokes && v->files.has_nopass))
		take_passwords(v, &v->running, NULL, out);
	else if (has_new_password(v) || v->running.has_nopass || v->files.password_count == 0 ||
		 has_all_passwords(&v->base, &v->running))
		take_passwords(v, &v->files, is_retired, out);
	else
		take_passwords(v, &v->running, is_edited_out, out);
	/* The last password stays if its replacement is retired. */
	if (out->password_count == 0 && !has_all_passwords(&v->base, &v->files))
		take_passwords(v, &v->running, NULL, out);
}

/* ---- permissions ---- */

static bool allow_the_same(const struct acl_user *a, const struct acl_user *b)
{
	return acl_user_is_within(a, b) && acl_user_is_within(b, a);
}

/* Returns the user whose selectors the whole edit gives. */
static const struct acl_user *edited_permissions(const struct versions *v)
{
	const bool is_replaced = v->is_added || !v->is_running ||
				 (v->edit->is_loaded && !allow_the_same(&v->base, &v->files));

	return is_replaced ? &v->files : &v->permissions;
}

static void merge_permissions(const struct versions *v, bool only_revokes, struct acl_user *out)
{
	const struct acl_user *from = edited_permissions(v);

	if (only_revokes && !acl_user_is_within(from, &v->running))
		from = &v->running;
	out->selectors = from->selectors;
	out->selector_count = from->selector_count;
}

/* ---- the whole user ---- */

/* `out` has its own passwords, but its selectors point into `v`. */
static void merge(const struct versions *v, bool only_revokes, struct acl_user *out)
{
	const bool takes_state = v->is_added || v->base.is_on != v->files.is_on || !v->is_running;

	out->is_on = takes_state ? v->files.is_on && (v->running.is_on || !only_revokes)
				 : v->running.is_on;
	out->skips_sanitize = v->base.skips_sanitize != v->files.skips_sanitize || !v->is_running
				      ? v->files.skips_sanitize
				      : v->running.skips_sanitize;
	merge_passwords(v, only_revokes, out);
	merge_permissions(v, only_revokes, out);
}

/* Returns true if `u` logs in like `changed` wherever that differs from `base`. */
static bool has_login_changes(const struct acl_user *u, const struct acl_user *base,
			      const struct acl_user *changed)
{
	for (uint32_t i = 0; i < base->password_count + changed->password_count; i++) {
		const uint8_t *hash = i < base->password_count
					      ? base->passwords[i]
					      : changed->passwords[i - base->password_count];
		const bool is_wanted = acl_login_has_hash(changed, hash);

		if (acl_login_has_hash(base, hash) != is_wanted &&
		    acl_login_has_hash(u, hash) != is_wanted)
			return false;
	}
	return (base->is_on == changed->is_on || u->is_on == changed->is_on) &&
	       (base->has_nopass == changed->has_nopass || u->has_nopass == changed->has_nopass);
}

static bool has_edit(const struct versions *v, const struct acl_user *u)
{
	return has_login_changes(u, &v->base, &v->files) &&
	       (allow_the_same(&v->base, &v->files) || allow_the_same(u, edited_permissions(v)));
}

static bool has_run_time_changes(const struct versions *v, const struct acl_user *u)
{
	return has_login_changes(u, &v->base, &v->running) &&
	       !acl_edit_drops_grant(&v->base, &v->running, u);
}

static bool is_open(const struct acl_user *u)
{
	return u->is_on && u->has_nopass;
}

/* Returns true if `u` lacks a password that the edit has added. */
static bool lacks_password(const struct versions *v, const struct acl_user *u)
{
	for (uint32_t i = 0; i < v->files.password_count; i++) {
		const uint8_t *hash = v->files.passwords[i];

		if (!acl_login_has_hash(u, hash) && !acl_login_has_hash(&v->base, hash))
			return true;
	}
	return false;
}

#define OUTDATED "the cluster has had that change, and a later one"
#define REMOVED "it restores what a command has removed"

/* Returns why only the revoking parts of the edit apply, or NULL. */
static const char *find_restriction(const struct versions *v, const struct acl_user *merged)
{
	if (v->edit->keeps_auth && is_open(merged) && !is_open(&v->running))
		return DROPPED("it would disable authentication", ADVICE_COMMAND);
	if (cluster_has_had(v->edit, &v->files) || cluster_has_had(v->edit, merged))
		return lacks_password(v, &v->running) ? DROPPED(OUTDATED, ADVICE_RETIRED)
						      : DROPPED(OUTDATED, ADVICE_COMMAND);
	return NULL;
}

static const char *put_merged(const struct versions *v, struct acl_user *merged, struct buf *patch)
{
	const struct arg *name = &v->edit->name;

	merge(v, false, merged);
	const char *restriction = find_restriction(v, merged);
	const bool is_new = has_new_password(v) || (v->is_added && v->files.password_count == 0);

	if (!v->is_running && (restriction || !is_new))
		return DROPPED("a command has deleted the user, and the line has no new password",
			       "give it one, or remove it");
	if (restriction)
		merge(v, true, merged);
	buf_printf(patch, "user %.*s ", (int)name->len, name->ptr);
	acl_user_describe(merged, patch);
	buf_append_str(patch, "\n");
	if (has_edit(v, merged))
		return has_run_time_changes(v, merged)
			       ? NULL
			       : "the edited line replaces run-time changes";
	if (v->edit->is_rotating)
		return DROPPED("a start does not end the rotation of a password", ADVICE_ROTATING);
	if (restriction)
		return restriction;
	return lacks_password(v, merged) ? DROPPED(REMOVED, ADVICE_RETIRED)
					 : DROPPED(REMOVED, ADVICE_COMMAND);
}

const char *resolve_user(const struct user_edit *edit, struct buf *patch)
{
	const char *warning = NULL;
	struct versions v;

	versions_init(&v, edit);
	const size_t passwords = 1 + (size_t)v.running.password_count + v.files.password_count;
	struct acl_user merged = { .passwords = mem_alloc(passwords * HASH_SHA256_SIZE) };

	if (v.is_removed)
		users_text_put_deletion(patch, &edit->name);
	else
		warning = put_merged(&v, &merged, patch);
	mem_free(merged.passwords);
	versions_fini(&v);
	return warning;
}

static enum edit_gap find_gap(const struct versions *v)
{
	if (v->is_removed)
		return v->is_added || !v->is_running ? GAP_NONE : GAP_OTHER;
	if (has_edit(v, &v->running))
		return GAP_NONE;
	if (lacks_password(v, &v->running) || (!v->is_running && v->files.password_count > 0))
		return GAP_RETIRED;
	for (uint32_t i = 0; i < v->running.password_count; i++) {
		if (is_edited_out(v, v->running.passwords[i]) &&
		    !has_all_passwords(&v->base, &v->files))
			return GAP_ROTATING;
	}
	return GAP_OTHER;
}

enum edit_gap resolve_user_gap(const struct user_edit *edit)
{
	struct versions v;

	versions_init(&v, edit);
	const enum edit_gap gap = find_gap(&v);

	versions_fini(&v);
	return gap;
}

const char *resolve_user_advice(enum edit_gap gap)
{
	return gap == GAP_RETIRED    ? ADVICE_RETIRED
	       : gap == GAP_ROTATING ? ADVICE_ROTATING
				     : ADVICE_OTHER;
}
