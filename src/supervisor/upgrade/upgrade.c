/*
 * An upgrade is a warm restart inside one process id (ADR 43):
 *
 *   check the new programs → stop the roles → execute the new supervisor → it adopts the memory
 *
 * Everything that can refuse comes first. If the new version cannot use the memory but the WAL has
 * all data, the successor recovers from disk (nodepage_open()).
 *
 * `cluster restart` takes the same steps, but stops as a shutdown does, with a handover. So does
 * the upgrade of a member that reloads, because its peers would not wait for it. A restore and a
 * change of the placement rule take these steps too, and their successors start from the files.
 */
#include "upgrade/upgrade-local.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/colocate.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/numbers.h"
#include "bulkhead/config/members.h"
#include "bulkhead/config/start.h"
#include "bulkhead/config/upgrade.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/ipc/saved_users.h"
#include "bulkhead/ipc/staged_restore.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/jobs/archiver.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/jobs/operations.h"
#include "bulkhead/jobs/saves.h"
#include "bulkhead/jobs/wal.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/supervisor/colocation.h"
#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/fdstore.h"
#include "bulkhead/supervisor/inherit.h"
#include "bulkhead/supervisor/notify.h"

#include "admin/admin-local.h"
#include "process/early_exit.h"
#include "process/process-local.h"

#define OPERATOR_NAME "operator"
#define STALLED "a disk does not respond"

enum {
	RETRY_S = 2,
	REQUEST_MS = 200, /* for a request to arrive between the retries */
	CHILDREN_BYTES_MAX = 1 << 20,
	RULE_CHECK_VALID_MS = 1000,
	RULE_CHECK_RETRY_MS = 5000,
};

/* How this process was started. */
static struct {
	char program[PROGRAM_PATH_MAX]; /* symbolic links are not resolved: they may be switched */
	char *directory;                /* NULL: unknown */
	char *const *argv;
	char **environment;
	int operator_fd; /* the connection of the bulkheadctl that started it; -1: none */
} origin = { .operator_fd = -1 };

/* ---- the start ------------------------------------------------------------------------------ */

static size_t count_strings(char *const *strings)
{
	size_t n = 0;

	while (strings[n])
		n++;
	return n;
}

static void remember_program(void)
{
	const char *path = (const char *)getauxval(AT_EXECFN);

	if (programs_installed_supervisor())
		path = programs_installed_supervisor();
	/* Started through a descriptor. */
	if (!path || strncmp(path, "/dev/fd/", 8) == 0 || strncmp(path, "/proc/", 6) == 0) {
		char *deleted;

		if (readlink("/proc/self/exe", origin.program, sizeof(origin.program) - 1) > 0 &&
		    (deleted = strstr(origin.program, " (deleted)")))
			*deleted = '\0';
	} else if (path[0] == '/' || !origin.directory) {
		snprintf(origin.program, sizeof(origin.program), "%s", path);
	} else {
		snprintf(origin.program, sizeof(origin.program), "%s/%s", origin.directory, path);
	}
}

void upgrade_open(char *const *argv)
{
	origin.argv = argv;
	/* NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): glibc allocates it */
	origin.directory = getcwd(NULL, 0);
	origin.environment = mem_memdup(environ, (count_strings(environ) + 1) * sizeof(*environ));
	origin.operator_fd = fdstore_take(OPERATOR_NAME);
	remember_program();
}

void upgrade_check_health(const struct node *node, struct health *h)
{
	const bool is_same = program_id_equals(program_identify(origin.program),
					       program_identify("/proc/self/exe"));
	const char *replaced = is_same ? programs_find_replaced() : origin.program;

	(void)node;
	if (replaced)
		health_add(h, HEALTH_UPGRADE_PENDING, replaced,
			   "the installed programs differ from the running ones until "
			   "bulkheadctl upgrade");
}

/* Sends the last text of an answer (ipc/admin.h) and closes the connection. */
static void answer_and_close(int fd, int code, const char *text)
{
	char datagram[2048];

	snprintf(datagram, sizeof(datagram), "%c%s\n", code == 0 ? ADMIN_OUT : ADMIN_ERR, text);
	send(fd, datagram, strlen(datagram), MSG_NOSIGNAL | MSG_DONTWAIT);
	snprintf(datagram, sizeof(datagram), "%c%d", ADMIN_END, code);
	send(fd, datagram, strlen(datagram), MSG_NOSIGNAL | MSG_DONTWAIT);
	close(fd);
}

static void answer_operator(int code, const char *text)
{
	const char *name = restore_kept_dir() ? ADMIN_INSTALL_RESTORE : "upgrade";

	if (origin.operator_fd < 0)
		return;
	struct audit_event e = admin_audit_event(origin.operator_fd, 1, &name);

	e.result = code == 0 ? AUDIT_OK : AUDIT_FAILED;
	audit_log_add(&e);
	answer_and_close(origin.operator_fd, code, text);
	origin.operator_fd = -1;
}

static void mask_sigterm(int how)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigprocmask(how, &set, NULL);
}

void upgrade_complete(struct supervisor *sup, bool is_degraded)
{
	char text[256];

	snprintf(text, sizeof(text), "upgraded to %s, abi %u: data %s%s", PACKAGE_VERSION, BH_ABI,
		 sup->node.is_adopted ? "kept in memory" : "recovered from disk",
		 is_degraded ? "; some shards are down, see bulkheadctl health" : "");
	if (restore_kept_dir())
		snprintf(text, sizeof(text),
			 "node %d runs with the restored data; its previous files are in %s",
			 sup->node.settings.node_id, restore_kept_dir());
	answer_operator(is_degraded, text);
	mask_sigterm(SIG_UNBLOCK);
}

/* ---- executing the successor ---------------------------------------------------------------- */

static int execute(const char *path)
{
	/* Relative paths among the arguments start there. */
	if (origin.directory && chdir(origin.directory) != 0)
		log_debug("%s: %m", origin.directory);
	environ = origin.environment;
	signal(SIGHUP, SIG_IGN); /* until the successor handles it */
	return inherit_exec(path, origin.argv);
}

/* Returns false if the kernel does not list them. */
static bool each_child(void (*visit)(struct supervisor *sup, pid_t pid), struct supervisor *sup)
{
	struct buf list = { 0 };
	bool is_listed = io_read_file("/proc/thread-self/children", CHILDREN_BYTES_MAX, &list) == 0;
	char *end;

	buf_append(&list, "", 1);
	for (const char *at = list.data;; at = end) {
		pid_t pid = (pid_t)strtol(at, &end, 10);

		if (pid <= 0)
			break;
		visit(sup, pid);
	}
	buf_free(&list);
	return is_listed;
}

static void end_child(struct supervisor *sup, pid_t pid)
{
	(void)sup;
	kill(pid, SIGKILL);
	TEMP_FAILURE_RETRY(waitpid(pid, NULL, 0));
}

/* Auxiliary programs are killed by the supervisor's exit, which does not happen here. A role whose
 * page tables are still being freed is left for the successor to reap. */
static void end_auxiliary(struct supervisor *sup, pid_t pid)
{
	if (!early_exit_is_unreaped(pid) && pid != audit_log_writer())
		end_child(sup, pid);
}

void upgrade_adopt_children(struct supervisor *sup)
{
	if (fdstore_is_from_upgrade())
		(void)each_child(early_exit_adopt, sup);
}

/* The control socket stays open between the attempts, so bulkheadctl would wait without a word. */
static void refuse_requests(const char *text, uint64_t until_ms)
{
	struct pollfd listener = { .fd = inherit_find(ADMIN_SOCKET_NAME), .events = POLLIN };

	for (uint64_t now_ms; (now_ms = clock_mono_ms()) < until_ms;) {
		if (poll(&listener, 1, (int)(until_ms - now_ms)) <= 0)
			continue;
		const int fd = accept4(listener.fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
		char request[ADMIN_REQUEST_MAX] = "";

		if (fd < 0) {
			listener.fd = -1;
			continue;
		}
		if (poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, REQUEST_MS) > 0)
			(void)recv(fd, request, sizeof(request) - 1, 0);
		answer_and_close(fd, strncmp(request, "health", 6) == 0 ? 1 : EX_TEMPFAIL, text);
	}
}

static void retry(const char *cause)
{
	char text[1536];

	snprintf(text, sizeof(text),
		 "the new supervisor cannot start: %.1024s\nClients wait, and the data stays in "
		 "the memory of process %d, which retries every %d s. Correct the cause or "
		 "reinstall the previous version.",
		 cause, (int)getpid(), RETRY_S);
	(void)each_child(end_child, NULL);
	answer_operator(1, text);
	mask_sigterm(SIG_UNBLOCK);
	for (;;) {
		log_error("upgrade: the data is kept in memory; next attempt in %d s", RETRY_S);
		notify_send("WATCHDOG=1\nSTATUS=Upgrade failed, keeping the data: %.400s", cause);
		refuse_requests(text, clock_mono_ms() + RETRY_S * UINT64_C(1000));
		log_error("cannot execute %s: %s", origin.program,
			  strerror(-execute(origin.program)));
	}
}

void upgrade_retry_on_failure(void)
{
	if (fdstore_is_from_upgrade() && nodepage_is_kept())
		fatal_set_hook(retry);
}

/* After the roles have stopped, so that the disk delays no client. */
static void confirm_restore(const struct supervisor *sup)
{
	const int err =
		sup->node.upgrade.kind == OPERATION_RESTORE ? restore_confirm(sup->node.dir_fd) : 0;
	char text[256];

	if (err == 0)
		return;
	snprintf(text, sizeof(text), "cannot write " RESTORE_ORDER_PATH ": %s; repeat the restore",
		 strerror(-err));
	log_error("%s", text);
	answer_operator(EX_CANTCREAT, text);
}

void upgrade_exec(struct supervisor *sup)
{
	struct admin_client *client = admin_find(sup->node.upgrade.client);
	char text[PROGRAM_PATH_MAX + 128];

	if (!sup->node.upgrade.is_stopping || sup->node.is_now)
		return;
	if (sup->node.upgrade.kind != OPERATION_UPGRADE)
		(void)archiver_close();
	if (!sup->node.upgrade.keeps_memory)
		early_exit_finish(); /* recovery needs their memory */
	if (!each_child(end_auxiliary, sup)) {
		log_warn("upgrade: cannot list the auxiliary processes; some may keep running");
		early_exit_finish();
	}
	if (escrow_is_all_durable(&sup->node))
		nodepage_note_saved(sup);
	sup->node.clock_page->start.next_catch_up =
		sup->node.upgrade.kind == OPERATION_NODE_RESTART ||
				users_wait_holds_logins(&sup->node)
			? MESH_SYNCING
			: gossip_catch_up(&sup->node);
	for (uint32_t i = 0; i < sup->node.proxies && client; i++)
		(void)handover_report_dropped(&sup->proxy[i], client);
	if (client) {
		origin.operator_fd = client->fd;
		inherit_note(OPERATOR_NAME, client->fd);
	}
	confirm_restore(sup);
	edits_audit(&sup->node);
	audit_log_close();
	log_info("upgrade: executing %s", origin.program);
	snprintf(text, sizeof(text), "cannot execute %s: %s; the supervisor keeps its version",
		 origin.program, strerror(-execute(origin.program)));
	log_error("%s", text);
	answer_operator(1, text);
	retry(strerror(-execute("/proc/self/exe")));
}

/* ---- the checks ----------------------------------------------------------------------------- */

static bool is_wal_complete(const struct supervisor *sup)
{
	bool is_complete = logswitch_has_all();

	for (uint32_t i = 0; i < sup->node.shards && is_complete; i++) {
		const struct log_words *log = &node_shard_page(&sup->node, i)->log;

		is_complete = log->is_complete && log->error == 0;
	}
	return is_complete;
}

/* Returns false after refusing. */
static bool accept_settings(struct admin_client *client, const char *report)
{
	const enum operation kind = client->operation.kind;
	enum upgrade_scope scope = UPGRADE_KEEPS_SETTINGS;
	const char *why = "the configuration changes settings that need a restart";
	struct buf changes = { 0 };

	if (kind != OPERATION_UPGRADE) {
		scope = kind == OPERATION_RESTORE || is_wal_complete(client->sup)
				? RESTART_MAY_RECOVER
				: RESTART_KEEPS_MEMORY;
		why = "the configuration changes settings that a rolling restart cannot apply";
	}
	upgrade_check_settings(client->sup, report, scope, &changes);
	if (changes.len == 0)
		return true;
	buf_append_str(&changes, "Set the old values again, or restart the server.\n");
	buf_append(&changes, "", 1);
	operation_refuse(client, 1, why, changes.data);
	buf_free(&changes);
	return false;
}

/* Returns false after refusing. */
static bool accept_addresses(struct admin_client *client, const char *report)
{
	struct buf errors = { 0 };

	listeners_check_trial(client->sup, report, &errors);
	if (errors.len == 0)
		return true;
	buf_append(&errors, "", 1);
	operation_refuse(client, 1, "the node could not listen on a configured address",
			 errors.data);
	buf_free(&errors);
	return false;
}

/* Returns false after refusing. */
static bool accept_connections(struct admin_client *client)
{
	char why[HANDOVER_WHY_MAX];

	if (client->operation.kind != OPERATION_UPGRADE || client->may_drop_clients ||
	    handover_has_room(client->sup, NULL, why))
		return true;
	operation_refuse(client, 1, why,
			 "Or close the surplus with: bulkheadctl upgrade --force\n");
	return false;
}

/* Returns false after refusing. */
static bool accept_release(struct admin_client *client, const char *report, struct version *ret)
{
	if (!version_parse(report, ret)) {
		operation_refuse(client, 1, "the installed bulkheadd does not report its version",
				 "");
		return false;
	}
	if (upgrade_check_reads_data(report))
		return true;
	operation_refuse(client, 1, "the installed release is too old to read this data",
			 "To go back, run bulkheadctl export FILE, and import that file into a new "
			 "node.\n");
	return false;
}

/* Returns false after refusing. */
static bool accept_report(struct admin_client *client, const char *report)
{
	static const char steps[] =
		"Enable the WAL, so that the new version can recover the data from disk:\n"
		"  1. redis-cli config set appendonly yes\n"
		"  2. redis-cli waitaof 1 0 0\n"
		"  3. bulkheadctl upgrade\n"
		"Or save it with bulkheadctl export FILE, stop and start the server, and run\n"
		"bulkheadctl import FILE.\n";
	struct supervisor *sup = client->sup;
	struct command_numbers commands;
	struct version v;
	char why[256];

	if (!accept_release(client, report, &v))
		return false;
	if (overrides_failure()) {
		operation_refuse(client, 1, OVERRIDES_UNSAVED,
				 "The new supervisor would lose them, so first " OVERRIDES_ADVICE
				 ".\n");
		return false;
	}
	if (!accept_settings(client, report) || !accept_addresses(client, report))
		return false;
	if (client->operation.kind == OPERATION_RESTORE ||
	    client->operation.kind == OPERATION_RULE_CHANGE)
		return true; /* the successor starts from the files */
	command_numbers_parse(report, &commands);
	if (v.abi != BH_ABI)
		snprintf(why, sizeof(why), "the ABI changes from %u to %u", BH_ABI, v.abi);
	else if (v.layout != arena_layout_hash())
		snprintf(why, sizeof(why), "the memory layout changes");
	else if (command_numbers_extend(&commands, command_numbers(), why, sizeof(why)))
		snprintf(why, sizeof(why), "%s",
			 nodepage_is_torn(&sup->node) ? "the service manager refused a segment"
						      : "");
	sup->node.upgrade.keeps_memory = why[0] == '\0';
	if (!sup->node.upgrade.keeps_memory && !is_wal_complete(sup)) {
		snprintf(why + strlen(why), sizeof(why) - strlen(why),
			 ", and not all data is on disk");
		operation_refuse(client, 1, why,
				 logswitch_has_all()
					 ? "Repair the WAL first; see bulkheadctl status.\n"
					 : steps);
		return false;
	}
	if (!sup->node.upgrade.keeps_memory && edits_drop_wal(&sup->node)) {
		snprintf(why + strlen(why), sizeof(why) - strlen(why),
			 ", and the configuration turns the WAL off");
		operation_refuse(client, 1, why,
				 "Keep appendonly = yes until after the upgrade.\n");
		return false;
	}
	if (sup->node.upgrade.keeps_memory && !accept_connections(client))
		return false;
	admin_out(client, "%s: version %s, abi %u; programs and configuration are usable\n",
		  origin.program, v.release, v.abi);
	if (service_pid(SERVICE_FOLLOWER) != 0)
		admin_out(client, "this replica may need a full sync with its master afterwards\n");
	if (!sup->node.upgrade.keeps_memory)
		admin_out(client, "%s: connections are closed and the data is reloaded from disk\n",
			  why);
	return true;
}

static void on_checked(struct supervisor *sup, uint64_t client_id, const char *error,
		       const char *report)
{
	struct admin_client *client = operation_find_checking(client_id);

	/* The checks store their result, which must not change while the roles stop. */
	if (!client || sup->node.upgrade.is_stopping)
		return;
	if (error)
		operation_refuse(client, 1, error, report);
	else if (accept_report(client, report))
		operation_passed(client);
}

/* The successor needs the disk before it serves anybody, so the disk is tried first. */
struct disk_check {
	struct disk_job job;
	struct supervisor *sup;
	uint64_t client; /* 0: it has been refused */
};

enum disk_finding { DISK_USABLE, DISK_FAILS, DIR_IS_GONE, ORIGIN_IS_GONE };

/* A full or read-only disk will do, because the successor only has to read it. */
static int try_disk(struct disk_job *job)
{
	const struct supervisor *sup = ((struct disk_check *)job)->sup;
	struct stat ours, named;

	if ((fsync(sup->node.dir_fd) != 0 && errno == EIO) || fstat(sup->node.dir_fd, &ours) != 0)
		return DISK_FAILS;
	if (stat(sup->node.dir, &named) != 0 || named.st_dev != ours.st_dev ||
	    named.st_ino != ours.st_ino)
		return DIR_IS_GONE;
	if (!origin.directory || access(origin.directory, X_OK) != 0)
		return ORIGIN_IS_GONE;
	return DISK_USABLE;
}

static void refuse_check(struct disk_check *check, int code, const char *why)
{
	struct admin_client *client = operation_find_checking(check->client);

	check->client = 0;
	if (client)
		operation_refuse(client, code, why, "");
}

static void on_disk_timeout(struct disk_job *job)
{
	disk_cancel(job);
	refuse_check((struct disk_check *)job, EX_TEMPFAIL, STALLED);
}

static void check_programs(const struct node *node, uint64_t client)
{
	size_t argc = count_strings(origin.argv);
	char **argv = mem_calloc(argc + 2, sizeof(*argv));

	BH_ASSERT(argc > 0);
	argv[0] = origin.program;
	argv[1] = (char *)UPGRADE_CHECK_OPTION;
	memcpy(argv + 2, origin.argv + 1, (argc - 1) * sizeof(*argv));
	probe_run(supervisor_of(node), argv, origin.directory, on_checked, client);
	mem_free(argv);
}

static void on_disk_tried(struct disk_job *job, int result)
{
	struct disk_check *check = (struct disk_check *)job;

	if (check->client != 0 && result < 0)
		refuse_check(check, EX_TEMPFAIL, STALLED);
	else if (check->client != 0 && result == DISK_FAILS)
		refuse_check(check, EX_TEMPFAIL, "the data disk reports I/O errors");
	else if (check->client != 0 && result == DIR_IS_GONE)
		refuse_check(check, 1, "the data directory was moved or removed");
	else if (check->client != 0 && result == ORIGIN_IS_GONE &&
		 check->sup->node.settings.dir[0] != '/')
		refuse_check(check, 1, "dir is relative to a directory that no longer exists");
	else if (check->client != 0)
		edits_read(&check->sup->node, check_programs, check->client);
	mem_free(check);
}

static void check_successor(struct admin_client *client)
{
	struct supervisor *sup = client->sup;

	if (client->operation.kind == OPERATION_RESTORE && restore_obstacle(&sup->node)) {
		operation_refuse(client, EX_TEMPFAIL, restore_obstacle(&sup->node), "");
		return;
	}
	struct disk_check *check = mem_alloc(sizeof(*check));

	*check = (struct disk_check){ .job = { .what = "syncing the data directory",
					       .run = try_disk,
					       .done = on_disk_tried,
					       .timed_out = on_disk_timeout,
					       .timeout_ms = DISK_STALL_MS,
					       .owner = check },
				      .sup = sup,
				      .client = client->id };
	disk_submit(DISK_DATA, &check->job);
}

/* ---- the operations ------------------------------------------------------------------------- */

static void stop_roles(struct supervisor *sup, enum operation kind, uint64_t client)
{
	const bool keeps_memory = kind == OPERATION_UPGRADE && sup->node.upgrade.keeps_memory;
	const bool hands_over =
		kind == OPERATION_NODE_RESTART ||
		(kind == OPERATION_UPGRADE && !keeps_memory && sup->node.has_gossip);

	sup->node.upgrade = (struct upgrade_state){ !hands_over, kind, keeps_memory, client };
	for (uint32_t i = 0; i < sup->node.proxies && keeps_memory; i++)
		handover_ask(&sup->proxy[i], (uint32_t)sup->node.settings.shutdown_deadline_ms);
	if (hands_over)
		shutdown_restart(sup);
	else
		sup->node.hooks->stop(&sup->node);
}

static void run_upgrade(struct admin_client *client)
{
	log_info("upgrade requested by an operator");
	stop_roles(client->sup, OPERATION_UPGRADE, client->id);
}

static void run_restore(struct admin_client *client)
{
	log_info("restore requested by an operator: restarting");
	stop_roles(client->sup, OPERATION_RESTORE, client->id);
}

static void run_node_restart(struct admin_client *client)
{
	log_info("restarting as a part of a rolling restart of the cluster");
	stop_roles(client->sup, OPERATION_NODE_RESTART, client->id);
}

void upgrade_after_stop(struct supervisor *sup)
{
	struct admin_client *client = admin_find(sup->node.upgrade.client);

	sup->node.upgrade.is_stopping = true;
	sup->node.clock_page->shutdown.is_final = true;
	if (client && sup->node.upgrade.kind == OPERATION_NODE_RESTART) {
		admin_end(client, 0); /* while gossip can still carry the answer */
		sup->node.upgrade.client = 0;
	}
}

/* Gossip repeats its request while the rule is needed. The checks take time, so they only permit
 * the restart for the next request. */
static struct {
	uint64_t client, begun_ms, permitted_until_ms;
} rule_check;

static void permit_rule_change(struct admin_client *client)
{
	rule_check.permitted_until_ms = clock_mono_ms() + RULE_CHECK_VALID_MS;
	admin_end(client, 0);
}

void upgrade_begin(struct admin_client *client, enum operation kind, bool is_check_only)
{
	static const struct {
		const char *name;
		void (*run)(struct admin_client *client);
	} kinds[] = {
		[OPERATION_UPGRADE] = { "upgrade", run_upgrade },
		[OPERATION_NODE_RESTART] = { "restart", run_node_restart },
		[OPERATION_RESTORE] = { "restore", run_restore },
		[OPERATION_RULE_CHANGE] = { "restart for the cluster's settings",
					    permit_rule_change },
	};
	struct operation_request request = { .kind = kind,
					     .check = check_successor,
					     .run = is_check_only ? NULL : kinds[kind].run };

	snprintf(request.refusal, sizeof(request.refusal), "%s refused, nothing was changed",
		 kinds[kind].name);
	operation_begin(client, &request);
}

static bool may_restart_for_rule(struct supervisor *sup)
{
	const uint64_t now_ms = clock_mono_ms();

	if (operations_judge(&sup->node, OPERATION_RULE_CHANGE).why || !is_wal_complete(sup))
		return false;
	if (now_ms < rule_check.permitted_until_ms)
		return true;
	if (admin_find(rule_check.client) ||
	    (rule_check.client != 0 && now_ms < rule_check.begun_ms + RULE_CHECK_RETRY_MS))
		return false;
	struct admin_client *client = admin_add_own();

	if (client) {
		rule_check.client = client->id;
		rule_check.begun_ms = now_ms;
		upgrade_begin(client, OPERATION_RULE_CHANGE, false);
	}
	return false;
}

void upgrade_adopt_rule(struct slot *gossip, const struct control_message *msg)
{
	struct supervisor *sup = gossip->sup;
	struct colocate_rule rule;

	if (colocation_is_postponed()) {
		if (!may_restart_for_rule(sup))
			return; /* gossip asks again */
		log_info("the members have this node's writes: restarting to change colocate");
		stop_roles(sup, OPERATION_RULE_CHANGE, 0);
		return;
	}
	if (!colocation_may_adopt(&sup->node) ||
	    !colocate_parse((const char *)msg->payload, msg->head.len, &rule, NULL)) {
		slot_violation(gossip, "it requested an invalid placement rule");
		return;
	}
	/* The start would refuse the change. The next gossip process refuses the peer instead. */
	if (member_file_may_lack_partitions() || rollback_file_is_in_use()) {
		colocation_forbid_adoption();
		slot_violation(gossip, "it requested a placement rule for incomplete data");
		return;
	}
	if (!may_restart_for_rule(sup) || colocation_hand_over(rule.value) != 0)
		return; /* gossip asks again */
	log_info("the cluster has colocate '%s': restarting to adopt it", rule.value);
	stop_roles(sup, OPERATION_RULE_CHANGE, 0);
}

void upgrade_adopt_local_users(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);

	if (!users_default_needs_restart(node) || !member_file_is_saved() ||
	    !may_restart_for_rule(sup))
		return;
	if (unlinkat(sup->node.dir_fd, USERS_FILE_NAME, 0) != 0)
		return;
	log_info("the cluster does not replicate its users: restarting with replicate-users = no");
	stop_roles(sup, OPERATION_RULE_CHANGE, 0);
}

void upgrade_tell_workers(struct supervisor *sup)
{
	for (uint32_t i = 0; i < sup->node.shards && upgrade_keeps_memory(&sup->node.upgrade);
	     i++) {
		if (sup->worker[i].policy.state == SLOT_UP)
			channel_send(&sup->worker[i].channel, CONTROL_UPGRADING, NULL, 0, -1);
	}
}

void upgrade_cancel(struct supervisor *sup)
{
	if (!sup->node.upgrade.is_stopping)
		return;
	/* The final save or sync needs workers. The signal stays pending across the exec. */
	if (sup->is_gossip_gone &&
	    (sup->node.upgrade.keeps_memory || snapshots_save_at_stop(&sup->node))) {
		mask_sigterm(SIG_BLOCK);
		raise(SIGTERM);
		return;
	}
	sup->node.upgrade.is_stopping = false;
	log_warn("upgrade cancelled: the node is stopping");
	notify_send("STOPPING=1\nSTATUS=Stopping");
}
