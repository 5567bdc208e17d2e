/*
 * bulkheadd, the supervisor: reads the configuration, makes all shared memory, doorbells and
 * listeners, starts one process per role slot and keeps them running. It serves no client and
 * touches no data.
 *
 * Order of the start, and why: the configuration first, because everything depends on it; the
 * directory's lock before anything visible outside, so that a second start by mistake disturbs
 * nothing; then the page that says whether there is memory of an earlier node to take over, and
 * waits until its last process is gone; listeners before memory, because a port in use is the usual
 * reason to fail.
 *
 * Fatal: configuration (78), a missing role program (72), a directory or address in use (75), and
 * at start whatever the machine refuses. After the start nothing is fatal but a broken invariant of
 * its own.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/proctitle.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/config/start.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/jobs/archiver.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/jobs/imports.h"
#include "bulkhead/jobs/wal.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/colocation.h"
#include "bulkhead/supervisor/fdstore.h"
#include "bulkhead/supervisor/notify.h"
#include "bulkhead/supervisor/superseded.h"
#include "bulkhead/supervisor/task.h"
#include "bulkhead/supervisor/ulimits.h"

#include "admin/admin-local.h"
#include "crossshard/crossshard-local.h"
#include "process/process-local.h"
#include "search/search-local.h"
#include "shm/shm-local.h"
#include "systemd/systemd-local.h"
#include "upgrade/upgrade-local.h"

/* More descriptors than this help nobody, and some tools loop over all of them. */
#define OPEN_FILES_MAX 1048576

#define OOM_SCORE_SUPERVISOR (-900)

/* A descriptor 0, 1 or 2 that is closed would be given to the next socket, and the log would go
 * there. */
static void fill_standard_descriptors(void)
{
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
		if (fcntl(fd, F_GETFD) < 0 && errno == EBADF && open("/dev/null", O_RDWR) != fd)
			_exit(EX_OSERR);
	}
}

/* Descriptors under way in control sockets count against this limit too. Roles inherit it. */
static void raise_open_files(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return;
	if (limit.rlim_max > OPEN_FILES_MAX)
		limit.rlim_cur = OPEN_FILES_MAX;
	else
		limit.rlim_cur = limit.rlim_max;
	if (setrlimit(RLIMIT_NOFILE, &limit) != 0)
		log_warn("cannot raise the open file limit: %m");
}

/* The two hooks of fatal() (ADR 44). systemd keeps the descriptor store while it waits to restart a
 * service, and drops it when the service fails for good. So while the store holds the previous
 * instance's data, every failure must exit with a status after which systemd retries. */
static void exit_for_retry(const char *text)
{
	log_error("startup failed, but the data is still kept in memory, and systemd retries until "
		  "the cause is fixed; `systemctl stop` discards the memory");
	notify_send("STATUS=Failed, keeping the data: %.400s", text);
	_exit(EX_TEMPFAIL);
}

/* There is no data to keep, so fatal() exits with its own status. */
static void report_failure(const char *text)
{
	notify_send("STATUS=Failed: %.400s", text);
}

/* --check and --check-upgrade. */
static _Noreturn void check_only(struct supervisor *sup, enum options_mode mode)
{
	const struct settings *s = &sup->node.settings;

	certificates_open(&sup->node, s->dir);
	if (mode == OPTIONS_CHECK_UPGRADE)
		upgrade_check_finish(sup);
	archiver_check(&sup->node);
	printf("configuration is good: %d shards, %d proxies, port %d", s->shards, s->proxies,
	       s->port);
	if (s->is_auto[SETTING_ID_node_id])
		printf(", node-id %d", s->node_id);
	printf("\n");
	exit(0);
}

static void load_settings(struct supervisor *sup, enum options_mode mode)
{
	const struct settings *s = &sup->node.settings;

	options_load_first(&sup->node);
	if (mode == OPTIONS_RUN)
		logfile_set_format(s->log_format == LOG_FORMAT_JSON);
	options_warn(&sup->node);
	ulimits_check(s);
	kernel_check();
	if (mode != OPTIONS_RUN)
		check_only(sup, mode);
	settings_apply_log_level(s);
}

/* Memory, new or an earlier node's, and what the processes that wrote it have left behind. */
static void open_memory(struct supervisor *sup)
{
	int err;

	handover_open(sup);
	saved_indexes_adopt();
	kept_spills_adopt(&sup->node);
	segments_open(sup, handover_keeps_link);
	if (sup->node.is_adopted)
		clock_page_resume(sup->node.clock_page);
	else
		clock_page_init(sup->node.clock_page);
	tickets_open(sup);
	crashes_open(sup);
	if (sup->node.is_adopted)
		deaths_of_earlier_node(sup);
	/* A new instance reuses the names of request segments, which stale ones would shadow. */
	err = fdstore_discard(!sup->node.is_adopted && !nodepage_is_torn(&sup->node));
	if (err != 0 && !sup->node.is_adopted && !nodepage_is_torn(&sup->node))
		nodepage_tear(sup, "FDSTOREREMOVE", err);
	if (!loader_is_pending())
		nodepage_complete(&sup->node);
}

static void create_node(struct supervisor *sup)
{
	uint64_t seed;
	int admin_fd;

	rand_bytes(&seed, sizeof(seed));
	rng_seed(&sup->rng, seed);
	sup->node.started_ms = clock_mono_ms();
	upgrade_adopt_children(sup);
	spawn_locate(&sup->node);
	datadir_open(sup);
	logfile_open(&sup->node);
	audit_log_open(sup);
	overrides_restore(&sup->node);
	if (sup->node.settings.appendonly && !nodepage_is_kept())
		log_refuse_unreadable(sup->node.dir_fd, sup->node.dir, EX_CANTCREAT);
	certificates_open(&sup->node, sup->node.dir);
	restore_install(&sup->node);
	datadir_mark_partial(sup);
	databases_open(sup);
	superseded_open(&sup->node);
	colocation_open(&sup->node);
	member_file_open(&sup->node);
	users_default_open(&sup->node);
	rollback_file_open(&sup->node);
	sup->node.is_adopted = nodepage_open(sup, logfiles_open);
	if (!sup->node.is_adopted)
		fatal_set_hook(report_failure);
	colocation_start(&sup->node);
	member_file_begin_run(&sup->node);
	sup->node.shards = (uint32_t)sup->node.settings.shards;
	superseded_start(&sup->node);
	sup->node.proxies = (uint32_t)sup->node.settings.proxies;
	sup->node.has_gossip = cluster_mode(&sup->node.settings).is_member;
	listeners_open(sup);
	roles_init(sup);
	admin_fd = fdstore_take(ADMIN_SOCKET_NAME);
	open_memory(sup);
	member_file_publish(&sup->node);
	logswitch_open(&sup->node);
	follower_open(&sup->node);
	replicated_users_open(&sup->node);
	settings_sync_open(&sup->node);
	admin_open(sup, admin_fd, admin_run);
	tasks_open(&sup->node, task_rows, task_count);
	datadir_write_pid(sup);
	unit_link_dir(sup);
}

int main(int argc, char **argv, char **envp)
{
	struct supervisor *sup;
	enum options_mode mode;
	int code;

	fill_standard_descriptors();
	log_open("supervisor", -1);
	logfile_guess_format();
	programs_resume_supervisor(argv);
	fdstore_open();
	proctitle_init(argc, argv, envp);
	upgrade_open(argv);
	notify_open();
	programs_take_stored();
	fatal_set_hook(nodepage_is_kept() ? exit_for_retry : report_failure);
	upgrade_retry_on_failure();
	sup = mem_calloc(1, sizeof(*sup));
	hooks_install(sup);
	services_install(service_rows);
	mode = options_parse(argc, argv, upgrade_check_begin);
	raise_open_files();
	/* Not the default loop: that one reaps every child by itself. */
	sup->node.loop = ev_loop_new(EVFLAG_AUTO | EVFLAG_NOENV);
	if (!sup->node.loop)
		fatal(EX_OSERR, "libev finds no usable backend");
	load_settings(sup, mode);
	region_limit_stack();
	set_oom_score(OOM_SCORE_SUPERVISOR); /* the unit file sets it too */
	create_node(sup);
	fatal_set_hook(report_failure);
	programs_store();
	code = node_run(sup);
	programs_unstore();
	if (escrow_is_all_durable(&sup->node))
		nodepage_note_saved(sup);
	tasks_exit(&sup->node);
	listeners_close(sup);
	if ((code == 0 || code == ADMIN_EXIT_NOT_ARCHIVED) && sup->node.was_ready)
		overrides_discard(&sup->node);
	datadir_close(sup);
	return code;
}
