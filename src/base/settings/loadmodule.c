/* `loadmodule` of a module that is built in. The file's name identifies it, and the file is never
 * opened. Each argument becomes a setting or is named in a warning. */
#include "loadmodule.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/search_options.h"
#include "settings-local.h"

#define SECRET_OPTION "OSS_GLOBAL_PASSWORD " /* its value stays out of the log */

const struct search_option search_options[] = {
	{ "MINPREFIX", SETTING_ID_search_min_prefix },
	{ "MAXSEARCHRESULTS", SETTING_ID_search_max_search_results },
	{ "MAXAGGREGATERESULTS", SETTING_ID_search_max_aggregate_results },
	{ "MAXEXPANSIONS", SETTING_ID_search_max_prefix_expansions },
	{ "MAXPREFIXEXPANSIONS", SETTING_ID_search_max_prefix_expansions },
	{ "TIMEOUT", SETTING_ID_search_timeout },
	{ "ON_TIMEOUT", SETTING_ID_search_on_timeout },
	{ "CURSOR_MAX_IDLE", SETTING_ID_search_cursor_max_idle },
	{ "INDEX_CURSOR_LIMIT", SETTING_ID_search_index_cursor_limit },
	{ "DEFAULT_DIALECT", SETTING_ID_search_default_dialect },
	{ 0 },
};

static const struct search_option bloom_options[] = {
	{ "ERROR_RATE", SETTING_ID_bf_error_rate },
	{ "INITIAL_SIZE", SETTING_ID_bf_initial_size },
	{ "CF_MAX_EXPANSIONS", SETTING_ID_cf_max_expansions },
	{ 0 },
};

/* The files of Redis' and Valkey's modules, without "lib", a platform or version, and ".so". */
static const struct module {
	const char *file;
	const struct search_option *options; /* or NULL */
} modules[] = {
	{ "rejson", NULL },
	{ "redisjson", NULL },
	{ "json", NULL },
	{ "redisbloom", bloom_options },
	{ "valkey_bloom", NULL },
#ifdef BH_SEARCH
	{ "redisearch", search_options },
	{ "search", NULL },
#endif
};

static const struct search_option *find_option(const struct search_option *options,
					       const char *name, size_t len)
{
	for (const struct search_option *o = options; o && o->name; o++) {
		if (strlen(o->name) == len && strncasecmp(o->name, name, len) == 0)
			return o;
	}
	return NULL;
}

const struct search_option *search_option_find(const char *name, size_t len)
{
	return find_option(search_options, name, len);
}

static const struct module *find_module(const char *file)
{
	file += strncmp(file, "lib", 3) == 0 ? 3 : 0;
	const size_t len = strcspn(file, ".- ");

	for (size_t i = 0; i < sizeof(modules) / sizeof(modules[0]); i++) {
		if (strlen(modules[i].file) == len && strncasecmp(modules[i].file, file, len) == 0)
			return &modules[i];
	}
	return NULL;
}

/* Returns the start of the file's name. Its directory may contain spaces. */
static const char *file_name(const char *words)
{
	const char *at = strstr(words, ".so");

	while (at && (isalnum((unsigned char)at[3]) || at[strcspn(at, "/ ")] == '/'))
		at = strstr(at + 1, ".so");
	if (!at)
		at = words + strcspn(words, " ");
	while (at > words && at[-1] != '/')
		at--;
	return at;
}

static const char *next_word(const char *word)
{
	word += strcspn(word, " ");
	return word + strspn(word, " ");
}

/* The setting's own directive wins wherever it stands, because CONFIG REWRITE changes only that. */
static bool apply_option(struct settings *s, const struct search_option *o, const char *word,
			 char *reason)
{
	char value[SETTINGS_VALUE_MAX], why[SETTINGS_REASON_MAX];

	snprintf(value, sizeof(value), "%.*s", (int)strcspn(word, " "), word);
	return s->is_given[o->setting] || settings_set_row(s, o->setting, value, why) ||
	       settings_refuse(reason, "bad value for %s: %s", o->name, why);
}

bool settings_load_module(struct settings *s, const char *words, char reason[SETTINGS_REASON_MAX])
{
	const char *file = file_name(words);
	const struct module *module = find_module(file);
	struct buf ignored = { 0 };
	bool is_good = true;

	if (!module)
		return settings_refuse(reason,
				       "not supported; this module is not built in. Remove it "
				       "if no client uses it, or keep its data in Redis");
	for (const char *word = next_word(file); *word && is_good; word = next_word(word)) {
		const size_t len = strcspn(word, " ");
		const struct search_option *o = find_option(module->options, word, len);

		if (o) {
			word = next_word(word);
			is_good = apply_option(s, o, word, reason);
		} else {
			buf_printf(&ignored, " %.*s", (int)len, word);
			if (strncasecmp(word, SECRET_OPTION, strlen(SECRET_OPTION)) == 0)
				word = next_word(word);
		}
	}
	if (ignored.len > 0)
		log_warn("the module %s is built in, and ignores these arguments:%.*s",
			 module->file, (int)ignored.len, ignored.data);
	buf_free(&ignored);
	return is_good;
}
