/* What the files of src/ctl share. */
#ifndef BULKHEAD_CTL_CTL_LOCAL_H
#define BULKHEAD_CTL_CTL_LOCAL_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/cmdline.h"
#include "bulkhead/metrics/summary.h"
#include "client.h"
#include "import/import_tls.h"

/* ---- control.c ---- */

/* The server's control socket (ipc/admin.h), from the side of bulkheadctl. */

/* Where the socket is, and who logs in for the commands that run as a client. */
struct control_place {
	const char *socket_path; /* NULL: dir/ADMIN_SOCKET_NAME */
	const char *dir;
	bool is_dir_given; /* by --dir, not by default */
	const char *user;  /* NULL: the default user */
};

/* Returns an O_PATH descriptor of the socket's directory, or -1 with errno set. */
int control_open_directory(const struct control_place *place);

/* Returns a connected socket, or -1 with errno set. */
int control_connect(const struct control_place *place);

/* The same, but says why not and ends the program with EX_UNAVAILABLE. */
int control_connect_or_die(const struct control_place *place);

/* Sends one request and prints the answer to `out`, errors to stderr; returns the exit code. */
int control_converse(int fd, const char *request, FILE *out);

/* The same, but closes the connection and gives the answer as a string for free(), even after a
 * failure. */
int control_fetch(int fd, const char *request, char **ret_text, size_t *ret_len);

/* control_converse() for a request that can make the server restart itself. If the connection ends
 * early, sends it once more, to the restarted server. */
int control_converse_across_restart(const struct control_place *place, const char *request,
				    FILE *out);

/* Sends a request on a new connection, and returns its exit code. `answer` gets all its text,
 * without the last line end. A server that is absent, silent for the timeout or closes gives
 * EX_TEMPFAIL. */
int control_ask(const struct control_place *place, const char *request, int timeout_ms,
		char *answer, size_t size);

/* Has the server record this program's operation in its audit log: now, and with the result when
 * the program exits. `words` must stay valid. A server that cannot do so stops nothing. */
void control_audit(const struct control_place *place, const char *words);

/* ---- options.c ---- */

/* The options that all of bulkheadctl's commands share, and usage errors. */

#define SOCKET_ENVIRONMENT "BULKHEAD_SOCKET"
#define USER_ENVIRONMENT "BULKHEAD_USER"

struct ctl_options {
	struct control_place place;
	bool wants_help, wants_version;
	int argc; /* the command and its own arguments; 0: there is no command */
	char **argv;
};

/* Takes the shared options out of `argv`, before or after the command, as "--name VALUE" or
 * "--name=VALUE". Without one that names the server, looks for it. Exits on an error. */
void ctl_options_parse(struct ctl_options *o, int argc, char **argv);

/* Returns true if the word is NAME or NAME=VALUE. */
bool ctl_is_option(const char *word, const char *name);

/* cmdline_parse() for the options of a command. Exits on an error. */
void parse_or_die(int argc, char **argv, const struct cmdline_option *options,
		  const char **operand);

/* Names the running command, or NULL, and its usage text. Both must outlive their use. */
void usage_set(const char *command, const char *text);
/* Prints the command's name and the message, then the usage text, and exits with EX_USAGE. */
_Noreturn void die_usage(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* ---- commands ---- */

/* The subcommands that bulkheadctl runs itself, instead of passing them to the server. */

struct ctl_command {
	const char *name;
	const char *usage; /* for --help and die_usage(); NULL: that of bulkheadctl */
	/* argv[0] is the name. Returns the exit code. */
	int (*run)(const struct control_place *place, int argc, char **argv);
};

/* `bulkheadctl cluster NAME` */
extern const struct ctl_command cluster_config_command, cluster_restart_command;
extern const struct ctl_command cluster_restore_command;

/* Has a primary of release 0.4.0 hand over, because it would reload without doing so, and its peers
 * would go on without the writes that they lack. Exits if that fails. */
void cluster_prepare_upgrade(const struct control_place *place);

/* `bulkheadctl NAME` */
extern const struct ctl_command export_command, import_command, prefixes_command;
extern const struct ctl_command restore_keys_command, shadow_command, top_command;
extern const struct ctl_command unsent_command, verify_backup_command;

/* Writes the data of a running server to the descriptor. Prints errors; returns an exit code. */
int export_running(const struct control_place *place, int out);

struct import_choice {
	uint64_t db; /* UINT64_MAX: all */
	bool replaces, is_dry_run;
};

/* Imports the keys of selection.c from the RDB file at standard input. Returns the exit code. */
int import_selected(const struct control_place *place, const struct import_choice *choice);

/* ---- export_file.c ---- */

/* What `bulkheadctl export` reads in an RDB file: its search indexes, and whether it has data. */

/* The first bytes of a file, which include the name of its first index field. */
struct export_head {
	char bytes[256];
	size_t len;
};

/* Takes the next bytes of a file, and warns once if it has search indexes. FT._LIST cannot tell,
 * because its reply would wait for a stalled disk, which an export must not. */
void export_warn_of_indexes(struct export_head *head, const char *bytes, size_t len);

/* Prints the search indexes and aliases of an exported file as commands for redis-cli, one a line.
 * Returns false if it cannot read or print them. */
bool export_print_indexes(const char *path);

enum export_content {
	EXPORT_CONTENT_NONE,    /* no file, no bytes, or an RDB file without keys and libraries */
	EXPORT_CONTENT_DATA,    /* any other RDB file, even a corrupt one */
	EXPORT_CONTENT_FOREIGN, /* no RDB file, or one that cannot be opened */
};

/* Tells what is lost if the file is replaced. Reads it up to its first key. */
enum export_content export_inspect(const char *path);

/* ---- login.c ---- */

/* A connection to the running server as one of its clients. */

enum { LOGIN_ADDRESS_MAX = 160 };

/* The first address that the server listens on, as the control socket tells it; without a plain TCP
 * port, its private Unix socket. Ends the program if there is none; `who` begins the message. */
void login_find_address(const struct control_place *place, const char *who,
			char address[LOGIN_ADDRESS_MAX]);

/* Connects, and logs in as `user`, or if that is NULL or empty as the default user. The password
 * comes from the environment or the terminal. NULL: `error` says why, and *ret_code is an exit
 * code. */
struct client *login(const char *address, const char *user, int *ret_code, char *error,
		     size_t error_size);

/* Both of these. Returns 0, or prints the error after `who` and returns an exit code. */
int login_locally(const struct control_place *place, const char *who, struct client **ret);

/* Logs in on an open connection. Returns 0 or an exit code. The terminal is asked only once. */
int login_authenticate(struct client *c, const char *user, char *error, size_t error_size);

/* ---- members.c ---- */

/* Client connections to the other members of a cluster. They use the certificates of the node on
 * this host, and the password that the operator has given for it. */

enum { MEMBER_ADDRESS_MAX = 300 };

struct member_access {
	const char *user;
	struct import_tls tls;
	bool prefers_tls;              /* for a member that has both kinds of ports */
	char tls_error[TLS_ERROR_MAX]; /* why there is no context */
};

struct member_address {
	char text[MEMBER_ADDRESS_MAX]; /* empty: not known */
	bool uses_tls;
};

/* Reads the settings through `local`, a connection to the node on this host. */
void members_open(struct member_access *access, const struct control_place *place,
		  struct client *local);
void members_close(struct member_access *access);

/* Returns the JSON text in a reply to CRDT.IMPORT, or NULL. `reply` may be NULL. */
json_t *members_read_view(const struct buf *reply);
/* Chooses the port of `member`, an element of `members` in that text. */
struct member_address members_address(const struct member_access *access, const char *host,
				      const json_t *member);
/* Connects and logs in. Returns NULL, and says why in `error`, if that fails. */
struct client *members_login(const struct member_access *access,
			     const struct member_address *address, int timeout_ms,
			     char error[TLS_ERROR_MAX]);

/* ---- prefix_table.c ---- */

/* Sums up any number of keys by their prefixes, in a fixed amount of memory. No I/O. */

enum {
	PREFIX_SYMBOLS_MAX = 1 + 96, /* the database, and then the start of the name */
	PREFIX_ROWS_MAX = 1 << 15,
	PREFIX_ID = 256, /* the symbol that stands for an id; the lower ones are bytes */
};

struct key_sum {
	uint64_t keys, bytes;
	uint64_t keys_without_ttl, bytes_without_ttl;
};

struct prefix_row {
	struct key_sum sum;
	bool is_open; /* more may follow the symbols */
	uint8_t len;  /* 0: the row is for the remaining keys of all databases */
	uint16_t symbols[PREFIX_SYMBOLS_MAX];
};

/* All zero when empty. Each key is counted in exactly one row. */
struct prefix_table {
	struct key_sum total;
	size_t count;
	struct prefix_row rows[PREFIX_ROWS_MAX];
};

void prefix_table_add(struct prefix_table *t, unsigned db, const uint8_t *key, size_t len,
		      const struct key_sum *sum);
/* Merges the table into at most `rows_max` rows, at least 1, and sorts them by falling size. */
void prefix_table_finish(struct prefix_table *t, size_t rows_max);

/* ---- program.c ---- */

/* Programs that do a part of bulkheadctl's work. */

enum { PROGRAM_INTERRUPTED = 130 };

/* Becomes the program, which lies beside this one, as in the build tree, or where it is installed.
 * argv[0] is its name, NULL the last one. Returns only if there is none, with errno. */
void program_exec(char *const argv[]);

/* Runs the program as a child, and returns its exit code. */
int program_run(char *const argv[]);

/* While this is on, SIGHUP, SIGINT and SIGTERM kill that child instead of this process, and
 * program_run() returns PROGRAM_INTERRUPTED. */
void program_catch_interrupts(bool is_on);

/* ---- selection.c ---- */

/* The keys that the command line selects with --match and --exact. A process has one selection. */

#define SELECTION_USAGE \
	"  --match PATTERN select the keys that match this pattern, as in KEYS\n" \
	"  --exact KEY     select this key; both options may be repeated\n" \
	"  --dry-run       list the selected keys that would be restored, and change nothing\n"

/* Both keep the pointer, and exit with a usage error if they cannot take the text. */
void selection_add_pattern(const char *pattern);
void selection_add_key(const char *key);

/* Returns true if either has been called. */
bool selection_is_given(void);
/* Returns true if one of the patterns or keys is for this name. */
bool selection_has(const char *name, size_t len);

/* ---- top_frame.c ---- */

/* The text of one update of bulkheadctl top. */

/* Appends whole lines of printable ASCII. */
void top_frame_write(const struct summary *s, struct buf *out);

#endif
