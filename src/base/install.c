#include "bulkhead/base/install.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

void install_find_dir(const char *own_dir, const char *relative, const char *program,
		      const char *configured, char *dst, size_t size)
{
	char path[PATH_MAX];
	int n = snprintf(path, sizeof(path), "%s/%s/%s", own_dir, relative, program);

	if (n > 0 && (size_t)n < sizeof(path) && (size_t)n < size && access(path, X_OK) == 0)
		snprintf(dst, size, "%s/%s", own_dir, relative);
	else
		snprintf(dst, size, "%s", configured);
}
