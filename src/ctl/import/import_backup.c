/* Keeps the data that --flush deletes until its replacement is complete.
 *
 * Validation cannot tell whether the server will accept every value and command, or has the memory.
 * So the old data is exported first. The file is durable before the flush, and is removed only when
 * the server has taken the whole source, or the file itself again. Its path is printed at once,
 * because the import may be killed. */
#include "import/import-local.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/mem.h"

enum { WAIT_MS = 10 };

void import_backup_remove(struct import *im)
{
	if (im->backup)
		(void)unlink(im->backup);
	mem_free(im->backup);
	im->backup = NULL;
}

/* A child does it, so that this process can keep its connections and its lease alive. */
static bool export_to(const struct import *im, int fd, void (*on_wait)(void *arg), void *arg)
{
	const pid_t pid = fork();
	int status = -1;

	if (pid == 0)
		_exit(export_running(im->place, fd) != 0 || fsync(fd) != 0);
	while (pid > 0 && waitpid(pid, &status, WNOHANG) == 0) {
		if (import_interrupts > 0)
			(void)kill(pid, SIGKILL);
		on_wait(arg);
		(void)poll(NULL, 0, WAIT_MS);
	}
	return status == 0;
}

/* Returns NULL, or why there is no backup. */
static const char *save(struct import *im, void (*on_wait)(void *arg), void *arg)
{
	char factor[16];

	if (strtoul(client_setting(im->server, "replication-factor", factor, sizeof(factor)), NULL,
		    10) != 0)
		return "with a replication-factor, no node has all of it";
	const int fd = import_temporary_file(&im->backup);

	if (fd < 0)
		return "no file can be created in TMPDIR";
	const bool is_saved = export_to(im, fd, on_wait, arg);

	close(fd);
	return is_saved ? NULL : "the export has failed";
}

bool import_backup_create(struct import *im, void (*on_wait)(void *arg), void *arg)
{
	if (!im->flushes || im->is_startup || im->is_restoring || im->is_loaded || im->backup ||
	    !import_has_data(im))
		return true;
	import_progress_end(im);
	const char *obstacle = save(im, on_wait, arg);

	if (obstacle || import_interrupts > 0)
		import_backup_remove(im);
	if (import_interrupts > 0)
		return false;
	if (obstacle && !im->accepts_loss)
		return import_fail(
			im, EX_CANTCREAT,
			"cannot keep a copy of the old data in case the import fails: %s; "
			"--accept-data-loss goes on without one",
			obstacle);
	if (obstacle)
		fprintf(stderr, "warning: the old data is lost if this import fails: %s\n",
			obstacle);
	else
		fprintf(stderr, "the old data stays in %s until the import is complete\n",
			im->backup);
	return true;
}

void import_backup_settle(struct import *im)
{
	client_finish(im->server);
	im->is_loaded |= !im->server->failure[0];
	if (im->backup && im->is_loaded && im->losses.count == 0 &&
	    import_count_evictions(im, im->server) == 0)
		import_backup_remove(im);
}
