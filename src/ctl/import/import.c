#include "import/import.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/ipc/admin.h"
#include "import/import-local.h"
#include "usage.h"

enum {
	SHOW_MS = 500,       /* between two looks at a terminal */
	SHOW_LOG_MS = 10000, /* the same for what is no terminal */
	INTERRUPTED = 130,   /* exit code, as shells have it */
};

volatile int import_interrupts;

static const char usage[] =
	"usage: bulkheadctl [--socket PATH | --dir DIR] import [OPTIONS] FILE\n"
	"       bulkheadctl [--socket PATH | --dir DIR] import [OPTIONS] --from URL\n"
	"\n"
	"  FILE            an RDB file, an append-only file, an AOF directory or its manifest,\n"
	"                  or - for standard input; files may be compressed with gzip\n"
	"  --from URL      replicate from a running Redis; Ctrl-C catches up and exits\n"
	"                  URL: redis://[[USER]:PASSWORD@]HOST[:PORT][/DB]\n"
	"  --until-synced  with --from: exit as soon as the replication lag is zero\n"
	"  --replace       overwrite existing keys; by default they are kept\n"
	"  --flush         validate the source, then empty the server (with --db: that database);\n"
	"                  append-only files and --from need an empty one\n"
	"  --db N          import only this database\n"
	"\n"
	"  A rediss:// URL connects with TLS:\n"
	"  --cacert FILE, --cacertdir DIR  trust these CAs instead of the system's\n"
	"  --cert FILE --key FILE          client certificate; see $BULKHEAD_KEY_PASSPHRASE\n"
	"  --sni NAME                      verify this name instead of the URL's host\n"
	"  --insecure                      do not verify the source's certificate\n"
	"\n"
	"  The server's password is read from $BULKHEAD_PASSWORD or prompted for.\n"
	"  Exit codes: 0 success; 1 some items were skipped and reported; 65 corrupt input;\n"
	"  69 server unreachable; 130 interrupted.\n";

static void on_interrupt(int sig)
{
	(void)sig;
	import_interrupts++;
}

bool import_fail(struct import *im, int code, const char *fmt, ...)
{
	va_list args;
	size_t n = 0;

	if (im->failure[0])
		return false;
	if (im->input_name)
		n = (size_t)snprintf(im->failure, sizeof(im->failure) / 2, "%s: ", im->input_name);
	if (n >= sizeof(im->failure) / 2)
		n = 0;
	va_start(args, fmt);
	vsnprintf(im->failure + n, sizeof(im->failure) - n, fmt, args);
	va_end(args);
	im->code = code;
	return false;
}

void import_warn_partial(struct import *im)
{
	if (im->is_partial)
		return;
	im->is_partial = true;
	import_progress_end(im);
	fputs("warning: the source is one node of a cluster and has only its own slots; "
	      "import a dump of each other primary too\n",
	      stderr);
}

/* ---- progress ---- */

void import_progress(struct import *im)
{
	const bool is_terminal = isatty(STDERR_FILENO);
	const uint64_t now = clock_mono_ms();
	char share[32] = "", lag[64] = "";

	if (im->is_replica || now - im->shown_ms < (is_terminal ? SHOW_MS : SHOW_LOG_MS))
		return;
	im->shown_ms = now;
	if (im->bytes_expected > 0)
		snprintf(share, sizeof(share), ", %" PRIu64 " %%",
			 100 * im->bytes / im->bytes_expected);
	if (im->lag >= 0)
		snprintf(lag, sizeof(lag), ", %" PRId64 " bytes behind", im->lag);
	fprintf(stderr, "%s%s: %" PRIu64 " keys, %" PRIu64 " commands, %.1f MB%s%s%s",
		is_terminal ? "\r" : "", im->doing, im->keys, im->commands, (double)im->bytes / 1e6,
		share, lag, is_terminal ? "\x1b[K" : "\n");
}

void import_progress_end(struct import *im)
{
	if (isatty(STDERR_FILENO) && im->shown_ms > im->begun_ms)
		fputc('\n', stderr);
}

/* ---- the server ---- */

static bool is_refused(const struct buf *answer)
{
	return !answer || answer->data[0] == '-';
}

static uint64_t read_size(struct import *im, const char *setting, uint64_t fallback)
{
	char value[32];

	(void)client_setting(im->server, setting, value, sizeof(value));
	return value[0] ? strtoull(value, NULL, 10) : fallback;
}

static void read_limits(struct import *im)
{
	enum { HEADROOM = 4096, SMALLEST = 1 << 20 };
	struct settings defaults;
	uint64_t buffer;

	settings_init_defaults(&defaults);
	/* The server's own loader is limited only by the slab, which has power-of-two blocks. */
	if (im->is_startup) {
		const uint64_t half = read_size(im, "slab-bytes", defaults.slab_bytes) / 2;

		for (im->string_max = SMALLEST;
		     2 * im->string_max <= half && im->string_max <= INT32_MAX;)
			im->string_max *= 2;
		im->argument_max = im->request_max = im->string_max;
		im->arguments_max = UINT64_MAX;
		return;
	}
	im->string_max = read_size(im, "proto-max-bulk-len", defaults.proto_max_bulk_len);
	buffer = read_size(im, "client-query-buffer-limit", defaults.client_query_buffer_limit);
	im->arguments_max = buffer - HEADROOM;
	im->argument_max = im->arguments_max < im->string_max ? im->arguments_max : im->string_max;
	im->request_max = buffer / 2 < im->string_max ? buffer / 2 : im->string_max;
}

/* For a server whose CONFIG is disabled or renamed: a binary search with SELECT. */
static uint64_t count_databases(struct client *server)
{
	uint64_t accepted = 0, refused = INT32_MAX;
	char select[32];

	while (refused - accepted > 1) {
		const uint64_t db = (accepted + refused) / 2;

		snprintf(select, sizeof(select), "SELECT %" PRIu64, db);
		if (is_refused(client_call(server, select)))
			refused = db;
		else
			accepted = db;
	}
	(void)client_call(server, "SELECT 0");
	return refused;
}

static bool connect_server(struct import *im)
{
	static const char unknown[] = "-ERR unknown command";
	char error[256];
	int code = 0;

	im->server = im->is_startup ? client_adopt(STDIN_FILENO, &im->losses)
				    : login(im->address, im->place->user, &im->losses, &code, error,
					    sizeof(error));
	if (!im->server)
		return import_fail(im, code, "%s", error);
	im->selected_db = 0;
	im->databases = read_size(im, "databases", 0);
	if (im->server->answer.len >= strlen(unknown) &&
	    memcmp(im->server->answer.data, unknown, strlen(unknown)) == 0)
		im->databases = count_databases(im->server);
	if (im->databases == 0 && !im->server->failure[0])
		return import_fail(im, EX_NOPERM, "the server rejected CONFIG GET: %.*s",
				   (int)im->server->answer.len - 3, im->server->answer.data + 1);
	read_limits(im);
	return true;
}

bool import_select(struct import *im, uint64_t db, const char **ret_why)
{
	if (im->only_db != IMPORT_DB_ALL && (uint64_t)im->only_db != db)
		return false;
	if (db >= im->databases) {
		*ret_why = "the server has no such database";
		return false;
	}
	if ((uint64_t)im->selected_db != db) {
		resp_write_array_head(&im->server->out, 2);
		resp_write_bulk_str(&im->server->out, "SELECT");
		resp_write_bulk_int(&im->server->out, (int64_t)db);
		client_sent(im->server, ABOUT_NOTHING, (uint32_t)db, im->server->applied, NULL, 0);
		im->selected_db = (int64_t)db;
	}
	return true;
}

bool import_flush(struct import *im)
{
	const bool is_all = im->only_db == IMPORT_DB_ALL;
	char select[32];

	/* FLUSHDB is sent only after SELECT has succeeded. */
	snprintf(select, sizeof(select), "SELECT %" PRId64, im->only_db);
	im->selected_db = IMPORT_DB_NONE;
	if (!is_all && is_refused(client_call(im->server, select)))
		return import_fail(im, EX_UNAVAILABLE, "the server rejected %s", select);
	im->is_flush_due = false;
	if (is_all && im->flushes)
		im->keeps_libraries = false;
	if (is_refused(client_call(im->server, is_all ? "FLUSHALL" : "FLUSHDB")) ||
	    (!im->keeps_libraries && is_refused(client_call(im->server, "FUNCTION FLUSH"))))
		return import_fail(im, EX_UNAVAILABLE, "the server could not be emptied");
	return true;
}

/* Without an answer it is taken to. */
static bool says(struct import *im, const char *question, const char *text)
{
	const struct buf *answer = client_call(im->server, question);

	return !answer || memmem(answer->data, answer->len, text, strlen(text));
}

static bool has_keys(struct import *im)
{
	char text[32] = "keys=";

	if (im->only_db != IMPORT_DB_ALL)
		snprintf(text, sizeof(text), "db%" PRId64 ":keys=", im->only_db);
	return says(im, "INFO keyspace", text);
}

static bool begin_import_mode(struct import *im)
{
	im->mode_fd = control_connect(im->place);
	if (im->mode_fd < 0)
		return import_fail(im, EX_UNAVAILABLE, "cannot connect to the control socket: %s",
				   strerror(errno));
	return control_converse(im->mode_fd, ADMIN_IMPORT_MODE, strlen(ADMIN_IMPORT_MODE),
				stderr) == 0 ||
	       import_fail(im, EX_UNAVAILABLE,
			   "the server refuses import mode; restart it "
			   "if it is older than bulkheadctl");
}

bool import_begin_commands(struct import *im)
{
	if (im->has_begun_commands)
		return true;
	im->has_begun_commands = true;
	if (im->cluster && !import_cluster_take_lease(im))
		return false;
	if (!im->flushes && !im->is_startup && says(im, "INFO persistence", "\nloading:1"))
		return import_fail(im, EX_TEMPFAIL,
				   "the server is still loading its data; try again later");
	if (!im->flushes && has_keys(im))
		return import_fail(
			im, EX_CANTCREAT,
			"the server is not empty, and replaying commands requires an empty one; "
			"use --flush to empty it");
	return im->cluster || begin_import_mode(im);
}

/* Returns once keys expire again. */
static void end_commands(struct import *im)
{
	char byte;

	if (im->is_in_transaction)
		(void)client_call(im->server, "DISCARD");
	import_cluster_end(im);
	if (im->mode_fd < 0)
		return;
	if (shutdown(im->mode_fd, SHUT_WR) == 0)
		(void)!recv(im->mode_fd, &byte, sizeof(byte), 0);
	close(im->mode_fd);
}

static bool await_wal(struct import *im)
{
	char mode[16];
	const bool never_syncs =
		strcmp(client_setting(im->server, "appendfsync", mode, sizeof(mode)), "no") == 0;

	if ((never_syncs &&
	     is_refused(client_call(im->server, "CONFIG SET appendfsync everysec"))) ||
	    is_refused(client_call(im->server, "WAITAOF 1 0 0")) ||
	    (never_syncs && is_refused(client_call(im->server, "CONFIG SET appendfsync no"))))
		return import_fail(im, EX_IOERR, "the WAL could not be synced");
	return true;
}

/* ---- the whole ---- */

static void print_summary(struct import *im)
{
	const double seconds = (double)(clock_mono_ms() - im->begun_ms + 1) / 1000;
	const uint64_t keys = im->keys - im->server->refused_keys;
	uint64_t evicted;

	/* Of what was under way when the server refused, nothing is known. */
	printf("imported %s%" PRIu64 " keys", im->failure[0] ? "at most " : "", keys);
	if (im->libraries > 0)
		printf(", %" PRIu64 " function %s", im->libraries,
		       im->libraries == 1 ? "library" : "libraries");
	if (im->indexes > 0)
		printf(", %" PRIu64 " search %s", im->indexes,
		       im->indexes == 1 ? "index" : "indexes");
	if (im->commands > 0)
		printf(", %" PRIu64 " commands", im->commands);
	printf(" from %.1f MB in %.1f s: %.1f MB/s, %.0f keys/s\n", (double)im->bytes / 1e6,
	       seconds, (double)im->bytes / 1e6 / seconds, (double)keys / seconds);
	evicted = im->server->router.arg ? 0 : client_info(im->server, "stats", "evicted_keys");
	if (evicted > im->evicted_before)
		im->evicted += evicted - im->evicted_before;
	if (im->evicted > 0)
		fprintf(stderr,
			"  %" PRIu64 " keys were evicted meanwhile: maxmemory is too small\n",
			im->evicted);
	losses_print(&im->losses);
	if (im->losses.count > 0 || (im->evicted > 0 && !im->is_startup))
		im->code = im->code ? im->code : 1;
}

/* Checked before the first write: later, the keys of other nodes would be refused one by one. */
static bool takes_all_keys(struct import *im)
{
	/* The pattern may name any key, so only a node that serves all slots accepts it. */
	const char *const probe[] = { "SORT_RO", "bulkhead:import-probe", "BY", "*" };
	const bool has_factor = read_size(im, "replication-factor", 1) != 0;

	if (!has_factor && !im->server->needs_all_slots)
		return true;
	const struct buf *answer = client_call_args(im->server, 4, probe);
	if (answer && strncmp(answer->data, "-MOVED", 6) != 0 &&
	    strncmp(answer->data, "-CROSSSLOT", 10) != 0 &&
	    strncmp(answer->data, "-CLUSTERDOWN", 12) != 0)
		return true;
	return import_fail(
		im, EX_UNAVAILABLE,
		"this node serves only some of the slots; to import into all nodes, every "
		"member needs this release and writers = primary");
}

static bool run(struct import *im, char *from, const char *path)
{
	bool is_good;

	if (!connect_server(im))
		return false;
	if (!im->is_startup && read_size(im, "node-id", 0) != 0) {
		if (!import_cluster_begin(im))
			return false;
		im->server->needs_all_slots = from && !im->cluster;
	}
	if (!im->cluster && !takes_all_keys(im))
		return false;
	im->evicted_before = client_info(im->server, "stats", "evicted_keys");
	im->is_flush_due = im->flushes;
	im->keeps_libraries = says(im, "FUNCTION LIST", "library_name");
	is_good = from ? import_follow(im, from) : import_path(im, path);
	client_finish(im->server);
	import_progress_end(im);
	if (im->server->failure[0]) {
		im->failure[0] = '\0';
		(void)import_fail(im, EX_UNAVAILABLE, "%s", im->server->failure);
		is_good = false;
	}
	end_commands(im);
	if (is_good && im->awaits_wal)
		is_good = await_wal(im);
	if (im->is_replica)
		import_replica_end(im, is_good);
	else
		print_summary(im);
	return is_good;
}

struct arguments {
	char *from;
	const char *path;
};

static void parse(struct import *im, struct arguments *a, int argc, char **argv)
{
	uint64_t db;

	for (int i = 1; i < argc; i++) {
		const char *arg = argv[i];
		const bool has_value = i + 1 < argc;

		if (import_tls_take_option(&im->tls, argc, argv, &i))
			continue;
		if (strcmp(arg, "--help") == 0) {
			fputs(usage, stdout);
			exit(0);
		} else if (strcmp(arg, "--replace") == 0) {
			im->replaces = true;
		} else if (strcmp(arg, "--flush") == 0) {
			im->flushes = true;
		} else if (strcmp(arg, "--startup") == 0) {
			im->is_startup = true;
		} else if (strcmp(arg, "--replica") == 0) {
			a->from = import_replica_begin(im);
		} else if (strcmp(arg, "--await-wal") == 0) {
			im->awaits_wal = true;
		} else if (strcmp(arg, "--until-synced") == 0) {
			im->until_synced = true;
		} else if (strcmp(arg, "--from") == 0 && has_value) {
			a->from = argv[++i];
		} else if (strcmp(arg, "--db") == 0 && has_value) {
			if (!num_parse_u64(argv[i + 1], strlen(argv[i + 1]), &db) || db > INT32_MAX)
				die_usage("invalid database number: ", argv[i + 1]);
			im->only_db = (int64_t)db;
			i++;
		} else if ((arg[0] == '-' && arg[1]) || a->path) {
			die_usage("unknown argument: ", arg);
		} else {
			a->path = arg;
		}
	}
	if (!a->from == !a->path)
		die_usage("either a file or --from is needed", "");
	if (im->tls.has_options && !(a->from && import_tls_is_url(a->from)))
		die_usage("TLS options require --from rediss://", "");
	if (im->until_synced && !a->from)
		die_usage("--until-synced requires --from", "");
}

int import_run(const struct control_place *place, int argc, char **argv)
{
	static struct import im = {
		.only_db = IMPORT_DB_ALL, .mode_fd = -1, .lag = -1, .doing = "importing"
	};
	struct arguments a = { 0 };
	const struct sigaction act = { .sa_handler = on_interrupt }; /* calls end with EINTR */

	im.place = place;
	usage_set("bulkheadctl import", usage);
	parse(&im, &a, argc, argv);
	if (!im.is_startup)
		login_find_address(place, "bulkheadctl import", im.address);
	signal(SIGPIPE, SIG_IGN); /* a source that is gone is an error of the call */
	sigaction(SIGINT, &act, NULL);
	sigaction(SIGTERM, &act, NULL);
	im.begun_ms = im.shown_ms = clock_mono_ms();
	if (!run(&im, a.from, a.path) && !im.failure[0])
		(void)import_fail(&im, INTERRUPTED, "interrupted%s",
				  im.is_flush_due ? "" : ": the import is incomplete");
	if (im.failure[0] && !im.is_replica)
		fprintf(stderr, "bulkheadctl import: %s\n", im.failure);
	if (im.is_flush_due && !im.is_replica)
		fputs("bulkheadctl import: the server was not flushed\n", stderr);
	if (im.server)
		client_close(im.server);
	return im.code;
}
