/* The first messages of a peer that a test plays. */
#ifndef BULKHEAD_TESTS_SIM_HELLO_H
#define BULKHEAD_TESTS_SIM_HELLO_H

#include "bulkhead/mesh/protocol.h"

struct hello {
	unsigned version;
	const char *cluster_name;
	unsigned node_id;
	uint64_t wall_ms;
};

/* Appends PEER_HELLO of an empty node with one shard, the empty PEER_RULE, and PEER_WELCOME. */
static inline void hello_put(struct buf *out, struct hello hello)
{
	static const uint8_t no_origins[4], active_member[3], no_rule[3] = { PEER_CLAIM_FIXED };
	size_t begin = peer_begin(out, PEER_HELLO);
	wire_put_u64(out, PEER_MAGIC);
	wire_put_varint(out, hello.version);
	wire_put_varint(out, strlen(hello.cluster_name));
	buf_append_str(out, hello.cluster_name);
	wire_put_varint(out, hello.node_id);
	wire_put_u64(out, 2);                      /* instance */
	wire_put_varint(out, PEER_HELLO_REQUIRED); /* recoveries */
	wire_put_u64(out, hello.wall_ms);
	wire_put_u8(out, 1);
	wire_put_u8(out, 0); /* replication factor */
	buf_append(out, no_origins, sizeof(no_origins));
	buf_append(out, active_member, sizeof(active_member));
	if (hello.version >= PEER_VERSION_3)
		wire_put_u64(out, 0); /* cluster id */
	wire_end_section(out, begin);
	begin = peer_begin(out, PEER_RULE);
	buf_append(out, no_rule, sizeof(no_rule));
	wire_end_section(out, begin);
	wire_end_section(out, peer_begin(out, PEER_WELCOME));
}

/* Starts that node's PEER_REPORT, up to the vectors. */
static inline size_t hello_begin_report(struct buf *out)
{
	static const uint8_t zeros[4 * sizeof(uint64_t) + 2];
	size_t begin = peer_begin(out, PEER_REPORT);
	buf_append(out, zeros, sizeof(zeros));
	return begin;
}

#endif
