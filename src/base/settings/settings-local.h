/* What the files of src/base/settings share with each other. */
#ifndef BULKHEAD_BASE_SETTINGS_SETTINGS_LOCAL_H
#define BULKHEAD_BASE_SETTINGS_SETTINGS_LOCAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/settings.h"

/* The form of a value's text; the names follow SETTINGS_FIELD_* in settings.h. */
enum settings_kind {
	KIND_BOOL,
	KIND_INT,
	KIND_I64,
	KIND_MEMORY,
	KIND_MEMORY_OR_PERCENT,
	KIND_ENUM,
	KIND_STRING,
	KIND_ADDRS,
	KIND_OUTPUT_LIMITS,
	KIND_PERCENTILES,
	KIND_NOTIFY,
};

#define SETTINGS_HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
#define SETTINGS_MEMBER_DATABASES 16 /* BH_MEMBER_DBS */
#define SETTINGS_NUMBER_MAX 24       /* bytes of a number as text, terminator included */

/* One row of settings.def; the columns are explained there. */
struct settings_row {
	const char *name;
	const char *alias;
	const char *section;
	enum settings_kind kind;
	size_t offset; /* of the field in struct settings */
	size_t size;   /* of the field */
	int64_t min;
	uint64_t max;
	const char *default_text;
	const char *unit;
	unsigned flags;
	unsigned roles;
	const char *help;
};

extern const struct settings_row settings_rows[SETTINGS_COUNT];

static inline void *settings_field(struct settings *s, const struct settings_row *row)
{
	return (char *)s + row->offset;
}

static inline const void *settings_field_const(const struct settings *s,
					       const struct settings_row *row)
{
	return (const char *)s + row->offset;
}

/* Tells which name of `row` this is, in any case: 0 the canonical one, 1 the alias, -1 neither. */
int settings_row_match(const struct settings_row *row, const char *name, size_t len);

/* How many leading bytes of `text` could be the name of a setting. */
size_t settings_name_len(const char *text);

/* settings_find() that also tells in *which what settings_row_match() told. */
int settings_lookup(const char *name, size_t len, int *which);

/*
 * Parses `text` into the field of this row; on failure the field stays and `reason` tells why, in
 * Redis' words. Does not know "auto".
 */
bool settings_value_parse(const struct settings_row *row, void *field, const char *text,
			  char reason[SETTINGS_REASON_MAX]);

/* For a row with SETTING_CLAMPED and a number beyond its range, writes the nearest valid number to
 * `scratch` and returns that. Otherwise returns `text`. */
const char *settings_value_clamp(const struct settings_row *row, const char *text,
				 char scratch[SETTINGS_NUMBER_MAX]);

/* Writes the canonical text of the field; returns its length. */
size_t settings_value_format(const struct settings_row *row, const void *field,
			     char dst[SETTINGS_VALUE_MAX]);

/* Parsers and formatters of the kinds that are lists; the contracts are the two above. */
bool settings_addrs_parse(void *field, const char *text, char *reason);
size_t settings_addrs_format(const void *field, char *dst);
bool settings_output_limits_parse(void *field, const char *text, char *reason);
size_t settings_output_limits_format(const void *field, char *dst);
bool settings_percentiles_parse(const struct settings_row *row, void *field, const char *text,
				char *reason);
size_t settings_percentiles_format(const void *field, char *dst);
bool settings_notify_parse(void *field, const char *text, char *reason);
size_t settings_notify_format(const void *field, char *dst);

/* Writes a reason and returns false, so that a parser can end with it. */
bool settings_refuse(char reason[SETTINGS_REASON_MAX], const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));

/* The default of `save`, and the one that Redis has. */
#define SAVE_WITHOUT_WAL "without-wal"
#define REDIS_SAVE_POINTS "3600 1 300 100 60 10000"

/* Sets the defaults that do not depend on the machine; the others are 0 and marked is_auto. */
void settings_init_fixed(struct settings *s);

/* Sets one setting of a known row; the rest as settings_set(). */
bool settings_set_row(struct settings *s, enum settings_id id, const char *value,
		      char reason[SETTINGS_REASON_MAX]);

/* Appends "name = value" without a line end, in a form that the parser reads back exactly. */
void settings_format_line(const struct settings *s, enum settings_id id, struct buf *out);

/* May a file that gives `b` stay as it is while `a` is in effect? Like settings_equal(), but "auto"
 * equals only "auto", and what is hidden or came from the environment is no matter for the file. */
bool settings_mean_the_same(const struct settings *a, const struct settings *b,
			    enum settings_id id);

/* The state of reading a file, in either syntax. */
struct settings_parse {
	struct settings *s;
	const char *source;
	int line; /* the current one, from 1 */
	struct buf *errors;
	int error_count;
	struct buf *users; /* or NULL */
	int after_secret;  /* the line after the last one that may hold a password */
	/* INI only */
	const char *pos, *end;
	int line_of[SETTINGS_COUNT]; /* where a setting was set; 0 not yet */
	int user_lines;              /* in `users` */
};

/* Each adds an error about the current line. */
void settings_report(struct settings_parse *p, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));
void settings_report_unknown(struct settings_parse *p, const char *name, const char *value);
void settings_report_bad_value(struct settings_parse *p, const struct settings_row *row,
			       const char *value, const char *reason);

bool settings_read_file(const char *path, struct buf *text, char reason[SETTINGS_REASON_MAX]);
/* Returns true if the setting is a password or a key, and has a value. */
bool settings_has_secret(const struct settings *s, int id);
/* Adds the path to s->secret_files, if it fits and is not there. */
void settings_note_secret_file(struct settings *s, const char *path);

/* directives.c: what a name in redis.conf or on the command line stands for. */
struct settings_directive {
	int id;        /* of the setting; -1: there is none */
	bool is_inert; /* it has no effect */
	bool loads_module;
	bool takes_words;        /* several arguments, which are joined by spaces */
	const char *harmless;    /* the only value that is accepted, if it has an alternative */
	const char *alternative; /* NULL: any value is accepted */
	const char *warning;     /* to be logged; or NULL */
};

bool settings_directive_find(const char *name, size_t len, struct settings_directive *ret);
/* With `is_repeated`, save points are added to the earlier ones. */
bool settings_directive_apply(struct settings *s, const struct settings_directive *d,
			      const char *value, bool is_repeated,
			      char reason[SETTINGS_REASON_MAX]);

/* redis-file.c. The first line that is no comment decides the syntax. */
struct text_line;
bool settings_is_redis_syntax(const char *text, size_t len);
void settings_parse_redis(struct settings_parse *p, const char *text, size_t len);

/* A line's words, one after the other, each terminated. */
struct settings_words {
	struct buf text;
	int count;
};
/* Appends the words of a line, unquoted. Returns NULL, or why they are not valid. */
const char *settings_split_words(const struct text_line *line, struct settings_words *w);
/* Turns the words after the first into one value, separated by spaces. */
const char *settings_join_arguments(struct settings_words *w);
/* The directives user and include, as options give them. `path` is absolute. */
void settings_redis_user(struct settings_parse *p, const struct settings_words *w);
void settings_redis_include(struct settings_parse *p, const char *path);
/* Returns the length of the line's first word, which *ret points to; 0 for a comment. */
size_t settings_redis_name(const struct text_line *line, const char **ret);

/* sentinel-file.c: marks the settings of an INI file that a sentinel.conf must not replace. */
void settings_sentinel_note_given(const struct settings_parse *p);

/* rewrite-redis.c: settings_rewrite() and settings_rewrite_users() for such a file. */
bool settings_rewrite_redis(const struct settings *s, const struct buf *users, const char *path,
			    const struct buf *text, struct buf *out,
			    char reason[SETTINGS_REASON_MAX]);

/* Copies the first line of `errors` into `reason`. */
void settings_first_error(const struct buf *errors, char reason[SETTINGS_REASON_MAX]);

/* What the computed defaults depend on. */
struct settings_machine {
	int cpus;                /* at least 1 */
	uint64_t memory_bytes;   /* of the machine or its control group, whichever is less */
	uint64_t swap_bytes;     /* likewise */
	uint64_t combined_bytes; /* version 1 limits memory and swap together */
	long long oom_kills;     /* of the nearest group that counts them, or -1 */
	bool has_groups, has_memory_limit;
};

/*
 * Reads them from /proc and /sys below `root` ("" for the real ones; tests build a tree) and from
 * the scheduler. Control group limits count in version 1 and 2, in all parent groups too.
 */
void settings_machine_read(const char *root, struct settings_machine *m);

/* settings_resolve() with given facts. */
void settings_resolve_for(struct settings *s, const struct settings_machine *m);

#define SETTINGS_USERS_SECTION "users"
#define SETTINGS_LINE_MAX 4096 /* bytes of a line in a configuration file, its end included */

/* rewrite-users.c: appends `text`, a configuration file, with `users` instead of its own. False: a
 * user does not fit a line. */
bool settings_rewrite_users(const struct buf *users, const struct buf *text, struct buf *out);

/* ineffective.c: for settings_check(), whose result it has. */
int settings_check_protections(const struct settings *s, char *reason);

/* replication.c: one more than the ordinal of a host name such as db-2.example.org, or 0. */
int settings_node_id_of_host(const char *host_name);

/* replication.c: for settings_check(). */
bool settings_check_node_id(const struct settings *s, char *reason);
void settings_normalize_replicaof(char *text, size_t size);
bool settings_check_replicaof(const struct settings *s, char *reason);
bool settings_check_member_databases(const struct settings *s, char *reason);
bool settings_check_peers(const struct settings *s, char *reason);
bool settings_check_peer_announce_address(const struct settings *s, char *reason);
bool settings_check_peer_port(const struct settings *s, char *reason);
bool settings_check_sentinel_port(const struct settings *s, char *reason);
bool settings_check_master_name(const struct settings *s, char *reason);
bool settings_check_replica_announce_ip(const struct settings *s, char *reason);
bool settings_check_primary_port(const struct settings *s, char *reason);
bool settings_check_cluster_name(const struct settings *s, char *reason);
bool settings_check_consistency(const struct settings *s, char *reason);
bool settings_check_strong(const struct settings *s, char *reason);
bool settings_check_factor(const struct settings *s, char *reason);
bool settings_check_factor_max(const struct settings *s, char *reason);
bool settings_check_announce_hostname(const struct settings *s, char *reason);
bool settings_check_announce_ip(const struct settings *s, char *reason);
bool settings_check_replication_wal(const struct settings *s, char *reason);

/* ---- docs.c ---- */

/* How a kind of output writes its paragraphs. */
struct settings_style {
	const char *prefix;                                      /* of every line */
	void (*put_word)(FILE *out, const char *word, size_t n); /* NULL: as it is */
};

/* Writes `text` as lines of at most 78 characters. */
void settings_put_paragraph(FILE *out, const struct settings_style *style, const char *text);
bool settings_starts_section(int id);
/* The inert settings come last, and are only named, by settings_put_inert(). */
bool settings_is_described(int id);
void settings_put_inert(FILE *out, const struct settings_style *style);

#endif
