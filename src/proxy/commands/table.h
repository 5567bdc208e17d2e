/* The handlers of the commands that the proxy executes itself. */
#ifndef BULKHEAD_PROXY_COMMANDS_TABLE_H
#define BULKHEAD_PROXY_COMMANDS_TABLE_H

#include "proxy.h"

typedef void (*proxy_command_fn)(struct client *c, uint32_t argc, const struct arg *argv);
/* Handler of a row with where = RUN_PROXY, else NULL. */
proxy_command_fn proxy_handler(uint16_t id);

#endif
