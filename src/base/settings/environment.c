/*
 * Settings from the environment: BULKHEAD_MAXMEMORY_POLICY sets maxmemory-policy, and
 * BULKHEAD_REQUIREPASS_FILE names a file that holds the value of requirepass.
 *
 * The prefix is not ours alone. bulkheadctl has variables of its own, and Kubernetes derives
 * variables from the name of every Service. So a variable that names no setting is no error,
 * unless it nearly does: ignoring a misspelled password or appendfsync would be unsafe.
 */
#include "settings-local.h"

#include <ctype.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/lines.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"

#define PREFIX "BULKHEAD_"
#define FILE_SUFFIX "-file"

enum {
	NAME_MAX_BYTES = 80,
	TYPO_NAME_MIN = 7, /* shorter names resemble a setting by chance */
	TYPO_EDITS_MAX = 2,
};

struct variable {
	const char *text; /* NAME=VALUE */
	int text_name_len;
	char name[NAME_MAX_BYTES]; /* spelled like a setting */
	const char *value;
	bool is_file;
	struct settings_directive directive;
};

/* A Service named bulkhead or bulkhead-primary gives BULKHEAD_PORT=tcp://10.0.0.1:6379 or
 * BULKHEAD_PRIMARY_PORT=tcp://... to every pod of its namespace. */
static bool is_service_link(const struct variable *v)
{
	return strstr(v->name, "port") && strstr(v->value, "://");
}

/* Compose and Helm pass an undefined value as an empty one, which must not remove a password. */
static bool is_unset(const struct variable *v)
{
	return v->value[0] == '\0' && strcmp(v->name, "save") != 0;
}

/* Returns false if the variable is of no concern here. */
static bool parse_variable(const char *text, struct variable *v)
{
	const size_t len = strcspn(text, "="), skipped = strlen(PREFIX);

	if (strncmp(text, PREFIX, skipped) != 0 || !text[len] || len - skipped >= sizeof(v->name))
		return false;
	*v = (struct variable){ .text = text, .text_name_len = (int)len, .value = text + len + 1 };
	for (size_t i = skipped; i < len; i++)
		v->name[i - skipped] = text[i] == '_' ? '-' : (char)tolower((unsigned char)text[i]);
	return !is_service_link(v) && !is_unset(v);
}

/* The whole name comes first: BULKHEAD_TLS_KEY_FILE is the setting tls-key-file. */
static bool find_directive(struct variable *v)
{
	const size_t len = strlen(v->name), suffix = strlen(FILE_SUFFIX);

	if (settings_directive_find(v->name, len, &v->directive))
		return true;
	v->is_file = len > suffix && strcmp(v->name + len - suffix, FILE_SUFFIX) == 0;
	return v->is_file && settings_directive_find(v->name, len - suffix, &v->directive);
}

/* Can `edits` insertions, deletions and substitutions turn `a` into `b`? */
static bool is_near(const char *a, const char *b, int edits)
{
	for (; *a && *a == *b; a++)
		b++;
	if (!*a || !*b)
		return strlen(a) + strlen(b) <= (size_t)edits;
	return edits > 0 && (is_near(a + 1, b, edits - 1) || is_near(a, b + 1, edits - 1) ||
			     is_near(a + 1, b + 1, edits - 1));
}

static void refuse_typo(const struct variable *v, struct buf *errors)
{
	char name[NAME_MAX_BYTES];

	for (int id = 0; id < SETTINGS_COUNT && strlen(v->name) >= TYPO_NAME_MIN; id++) {
		snprintf(name, sizeof(name), "%s%s", settings_rows[id].name,
			 v->is_file ? FILE_SUFFIX : "");
		if (is_near(v->name, name, TYPO_EDITS_MAX) ||
		    is_near(v->name, settings_rows[id].name, TYPO_EDITS_MAX)) {
			buf_printf(errors,
				   "%.*s: names no setting; is %s meant? Correct or unset it\n",
				   v->text_name_len, v->text, settings_rows[id].name);
			return;
		}
	}
}

/* Returns the file's one line, terminated, in `text`; or NULL with a reason. */
static const char *read_value(const char *path, struct buf *text, char *reason)
{
	size_t end;

	if (!settings_read_file(path, text, reason))
		return NULL;
	buf_append(text, "", 1);
	end = text->len - 1;
	while (end > 0 && (text->data[end - 1] == '\n' || text->data[end - 1] == '\r'))
		end--;
	text->data[end] = '\0';
	if (end == 0)
		settings_refuse(reason, "is empty");
	else if (strcspn(text->data, "\r\n") != end)
		settings_refuse(reason, "must hold one line of text");
	else
		return text->data;
	return NULL;
}

/* The value stays as it is, because clients may be using exactly that. */
static void warn_about_invisible(const struct variable *v, const char *value)
{
	const int id = v->directive.id;
	const char *flaw = lines_find_invisible(value);

	if (flaw && id >= 0 && (settings_rows[id].flags & SETTING_SENSITIVE))
		log_warn("%.*s: the value %s, which counts as part of %s", v->text_name_len,
			 v->text, flaw, settings_rows[id].name);
}

static void apply_variable(struct settings *s, const struct variable *v, const char *dir,
			   struct buf *errors)
{
	char reason[SETTINGS_REASON_MAX], path[PATH_MAX];
	const char *value = v->value;
	struct buf text = { 0 };

	if (v->is_file) {
		snprintf(path, sizeof(path), "%s%s%s", value[0] == '/' ? "" : dir,
			 value[0] == '/' ? "" : "/", value);
		value = read_value(path, &text, reason);
	}
	if (!value)
		buf_printf(errors, "%.*s: %s %s\n", v->text_name_len, v->text, path, reason);
	else if (!settings_directive_apply(s, &v->directive, value, false, reason))
		buf_printf(errors, "%.*s: %s\n", v->text_name_len, v->text, reason);
	else if (v->directive.is_inert)
		log_info("the variable %.*s has no effect in Bulkhead", v->text_name_len, v->text);
	else
		warn_about_invisible(v, value);
	if (v->is_file && settings_has_secret(s, v->directive.id))
		settings_note_secret_file(s, path);
	if (v->directive.id >= 0) /* also if its value is refused */
		s->sources[v->directive.id] |= SETTING_FROM_ENVIRONMENT;
	buf_wipe(&text);
}

bool settings_apply_environment(struct settings *s, char *const *variables, const char *dir,
				struct buf *errors)
{
	const size_t errors_before = errors->len;
	struct variable v;

	for (; *variables; variables++) {
		if (!parse_variable(*variables, &v))
			continue;
		if (!find_directive(&v))
			refuse_typo(&v, errors);
		else if (v.directive.id >= 0 &&
			 (s->sources[v.directive.id] & SETTING_FROM_ENVIRONMENT))
			buf_printf(errors, "%.*s: another variable sets %s too; keep one of them\n",
				   v.text_name_len, v.text, settings_rows[v.directive.id].name);
		else
			apply_variable(s, &v, dir, errors);
	}
	return errors->len == errors_before;
}

bool settings_environment_has_files(char *const *variables)
{
	struct variable v;

	for (; *variables; variables++) {
		if (parse_variable(*variables, &v) && find_directive(&v) && v.is_file)
			return true;
	}
	return false;
}

char **settings_copy_environment(void)
{
	size_t count = 0;

	while (environ[count])
		count++;
	return mem_memdup(environ, (count + 1) * sizeof(*environ));
}

void settings_drop_secret_variables(void)
{
	char **kept = environ;
	struct variable v;

	for (char **at = environ; *at; at++) {
		if (!parse_variable(*at, &v) || !find_directive(&v) || v.directive.id < 0 ||
		    !(settings_rows[v.directive.id].flags & SETTING_SENSITIVE))
			*kept++ = *at;
	}
	*kept = NULL;
}
