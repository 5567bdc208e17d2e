#include "program.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/install.h"
#include "bulkhead/ipc/region.h"

void program_exec(char *const argv[])
{
	char own[PATH_MAX] = "", libexec[PATH_MAX], path[PATH_MAX + 64];
	ssize_t n = readlink("/proc/self/exe", own, sizeof(own) - 1);
	char *slash;

	own[n > 0 ? n : 0] = '\0';
	slash = strrchr(own, '/');
	if (slash)
		*slash = '\0';
	region_limit_stack();
	snprintf(path, sizeof(path), "%s/%s", own, argv[0]);
	execv(path, argv);
	install_find_dir(own, INSTALL_LIBEXEC, argv[0], PKGLIBEXECDIR, libexec, sizeof(libexec));
	snprintf(path, sizeof(path), "%s/%s", libexec, argv[0]);
	execv(path, argv);
}
