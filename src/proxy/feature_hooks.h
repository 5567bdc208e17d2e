/* The client hooks that main() installs. */
#ifndef BULKHEAD_PROXY_FEATURE_HOOKS_H
#define BULKHEAD_PROXY_FEATURE_HOOKS_H

#include "session/hooks.h"

extern const struct client_hooks feature_hooks;

#endif
