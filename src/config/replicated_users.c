/*
 * Each user is a register (jobs/cluster.h) with a body as in users_merge.c. These are the
 * authority, and the files contribute only their edits. A change that is made before the peers'
 * users have arrived is tentative: it is in force and published at once, but with a version that
 * loses against any change that this node has not seen (users_version.c).
 *
 * Invariant: between two changes (settings_sync.c), node->users has exactly the present registers.
 */
#include "config-local.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/command/acl.h"
#include "bulkhead/ipc/users.h"
#include "bulkhead/jobs/cluster.h"

enum { APPLIED_BYTES_MAX = 2 * ACL_USERS_MAX * sizeof(uint64_t) };

static struct users_history history;
static struct buf tentative; /* a text (users_text.c) with the users before those changes */
static uint32_t author_id;

const struct buf *replicated_users_history(const struct node *node)
{
	return config_replicates_users(&node->settings) ? &history.applied : NULL;
}

static struct slice slice_of_arg(struct arg a)
{
	return (struct slice){ a.ptr, a.len };
}

static bool is_deletion(const struct users_entry *user)
{
	return users_is_deletion(user->rules.ptr, user->rules.len);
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
	FROM_OVERRIDES, /* at the first start with replicated users: overrides.c */
};

/* `before` is NULL unless this change is tentative. Returns true if the user's last one was. */
static bool set_tentative(const struct arg *name, const struct acl_user *before)
{
	const struct users_line old = users_text_find(&tentative, name);
	struct buf line = { 0 };

	if (before) {
		buf_printf(&line, "user %.*s ", (int)name->len, name->ptr);
		acl_user_describe(before, &line);
		buf_append_str(&line, "\n");
	}
	if ((before != NULL) != old.is_there)
		users_text_replace(&tentative, &old, &line);
	buf_free(&line);
	return old.is_there;
}

/* `is_binding`: no concurrent change may undo what this one revokes. */
static const struct definition_notice *write_user(struct slice name, const struct acl_user *before,
						  const struct acl_user *after, uint64_t version,
						  bool is_binding)
{
	const struct users_author author = { author_id, clock_real_ms() };
	const struct users_write write = {
		.old = registers_find(DEFINITION_USER, name),
		.before = before,
		.after = after,
		.version = version,
		.author = is_binding ? &author : NULL,
	};
	struct buf body = { 0 };

	version = users_merge_put_body(&write, &body);
	const struct definition_notice *n =
		registers_write(DEFINITION_USER, name, version, slice_of_buf(&body));

	buf_free(&body);
	return n;
}

/* The removal of a configured user is never forgotten, or the files of a new node would undo it.
 * That of another is kept for the old copies in backups. */
static const struct definition_notice *write_register(const struct node *node,
						      const struct users_entry *user,
						      const struct user_change *change)
{
	const struct slice name = slice_of_arg(user->name);
	const bool is_configured = users_text_find(&history.configured, &user->name).is_there;
	const enum user_sources sources = users_wait_state(node);
	const uint64_t version = users_version_next(change, sources, clock_real_ms());
	const bool is_tentative =
		change->version != 0 && (change->is_configured || sources < USER_SOURCES_SOME);
	/* The cluster may be past an edit of unknown age, and a new node's users are not its. */
	const bool is_binding = !change->is_configured && !change->precedes_cluster &&
				sources != USER_SOURCES_UNJOINED && sources != USER_SOURCES_ALONE;

	(void)set_tentative(&user->name, is_tentative ? change->before : NULL);
	if (is_deletion(user))
		return registers_remove(DEFINITION_USER, name, version,
					is_configured ? REMOVAL_PERMANENT : REMOVAL_KEPT);
	return write_user(name, change->before, change->after, version, is_binding);
}

/* Appends the patch's digests to `applied`. Unless it comes from a peer, also writes its registers,
 * and appends them to `notices`. */
static void record(const struct node *node, const struct buf *patch, enum source source,
		   struct buf *applied, struct buf *notices)
{
	const bool has_no_peers =
		users_wait_state(node) == USER_SOURCES_ALONE && !node->settings.peers[0];
	struct users_entry user;

	for (size_t at = 0; users_text_next(patch, &at, &user);) {
		struct acl_user before, after;
		const struct user_change change = {
			.before = &before,
			.after = &after,
			.version = parse_register(&user.name, &before),
			.is_default = users_is_default(&user.name),
			.is_deletion = is_deletion(&user),
			.is_configured = source == FROM_FILES,
			.precedes_cluster = source == FROM_OVERRIDES || has_no_peers,
		};

		users_parse(patch, &user.name, &after);
		resolve_user_note_change(&user, &before, &after, applied);
		if (source == FROM_PEER &&
		    resolve_user_restores_password(&user.name, &before, &after, &history.applied))
			log_warn("a peer's change of the user %.*s restores a password that "
				 "had been removed; if that is not intended, remove it again",
				 (int)user.name.len, user.name.ptr);
		if (source != FROM_PEER)
			definition_put_section(notices, write_register(node, &user, &change));
		else if (set_tentative(&user.name, NULL))
			log_warn("this node's change of the user %.*s is dropped, because the "
				 "cluster has one that this node had not seen; use ACL SETUSER or "
				 "ACL DELUSER to repeat it",
				 (int)user.name.len, user.name.ptr);
		acl_user_free(&before);
		acl_user_free(&after);
	}
}

static void save(const struct node *node, const struct buf *applied, const struct buf *notices)
{
	const bool has_new_files = !users_are_equal(&history.configured, &node->given_users);

	buf_append(&history.applied, applied->data, applied->len);
	if (history.applied.len > APPLIED_BYTES_MAX)
		buf_consume(&history.applied, history.applied.len - APPLIED_BYTES_MAX);
	dropped_edits_review(node, has_new_files ? &history.configured : NULL);
	if (has_new_files) {
		users_copy(&history.configured, &node->given_users);
		buf_clear(&history.applied);
	}
	if (has_new_files && !node->is_dir_read_only)
		users_file_replace(&history);
	else if (notices->len > 0 && !node->is_dir_read_only)
		users_file_append(&history, applied, notices);
}

static void note_change(struct clockpage *clock)
{
	const uint64_t now_us = clock_mono_ns() / 1000, last_us = clock->users_changed_us;

	clock->users_changed_us = now_us > last_us ? now_us : last_us + 1;
}

void replicated_users_commit(const struct node *node, const struct buf *patch,
			     const struct buf *accepted, bool was_missed)
{
	struct wire in = wire_of(slice_of_buf(accepted));
	struct buf applied = { 0 }, notices = { 0 };
	struct definition_notice n;

	if (!config_replicates_users(&node->settings))
		return;
	if (!was_missed)
		dropped_edits_supersede(patch);
	record(node, patch, accepted->len > 0 ? FROM_PEER : FROM_OPERATOR, &applied, &notices);
	while (definition_batch_next(&in, &n)) {
		(void)set_tentative(&(struct arg){ n.name.ptr, (uint32_t)n.name.len }, NULL);
		definition_put_section(&notices, registers_store(DEFINITION_USER, &n));
	}
	if (accepted->len == 0 && notices.len > 0)
		note_change(node->clock_page);
	registers_withhold(DEFINITION_USER, accepted->len > 0); /* sending confirms them */
	registers_send(node);
	save(node, &applied, &notices);
	buf_free(&applied);
	buf_free(&notices);
}

void replicated_users_on_saved(const struct node *node)
{
	registers_withhold(DEFINITION_USER, false);
	registers_send(node);
}

/* Repeats a tentative change as a binding one. */
static const struct definition_notice *confirm(const struct users_entry *user,
					       const struct definition_notice *own)
{
	struct definition_notice raised = *own;
	struct acl_user before, after;

	raised.state.version++;
	if (!own->state.is_present) {
		raised.state.version = users_version_next_epoch(own->state.version, author_id);
		return registers_store(DEFINITION_USER, &raised);
	}
	users_parse(&tentative, &user->name, &before);
	parse_register(&user->name, &after);
	own = write_user(slice_of_arg(user->name), &before, &after, raised.state.version, true);
	acl_user_free(&before);
	acl_user_free(&after);
	return own;
}

void replicated_users_confirm(const struct node *node)
{
	struct buf notices = { 0 };
	struct users_entry user;

	if (tentative.len == 0 || users_wait_state(node) < USER_SOURCES_SOME)
		return;
	for (size_t at = 0; users_text_next(&tentative, &at, &user);) {
		const struct definition_notice *own =
			registers_find(DEFINITION_USER, slice_of_arg(user.name));

		if (own) /* or else a removal that has been forgotten */
			definition_put_section(&notices, confirm(&user, own));
	}
	registers_send(node);
	save(node, &(struct buf){ 0 }, &notices);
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
	if (users_is_default(&name))
		return "the user default cannot be removed";
	(void)users_edit_delete(edit, &name);
	return NULL;
}

static bool predates_start(const struct node *node, const struct definition_notice *n)
{
	const struct definition_notice *own = registers_find(DEFINITION_USER, n->name);

	return own && users_version_predates(n->state.version, own->state.version,
					     node->clock_page->node_started_ms);
}

/* Like edit_by_notice(), with the revocations that the peer has missed. Appends the user's next
 * state to `accepted`. */
static const char *edit_by_peer(struct users_edit *edit, struct definition_notice n,
				struct buf *accepted)
{
	const struct definition_notice *own = registers_find(DEFINITION_USER, n.name);
	struct buf body = { 0 };
	const enum users_outcome outcome = own ? users_merge(own, &n, &body) : USERS_TAKEN;

	if (outcome == USERS_KEPT)
		return NULL;
	const char *why = edit_by_notice(edit, &n);

	if (!why)
		definition_put_section(accepted, &n);
	if (!why && outcome == USERS_REVOKED)
		log_warn("the user %.*s was changed on two members at once; what either has "
			 "revoked stays revoked, and grants may be lost; check it with ACL GETUSER",
			 (int)n.name.len, n.name.ptr);
	buf_free(&body);
	return why;
}

bool replicated_users_merge(const struct node *node, struct slice notices, struct users_edit *edit,
			    struct buf *accepted)
{
	enum { WARN_EVERY_MS = 60000 }; /* gossip repeats a refused user every second */
	static uint64_t warn_at_ms;
	struct wire in = wire_of(notices);
	struct slice last = { notices.ptr, 0 };
	struct definition_notice n;
	bool was_missed = users_wait_state(node) < USER_SOURCES_SOME;

	/* In the order of names, no notice can undo an earlier one of the batch. */
	while (definition_batch_next(&in, &n) && definition_name_compare(last, n.name) < 0) {
		last = n.name;
		if (!registers_accept(DEFINITION_USER, &n))
			continue;
		const char *why = edit_by_peer(edit, n, accepted);

		if (!why) {
			was_missed |= predates_start(node, &n);
		} else if (clock_mono_ms() >= warn_at_ms) {
			warn_at_ms = clock_mono_ms() + WARN_EVERY_MS;
			log_warn("cannot take a user from a peer: %s; bulkheadctl health names it",
				 why);
		}
	}
	return was_missed;
}

/* ---- the start ---- */

/* Parses all rules again, because another release may have printed them differently. */
static void restore(struct node *node)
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
	users_copy(&node->users, &running.patch);
	users_copy(&history.configured, &configured.patch);
	buf_free(&running.patch);
	buf_free(&configured.patch);
}

/* Appends the patch that the edits since the last run make of the saved users. */
static void resolve_edits(const struct node *node, struct buf *patch)
{
	const struct config_inputs in = { .event = CONFIG_START,
					  .base = { &node->given_settings, &history.configured },
					  .running = { &node->settings, &node->users },
					  .files = { &node->given_settings, &node->given_users },
					  .history = &history.applied };
	struct config_outcome out;

	if (!config_resolve(&in, &out))
		users_file_refuse(out.error);
	options_log_lines(LOG_LEVEL_WARN, &out.warnings);
	users_copy(patch, &out.patch);
	config_outcome_fini(&out);
}

void replicated_users_open(struct node *node)
{
	struct buf patch = { 0 }, applied = { 0 }, notices = { 0 };

	if (!config_replicates_users(&node->settings)) {
		users_file_retire();
		return;
	}
	rand_bytes(&author_id, sizeof(author_id));
	users_wait_begin(node);
	dropped_edits_open(node, users_file_exists());
	if (users_file_read(&history)) {
		restore(node);
		resolve_edits(node, &patch);
		users_text_apply(&node->users, &patch);
		record(node, &patch, FROM_FILES, &applied, &notices);
	} else {
		record(node, &node->given_users, FROM_FILES, &applied, &notices);
		users_text_diff(&node->given_users, &node->users, &patch);
		record(node, &patch, FROM_OVERRIDES, &applied, &notices);
	}
	if (users_file_merge_restored(&notices))
		restore(node);
	save(node, &applied, &notices);
	buf_free(&applied);
	buf_free(&notices);
	buf_free(&patch);
}
