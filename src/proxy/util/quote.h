/* Bytes as a quoted word that a person can read and a program can read back. */
#ifndef BULKHEAD_PROXY_UTIL_QUOTE_H
#define BULKHEAD_PROXY_UTIL_QUOTE_H

#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/table.h"

/* Appends the `n` bytes at `p` in double quotes, as MONITOR shows them: backslash and quote
 * escaped, \n \r \t \a \b by name, everything that is not printable ASCII as \xhh. */
void quote_append(struct buf *out, const void *p, size_t n);

enum { MONITOR_LINE_BYTES = 16 << 20 }; /* what does not fit a line is left out of it */

/* The line about one command: "+seconds.micros [db address] \"cmd\" \"arg\" …\r\n". */
void monitor_line(struct buf *out, uint64_t now_us, unsigned db, const char *peer, uint32_t argc,
		  const struct arg *argv);

#endif
