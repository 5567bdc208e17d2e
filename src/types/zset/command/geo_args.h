/* What the geo commands share: reading places and units. */
#ifndef BULKHEAD_TYPES_ZSET_COMMAND_GEO_ARGS_H
#define BULKHEAD_TYPES_ZSET_COMMAND_GEO_ARGS_H

#include "exec/exec-local.h"
#include "types/zset/command/geo_math.h"

/* Arguments i and i + 1 as longitude and latitude; answers the error. */
bool geo_read_point(struct exec *x, uint32_t i, struct geo_point *ret);
/* Argument i as a unit, in metres; answers the error. */
bool geo_read_unit(struct exec *x, uint32_t i, double *ret_metres);
/* A bulk string with four decimals. */
void geo_reply_distance(struct exec *x, double distance);

#endif
