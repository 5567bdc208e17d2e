/* The interface of src/mesh/util, with a section for each file. */
#ifndef BULKHEAD_MESH_UTIL_UTIL_H
#define BULKHEAD_MESH_UTIL_UTIL_H

#include "state/mesh.h"

/* ---- events.c ---- */

void events_log(struct mesh *m, bool is_warning, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
void events_set_error(struct mesh *m, struct last_error *error, const struct mesh_stream *s,
		      const char *cause);
/* After a recovery: earlier warnings are logged again if they recur. */
void events_forget_warnings(struct mesh *m);

/* ---- printable.c ---- */

/* Copies as much as fits, with '?' for each byte that is not printable ASCII. */
void printable_copy(char *to, size_t size, struct slice text);
void printable_copy_string(char *to, size_t size, const char *text);
/* Copies the host of "host:port" or "[host]:port". */
void printable_copy_host(char *to, size_t size, const char *address);

#endif
