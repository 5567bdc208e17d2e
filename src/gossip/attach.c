/* Control messages from the supervisor. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/peers.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/mesh/management.h"
#include "bulkhead/redis_cluster/topology.h"
#include "file.h"
#include "gossip.h"

_Static_assert((int)PEERS_MAX <= MEMBERSHIP_SEEDS_MAX &&
		       (int)PEER_TEXT_SIZE <= MEMBERSHIP_SEED_SIZE,
	       "the mesh takes every valid peer list");

_Static_assert((int)WRITERS_ANY == MESH_WRITERS_ANY && (int)WRITERS_PRIMARY == MESH_WRITERS_PRIMARY,
	       "the setting is passed as it is");

static void take_segment(struct gossip *g, const struct control_segment *segment, int fd)
{
	void *base = region_map(fd, 0, segment->bytes, segment->writable);
	if (base == NULL)
		fatal(EX_OSERR, "cannot map segment %u/%u: %m", segment->kind, segment->index);
	switch (segment->kind) {
	case SEGMENT_CRASHPAGE:
		g->crash = base;
		crashpage_own(g->crash, g->generation, NULL);
		break;
	case SEGMENT_CLOCK:
		g->clock = base;
		break;
	case SEGMENT_GOSSIPPAGE:
		g->page = base;
		break;
	case SEGMENT_SHARDPAGE:
		BH_ASSERT(segment->index == g->shards && g->shards < BH_SHARDS_MAX);
		g->shardpages[g->shards++] = base;
		break;
	case SEGMENT_PROXYPAGE:
		BH_ASSERT(segment->index == g->proxies && g->proxies < BH_PROXIES_MAX);
		g->proxypages[g->proxies++] = base;
		break;
	default:
		panic("segment of unknown kind %u", segment->kind);
	}
}

static struct mesh_preferences preferences_of(const struct settings *s)
{
	const bool is_default = s->replica_priority == MESH_PRIORITY_DEFAULT;
	return (struct mesh_preferences){ .priority =
						  is_default ? 0 : (uint32_t)s->replica_priority,
					  .is_barred = s->replica_priority == 0,
					  .is_hidden = !s->replica_announced };
}

/* The addresses are valid until the next call. */
static struct mesh_options options_of(const struct gossip *g)
{
	const struct settings *s = &g->settings;
	static struct peer_address peers[PEERS_MAX];
	char reason[SETTINGS_REASON_MAX];
	int count = peers_parse(s->peers, peers, reason);
	if (count < 0)
		fatal(EX_CONFIG, "peers: %s", reason);
	struct mesh_options options = {
		.peer_count = (unsigned)count,
		.address = membership_own_address(g),
		.sends_only_durable = cluster_mode(s).holds_replies,
		.merge_data = s->cluster_merge_data,
		.serves_while_syncing = s->serve_while_syncing,
		.repairs_shards = s->recover == RECOVERY_PEERS,
		.evicts_by_access = settings_evict_by_access(s),
		.writers = (enum mesh_writers)cluster_mode(s).wanted_writers,
		.failover_quorum = (unsigned)s->failover_quorum,
		.down_after_ms = (uint64_t)s->down_after_ms,
		.preferences = preferences_of(s),
		.consistency_wait_ms = (uint64_t)s->consistency_wait * 1000,
		.audit_interval_ms = (uint64_t)s->cluster_audit_interval * 1000,
		.factor_max = cluster_mode(s).factor_max,
		.hot_rate = (uint64_t)s->hot_partition_rate,
		.node_memory = s->node_memory,
		.endpoint = topology_own_endpoint(s),
	};
	for (int i = 0; i < count; i++)
		options.peers[i] = peers[i].text;
	return options;
}

void attach_configure_mesh(struct gossip *g)
{
	const struct mesh_options options = options_of(g);
	spill_set_node_memory(options.node_memory);
	if (g->mesh != NULL)
		mesh_configure(g->mesh, &options);
}

static void apply_settings(void *arg, const char *users, size_t len)
{
	(void)users;
	(void)len;
	attach_configure_mesh(arg);
}

/* Returns true if the previous call had the same bundle. Bundles never change. */
static bool is_repeated(int bundle)
{
	static ino_t last;
	const ino_t previous = last;
	struct stat st;
	last = fstat(bundle, &st) == 0 ? st.st_ino : 0;
	return last != 0 && last == previous;
}

/* Deriving the key from the cluster secret is slow on purpose, so a standby does it only once. */
static void take_credentials(struct gossip *g, int bundle)
{
	char error[TLS_ERROR_MAX];
	if (g->mesh == NULL && is_repeated(bundle))
		return;
	struct tls_context *next = tls_context_from_bundle(bundle, TLS_MODE_PEER, error);
	if (next == NULL && g->tls == NULL)
		fatal(EX_CONFIG, "TLS: %s", error);
	if (next == NULL) {
		log_error("TLS: %s; the previous credentials stay in use", error);
		return;
	}
	tls_context_destroy(g->tls);
	g->tls = next;
	log_debug("loaded the peer credentials");
}

static void log_line(void *context, bool is_warning, const char *line)
{
	(void)context;
	log_at(is_warning ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "%s", line);
}

static void create_mesh(struct gossip *g)
{
	const struct cluster_mode mode = cluster_mode(&g->settings);
	const struct mesh_options options = options_of(g);
	struct mesh_config config = {
		.node_id = (unsigned)g->settings.node_id,
		.cluster_name = g->settings.cluster_name,
		.membership = &g->membership,
		.shards = g->shards,
		.factor = mode.factor,
		.has_routes = mode.has_cluster_protocol,
		.is_causal = mode.merges_causally,
		.is_strong = mode.has_consensus,
		.may_adopt_rule = g->may_adopt_rule,
		.prefers_primary = mode.prefers_primary,
		.has_auto_writers = mode.has_auto_writers,
		.writable = host_writable(g),
		.log = log_line,
	};
	BH_ASSERT(g->crash && g->clock && g->page && g->tls);
	config.commit = published_commit(g);
	config.offset = g->page->status[g->page->status_version & 1].mesh.offset;
	config.escrow_key_bound = &g->clock->escrow.key_bound;
	memcpy(config.pages, g->shardpages, sizeof(config.pages));
	while (config.instance == 0)
		rand_bytes(&config.instance, sizeof(config.instance));
	gossip_read_clocks(g);
	config.catch_up =
		gossippage_catch_up(g->page, g->clock, &g->settings, g->now.mono_us / 1000);
	g->mesh = mesh_create(&config, &options, g->now);
	mesh_open_definitions(g->mesh, g->settings.replicate_users);
	file_attach(g->mesh);
	host_start(g);
}

static void take_port(struct gossip *g, uint32_t shard, int fd)
{
	BH_ASSERT(g->mesh != NULL && shard < g->shards);
	list_each_safe (it, &g->connections) {
		struct connection *old = list_container(it, struct connection, link);
		if (old->state == CONNECTION_WORKER && old->shard == shard)
			connection_close(g, old, NULL);
	}
	struct connection *c = connection_add(g, CONNECTION_WORKER, fd, "");
	c->shard = shard;
	c->stream = mesh_attach_worker(g->mesh, shard);
}

static void take_order(struct gossip *g, const struct control_message *msg)
{
	switch (msg->head.type) {
	case CONTROL_MEMBERS:
		membership_take(g, msg);
		break;
	case CONTROL_MEMBERS_SAVED:
		membership_on_saved(g, msg);
		break;
	case CONTROL_COLOCATE:
		g->may_adopt_rule = true;
		break;
	case CONTROL_CLUSTER:
		membership_run_command(g, msg);
		break;
	case CONTROL_DEFINITIONS:
	case CONTROL_USERS_SENT:
	case CONTROL_PEER_ADMIN:
		management_take(g, msg);
		break;
	case CONTROL_UNSENT:
		unsent_on_answer(g, msg);
		break;
	case CONTROL_RESHARD:
		host_detach(g, msg);
		break;
	case CONTROL_CULPRITS:
	case CONTROL_CULPRITS_TAKEN:
		crash_on_control(g, msg);
		break;
	case CONTROL_STDERR:
		logfile_adopt(msg->fd);
		break;
	case CONTROL_STOP:
		g->is_stopping = true;
		break;
	default:
		log_warn("unexpected control message %u", msg->head.type);
		break;
	}
}

/* Returns true if it keeps the message's descriptor. */
static bool dispatch(struct gossip *g, const struct control_message *msg)
{
	const void *payload = msg->payload;
	const struct control_bell *bell = payload;
	switch (msg->head.type) {
	case CONTROL_CONFIG:
		control_take_config(PROCFD_CONTROL, g->generation, msg, &g->settings,
				    apply_settings, g);
		return false;
	case CONTROL_CREDENTIALS:
		take_credentials(g, msg->fd);
		return false;
	case CONTROL_SEGMENT:
		take_segment(g, payload, msg->fd);
		return false;
	case CONTROL_BELL:
		BH_ASSERT(bell->index < BH_PROXIES_MAX);
		if (bell->role == ROLE_GOSSIP)
			g->bell = msg->fd;
		else
			g->proxy_bells[bell->index] = msg->fd;
		return true;
	case CONTROL_LISTENER:
		BH_ASSERT(g->listener_count < SETTINGS_ADDRS_MAX);
		g->listeners[g->listener_count++] = msg->fd;
		return true;
	case CONTROL_GO:
		create_mesh(g);
		return false;
	case CONTROL_CHANNEL:
		take_port(g, *(const uint32_t *)payload, msg->fd);
		return true;
	case CONTROL_DIALER:
		dial_attach(g, msg->fd);
		return true;
	case CONTROL_ROLLBACK_FILE:
		file_open(msg->fd);
		return true;
	case CONTROL_SPILL_FILE:
		(void)spill_open(msg->fd, 0, 0);
		return true;
	default:
		take_order(g, msg);
		return false;
	}
}

void attach_read_control(struct gossip *g)
{
	static struct control_message msg;
	int rc = control_recv(PROCFD_CONTROL, &msg);
	if (rc == -EAGAIN)
		return;
	if (rc == 0) {
		log_info("the supervisor has exited; stopping");
		gossip_exit(g);
	}
	if (rc < 0)
		panic("control socket: %s", strerror(-rc));
	if (!dispatch(g, &msg) && msg.fd >= 0)
		close(msg.fd);
}
