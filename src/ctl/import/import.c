#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "import/import-local.h"

enum { CLOSE_MS = 60000 };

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
	"  --accept-data-loss\n"
	"                  with --flush: go on even if no copy of the old data can be kept\n"
	"  --db N          import only this database\n"
	"\n"
	"  To take only some keys from an RDB file, and no functions or search indexes:\n"
	"" SELECTION_USAGE "\n"
	"  A rediss:// URL connects with TLS:\n"
	"  --cacert FILE, --cacertdir DIR  trust these CAs instead of the system's\n"
	"  --cert FILE --key FILE          client certificate; see $BULKHEAD_KEY_PASSPHRASE\n"
	"  --sni NAME                      verify this name instead of the URL's host\n"
	"  --insecure                      do not verify the source's certificate\n"
	"\n"
	"  Other clients cannot write during an import with --flush, --from or an append-only\n"
	"  file.\n"
	"  The server's password is read from $BULKHEAD_PASSWORD or prompted for.\n"
	"  Exit codes: 0 success; 1 some items were skipped and reported; 65 corrupt input;\n"
	"  69 server unreachable; 130 interrupted.\n";

static void on_interrupt(int sig)
{
	(void)sig;
	import_interrupts++;
}

static void print_selected(struct import *im)
{
	const uint64_t refused = im->server->refused_keys, kept = im->server->kept_keys;

	printf("%s %s%" PRIu64 " keys", im->is_dry_run ? "would restore" : "restored",
	       im->failure[0] ? "at most " : "", im->keys > refused ? im->keys - refused : 0);
	if (kept > 0)
		printf("; %" PRIu64 " exist and were left alone (--replace overwrites them)", kept);
	if (im->expired_keys > 0)
		printf("; %" PRIu64 " have expired", im->expired_keys);
	putchar('\n');
	if (im->keys + im->expired_keys + im->losses.count == 0)
		(void)import_fail(im, 1, "no key matches");
}

static void print_imported(const struct import *im)
{
	const double seconds = (double)(clock_mono_ms() - im->begun_ms + 1) / 1000;
	const uint64_t keys = im->keys - im->server->refused_keys;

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
}

static void print_summary(struct import *im)
{
	if (im->selects)
		print_selected(im);
	else
		print_imported(im);
	if (import_count_evictions(im, im->server) > 0)
		fprintf(stderr,
			"  %" PRIu64 " keys were evicted meanwhile: maxmemory is too small\n",
			im->evicted);
	losses_print(&im->losses);
	if (im->losses.count > 0 || (im->evicted > 0 && !im->is_startup))
		im->code = im->code ? im->code : 1;
}

static bool run(struct import *im, char *from, const char *path)
{
	bool is_good;

	if (!import_connect(im, from != NULL))
		return false;
	if (!from && !im->selects)
		import_ask_for_room(im);
	is_good = from ? import_follow(im, from) : import_path(im, path);
	client_finish(im->server);
	import_progress_end(im);
	if (im->server->failure[0]) {
		im->failure[0] = '\0';
		(void)import_fail(im, EX_UNAVAILABLE, "%s", im->server->failure);
		is_good = false;
	}
	if (im->is_in_transaction)
		(void)client_call(im->server, "DISCARD");
	/* The restore flushes too, so other clients stay shut out until it has ended. */
	im->is_restore_due = im->backup && im->has_flushed && !im->is_loaded &&
			     !im->server->is_lost && import_interrupts == 0 &&
			     !import_cluster_has_other_writes(im);
	if (!im->is_restore_due)
		import_end_commands(im);
	if (im->room_fd >= 0)
		close(im->room_fd);
	if (is_good && im->awaits_wal)
		is_good = import_await_wal(im);
	if (im->is_replica)
		import_replica_end(im, is_good);
	else
		print_summary(im);
	return is_good;
}

static void init(struct import *im, const struct control_place *place)
{
	*im = (struct import){ .place = place,
			       .only_db = IMPORT_DB_ALL,
			       .room_fd = -1,
			       .mode_fd = -1,
			       .lag = -1,
			       .doing = "importing" };
	im->begun_ms = im->shown_ms = clock_mono_ms();
}

/* Requests that the server has received but not answered would run after the next flush. */
static bool await_close(struct import *im)
{
	struct pollfd p = { .fd = im->server->fd, .events = POLLIN };
	char bytes[4096];

	if (im->server->router.arg)
		return true; /* it leaves none unanswered */
	(void)shutdown(p.fd, SHUT_WR);
	while (poll(&p, 1, CLOSE_MS) > 0) {
		if (recv(p.fd, bytes, sizeof(bytes), 0) <= 0)
			return true;
	}
	return false;
}

/* Undoes a --flush whose source could not be loaded. Returns true if all old data is back. */
static bool restore(struct import *failed)
{
	static struct import im;

	if (!failed->is_restore_due || !await_close(failed))
		return false;
	fputs("bulkheadctl import: restoring the old data\n", stderr);
	init(&im, failed->place);
	memcpy(im.address, failed->address, sizeof(im.address));
	im.only_db = failed->only_db;
	im.mode_fd = failed->mode_fd;
	im.token = failed->token;
	im.flushes = im.is_restoring = true;
	const bool is_good = run(&im, NULL, failed->backup);

	if (im.failure[0])
		fprintf(stderr, "bulkheadctl import: %s\n", im.failure);
	if (im.server)
		client_close(im.server);
	return is_good && im.code == 0;
}

struct arguments {
	char *from;
	const char *path;
};

static void parse(struct import *im, struct arguments *a, int argc, char **argv)
{
	bool is_replica = false;
	const char *from = NULL;
	const struct cmdline_option options[] = {
		{ "from", .text = &from },
		{ "until-synced", .flag = &im->until_synced },
		{ "replace", .flag = &im->replaces },
		{ "flush", .flag = &im->flushes },
		{ "accept-data-loss", .flag = &im->accepts_loss },
		{ "db", .number = &im->only_db, .max = INT32_MAX },
		{ "match", .take = selection_add_pattern },
		{ "exact", .take = selection_add_key },
		{ "dry-run", .flag = &im->is_dry_run },
		{ "cacert", .text = &im->tls.paths[CREDENTIAL_CA] },
		{ "cacertdir", .text = &im->tls.paths[CREDENTIAL_CA_DIR] },
		{ "cert", .text = &im->tls.paths[CREDENTIAL_CERT] },
		{ "key", .text = &im->tls.paths[CREDENTIAL_KEY] },
		{ "sni", .text = &im->tls.sni },
		{ "insecure", .flag = &im->tls.is_insecure },
		/* Only the supervisor gives these three. */
		{ "startup", .flag = &im->is_startup },
		{ "replica", .flag = &is_replica },
		{ "await-wal", .flag = &im->awaits_wal },
		{ 0 },
	};

	parse_or_die(argc, argv, options, &a->path);
	bool has_tls_options = im->tls.is_insecure;

	/* Every text but --from is for TLS. An empty one, as an unset shell variable gives, must
	 * not select the default CAs or name. */
	for (const struct cmdline_option *o = options; o->name; o++) {
		if (o->text && *o->text && **o->text == '\0')
			die_usage("no value for --%s", o->name);
		has_tls_options |= o->text && *o->text && o->text != &from;
	}
	a->from = is_replica ? import_replica_begin(im) : (char *)from;
	if (!a->from == !a->path)
		die_usage("either a file or --from is needed");
	if (has_tls_options && !(a->from && import_tls_is_url(a->from)))
		die_usage("TLS options require --from rediss://");
	if (im->accepts_loss && !im->flushes)
		die_usage("--accept-data-loss requires --flush");
	if (im->until_synced && !a->from)
		die_usage("--until-synced requires --from");
	im->selects = selection_is_given();
	if (im->selects && (a->from || im->flushes))
		die_usage("--match and --exact work with neither --from nor --flush");
	if (im->is_dry_run && !im->selects)
		die_usage("--dry-run requires --match or --exact");
}

static int run_and_report(struct import *im, const char *who, const struct arguments *a)
{
	const struct sigaction act = { .sa_handler = on_interrupt }; /* calls end with EINTR */

	if (!im->is_startup)
		login_find_address(im->place, who, im->address);
	signal(SIGPIPE, SIG_IGN); /* a source that is gone is an error of the call */
	sigaction(SIGINT, &act, NULL);
	if (signal(SIGHUP, SIG_IGN) != SIG_IGN) /* nohup has left it ignored */
		sigaction(SIGHUP, &act, NULL);
	sigaction(SIGTERM, &act, NULL);
	if (!run(im, a->from, a->path) && !im->failure[0])
		(void)import_fail(im, PROGRAM_INTERRUPTED, "interrupted%s",
				  im->is_flush_due ? "" : ": the import is incomplete");
	if (im->failure[0] && !im->is_replica)
		fprintf(stderr, "%s: %s\n", who, im->failure);
	if (im->is_flush_due && !im->is_replica)
		fputs("bulkheadctl import: the server was not flushed\n", stderr);
	if (im->backup && (!im->has_flushed || restore(im)))
		import_backup_remove(im);
	if (im->backup)
		fprintf(stderr,
			"bulkheadctl import: the old data is in %s; "
			"import that file to go back, or remove it\n",
			im->backup);
	if (im->server)
		client_close(im->server);
	return im->code;
}

static int import_run(const struct control_place *place, int argc, char **argv)
{
	static struct import im;
	struct arguments a = { 0 };

	init(&im, place);
	parse(&im, &a, argc, argv);
	if (!im.is_startup && !im.is_replica && !im.is_dry_run)
		control_audit(place, im.flushes    ? "import --flush"
				     : im.replaces ? "import --replace"
						   : "import");
	return run_and_report(&im, "bulkheadctl import", &a);
}

int import_selected(const struct control_place *place, const struct import_choice *choice)
{
	static struct import im;

	init(&im, place);
	im.selects = true;
	im.replaces = choice->replaces;
	im.is_dry_run = choice->is_dry_run;
	im.only_db = choice->db;
	if (!im.is_dry_run)
		control_audit(place, im.replaces ? "restore-keys --replace" : "restore-keys");
	return run_and_report(&im, "bulkheadctl restore-keys", &(struct arguments){ .path = "-" });
}

const struct ctl_command import_command = { "import", usage, import_run };
