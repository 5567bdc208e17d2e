/* The event loops of a node's gossip process and workers. */
#include "bulkhead/base/mem.h"
#include "bulkhead/mesh/unsent.h"
#include "bulkhead/store/gate.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/upkeep.h"
#include "causal.h"
#include "file.h"
#include "invariants.h"
#include "moves.h"
#include "primary.h"
#include "strong.h"

#define WALL_START_MS 1800000000000ull
enum { MAINTAIN_MS = 500, COPY_KEEP_MS = 8000 };

uint64_t node_wall_ms(const struct node *n)
{
	int64_t ms = (int64_t)(sim.now_us / MS);
	bool is_wrong = sim.now_us < n->clock_wrong_until_us;
	if (is_wrong && n->frozen_ms != 0)
		return n->frozen_ms;
	return WALL_START_MS + ms + n->skew_ms + ms * n->drift_ppm / 1000000 +
	       (is_wrong ? n->jump_ms : 0);
}

static uint64_t mono_ms(void)
{
	return sim.now_us / MS;
}

uint64_t node_mono_us(const struct node *n)
{
	return sim.now_us * (uint64_t)(1000000 + n->rate_ppm) / 1000000 + n->phase_us;
}

/* Returns when the node's monotonic clock shows that time. */
static uint64_t sim_time_us(const struct node *n, uint64_t mono_us)
{
	const uint64_t rate = (uint64_t)(1000000 + n->rate_ppm);
	return ((mono_us - n->phase_us) * 1000000 + rate - 1) / rate;
}

static struct mesh_time node_time(const struct node *n)
{
	return (struct mesh_time){ node_mono_us(n), node_wall_ms(n) };
}

struct worker *node_worker(struct node *n, unsigned partition)
{
	return &n->worker[partition_shard(partition, n->shards)];
}

bool worker_is_running(const struct worker *w)
{
	return w->replica != NULL && sim.now_us >= w->resume_us;
}

struct harness *worker_enter(struct worker *w)
{
	shard_set_clock(&w->h.sh, node_wall_ms(w->node));
	w->h.now_ms = w->h.sh.now_ms;
	w->h.db = TRACKED_DB;
	if (!sim.is_strong) {
		primary_move_fence(w);
	} else {
		struct write_fence *fence = &w->h.sh.fence;
		fence->has_primary = true;
		fence->is_in_use = w->h.sh.page->leads == 0 && w->replica != NULL;
		memset(fence->partitions, fence->is_in_use ? 0xff : 0, sizeof(fence->partitions));
		w->h.sh.removes_expired = !fence->is_in_use;
	}
	return &w->h;
}

void worker_leave(struct worker *w)
{
	struct log_words *log = &w->h.sh.page->log;
	replica_flush(w->replica, &w->answers);
	log->written = log->end;
	if (log->stable < log->end && w->node->fsync_us == NEVER)
		w->node->fsync_us = sim.now_us + (w->node->fsyncs_always ? 4 * MS : SECOND);
}

static void close_channel(struct worker *w)
{
	if (w->stream != NULL && w->node->mesh != NULL)
		mesh_close(w->node->mesh, w->stream, NULL);
	w->stream = NULL;
	pipe_clear(&w->requests);
	buf_free(&w->input);
	buf_free(&w->answers);
}

void worker_kill(struct worker *w, uint64_t for_us)
{
	close_channel(w);
	replica_destroy(w->replica);
	w->replica = NULL;
	w->stable_ms = 0;
	w->resume_us = sim.now_us + for_us;
}

static void start_worker(struct worker *w)
{
	const struct node *n = w->node;
	const struct replica_config config = { .node_id = n->id,
					       .shards = n->shards,
					       .backlog_bytes = n->backlog_bytes,
					       .host = causal_host(w->node),
					       .mono_ms = mono_ms,
					       .is_strong = sim.is_strong,
					       .has_gate = sim.is_causal,
					       .has_lost_writes = w->has_lost_writes,
					       .piece_bytes = sim.piece_bytes,
					       .may_grow_backlog = sim.may_grow_backlog,
					       .copy_keep_ms = COPY_KEEP_MS,
					       .expire_hold_ms = sim.expire_hold_ms };
	w->h.sh.page->is_recovering = false;
	w->replica = replica_create(&worker_enter(w)->sh, &config);
	w->has_lost_writes = false;
	for (bool has_more = true; has_more;)
		BH_ASSERT(replica_convert(w->replica, &has_more) == REFUSAL_NONE);
	worker_leave(w);
}

static void serve_and_measure(struct worker *w, struct slice message, enum refusal pressure)
{
	mem_trim();
	const uint64_t before = mem_used();
	BH_ASSERT(replica_serve(w->replica, message, pressure, &w->answers));
	if (mem_peak() > before + sim.rebase_heap_bytes)
		sim.rebase_heap_bytes = mem_peak() - before;
}

static void serve(struct worker *w)
{
	pipe_read(&w->requests, &w->input);
	struct wire in = wire_of(slice_of_buf(&w->input));
	uint64_t left = in.left;
	const bool was_merging = gate_has(worker_enter(w)->sh.page, GATE_MERGING);
	for (struct slice message = wire_section(&in); !in.is_bad; message = wire_section(&in)) {
		check_request(w, message);
		causal_note_request(w, message);
		const enum refusal pressure = worker_begin_request(w, message.len);
		sim.states_merged +=
			message.ptr[0] == WORKER_STATE_PUT || message.ptr[0] == WORKER_LOAD_DROP;
		sim.pieces +=
			message.ptr[0] == WORKER_COPY_PUT || message.ptr[0] == WORKER_LOAD_PIECE;
		w->is_loading = message.ptr[0] == WORKER_LOAD_DROP ||
				message.ptr[0] == WORKER_LOAD_PIECE ||
				message.ptr[0] == WORKER_DELTAS;
		sim.comparisons += message.ptr[0] == WORKER_DIFF_BEGIN;
		sim.answers += message.ptr[0] == WORKER_DIFF_STEP;
		sim.spool_steps += message.ptr[0] == WORKER_SPOOL;
		sim.rebase_steps += message.ptr[0] == WORKER_COPY_STEP;
		sim.refusals += message.ptr[0] == WORKER_DELTAS && pressure != REFUSAL_NONE;
		if (sim.measures_rebase && message.ptr[0] == WORKER_COPY_STEP)
			serve_and_measure(w, message, pressure);
		else if (sim.factor != 0)
			moves_serve(w, message, pressure);
		else
			BH_ASSERT(replica_serve(w->replica, message, pressure, &w->answers));
		worker_end_request(w);
		w->is_loading = false;
		left = in.left;
	}
	buf_consume(&w->input, w->input.len - left);
	if (was_merging && !gate_has(w->h.sh.page, GATE_MERGING)) /* as by log_hurry() */
		lower(&w->node->fsync_us, sim.now_us + 4 * MS);
	worker_leave(w);
}

static void run_worker(struct worker *w)
{
	if (sim.now_us < w->resume_us)
		return;
	if (w->replica == NULL)
		start_worker(w);
	if (w->requests.bytes.len > 0 && w->requests.next_us <= sim.now_us)
		serve(w);
	causal_turn(w);
	if (sim.now_us >= w->maintain_us) {
		struct shard *sh = &worker_enter(w)->sh;
		if (sim.now_us < w->short_until_us)
			(void)replica_note_shortage(w->replica);
		w->maintain_us =
			sim.now_us + (replica_maintain(w->replica) ? 50 : MAINTAIN_MS) * MS;
		if (!gate_has(sh->page, GATE_MERGING))
			(void)expire_cycle(sh, 1, NO_BUDGET_US);
		(void)lazyfree_step(sh, NO_BUDGET_US);
		worker_leave(w);
	}
}

static struct mesh_options options_of(const struct node *n)
{
	struct mesh_options options = { .sends_only_durable = n->fsyncs_always,
					.consistency_wait_ms = sim.consistency_wait_ms,
					.serves_while_syncing = n->serves_while_syncing,
					.merge_data = n->merge_data,
					.factor_max = moves.factor_max,
					.hot_rate = HOT_RATE };
	options.address = node_address(n->index);
	options.node_memory = n->memory_bytes;
	options.audit_interval_ms = sim.audit_interval_ms;
	options.writers = primaries.writers[n->index];
	options.failover_quorum = primaries.quorum;
	options.down_after_ms = primaries.down_after_ms[n->index];
	options.preferences = primaries.preferences[n->index];
	for (unsigned i = 0; i < LISTED_MAX; i++) {
		if (n->listed >> i & 1)
			options.peers[options.peer_count++] = node_address(i);
	}
	if (n->lists_all_by_name)
		options.peers[options.peer_count++] = "*";
	return options;
}

void node_configure(struct node *n)
{
	struct mesh_options options = options_of(n);
	if (n->mesh != NULL)
		mesh_configure(n->mesh, &options);
}

static void log_line(void *context, bool is_warning, const char *line)
{
	struct node *n = context;
	sim_trace("node %u: %s", n->id, line);
	if (is_warning)
		buf_printf(&n->log, "%s\n", line);
	causal_note_warning(line);
	check_warning(n, line);
	sim_require(strstr(line, refusal_text(REFUSAL_MALFORMED)) == NULL, "%s", line);
	sim_require(sim.has_diverged || strncmp(line, "audit", 5) != 0, "false alarm: %s", line);
}

static void start_gossip(struct node *n)
{
	struct mesh_config config = { .node_id = n->id,
				      .cluster_name = n->cluster_name,
				      .instance = rng_u64(&sim.rng) | 1,
				      .shards = n->shards,
				      .factor = sim.factor,
				      .escrow_key_bound = &n->escrow_key_bound,
				      .is_causal = sim.is_causal && !sim.is_strong,
				      .is_strong = sim.is_strong,
				      .protocol_max = n->protocol_max,
				      .catch_up = n->catch_up,
				      .pending_bytes = sim.pending_bytes,
				      .log = log_line,
				      .log_context = n };
	struct mesh_options options = options_of(n);
	for (unsigned i = 0; i < n->shards; i++)
		config.pages[i] = n->worker[i].h.sh.page;
	config.membership = membership_load(n);
	if (sim.is_strong)
		config.commit = *strong_commit(n);
	config.has_routes |= primaries.is_cluster;
	config.prefers_primary = options.writers == MESH_WRITERS_PRIMARY;
	config.writable = primaries.fence[n->index].writable;
	primaries.fence[n->index].version = 0;
	n->mesh = mesh_create(&config, &options, node_time(n));
	file_attach(n);
	n->step_us = sim.now_us;
}

void node_kill_gossip(struct node *n, uint64_t for_us)
{
	if (n->mesh != NULL)
		mesh_destroy(n->mesh);
	n->mesh = NULL;
	check_forget_watermarks(n);
	while (n->sockets > 0)
		socket_close(n->socket[0], NULL);
	EACH_WORKER (w, n)
		close_channel(w);
	n->resume_us = sim.now_us + for_us;
}

static bool receive_answers(struct worker *w)
{
	if (w->stream == NULL && w->replica != NULL) {
		w->stream = mesh_attach_worker(w->node->mesh, w->h.sh.index);
		replica_connect(w->replica);
	} else if (w->answers.len > 0) {
		mesh_receive(w->stream, slice_of_buf(&w->answers));
	} else {
		return false;
	}
	buf_clear(&w->answers);
	return true;
}

static void send_requests(struct worker *w)
{
	if (w->stream == NULL)
		return;
	BH_ASSERT(!mesh_is_finished(w->stream));
	struct slice out = mesh_output(w->stream);
	uint64_t delay_us = sim.now_us < w->slow_until_us ? 20 * MS : 0;
	if (out.len > 0)
		mesh_sent(w->stream, pipe_write_at(&w->requests, out, delay_us, w->bytes_per_s));
}

static bool save_unsent(struct node *n)
{
	struct slice request;
	const uint64_t number = mesh_unsent_request(n->mesh, &request);
	if (number == 0 || n->cannot_save)
		return false;
	check_note_saved(n, request);
	mesh_unsent_saved(n->mesh, number);
	return true;
}

static void run_gossip(struct node *n)
{
	if (n->mesh == NULL)
		start_gossip(n);
	bool has_event = network_receive(n);
	has_event |= file_finish_job(n);
	has_event |= save_unsent(n);
	EACH_WORKER (w, n)
		has_event |= receive_answers(w);
	if (has_event || sim.now_us >= n->step_us) {
		if (sim.now_us < n->loading_until_us)
			mesh_note_loading(n->mesh);
		primary_before_step(n);
		n->step_us = sim_time_us(n, mesh_step(n->mesh, node_time(n)));
		n->steps++;
		sim_check_invariants(n);
		n->catch_up = mesh_catch_up(n->mesh);
		n->awaits_peer = n->awaits_peer &&
				 (n->catch_up != MESH_CAUGHT_UP || node_status(n)->members == 1);
		check_catch_up(n);
		check_acks(n);
		moves_step(n);
		primary_after_step(n);
		if (sim.is_strong)
			strong_after_step(n);
	}
	membership_step(n);
	file_start_job(n);
	network_send(n);
	EACH_WORKER (w, n)
		send_requests(w);
	lower(&n->due_us, n->step_us);
}

void node_run(struct node *n)
{
	n->due_us = NEVER;
	EACH_WORKER (w, n)
		run_worker(w);
	if (n->cross.shards != 0 && sim.now_us >= n->cross.due_us)
		workload_end_cross_shard(n);
	if (sim.now_us >= n->fsync_us)
		disk_fsync(n);
	if (sim.now_us >= n->resume_us)
		run_gossip(n);
	else
		lower(&n->due_us, n->resume_us);

	lower(&n->due_us, n->fsync_us);
	if (n->cross.shards != 0 && n->cross.due_us > sim.now_us)
		lower(&n->due_us, n->cross.due_us);
	EACH_WORKER (w, n) {
		lower(&n->due_us, worker_is_running(w) ? w->maintain_us : w->resume_us);
		if (worker_is_running(w) && w->requests.bytes.len > 0)
			lower(&n->due_us, w->requests.next_us);
	}
}
