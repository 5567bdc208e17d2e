/*
 * Reads a sentinel.conf, as it was written by hand or rewritten by Sentinel. It supplies only the
 * settings that nothing else gives, and one warning names the directives that are not used.
 *
 * Invariant: sentinel-port needs no password only if the file certainly sets none. So an unknown
 * directive is an error, and users or included files leave the node's own users in force.
 */
#include "settings-local.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/lines.h"
#include "bulkhead/base/log.h"

enum { WORDS_MAX = 32, NAME_BYTES_MAX = 64, UNUSED_BYTES_MAX = 1500 };

struct directive {
	char name[NAME_BYTES_MAX]; /* such as "port" or "sentinel monitor" */
	const char *argument[WORDS_MAX];
	int count; /* may exceed WORDS_MAX */
};

struct sentinel_parse {
	struct settings_parse p;
	struct buf unused; /* names, each between a space and a comma */
	int masters;       /* that are monitored and could be this cluster */
	bool has_other_auth, has_password;
	char tls_port[SETTINGS_NUMBER_MAX];
};

/* Directives whose one argument is the value of a setting. */
static const struct {
	const char *name;
	enum settings_id id;
} plain[] = {
	{ "port", SETTING_ID_sentinel_port },
	{ "requirepass", SETTING_ID_sentinel_requirepass },
	{ "maxclients", SETTING_ID_sentinel_maxclients },
	{ "sentinel announce-ip", SETTING_ID_replica_announce_ip },
	{ "sentinel announce-port", SETTING_ID_cluster_announce_sentinel_port },
};

/* The other settings that the file can supply. */
static const enum settings_id derived[] = {
	SETTING_ID_sentinel_master_name,
	SETTING_ID_sentinel_auth,
	SETTING_ID_down_after_ms,
	SETTING_ID_cluster_preferred_endpoint_type,
	SETTING_ID_writers,
};

void settings_sentinel_note_given(const struct settings_parse *p)
{
	for (size_t i = 0; i < sizeof(plain) / sizeof(plain[0]); i++)
		p->s->is_given[plain[i].id] |= p->line_of[plain[i].id] != 0;
	for (size_t i = 0; i < sizeof(derived) / sizeof(derived[0]); i++)
		p->s->is_given[derived[i]] |= p->line_of[derived[i]] != 0;
}

static bool is_word(const char *word, const char *known)
{
	return strcasecmp(word, known) == 0;
}

static void note_unused(struct sentinel_parse *r, const char *name, const char *remark)
{
	char entry[4 * NAME_BYTES_MAX];

	snprintf(entry, sizeof(entry), " %s%s,", name, remark);
	if (r->unused.len == 0 || (r->unused.len < UNUSED_BYTES_MAX &&
				   !memmem(r->unused.data, r->unused.len, entry, strlen(entry))))
		buf_append_str(&r->unused, entry);
}

/* `name` is the directive, or NULL for a value that the file only implies. */
static void supply(struct sentinel_parse *r, const char *name, enum settings_id id,
		   const char *value)
{
	const struct settings_directive d = { .id = (int)id };
	struct settings *s = r->p.s;
	char reason[SETTINGS_REASON_MAX];

	if (s->is_given[id] && !(s->sources[id] & SETTING_FROM_SENTINEL)) {
		if (name)
			note_unused(r, name, " (overridden)");
		return;
	}
	if (strstr(value, LINES_NO_BREAK_SPACE))
		log_warn("%s:%d: the value contains a no-break space (U+00A0)", r->p.source,
			 r->p.line);
	if (!settings_directive_apply(s, &d, value, false, reason))
		settings_report_bad_value(&r->p, &settings_rows[id], value, reason);
	s->sources[id] |= SETTING_FROM_SENTINEL;
}

static bool has_arguments(struct sentinel_parse *r, const struct directive *d, int count)
{
	if (d->count > count && d->argument[count][0] == '#')
		settings_report(&r->p, "%s: a comment must be on its own line", d->name);
	else if (d->count != count)
		settings_report(&r->p, "%s takes %d argument%s", d->name, count,
				count > 1 ? "s" : "");
	return d->count == count;
}

/* The first pass, since a master's options may precede its `monitor`. */
static void find_master(struct sentinel_parse *r, const struct directive *d)
{
	const struct settings *s = r->p.s;

	if (!is_word(d->name, "sentinel monitor") || !has_arguments(r, d, 4))
		return;
	supply(r, NULL, SETTING_ID_sentinel_master_name, d->argument[0]);
	if (strcmp(d->argument[0], s->sentinel_master_name) != 0)
		note_unused(r, "other masters", "");
	else if (++r->masters == 2)
		settings_report(
			&r->p,
			"the file monitors several masters; choose one with sentinel-master-name");
}

/* Sentinel writes the default user into every file, with or without a password. */
static void take_user(struct sentinel_parse *r, const struct directive *d)
{
	bool is_on = false, has_nopass = false, may_all = false;
	const char *password = NULL;

	if (d->count == 0 || strcmp(d->argument[0], "default") != 0) {
		note_unused(r, "users other than default", "");
		return;
	}
	for (int i = 1; i < d->count && d->count <= WORDS_MAX; i++) {
		const char *rule = d->argument[i];
		const bool resets = is_word(rule, "reset") || is_word(rule, "resetpass");

		is_on = is_word(rule, "on") || (is_on && !is_word(rule, "off"));
		may_all = is_word(rule, "+@all") || is_word(rule, "allcommands") ||
			  (may_all && rule[0] != '-' && !is_word(rule, "nocommands"));
		if (resets || is_word(rule, "nopass") ||
		    (rule[0] != '\0' && strchr("><#!", rule[0]))) {
			has_nopass = is_word(rule, "nopass");
			password = rule[0] == '>' ? rule + 1 : NULL;
		}
	}
	if (is_on && may_all && password && password[0])
		supply(r, "user default", SETTING_ID_sentinel_requirepass, password);
	else if (!is_on || !may_all || !has_nopass)
		r->has_other_auth = true;
}

static void take_unused(struct sentinel_parse *r, const struct directive *d)
{
	struct settings_directive known;

	if (is_word(d->name, "include") || is_word(d->name, "aclfile"))
		r->has_other_auth = true;
	else if (!strchr(d->name, ' ') &&
		 !settings_directive_find(d->name, strlen(d->name), &known))
		settings_report(&r->p, "this line begins with no directive of sentinel.conf");
	note_unused(r, d->name, "");
}

static void take_directive(struct sentinel_parse *r, const struct directive *d)
{
	r->has_password |= is_word(d->name, "requirepass") ||
			   is_word(d->name, "sentinel auth-pass") ||
			   is_word(d->name, "sentinel sentinel-pass");
	for (size_t i = 0; i < sizeof(plain) / sizeof(plain[0]); i++) {
		if (!is_word(d->name, plain[i].name))
			continue;
		if (has_arguments(r, d, 1))
			supply(r, d->name, plain[i].id, d->argument[0]);
		return;
	}
	if (is_word(d->name, "sentinel monitor")) {
		note_unused(r, "the address and quorum of sentinel monitor", "");
	} else if (is_word(d->name, "sentinel down-after-milliseconds")) {
		if (!has_arguments(r, d, 2))
			return;
		if (strcmp(d->argument[0], r->p.s->sentinel_master_name) == 0)
			supply(r, d->name, SETTING_ID_down_after_ms, d->argument[1]);
		else
			note_unused(r, "other masters", "");
	} else if (is_word(d->name, "sentinel announce-hostnames")) {
		if (has_arguments(r, d, 1) && is_word(d->argument[0], "yes"))
			supply(r, d->name, SETTING_ID_cluster_preferred_endpoint_type, "hostname");
	} else if (is_word(d->name, "tls-port")) {
		if (has_arguments(r, d, 1))
			snprintf(r->tls_port, sizeof(r->tls_port), "%s", d->argument[0]);
	} else if (is_word(d->name, "user")) {
		take_user(r, d);
	} else {
		take_unused(r, d);
	}
}

/* Returns false if the name has characters that no directive has. It may be a password then. */
static bool split_directive(const struct settings_words *w, struct directive *ret)
{
	const char *word = w->text.data;
	const int name_words = w->count > 1 && is_word(word, "sentinel") ? 2 : 1;
	size_t len = 0;

	ret->count = w->count - name_words;
	for (int i = 0; i < w->count && i < name_words + WORDS_MAX; i++, word += strlen(word) + 1) {
		if (i >= name_words)
			ret->argument[i - name_words] = word;
		else if (word[settings_name_len(word)] != '\0' ||
			 len + strlen(word) + 2 > sizeof(ret->name))
			return false;
		else
			len += (size_t)snprintf(ret->name + len, sizeof(ret->name) - len, "%s%s",
						i > 0 ? " " : "", word);
	}
	return true;
}

static void each_directive(struct sentinel_parse *r, const struct buf *text,
			   void (*take)(struct sentinel_parse *r, const struct directive *d))
{
	const char *pos = text->data, *name;
	struct text_line line;

	for (r->p.line = 1; lines_next(&pos, text->data + text->len, &line); r->p.line++) {
		struct settings_words w = { 0 };
		struct directive d = { 0 };

		if (settings_redis_name(&line, &name) == 0)
			continue;
		const char *why = settings_split_words(&line, &w);

		if (!why && (w.count == 0 || !split_directive(&w, &d)))
			why = "expected a directive and its arguments, separated by plain spaces";
		if (why)
			settings_report(&r->p, "%s", why);
		else
			take(r, &d);
		buf_wipe(&w.text);
	}
}

/* sentinel-port takes both kinds of connection, so it has the TLS port only if that is alone. */
static void choose_port(struct sentinel_parse *r)
{
	const struct settings *s = r->p.s;

	if (!r->tls_port[0] || strcmp(r->tls_port, "0") == 0)
		return;
	if (s->sentinel_port != 0) {
		note_unused(r, "tls-port", "");
		return;
	}
	supply(r, "tls-port", SETTING_ID_sentinel_port, r->tls_port);
	if (s->port != 0)
		log_warn("%s allows only TLS, but sentinel-port takes plain "
			 "connections while port is open",
			 r->p.source);
}

static void take_file(struct sentinel_parse *r, const struct buf *text)
{
	supply(r, NULL, SETTING_ID_sentinel_port, "26379");
	supply(r, NULL, SETTING_ID_writers, "primary");
	each_directive(r, text, take_directive);
	choose_port(r);
	if (r->p.error_count > 0)
		return;
	if (r->p.s->sentinel_requirepass[0] == '\0' && r->has_other_auth)
		log_warn("%s: its users and included files are not used, so sentinel-port has the "
			 "users of this node; see sentinel-requirepass and sentinel-auth",
			 r->p.source);
	else if (r->p.s->sentinel_requirepass[0] == '\0')
		supply(r, NULL, SETTING_ID_sentinel_auth, "no");
	if (r->p.s->down_after_ms > 2000)
		log_warn("%s: down-after-milliseconds delays a failover by %d ms, but a "
			 "primary that is cut off stops writing after 1.5 s",
			 r->p.source, r->p.s->down_after_ms);
	log_warn("%s: not used:%.*s", r->p.source, (int)r->unused.len - 1, r->unused.data);
}

bool settings_apply_sentinel_file(struct settings *s, const char *dir, struct buf *errors)
{
	const bool is_relative = s->sentinel_config[0] != '/';
	const size_t errors_before = errors->len;
	char path[PATH_MAX], reason[SETTINGS_REASON_MAX];
	struct sentinel_parse r = { .p = { .s = s, .source = path, .errors = errors } };
	struct buf text = { 0 };

	if (s->sentinel_config[0] == '\0')
		return true;
	snprintf(path, sizeof(path), "%s%s%s", is_relative ? dir : "", is_relative ? "/" : "",
		 s->sentinel_config);
	if (!settings_read_file(path, &text, reason))
		buf_printf(errors, "%s: %s\n", path, reason);
	else if (text.len > 0)
		each_directive(&r, &text, find_master);
	if (errors->len == errors_before && r.masters == 0)
		buf_printf(errors, "%s: has no line 'sentinel monitor %s ...'\n", path,
			   s->sentinel_master_name[0] ? s->sentinel_master_name : "NAME");
	if (errors->len == errors_before)
		take_file(&r, &text);
	if (r.has_password)
		settings_note_secret_file(s, path);
	buf_wipe(&text);
	buf_free(&r.unused);
	return errors->len == errors_before;
}
