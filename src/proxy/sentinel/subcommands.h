/* The command SENTINEL. It is no row of the command table, because only sentinel-port knows it. */
#ifndef BULKHEAD_PROXY_SENTINEL_SUBCOMMANDS_H
#define BULKHEAD_PROXY_SENTINEL_SUBCOMMANDS_H

#include "proxy.h"

/* Answers an authenticated client. */
void subcommands_run(struct client *c, uint32_t argc, const struct arg *argv);

#endif
