#ifndef BULKHEAD_MESH_TRANSPORT_CONNECTION_H
#define BULKHEAD_MESH_TRANSPORT_CONNECTION_H

#include "state/mesh.h"

struct mesh_stream *connection_create(struct mesh *m, const char *address);
/* Tells the peer and the operator why. The link stays until the step has handled all input. */
void connection_end(struct mesh *m, struct mesh_stream *s, enum peer_bye kind, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
void connection_tick(struct mesh *m, struct mesh_stream *s);
/* Ends the connection and returns false if the peer's clock is too far ahead. */
bool connection_check_clock(struct mesh *m, struct mesh_stream *s, uint64_t wall_ms);
void connection_refuse_duplicate(struct mesh *m, struct mesh_stream *s);
/* Records why the connection ended, and when to dial again. */
void connection_note_end(struct mesh *m, struct mesh_stream *s, enum peer_bye kind,
			 const char *cause);

#endif
