/* The secret that authenticates peers. It reaches the gossip process in a credentials bundle of
 * its own, so that no other role sees it and gossip gets no private key that it does not need. */
#ifndef BULKHEAD_JOBS_CLUSTER_CLUSTER_SECRET_H
#define BULKHEAD_JOBS_CLUSTER_CLUSTER_SECRET_H

#include "bulkhead/base/credentials.h"
#include "bulkhead/base/settings.h"

bool cluster_secret_is_used(const struct settings *s);

/* Returns a bundle, or -1 with the cause in `error`. A relative path is in `dir`. */
int cluster_secret_bundle(const struct settings *s, const char *dir,
			  char error[CREDENTIALS_ERROR_MAX]);

#endif
