/* What the kernel tells about a process. */

#include "bulkhead/supervisor/proc.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/io.h"

enum { STAT_FILE_MAX = 4096, PATH_BYTES = 64, THREADS_MAX = 16 };

/* Fields of /proc/PID/stat, numbered as in proc(5). */
enum {
	STAT_STATE = 3,
	STAT_PARENT = 4,
	STAT_FLAGS = 9,
	STAT_THREADS = 20,
	STAT_PENDING_SIGNALS = 31,
	STAT_EXIT_CODE = 52,
	STAT_FIELDS,
};
enum { PF_EXITING = 4, PF_DUMPCORE = 0x200, PF_SIGNALED = 0x400 };

struct task_stat {
	char state;
	long field[STAT_FIELDS];
};

/* The name in front of the state may hold anything, a parenthesis too. */
static bool read_stat(pid_t pid, pid_t thread, struct task_stat *ret)
{
	char path[PATH_BYTES], *at = NULL;
	struct buf file = { 0 };

	snprintf(path, sizeof(path), "/proc/%d/task/%d/stat", (int)pid, (int)thread);
	if (io_read_file(path, STAT_FILE_MAX, &file) == 0) {
		buf_append(&file, "", 1);
		at = strrchr(file.data, ')');
	}
	const bool is_valid = at && strlen(at) > 3;

	if (is_valid) {
		ret->state = at[2];
		at += 3;
		for (int i = STAT_STATE + 1; i < STAT_FIELDS; i++)
			ret->field[i] = strtol(at, &at, 10);
	}
	buf_free(&file);
	return is_valid;
}

char proc_state(pid_t pid)
{
	struct task_stat stat;

	return read_stat(pid, pid, &stat) ? stat.state : '?';
}

bool proc_is_stopped_by_signal(pid_t pid)
{
	siginfo_t info = { 0 };

	return waitid(P_PID, (id_t)pid, &info, WSTOPPED | WNOHANG | WNOWAIT) == 0 &&
	       info.si_pid == pid;
}

/* Not by its stat file: reading that holds the address space for a moment, and if the last thread
 * left meanwhile, this process would have to free the page tables. */
static bool has_left_address_space(pid_t pid, pid_t thread)
{
	char path[PATH_BYTES], target[1];

	snprintf(path, sizeof(path), "/proc/%d/task/%d/exe", (int)pid, (int)thread);
	return readlink(path, target, sizeof(target)) < 0 && errno == ENOENT;
}

/* Returns their number, or 0 on failure. May miss threads while others exit. */
static int list_threads(pid_t pid, pid_t threads[THREADS_MAX])
{
	char path[PATH_BYTES];
	const struct dirent *entry;
	int n = 0;

	snprintf(path, sizeof(path), "/proc/%d/task", (int)pid);
	DIR *dir = opendir(path);

	if (!dir)
		return 0;
	while (n < THREADS_MAX && (entry = readdir(dir))) {
		if (entry->d_name[0] != '.')
			threads[n++] = atoi(entry->d_name);
	}
	closedir(dir);
	return n;
}

/* The second pass shows that the list was complete: all listed threads still exist after the kernel
 * has counted as many. */
bool proc_has_exited(pid_t pid, int *ret_status)
{
	pid_t threads[THREADS_MAX];
	const int n = list_threads(pid, threads);
	struct task_stat stat;

	for (int i = 0; i < n; i++) {
		if (!has_left_address_space(pid, threads[i]))
			return false;
	}
	for (int i = 0; i < n; i++) {
		if (!read_stat(pid, threads[i], &stat) || stat.field[STAT_THREADS] != n ||
		    !(stat.field[STAT_FLAGS] & PF_EXITING))
			return false;
	}
	if (n == 0 || !read_stat(pid, pid, &stat) || stat.field[STAT_PARENT] != getpid())
		return false;
	*ret_status = (int)stat.field[STAT_EXIT_CODE];
	return true;
}

bool proc_is_dumping_core(pid_t pid)
{
	pid_t threads[THREADS_MAX];
	const int n = list_threads(pid, threads);
	struct task_stat stat;
	bool has_dumper = false;

	for (int i = 0; i < n; i++) {
		if (!read_stat(pid, threads[i], &stat) || stat.field[STAT_THREADS] != n ||
		    stat.field[STAT_PARENT] != getpid() || !(stat.field[STAT_FLAGS] & PF_SIGNALED))
			return false;
		has_dumper |= (stat.field[STAT_FLAGS] & (PF_DUMPCORE | PF_EXITING)) == PF_DUMPCORE;
	}
	return has_dumper;
}

/* A thread that sleeps in the kernel with SIGKILL pending handles it before it returns. */
static bool is_stuck(const struct task_stat *stat)
{
	return stat->state == 'D' && (stat->field[STAT_PENDING_SIGNALS] & 1L << (SIGKILL - 1));
}

/* Returns the number of threads besides the main one, or -1 unless all of them are stuck. */
static int count_other_stuck(pid_t pid)
{
	pid_t threads[THREADS_MAX];
	const int n = list_threads(pid, threads);
	struct task_stat stat;

	for (int i = 0; i < n; i++) {
		if (!read_stat(pid, threads[i], &stat) || stat.field[STAT_THREADS] != n ||
		    (threads[i] != pid && !is_stuck(&stat)))
			return -1;
	}
	return n - 1;
}

/* The end of a process marks all its threads with SIGKILL before the main thread becomes a zombie.
 */
bool proc_is_stuck_exiting(pid_t pid, int *ret_status)
{
	struct task_stat leader;

	if (!read_stat(pid, pid, &leader) || leader.state != 'Z' ||
	    leader.field[STAT_PARENT] != getpid() || count_other_stuck(pid) <= 0)
		return false;
	*ret_status = (int)leader.field[STAT_EXIT_CODE];
	return true;
}

bool proc_is_stuck_killed(pid_t pid, int *ret_status)
{
	struct task_stat leader;

	if (!read_stat(pid, pid, &leader) || !is_stuck(&leader) ||
	    leader.field[STAT_PARENT] != getpid() || count_other_stuck(pid) < 0)
		return false;
	*ret_status = SIGKILL;
	return true;
}

void proc_lower_priority(pid_t pid)
{
	enum { NICE_STEPS = 10 }; /* a tenth of a busy CPU */
	const int priority = getpriority(PRIO_PROCESS, 0) + NICE_STEPS;
	pid_t threads[THREADS_MAX];

	for (int n = list_threads(pid, threads); n > 0; n--)
		(void)setpriority(PRIO_PROCESS, (id_t)threads[n - 1], priority);
}
