/* The directories of an installation, which may have been moved from its configured prefix. */
#ifndef BULKHEAD_BASE_INSTALL_H
#define BULKHEAD_BASE_INSTALL_H

#include <stddef.h>

#define INSTALL_LIBEXEC "../libexec/bulkhead"
#define INSTALL_BIN "../bin"

/* Writes `own_dir`/`relative` to `dst` if that directory holds `program`, and otherwise
 * `configured`. `own_dir` is the directory of the calling program, in bin or sbin. */
void install_find_dir(const char *own_dir, const char *relative, const char *program,
		      const char *configured, char *dst, size_t size);

#endif
