/*
 * A change of settings or users is a transaction of its own kind:
 *
 *   validate here ──> CONFIG (generation n) to every live role ─> all accept: n is in force
 *                                                      └> one refuses, or is silent too long:
 *                                                          the old settings go out as n + 1
 *
 * One change is under way at a time, the others wait in a queue that is bounded for each source, so
 * that no proxy takes the place of another; an operator's reload goes before all of them. A role
 * that starts meanwhile gets the settings in force, and is brought along when the change is
 * decided. Users are changed and rolled back like a setting, and together with requirepass.
 */
#include "config-local.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/base/lines.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/users.h"
#include "bulkhead/jobs/imports.h"
#include "bulkhead/jobs/wal.h"
#include "bulkhead/supervisor/cgroup.h"
#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/notify.h"
#include "bulkhead/supervisor/superseded.h"
#include "bulkhead/supervisor/ulimits.h"

enum {
	QUEUE_MAX = 64, /* changes of one proxy, or reloads, that wait for their turn */
	ACK_DEADLINE_MS = 5000,
	RECORD_MS = 2000, /* that the reply to a change waits for the state files */
	ERROR_MAX = USERS_ERROR_MAX + 64,
	NO_PROXY = BH_PROXIES_MAX,
};

struct change {
	struct list link;
	enum change_kind kind;
	uint32_t proxy; /* who asked; NO_PROXY: an admin client, a peer, or this process */
	uint32_t proxy_generation;
	uint64_t request_id;
	uint64_t client;     /* admin client; 0: none */
	struct buf reply;    /* USERS: in RESP; empty: +OK */
	struct buf accepted; /* PEER_USERS: the notices that it applies */
	bool was_missed;     /* PEER_USERS: USERS_MISSED */
	size_t len;
	char text[];
};

static struct node *node;
static struct list queue;
static struct change *change;    /* under way */
static uint64_t last_generation; /* given out */
static bool has_wal_failed;      /* appendonly is off by no command: the WAL could not be created */

/* The outcome of the change under way, if all accept it. */
static struct {
	struct settings settings;
	struct users_edit users;
	struct settings given_settings; /* if the files have been read again */
	struct buf given_users;         /* likewise; otherwise empty */
	struct buf warnings;            /* lines for the operator */
	uint64_t generation;
	uint64_t awaited[ROLE__COUNT]; /* sets of indexes */
	ev_timer deadline;
} next;

static void start_next(void);

/* Returns true if the change concerns only proxies. */
static bool is_of_users(void)
{
	return change->kind == CHANGE_USERS || change->kind == CHANGE_PEER_USERS;
}

static bool is_preview(void)
{
	return change->kind >= CHANGE_DRY_RUN;
}

/* Returns true for the change that ends a failed attempt to turn the WAL on. */
static bool is_set_back(const struct change *c)
{
	return c->kind == CHANGE_SET && c->proxy == NO_PROXY && c->client == 0;
}

/* Between two changes. The permission to log in travels with the users that it is for. */
static void follow_users_wait(void)
{
	replicated_users_confirm(node);
	if (!settings_send_admit_logins(node))
		return;
	node->settings_generation = ++last_generation;
	settings_send_converge(node);
}

/* ---- a change comes to its end ---- */

static void answer_proxy(const struct change *c, const char *error)
{
	const struct role_status proxy = role_status(node, ROLE_PROXY, c->proxy);
	const struct control_request result = { .id = c->request_id, .result = error ? 1 : 0 };
	char text[ERROR_MAX];

	if (proxy.generation != c->proxy_generation || !proxy.is_granted)
		return;
	if (error)
		snprintf(text, sizeof(text), "ERR %s%s",
			 c->kind == CHANGE_SET ? "CONFIG SET failed - " : "", error);
	role_send_tail(node, ROLE_PROXY, c->proxy, CONTROL_RESULT, &result, sizeof(result),
		       error ? text : c->reply.data, error ? strlen(text) : c->reply.len);
}

static void answer_reload(const struct change *c, const char *error)
{
	if (error)
		log_error("reload refused, nothing was changed: %s", error);
	else
		log_info("configuration reloaded");
	notify_send("READY=1\nSTATUS=%s", error ? "Reload refused, see the server log" : "Running");
	admin_reload_done(c->client, error, &next.warnings);
}

/* Tells whoever asked; `error` is NULL on success. A peer or the tick repeats what has failed. */
static void answer(const struct change *c, const char *error)
{
	if (c->kind == CHANGE_RELOAD)
		answer_reload(c, error);
	else if (c->kind == CHANGE_RENEWAL)
		renewal_done(error);
	else if (c->client != 0)
		admin_change_done(c->client, error);
	else if (c->proxy != NO_PROXY)
		answer_proxy(c, error);
	else if (is_set_back(c))
		logswitch_set_back(error);
}

static void drop_next(void)
{
	certificates_discard();
	settings_wipe(&next.settings);
	buf_free(&next.users.patch);
	buf_free(&next.given_users);
}

static void finish(const char *error)
{
	struct change *ended = change;

	drop_next();
	change = NULL;
	node->is_changing_settings = false;
	answer(ended, error);
	buf_free(&next.warnings);
	settings_wipe(&next.given_settings);
	buf_free(&ended->reply);
	buf_free(&ended->accepted);
	mem_free(ended);
	follow_users_wait();
	settings_send_converge(node);
	start_next();
}

static int do_nothing(struct disk_job *job)
{
	(void)job;
	return 0;
}

static void on_recorded(struct disk_job *job, int result)
{
	char reason[SETTINGS_REASON_MAX];

	(void)job;
	(void)result;
	replicated_users_on_saved(node);
	finish(change->kind == CHANGE_REWRITE ? config_report_unsaved(node, reason) : NULL);
}

/* A successful change is confirmed once it would survive a crash. It is in force already, so a disk
 * that does not respond delays the reply only for a while. */
static void finish_when_recorded(void)
{
	/* It follows the writes of the state files in their queue. */
	static struct disk_job barrier = { .what = "waiting",
					   .run = do_nothing,
					   .done = on_recorded,
					   .timed_out = disk_give_up,
					   .timeout_ms = RECORD_MS,
					   .owner = &barrier };

	replicated_users_commit(node, &next.users.patch, &change->accepted, change->was_missed);
	settings_send_converge(node);
	disk_submit(DISK_STATE, &barrier);
}

static void end_proposal(bool is_accepted)
{
	ev_timer_stop(node->loop, &next.deadline);
	memset(next.awaited, 0, sizeof(next.awaited));
	node->is_appendonly_proposed = false;
	/* The old content gets a new number, because generations only grow. */
	node->settings_generation = is_accepted ? next.generation : ++last_generation;
	settings_send_settle(is_accepted);
}

static void note_secret(void *has_secret, enum settings_id id)
{
	*(bool *)has_secret |= (settings_flags(id) & SETTING_SENSITIVE) != 0;
}

static void commit_users(void)
{
	const bool required_auth = users_require_auth(&node->users);

	if (next.users.patch.len == 0)
		return;
	if (change->kind == CHANGE_PEER_USERS)
		log_info("users changed by another member");
	else if (change->proxy != NO_PROXY)
		log_info("users changed by a client of %s",
			 role_slot_name(ROLE_PROXY, change->proxy));
	else
		log_info("users changed");
	users_text_apply(&node->users, &next.users.patch);
	if (next.given_users.len == 0 && required_auth && !users_require_auth(&node->users))
		log_warn(USERS_AUTH_OFF); /* of the files, the resolver has said so */
}

static void commit(void)
{
	struct settings old = node->settings;
	const bool is_of_files = next.given_users.len > 0;
	const bool is_own = is_set_back(change) || change->kind == CHANGE_MACHINE;
	/* The files have been read again, or a replaced password must leave the disk. */
	bool saves_all = change->kind == CHANGE_RELOAD || is_of_files;

	if (is_of_files || change->proxy == NO_PROXY)
		config_report_audit(is_of_files ? "files"
				    : is_own    ? "server"
						: "cluster",
				    &old, &next.settings, &next.users.patch);
	commit_users();
	if (old.appendonly != next.settings.appendonly)
		has_wal_failed = is_set_back(change);
	if (change->kind == CHANGE_RELOAD)
		node->given_settings = next.given_settings;
	if (is_of_files)
		users_copy(&node->given_users, &next.given_users);
	options_log_lines(LOG_LEVEL_WARN, &next.warnings);
	node->settings = next.settings;
	end_proposal(true);
	settings_diff(&old, &node->settings, note_secret, &saves_all);
	config_report_changes(&old, &node->settings);
	settings_warn_ineffective(&old, &node->settings);
	follower_settings_changed(node, &old);
	settings_wipe(&old);
	settings_apply_log_level(&node->settings);
	if (saves_all)
		overrides_save(node);
	else
		overrides_save_change(node, &next.users.patch);
	if (!is_of_users())
		secret_files_check(node);
	certificates_commit(node);
	gossip_reconcile(node);
	logswitch_turn(node);
	finish_when_recorded();
}

static void roll_back(const char *why)
{
	end_proposal(false);
	finish(why);
}

static void commit_if_complete(void)
{
	if ((next.awaited[ROLE_PROXY] | next.awaited[ROLE_WORKER]) == 0)
		commit();
}

static void on_deadline(struct ev_loop *loop, ev_timer *w, int events)
{
	const enum role role = next.awaited[ROLE_PROXY] != 0 ? ROLE_PROXY : ROLE_WORKER;
	char why[128];

	(void)loop;
	(void)w;
	(void)events;
	snprintf(why, sizeof(why), "%s did not answer within %d ms",
		 role_slot_name(role, (uint32_t)__builtin_ctzll(next.awaited[role])),
		 ACK_DEADLINE_MS);
	log_warn("settings: %s", why);
	roll_back(why);
}

/* ---- a change begins ---- */

/* Brings `next` to every role; decided later. */
static void propose(void)
{
	const char *refusal;
	struct role_status process;
	int err = 0;

	if (logswitch_delays_change(node, next.settings.appendonly))
		return;
	refusal = logswitch_refusal(node, next.settings.appendonly);
	if (!refusal && follower_delays_change(node, &next.settings, &refusal))
		return;
	if (!refusal)
		err = settings_send_stage(&next.settings, is_of_users(),
					  change->was_missed ? USERS_MISSED : USERS_PATCH,
					  &next.users.patch);
	if (refusal || err != 0) {
		finish(refusal ? refusal : strerror(-err));
		return;
	}
	next.generation = ++last_generation;
	node->is_appendonly_proposed = next.settings.appendonly != node->settings.appendonly;
	roles_each(process, i, node)
	{
		if (settings_send_propose(node, &process, next.generation))
			next.awaited[process.role] |= 1ull << process.index;
	}
	ev_now_update(node->loop);
	ev_timer_set(&next.deadline, ACK_DEADLINE_MS / 1000.0, 0.0);
	ev_timer_start(node->loop, &next.deadline);
	commit_if_complete();
}

static bool has_line(const char *prefix)
{
	struct text_line line;

	for (const char *at = change->text; lines_next(&at, change->text + change->len, &line);) {
		if (line.len >= strlen(prefix) && memcmp(line.start, prefix, strlen(prefix)) == 0)
			return true;
	}
	return false;
}

/* requirepass is the default user's password. */
static const char *follow_requirepass(void)
{
	if (strcmp(node->settings.requirepass, next.settings.requirepass) == 0 &&
	    !has_line("requirepass ="))
		return NULL;
	const char *refusal = users_wait_refusal(node);

	return refusal ? refusal : users_edit_set_password(&next.users, next.settings.requirepass);
}

/* Ends a reload or its preview without a proposal. */
static void end_reload(const char *error)
{
	const struct config_preview preview = {
		.error = error,
		.files = { next.given_users.len > 0 ? &next.given_settings : NULL,
			   &next.given_users },
		.next = &next.settings,
		.patch = &next.users.patch,
		.warnings = &next.warnings,
	};
	struct admin_client *client = is_preview() ? admin_find(change->client) : NULL;

	if (client)
		config_report_send(node, client, change->kind, &preview);
	finish(error);
}

static void on_certificates_staged(const char *error)
{
	if (error || is_preview())
		end_reload(error);
	else
		propose();
}

/* Like propose(), with the TLS files read again. */
static void propose_with_certificates(void)
{
	certificates_stage(node, &next.settings, change->kind == CHANGE_RENEWAL,
			   on_certificates_staged);
}

static void begin_set(void)
{
	char reason[SETTINGS_REASON_MAX];
	const char *why;

	if (!settings_apply_changes(&next.settings, change->text, change->len, reason) ||
	    !ulimits_allow_maxclients(&next.settings, reason)) {
		finish(reason);
		return;
	}
	why = follow_requirepass();
	if (!why && !node->settings.replicaof[0] && !next.settings.replicaof[0] &&
	    has_line("replicaof ="))
		follower_note_master(node);
	if (!why && settings_changes_name_tls(change->text, change->len))
		propose_with_certificates();
	else if (why || (settings_diff(&node->settings, &next.settings, NULL, NULL) == 0 &&
			 next.users.patch.len == 0))
		finish(why);
	else
		propose();
}

/* Makes the outcome for next.given_users and these settings the next state. Otherwise appends the
 * reason to `errors`. `loaded` is as in struct config_inputs. */
static void resolve(const struct settings *files, const struct buf *loaded, struct buf *errors)
{
	struct settings running = node->settings;
	const struct config_inputs in = { .event = loaded ? CONFIG_ACL_LOAD : CONFIG_RELOAD,
					  .base = { &node->given_settings, &node->given_users },
					  .running = { &running, &node->users },
					  .files = { files, &next.given_users },
					  .history = replicated_users_history(node),
					  .loaded = loaded };
	struct config_outcome out;

	if (has_wal_failed && !loaded) /* no command has set it, so the reload tries again */
		running.appendonly = node->given_settings.appendonly;
	if (config_resolve(&in, &out)) {
		next.settings = out.settings;
		users_copy(&next.users.patch, &out.patch);
		buf_append(&next.warnings, out.warnings.data, out.warnings.len);
	} else {
		buf_append_str(errors, out.error);
	}
	config_outcome_fini(&out);
	settings_wipe(&running);
}

/* Ends the change if there are errors, and returns true then. Frees them. */
static bool end_on_errors(struct buf *errors)
{
	const bool has_errors = errors->len > 0;

	if (change->kind == CHANGE_RELOAD)
		options_log_lines(LOG_LEVEL_ERROR, errors);
	buf_append(errors, "", 1);
	if (has_errors)
		end_reload(errors->data);
	buf_free(errors);
	return has_errors;
}

static void on_loaded(const char *error, const struct config_loaded *loaded)
{
	struct settings *files = &next.given_settings;
	struct buf errors = { 0 };

	if (error) {
		buf_append_str(&errors, error);
	} else {
		*files = *loaded->settings;
		users_copy(&next.given_users, loaded->users);
		superseded_replace(node, files);
		if (settings_accept_reload(&node->settings, files, &errors))
			resolve(files, NULL, &errors);
		else
			buf_append_str(&errors, "to change these: systemctl restart bulkhead\n");
		files->shards = loaded->settings->shards;
		memcpy(files->colocate, loaded->settings->colocate, sizeof(files->colocate));
	}
	if (!end_on_errors(&errors))
		propose_with_certificates();
}

static void begin_reload(void)
{
	const struct settings *s = &node->settings;

	if (change->kind == CHANGE_RELOAD)
		notify_reloading();
	if (options_have_files() || s->aclfile[0] || s->sentinel_config[0]) {
		config_files_run(node, CONFIG_FILES_LOAD, on_loaded);
	} else if (node->certificates >= 0 || node->has_gossip || s->otlp_headers_file[0] ||
		   s->archive_credentials[0] || change->kind >= CHANGE_SHOW) {
		next.given_settings = node->given_settings;
		propose_with_certificates();
	} else {
		end_reload("the server runs without a configuration file");
	}
}

static void on_users_loaded(const char *error, const struct config_loaded *loaded)
{
	struct buf errors = { 0 };

	if (error) {
		finish(error);
		return;
	}
	users_copy(&next.given_users, loaded->given_users);
	resolve(&node->given_settings, loaded->users, &errors);
	if (!end_on_errors(&errors))
		propose();
}

static void on_written(const char *error, const struct config_loaded *loaded)
{
	(void)loaded;
	if (error)
		finish(error);
	else
		finish_when_recorded();
}

static void begin_users(void)
{
	const struct users_change result = users_change(&next.settings, change->text, change->len,
							&next.users, &change->reply);
	const char *refusal = result.must_save ? NULL : users_wait_refusal(node);

	if (refusal)
		finish(refusal);
	else if (result.must_load)
		config_files_run(node, CONFIG_FILES_LOAD_USERS, on_users_loaded);
	else if (result.must_save)
		config_files_run(node, CONFIG_FILES_SAVE_USERS, on_written);
	else if (!result.error && next.users.patch.len > 0)
		propose();
	else
		finish(result.error);
}

static void begin_peer_users(void)
{
	const struct slice notices = { (const uint8_t *)change->text, change->len };

	change->was_missed = replicated_users_merge(node, notices, &next.users, &change->accepted);
	if (change->accepted.len > 0)
		propose();
	else
		finish(NULL);
}

static void on_rewritten(const char *error, const struct config_loaded *loaded)
{
	char text[SETTINGS_REASON_MAX + 64];

	if (error) {
		snprintf(text, sizeof(text), "Rewriting config file: %s", error);
		log_info("CONFIG REWRITE: ERR %s", text);
	} else {
		log_info("CONFIG REWRITE: %s was rewritten", options_config_path());
	}
	on_written(error ? text : NULL, loaded);
}

static void start_next(void)
{
	if (change || list_empty(&queue) || is_switching_shards(node))
		return;
	change = list_container(queue.next, struct change, link);
	list_remove(&change->link);
	node->is_changing_settings = true;
	next.settings = node->settings;
	next.users = (struct users_edit){ .users = &node->users };
	switch (change->kind) {
	case CHANGE_SET:
		begin_set();
		break;
	case CHANGE_USERS:
		begin_users();
		break;
	case CHANGE_PEER_USERS:
		begin_peer_users();
		break;
	case CHANGE_REWRITE:
		if (options_config_path())
			config_files_run(node, CONFIG_FILES_REWRITE, on_rewritten);
		else
			finish("The server is running without a config file");
		break;
	case CHANGE_MACHINE:
		(void)settings_follow_memory(&next.settings, cgroup_memory()->bytes);
		propose();
		break;
	case CHANGE_RENEWAL:
		propose_with_certificates();
		break;
	case CHANGE_RELOAD:
	case CHANGE_DRY_RUN:
	case CHANGE_SHOW:
	case CHANGE_SHOW_JSON:
		begin_reload();
		break;
	}
}

/* Queues a copy of `head` with its text, or answers at once if its source has too many waiting. */
static void submit(const struct change *head, const void *text)
{
	unsigned waiting = 0;

	list_each (it, &queue) {
		const struct change *other = list_container(it, struct change, link);

		waiting += other->proxy == head->proxy &&
			   (head->proxy != NO_PROXY || other->kind == head->kind);
	}
	if (waiting >= QUEUE_MAX) {
		answer(head, "too many changes are in progress; try again");
		return;
	}
	struct change *c = mem_calloc(1, sizeof(*c) + head->len);

	*c = *head;
	if (c->len > 0)
		memcpy(c->text, text, c->len);
	list_init(&c->link);
	if (c->kind == CHANGE_RELOAD)
		list_insert(&queue, &c->link);
	else
		list_append(&queue, &c->link);
	start_next();
}

/* ---- calls from other modules ---- */

void settings_sync_open(struct node *writable)
{
	node = writable;
	node->settings_generation = last_generation = 1;
	list_init(&queue);
	ev_init(&next.deadline, on_deadline);
	settings_send_renew(node);
}

void settings_sync_tick(const struct node *unused)
{
	(void)unused;
	if (logswitch_has_delayed_change())
		propose();
	if (!change && !is_switching_shards(node))
		follow_users_wait();
}

void settings_sync_submit(enum change_kind kind, uint64_t client, const void *text, size_t len)
{
	submit(&(struct change){ .kind = kind, .proxy = NO_PROXY, .client = client, .len = len },
	       text);
}

void settings_sync_request(enum change_kind kind, uint32_t proxy, const struct control_message *msg)
{
	const struct control_request *request = (const void *)msg->payload;
	const struct change head = {
		.kind = kind,
		.proxy = proxy,
		.proxy_generation = role_status(node, ROLE_PROXY, proxy).generation,
		.request_id = request->id,
		.len = msg->head.len - sizeof(*request),
	};

	submit(&head, request + 1);
}

void settings_sync_follow_machine(void)
{
	struct settings trial = node->settings;

	if (!change && list_empty(&queue) && !node->is_stopping &&
	    settings_follow_memory(&trial, cgroup_memory()->bytes))
		settings_sync_submit(CHANGE_MACHINE, 0, NULL, 0);
	settings_wipe(&trial);
}

void settings_sync_resume(void)
{
	propose();
}

/* A role's words go to clients and to an operator's terminal. */
static void make_printable(char *text)
{
	for (; *text; text++) {
		if ((*text < 0x20 || *text > 0x7e) && *text != '\n')
			*text = '?';
	}
}

/* Returns false if the process's answer was not awaited. */
static bool stop_awaiting(enum role role, uint32_t index)
{
	const bool was_awaited = next.awaited[role] >> index & 1;

	next.awaited[role] &= ~(1ull << index);
	return was_awaited;
}

void settings_sync_acknowledged(enum role role, uint32_t index, const struct control_message *msg)
{
	const struct control_config_ack *ack = (const void *)msg->payload;
	const char *reason = (const char *)(ack + 1);
	char why[SETTINGS_REASON_MAX];

	if (!ack->accepted) {
		snprintf(why, sizeof(why), "%s: %.*s", role_slot_name(role, index),
			 (int)strnlen(reason, msg->head.len - sizeof(*ack)), reason);
		make_printable(why);
		log_warn("settings refused by %s", why);
	}
	if (ack->config_generation != next.generation || !stop_awaiting(role, index))
		return;
	if (ack->accepted)
		commit_if_complete();
	else
		roll_back(why);
}

void settings_sync_gone(enum role role, uint32_t index)
{
	if (stop_awaiting(role, index))
		commit_if_complete();
}

void settings_sync_set_shards(const char *rule)
{
	BH_ASSERT(!change);
	snprintf(node->settings.colocate, sizeof(node->settings.colocate), "%s", rule);
	node->settings.shards = (int)node->shards;
	settings_send_renew(node);
}

void settings_sync_continue(void)
{
	start_next();
}
