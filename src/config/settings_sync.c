/*
 * Settings in all processes. A change is a transaction of its own kind:
 *
 *   validate here ──> CONFIG (generation n) to every live role ─> all accept: n is in force
 *                                                      └> one refuses, or is silent too long:
 *                                                          the old settings go out as n + 1
 *
 * One change is under way at a time, the others wait in a queue that is bounded for each source, so
 * that no proxy takes the place of another; an operator's reload goes before all of them. A role
 * that starts meanwhile gets the settings in force; converge() brings it along when the change is
 * decided. Each role gets a sealed memfd of "name = value" lines with what it needs to know: a
 * worker never sees a password. Behind them and a NUL proxies find the users (users.h), which are
 * changed and rolled back like a setting, and together with requirepass. A proposal has only the
 * users that it changes. All of them go to a proxy that starts, and after a rollback.
 */
#include "settings_sync.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/lines.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/users.h"
#include "bulkhead/supervisor/cgroup.h"
#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/notify.h"
#include "bulkhead/supervisor/ulimits.h"

#include "admin/admin.h"
#include "certificates.h"
#include "config_files.h"
#include "config_report.h"
#include "follower.h"
#include "gossip/gossip.h"
#include "options.h"
#include "overrides.h"
#include "process/roles.h"
#include "replicated_users.h"
#include "resolve.h"
#include "secret_files.h"
#include "settings_blob.h"
#include "superseded.h"
#include "users.h"
#include "users_text.h"
#include "users_wait.h"
#include "wal/logswitch.h"

enum {
	ERROR_MAX = USERS_ERROR_MAX + 64,
	RECORD_MS = 2000, /* that the reply to a change waits for the state files */
};

enum change_kind {
	CHANGE_SET,
	CHANGE_RELOAD,
	CHANGE_USERS,
	CHANGE_PEER_USERS,
	CHANGE_REWRITE,
	CHANGE_PREVIEW, /* a reload that ends with a report instead of its proposal */
	CHANGE_MACHINE, /* the automatic memory limits follow the cgroup */
};

/* A change that waits or is under way. */
struct change {
	struct list link;
	enum change_kind kind;
	struct slot *proxy; /* who asked; NULL: an admin client, a peer, or this process */
	uint32_t proxy_generation;
	uint64_t request_id;
	uint64_t client;           /* admin client; 0: none */
	struct buf reply;          /* USERS: in RESP; empty: +OK */
	struct buf accepted;       /* PEER_USERS: the notices that it applies */
	bool was_missed;           /* PEER_USERS: USERS_MISSED */
	enum config_report report; /* PREVIEW */
	size_t len;
	char text[]; /* SET: lines; USERS: words (ipc/users.h); PEER_USERS: notices */
};

struct settings_sync {
	struct supervisor *sup;
	uint64_t last_generation; /* given out */
	int blob[ROLE__COUNT];    /* of sup->node.settings; -1: none, or not made yet */
	struct change *change;    /* under way */
	struct settings next;     /* its outcome, if all accept */
	struct users_edit next_users;
	struct buf next_given;               /* RELOAD: those of the files */
	struct settings next_given_settings; /* RELOAD: likewise */
	struct buf warnings;                 /* lines for the operator if the change commits */
	int next_blob[ROLE__COUNT];
	uint64_t next_generation;
	bool is_awaited[SLOTS_MAX];
	bool has_wal_failed; /* appendonly is off by no command: the WAL could not be created */
	bool holds_logins;   /* USERS_AWAITED */
	ev_timer deadline;
	struct list queue;
};

static void start_next(struct settings_sync *sync);

/* ---- blobs -------------------------------------------------------------------------------- */

static void close_blobs(int blob[ROLE__COUNT])
{
	for (int role = 0; role < ROLE__COUNT; role++) {
		if (blob[role] >= 0)
			close(blob[role]);
		blob[role] = -1;
	}
}

static int make_worker_blob(const struct settings *s)
{
	return settings_blob_open(s, SETTING_ROLE_WORKER | SETTING_ROLE_GOSSIP, NULL, NULL);
}

/* Returns true if the change concerns only proxies. */
static bool is_of_users(const struct settings_sync *sync)
{
	return sync->change->kind == CHANGE_USERS || sync->change->kind == CHANGE_PEER_USERS;
}

static int make_next_blobs(struct settings_sync *sync)
{
	int *blob = sync->next_blob, err;

	blob[ROLE_PROXY] = settings_blob_open(&sync->next, SETTING_ROLE_PROXY,
					      sync->change->was_missed ? USERS_MISSED : USERS_PATCH,
					      &sync->next_users.patch);
	if (blob[ROLE_PROXY] >= 0 && is_of_users(sync))
		return 0;
	blob[ROLE_WORKER] = blob[ROLE_PROXY] < 0 ? blob[ROLE_PROXY] : make_worker_blob(&sync->next);
	err = blob[ROLE_WORKER] < 0 ? blob[ROLE_WORKER] : 0;
	if (err != 0)
		close_blobs(blob);
	return err;
}

/* The proposal is in force. */
static void keep_next_blobs(struct settings_sync *sync)
{
	int *blob = is_of_users(sync) ? sync->blob : sync->next_blob;
	const int of_workers = blob[ROLE_WORKER];

	blob[ROLE_WORKER] = -1;
	close_blobs(sync->blob);
	close_blobs(sync->next_blob);
	sync->blob[ROLE_WORKER] = of_workers;
}

bool settings_sync_prepare(struct slot *proxy)
{
	const struct supervisor *sup = proxy->sup;
	int *blob = &sup->sync->blob[ROLE_PROXY];
	char why[SLOT_REASON_MAX];

	if (*blob < 0)
		*blob = settings_blob_open(&sup->node.settings, SETTING_ROLE_PROXY,
					   sup->sync->holds_logins ? USERS_AWAITED : "",
					   &sup->node.users);
	if (*blob >= 0)
		return true;
	snprintf(why, sizeof(why), "cannot send it the settings: %s", strerror(-*blob));
	slot_violation(proxy, why);
	return false;
}

static void send_config(struct slot *slot, const int blob[ROLE__COUNT], uint64_t generation)
{
	struct control_config msg = { .config_generation = generation };

	slot->config_generation = generation;
	channel_send(&slot->channel, CONTROL_CONFIG, &msg, sizeof(msg),
		     blob[slot->role == ROLE_PROXY ? ROLE_PROXY : ROLE_WORKER]);
}

/* The proxies' blob has all users, so it exists only while it is being sent. */
static void drop_proxy_blob(struct settings_sync *sync)
{
	if (sync->blob[ROLE_PROXY] >= 0)
		close(sync->blob[ROLE_PROXY]);
	sync->blob[ROLE_PROXY] = -1;
}

/* Everybody who was told something else than what is in force now learns it. */
static void converge(struct settings_sync *sync)
{
	struct slot *slot;

	slots_each(slot, i, sync->sup)
	{
		if (slot->is_granted &&
		    slot->config_generation != sync->sup->node.settings_generation &&
		    (slot->role != ROLE_PROXY || settings_sync_prepare(slot)))
			send_config(slot, sync->blob, sync->sup->node.settings_generation);
	}
	drop_proxy_blob(sync);
}

/* Between two changes. The permission to log in travels with the users that it is for. */
static void follow_users_wait(struct settings_sync *sync)
{
	replicated_users_confirm(sync->sup);
	if (!sync->holds_logins || users_wait_holds_logins(sync->sup))
		return;
	sync->holds_logins = false;
	sync->sup->node.settings_generation = ++sync->last_generation;
	drop_proxy_blob(sync);
	converge(sync);
}

void settings_sync_tick(struct supervisor *sup)
{
	if (logswitch_has_delayed_change())
		settings_sync_resume(sup);
	if (!sup->sync->change && !is_switching_shards(&sup->node))
		follow_users_wait(sup->sync);
}

/* ---- a change comes to its end -------------------------------------------------------------- */

static void answer_proxy(const struct change *change, const char *error)
{
	struct control_request result = { .id = change->request_id, .result = error ? 1 : 0 };

	if (change->proxy->generation != change->proxy_generation || !change->proxy->is_granted)
		return;
	channel_send_tail(&change->proxy->channel, CONTROL_RESULT, &result, sizeof(result),
			  error ? error : change->reply.data,
			  error ? strlen(error) : change->reply.len, -1);
}

/* Returns true for the change that ends a failed attempt to turn the WAL on. */
static bool is_set_back(const struct change *change)
{
	return change->kind == CHANGE_SET && !change->proxy && change->client == 0;
}

/* Tells whoever asked. `error` NULL: done. */
static void answer(struct settings_sync *sync, const struct change *change, const char *error)
{
	if (change->kind == CHANGE_PEER_USERS || change->kind == CHANGE_MACHINE)
		return; /* its source repeats what has failed */
	if (change->kind != CHANGE_RELOAD && change->client != 0) {
		admin_change_done(change->client, error);
		return;
	}
	if (is_set_back(change)) {
		logswitch_set_back(sync->sup, error);
		return;
	}
	if (change->kind != CHANGE_RELOAD) {
		char text[ERROR_MAX];

		if (error)
			snprintf(text, sizeof(text), "ERR %s%s",
				 change->kind == CHANGE_SET ? "CONFIG SET failed - " : "", error);
		answer_proxy(change, error ? text : NULL);
		return;
	}
	if (error)
		log_error("reload refused, nothing was changed: %s", error);
	else
		log_info("configuration reloaded");
	notify_send("READY=1\nSTATUS=%s", error ? "Reload refused, see the server log" : "Running");
	admin_reload_done(change->client, error, &sync->warnings);
}

static void finish(struct settings_sync *sync, const char *error)
{
	struct change *change = sync->change;

	ev_timer_stop(sync->sup->node.loop, &sync->deadline);
	memset(sync->is_awaited, 0, sizeof(sync->is_awaited));
	sync->change = NULL;
	sync->sup->node.is_changing_settings = false;
	answer(sync, change, error);
	buf_free(&sync->warnings);
	settings_wipe(&sync->next_given_settings);
	buf_free(&change->reply);
	buf_free(&change->accepted);
	mem_free(change);
	follow_users_wait(sync);
	converge(sync);
	start_next(sync);
}

static void on_recorded(void *arg)
{
	struct settings_sync *sync = arg;
	char reason[SETTINGS_REASON_MAX];

	replicated_users_on_saved(sync->sup);
	finish(sync, sync->change->kind == CHANGE_REWRITE ? config_report_unsaved(sync->sup, reason)
							  : NULL);
}

/* A successful change is confirmed once it would survive a crash. It is in force already, so a disk
 * that does not respond delays the reply only for a while. */
static void finish_when_recorded(struct settings_sync *sync)
{
	ev_timer_stop(sync->sup->node.loop, &sync->deadline);
	replicated_users_commit(sync->sup, &sync->next_users.patch, &sync->change->accepted,
				sync->change->was_missed);
	buf_free(&sync->next_users.patch);
	converge(sync);
	disk_barrier(DISK_STATE, RECORD_MS, on_recorded, sync);
}

/* `from` takes the place of *to. */
static void move_users(struct buf *to, struct buf *from)
{
	buf_free(to);
	*to = *from;
	*from = (struct buf){ 0 };
}

static void drop_next(struct settings_sync *sync)
{
	certificates_discard();
	settings_wipe(&sync->next);
	buf_free(&sync->next_users.patch);
	buf_free(&sync->next_given);
}

static void note_secret(void *has_secret, enum settings_id id)
{
	*(bool *)has_secret |= (settings_flags(id) & SETTING_SENSITIVE) != 0;
}

static void commit_users(struct settings_sync *sync)
{
	struct buf *users = &sync->sup->node.users;
	const bool required_auth = users_require_auth(users);

	if (sync->next_users.patch.len == 0)
		return;
	if (sync->change->kind == CHANGE_PEER_USERS)
		log_info("users changed by another member");
	else
		log_info("users changed%s%s", sync->change->proxy ? " by a client of " : "",
			 sync->change->proxy ? slot_name(sync->change->proxy) : "");
	users_text_apply(users, &sync->next_users.patch);
	if (sync->next_given.len == 0 && required_auth && !users_require_auth(users))
		log_warn(USERS_AUTH_OFF); /* of the files, the resolver has said so */
}

static void commit(struct settings_sync *sync)
{
	struct settings old = sync->sup->node.settings;
	/* The files have been read again, or a replaced password must leave the disk. */
	bool saves_all = sync->change->kind == CHANGE_RELOAD || sync->next_given.len > 0;
	const bool is_own = is_set_back(sync->change) || sync->change->kind == CHANGE_MACHINE;

	if (sync->next_given.len > 0 || !sync->change->proxy)
		config_report_audit(sync->next_given.len > 0 ? "files"
				    : is_own                 ? "server"
							     : "cluster",
				    &old, &sync->next, &sync->next_users.patch);
	commit_users(sync);
	if (old.appendonly != sync->next.appendonly)
		sync->has_wal_failed = is_set_back(sync->change);
	if (sync->change->kind == CHANGE_RELOAD)
		sync->sup->node.given_settings = sync->next_given_settings;
	options_log_warnings(&sync->warnings);
	if (sync->next_given.len > 0)
		move_users(&sync->sup->node.given_users, &sync->next_given);
	sync->sup->node.settings = sync->next;
	sync->sup->node.is_appendonly_proposed = false;
	sync->sup->node.settings_generation = sync->next_generation;
	keep_next_blobs(sync);
	settings_diff(&old, &sync->next, note_secret, &saves_all);
	config_report_changes(&old, &sync->next);
	settings_warn_ineffective(&old, &sync->next);
	follower_settings_changed(sync->sup, &old);
	settings_wipe(&old);
	settings_wipe(&sync->next);
	settings_apply_log_level(&sync->sup->node.settings);
	if (saves_all)
		overrides_save(sync->sup);
	else
		overrides_save_change(sync->sup, &sync->next_users.patch);
	if (!is_of_users(sync))
		secret_files_check(sync->sup);
	certificates_commit(sync->sup);
	gossip_reconcile(sync->sup);
	logswitch_turn(sync->sup);
	finish_when_recorded(sync);
}

static void roll_back(struct settings_sync *sync, const char *why)
{
	sync->sup->node.is_appendonly_proposed = false;
	close_blobs(sync->next_blob);
	drop_next(sync);
	/* A new number for the old content: generations only grow. */
	sync->sup->node.settings_generation = ++sync->last_generation;
	finish(sync, why);
}

static void commit_if_complete(struct settings_sync *sync)
{
	for (size_t i = 0; i < SLOTS_MAX; i++) {
		if (sync->is_awaited[i])
			return;
	}
	commit(sync);
}

static void on_deadline(struct ev_loop *loop, ev_timer *w, int events)
{
	struct settings_sync *sync = w->data;
	char why[128];
	uint32_t i = 0;

	(void)loop;
	(void)events;
	while (i < SLOTS_MAX - 1 && !sync->is_awaited[i])
		i++;
	snprintf(why, sizeof(why), "%s did not answer within %d ms",
		 slot_name(supervisor_slot(sync->sup, i)), SETTINGS_ACK_DEADLINE_MS);
	log_warn("settings: %s", why);
	roll_back(sync, why);
}

/* ---- a change begins
 * -------------------------------------------------------------------------- */

/* Brings sync->next to every role; decided later. */
static void propose(struct settings_sync *sync)
{
	const char *refusal;
	struct slot *slot;
	int err;

	if (logswitch_delays_change(sync->sup, sync->next.appendonly))
		return;
	refusal = logswitch_refusal(sync->sup, sync->next.appendonly);
	if (!refusal && follower_delays_change(sync->sup, &sync->next, &refusal))
		return;
	err = refusal ? 0 : make_next_blobs(sync);
	if (refusal || err != 0) {
		drop_next(sync);
		finish(sync, refusal ? refusal : strerror(-err));
		return;
	}
	sync->next_generation = ++sync->last_generation;
	sync->sup->node.is_appendonly_proposed =
		sync->next.appendonly != sync->sup->node.settings.appendonly;
	slots_each(slot, i, sync->sup)
	{
		if (is_of_users(sync) && slot->role != ROLE_PROXY) {
			slot->config_generation = sync->next_generation;
			continue;
		}
		/* Nothing waits for gossip and search: converge() tells them the outcome. */
		if (!slot->is_granted || !role_is_essential(slot->role))
			continue;
		sync->is_awaited[i] = true;
		send_config(slot, sync->next_blob, sync->next_generation);
	}
	ev_now_update(sync->sup->node.loop);
	ev_timer_set(&sync->deadline, SETTINGS_ACK_DEADLINE_MS / 1000.0, 0.0);
	ev_timer_start(sync->sup->node.loop, &sync->deadline);
	commit_if_complete(sync);
}

void settings_sync_resume(struct supervisor *sup)
{
	propose(sup->sync);
}

/* The next state begins as the present one. */
static void copy_present(struct settings_sync *sync)
{
	sync->next = sync->sup->node.settings;
	sync->next_users = (struct users_edit){ .users = &sync->sup->node.users };
}

static bool has_line(const struct change *change, const char *prefix)
{
	struct text_line line;

	for (const char *at = change->text; lines_next(&at, change->text + change->len, &line);) {
		if (line.len >= strlen(prefix) && memcmp(line.start, prefix, strlen(prefix)) == 0)
			return true;
	}
	return false;
}

/* requirepass is the default user's password. */
static const char *follow_requirepass(struct settings_sync *sync)
{
	if (strcmp(sync->sup->node.settings.requirepass, sync->next.requirepass) == 0 &&
	    !has_line(sync->change, "requirepass ="))
		return NULL;
	const char *refusal = users_wait_refusal(sync->sup);

	return refusal ? refusal
		       : users_edit_set_password(&sync->next_users, sync->next.requirepass);
}

static void send_preview(struct settings_sync *sync, const char *error)
{
	const struct config_preview preview = {
		.error = error,
		.files = { sync->next_given.len > 0 ? &sync->next_given_settings : NULL,
			   &sync->next_given },
		.next = &sync->next,
		.patch = &sync->next_users.patch,
		.warnings = &sync->warnings,
	};
	struct admin_client *client = admin_find(sync->change->client);

	if (client)
		config_report_send(client, sync->change->report, &preview);
}

/* The change is found to be none, or wrong. */
static void end_early(struct settings_sync *sync, const char *error)
{
	if (sync->change->kind == CHANGE_PREVIEW)
		send_preview(sync, error);
	drop_next(sync);
	finish(sync, error);
}

static void on_certificates_staged(struct supervisor *sup, const char *error)
{
	if (error || sup->sync->change->kind == CHANGE_PREVIEW)
		end_early(sup->sync, error);
	else
		propose(sup->sync);
}

/* Like propose(), with the TLS files read again. */
static void propose_with_certificates(struct settings_sync *sync)
{
	certificates_stage(sync->sup, &sync->next, on_certificates_staged);
}

static void begin_set(struct settings_sync *sync)
{
	char reason[SETTINGS_REASON_MAX];
	const char *why;

	copy_present(sync);
	if (!settings_apply_changes(&sync->next, sync->change->text, sync->change->len, reason) ||
	    !ulimits_allow_maxclients(&sync->next, reason)) {
		end_early(sync, reason);
		return;
	}
	why = follow_requirepass(sync);
	if (!why && !sync->sup->node.settings.replicaof[0] && !sync->next.replicaof[0] &&
	    has_line(sync->change, "replicaof ="))
		follower_note_master(sync->sup);
	if (!why && settings_changes_name_tls(sync->change->text, sync->change->len))
		propose_with_certificates(sync);
	else if (why || (settings_diff(&sync->sup->node.settings, &sync->next, NULL, NULL) == 0 &&
			 sync->next_users.patch.len == 0))
		end_early(sync, why);
	else
		propose(sync);
}

/* Makes the outcome for sync->next_given and these settings the next state. Otherwise appends the
 * reason to `errors`. `loaded` is as in struct config_inputs. */
static void resolve(struct settings_sync *sync, const struct settings *files,
		    const struct buf *loaded, struct buf *errors)
{
	const struct supervisor *sup = sync->sup;
	struct settings running = sup->node.settings;
	const struct config_inputs in = { .event = loaded ? CONFIG_ACL_LOAD : CONFIG_RELOAD,
					  .base = { &sup->node.given_settings,
						    &sup->node.given_users },
					  .running = { &running, &sup->node.users },
					  .files = { files, &sync->next_given },
					  .history = replicated_users_history(sup),
					  .loaded = loaded };
	struct config_outcome out;

	if (sync->has_wal_failed && !loaded) /* no command has set it, so the reload tries again */
		running.appendonly = sup->node.given_settings.appendonly;
	if (config_resolve(&in, &out)) {
		sync->next = out.settings;
		users_copy(&sync->next_users.patch, &out.patch);
		buf_append(&sync->warnings, out.warnings.data, out.warnings.len);
	} else {
		buf_append_str(errors, out.error);
	}
	config_outcome_fini(&out);
	settings_wipe(&running);
}

/* Ends the change if there are errors, and returns true then. Frees them. */
static bool end_on_errors(struct settings_sync *sync, struct buf *errors)
{
	const bool has_errors = errors->len > 0;

	if (sync->change->kind == CHANGE_RELOAD)
		options_log_errors(errors);
	buf_append(errors, "", 1);
	if (has_errors)
		end_early(sync, errors->data);
	buf_free(errors);
	return has_errors;
}

static void on_loaded(struct supervisor *sup, const char *error, const struct config_loaded *loaded)
{
	struct settings_sync *sync = sup->sync;
	struct settings *files = &sync->next_given_settings;
	struct buf errors = { 0 };

	if (error) {
		buf_append_str(&errors, error);
	} else {
		copy_present(sync);
		*files = *loaded->settings;
		users_copy(&sync->next_given, loaded->users);
		superseded_replace(sup, files);
		if (settings_accept_reload(&sup->node.settings, files, &errors))
			resolve(sync, files, NULL, &errors);
		else
			buf_append_str(&errors, "to change these: systemctl restart bulkhead\n");
		files->shards = loaded->settings->shards;
		memcpy(files->colocate, loaded->settings->colocate, sizeof(files->colocate));
	}
	if (!end_on_errors(sync, &errors))
		propose_with_certificates(sync);
}

static void begin_reload(struct settings_sync *sync)
{
	struct supervisor *sup = sync->sup;
	const bool is_only_shown =
		sync->change->kind == CHANGE_PREVIEW && sync->change->report != CONFIG_DRY_RUN;

	if (sync->change->kind == CHANGE_RELOAD)
		notify_reloading();
	if (sup->options.config_path || sup->options.has_other_files ||
	    sup->node.settings.aclfile[0] || sup->node.settings.sentinel_config[0]) {
		config_files_run(sup, CONFIG_FILES_LOAD, on_loaded);
	} else if (sup->node.certificates >= 0 || sup->node.has_gossip ||
		   sup->node.settings.otlp_headers_file[0] ||
		   sup->node.settings.archive_credentials[0] || is_only_shown) {
		copy_present(sync);
		sync->next_given_settings = sup->node.given_settings;
		propose_with_certificates(sync);
	} else {
		end_early(sync, "the server runs without a configuration file");
	}
}

static void on_users_loaded(struct supervisor *sup, const char *error,
			    const struct config_loaded *loaded)
{
	struct settings_sync *sync = sup->sync;
	struct buf errors = { 0 };

	if (error) {
		end_early(sync, error);
		return;
	}
	users_copy(&sync->next_given, loaded->given_users);
	resolve(sync, &sup->node.given_settings, loaded->users, &errors);
	if (!end_on_errors(sync, &errors))
		propose(sync);
}

static void on_written(struct supervisor *sup, const char *error,
		       const struct config_loaded *loaded)
{
	(void)loaded;
	drop_next(sup->sync);
	if (error)
		finish(sup->sync, error);
	else
		finish_when_recorded(sup->sync);
}

static void begin_users(struct settings_sync *sync)
{
	struct change *change = sync->change;
	struct users_change result;

	copy_present(sync);
	result = users_change(&sync->next, change->text, change->len, &sync->next_users,
			      &change->reply);
	const char *refusal = result.must_save ? NULL : users_wait_refusal(sync->sup);

	if (refusal)
		end_early(sync, refusal);
	else if (result.must_load)
		config_files_run(sync->sup, CONFIG_FILES_LOAD_USERS, on_users_loaded);
	else if (result.must_save)
		config_files_run(sync->sup, CONFIG_FILES_SAVE_USERS, on_written);
	else if (!result.error && sync->next_users.patch.len > 0)
		propose(sync);
	else
		end_early(sync, result.error);
}

static void begin_peer_users(struct settings_sync *sync)
{
	struct change *change = sync->change;

	copy_present(sync);
	change->was_missed =
		replicated_users_merge(sync->sup,
				       (struct slice){ (const uint8_t *)change->text, change->len },
				       &sync->next_users, &change->accepted);
	if (change->accepted.len > 0)
		propose(sync);
	else
		end_early(sync, NULL);
}

static void on_rewritten(struct supervisor *sup, const char *error,
			 const struct config_loaded *loaded)
{
	char text[SETTINGS_REASON_MAX + 64];

	if (error) {
		snprintf(text, sizeof(text), "Rewriting config file: %s", error);
		log_info("CONFIG REWRITE: ERR %s", text);
	} else {
		log_info("CONFIG REWRITE: %s was rewritten", sup->options.config_path);
	}
	on_written(sup, error ? text : NULL, loaded);
}

static void begin_rewrite(struct settings_sync *sync)
{
	if (sync->sup->options.config_path)
		config_files_run(sync->sup, CONFIG_FILES_REWRITE, on_rewritten);
	else
		finish(sync, "The server is running without a config file");
}

static void start_next(struct settings_sync *sync)
{
	struct list *first = sync->queue.next;

	if (sync->change || list_empty(&sync->queue) || is_switching_shards(&sync->sup->node))
		return;
	list_remove(first);
	sync->change = list_container(first, struct change, link);
	sync->sup->node.is_changing_settings = true;
	switch (sync->change->kind) {
	case CHANGE_SET:
		begin_set(sync);
		break;
	case CHANGE_RELOAD:
	case CHANGE_PREVIEW:
		begin_reload(sync);
		break;
	case CHANGE_USERS:
		begin_users(sync);
		break;
	case CHANGE_PEER_USERS:
		begin_peer_users(sync);
		break;
	case CHANGE_MACHINE:
		copy_present(sync);
		(void)settings_follow_memory(&sync->next, cgroup_memory()->bytes);
		propose(sync);
		break;
	case CHANGE_REWRITE:
		begin_rewrite(sync);
		break;
	}
}

/* Changes in the queue that come from where this one does. */
static unsigned count_waiting(struct settings_sync *sync, const struct change *like)
{
	unsigned n = 0;

	list_each (it, &sync->queue) {
		const struct change *other = list_container(it, struct change, link);

		n += other->proxy == like->proxy && (like->proxy || other->kind == like->kind);
	}
	return n;
}

/* Queues a change, or answers it at once if there are too many. */
static void submit(struct settings_sync *sync, struct change *change)
{
	if (count_waiting(sync, change) >= SETTINGS_QUEUE_MAX) {
		answer(sync, change, "too many changes are in progress; try again");
		mem_free(change);
		return;
	}
	if (change->kind == CHANGE_RELOAD)
		list_insert(&sync->queue, &change->link);
	else
		list_append(&sync->queue, &change->link);
	start_next(sync);
}

static struct change *new_change(enum change_kind kind, const char *text, size_t len)
{
	struct change *change = mem_calloc(1, sizeof(*change) + len);

	list_init(&change->link);
	change->kind = kind;
	change->len = len;
	if (len > 0)
		memcpy(change->text, text, len);
	return change;
}

/* ---- calls from other modules --------------------------------------------------------------- */

static void submit_from(struct slot *proxy, enum change_kind kind,
			const struct control_request *request, const char *text, size_t len)
{
	struct change *change = new_change(kind, text, len);

	change->proxy = proxy;
	change->proxy_generation = proxy->generation;
	change->request_id = request->id;
	submit(proxy->sup->sync, change);
}

void settings_sync_set(struct slot *proxy, const struct control_request *request, const char *text,
		       size_t len)
{
	submit_from(proxy, CHANGE_SET, request, text, len);
}

void settings_sync_change(struct supervisor *sup, const char *text, size_t len)
{
	submit(sup->sync, new_change(CHANGE_SET, text, len));
}

void settings_sync_follow_machine(struct supervisor *sup)
{
	struct settings trial = sup->node.settings;

	if (!sup->sync->change && list_empty(&sup->sync->queue) && !sup->node.is_stopping &&
	    settings_follow_memory(&trial, cgroup_memory()->bytes))
		submit(sup->sync, new_change(CHANGE_MACHINE, NULL, 0));
	settings_wipe(&trial);
}

void settings_sync_users(struct slot *proxy, const struct control_request *request,
			 const char *words, size_t len)
{
	submit_from(proxy, CHANGE_USERS, request, words, len);
}

void settings_sync_peer_users(struct supervisor *sup, const void *notices, size_t len)
{
	submit(sup->sync, new_change(CHANGE_PEER_USERS, notices, len));
}

static void submit_for(struct supervisor *sup, uint64_t client, struct change *change)
{
	change->client = client;
	submit(sup->sync, change);
}

void settings_sync_reload(struct supervisor *sup, uint64_t client)
{
	submit_for(sup, client, new_change(CHANGE_RELOAD, NULL, 0));
}

void settings_sync_preview(struct supervisor *sup, uint64_t client, enum config_report report)
{
	struct change *change = new_change(CHANGE_PREVIEW, NULL, 0);

	change->report = report;
	submit_for(sup, client, change);
}

void settings_sync_set_for(struct supervisor *sup, uint64_t client, const char *text, size_t len)
{
	submit_for(sup, client, new_change(CHANGE_SET, text, len));
}

void settings_sync_rewrite_for(struct supervisor *sup, uint64_t client)
{
	submit_for(sup, client, new_change(CHANGE_REWRITE, NULL, 0));
}

void settings_sync_rewrite(struct slot *proxy, const struct control_request *request)
{
	submit_from(proxy, CHANGE_REWRITE, request, NULL, 0);
}

/* A role's words go to clients and to an operator's terminal. */
static void make_printable(char *text)
{
	for (; *text; text++) {
		if ((*text < 0x20 || *text > 0x7e) && *text != '\n')
			*text = '?';
	}
}

/* The inverse of supervisor_slot(). */
static uint32_t position_of(const struct slot *slot)
{
	if (slot->role == ROLE_SEARCH)
		return slot->sup->node.proxies + slot->sup->node.shards +
		       slot->sup->node.has_gossip;
	if (slot->role == ROLE_GOSSIP)
		return slot->sup->node.proxies + slot->sup->node.shards;
	return slot->role == ROLE_PROXY ? slot->index : slot->sup->node.proxies + slot->index;
}

void settings_sync_acknowledged(struct slot *slot, const struct control_config_ack *ack,
				const char *reason, size_t reason_len)
{
	struct settings_sync *sync = slot->sup->sync;
	uint32_t i = position_of(slot);
	char why[SETTINGS_REASON_MAX];

	if (!ack->accepted) {
		snprintf(why, sizeof(why), "%s: %.*s", slot_name(slot),
			 (int)strnlen(reason, reason_len), reason);
		make_printable(why);
		log_warn("settings refused by %s", why);
	}
	if (!sync->change || ack->config_generation != sync->next_generation ||
	    !sync->is_awaited[i])
		return;
	sync->is_awaited[i] = false;
	if (ack->accepted)
		commit_if_complete(sync);
	else
		roll_back(sync, why);
}

void settings_sync_greet(struct slot *slot)
{
	send_config(slot, slot->sup->sync->blob, slot->sup->node.settings_generation);
	drop_proxy_blob(slot->sup->sync);
	certificates_send(slot);
}

void settings_sync_gone(struct slot *slot)
{
	struct settings_sync *sync = slot->sup->sync;
	uint32_t i = position_of(slot);

	if (!sync->change || !sync->is_awaited[i])
		return;
	sync->is_awaited[i] = false;
	commit_if_complete(sync);
}

static void renew_worker_blob(struct settings_sync *sync)
{
	close_blobs(sync->blob);
	sync->blob[ROLE_WORKER] = make_worker_blob(&sync->sup->node.settings);
	if (sync->blob[ROLE_WORKER] < 0)
		fatal(EX_OSERR, "cannot create the settings blob: %s",
		      strerror(-sync->blob[ROLE_WORKER]));
}

void settings_sync_set_shards(struct supervisor *sup, const char *rule)
{
	BH_ASSERT(!sup->sync->change);
	snprintf(sup->node.settings.colocate, sizeof(sup->node.settings.colocate), "%s", rule);
	sup->node.settings.shards = (int)sup->node.shards;
	renew_worker_blob(sup->sync);
}

void settings_sync_continue(struct supervisor *sup)
{
	start_next(sup->sync);
}

void settings_sync_init(struct supervisor *sup)
{
	struct settings_sync *sync = mem_calloc(1, sizeof(*sync));

	sync->sup = sup;
	sync->sup->node.settings_generation = sync->last_generation = 1;
	sync->holds_logins = users_wait_holds_logins(sup);
	list_init(&sync->queue);
	ev_init(&sync->deadline, on_deadline);
	sync->deadline.data = sync;
	for (int role = 0; role < ROLE__COUNT; role++)
		sync->blob[role] = sync->next_blob[role] = -1;
	renew_worker_blob(sync);
	sup->sync = sync;
}
