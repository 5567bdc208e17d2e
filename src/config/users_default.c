/*
 * A member that has run before keeps its choice, which is whether bulkhead.users exists. A new one
 * cannot know whether its cluster is new too, so it starts with replicated users and then reads the
 * profiles of the other members:
 *
 *   one replicates its users, and not just tentatively    so does this node
 *   otherwise, one does not replicate them                this node restarts without the file
 *   all are tentative, and have formed a cluster          the cluster is new, and replicates them
 *
 * Invariant: the file is given up only while it has nothing but the configured users.
 */
#include "config-local.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/mesh/page.h"

static bool is_tentative;

void users_default_open(struct node *node)
{
	struct settings *s = &node->settings;

	if (!s->is_auto[SETTING_ID_replicate_users] || !cluster_mode(s).is_member)
		return;
	s->replicate_users = member_file_is_new() || users_file_exists();
	node->given_settings.replicate_users = s->replicate_users;
	is_tentative =
		s->replicate_users && (member_file_is_new() || !member_file_has_cluster_id());
}

bool users_default_needs_restart(const struct node *node)
{
	static struct gossip_status status;
	const struct mesh_status *mesh = &status.mesh;
	unsigned tentative = 0, opposed = 0, flags;

	is_tentative = is_tentative && users_are_equal(&node->users, &node->given_users);
	if (!is_tentative || !gossippage_status(node->gossip_page, clock_mono_ms(), &status))
		return false;
	for (unsigned i = 0; i < mesh->peer_count; i++) {
		const uint32_t node_id = mesh->peer[i].node_id;

		if (!mesh->peer[i].is_member || !profile_flags(node_id, &flags))
			continue;
		if (flags & PROFILE_USERS_TENTATIVE)
			tentative++;
		else if (profile_has_setting(node_id, SETTING_ID_replicate_users, "no"))
			opposed++;
		else
			is_tentative = false;
	}
	if (mesh->cluster_id[0] && tentative > 0 && tentative + 1 == mesh->members)
		is_tentative = false;
	return is_tentative && opposed > 0;
}

bool users_default_is_tentative(void)
{
	return is_tentative;
}
