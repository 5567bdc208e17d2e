/*
 * The process title, by overwriting the memory from which the kernel reads /proc/PID/cmdline.
 *
 * The kernel puts the argument strings and, right behind them, the environment strings at the top
 * of the stack. A title that is longer than the arguments runs into the environment; the kernel
 * understands this, because the byte where the arguments ended is no longer zero. So both are
 * copied to the heap first.
 */
#include "bulkhead/base/proctitle.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "bulkhead/base/mem.h"

static char *area;       /* first byte of the arguments; NULL before proctitle_init() */
static size_t area_size; /* bytes up to the end of the last string that joins on */

/* Copies one string to *copies and, if it joins on to the area, makes the area end behind it. */
static char *claim(char *s, char **copies)
{
	size_t size = strlen(s) + 1;
	char *copy = memcpy(*copies, s, size);

	if (s == area + area_size)
		area_size += size;
	*copies += size;
	return copy;
}

static size_t count_and_measure(char **strings, size_t *bytes)
{
	size_t n = 0;

	for (; strings[n]; n++)
		*bytes += strlen(strings[n]) + 1;
	return n;
}

void proctitle_init(int argc, char **argv, char **envp)
{
	size_t bytes = 0, env_count, env_size;
	char **env, *copies;

	if (argc < 1)
		return;
	count_and_measure(argv, &bytes);
	env_count = count_and_measure(envp, &bytes);
	env_size = (env_count + 1) * sizeof(*env);

	/* One block: argv[] keeps it reachable, whatever setenv() does to its part of it later. */
	env = mem_alloc(env_size + bytes);
	copies = (char *)env + env_size;
	area = argv[0];
	for (int i = 0; i < argc; i++)
		argv[i] = claim(argv[i], &copies);
	for (size_t i = 0; i < env_count; i++)
		env[i] = claim(envp[i], &copies);
	env[env_count] = NULL;
	environ = env;

	/* glibc keeps these two pointers into argv[0]. */
	program_invocation_name = argv[0];
	program_invocation_short_name = strrchr(argv[0], '/');
	if (program_invocation_short_name)
		program_invocation_short_name++;
	else
		program_invocation_short_name = argv[0];
}

/* The kernel's short name, by which pgrep -x and pidof find a process: what is before the colon. */
static void set_name(const char *title)
{
	char name[16]; /* TASK_COMM_LEN */

	snprintf(name, sizeof(name), "%.*s", (int)strcspn(title, ":"), title);
	prctl(PR_SET_NAME, name);
}

void proctitle_restore_name(void)
{
	const char *path = (const char *)getauxval(AT_EXECFN);

	if (path && strstr(path, "/fd/"))
		set_name(program_invocation_short_name);
}

void proctitle_set(const char *fmt, ...)
{
	char title[PROCTITLE_MAX];
	size_t len;
	va_list ap;

	va_start(ap, fmt);
	if (vsnprintf(title, sizeof(title), fmt, ap) < 0)
		title[0] = '\0';
	va_end(ap);

	set_name(title);
	if (!area)
		return;
	len = strlen(title);
	if (len > area_size - 1)
		len = area_size - 1;
	memcpy(area, title, len);
	memset(area + len, 0, area_size - len);
}
