#include "config-local.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/json.h"
#include "bulkhead/command/acl.h"

#define MASK "(hidden)"
#define ROW_FORMAT "%-36s %-12s %-16s %s\n"

enum state { UNSAVED, OVERRIDDEN, PENDING_RELOAD, PENDING_RESTART, EDIT_DROPPED, STATES };

static const char *const state_names[STATES] = { "unsaved", "overridden", "pending_reload",
						 "pending_restart", "edit_dropped" };

struct row {
	const char *name, *value, *source;
	const char *configured; /* the files' value if that is another, or NULL */
	bool is[STATES];
};

/* When each SETTING_RESTART_ROLE setting has changed last, on the monotonic clock. */
static uint64_t changed_ns[SETTINGS_COUNT];

/* ---- settings ---- */

/* An endpoint's URL can have a password too. */
static const char *shown_value(const struct settings *s, enum settings_id id,
			       char scratch[SETTINGS_VALUE_MAX])
{
	if (settings_get(s, id, scratch) == 0 ||
	    !((settings_flags(id) & SETTING_SENSITIVE) ||
	      (strstr(settings_name(id), "-endpoint") && strchr(scratch, '@'))))
		return scratch;
	explicit_bzero(scratch, SETTINGS_VALUE_MAX);
	return MASK;
}

/* Two automatic values count as the same. */
static bool settings_differ(const struct settings *a, const struct settings *b, enum settings_id id)
{
	return !(a->is_auto[id] && b->is_auto[id]) && !settings_equal(a, b, id);
}

static const char *configured_source(const struct settings *s, enum settings_id id)
{
	const unsigned sources = s->sources[id];

	if (sources & (SETTING_FROM_OPTION | SETTING_FROM_ENVIRONMENT))
		return sources & SETTING_FROM_OPTION ? "option" : "environment";
	if (sources != 0)
		return sources & SETTING_FROM_FILE ? "file" : "sentinel";
	return s->is_auto[id] ? "auto" : "default";
}

static bool has_older_process(const struct node *node, uint64_t since_ns)
{
	struct role_status process;

	roles_each(process, i, node)
	{
		if (process.is_granted && process.spawned_ns < since_ns)
			return true;
	}
	return false;
}

static void put_row(const struct row *row, bool is_json, struct buf *out)
{
	struct buf states = { 0 };

	if (is_json) {
		json_begin_row(out);
		json_put_string(out, "name", row->name);
		json_put_string(out, "value", row->value);
		json_put_string(out, "source", row->source);
		if (row->configured)
			json_put_string(out, "configured", row->configured);
		for (enum state i = 0; i < STATES; i++)
			json_put_bool(out, state_names[i], row->is[i]);
		json_end_object(out);
		return;
	}
	for (enum state i = 0; i < STATES; i++) {
		if (row->is[i])
			buf_printf(&states, ",%s", state_names[i]);
	}
	buf_printf(&states, "%s%c", states.len > 0 ? "" : ",-", '\0');
	buf_printf(out, ROW_FORMAT, row->name, row->source, states.data + 1,
		   row->value[0] ? row->value : "\"\"");
	buf_free(&states);
}

/* The archiver reads these variables itself. */
static void show_aws_endpoint(struct row *row)
{
	const char *ignores = options_variable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS");
	const char *url = options_variable("AWS_ENDPOINT_URL_S3");

	url = url ? url : options_variable("AWS_ENDPOINT_URL");
	if (!url || (ignores && strcasecmp(ignores, "true") == 0))
		return;
	row->value = strchr(url, '@') ? MASK : url;
	row->source = "environment";
}

static void put_setting(const struct node *node, const struct settings *files, enum settings_id id,
			bool is_json, struct buf *out)
{
	char value[SETTINGS_VALUE_MAX], configured[SETTINGS_VALUE_MAX];
	const struct settings *running = &node->settings, *given = &node->given_settings;
	const bool is_immutable = settings_flags(id) & SETTING_IMMUTABLE;
	const bool is_changed =
		config_differs(given, running, id) || settings_differ(given, running, id);
	struct row row = { .name = settings_name(id),
			   .value = shown_value(running, id, value),
			   .source = configured_source(given, id) };

	if (is_changed) /* the shard count of a reshard, for example, is kept with the data */
		row.source = is_immutable ? "data" : "command";
	row.is[UNSAVED] = is_changed && !is_immutable;
	row.is[OVERRIDDEN] = __builtin_popcount(given->sources[id]) + is_changed > 1;
	if (id == SETTING_ID_archive_endpoint && !row.value[0])
		show_aws_endpoint(&row);
	if (id == SETTING_ID_requirepass)
		row.is[OVERRIDDEN] |= password_is_ignored(&node->given_users, given->requirepass);
	if (settings_differ(files, running, id)) {
		row.configured = shown_value(files, id, configured);
		row.is[is_immutable ? PENDING_RESTART : PENDING_RELOAD] =
			settings_differ(files, given, id);
	}
	row.is[PENDING_RESTART] |= has_older_process(node, changed_ns[id]);
	put_row(&row, is_json, out);
}

/* ---- users ---- */

static const char *user_source(const struct node *node, const struct arg *name)
{
	const struct settings *s = &node->given_settings;

	if (config_replicates_users(s))
		return "cluster";
	if (!users_have_same(&node->given_users, &node->users, name))
		return "command";
	if (users_is_default(name) && users_default_is_implied(&node->users, s->requirepass))
		return configured_source(s, SETTING_ID_requirepass);
	if (s->has_user_options)
		return options_config_path() ? "file/option" : "option";
	return s->aclfile[0] ? "aclfile" : "file";
}

static void put_user(const struct node *node, const struct buf *files, const struct arg *name,
		     bool is_json, struct buf *out)
{
	char text[ACL_NAME_MAX + 1], value[64] = "absent";
	const bool is_changed = !users_have_same(&node->given_users, &node->users, name);
	struct row row = { .name = text, .value = value, .source = user_source(node, name) };
	struct acl_user u;

	snprintf(text, sizeof(text), "%.*s", (int)name->len, name->ptr);
	if (users_parse(&node->users, name, &u))
		snprintf(value, sizeof(value), "%s %s", u.is_on ? "on" : "off",
			 u.has_nopass           ? "nopass"
			 : u.password_count > 0 ? MASK
						: "resetpass");
	acl_user_free(&u);
	row.is[UNSAVED] = is_changed && !config_replicates_users(&node->settings);
	row.is[OVERRIDDEN] = is_changed && users_text_find(&node->given_users, name).is_there;
	row.is[PENDING_RELOAD] = !users_have_same(files, &node->given_users, name) &&
				 !users_have_same(files, &node->users, name);
	row.is[EDIT_DROPPED] = users_text_find(dropped_edits_users(), name).is_there;
	put_row(&row, is_json, out);
}

/* ---- reports ---- */

static void begin_table(const char *member, const char *title, bool is_json, struct buf *out)
{
	if (is_json) {
		json_begin_array(out, member);
		return;
	}
	buf_append_str(out, out->len > 0 ? "\n" : "");
	buf_printf(out, ROW_FORMAT, title, "SOURCE", "STATE", "VALUE");
}

static void show(const struct node *node, const struct config_preview *p, bool is_json,
		 struct buf *out)
{
	const struct config_view given = { &node->given_settings, &node->given_users };
	const struct config_view *files = p->files.settings ? &p->files : &given;
	struct buf all = { 0 };
	struct users_entry user;

	if (is_json) {
		json_begin_object(out, NULL);
		json_put_string(out, "reload_error", p->error ? p->error : "");
	}
	begin_table("settings", "SETTING", is_json, out);
	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++)
		put_setting(node, files->settings, id, is_json, out);
	if (is_json)
		json_end_rows(out);
	begin_table("users", "USER", is_json, out);
	users_copy(&all, files->users);
	users_text_apply(&all, &node->users);
	for (size_t at = 0; users_text_next(&all, &at, &user);)
		put_user(node, files->users, &user.name, is_json, out);
	if (is_json) {
		json_end_rows(out);
		json_end_document(out);
	}
	buf_free(&all);
}

static void list_changes(const struct node *node, const struct config_preview *p, struct buf *out)
{
	char old[SETTINGS_VALUE_MAX], new[SETTINGS_VALUE_MAX];
	struct users_entry user;

	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		if (!settings_equal(&node->settings, p->next, id))
			buf_printf(out, "%s would change from '%s' to '%s'\n", settings_name(id),
				   shown_value(&node->settings, id, old),
				   shown_value(p->next, id, new));
	}
	for (size_t at = 0; users_text_next(p->patch, &at, &user);) {
		const struct users_line line = users_text_find(p->patch, &user.name);
		const bool exists = users_text_find(&node->users, &user.name).is_there;

		buf_printf(out, "user %.*s would %s\n", (int)user.name.len, user.name.ptr,
			   users_text_is_deletion(p->patch, &line) ? "be deleted"
			   : exists                                ? "change"
								   : "be added");
	}
	if (certificates_would_change())
		buf_append_str(out, "the TLS certificates, keys or options would change\n");
	if (certificates_secret_would_change())
		buf_append_str(out, "the cluster secret would change\n");
	if (out->len == 0)
		buf_append_str(out, "no setting or user would change\n");
}

void config_report_send(const struct node *node, struct admin_client *client, enum change_kind kind,
			const struct config_preview *preview)
{
	struct buf text = { 0 };

	if (kind != CHANGE_DRY_RUN)
		show(node, preview, kind == CHANGE_SHOW_JSON, &text);
	else if (!preview->error)
		list_changes(node, preview, &text);
	admin_text(client, &text);
	buf_free(&text);
	if (preview->error && kind != CHANGE_SHOW_JSON)
		admin_err(client, "a reload would be refused:\n%s\n", preview->error);
	else if (kind == CHANGE_DRY_RUN && preview->warnings->len > 0)
		admin_err(client, "a reload would warn:\n%.*s", (int)preview->warnings->len,
			  preview->warnings->data);
	admin_end(client, kind == CHANGE_DRY_RUN && preview->error);
}

void config_report_changes(const struct settings *old, const struct settings *next)
{
	char scratch[SETTINGS_VALUE_MAX];

	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		if (settings_equal(old, next, id))
			continue;
		const char *value = shown_value(next, id, scratch);

		if (settings_flags(id) & SETTING_SENSITIVE)
			log_info("setting %s changed", settings_name(id));
		else
			log_info("setting %s is now %s", settings_name(id),
				 value[0] ? value : "empty");
		if (!(settings_flags(id) & SETTING_RESTART_ROLE))
			continue;
		changed_ns[id] = clock_mono_ns();
		log_warn("the new value of %s applies only to newly started processes; to apply "
			 "it to all, run: bulkheadctl restart --rolling",
			 settings_name(id));
	}
}

static void audit_change(const char *cause, const char *kind, const void *name, size_t len)
{
	struct audit_event e = { .kind = AUDIT_CHANGE };

	AUDIT_ADD_STR(e.action, cause);
	AUDIT_ADD_STR(e.object, kind);
	AUDIT_ADD(e.object, name, len);
	audit_log_add(&e);
}

void config_report_audit(const char *cause, const struct settings *old, const struct settings *next,
			 const struct buf *patch)
{
	struct users_entry user;

	if (!next->audit_log[0])
		return;
	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		if (!settings_equal(old, next, id))
			audit_change(cause, "setting", settings_name(id),
				     strlen(settings_name(id)));
	}
	for (size_t at = 0; users_text_next(patch, &at, &user);)
		audit_change(cause, "user", user.name.ptr, user.name.len);
}

/* The default user's line keeps a password, and jobs/follower_file.c keeps REPLICAOF NO ONE. */
static bool is_saved_elsewhere(const struct settings *s, enum settings_id id)
{
	return id == SETTING_ID_requirepass || (id == SETTING_ID_replicaof && !s->replicaof[0]);
}

const char *config_report_unsaved(const struct node *node, char reason[SETTINGS_REASON_MAX])
{
	struct buf names = { 0 };

	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		if (config_is_overridden(&node->given_settings, &node->settings, id) &&
		    !is_saved_elsewhere(&node->settings, id))
			buf_printf(&names, " %s (%s)", settings_name(id),
				   configured_source(&node->given_settings, id));
	}
	if (names.len == 0)
		return NULL;
	snprintf(reason, SETTINGS_REASON_MAX,
		 "Rewriting config file: the next start takes these settings from another source, "
		 "so change them there:%.*s; all others are saved",
		 (int)names.len, names.data);
	buf_free(&names);
	return reason;
}
