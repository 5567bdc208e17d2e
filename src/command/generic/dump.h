/* What DUMP answers. */
#ifndef BULKHEAD_COMMAND_GENERIC_DUMP_H
#define BULKHEAD_COMMAND_GENERIC_DUMP_H

#include <stdbool.h>

struct buf;
struct entry;
struct exec;

/* Is there memory for the value's payload? If not, the whole reply is now that error. */
bool dump_may_reply(struct exec *x, const struct entry *e);
/* Appends the value as the payload of a RESTORE, which is a bulk string. */
void dump_write(struct buf *reply, const struct entry *e);

#endif
