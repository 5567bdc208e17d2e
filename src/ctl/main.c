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
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/commit.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/proctitle.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/service.h"
#include "ctl-local.h"

#ifndef PACKAGE_VERSION
#define PACKAGE_VERSION "unversioned"
#endif

static const char usage[] =
	"usage: bulkheadctl [OPTION]... COMMAND\n"
	"\n"
	"  status [--json]              show process state, uptime and last error\n"
	"  health [--strict]            list errors and warnings; exit with status 1 on an error,\n"
	"                               or with --strict on a warning too\n"
	"  ps                           show memory use per process\n"
	"  top [--interval SECONDS] [--count N]\n"
	"                               show load, latency, its causes and restarts live\n"
	"  hotkeys [--seconds N] [--count N] [--json]\n"
	"                               find the most accessed keys; default: 5 s, 20 keys\n"
	"  prefixes [--match PATTERN] [--count N] [--json]\n"
	"                               show which key prefixes take the most memory\n"
	"  metrics                      print all metrics in Prometheus' text format\n"
	"  cluster status [--json]      show each peer's state, lag and last error\n"
	"  cluster join HOST:PORT       join the cluster of the member with that peer port\n"
	"  cluster leave [--cancel]     hand over this node's data and leave the cluster\n"
	"  cluster forget ID [--dry-run] [--force] [--accept-data-loss]\n"
	"                               remove a member that is lost for good\n"
	"  cluster repair-shard N [--accept-data-loss]\n"
	"                               copy a shard with damaged files from the peers\n"
	"  cluster restore --to-time TIME --from ARCHIVE\n"
	"                               restore a cluster; see cluster restore --help\n"
	"  cluster rebalance [--dry-run] [--reset]\n"
	"                               even out the load between the nodes\n"
	"  cluster failover [--to ID] [--force]\n"
	"                               make another node the primary\n"
	"  cluster config set NAME VALUE [NAME VALUE]...\n"
	"                               change settings on all members\n"
	"  cluster config rewrite       save the settings of all members\n"
	"  cluster restart [--timeout SECONDS]\n"
	"                               restart one member at a time, the primary last\n"
	"  cluster recover --dry-run | --accept-data-loss\n"
	"                               go on after losing the majority in strong mode\n"
	"  unsent list|replay|discard   handle writes lost in a failover; see unsent --help\n"
	"  restart worker N [--now]     restart one shard's worker; requests wait meanwhile\n"
	"  restart proxy N [--now]      restart one proxy; plain connections stay open\n"
	"  restart gossip [--now]       restart replication; clients are not affected\n"
	"  restart search [--now]       restart the search process; searches wait\n"
	"  restart --rolling            restart workers, proxies, gossip and search\n"
	"  upgrade [--check | --force]  replace all processes with the installed programs\n"
	"  reshard N [--dry-run]        change the number of shards while serving\n"
	"  reshard [N] --colocate RULE  change the placement rule in the same way\n"
	"  reshard --cancel             abandon that, and keep the present shards\n"
	"  config show [--json]         list the settings and users with their sources\n"
	"  reload [--dry-run]           reload the configuration, or list what would change\n"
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
	"  restore-keys --from ARCHIVE --to-time TIME --match PATTERN\n"
	"                               bring back deleted keys; see restore-keys --help\n"
	"  verify-backup --from ARCHIVE\n"
	"                               prove that an archive restores, without a server\n"
	"  shadow --listen ADDRESS --primary ADDRESS --secondary ADDRESS\n"
	"                               compare replies with a Redis; see shadow --help\n"
	"  version [--abi]              print the version, or compare the ABI with the server's\n"
	"  help [COMMAND]               print this text, or a command's own\n"
	"\n"
	"Options, before or after the command:\n"
	"  --socket PATH  the server's control socket; default: $" SOCKET_ENVIRONMENT "\n"
	"  --dir DIR      the server's data directory, which holds the control socket; default:\n"
	"                 the current directory if it is one, else " SERVICE_STATE_DIR "\n"
	"  --user NAME    ACL user for import, export and the like; default: $" USER_ENVIRONMENT
	"\n"
	"  --help         print this text and exit\n"
	"  --version      print the version and exit\n";

#define BLANKS " \t\r\n"

/* Joins the words with blanks. The server splits at blanks, so only a rule may hold one. */
static void build_request(char request[ADMIN_REQUEST_MAX + 1], int argc, char **argv)
{
	size_t n = 0;

	for (int i = 0; i < argc; i++) {
		const bool is_rule = i > 0 && strcmp(argv[i - 1], ADMIN_RULE_OPTION) == 0;
		size_t len = strlen(argv[i]);

		if (len == 0 ||
		    (is_rule ? strchr(argv[i], ADMIN_RULE_BLANK) : strpbrk(argv[i], BLANKS)))
			die_usage("invalid argument: %s", argv[i]);
		if (n + len + 1 > ADMIN_REQUEST_MAX)
			die_usage("the command is too long");
		if (n > 0)
			request[n++] = ' ';
		for (const char *at = argv[i]; *at; at++)
			request[n++] = strchr(BLANKS, *at) ? ADMIN_RULE_BLANK : *at;
	}
	request[n] = '\0';
}

static int print_version(void)
{
	printf("bulkheadctl %s, abi %u, commit %s\n", PACKAGE_VERSION, BH_ABI, build_commit);
	return 0;
}

/* `version --abi` prints this installation's number, and fails if a server runs with another
 * one: then a role restarted now would be held. */
static int run_version(const struct control_place *place, int argc, char **argv)
{
	char *theirs = NULL;
	size_t len;
	int fd, code;

	if (argc == 1)
		return print_version();
	if (argc != 2 || strcmp(argv[1], "--abi") != 0)
		die_usage("usage: version [--abi]");
	printf("%u\n", BH_ABI);
	fd = control_connect(place);
	if (fd < 0)
		return 0;
	code = control_fetch(fd, "abi", &theirs, &len);
	if (code == 0 && (unsigned)atoi(theirs) != BH_ABI) {
		fprintf(stderr, "the running server has abi %s", theirs);
		code = 1;
	}
	free(theirs);
	return code;
}

/* It needs libcurl, and this program does not. It never writes to the default directory. */
static int run_restore(const struct control_place *place, int argc, char **argv)
{
	char *args[32] = { (char *)"bulkhead-archiver", argv[0], (char *)"--dir",
			   (char *)place->dir };

	if (argc + 4 > (int)(sizeof(args) / sizeof(args[0])))
		die_usage("too many options");
	/* A --dir after the command comes later, and so replaces one before the command.
	 * The copy includes the NULL that ends argv. */
	memcpy(args + (place->is_dir_given ? 4 : 2), argv + 1, (size_t)argc * sizeof(*argv));
	program_exec(args);
	fprintf(stderr, "bulkheadctl: cannot run %s: %m\n", args[0]);
	return EX_OSFILE;
}

static int run_checkpoint(const struct control_place *place, int argc, char **argv)
{
	struct client *c;

	(void)argv;
	if (argc > 1)
		die_usage("usage: checkpoint");
	control_audit(place, "checkpoint");
	int code = login_locally(place, "bulkheadctl checkpoint", &c);

	if (code != 0)
		return code;
	(void)client_call(c, "CHECKPOINT");
	/* The server is of an older release, or the user may only SAVE. */
	if (client_has_error(c, "ERR unknown command") || client_has_error(c, "NOPERM"))
		(void)client_call(c, "SAVE");
	if (client_error(c)) {
		fprintf(stderr, "bulkheadctl checkpoint: %s\n", client_error(c));
		code = c->failure[0] ? EX_UNAVAILABLE : 1;
	} else {
		puts("all shards are saved");
	}
	client_close(c);
	return code;
}

static int run_on_server(const struct control_place *place, int argc, char **argv)
{
	char request[ADMIN_REQUEST_MAX + 1];

	build_request(request, argc, argv);
	/* The node may have to adopt its cluster's placement rule first. */
	if (argc > 1 && strcmp(argv[0], "cluster") == 0 && strcmp(argv[1], "join") == 0)
		return control_converse_across_restart(place, request, stdout);
	if (strcmp(request, "upgrade") == 0 || strcmp(request, "upgrade --force") == 0)
		cluster_prepare_upgrade(place);
	int fd = control_connect_or_die(place);
	int code = control_converse(fd, request, stdout);

	/* The connection ends with the supervisor, so the next one can be started at once. */
	if ((code == EX_OK || code == ADMIN_EXIT_NOT_ARCHIVED) && strcmp(argv[0], "stop") == 0)
		(void)TEMP_FAILURE_RETRY(read(fd, request, 1));
	return code;
}

static const struct ctl_command checkpoint_command = { "checkpoint", NULL, run_checkpoint };
static const struct ctl_command restore_command = { "restore", NULL, run_restore };
static const struct ctl_command version_command = { "version", NULL, run_version };

/* The commands that run in this program; the server gets every other one. */
static const struct ctl_command *const commands[] = {
	&checkpoint_command, &export_command,        &import_command,  &prefixes_command,
	&restore_command,    &restore_keys_command,  &shadow_command,  &top_command,
	&unsent_command,     &verify_backup_command, &version_command, NULL,
};
static const struct ctl_command *const cluster_commands[] = {
	&cluster_config_command,
	&cluster_restart_command,
	&cluster_restore_command,
	NULL,
};

/* Returns NULL for a command of the server. Otherwise o->argv then begins with its name. */
static const struct ctl_command *find_command(struct ctl_options *o)
{
	const int at = o->argc > 1 && strcmp(o->argv[0], "cluster") == 0;

	for (const struct ctl_command *const *c = at ? cluster_commands : commands;
	     *c && o->argc > 0; c++) {
		if (strcmp(o->argv[at], (*c)->name) == 0) {
			o->argc -= at;
			o->argv += at;
			return *c;
		}
	}
	return NULL;
}

static int print_help(const struct ctl_options *o, const struct ctl_command *command)
{
	if (command == &restore_command) /* its text is in bulkhead-archiver */
		return run_restore(&o->place, 2, (char *[]){ o->argv[0], (char *)"--help", NULL });
	fputs(command && command->usage ? command->usage : usage, stdout);
	return 0;
}

int main(int argc, char **argv)
{
	struct ctl_options o;

	proctitle_restore_name();
	log_capture_stdio("import"); /* what a supervisor runs this program for */
	usage_set(NULL, usage);
	ctl_options_parse(&o, argc, argv);
	const struct ctl_command *command = find_command(&o);

	if (o.wants_help)
		return print_help(&o, command);
	if (o.wants_version)
		return print_version();
	if (o.argc == 0)
		die_usage("no command");
	if (command && command->usage)
		usage_set(command->name, command->usage);
	return (command ? command->run : run_on_server)(&o.place, o.argc, o.argv);
}
