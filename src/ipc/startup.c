#include "bulkhead/ipc/startup.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/region.h"

unsigned startup_parse_number(const char *text, const char *what, unsigned long max)
{
	char *end;
	errno = 0;
	unsigned long v = strtoul(text, &end, 10);
	if (errno || *end || end == text || v > max)
		fatal(EX_USAGE, "bad %s '%s': this program is started by bulkheadd", what, text);
	return (unsigned)v;
}

void *startup_map(const struct control_message *msg, const struct control_segment *seg,
		  uint64_t address, bool writable)
{
	void *p = region_map(msg->fd, address, seg->bytes, writable);
	if (!p)
		fatal(EX_OSERR, "cannot map segment %u/%u of %llu bytes: %s", seg->kind, seg->index,
		      (unsigned long long)seg->bytes, strerror(errno));
	return p;
}
