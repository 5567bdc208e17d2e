/* What the files of src/config call in each other. */
#ifndef BULKHEAD_CONFIG_CONFIG_LOCAL_H
#define BULKHEAD_CONFIG_CONFIG_LOCAL_H

#include "bulkhead/base/credentials.h"
#include "bulkhead/base/log.h"
#include "bulkhead/config/changes.h"
#include "bulkhead/config/members.h"
#include "bulkhead/config/start.h"
#include "bulkhead/config/upgrade.h"
#include "bulkhead/supervisor/admin.h"

#include "users-local.h"

/* ---- resolve.c ---- */

/* Decides the settings and users whenever the configuration is read again (ADR 153). "The files"
 * are the configuration file, the ACL file, the environment and the command line. All functions
 * are pure. */

struct config_view {
	const struct settings *settings;
	const struct buf *users; /* users.c */
};

enum config_event {
	CONFIG_START, /* also after a crash, and an upgrade */
	CONFIG_RELOAD,
	CONFIG_ACL_LOAD,
};

struct config_inputs {
	enum config_event event;
	struct config_view base;    /* the files as they were read last time */
	struct config_view running; /* base with the changes by commands and by peers */
	struct config_view files;   /* the files now */
	/* With replicated users: the digests (resolve_user.c) of what the cluster has had since
	 * `base`. Otherwise NULL. */
	const struct buf *history;
	const struct buf *loaded; /* CONFIG_ACL_LOAD: the file's users under the running settings */
};

struct config_outcome {
	struct settings settings;
	struct buf patch;    /* for the running users (users_text.c) */
	struct buf warnings; /* lines for the operator */
	char error[2 * SETTINGS_REASON_MAX];
};

/* Returns false, with ret->error, if the event must be refused. In either case the caller calls
 * config_outcome_fini(). */
bool config_resolve(const struct config_inputs *in, struct config_outcome *ret);
void config_outcome_fini(struct config_outcome *outcome);

/* Appends the name of everything that a graceful restart would undo, each after a space. */
void config_list_changes(const struct config_view *base, const struct config_view *running,
			 struct buf *names);

/* Returns true if the users are the cluster's. */
bool config_replicates_users(const struct settings *s);

void config_copy_setting(struct settings *to, const struct settings *from, enum settings_id id);

/* Returns true if the setting can change at run time, and differs. */
bool config_differs(const struct settings *a, const struct settings *b, enum settings_id id);

/* Returns true if the setting was changed at run time, and a crash keeps that change. */
bool config_is_overridden(const struct settings *base, const struct settings *running,
			  enum settings_id id);

/* ---- options.c: the command line, and the files that it names ---- */

/* Defaults, then the file, the environment and the command line, then what depends on the machine;
 * and the users that go with them. On failure returns false with "source:line: reason" lines in
 * `errors`. May block. */
bool options_load(struct settings *out, struct buf *users, struct buf *errors);
/* Its first step: the settings as written, and the users' lines (settings_parse_file()). */
bool options_read(struct settings *s, struct buf *lines, struct buf *errors);

/* Returns the absolute path of the configuration file, or NULL. */
const char *options_config_path(void);
/* Returns true if there is such a file, or a variable or an option names another with settings. */
bool options_have_files(void);
/* Returns the value of an environment variable at the start, or NULL if it was unset or empty. */
const char *options_variable(const char *name);

/* Writes the lines to the log. */
void options_log_lines(enum log_level level, const struct buf *text);

/* ---- config_files.c: reads and writes the configuration file and the ACL file ---- */

enum config_files_action {
	CONFIG_FILES_LOAD,       /* gives settings and users, as options_load() does */
	CONFIG_FILES_LOAD_USERS, /* ACL LOAD: gives users */
	/* These write the running configuration, and update node->given_settings and
	 * given_users. */
	CONFIG_FILES_REWRITE,
	CONFIG_FILES_SAVE_USERS,
};

struct config_loaded {
	const struct settings *settings;
	const struct buf *users;
	/* ACL LOAD reads `users` under the running settings. These are what a reload would read. */
	const struct buf *given_users;
};

/* `error` is NULL on success, and only then is `loaded` given. Both end with the call. */
typedef void (*config_files_fn)(const char *error, const struct config_loaded *loaded);

/* Calls `done` once, from the event loop, after DISK_STALL_MS at the latest. A write that has
 * timed out may still take effect. */
void config_files_run(struct node *node, enum config_files_action action, config_files_fn done);

/* ---- settings_send.c: brings settings and users to the processes ---- */

/* Encodes the settings in force; fatal if the machine refuses a memfd. */
void settings_send_renew(const struct node *node);

/* Encodes a proposal. With `is_of_users` it concerns only proxies. `mark` (ipc/users.h) describes
 * the patch. Returns 0 or a negative errno. */
int settings_send_stage(const struct settings *next, bool is_of_users, const char *mark,
			const struct buf *patch);
/* Sends it to the process if that has to accept it, and returns true then. */
bool settings_send_propose(const struct node *node, const struct role_status *process,
			   uint64_t generation);
/* Ends the proposal. */
void settings_send_settle(bool is_accepted);

/* Sends the settings in force to every process that was told something else. */
void settings_send_converge(const struct node *node);

/* Returns true once, when the proxies have to learn that clients may log in. */
bool settings_send_admit_logins(const struct node *node);

/* ---- config_report.c: values, sources and changes for the operator, without secrets ---- */

/* What a reload would do. */
struct config_preview {
	struct config_view files;    /* without settings if they were not read */
	const char *error;           /* why it would be refused, or NULL */
	const struct settings *next; /* these three are valid only without an error */
	const struct buf *patch, *warnings;
};

/* Sends the whole answer to `reload --dry-run` or `config show`. */
void config_report_send(const struct node *node, struct admin_client *client, enum change_kind kind,
			const struct config_preview *preview);

/* Logs the settings that a change has just committed. */
void config_report_changes(const struct settings *old, const struct settings *next);

/* Records in the audit log the settings and users that a change commits, if no command names
 * them. */
void config_report_audit(const char *cause, const struct settings *old, const struct settings *next,
			 const struct buf *patch);

/* After CONFIG REWRITE: returns NULL, or an error in `reason` that names the values which the next
 * start would still lose. */
const char *config_report_unsaved(const struct node *node, char reason[SETTINGS_REASON_MAX]);

/* ---- overrides.c: keeps run-time changes across a crash ---- */

/* overrides_save() if only the running settings have changed, and the running users by `patch`.
 * Its amortized cost does not depend on the number of users. */
void overrides_save_change(const struct node *node, const struct buf *patch);

/* ---- certificates.c ---- */

/* Sends CONTROL_CREDENTIALS if the role uses certificates or the cluster secret. */
void certificates_send(const struct node *node, enum role role, uint32_t index);

/* Relative paths are in `dir`. Returns the unchecked bundle, or -1 and the cause in `error`. */
int certificates_read(const struct settings *s, const char *dir, char *error);

/* A reload has two steps, so that it succeeds or fails with the rest of a settings change.
 * Staging reads and validates the files of `next` in the background, and calls `done` once, with
 * NULL or the cause of the failure. With `keeps_secret`, the cluster secret is not read again.
 * Commit and discard do nothing if nothing is staged. */
void certificates_stage(const struct node *node, const struct settings *next, bool keeps_secret,
			void (*done)(const char *error));
void certificates_commit(struct node *node);
void certificates_discard(void);

/* Each returns true if what is staged differs from what is in use. */
bool certificates_would_change(void);
bool certificates_secret_would_change(void);

/* ---- renewal.c ---- */

/* Takes the outcome of a CHANGE_RENEWAL; `error` is NULL on success. */
void renewal_done(const char *error);

/* ---- replicated_users.c ---- */

/* The setting replicate-users (ADR 122). */

/* Returns the `history` for config_resolve(). */
const struct buf *replicated_users_history(const struct node *node);

/* Adds to `edit` the newer users in a batch from gossip, and their notices to `accepted`. Returns
 * true if clients may have logged in here after one of those changes was made. */
bool replicated_users_merge(const struct node *node, struct slice notices, struct users_edit *edit,
			    struct buf *accepted);

/* Saves and publishes a change that is in force, and notes node->given_users. `accepted` is empty
 * unless the patch is that of a merge, whose result is `was_missed`. Does nothing without the
 * setting. */
void replicated_users_commit(const struct node *node, const struct buf *patch,
			     const struct buf *accepted, bool was_missed);
/* After that, once the disk has the change or has not responded: confirms a peer's users. */
void replicated_users_on_saved(const struct node *node);

/* Between two changes: once the peers' users have arrived, makes the tentative changes that still
 * stand win against those of members that start later. */
void replicated_users_confirm(const struct node *node);

/* ---- users_file.c ---- */

/* DIR/bulkhead.users: the registers of the replicated users, and what is needed to recognize an
 * edit of the configured ones. It is written on the queue DISK_STATE; a failure is logged. */

struct users_history {
	struct buf configured; /* the users that the files gave last */
	struct buf applied;    /* 64-bit digests of the changes and removed passwords since then */
};

/* At start: fills the registers and `history`. Returns false if there is no file. A damaged one is
 * fatal, because it may hold the only password. */
bool users_file_read(struct users_history *history);
bool users_file_exists(void);
/* At start: merges the users that a restore has left into the registers, and appends the changed
 * ones to `notices`, which the caller saves. Returns false if it has left none. */
bool users_file_merge_restored(struct buf *notices);
_Noreturn void users_file_refuse(const char *reason);
/* At a start without replication: renames the file, which would later bring deleted users back. */
void users_file_retire(void);

void users_file_replace(const struct users_history *history);
/* Saves a change that the registers and `history` have already. */
void users_file_append(const struct users_history *history, const struct buf *applied,
		       const struct buf *notices);

/* ---- dropped_edits.c ---- */

/* Finds the edits of a member's configured users that the cluster's users lack, for health. */

/* At start: reads the edits that the last run has left. They are void without its users. */
void dropped_edits_open(const struct node *node, bool has_saved_users);

/* Before the review of a change that was made later than the edits: forgets those edits of the
 * patch's users that were in force. */
void dropped_edits_supersede(const struct buf *patch);

/* After each change of node->users. If node->given_users has changed too, `base` has the previous
 * ones; otherwise it is NULL. */
void dropped_edits_review(const struct node *node, const struct buf *base);

/* Returns the users concerned, as a text (users_text.c) of which only the names count. */
const struct buf *dropped_edits_users(void);

/* ---- users_wait.c: a starting member's wait for the cluster's users (ADR 138) ---- */

/* At start, if users are replicated. Without this call the state is USER_SOURCES_ALL. */
void users_wait_begin(const struct node *node);
/* Returns the present state, which only rises. */
enum user_sources users_wait_state(const struct node *node);
/* Returns true once the users have come from all members, or from a peer for which this holds. */
bool users_wait_is_confirmed(const struct node *node);
/* Returns why no command may change users now, or NULL. */
const char *users_wait_refusal(const struct node *node);

/* ---- users_default.c and profile.c ---- */

/* Returns true if the node replicates its users only until it has learned what its cluster does. */
bool users_default_is_tentative(void);
/* Returns true if the member's profile has arrived, with that value. */
bool profile_has_setting(uint32_t node_id, enum settings_id id, const char *value);

#endif
