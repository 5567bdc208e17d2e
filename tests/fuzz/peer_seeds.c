/* Writes the seeds of fuzz_peer into the current directory, tests/fuzz/corpus/peer. Run it again
 * when the protocol or the encoding of a type changes. */
#include <stdio.h>
#include <sysexits.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/replicated.h"
#include "../sim/hello.h"
#include "../unit/replica_net.h"
#include "peer.h"

static struct net net;
static struct buf seed;

static void save(const char *name, enum peer_input kind, unsigned script)
{
	char path[32];
	snprintf(path, sizeof(path), "%s-%u", name, script);
	FILE *file = fopen(path, "wb");
	if (file == NULL || fputc((int)kind, file) < 0 || fputc((int)script, file) < 0 ||
	    fwrite(seed.data, seed.len, 1, file) != 1 || fclose(file) != 0)
		fatal(EX_CANTCREAT, "cannot write %s: %m", path);
	buf_clear(&seed);
}

static void put_batch(struct shard *sh)
{
	struct buf records = { 0 };
	struct backlog_record record;
	backlog_publish(sh);
	BH_ASSERT(backlog_read(sh->page, sh->page->replica.begin, UINT64_MAX, &records));
	for (struct wire in = wire_of(slice_of_buf(&records)); backlog_next(&in, &record);) {
		wire_put_u8(&seed,
			    record.kind == BACKLOG_OWN ? PEER_ITEM_DELTA : PEER_ITEM_PUBLISH);
		wire_put_bytes(&seed, record.payload);
	}
	buf_free(&records);
}

static void put_requests(unsigned partition, const struct vector *v)
{
	static const enum peer_type types[] = {
		PEER_REPORT, PEER_PULL, PEER_ACK, PEER_STATE_GET, PEER_REPLAY_BEGIN, PEER_REPLAY_END
	};
	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
		size_t begin = types[i] == PEER_REPORT ? hello_begin_report(&seed)
						       : peer_begin(&seed, types[i]);
		wire_put_u8(&seed, partition);
		if (types[i] == PEER_REPORT || types[i] == PEER_PULL)
			wire_put_vector(&seed, v);
		else if (types[i] == PEER_ACK)
			wire_put_span(&seed, &v->span[0]);
		wire_end_section(&seed, begin);
	}
}

int main(void)
{
	struct key k;
	key_init(&k, "k", 1);
	for (unsigned script = 0; script < PEER_SCRIPTS; script++) {
		struct net_node *peer = &net.node[1];
		net_open(&net, 2);
		for (const char *const *line = peer_scripts[script]; *line != NULL; line++)
			BH_ASSERT(net_run(&net, 1, "%s", *line)[0] != '-');
		put_batch(&peer->h.sh);
		save("batch", INPUT_BATCH, script);
		BH_ASSERT(replica_dump_state(peer->replica, k.partition, &seed) == REFUSAL_NONE);
		save("state", INPUT_STATE, script);
		if (script == 0) {
			put_requests(k.partition, replicated_vector(&peer->h.sh, k.partition));
			save("messages", INPUT_MESSAGES, script);
			hello_put(&seed, (struct hello){ PEER_VERSION, "", 2, net.now_ms });
			save("connection", INPUT_CONNECTION, script);
		}
		net_close(&net);
	}
	return 0;
}
