/* The callbacks through which lower layers reach the features. */
#ifndef BULKHEAD_PROXY_FEATURE_HOOKS_H
#define BULKHEAD_PROXY_FEATURE_HOOKS_H

/* Must be called before the first client or control message. */
void feature_hooks_install(void);

#endif
