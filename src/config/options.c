#include "config-local.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/commit.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/lines.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/table.h"
#include "bulkhead/supervisor/ulimits.h"

/* Constant after options_parse(), so the disk's threads may read it. */
static struct {
	int argc;
	char *const *argv;
	char *const *environment; /* as it was at the start */
	const char *start_dir;
	const char *config_path; /* NULL: none; absolute */
	bool has_other_files;    /* variables or options name files that hold settings */
	enum options_mode mode;
} options;

static _Noreturn void print_help(void)
{
	printf("usage: bulkheadd [FILE] [OPTION]...\n"
	       "\n"
	       "Runs a Bulkhead node in the foreground: one supervisor, its proxies, and one\n"
	       "worker per shard.\n"
	       "\n"
	       "  --config FILE          read this configuration file, INI or redis.conf; the\n"
	       "                         same as FILE\n"
	       "  --check                validate the configuration and exit\n"
	       "  --include FILE         read a redis.conf at this place among the options\n"
	       "  --user NAME RULE...    define an ACL user\n"
	       "  -h, --help             print this text and exit\n"
	       "  -v, --version          print version and ABI and exit\n"
	       "\n");
	settings_print_help(stdout);
	printf("\n"
	       "The variable BULKHEAD_NAME sets a setting too, such as BULKHEAD_TLS_PORT, and\n"
	       "BULKHEAD_NAME_FILE names a file with its value. Options override variables.\n"
	       "Signals: SIGTERM, SIGQUIT, SIGINT shut down gracefully; a second SIGINT\n"
	       "stops immediately; SIGHUP reloads the configuration file.\n"
	       "Exit status: 0 stopped, 64 usage, 72 a program is missing, 75 address or\n"
	       "directory in use, 78 bad configuration or data files; see bulkheadd(8).\n");
	exit(0);
}

static _Noreturn void print_version(void)
{
	printf("bulkheadd %s, abi %u, commit %s\n", PACKAGE_VERSION, BH_ABI, build_commit);
	exit(0);
}

/* The value of option `name` at argv[*i], as "--name VALUE" or "--name=VALUE"; NULL: another
 * option. */
static const char *option_value(const char *name, int argc, char *const *argv, int *i)
{
	size_t n = strlen(name);

	if (strncmp(argv[*i], name, n) != 0)
		return NULL;
	if (argv[*i][n] == '=')
		return argv[*i] + n + 1;
	if (argv[*i][n] != '\0')
		return NULL;
	if (*i + 1 >= argc)
		fatal(EX_USAGE, "option %s needs a value", name);
	return argv[++*i];
}

/* An absolute path, because the server changes its directory. Symbolic links stay in it: deployment
 * tools publish a new file by switching one, and each reload must follow it anew. */
static char *absolute_path(const char *path)
{
	char *dir = path[0] == '/' ? NULL : getcwd(NULL, 0);
	struct buf full = { 0 };
	struct stat st;

	if (stat(path, &st) != 0 || (path[0] != '/' && !dir))
		fatal(EX_NOINPUT, "cannot read the configuration file %s: %m", path);
	while (dir && strncmp(path, "./", 2) == 0)
		path += 1 + strspn(path + 1, "/");
	buf_printf(&full, "%s%s%s%c", dir ? dir : "", dir && dir[1] ? "/" : "", path, '\0');
	free(dir);
	return full.data;
}

/* Quotes no more than an option's name: the rest may be a password. */
static _Noreturn void refuse_argument(const char *argument, int position)
{
	if (strcmp(argument, "-") == 0)
		fatal(EX_USAGE,
		      "the configuration cannot come from standard input, because a reload "
		      "and an upgrade read it again; use a file or BULKHEAD_* variables");
	if (strncmp(argument, "--", 2) != 0)
		fatal(EX_USAGE, "unknown option at position %d; see bulkheadd --help", position);
	fatal(EX_USAGE, "unknown option %.*s; see bulkheadd --help",
	      (int)strcspn(argument, "=: \t"), argument);
}

enum options_mode options_parse(int argc, char *const *argv, void (*on_upgrade_check)(void))
{
	char reason[SETTINGS_REASON_MAX];

	options.argc = argc;
	options.argv = argv;
	options.environment = settings_copy_environment();
	options.start_dir = getcwd(NULL, 0);
	if (!options.start_dir)
		options.start_dir = ".";
	options.has_other_files = settings_environment_has_files(options.environment);
	for (int i = 1; i < argc; i++) {
		const char *value;
		int took;

		if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0)
			print_help();
		if (strcmp(argv[i], "--version") == 0 || strcmp(argv[i], "-v") == 0)
			print_version();
		if (strcmp(argv[i], "--check") == 0) {
			options.mode = MAX(options.mode, OPTIONS_CHECK);
			continue;
		}
		if (strcmp(argv[i], UPGRADE_CHECK_OPTION) == 0) {
			options.mode = OPTIONS_CHECK_UPGRADE;
			on_upgrade_check();
			continue;
		}
		/* Later, a stray word is more likely part of a password than a file's name. */
		if (argv[i][0] != '-' && i == 1 + (options.mode != OPTIONS_RUN))
			value = argv[i];
		else
			value = option_value("--config", argc, argv, &i);
		if (value) {
			if (options.config_path)
				fatal(EX_USAGE, "only one configuration file may be given");
			options.config_path = absolute_path(value);
			continue;
		}
		took = settings_apply_option(NULL, NULL, argc, argv, i, reason);
		if (took == 0)
			refuse_argument(argv[i], i);
		if (took < 0)
			fatal(EX_USAGE, "%s", reason);
		options.has_other_files |= settings_option_is_include(argv[i]);
		i += took - 1;
	}
	return options.mode;
}

const char *options_config_path(void)
{
	return options.config_path;
}

bool options_have_files(void)
{
	return options.config_path || options.has_other_files;
}

static bool apply_command_line(struct settings *s, struct buf *users, struct buf *errors)
{
	const struct settings_option_scope scope = { .dir = options.start_dir, .users = users };
	char reason[SETTINGS_REASON_MAX];
	bool is_good = true;

	for (int i = 1; i < options.argc; i++) {
		int took = settings_apply_option(s, &scope, options.argc, options.argv, i, reason);

		if (took > 0) {
			i += took - 1;
		} else if (took < 0) {
			buf_printf(errors, "command line: %s\n", reason);
			is_good = false;
		} else if (strcmp(options.argv[i], "--config") == 0) {
			i++;
		}
	}
	return is_good;
}

static bool fits_together(const struct settings *s, struct buf *errors)
{
	char reason[SETTINGS_REASON_MAX];
	int blamed = settings_check(NULL, s, reason);

	if (blamed < 0 && !command_check_renames(s->rename_command, reason, sizeof(reason)))
		blamed = SETTING_ID_rename_command;
	if (blamed >= 0)
		buf_printf(errors, "bad value for %s: %s\n",
			   settings_name((enum settings_id)blamed), reason);
	return blamed < 0;
}

static bool apply_sentinel_file(struct settings *s, bool is_named_in_file, struct buf *errors)
{
	char path[PATH_MAX];

	if (!options.config_path || !is_named_in_file)
		return settings_apply_sentinel_file(s, options.start_dir, errors);
	snprintf(path, sizeof(path), "%s", options.config_path);
	return settings_apply_sentinel_file(s, dirname(path), errors);
}

const char *options_variable(const char *name)
{
	const size_t len = strlen(name);

	for (char *const *v = options.environment; *v; v++) {
		if (strncmp(*v, name, len) == 0 && (*v)[len] == '=' && (*v)[len + 1] != '\0')
			return *v + len + 1;
	}
	return NULL;
}

/* For CONFIG GET. The archiver reads and validates these variables itself. */
static void take_aws_region(struct settings *s)
{
	const char *region = options_variable("AWS_REGION");

	region = region ? region : options_variable("AWS_DEFAULT_REGION");
	if (!region)
		return;
	memset(s->archive_region, 0, sizeof(s->archive_region));
	snprintf(s->archive_region, sizeof(s->archive_region), "%s", region);
	s->sources[SETTING_ID_archive_region] |= SETTING_FROM_ENVIRONMENT;
}

bool options_read(struct settings *s, struct buf *lines, struct buf *errors)
{
	char sentinel_config[sizeof(s->sentinel_config)];
	bool is_good = true;

	settings_init_defaults(s);
	s->reading = SETTING_FROM_FILE;
	if (options.config_path)
		is_good = settings_parse_file(s, options.config_path, lines, errors);
	/* A file in our own format was written for our defaults, whatever the options are. */
	if (options.config_path && !s->is_from_redis)
		s->is_given[SETTING_ID_appendonly] = s->is_given[SETTING_ID_bind] = true;
	memcpy(sentinel_config, s->sentinel_config, sizeof(sentinel_config));
	s->reading = SETTING_FROM_ENVIRONMENT;
	is_good &= settings_apply_environment(s, options.environment, options.start_dir, errors);
	s->reading = SETTING_FROM_OPTION;
	is_good &= apply_command_line(s, lines, errors);
	s->reading = 0;
	if (!s->is_given[SETTING_ID_archive_region])
		take_aws_region(s);
	return is_good &&
	       apply_sentinel_file(s, strcmp(sentinel_config, s->sentinel_config) == 0, errors);
}

/* Whoever only checks the configuration may have no access to the data directory. */
static bool read_password_record(const char *dir, struct settings *s, struct buf *errors)
{
	char path[PATH_MAX];
	struct buf text = { 0 };

	snprintf(path, sizeof(path), "%s/" PASSWORD_RECORD_NAME, dir ? dir : ".");
	const int err = io_read_file(path, sizeof(s->password_record) - 1, &text);
	const bool is_good = err == 0 || options.mode != OPTIONS_RUN || access(path, F_OK) != 0;

	if (text.len > 0)
		memcpy(s->password_record, text.data, text.len);
	if (!is_good)
		buf_printf(errors, "%s: %s\n", path, strerror(-err));
	buf_free(&text);
	return is_good;
}

/* Before the process has entered the data directory, relative names need its path. */
static bool load(bool is_in_dir, struct settings *out, struct buf *users, struct buf *errors)
{
	struct settings s;
	struct buf lines = { 0 };
	const bool sets_log_format = !is_in_dir && options.mode == OPTIONS_RUN;

	if (sets_log_format)
		log_defer();
	bool is_good = options_read(&s, &lines, errors);
	const char *dir = is_in_dir ? NULL : s.dir;

	if (sets_log_format)
		log_set_json(s.log_format == LOG_FORMAT_JSON);
	if (is_good) {
		settings_resolve(&s);
		ulimits_lower_maxclients(&s);
		is_good = fits_together(&s, errors) && read_password_record(dir, &s, errors);
	}
	if (is_good)
		is_good = users_load(&s, options.config_path, &lines, dir, users, errors);
	buf_wipe(&lines);
	if (is_good)
		*out = s;
	settings_wipe(&s);
	return is_good;
}

bool options_load(struct settings *out, struct buf *users, struct buf *errors)
{
	return load(true, out, users, errors);
}

void options_load_first(struct node *node)
{
	struct buf errors = { 0 };

	if (!load(false, &node->settings, &node->users, &errors)) {
		options_log_lines(LOG_LEVEL_ERROR, &errors);
		fatal(EX_CONFIG, "invalid configuration");
	}
	buf_free(&errors);
	node->given_settings = node->settings;
	users_copy(&node->given_users, &node->users);
}

void options_warn(const struct node *node)
{
	const struct settings *s = &node->settings;
	/* Whoever wrote these for redis-server expects its default, which is every address. */
	const bool is_for_redis = s->is_from_redis || s->is_given[SETTING_ID_save] ||
				  s->is_given[SETTING_ID_protected_mode];

	if (password_is_ignored(&node->users, s->requirepass))
		log_warn(PASSWORD_IGNORED);
	if (is_for_redis && !s->is_given[SETTING_ID_bind] && (s->port != 0 || s->tls_port != 0))
		log_info("bind is not set: listening on 127.0.0.1 only, where Redis listens on "
			 "every address. For clients on other hosts or outside a container, set "
			 "bind * -::*");
	settings_warn_ineffective(NULL, s);
}

void options_log_lines(enum log_level level, const struct buf *text)
{
	const char *at = text->data;
	struct text_line line;

	while (at && lines_next(&at, text->data + text->len, &line))
		log_at(level, "%.*s", (int)line.len, line.start);
}
