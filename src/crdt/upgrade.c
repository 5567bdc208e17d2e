/* A shard's step to a newer version of the peer protocol. The version is stored with the data, so
 * a worker knows it before gossip has connected. */
#include "upgrade.h"

#include "bulkhead/store/replicated.h"
#include "merge/transact.h"
#include "replica-local.h"

static enum refusal record_version(struct replica *r, void *arg)
{
	(void)arg;
	mut_membership(r->sh, replicated_membership(r->sh) | MEMBERSHIP_VERSION_3,
		       r->config.node_id);
	return REFUSAL_NONE;
}

void upgrade_begin(struct replica *r)
{
	if (r->protocol >= PEER_VERSION_3 && !replicated_uses_version_3(r->sh))
		(void)replica_transact(r, record_version, NULL);
}
