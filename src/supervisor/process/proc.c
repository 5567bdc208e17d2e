/* What the kernel tells about a process. */
#include "process/proc.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/io.h"

#define STAT_FILE_MAX 4096

/* The name in front of the state may hold anything, a parenthesis too. */
char proc_state(pid_t pid)
{
	const char *end;
	struct buf file;
	char path[32], state = '?';

	snprintf(path, sizeof(path), "/proc/%d/stat", (int)pid);
	buf_init(&file);
	if (io_read_file(path, STAT_FILE_MAX, &file) == 0) {
		end = memrchr(file.data, ')', file.len);
		if (end && end + 2 < file.data + file.len)
			state = end[2];
	}
	buf_free(&file);
	return state;
}
