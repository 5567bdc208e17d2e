#include "bulkhead/base/resident.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { STATM_BYTES = 128 };

static int statm_fd = -1;
static uint64_t page_bytes;

void resident_init(void)
{
	statm_fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
	page_bytes = (uint64_t)sysconf(_SC_PAGESIZE);
}

uint64_t resident_bytes(void)
{
	char text[STATM_BYTES];
	const ssize_t n = statm_fd < 0 ? -1 : pread(statm_fd, text, sizeof(text) - 1, 0);
	if (n <= 0)
		return 0;
	text[n] = 0;
	char *at = text + strcspn(text, " "); /* size resident shared ... */
	const uint64_t resident = strtoull(at, &at, 10), shared = strtoull(at, NULL, 10);
	return resident < shared ? 0 : (resident - shared) * page_bytes;
}
