/* bulkhead-archiver stages the data beside the node's own, and the server installs it when it
 * starts (ipc/staged_restore.h). A server that is running restarts itself.
 *
 * Invariant: a restore that a running server has not accepted is not pending. It would
 * replace the data at some later restart.
 */
#include "ctl-local.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/file.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/ipc/admin.h"
#include "bulkhead/ipc/staged_restore.h"

static const char usage[] =
	"usage: bulkheadctl [--dir DIR] cluster restore --to-time TIME --from ARCHIVE [OPTION]...\n"
	"       bulkheadctl [--dir DIR] cluster restore --to-time TIME --empty\n"
	"\n"
	"  Restores a cluster: run it on every member, with the same TIME. A running node\n"
	"  restarts with the restored data, and a stopped one takes it at its next start. The\n"
	"  old files are kept in DIR. Restored nodes refuse those that are not.\n"
	"\n"
	"  --empty  for a node without an archive: it copies the data from the others\n"
	"  --accept-data-loss\n"
	"           take an archive although it may lack keys or writes\n"
	"  The other options and the exit codes are those of restore; see restore --help.\n";

enum { ARGUMENTS_MAX = 32, NO_SERVER = -1 };

static bool are_options_good(int argc, char **argv)
{
	unsigned sources = 0, times = 0;

	for (int i = 1; i < argc; i++) {
		if (strcmp(argv[i], "--list") == 0)
			return false;
		sources += ctl_is_option(argv[i], "--from") || ctl_is_option(argv[i], "--empty");
		times += ctl_is_option(argv[i], "--to-time");
	}
	return sources == 1 && times == 1 && argc <= ARGUMENTS_MAX;
}

static bool may_be_in_use(const struct control_place *place)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" SERVER_LOCK_NAME, place->dir);
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);

	if (fd < 0)
		return errno != ENOENT;
	const bool is_locked = flock(fd, LOCK_SH | LOCK_NB) != 0;

	close(fd);
	return is_locked;
}

/* Returns the exit code of the request, or NO_SERVER. */
static int ask_server(const struct control_place *place, const char *request)
{
	const int fd = control_connect(place), error = errno;

	if (fd < 0 && !may_be_in_use(place))
		return NO_SERVER;
	if (fd < 0) {
		fprintf(stderr, "bulkheadctl: %s may be in use, but no server answers there: %s\n",
			place->dir, strerror(error));
		return EX_TEMPFAIL;
	}
	const int code = control_converse(fd, request, stdout);

	close(fd);
	return code;
}

static int leave_pending(const struct control_place *place)
{
	const int dir = open(place->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int err = dir < 0 ? -errno : restore_confirm(dir);

	if (dir >= 0)
		close(dir);
	if (err != 0) {
		fprintf(stderr, "bulkheadctl: cannot write %s/" RESTORE_ORDER_PATH ": %s\n",
			place->dir, strerror(-err));
		return EX_CANTCREAT;
	}
	printf("Start the node: it then replaces its data. To cancel, remove "
	       "%s/" RESTORE_READY_DIR " first.\n",
	       place->dir);
	return EX_OK;
}

static int stage_and_install(const struct control_place *place, int argc, char **argv)
{
	char *stage[ARGUMENTS_MAX + 4] = { (char *)"bulkhead-archiver", (char *)"stage",
					   (char *)"--dir", (char *)place->dir };

	memcpy(stage + 4, argv + 1, (size_t)(argc - 1) * sizeof(*argv));
	program_catch_interrupts(true);
	int code = program_run(stage);

	if (code != EX_OK)
		return code;
	program_catch_interrupts(false);
	code = ask_server(place, ADMIN_INSTALL_RESTORE);
	if (code == NO_SERVER)
		return leave_pending(place);
	if (code == EX_TEMPFAIL) /* after other failures the server may have begun */
		fputs("Nothing was changed; run the command again.\n", stderr);
	if (code == EX_PROTOCOL)
		fputs("The data may be replaced already, or will be at the next start. "
		      "See the server log, correct the cause, and start the node.\n",
		      stderr);
	return code;
}

static int cluster_restore_run(const struct control_place *place, int argc, char **argv)
{
	if (!are_options_good(argc, argv)) {
		fputs(usage, stderr);
		return EX_USAGE;
	}
	if (place->socket_path || (!place->is_dir_given && strcmp(place->dir, ".") == 0 &&
				   access(SERVER_LOCK_NAME, F_OK) != 0)) {
		fputs("bulkheadctl: name the node's data directory with --dir\n", stderr);
		return EX_USAGE;
	}
	const int code = ask_server(place, ADMIN_INSTALL_RESTORE " --check");

	return code == EX_OK || code == NO_SERVER ? stage_and_install(place, argc, argv) : code;
}

const struct ctl_command cluster_restore_command = { "restore", usage, cluster_restore_run };
