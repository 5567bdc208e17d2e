#include <stdarg.h>
#include <sysexits.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/crdt/replica.h"
#include "bulkhead/crdt/round.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"
#include "maelstrom.h"

#define ARENA_BYTES (4ull << 30) /* of address space */
enum {
	WORDS_MAX = 8,
	BACKLOG_BYTES = 16 << 20,
	MAINTAIN_US = 250 * 1000,
	LAZYFREE_US = 1000,
	AUDIT_INTERVAL_MS = 2000,
};

static struct {
	struct shard shard;
	struct round_host host;
	struct replica *replica;
	struct mesh *mesh;
	struct mesh_stream *channel;
	struct buf reply;
	uint64_t maintain_us;
} node;

static void *map_segment(const char *name, uint64_t address, uint64_t bytes)
{
	int fd = region_create(name, bytes);
	void *memory = fd >= 0 ? region_map(fd, address, bytes, true) : NULL;
	if (memory == NULL)
		fatal(EX_OSERR, "cannot create the %s: %m", name);
	return memory;
}

static void open_shard(struct shard *sh)
{
	*sh = (struct shard){ .limits = ENCODING_LIMITS_DEFAULT, .now_ms = clock_real_ms() };
	rand_bytes(sh->rng_state, sizeof(sh->rng_state));
	sh->page = map_segment("shardpage", BH_SHARDPAGE_BASE, SHARDPAGE_BYTES);
	tx_readers_stop(sh);
	arena_format(sh, map_segment("arena", BH_ARENA_BASE, ARENA_BYTES), ARENA_BYTES);
	keyspace_format(sh);
	tx_check_reset(sh);
	tx_readers_resume(sh);
}

static void log_line(void *context, bool is_warning, const char *line)
{
	(void)context;
	log_at(is_warning ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "%s", line);
}

/* One shard has no cross-shard transactions. */
static uint64_t no_bound(void *context)
{
	(void)context;
	return 0;
}

struct mesh *node_open(const char *const *names, unsigned count, unsigned self, bool is_strong)
{
	const struct replica_config replica = { .node_id = self + 1,
						.shards = 1,
						.backlog_bytes = BACKLOG_BYTES,
						.host = &node.host,
						.has_gate = is_strong,
						.is_strong = is_strong };
	open_shard(&node.shard);
	node.shard.fence.has_primary = is_strong;
	node.host = (struct round_host){ .pages = { node.shard.page }, .bound = no_bound };
	node.replica = replica_create(&node.shard, &replica);
	for (bool has_more = true; has_more;) {
		enum refusal refusal = replica_convert(node.replica, &has_more);
		BH_ASSERT(refusal == REFUSAL_NONE); /* the shard is empty */
	}

	struct mesh_config config = { .node_id = replica.node_id,
				      .cluster_name = "maelstrom",
				      .shards = 1,
				      .is_strong = is_strong,
				      .prefers_primary = is_strong,
				      .pages = { node.shard.page },
				      .log = log_line };
	struct mesh_options options = { .audit_interval_ms = AUDIT_INTERVAL_MS };
	rand_bytes(&config.instance, sizeof(config.instance));
	config.instance |= 1;
	for (unsigned i = 0; i < count; i++) {
		if (i != self)
			options.peers[options.peer_count++] = names[i];
	}
	node.mesh = mesh_create(&config, &options,
				(struct mesh_time){ clock_mono_ns() / 1000, node.shard.now_ms });
	node.channel = mesh_attach_worker(node.mesh, 0);
	return node.mesh;
}

static void execute(void *arg)
{
	struct exec *x = arg;
	command_handler(x->cmd->id)(x);
	if (!x->is_aborted)
		tx_commit(x->sh);
}

struct slice node_run(const char *name, ...)
{
	struct arg argv[WORDS_MAX];
	struct exec x = {
		.sh = &node.shard, .argv = argv, .resp = 2, .shards = 1, .reply = &node.reply
	};
	bool is_unknown;
	va_list words;
	va_start(words, name);
	for (const char *word = name; word != NULL; word = va_arg(words, const char *)) {
		BH_ASSERT(x.argc < WORDS_MAX);
		argv[x.argc++] =
			(struct arg){ .ptr = (const void *)word, .len = (uint32_t)strlen(word) };
	}
	va_end(words);
	x.cmd = command_find(x.argc, argv, &is_unknown);
	buf_clear(&node.reply);
	node.shard.now_ms = clock_real_ms();
	tx_begin(&node.shard);
	enum tx_shortage shortage = tx_try(&node.shard, execute, &x);
	if (shortage != TX_SHORT_OF_NOTHING)
		exec_abort_short(&x, shortage);
	if (x.is_aborted)
		tx_rollback(&node.shard);
	return slice_of_buf(&node.reply);
}

/* Returns true if the replica has answered. */
static bool serve_channel(void)
{
	struct buf answers = { 0 };
	const struct slice requests = mesh_output(node.channel);
	for (struct wire in = wire_of(requests); in.left > 0;) {
		bool is_valid =
			replica_serve(node.replica, wire_section(&in), REFUSAL_NONE, &answers);
		BH_ASSERT(is_valid);
		uint64_t key;
		if (round_check(node.replica, &key) == ROUND_DECIDED)
			round_apply(node.replica, &answers, NULL);
	}
	mesh_sent(node.channel, requests.len);
	replica_flush(node.replica, &answers);
	mesh_receive(node.channel, slice_of_buf(&answers));
	bool has_answered = answers.len > 0;
	buf_free(&answers);
	return has_answered;
}

uint64_t node_step(uint64_t now_us)
{
	node.shard.now_ms = clock_real_ms();
	if (now_us >= node.maintain_us) {
		node.maintain_us = now_us + MAINTAIN_US;
		(void)replica_maintain(node.replica);
		(void)lazyfree_step(&node.shard, LAZYFREE_US);
	}
	uint64_t due_us = mesh_step(node.mesh, (struct mesh_time){ now_us, node.shard.now_ms });
	return serve_channel() ? now_us : due_us;
}

bool node_leads(uint64_t now_us)
{
	return node.shard.page->leads != 0 && mesh_commit(node.mesh)->leadership != 0 &&
	       now_us < mesh_lease_us(node.mesh);
}

struct node_point node_point(void)
{
	return (struct node_point){ mesh_commit(node.mesh)->leadership,
				    node.shard.page->replica.end };
}

enum commit_state node_commit_state(struct node_point point, uint64_t now_us)
{
	const struct mesh_commit *commit = mesh_commit(node.mesh);
	if (commit->leadership != point.leadership)
		return COMMIT_UNKNOWN;
	bool is_committed = commit->position[0] >= point.position || FAULT_BREAKS("strong.commit");
	return is_committed && now_us < mesh_lease_us(node.mesh) ? COMMIT_DONE : COMMIT_PENDING;
}
