#ifndef BULKHEAD_MESH_COMMANDS_H
#define BULKHEAD_MESH_COMMANDS_H

#include "state/mesh.h"

/* Appends a line to the output and returns MESH_FAILED. */
enum mesh_result command_fail(const struct mesh_command *c, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));

#endif
