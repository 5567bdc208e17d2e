/* libFuzzer target for everything that a peer can send: through the mesh to replica_serve().
 *
 * Properties: the mesh's invariants hold after each step; neither end of the worker's socket sees a
 * malformed message; afterwards clients can still use the key, the shard is consistent and its WAL
 * replays. Each input gets a new node.
 */
#include "../sim/hello.h"
#include "../sim/invariants.h"
#include "../unit/replica_net.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/mesh/mesh.h"
#include "bulkhead/store/tx.h"
#include "peer.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { PEER_ID = 2, STEP_MS = 120, PIECES = 4 };

static struct net net;
static struct mesh *mesh;
static struct mesh_stream *channel, *peer;
static struct buf pending; /* for the peer's stream */

static struct mesh_time now(void)
{
	return (struct mesh_time){ net.now_ms * 1000, net.now_ms };
}

static void serve_worker(void)
{
	struct buf answers = { 0 };
	struct slice requests = mesh_output(channel);
	for (struct wire in = wire_of(requests); in.left > 0;)
		BH_ASSERT(replica_serve(net.node[0].replica, wire_section(&in), REFUSAL_NONE,
					&answers));
	mesh_sent(channel, requests.len);
	replica_flush(net.node[0].replica, &answers);
	mesh_receive(channel, slice_of_buf(&answers));
	buf_free(&answers);
}

static void step(void)
{
	net.node[0].h.sh.now_ms = net.now_ms += STEP_MS;
	if (mesh_wants_input(peer))
		mesh_receive(peer, slice_of_buf(&pending));
	buf_clear(&pending);
	(void)mesh_step(mesh, now());
	const char *rule = mesh_check(mesh);
	if (rule != NULL)
		panic("broken invariant: %s", rule);
	mesh_sent(peer, mesh_output(peer).len);
	BH_ASSERT(!mesh_is_finished(channel));
	serve_worker();
}

static void put_message(enum peer_type type, struct slice fields)
{
	size_t begin = peer_begin(&pending, type);
	buf_append(&pending, fields.ptr, fields.len);
	wire_end_section(&pending, begin);
}

/* Reports a write and replays nothing, so that the node asks for the state. */
static void put_state(struct slice state)
{
	const struct slice partition = { state.ptr, 1 };
	size_t begin = hello_begin_report(&pending);
	wire_put_u8(&pending, state.ptr[0]);
	wire_put_u8(&pending, 1);
	wire_put_span(&pending, &(struct span){ .last = tx_stamp_at(net.now_ms) | NODE_ID_MAX });
	wire_end_section(&pending, begin);
	step();
	step();
	put_message(PEER_REPLAY_BEGIN, partition);
	put_message(PEER_REPLAY_END, partition);
	step();
	begin = peer_begin(&pending, PEER_STATE_CHUNK);
	wire_put_u8(&pending, true);
	buf_append(&pending, state.ptr, state.len);
	wire_end_section(&pending, begin);
}

static void deliver(enum peer_input kind, struct slice bytes)
{
	if (kind != INPUT_CONNECTION)
		hello_put(&pending, (struct hello){ PEER_VERSION, "", PEER_ID, net.now_ms });
	step();
	if (kind == INPUT_BATCH) {
		put_message(PEER_BATCH, bytes);
	} else if (kind == INPUT_STATE) {
		put_state(bytes);
	} else {
		for (uint64_t i = 0; i < PIECES; i++) {
			uint64_t from = bytes.len * i / PIECES, to = bytes.len * (i + 1) / PIECES;
			buf_append(&pending, bytes.ptr + from, to - from);
			step();
		}
	}
	step();
	step();
}

static void run_script(unsigned script)
{
	for (const char *const *line = peer_scripts[script]; *line != NULL; line++)
		(void)net_run(&net, 0, "%s", *line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct mesh_status status;
	if (size < 3)
		return 0;
	net_open(&net, 1);
	net.now_ms += 1000; /* past the stamps of the seeds */
	const struct mesh_config config = {
		.node_id = 1,
		.cluster_name = "",
		.instance = 1,
		.shards = 1,
		.pages = { net.node[0].h.sh.page },
	};
	mesh = mesh_create(&config, &(struct mesh_options){ 0 }, now());
	channel = mesh_attach_worker(mesh, 0);
	peer = mesh_accept(mesh, "peer");
	if (data[1] < 128)
		run_script(data[1] % PEER_SCRIPTS);
	deliver(data[0] % INPUT__COUNT, (struct slice){ data + 2, size - 2 });
	run_script(data[1] % 128 % PEER_SCRIPTS);
	(void)replica_maintain(net.node[0].replica);
	step();
	mesh_status(mesh, &status);
	mesh_close(mesh, peer, NULL);
	mesh_destroy(mesh);
	net_recover(&net, 0, net.node[0].wal.len);
	net_close(&net);
	return 0;
}
