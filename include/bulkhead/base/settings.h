/*
 * The settings: one table (settings.def) from which follow the struct below, the configuration
 * file, the command line, CONFIG GET/SET/REWRITE, the text the supervisor sends to the roles, and
 * all documentation. Adding a setting is one row there.
 *
 * A struct settings is plain memory without pointers: assign it to copy it. Only the supervisor
 * reads files and the command line; the other roles get the result as text (settings_encode).
 * Nothing here touches the network or keeps hidden state. A function that fails leaves the struct
 * as it was unless it says otherwise.
 */
#ifndef BULKHEAD_BASE_SETTINGS_H
#define BULKHEAD_BASE_SETTINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "bulkhead/base/buf.h"

#define SETTINGS_VALUE_MAX 2048     /* longest value as text, terminator included */
#define SETTINGS_REASON_MAX 512     /* longest reason of a refused value, terminator included */
#define SETTINGS_FILE_MAX (1 << 20) /* bytes of a configuration file */
#define SETTINGS_ERRORS_MAX 20      /* errors listed for one file */
#define SETTINGS_NO_NAME "\"\""     /* in rename-command: the command is disabled */
#define SETTINGS_ADDRS_MAX 16
#define SETTINGS_ADDR_LEN_MAX 64

/* Addresses to listen on. "*" is every IPv4 address, "::*" every IPv6 address. */
struct settings_addrs {
	int count;
	struct settings_addr {
		bool is_optional; /* written with a leading '-': no error if the machine lacks it */
		char text[SETTINGS_ADDR_LEN_MAX];
	} addr[SETTINGS_ADDRS_MAX];
};

/* Limits of a client's pending replies; 0 is no limit. One per class of clients. */
enum settings_client_class { CLIENT_CLASS_NORMAL, CLIENT_CLASS_REPLICA, CLIENT_CLASS_PUBSUB };
#define SETTINGS_CLIENT_CLASSES 3
struct settings_output_limits {
	struct settings_output_limit {
		uint64_t hard_bytes, soft_bytes;
		int64_t soft_seconds;
	} of[SETTINGS_CLIENT_CLASSES]; /* by enum settings_client_class */
};

/* Percentages between 0 and 100, as the user wrote them. */
#define SETTINGS_PERCENTILES_MAX 16
struct settings_percentiles {
	int count;
	double at[SETTINGS_PERCENTILES_MAX];
};

/* Values of the enum settings, in the order of the choices in settings.def. */
enum settings_debug_command { DEBUG_COMMAND_NO, DEBUG_COMMAND_YES, DEBUG_COMMAND_LOCAL };
enum settings_proxy_balance { PROXY_BALANCE_PACK, PROXY_BALANCE_SPREAD, PROXY_BALANCE_ROTATE };
enum settings_loglevel {
	LOGLEVEL_DEBUG,
	LOGLEVEL_VERBOSE,
	LOGLEVEL_NOTICE,
	LOGLEVEL_WARNING,
	LOGLEVEL_NOTHING
};
enum settings_acl_pubsub { ACL_PUBSUB_RESETCHANNELS, ACL_PUBSUB_ALLCHANNELS };
enum settings_tls_auth { TLS_AUTH_CLIENTS_YES, TLS_AUTH_CLIENTS_OPTIONAL, TLS_AUTH_CLIENTS_NO };
enum settings_tls_user { TLS_USER_OFF, TLS_USER_CN };
enum settings_appendfsync { FSYNC_ALWAYS, FSYNC_EVERYSEC, FSYNC_NO };
enum settings_rdb_on_save { RDB_ON_SAVE_NO, RDB_ON_SAVE_YES, RDB_ON_SAVE_REDIS };
enum settings_endpoint_type { ENDPOINT_IP, ENDPOINT_HOSTNAME, ENDPOINT_UNKNOWN };
enum settings_consistency { CONSISTENCY_EVENTUAL, CONSISTENCY_CAUSAL, CONSISTENCY_STRONG };
enum settings_writers { WRITERS_AUTO, WRITERS_ANY, WRITERS_PRIMARY };
enum settings_worker_crash { WORKER_CRASH_RELOAD, WORKER_CRASH_VERIFY };
enum settings_recover { RECOVERY_STRICT, RECOVERY_TRUNCATE, RECOVERY_PEERS };
enum settings_log_format { LOG_FORMAT_TEXT, LOG_FORMAT_JSON, LOG_FORMAT_LEGACY, LOG_FORMAT_LOGFMT };
enum settings_archive_compression { ARCHIVE_COMPRESSION_NO, ARCHIVE_COMPRESSION_ZSTD };
enum settings_statsd_format { STATSD_FORMAT_DOGSTATSD, STATSD_FORMAT_PLAIN };
enum settings_maxmemory_policy {
	POLICY_VOLATILE_LRU,
	POLICY_VOLATILE_LFU,
	POLICY_VOLATILE_RANDOM,
	POLICY_VOLATILE_TTL,
	POLICY_VOLATILE_LRM,
	POLICY_ALLKEYS_LRU,
	POLICY_ALLKEYS_LFU,
	POLICY_ALLKEYS_RANDOM,
	POLICY_ALLKEYS_LRM,
	POLICY_NOEVICTION,
};

/* notify-keyspace-events: on which channels, and about what. */
enum settings_notify {
	NOTIFY_KEYSPACE = 1 << 0,          /* K */
	NOTIFY_KEYEVENT = 1 << 1,          /* E */
	NOTIFY_GENERIC = 1 << 2,           /* g */
	NOTIFY_STRING = 1 << 3,            /* $ */
	NOTIFY_LIST = 1 << 4,              /* l */
	NOTIFY_SET = 1 << 5,               /* s */
	NOTIFY_HASH = 1 << 6,              /* h */
	NOTIFY_ZSET = 1 << 7,              /* z */
	NOTIFY_EXPIRED = 1 << 8,           /* x */
	NOTIFY_EVICTED = 1 << 9,           /* e */
	NOTIFY_STREAM = 1 << 10,           /* t */
	NOTIFY_MODULE = 1 << 11,           /* d */
	NOTIFY_NEW = 1 << 12,              /* n */
	NOTIFY_MISS = 1 << 13,             /* m */
	NOTIFY_OVERWRITTEN = 1 << 14,      /* o */
	NOTIFY_TYPE_CHANGED = 1 << 15,     /* c */
	NOTIFY_ARRAY = 1 << 16,            /* a; like d, it has no events */
	NOTIFY_SUBKEYSPACE = 1 << 17,      /* S */
	NOTIFY_SUBKEYEVENT = 1 << 18,      /* T */
	NOTIFY_SUBKEYSPACEITEM = 1 << 19,  /* I */
	NOTIFY_SUBKEYSPACEEVENT = 1 << 20, /* V */
	NOTIFY_SUBKEY_CHANNELS = NOTIFY_SUBKEYSPACE | NOTIFY_SUBKEYEVENT | NOTIFY_SUBKEYSPACEITEM |
				 NOTIFY_SUBKEYSPACEEVENT,
	NOTIFY_CHANNELS = NOTIFY_KEYSPACE | NOTIFY_KEYEVENT | NOTIFY_SUBKEY_CHANNELS,
};

/* The C type of a setting, by the kind its row names. A string's maximum is its longest length. */
#define SETTINGS_FIELD_BOOL(f, max) bool f;
#define SETTINGS_FIELD_INT(f, max) int f;
#define SETTINGS_FIELD_I64(f, max) int64_t f;
#define SETTINGS_FIELD_MEMORY(f, max) uint64_t f;
#define SETTINGS_FIELD_MEMORY_OR_PERCENT(f, max) int64_t f; /* negative: percent of maxmemory */
#define SETTINGS_FIELD_ENUM(f, max) int f;
#define SETTINGS_FIELD_STRING(f, max) char f[(max) + 1];
#define SETTINGS_FIELD_ADDRS(f, max) struct settings_addrs f;
#define SETTINGS_FIELD_OUTPUT_LIMITS(f, max) struct settings_output_limits f;
#define SETTINGS_FIELD_PERCENTILES(f, max) struct settings_percentiles f;
#define SETTINGS_FIELD_NOTIFY(f, max) unsigned f; /* enum settings_notify */

/* SETTING_ID_port and so on: a setting's row in the table. */
enum settings_id {
#define SETTING(kind, field, ...) SETTING_ID_##field,
#include "bulkhead/base/settings.def"
#undef SETTING
	SETTINGS_COUNT
};

/* Where a configured value comes from. Of several sources, the one with the highest bit wins. */
enum settings_source {
	SETTING_FROM_SENTINEL = 1 << 0, /* the file that sentinel-config names */
	SETTING_FROM_FILE = 1 << 1,
	SETTING_FROM_ENVIRONMENT = 1 << 2,
	SETTING_FROM_OPTION = 1 << 3,
};

struct settings {
#define SETTING(kind, field, name, alias, section, min, max, ...) SETTINGS_FIELD_##kind(field, max)
#include "bulkhead/base/settings.def"
#undef SETTING
	/* The value was computed from this machine and follows it at the next load; set only in
	 * the supervisor. */
	bool is_auto[SETTINGS_COUNT];
	/* Named in a redis.conf or an option. Like the next fields, set only in the supervisor. */
	bool is_given[SETTINGS_COUNT];
	uint8_t sources[SETTINGS_COUNT]; /* all that name the setting; 0: it has its default */
	uint8_t reading;                 /* the source that is being applied, or 0 */
	char password_record[96];        /* see config/password.c */
	char secret_files[2048]; /* the paths that secrets were read from, one on each line */
	bool is_from_redis;      /* a redis.conf, or redis-server's options for saving */
	bool has_user_options;   /* --user or --include has defined a user */
};

enum settings_flag {
	/* When does a new value count? Exactly one of these three. */
	SETTING_RELOADABLE = 1 << 0,   /* at once: CONFIG SET and SIGHUP may change it */
	SETTING_RESTART_ROLE = 1 << 1, /* SIGHUP may change it; roles started later get it */
	SETTING_IMMUTABLE = 1 << 2,    /* when the server starts */

	SETTING_SENSITIVE = 1 << 3, /* a secret: never logged, sent only to roles that need it */
	SETTING_AUTO = 1 << 4,      /* takes "auto": computed by settings_resolve() */
	SETTING_POWER_OF_TWO = 1 << 5,
	SETTING_OPTION = 1 << 6, /* a common option, which --help marks */
	/* Redis takes numbers beyond the range. From its sources, they become the nearest valid
	 * one. */
	SETTING_CLAMPED = 1 << 7,
	SETTING_HIDDEN = 1 << 8, /* unknown to CONFIG GET, SET and REWRITE */
	SETTING_INERT = 1 << 9,  /* nothing acts on it: settings-redis.def */
	SETTING_FIXED = 1 << 10, /* only the default is accepted; the help says why */
};

/* Which roles act on a setting; a set of bits. */
enum settings_role {
	SETTING_ROLE_SUPERVISOR = 1 << 0,
	SETTING_ROLE_PROXY = 1 << 1,
	SETTING_ROLE_WORKER = 1 << 2,
	SETTING_ROLE_GOSSIP = 1 << 3,
	SETTING_ROLE_ALL = SETTING_ROLE_SUPERVISOR | SETTING_ROLE_PROXY | SETTING_ROLE_WORKER |
			   SETTING_ROLE_GOSSIP,
};

/* ---- One setting -------------------------------------------------------------------------- */

/* Returns the row of a name or alias (any case), or -1. `name` need not be terminated. */
int settings_find(const char *name, size_t len);

/* The canonical name of a row; a static string. */
const char *settings_name(enum settings_id id);

/* Bits of enum settings_flag. */
unsigned settings_flags(enum settings_id id);

/* Writes a value as CONFIG GET prints it (memory in bytes, yes/no) and returns its length. */
size_t settings_get(const struct settings *s, enum settings_id id, char dst[SETTINGS_VALUE_MAX]);

/*
 * Sets one setting, given by name or alias, from text in any form a configuration file may hold.
 * On failure returns false with a reason in `reason`, in Redis' words. Does not look at
 * SETTING_IMMUTABLE. A value "auto" counts only after settings_resolve().
 */
bool settings_set(struct settings *s, const char *name, const char *value,
		  char reason[SETTINGS_REASON_MAX]);

/* ---- A whole set: start and reload; supervisor -------------------------------------------- */

/* Fills in all defaults, machine-dependent ones included. May read /proc and /sys. */
void settings_init_defaults(struct settings *s);

/*
 * Computes every value that is still "auto" from the machine and from the other values. Call it
 * after the file and the command line were applied. May read /proc and /sys.
 */
void settings_resolve(struct settings *s);

/*
 * Applies INI text or a file on top of `s`. Each problem (unknown or duplicate setting, bad value,
 * wrong section, line without '=') appends a line "source:line: reason\n" to `errors`, up to
 * SETTINGS_ERRORS_MAX. Returns false if there was any; `s` is then unchanged. The file form may
 * block on the disk.
 */
bool settings_parse_text(struct settings *s, const char *source, const char *text, size_t len,
			 struct buf *errors);
/* The file may also have the syntax of redis.conf. Users are no settings: their lines go to `users`
 * as "user NAME RULES", each at the number that it has in the file, or after a line that has
 * SETTINGS_ORIGIN_MARK, that number, a space and the file's path. */
#define SETTINGS_ORIGIN_MARK "#line "
bool settings_parse_file(struct settings *s, const char *path, struct buf *users,
			 struct buf *errors);

/* For --include and --user. */
struct settings_option_scope {
	const char *dir;   /* where relative paths start */
	struct buf *users; /* as for settings_parse_file() */
};

/*
 * Applies the setting option at argv[i], if it is one: --set NAME=VALUE, --NAME VALUE... as in
 * redis-server, each also as --option=value. Returns how many elements it took, 0 if it is no
 * setting option, -1 with a reason in `reason`. With s == NULL it only tells how many it would
 * take, so that a program can look for its own options (--config) first.
 */
int settings_apply_option(struct settings *s, const struct settings_option_scope *scope, int argc,
			  char *const *argv, int i, char reason[SETTINGS_REASON_MAX]);
bool settings_option_is_include(const char *arg);

/*
 * Applies those of `variables`, a list like environ, that are named BULKHEAD_NAME or
 * BULKHEAD_NAME_FILE after a setting. Relative paths of such files start at `dir`. Returns false
 * with a line in `errors` for each problem; `s` may then be partly changed. May block on the disk.
 */
bool settings_apply_environment(struct settings *s, char *const *variables, const char *dir,
				struct buf *errors);
/* Would it read a file? */
bool settings_environment_has_files(char *const *variables);
/* Returns a copy of the list environ, which the caller owns. The strings are shared. */
char **settings_copy_environment(void);
/* Removes the variables of sensitive settings from environ. For a child between fork and exec. */
void settings_drop_secret_variables(void);

/*
 * Applies the file in sentinel-config, if there is one, to the settings that nothing else has
 * given. A relative path starts at `dir`. Fails like settings_apply_environment(). May block on the
 * disk.
 */
bool settings_apply_sentinel_file(struct settings *s, const char *dir, struct buf *errors);

/* Logs a warning for each value that concerns safety or routing and has no effect. With `old`, only
 * for those that have changed. */
void settings_warn_ineffective(const struct settings *old, const struct settings *next);

/*
 * Decides whether a running server may go from `old` to `next` on SIGHUP: keeps old computed values
 * of immutable settings in *next, then fails, appending one line per immutable setting that would
 * change, or returns true.
 */
bool settings_accept_reload(const struct settings *old, struct settings *next, struct buf *errors);

/*
 * Whether the values of `next` fit together and can be had from this version. With `old`, only what
 * differs from it is looked at; without, all that an operator has given. Returns -1, or the setting
 * that is to blame, with a reason. Call it after settings_resolve().
 */
int settings_check(const struct settings *old, const struct settings *next,
		   char reason[SETTINGS_REASON_MAX]);

struct settings_version {
	unsigned major, minor, patch; /* each below 100 */
};

/* Returns the parts of reported-redis-version. The major one is 0 if it has another form. */
struct settings_version settings_redis_version(const struct settings *s);

/* Overwrites the struct, so that its secrets do not stay in memory. */
void settings_wipe(struct settings *s);

/* Makes the log of this process follow loglevel and hide-user-data-from-log; any role. */
void settings_apply_log_level(const struct settings *s);

/* ---- Between processes; any role ---------------------------------------------------------- */

/*
 * Appends "name = value" lines for every setting. `roles` tells who will read them: a sensitive
 * setting is left out unless one of these roles needs it. settings_decode() gives exactly the
 * same values; what is left out has its default.
 */
void settings_encode(const struct settings *s, unsigned roles, struct buf *out);
bool settings_decode(struct settings *s, const char *text, size_t len, struct buf *errors);

/* Appends lines for the settings whose values differ, as they are in `next`. */
void settings_encode_changes(const struct settings *old, const struct settings *next,
			     struct buf *out);

/*
 * Applies lines of settings_encode_changes() that came from a less trusted role: fails with a
 * reason, and changes nothing, unless each is well-formed and settable at run time.
 */
bool settings_apply_changes(struct settings *s, const char *text, size_t len,
			    char reason[SETTINGS_REASON_MAX]);

/* Calls fn for every setting whose value differs; returns how many. fn may be NULL. */
typedef void (*settings_diff_fn)(void *arg, enum settings_id id);
int settings_diff(const struct settings *a, const struct settings *b, settings_diff_fn fn,
		  void *arg);

/* ---- CONFIG GET, SET, REWRITE ------------------------------------------------------------- */

/* An argument of a client's command; not NULL, not terminated, may hold any byte. */
struct settings_text {
	const char *data;
	size_t len;
};

/*
 * Calls fn once for every name and alias that one of the patterns matches, regardless of case. A
 * pattern without glob characters is reported as the client wrote it, as Redis does.
 */
typedef void (*settings_get_fn)(void *arg, const char *name, size_t name_len, const char *value,
				size_t value_len);
void settings_config_get(const struct settings *s, const struct settings_text *patterns, size_t n,
			 settings_get_fn fn, void *arg);

/*
 * Applies n_args / 2 pairs of name and value to *s, all or none. On failure returns false with the
 * error reply of Redis 7.0, without '-' and line end, in `error`.
 */
bool settings_config_set(struct settings *s, const struct settings_text *args, size_t n_args,
			 char error[SETTINGS_REASON_MAX]);

/*
 * CONFIG SET of a tls-* setting reloads the certificates even if its value stays the same. The
 * first appends the lines that settings_encode_changes() omits for such `args`; the second tells
 * whether a change has any tls-* line. The cluster-secret* settings count as tls-* here.
 */
void settings_encode_tls_reload(const struct settings *old, const struct settings *next,
				const struct settings_text *args, size_t n_args, struct buf *out);
bool settings_changes_name_tls(const char *text, size_t len);

/* Appends all lines for a CONFIG SET of `args` that has made `next` of `old`. With replicate-users
 * they include an unchanged requirepass, because a peer may have changed the password since. */
void settings_encode_config_set(const struct settings *old, const struct settings *next,
				const struct settings_text *args, size_t n_args, struct buf *out);

/*
 * Appends to `out` the text of a configuration file that gives the values of `s`: comments, order
 * and spelling of `text` stay, changed values are replaced, values that are not the default are
 * added to their section. Fails with a reason if `text` is not a valid file any more.
 */
bool settings_rewrite(const struct settings *s, const char *text, size_t len, struct buf *out,
		      char reason[SETTINGS_REASON_MAX]);

/*
 * Rewrites the file `path` that way, in one atomic step that keeps its owner and mode, except that
 * a file with secrets is closed to other users. `users`, lines "user NAME RULES", take the place of
 * those it has; NULL: these stay. Supervisor only; may block on the disk.
 */
bool settings_rewrite_file(const struct settings *s, const struct buf *users, const char *path,
			   char reason[SETTINGS_REASON_MAX]);
/* Gives the file `path` this secret content in such a step; a new one is readable for its owner
 * only. Returns 0 or a negative errno. */
int settings_replace_file(const char *path, const struct buf *text);

/* Returns the pairs of `save` that are in force, which by default depend on appendonly. */
const char *settings_save_schedule(const struct settings *s);
/* The value of `save`: after so many seconds, if there were so many changes. */
struct settings_save_point {
	uint64_t seconds, changes;
};
enum { SETTINGS_SAVE_POINTS_MAX = 32 };
/* How many it has, or -1: it has another form. */
int settings_save_points(const char *text,
			 struct settings_save_point ret[SETTINGS_SAVE_POINTS_MAX]);
/* Does maxmemory-policy depend on reads? */
static inline bool settings_evict_by_access(const struct settings *s)
{
	int policy = s->maxmemory_policy;
	return policy == POLICY_ALLKEYS_LRU || policy == POLICY_VOLATILE_LRU ||
	       policy == POLICY_ALLKEYS_LFU || policy == POLICY_VOLATILE_LFU;
}

static inline bool settings_evict_by_frequency(const struct settings *s)
{
	return s->maxmemory_policy == POLICY_ALLKEYS_LFU ||
	       s->maxmemory_policy == POLICY_VOLATILE_LFU;
}
/* May maxmemory-policy evict every key? */
static inline bool settings_is_cache(const struct settings *s)
{
	return s->maxmemory_policy == POLICY_ALLKEYS_LRU ||
	       s->maxmemory_policy == POLICY_ALLKEYS_LFU ||
	       s->maxmemory_policy == POLICY_ALLKEYS_LRM ||
	       s->maxmemory_policy == POLICY_ALLKEYS_RANDOM;
}

/* Has a pair of the setting `save` been reached, `seconds` after the last save? */
bool settings_save_is_due(const struct settings *s, uint64_t changes, uint64_t seconds);
bool settings_has_save_points(const struct settings *s);

/* Returns how many good peers a write needs. As in Redis, a replica needs none. */
static inline unsigned settings_min_replicas(const struct settings *s)
{
	bool is_on = s->min_replicas_max_lag != 0 && s->replicaof[0] == '\0';
	return is_on ? (unsigned)s->min_replicas_to_write : 0;
}

/* ---- Documentation ------------------------------------------------------------------------ */

/* Writes a part of `bulkheadd --help`. It depends on the table only, not on the machine. */
void settings_print_help(FILE *out);

/* Tells whether two sets hold the same value. */
bool settings_equal(const struct settings *a, const struct settings *b, enum settings_id id);

#endif
