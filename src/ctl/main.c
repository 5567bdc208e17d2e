/*
 * bulkheadctl: sends one command line to the running supervisor and prints the answer
 * (ipc/admin.h). It knows nothing about the commands, so that an older bulkheadctl can speak to a
 * newer server; only what can be answered without a server is answered here, and what is done as a
 * client of the server like any other: `import`, `export` and `checkpoint`. `restore` is the work
 * of bulkhead-archiver.
 *
 * Exit codes: the command's own; 64 usage; 69 no server answers; 76 the connection broke before the
 * end of the answer, so the outcome is unknown.
 */
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/ipc/admin.h"
#include "bulkhead/ipc/limits.h"
#include "checkpoint.h"
#include "control.h"
#include "export.h"
#include "import/import.h"
#include "program.h"

#ifndef PACKAGE_VERSION
#define PACKAGE_VERSION "unversioned"
#endif

#define SOCKET_ENVIRONMENT "BULKHEAD_SOCKET"

static const char usage[] =
	"usage: bulkheadctl [--socket PATH | --dir DIR] COMMAND\n"
	"\n"
	"  status [--json]              show process state, uptime and last error\n"
	"  ps                           show memory use per process\n"
	"  cluster status [--json]      show each peer's state, lag and last error\n"
	"  restart worker N [--now]     restart one shard's worker; requests wait meanwhile\n"
	"  restart proxy N [--now]      restart one proxy; its connections are closed\n"
	"  restart gossip [--now]       restart replication; clients are not affected\n"
	"  restart --rolling            restart each worker, each proxy, then gossip\n"
	"  reload                       reload the configuration file\n"
	"  checkpoint                   write a checkpoint of all shards, and wait for it\n"
	"  stop                         shut down gracefully\n"
	"  crash list                   list recent unexpected process exits\n"
	"  crash show ID                show the details of one crash\n"
	"  crash clear                  clear the crash list\n"
	"  quarantine list              list requests rejected for crashing a worker\n"
	"  quarantine add FINGERPRINT [SECONDS]\n"
	"  quarantine clear [FINGERPRINT]\n"
	"  import FILE                  load data from Redis; see import --help\n"
	"  import --from redis[s]://[[USER]:PASSWORD@]HOST[:PORT][/DB]\n"
	"  export FILE                  write an RDB file; see export --help\n"
	"  restore --from ARCHIVE --dir DIR\n"
	"                               restore a data directory; see restore --help\n"
	"  version [--abi]              print the version, or compare the ABI with the server's\n"
	"\n"
	"  --socket PATH  the server's control socket; default: $" SOCKET_ENVIRONMENT
	", else ./" ADMIN_SOCKET_NAME "\n"
	"  --dir DIR      the server's data directory, which holds the control socket\n"
	"  --help         print this text and exit\n";

struct options {
	struct control_place place;
	int first; /* index of the command in argv */
};

static _Noreturn void die_usage(const char *why, const char *what)
{
	fprintf(stderr, "bulkheadctl: %s%s\n%s", why, what, usage);
	exit(EX_USAGE);
}

static void parse_options(struct options *o, int argc, char **argv)
{
	*o = (struct options){ .place = { getenv(SOCKET_ENVIRONMENT), "." } };
	for (o->first = 1; o->first < argc && argv[o->first][0] == '-'; o->first++) {
		const char *arg = argv[o->first];

		if (strcmp(arg, "--help") == 0) {
			fputs(usage, stdout);
			exit(0);
		}
		if (strcmp(arg, "--socket") != 0 && strcmp(arg, "--dir") != 0)
			die_usage("unknown option ", arg);
		if (o->first + 1 >= argc)
			die_usage(arg, " needs a value");
		o->first++;
		if (strcmp(arg, "--socket") == 0) {
			o->place.socket_path = argv[o->first];
		} else {
			o->place.dir = argv[o->first];
			o->place.socket_path = NULL;
		}
	}
	if (o->first >= argc)
		die_usage("no command", "");
}

/* Joins the words with blanks. The server splits at blanks, so a word must not hold one. */
static size_t build_request(char request[ADMIN_REQUEST_MAX], int argc, char **argv, int first)
{
	size_t n = 0;

	for (int i = first; i < argc; i++) {
		size_t len = strlen(argv[i]);

		if (len == 0 || strpbrk(argv[i], " \t\r\n"))
			die_usage("not a word: ", argv[i]);
		if (n + len + 1 > ADMIN_REQUEST_MAX)
			die_usage("the command is too long", "");
		if (n > 0)
			request[n++] = ' ';
		memcpy(request + n, argv[i], len);
		n += len;
	}
	return n;
}

/* `version --abi` prints this installation's number, and fails if a server runs with another
 * one: then a role restarted now would be held. */
static int run_version(const struct options *o, int argc, char **argv)
{
	char theirs[32] = "";
	FILE *capture;
	int fd, code;

	if (o->first + 1 == argc) {
		printf("bulkheadctl %s, abi %u\n", PACKAGE_VERSION, BH_ABI);
		return 0;
	}
	if (o->first + 2 != argc || strcmp(argv[o->first + 1], "--abi") != 0)
		die_usage("usage: version [--abi]", "");
	printf("%u\n", BH_ABI);
	fd = control_connect(&o->place);
	if (fd < 0)
		return 0;
	capture = fmemopen(theirs, sizeof(theirs), "w");
	if (!capture)
		return EX_OSERR;
	code = control_converse(fd, "abi", 3, capture);
	fclose(capture);
	close(fd);
	if (code != 0 || (unsigned)atoi(theirs) == BH_ABI)
		return code;
	fprintf(stderr, "the running server has abi %s", theirs);
	return 1;
}

/* It needs libcurl, and this program does not. */
static int run_restore(char **argv, int argc)
{
	char *args[32] = { (char *)"bulkhead-archiver" };

	if (argc + 2 > (int)(sizeof(args) / sizeof(args[0])))
		die_usage("too many options", "");
	memcpy(args + 1, argv, (size_t)argc * sizeof(*argv));
	program_exec(args);
	fprintf(stderr, "bulkheadctl: cannot run %s: %m\n", args[0]);
	return EX_OSFILE;
}

int main(int argc, char **argv)
{
	char request[ADMIN_REQUEST_MAX];
	struct options o;
	size_t len;
	int fd;

	parse_options(&o, argc, argv);
	if (strcmp(argv[o.first], "version") == 0)
		return run_version(&o, argc, argv);
	if (strcmp(argv[o.first], "import") == 0)
		return import_run(&o.place, argc - o.first, argv + o.first);
	if (strcmp(argv[o.first], "export") == 0)
		return export_run(&o.place, argc - o.first, argv + o.first);
	if (strcmp(argv[o.first], "checkpoint") == 0) {
		if (o.first + 1 < argc)
			die_usage("usage: checkpoint", "");
		return checkpoint_run(&o.place);
	}
	if (strcmp(argv[o.first], "restore") == 0)
		return run_restore(argv + o.first, argc - o.first);
	len = build_request(request, argc, argv, o.first);
	fd = control_connect_or_die(&o.place);
	return control_converse(fd, request, len, stdout);
}
