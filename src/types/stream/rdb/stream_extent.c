/* Where a stream in an RDB file ends. */
#include "types/stream/rdb/stream-local.h"

static bool pass_ids(struct rdb_file *f)
{
	uint64_t n;
	if (!rdb_file_len(f, &n))
		return false;
	while (n > 0 && rdb_file_pass(f, STREAM_RDB_ID_BYTES))
		n--;
	return n == 0;
}

static bool pass_consumers(struct rdb_file *f)
{
	uint64_t n;
	const unsigned times = f->kind >= RDB_STREAM_LISTPACKS_3 ? 2 : 1;
	if (!rdb_file_len(f, &n))
		return false;
	for (; n > 0; n--) {
		if (!rdb_file_pass_string(f) || !rdb_file_pass(f, times * RDB_TIME_BYTES) ||
		    !pass_ids(f))
			return false;
	}
	return true;
}

static bool pass_group(struct rdb_file *f)
{
	uint64_t pending;
	/* Name, last id, and since version 2 how many entries it has read. */
	if (!rdb_file_pass_string(f) ||
	    !rdb_file_pass_lens(f, f->kind == RDB_STREAM_LISTPACKS ? 2 : 3) ||
	    !rdb_file_len(f, &pending))
		return false;
	for (; pending > 0; pending--)
		if (!rdb_file_pass(f, STREAM_RDB_ID_BYTES + RDB_TIME_BYTES) ||
		    !rdb_file_pass_lens(f, 1))
			return false;
	return pass_consumers(f) && (f->kind < RDB_STREAM_LISTPACKS_5 || pass_ids(f));
}

static bool pass_idempotency(struct rdb_file *f)
{
	uint64_t producers, n;
	if (!rdb_file_pass_lens(f, 2) || !rdb_file_len(f, &producers))
		return false;
	for (; producers > 0; producers--) {
		if (!rdb_file_pass_string(f) || !rdb_file_len(f, &n))
			return false;
		for (; n > 0; n--)
			if (!rdb_file_pass_string(f) || !rdb_file_pass_lens(f, 2))
				return false;
	}
	return rdb_file_pass_lens(f, 2);
}

bool rdb_file_pass_stream(struct rdb_file *f)
{
	uint64_t nodes, groups;
	if (!rdb_file_len(f, &nodes))
		return false;
	for (; nodes > 0; nodes--)
		if (!rdb_file_pass_string(f) || !rdb_file_pass_string(f))
			return false;
	/* Length and last id; since version 2 first and highest deleted id, and entries added. */
	if (!rdb_file_pass_lens(f, f->kind == RDB_STREAM_LISTPACKS ? 3 : 8) ||
	    !rdb_file_len(f, &groups))
		return false;
	for (; groups > 0; groups--)
		if (!pass_group(f))
			return false;
	return f->kind < RDB_STREAM_LISTPACKS_4 || pass_idempotency(f);
}
