/* Outside MULTI, deletion takes steps, so that other clients are served. The caller drops the index
 * with the last one, so an interrupted command can be repeated.
 *
 * A node deletes only the keys that it may write. If its copy has others, it sends the client to
 * their primary. The command visits the primaries in the order of their ids, and the last node
 * drops the index (ADR 133). No node remembers the command, so an abandoned one affects no later
 * one.
 *
 *   CHECKING ──> DELETING   all keys are this node's
 *       └──> SHARED ──> ASK ──> CONTINUED ──> ASK ──> CONTINUED …
 *
 * So a client that does not follow redirections deletes nothing. The last step on each node deletes
 * nothing either, and the proxy sends it when the peers have the deletions. Otherwise the drop
 * could outlive them in a failover.
 */
#include "request/request.h"

#include "bulkhead/base/scratch.h"
#include "bulkhead/command/drop_index.h"
#include "bulkhead/command/run.h"
#include "bulkhead/mesh/routes.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/keyspace.h"

enum { STEP_WORK = 1 << 20, CURSOR_PARTITION_SHIFT = 48, NO_PARTITION = BH_PARTITIONS };

#define CURSOR_END ((uint64_t)BH_PARTITIONS << CURSOR_PARTITION_SHIFT)

/* A partition's keys with this stamp or a later one were written under its present primary. */
static struct reign {
	uint64_t term, stamp;
} reigns[BH_PARTITIONS];

enum stage { DELETING, CONTINUED, CHECKING, SHARED };

struct deletion {
	struct changes_census census;
	struct buf *unlink; /* struct arg: the command for the keys found so far */
	uint64_t stage;
	uint64_t elsewhere; /* a partition of the next primary that has keys */
};

static const struct shard *shard_of(const struct exec *x, unsigned index)
{
	return index == x->sh->index ? x->sh : &x->home->peers[index];
}

uint64_t index_keys_next_stamp(const struct exec *x)
{
	uint64_t last = 0;
	for (unsigned i = 0; i < x->shards; i++) {
		const uint64_t stamp = shard_of(x, i)->page->hlc;
		last = stamp > last ? stamp : last;
	}
	return last + 1;
}

/* ---- other primaries ---- */

/* Each node resolves the name again, so an alias that moves meanwhile would select other keys. */
static const char *why_not_redirected(const struct exec *x, const struct catalog_entry *index)
{
	if (x->waiting == NULL)
		return "ERR a transaction cannot delete the keys of other primaries: drop the "
		       "index outside MULTI";
	if (!word_equals(x->argv[1], index->name))
		return "ERR with several primaries, name the index and not an alias to delete its "
		       "keys";
	return NULL;
}

static uint32_t primary_id(uint64_t partition)
{
	const struct mesh_routes *routes = ownership_routes();
	const unsigned primary = routes->primary[partition];
	return primary == ROUTE_NONE ? UINT32_MAX : routes->node[primary].node_id;
}

static bool is_passed(const struct deletion *d, uint64_t partition)
{
	return d->stage == CONTINUED && primary_id(partition) < ownership_routes()->node[0].node_id;
}

static void note_reigns(const struct exec *x)
{
	const uint64_t stamp = index_keys_next_stamp(x);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const uint64_t term = ownership_routes()->term[p];
		if (reigns[p].term != term || reigns[p].stamp == 0)
			reigns[p] = (struct reign){ term, stamp };
	}
}

/* The command has been to that primary, so the key is newer than the command, and a steady writer
 * must not keep it from ending. But an older key may have come to that primary since. */
static bool is_newer(const struct deletion *d, unsigned partition, uint64_t stamp)
{
	return is_passed(d, partition) && stamp >= reigns[partition].stamp;
}

/* The command goes back only when no later primary has keys. */
static uint64_t place_in_order(const struct deletion *d, uint64_t partition)
{
	return (uint64_t)is_passed(d, partition) << 32 | primary_id(partition);
}

/* ---- one step ---- */

static void on_key(struct arg name, uint64_t stamp, void *deletion)
{
	struct deletion *d = deletion;
	const unsigned partition = key_partition(name.ptr, name.len);
	const bool is_own = ownership_may_write(partition);
	if (is_own && d->stage < CHECKING) {
		buf_append(d->unlink, &name, sizeof(name));
		return;
	}
	if (!is_own && d->stage == CHECKING)
		d->stage = SHARED;
	if (is_newer(d, partition, stamp))
		return;
	if (d->elsewhere == NO_PARTITION ||
	    place_in_order(d, partition) < place_in_order(d, d->elsewhere))
		d->elsewhere = partition;
}

static bool delete_on_next_shard(struct exec *x, struct deletion *d)
{
	const unsigned partition = (unsigned)(d->census.cursor >> CURSOR_PARTITION_SHIFT),
		       db = x->db;
	const struct arg name = word_of("unlink");
	buf_clear(d->unlink);
	buf_append(d->unlink, &name, sizeof(name));
	changes_census_step(&d->census, shard_of(x, partition_shard(partition, x->shards)),
			    x->shards);
	const uint32_t argc = (uint32_t)(d->unlink->len / sizeof(name));
	x->db = 0;
	const bool is_done =
		argc == 1 || command_run_or_abort(x, COMMAND_unlink, argc, (void *)d->unlink->data);
	x->db = db;
	exec_catch_up(x);
	return is_done && !x->is_aborted;
}

/* ---- between steps ---- */

static void suspend(struct exec *x, const struct deletion *d)
{
	resp_write_int(x->reply, (int64_t)d->census.cursor);
	resp_write_int(x->reply, (int64_t)d->census.definition.head.lineage);
	resp_write_int(x->reply, (int64_t)d->elsewhere);
	resp_write_int(x->reply, (int64_t)d->stage);
}

static bool take_number(struct arg *state, uint64_t *ret)
{
	struct resp_head head;
	if (resp_read_head((const char *)state->ptr, state->len, &head) != RESP_READ_DONE)
		return false;
	state->ptr += head.bytes;
	state->len -= (uint32_t)head.bytes;
	*ret = (uint64_t)head.value;
	return true;
}

/* Reads what the previous step has replied, if there was one. An alias may have moved since. */
static bool resume(struct exec *x, struct deletion *d)
{
	struct arg state = x->argv[0];
	uint64_t cursor, lineage, elsewhere;
	if (!take_number(&state, &cursor) || !take_number(&state, &lineage) ||
	    !take_number(&state, &elsewhere) || elsewhere > NO_PARTITION ||
	    !take_number(&state, &d->stage)) {
		if (word_equals(x->argv[0], word_of(DROP_INDEX_CONTINUED)))
			d->stage = CONTINUED;
		return true;
	}
	d->census.cursor = cursor;
	d->elsewhere = elsewhere;
	if (lineage == d->census.definition.head.lineage)
		return true;
	exec_error(x, "ERR the index was replaced while its keys were being deleted");
	return false;
}

bool index_keys_delete(struct exec *x, const struct catalog_entry *index, struct schema *schema)
{
	static struct scratch_buf memory;
	const bool is_in_multi = x->waiting == NULL;
	const bool is_alone = ownership_may_write_all();
	const char *refusal = is_alone ? NULL : why_not_redirected(x, index);
	if (refusal != NULL) {
		exec_error(x, refusal);
		return false;
	}
	struct deletion d = { .census = { .definition = *index,
					  .schema = schema,
					  .now_ms = shard_expiry_ms(x->sh),
					  .on_key = on_key,
					  .arg = &d },
			      .unlink = scratch_buffer(&memory),
			      .stage = is_alone ? DELETING : CHECKING,
			      .elsewhere = NO_PARTITION };
	struct changes_census *c = &d.census;
	if (!resume(x, &d))
		return false;
	if (!is_alone)
		note_reigns(x);
	const bool is_last_step = is_alone || c->cursor >= CURSOR_END;
	do {
		for (c->work = STEP_WORK; c->work > 0 && c->cursor < CURSOR_END;) {
			if (!delete_on_next_shard(x, &d))
				return false;
		}
	} while (is_in_multi && c->cursor < CURSOR_END);
	if (c->cursor >= CURSOR_END && d.stage == CHECKING) {
		c->cursor = 0;
		d.stage = DELETING;
		d.elsewhere = NO_PARTITION;
	}
	if (c->cursor < CURSOR_END || !is_last_step)
		suspend(x, &d);
	else if (d.elsewhere != NO_PARTITION)
		exec_errorf(x, ERR_KEYS_ELSEWHERE "%u of node %u", (unsigned)d.elsewhere,
			    primary_id(d.elsewhere));
	else
		return true;
	return false;
}
