/* Decides in which form each value is stored. */
#include "compress/compress-local.h"

#include <sys/param.h>

#include "bulkhead/store/memory.h"
#include "bulkhead/store/tx.h"
#include "keyspace/mutate-local.h"

enum {
	/* With less than 1/n of a limit left, writes compress. node-memory needs the wider margin,
	 * because the buffers of fast writers grow between its measurements. */
	SHORT_SHARE = 8,
	SHORT_NODE_SHARE = 4,
	/* With more than 1/n left, values may become plain. */
	EXPANDING_SHARE = 4,
	EXPANDING_NODE_SHARE = 3,
	HOT_SHARE = 64, /* of a full cache stays plain */
	GAIN_SHARE = 8, /* a value stays plain unless it shrinks by 1/n */
	/* One read in so many makes a value plain. They have then cost more than compressing it
	 * again will, and reading everything once expands little. */
	READS_PER_EXPANSION = 16,
};

/* ---- memory ---- */

/* Returns true if more than 1/share of maxmemory and 1/node_share of node-memory is left. */
static bool has_left(const struct shard *sh, unsigned share, unsigned node_share)
{
	const uint64_t data = memory_data_bytes(sh);
	return (sh->maxmemory == 0 || data + sh->node_maxmemory / share < sh->maxmemory) &&
	       (sh->node_limit == 0 || data + sh->account.node_bytes / node_share < sh->node_limit);
}

bool compress_is_filling(const struct shard *sh)
{
	return !has_left(sh, 2, 2);
}

bool compress_is_short(const struct shard *sh)
{
	return sh->compression.is_loading_short || !has_left(sh, SHORT_SHARE, SHORT_NODE_SHARE);
}

bool compress_has_room_to_expand(const struct shard *sh)
{
	return !sh->compression.is_loading_short &&
	       has_left(sh, EXPANDING_SHARE, EXPANDING_NODE_SHARE);
}

/* Only a cache has one: it makes the room by evicting, where others would refuse writes. */
uint64_t compress_hot_allowance(const struct shard *sh)
{
	const struct compression *c = &sh->compression;
	return c->is_cache && !c->is_loading_short ? memory_data_bytes(sh) / HOT_SHARE : 0;
}

/* ---- single values ---- */

/* Counts the different bytes in four places. Compressed and encrypted data has nearly as many as
 * there are places, and text has less than half. */
static bool looks_compressible(const uint8_t *bytes, uint64_t len)
{
	enum { RUNS = 4, RUN_BYTES = 32 };
	const uint64_t run = MIN(len / RUNS, RUN_BYTES);
	uint64_t seen[4] = { 0 }, different = 0;
	for (unsigned i = 0; i < RUNS; i++) {
		const uint8_t *at = bytes + len / RUNS * i;
		for (uint64_t k = 0; k < run; k++)
			seen[at[k] / 64] |= 1ull << at[k] % 64;
	}
	for (unsigned i = 0; i < 4; i++)
		different += (uint64_t)__builtin_popcountll(seen[i]);
	return different * 3 <= run * RUNS * 2;
}

static bool takes_all(const struct shard *sh)
{
	return sh->compression.min_bytes == 0;
}

static bool has_suitable_length(const struct shard *sh, uint64_t len)
{
	return len > 0 && len >= sh->compression.min_bytes && len <= COMPRESS_BYTES_MAX;
}

static bool is_promising(const struct shard *sh, struct stored_value plain)
{
	return takes_all(sh) || looks_compressible(plain.bytes, plain.len);
}

static struct stored_value compress(const struct shard *sh, struct stored_value plain)
{
	const struct dictionaries *t = dictionaries_of(sh);
	const struct compressed c = codec_compress(codec_dictionary_of(t->current), t->current_slot,
						   plain.bytes, plain.len);
	return (struct stored_value){ c.bytes, c.len, true };
}

static struct stored_value compress_if_smaller(const struct shard *sh, struct stored_value plain)
{
	const struct stored_value result = compress(sh, plain);
	return takes_all(sh) || result.len <= plain.len - plain.len / GAIN_SHARE ? result : plain;
}

static struct stored_value expand(struct stored_value v)
{
	const struct compressed c = stored_as_compressed(v);
	return (struct stored_value){ compressed_expand(c, NULL), compressed_length(c), false };
}

static bool is_on(const struct shard *sh)
{
	return sh->compression.is_on || sh->compression.is_loading_short;
}

/* ---- writes and reads ---- */

struct stored_value compress_written(struct shard *sh, struct stored_value plain)
{
	const struct compression *c = &sh->compression;
	struct shard_stats *st = &sh->page->stats;
	if (c->given.bytes != NULL)
		return (struct stored_value){ c->given.bytes, c->given.len, true };
	if (!has_suitable_length(sh, plain.len))
		return plain;
	const bool is_due = is_on(sh) && (c->idle_s == 0 || compress_is_short(sh));
	if (is_due && !is_promising(sh, plain))
		return plain;
	st->compress_written_bytes += plain.len;
	if (is_due && c->idle_s == 0 && dictionaries_of(sh)->current == NULL)
		dictionaries_use_empty(sh);
	if (is_due && dictionaries_of(sh)->current != NULL)
		return compress_if_smaller(sh, plain);
	st->compress_pending_bytes += plain.len;
	return plain;
}

static bool may_expand_hot(const struct shard *sh)
{
	return compress_has_room_to_expand(sh) ||
	       sh->page->stats.compress_pending_bytes < compress_hot_allowance(sh);
}

void compress_note_read(struct shard *sh, unsigned db, const struct key *k)
{
	struct compression *c = &sh->compression;
	if (c->idle_s != 0 && c->hot_count < COMPRESSION_HOT_MAX &&
	    shard_random(sh) % READS_PER_EXPANSION == 0 && may_expand_hot(sh))
		c->hot[c->hot_count++] = (struct hot_key){ k->hash, (uint16_t)db, k->partition };
}

/* ---- passes ---- */

/* When memory is short, only reads keep a key plain, and only within the allowance. */
bool compress_is_hot(const struct compress_pass *p, const struct entry *e)
{
	const struct shard *sh = p->sh;
	const uint64_t idle_ms = (uint64_t)sh->compression.idle_s * 1000;
	const bool was_written = sh->now_ms < tx_stamp_ms(e->stamp) + idle_ms;
	if (!p->is_urgent)
		return access_is_recent(sh, e, sh->compression.idle_s) ||
		       (was_written && evict_policy_is_lfu(sh->policy) &&
			tx_stamp_ms(e->stamp) <= sh->now_ms);
	return p->hot_bytes < compress_hot_allowance(sh) && !was_written &&
	       access_is_recent(sh, e, sh->compression.idle_s);
}

static void take_sample(struct revision *r, struct stored_value v)
{
	if (!compress_covers_db(r->db) || !sample_is_due(&r->pass->sample))
		return;
	const struct stored_value plain = v.is_compressed ? expand(v) : v;
	if (is_promising(r->sh, plain))
		sample_add(r, plain.bytes, plain.len);
}

bool compress_considers(struct revision *r, struct stored_value v)
{
	const struct dictionaries *t = dictionaries_of(r->sh);
	if (r->pass == NULL || !is_on(r->sh))
		return v.is_compressed;
	if (!v.is_compressed && !(has_suitable_length(r->sh, v.len) && compress_covers_db(r->db)))
		return false;
	take_sample(r, v);
	if (v.is_compressed)
		return r->pass->moves_values && t->current != NULL && v.bytes[0] != t->current_slot;
	if (r->is_hot) {
		r->pass->hot_bytes += v.len;
		return false;
	}
	if (!is_promising(r->sh, v))
		return false;
	r->pass->idle_bytes += v.len;
	return t->current != NULL;
}

static bool move_to_current(struct compress_pass *p, struct stored_value *v)
{
	const struct stored_value moved = compress(p->sh, expand(*v));
	if (moved.len <= v->len + p->credit_bytes) {
		p->credit_bytes = p->credit_bytes + v->len - moved.len;
	} else if (!compress_has_room_to_expand(p->sh)) {
		p->has_kept_values = true;
		return false;
	}
	*v = moved;
	return true;
}

/* The key may have been written since it was considered. */
bool compress_revise(struct revision *r, struct stored_value *v)
{
	struct shard *sh = r->sh;
	if (r->pass == NULL || !is_on(sh)) {
		if (!v->is_compressed ||
		    !(r->pass == NULL ? may_expand_hot(sh) : compress_has_room_to_expand(sh)))
			return false;
		*v = expand(*v);
		sh->page->stats.compress_pending_bytes += v->len;
		return true;
	}
	if (dictionaries_of(sh)->current == NULL)
		return false;
	if (v->is_compressed)
		return move_to_current(r->pass, v);
	if (has_suitable_length(sh, v->len) && compress_covers_db(r->db))
		*v = compress_if_smaller(sh, *v);
	return v->is_compressed;
}
