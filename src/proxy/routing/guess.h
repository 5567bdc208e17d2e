/* Guesses the shard of a script that declares no keys. A wrong guess only costs a retry. Proxy
 * only; nothing blocks. `argv` is an EVAL, EVALSHA or FCALL. */
#ifndef BULKHEAD_PROXY_ROUTING_GUESS_H
#define BULKHEAD_PROXY_ROUTING_GUESS_H

#include <stdint.h>

#include "bulkhead/base/arg.h"

enum { GUESS_KEY_MAX = 128 };

/* Writes the key that the call will probably use to `ret`. Returns its length, or -1. */
int guess_key(uint32_t argc, const struct arg *argv, uint8_t ret[GUESS_KEY_MAX]);

/* The call has used `key`. */
void guess_learn(uint32_t argc, const struct arg *argv, const struct arg *key);

#endif
