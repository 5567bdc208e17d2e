/* What DUMP answers. */
#ifndef BULKHEAD_COMMAND_GENERIC_DUMP_H
#define BULKHEAD_COMMAND_GENERIC_DUMP_H

struct buf;
struct entry;

/* Appends the value as the payload of a RESTORE, which is a bulk string. */
void dump_write(struct buf *reply, const struct entry *e);

#endif
