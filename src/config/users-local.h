/* Users as values: their text, and the rules that merge them. Nothing here knows the node. */
#ifndef BULKHEAD_CONFIG_USERS_LOCAL_H
#define BULKHEAD_CONFIG_USERS_LOCAL_H

#include <string.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/command/acl.h"
#include "bulkhead/command/table.h"
#include "bulkhead/crdt/definition.h"
#include "bulkhead/mesh/user_sources.h"

/* ---- users.c ---- */

/* The node's users as text: a line "user NAME RULES" for each (command/acl.h), sorted by name. This
 * is what proxies get, and what lines in files are turned into.
 */

extern const struct arg users_default_name;
bool users_is_default(const struct arg *name);

/* Makes the users that the configuration gives: those of `lines`, as settings_parse_file() has them
 * from the file `source`, or those of the ACL file. `dir` is where a relative name of that is
 * looked for; NULL: here. If none of them is "default", that user may do everything, with the
 * password `requirepass`. False: `errors` says why, without a line's end. Updates
 * s->password_record. May block on the disk. */
bool users_load(struct settings *s, const char *source, const struct buf *lines, const char *dir,
		struct buf *out, struct buf *errors);

/* Each turns *users into what they are after the change. NULL, or why they stay as they were. */
const char *users_set(struct buf *users, const struct arg *name, uint32_t n,
		      const struct arg *rules);
const char *users_set_password(struct buf *users, const char *requirepass);
const char *users_copy_default(struct buf *users, const struct buf *from);
/* Gives the default user the passwords that it has in `from`. */
const char *users_copy_passwords(struct buf *users, const struct buf *from);

/* Changes that leave `users` as they are, and are collected in a patch (users_text.c). All other
 * members begin as zero. The caller frees the patch. */
struct users_edit {
	const struct buf *users;
	struct buf patch;
	int64_t count; /* of `users`; 0: not counted yet */
	int64_t added_users, added_bytes;
};

/* Each returns NULL, or why it has changed nothing. */
const char *users_edit_set(struct users_edit *edit, const struct arg *name, uint32_t n,
			   const struct arg *rules, bool opens_channels);
const char *users_edit_set_password(struct users_edit *edit, const char *requirepass);
/* `rules` describe the whole user, as in its line. */
const char *users_edit_replace(struct users_edit *edit, const struct arg *name,
			       const struct arg *rules);
/* Returns false if there is no such user. The user "default" stays. */
bool users_edit_delete(struct users_edit *edit, const struct arg *name);

void users_copy(struct buf *to, const struct buf *from);
bool users_are_equal(const struct buf *a, const struct buf *b);
/* Compares the lines of one user, who may be missing. */
bool users_have_same(const struct buf *a, const struct buf *b, const struct arg *name);
/* Returns true if the default user is the one that this requirepass gives without a line. */
bool users_default_is_implied(const struct buf *users, const char *requirepass);

/* Reads one user of a text or a patch. Returns false if it is missing or deleted; it is then off
 * and has no password. The caller calls acl_user_free(). */
bool users_parse(const struct buf *users, const struct arg *name, struct acl_user *ret);

/* False if a new connection is logged in as the default user without AUTH. */
bool users_require_auth(const struct buf *users);
#define USERS_AUTH_OFF "authentication is now disabled: the default user needs no password"

/* What a proxy's CONTROL_USERS (ipc/users.h) comes to. */
enum { USERS_ERROR_MAX = 5120 };
struct users_change {
	bool must_load, must_save; /* the caller is to read or write the ACL file */
	const char *error;         /* NULL: it is done */
};

/* Makes the changes in `edit`, and appends the reply in RESP unless it is +OK or the error. */
struct users_change users_change(const struct settings *s, const char *words, size_t len,
				 struct users_edit *edit, struct buf *reply);

/* ---- users_text.c ---- */

/* Lines in the text of users (users.c), and patches to it. A patch is such a text too: it has the
 * new line of each user that changes, with USERS_DELETED as the rules of one that is removed. */

/* Offsets of a user's line. Without such a user, all are the place where the line belongs. */
struct users_line {
	size_t begin, rules, end;
	bool is_there;
};

struct users_entry {
	struct arg name, rules;
};

/* Reads the line at the offset *at, and moves that to the next. Returns false at the end. */
bool users_text_next(const struct buf *text, size_t *at, struct users_entry *ret);

/* A binary search. */
struct users_line users_text_find(const struct buf *text, const struct arg *name);
bool users_text_is_deletion(const struct buf *patch, const struct users_line *line);
size_t users_text_count(const struct buf *text);

/* Puts `line`, which may be empty, in the place of `old`. */
void users_text_replace(struct buf *text, const struct users_line *old, const struct buf *line);
/* Applies a patch in place. Moves only the lines that follow the first changed one, twice at most.
 */
void users_text_apply(struct buf *text, const struct buf *patch);
/* Appends the patch that turns `from` into `to`. */
void users_text_diff(const struct buf *from, const struct buf *to, struct buf *patch);
/* Appends the line that removes a user. */
void users_text_put_deletion(struct buf *patch, const struct arg *name);

/* ---- users_save.c ---- */

/* The users (users.c) as CONFIG REWRITE and ACL SAVE write them. `s` has the settings in effect,
 * and `configured` is the requirepass that a start would find. No I/O. */

/* Appends the lines of all users, which replace those in `old`. */
void users_save_all(const struct settings *s, const char *configured, const struct buf *users,
		    const struct buf *old, struct buf *out);

/* Appends the text of the ACL file `old`, with only the default user taken from `users`. */
void users_save_default(const struct settings *s, const char *configured, const struct buf *users,
			const struct buf *old, struct buf *out);

/* ---- password.c ---- */

/* How requirepass relates to a default user that the files define (ADR 110). `users` is the text of
 * users.c, and `lines` the text of a file. No I/O. */

#define PASSWORD_RECORD_NAME "bulkhead.password" /* in the data directory */

#define PASSWORD_IGNORED \
	"requirepass has no effect, because the user default is defined with nopass or another " \
	"password; give both the same password, or remove one of the two"

/* Returns true if the default user is on, and has this among its passwords. */
bool password_is_valid(const struct buf *users, const char *password);

/* Returns true if requirepass is set, but clients log in as the default user only without it. */
bool password_is_ignored(const struct buf *users, const char *requirepass);

/* Appends the note that is saved with `users`, if the default user's password is `running`.
 * That is the requirepass in effect, and `configured` the one that a start would find. Otherwise
 * it keeps the note in `lines`, if that still holds. */
void password_put_note(const struct buf *users, const struct buf *lines, const char *running,
		       const char *configured, struct buf *out);

/* Returns true if `lines` has a copy of an earlier requirepass, or one saved without a note. */
bool password_needs_saving(const struct buf *users, const struct buf *lines,
			   const char *requirepass);

/* Replaces the noted password if s->requirepass has changed since, and updates s->password_record.
 * Returns NULL or an error text. */
const char *password_follow(struct buf *users, const struct buf *lines, struct settings *s);

/* ---- resolve_user.c ---- */

/* The part of config_resolve() that concerns one user. All functions are pure. */

struct user_edit {
	struct arg name;
	const struct buf *base, *running, *files, *history; /* as in struct config_inputs */
	bool is_loaded; /* by ACL LOAD: edited permissions replace the running ones */

	bool is_default; /* only then are the next members set */
	bool keeps_auth; /* the edit must not end authentication */
	/* The cluster has the new requirepass beside the old one, and a start must not end that. */
	bool is_rotating;
	const char *new_password;     /* a requirepass that is new even if `base` has it; or NULL */
	const char *retired_password; /* a requirepass that CONFIG SET has replaced; or NULL */
};

/* Appends the user's line, or its deletion, to `patch`. Returns NULL, or a warning if some of the
 * edit or of the run-time changes is dropped. */
const char *resolve_user(const struct user_edit *edit, struct buf *patch);

/* What `running` lacks of the difference between `base` and `files`. */
enum edit_gap {
	GAP_NONE,
	GAP_RETIRED,  /* a configured password; it may have been retired */
	GAP_ROTATING, /* it has the new password, and still the old one */
	GAP_OTHER,
	GAP__COUNT
};

enum edit_gap resolve_user_gap(const struct user_edit *edit);
/* Returns what an operator can do about it. */
const char *resolve_user_advice(enum edit_gap gap);

/* Appends a change to a history: the digests of the new line, and of the removed passwords. */
void resolve_user_note_change(const struct users_entry *line, const struct acl_user *before,
			      const struct acl_user *after, struct buf *history);

/* Returns true if the change adds a password that one in the history has removed. */
bool resolve_user_restores_password(const struct arg *name, const struct acl_user *before,
				    const struct acl_user *after, const struct buf *history);

/* ---- users_merge.c ---- */

/* The register of a replicated user, and what becomes of concurrent changes (ADR 196). Pure. */

/* Who makes a change. No other run of any supervisor may have the same id. */
struct users_author {
	uint32_t id;
	uint64_t now_ms;
};

struct users_write {
	const struct definition_notice *old;   /* the register; NULL: there is none */
	const struct acl_user *before, *after; /* a missing user is off */
	uint64_t version;
	const struct users_author *author; /* NULL: other changes may undo what this revokes */
};

/* Appends the register's next body, which is also valid as the rules of `after`. Returns its
 * version: that of `write`, or a higher one. */
uint64_t users_merge_put_body(const struct users_write *write, struct buf *body);

enum users_outcome {
	USERS_KEPT,    /* the own state stands */
	USERS_TAKEN,   /* the peer's state stands */
	USERS_NOTED,   /* its rules stand, but it has to record revocations */
	USERS_REVOKED, /* one of the two would have undone a revocation */
};

/* Turns a peer's complete notice into the register's next state, unless the result is USERS_KEPT.
 * That state is higher than `own`, and may point into `body`, an empty buffer. */
enum users_outcome users_merge(const struct definition_notice *own, struct definition_notice *peers,
			       struct buf *body);

/* ---- users_version.c ---- */

/* Gives this node's changes of replicated users their versions (ADR 138). */

#define USERS_VERSION_ORIGIN (1ull << 48) /* a version with a time is that much higher */

struct user_change {
	const struct acl_user *before, *after; /* a missing user is off */
	uint64_t version;                      /* of `before`; 0: none */
	bool is_default, is_deletion;
	bool is_configured;    /* a start has found it in the files, so its age is unknown */
	bool precedes_cluster; /* it was made before the node had peers to share users with */
};

/* Returns the version of the change, which is above change->version. Pure. */
uint64_t users_version_next(const struct user_change *change, enum user_sources sources,
			    uint64_t now_ms);

/* Returns the first version of that time's epochs. */
uint64_t users_version_at(uint64_t time_ms);
/* Returns the first version of the version's epoch, or 0 if it is in none. */
uint64_t users_version_epoch(uint64_t version);
/* Returns the first version of a later epoch. `salt` keeps those of concurrent changes apart. */
uint64_t users_version_next_epoch(uint64_t version, uint64_t salt);

/* Returns true if a peer's version, which replaces `own`, is known to be older than `time_ms`. */
bool users_version_predates(uint64_t version, uint64_t own, uint64_t time_ms);

#endif
