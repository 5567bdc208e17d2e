/*
 * The resolver can decline an edit, and a change that this node had missed can replace one later.
 * Both look the same: the running user lacks a difference between the old line and the configured
 * one. So this file keeps the old lines, and compares again after each change.
 *
 * Invariant: a dropped edit is reported, also after a restart, until it is in force or the
 * configuration no longer has it. Nothing here affects the users.
 */
#include "config-local.h"

#include <string.h>

#include "bulkhead/base/io.h"
#include "bulkhead/supervisor/state_file.h"

#define FILE_NAME "bulkhead.edits"

/* Patches that undo the edits. Only a member that this node has not heard from can still drop an
 * applied one. */
static struct buf applied, dropped;
static struct state_file file = STATE_FILE_LOGGED(file, FILE_NAME);

/* Adds the user's line to a patch, unless that has an older one. */
static void keep_line(struct buf *patch, const struct users_entry *user)
{
	const struct users_line place = users_text_find(patch, &user->name);
	struct buf line = { 0 };

	buf_printf(&line, "user %.*s %.*s\n", (int)user->name.len, user->name.ptr,
		   (int)user->rules.len, user->rules.ptr);
	if (!place.is_there)
		users_text_replace(patch, &place, &line);
	buf_free(&line);
}

static void keep_lines(struct buf *patch, const struct buf *lines)
{
	struct users_entry user;

	for (size_t at = 0; users_text_next(lines, &at, &user);)
		keep_line(patch, &user);
}

static bool is_well_formed(const struct buf *text)
{
	const size_t head = strlen("user ");

	for (size_t at = 0, len; at < text->len; at += len + 1) {
		const char *line = text->data + at, *end = memchr(line, '\n', text->len - at);

		len = end ? (size_t)(end - line) : 0;
		if (len <= head || !memchr(line + head, ' ', len - head))
			return false;
	}
	return true;
}

void dropped_edits_open(const struct node *node, bool has_saved_users)
{
	struct buf text = { 0 };

	(void)io_read_file(FILE_NAME, 2 * ACL_TEXT_MAX, &text);
	if (has_saved_users && is_well_formed(&text))
		keep_lines(&dropped, &text);
	else if (text.len > 0 && !node->is_dir_read_only)
		state_file_save(&file, "", 0);
	buf_free(&text);
}

void dropped_edits_supersede(const struct buf *patch)
{
	struct users_entry user;

	for (size_t at = 0; users_text_next(patch, &at, &user);) {
		const struct users_line line = users_text_find(&applied, &user.name);

		if (line.is_there)
			users_text_replace(&applied, &line, &(struct buf){ 0 });
	}
}

static enum edit_gap gap_from(const struct node *node, const struct buf *base,
			      const struct arg *name)
{
	const struct user_edit edit = {
		.name = *name, .base = base, .running = &node->users, .files = &node->given_users
	};

	return resolve_user_gap(&edit);
}

/* A new node takes the users of the cluster that it joins. An operator who replaces nodes in order
 * to change a password must hear that it has not changed. So of a node's first users, the passwords
 * count as edits, and this function appends the lines that undo them. */
static void put_without_passwords(const struct buf *users, struct buf *patch)
{
	struct users_entry entry;
	struct acl_user user;

	for (size_t at = 0; users_text_next(users, &at, &entry);) {
		users_parse(users, &entry.name, &user);
		if (user.password_count > 0)
			buf_printf(patch, "user %.*s %.*s resetpass\n", (int)entry.name.len,
				   entry.name.ptr, (int)entry.rules.len, entry.rules.ptr);
		acl_user_free(&user);
	}
}

void dropped_edits_review(const struct node *node, const struct buf *base)
{
	const bool may_be_dropped_later = users_wait_state(node) != USER_SOURCES_ALL;
	struct buf all = { 0 }, edits = { 0 }, before = dropped;
	struct users_entry user;

	if (base && base->len > 0)
		users_text_diff(&node->given_users, base, &edits);
	else if (base)
		put_without_passwords(&node->given_users, &edits);
	keep_lines(&all, &dropped);
	keep_lines(&all, &applied);
	keep_lines(&all, &edits);
	dropped = (struct buf){ 0 };
	buf_free(&applied);
	for (size_t at = 0; users_text_next(&all, &at, &user);) {
		if (gap_from(node, &all, &user.name) != GAP_NONE)
			keep_line(&dropped, &user);
		else if (may_be_dropped_later)
			keep_line(&applied, &user);
	}
	if (before.len + dropped.len > 0 && !users_are_equal(&before, &dropped) &&
	    !node->is_dir_read_only)
		state_file_save(&file, dropped.data, dropped.len);
	buf_free(&all);
	buf_free(&edits);
	buf_free(&before);
}

const struct buf *dropped_edits_users(void)
{
	return &dropped;
}

static void report_gap(const struct node *node, enum edit_gap gap, struct health *h)
{
	struct buf names = { 0 };
	struct users_entry user;

	for (size_t at = 0; users_text_next(&dropped, &at, &user);) {
		if (gap_from(node, &dropped, &user.name) == gap)
			buf_printf(&names, "%s%.*s", names.len > 0 ? ", " : "", (int)user.name.len,
				   user.name.ptr);
	}
	buf_append(&names, "", 1);
	if (names.len > 1)
		health_add(h, HEALTH_EDIT_DROPPED, names.data,
			   "an edit of the configured users is not in force; %s",
			   resolve_user_advice(gap));
	buf_free(&names);
}

void dropped_edits_check_health(const struct node *node, struct health *h)
{
	if (password_is_ignored(&node->given_users, node->given_settings.requirepass))
		health_add(h, HEALTH_EDIT_DROPPED, "", PASSWORD_IGNORED);
	for (enum edit_gap gap = GAP_NONE + 1; gap < GAP__COUNT; gap++)
		report_gap(node, gap, h);
}
