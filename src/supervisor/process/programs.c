/*
 * A package manager replaces the programs while the node runs, and the new ones may not fit its
 * shared memory. So the supervisor opens every program at its start, and executes the descriptors.
 * They keep the files alive after their names have gone.
 *
 * While the node runs, the service manager holds them too, and the supervisor's own. After a crash
 * it starts the installed supervisor, which executes the held one. That gets one attempt: it takes
 * the programs out of the store until its start has succeeded.
 *
 * Invariant: an open program is replaced only by programs_adopt(), after an operator's restart has
 * brought up a process of the new one (restart.c). An upgrade closes all of them with its exec.
 */
#include "process/process-local.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/install.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/monitor.h"
#include "bulkhead/ipc/relay.h"
#include "bulkhead/ipc/spans.h"
#include "bulkhead/supervisor/fdstore.h"
#include "bulkhead/supervisor/notify.h"

#define SUPERVISOR_NAME "bulkheadd"

/* Services may have no program, or share one. Only the first place of a name is used. */
static const char *const names[] = {
	"bulkhead-worker",
	"bulkhead-proxy",
	"bulkhead-gossip",
	"bulkhead-search",
#define SERVICE(id, name, program, ...) program,
#include "bulkhead/supervisor/services.def"
#undef SERVICE
};

enum { PROGRAMS = sizeof(names) / sizeof(names[0]) };
enum { DIR_OWN, DIR_LIBEXEC, DIR_BIN, DIRS }; /* in the order of the search */
enum { DIR_BYTES = 1024 };

static char dirs[DIRS][DIR_BYTES];
static struct program *held[PROGRAMS]; /* NULL: it has been missing so far */
static char *installed_supervisor;     /* its path, after a crash */
static bool is_resumed, is_stored;

/* ---- the installed programs ---- */

static void find_dirs(void)
{
	char *own = dirs[DIR_OWN], *slash;
	char *installed = installed_supervisor ? realpath(installed_supervisor, NULL) : NULL;

	if (installed)
		snprintf(own, DIR_BYTES, "%s", installed);
	else if (readlink("/proc/self/exe", own, DIR_BYTES - 1) < 0)
		fatal(EX_OSERR, "cannot read /proc/self/exe: %m");
	free(installed);
	slash = strrchr(own, '/');
	if (slash)
		*slash = '\0';
#ifdef PKGLIBEXECDIR
	install_find_dir(own, INSTALL_LIBEXEC, "bulkhead-worker", PKGLIBEXECDIR, dirs[DIR_LIBEXEC],
			 DIR_BYTES);
	install_find_dir(own, INSTALL_BIN, "bulkheadctl", BINDIR, dirs[DIR_BIN], DIR_BYTES);
#endif
}

int program_find(const char *name, char path[PROGRAM_PATH_MAX])
{
	char candidate[PROGRAM_PATH_MAX];
	int err = -ENOENT;

	snprintf(path, PROGRAM_PATH_MAX, "%s", name);
	if (strchr(name, '/'))
		return access(path, X_OK) == 0 ? 0 : -errno;
	for (size_t i = 0; i < DIRS; i++) {
		if (dirs[i][0] == '\0')
			continue;
		snprintf(candidate, sizeof(candidate), "%.*s/%s", DIR_BYTES, dirs[i], name);
		if (access(candidate, F_OK) != 0)
			continue;
		memcpy(path, candidate, sizeof(candidate));
		if (access(path, X_OK) == 0)
			return 0;
		err = -errno;
	}
	return err;
}

static struct program_id identify_at(int fd, const char *path)
{
	struct stat st;

	if (fstatat(fd, path, &st, AT_EMPTY_PATH) != 0)
		return (struct program_id){ 0 };
	return (struct program_id){ .device = st.st_dev,
				    .inode = st.st_ino,
				    .bytes = (uint64_t)st.st_size,
				    .modified_ns = (uint64_t)st.st_mtim.tv_sec * 1000000000 +
						   (uint64_t)st.st_mtim.tv_nsec };
}

struct program_id program_identify(const char *name)
{
	char path[PROGRAM_PATH_MAX];

	if (program_find(name, path) != 0)
		return (struct program_id){ 0 };
	return identify_at(AT_FDCWD, path);
}

bool program_id_equals(struct program_id a, struct program_id b)
{
	return memcmp(&a, &b, sizeof(a)) == 0;
}

struct program *program_open(const char *name)
{
	struct program p = { .name = name };
	const int err = program_find(name, p.path);

	if (err != 0) {
		errno = -err;
		return NULL;
	}
	p.fd = open(p.path, O_PATH | O_CLOEXEC);
	if (p.fd < 0)
		return NULL;
	p.id = identify_at(p.fd, "");
	return mem_memdup(&p, sizeof(p));
}

void program_close(struct program *program)
{
	if (program)
		close(program->fd);
	mem_free(program);
}

void program_execute(int fd, const char *path, char *const *argv)
{
	fexecve(fd, argv, environ);
	/* A wrapper script: its interpreter needs a path. See BUGS in fexecve(3). */
	if (errno == ENOENT)
		execv(path, argv);
}

/* ---- the node's programs ---- */

static size_t index_of(const char *name)
{
	for (size_t i = 0; i < PROGRAMS; i++) {
		if (names[i] && strcmp(names[i], name) == 0)
			return i;
	}
	panic("%s is not in the list of programs", name);
}

static bool is_used(size_t i)
{
	return names[i] && index_of(names[i]) == i;
}

void programs_open(void)
{
	if (dirs[DIR_OWN][0] == '\0')
		find_dirs();
	for (size_t i = 0; i < PROGRAMS; i++) {
		if (is_used(i))
			(void)programs_get(names[i]);
	}
}

const struct program *programs_get(const char *name)
{
	const size_t i = index_of(name);

	if (!held[i])
		held[i] = program_open(names[i]);
	return held[i];
}

const struct program *programs_require(const char *name)
{
	const struct program *program = programs_get(name);

	if (!program && errno != ENOENT)
		fatal(EX_OSFILE, "cannot open the program %s: %m", name);
	if (!program)
		fatal(EX_OSFILE, "%s: no such program in %s or %s", name, dirs[DIR_OWN],
		      dirs[DIR_LIBEXEC]);
	return program;
}

void programs_adopt(struct program *program)
{
	const size_t i = index_of(program->name);

	program_close(held[i]);
	held[i] = program;
	if (is_stored && fdstore_remove(program->name, false) == 0)
		(void)fdstore_put(program->name, program->fd, false);
}

const char *programs_find_replaced(void)
{
	for (size_t i = 0; i < PROGRAMS; i++) {
		const struct program *p = held[i];

		if (p && !program_id_equals(p->id, identify_at(AT_FDCWD, p->path)))
			return p->path;
	}
	return NULL;
}

/* ---- across a crash of the supervisor ---- */

static bool is_same_file(struct program_id a, struct program_id b)
{
	return a.device == b.device && a.inode == b.inode;
}

void programs_resume_supervisor(char *const *argv)
{
	const int fd = fdstore_peek(SUPERVISOR_NAME);

	if (fd < 0 || argv[0] == NULL)
		return;
	if (!is_same_file(identify_at(fd, ""), identify_at(AT_FDCWD, "/proc/self/exe"))) {
		log_warn("another version is installed; resuming the one that ran until the crash");
		fexecve(fd, argv, environ);
		log_error("cannot execute the previous supervisor: %m");
	} else {
		installed_supervisor = argv[0][0] == '/' ? mem_strdup(argv[0]) : NULL;
		is_resumed = true;
	}
}

const char *programs_installed_supervisor(void)
{
	return installed_supervisor;
}

static int take_stored(const char *name)
{
	const int fd = fdstore_take(name);

	if (fd >= 0)
		(void)fdstore_remove(name, true);
	return fd;
}

void programs_take_stored(void)
{
	int fd = take_stored(SUPERVISOR_NAME);

	if (fd >= 0)
		close(fd);
	if (is_resumed)
		find_dirs();
	for (size_t i = 0; i < PROGRAMS; i++) {
		if (!is_used(i))
			continue;
		struct program p = { .name = names[i], .fd = take_stored(names[i]) };

		if (p.fd < 0)
			continue;
		p.id = identify_at(p.fd, "");
		(void)program_find(p.name, p.path);
		if (is_resumed && !is_same_file(p.id, program_identify(p.name)))
			held[i] = mem_memdup(&p, sizeof(p));
		else
			close(p.fd);
	}
}

void programs_store(void)
{
	int err = 0;

	if (!notify_is_on())
		return;
	is_stored = true;
	for (size_t i = 0; i < PROGRAMS && err == 0; i++)
		err = held[i] ? fdstore_put(names[i], held[i]->fd, true) : 0;
	/* Last, because the others count only with it. It stays open, for an upgrade to pass on. */
	const int own = err == 0 ? open("/proc/self/exe", O_PATH | O_CLOEXEC) : -1;

	if (own >= 0)
		(void)fdstore_put(SUPERVISOR_NAME, own, true);
}

void programs_unstore(void)
{
	int err = is_stored ? fdstore_remove(SUPERVISOR_NAME, true) : 0;

	for (size_t i = 0; i < PROGRAMS && is_stored && err == 0; i++)
		err = is_used(i) ? fdstore_remove(names[i], true) : 0;
}
