/* Bytes as a quoted word that a person can read and a program can read back. */
#ifndef BULKHEAD_PROXY_UTIL_QUOTE_H
#define BULKHEAD_PROXY_UTIL_QUOTE_H

#include <stddef.h>

#include "bulkhead/base/buf.h"

/* Appends the `n` bytes at `p` in double quotes, as MONITOR shows them: backslash and quote
 * escaped, \n \r \t \a \b by name, everything that is not printable ASCII as \xhh. */
void quote_append(struct buf *out, const void *p, size_t n);

#endif
