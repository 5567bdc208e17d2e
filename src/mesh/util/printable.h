#ifndef BULKHEAD_MESH_UTIL_PRINTABLE_H
#define BULKHEAD_MESH_UTIL_PRINTABLE_H

#include "state/mesh.h"

/* Copies as much as fits, with '?' for each byte that is not printable ASCII. */
void printable_copy(char *to, size_t size, struct slice text);
void printable_copy_string(char *to, size_t size, const char *text);
/* Copies the host of "host:port" or "[host]:port". */
void printable_copy_host(char *to, size_t size, const char *address);

#endif
