/* TLS certificates and keys: reading them, having them validated, and sending them to roles. */
#ifndef BULKHEAD_CONFIG_CERTIFICATES_H
#define BULKHEAD_CONFIG_CERTIFICATES_H

#include "bulkhead/base/credentials.h"

#include "supervisor.h"

/* Loads the files of sup->node.settings, if TLS is in use. Relative paths are in `dir`. Once, at start;
 * fatal(EX_CONFIG) if they are unusable. */
void certificates_open(struct supervisor *sup, const char *dir);

/* Returns the bundle for gossip, which may be that of the cluster secret. */
int certificates_peer_bundle(const struct settings *s);

/* Sends CONTROL_CREDENTIALS if the role uses certificates or the cluster secret. Before GO. */
void certificates_send(struct slot *slot);

/* A reload has two steps, so that it succeeds or fails with the rest of a settings change.
 * Staging reads and validates the files of `next` in the background, and calls `done` once, with
 * NULL or the cause of the failure. Commit and discard do nothing if nothing is staged. */
void certificates_stage(struct supervisor *sup, const struct settings *next,
			void (*done)(struct supervisor *sup, const char *error));
void certificates_commit(struct supervisor *sup);
void certificates_discard(void);

/* Each returns true if what is staged differs from what is in use. */
bool certificates_would_change(void);
bool certificates_secret_would_change(void);

#endif
