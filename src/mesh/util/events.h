#ifndef BULKHEAD_MESH_UTIL_EVENTS_H
#define BULKHEAD_MESH_UTIL_EVENTS_H

#include "state/mesh.h"

void events_log(struct mesh *m, bool is_warning, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
void events_set_error(struct mesh *m, struct last_error *error, const struct mesh_stream *s,
		      const char *cause);
/* After a recovery: earlier warnings are logged again if they recur. */
void events_forget_warnings(struct mesh *m);

#endif
