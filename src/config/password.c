/*
 * A line that defines the default user overrides requirepass. A saved line would therefore keep a
 * password valid after requirepass has changed, so it is saved with a note:
 *
 *   # default follows requirepass: saved 5e884898, configured 5e884898
 *
 * The first fingerprint selects the line's password that came from requirepass. The second is of
 * the requirepass that a start would have found; it differs after an unsaved CONFIG SET. Once the
 * configuration has another requirepass, that replaces both passwords.
 *
 * The line still has them until the next save. The password record, which the data directory keeps,
 * makes the replacement final: it names the note, and the hash of the latest requirepass. So they
 * do not return when requirepass is removed, or gets its earlier value.
 */
#include "users-local.h"

#include <stdio.h>

#include "bulkhead/base/password_note.h"

#define NO_PASSWORD "nopass"

enum { DIGITS = 2 * HASH_SHA256_SIZE, FINGERPRINT_DIGITS = 8 };

/* A SHA-256 hash in hexadecimal, the beginning of one, or NO_PASSWORD. */
struct digest {
	char text[DIGITS + 1];
};

struct note {
	struct digest saved, configured;
};

static struct digest digest_of(const char *password)
{
	struct digest digest = { NO_PASSWORD };
	uint8_t hash[HASH_SHA256_SIZE];

	if (password[0]) {
		hash_sha256(password, strlen(password), hash);
		acl_write_hash(hash, digest.text);
	}
	return digest;
}

static bool begins_with(const struct digest *digest, const struct digest *prefix)
{
	return strncmp(digest->text, prefix->text, strlen(prefix->text)) == 0;
}

struct match {
	bool is_found;
	bool can_log_in; /* with this password or another */
	struct digest digest;
};

/* Looks for a password of the default user by the beginning of its digest. */
static struct match find_password(const struct buf *users, struct digest prefix)
{
	struct match m = { .digest = { NO_PASSWORD } };
	struct acl_user u;

	users_parse(users, &users_default_name, &u);
	m.can_log_in = u.is_on && (u.has_nopass || u.password_count > 0);
	m.is_found = u.has_nopass && begins_with(&m.digest, &prefix);
	for (uint32_t i = 0; i < u.password_count && !m.is_found; i++) {
		acl_write_hash(u.passwords[i], m.digest.text);
		m.is_found = begins_with(&m.digest, &prefix);
	}
	acl_user_free(&u);
	return m;
}

bool password_is_valid(const struct buf *users, const char *password)
{
	const struct match m = find_password(users, digest_of(password));

	return password[0] && m.can_log_in && m.is_found;
}

bool password_is_ignored(const struct buf *users, const char *requirepass)
{
	const struct match m = find_password(users, digest_of(requirepass));

	return requirepass[0] && m.can_log_in && !m.is_found;
}

static bool is_stale(const struct note *note, const char *requirepass)
{
	const struct digest now = digest_of(requirepass);

	return !begins_with(&now, &note->configured);
}

static bool find_note(const struct buf *lines, struct note *note)
{
	if (lines->len == 0)
		return false;
	const char *at = lines->data;
	struct text_line line;

	while (lines_next(&at, lines->data + lines->len, &line)) {
		const char *value = password_note_value(&line);
		char text[64];

		if (!value)
			continue;
		snprintf(text, sizeof(text), "%.*s", (int)(line.start + line.len - value), value);
		if (sscanf(text, " saved %8[^,], configured %8s", note->saved.text,
			   note->configured.text) == 2)
			return true;
	}
	return false;
}

static bool applies(const struct note *note, const struct buf *users)
{
	const struct match m = find_password(users, note->saved);

	return m.is_found && (strcmp(note->saved.text, NO_PASSWORD) != 0 || m.can_log_in);
}

void password_put_note(const struct buf *users, const struct buf *lines, const char *running,
		       const char *configured, struct buf *out)
{
	struct note note = { digest_of(running), digest_of(configured) }, old;

	/* After a restart, only the old note tells that a password came from CONFIG SET. */
	if ((strcmp(running, configured) == 0 || !applies(&note, users)) &&
	    find_note(lines, &old) && !is_stale(&old, configured) && applies(&old, users))
		note = old;
	if (applies(&note, users))
		buf_printf(out, PASSWORD_NOTE " saved %.*s, configured %.*s\n", FINGERPRINT_DIGITS,
			   note.saved.text, FINGERPRINT_DIGITS, note.configured.text);
}

bool password_needs_saving(const struct buf *users, const struct buf *lines,
			   const char *requirepass)
{
	const struct users_line line = users_text_find(users, &users_default_name);
	struct note note;

	if (find_note(lines, &note))
		return is_stale(&note, requirepass);
	/* Only a save writes the line exactly as ACL LIST shows it. */
	return lines->len > 0 && find_password(users, digest_of(requirepass)).is_found &&
	       memmem(lines->data, lines->len, users->data + line.begin, line.end - line.begin - 1);
}

/* Does nothing if the default user has no password that begins with `prefix`. */
static const char *replace_password(struct buf *users, struct digest prefix,
				    const struct digest *new)
{
	char removal[DIGITS + 2] = "resetpass", addition[DIGITS + 2];
	const struct match old = find_password(users, prefix);

	if (!old.is_found)
		return NULL;
	if (strcmp(old.digest.text, NO_PASSWORD) != 0)
		snprintf(removal, sizeof(removal), "!%s", old.digest.text);
	snprintf(addition, sizeof(addition), "#%s", new->text);
	const struct arg rules[] = { arg_of_text(removal), arg_of_text(addition) };

	return users_set(users, &users_default_name, 2, rules);
}

/* Returns false unless the record is about this note. */
static bool read_record(const char *record, const struct note *note, struct digest *ret)
{
	struct note of;

	return sscanf(record, "%8s %8s %64s", of.saved.text, of.configured.text, ret->text) == 3 &&
	       strcmp(of.saved.text, note->saved.text) == 0 &&
	       strcmp(of.configured.text, note->configured.text) == 0;
}

const char *password_follow(struct buf *users, const struct buf *lines, struct settings *s)
{
	struct digest new;
	struct note note;
	/* A line that lacks the noted password was edited, and has its own now. */
	const bool has_note = find_note(lines, &note) && find_password(users, note.saved).is_found;
	const bool is_recorded = has_note && read_record(s->password_record, &note, &new);

	s->password_record[0] = '\0';
	/* Moving the password to the ACL file, by ACL SAVE and removing requirepass, must not open
	 * the server. */
	if (!is_recorded && !(has_note && s->requirepass[0] && is_stale(&note, s->requirepass)))
		return NULL;
	if (s->requirepass[0])
		new = digest_of(s->requirepass);
	if (strcmp(note.saved.text, NO_PASSWORD) != 0)
		snprintf(s->password_record, sizeof(s->password_record), "%.8s %.8s %s\n",
			 note.saved.text, note.configured.text, new.text);
	const char *error = replace_password(users, note.saved, &new);

	/* Saving the value of CONFIG SET retires nothing. */
	if (error || begins_with(&new, &note.saved))
		return error;
	return replace_password(users, note.configured, &new);
}
