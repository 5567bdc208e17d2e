/* The content of hits, as of the cut at which they were found. */
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "projection-local.h"
#include "reader/reader-local.h"

struct changes_load {
	struct list link;
	uint64_t id, missing_shards;
	enum changes_result result;
	uint32_t count, next;
	uint8_t shard_of[CHANGES_LOAD_KEYS_MAX];
	struct answer {
		void *bytes;
		struct wire rest;
	} answers[]; /* by shard */
};

bool changes_read(const struct changes_reader *r, const struct changes_wanted *wanted,
		  struct arg key, struct buf *out)
{
	const size_t begin = out->len;
	struct read_entry entry;
	struct key k;
	uint64_t seq;
	key_init(&k, key.ptr, key.len);
	const struct arena_view *view = &r->views[partition_shard(k.partition, r->shards)];
	if (arena_read_begin(view, k.partition, &seq) &&
	    is_unchanged_since(view->page, &k, wanted->cut) &&
	    arena_read_entry(view, 0, &k, 0, &entry) == READ_FOUND &&
	    projection_read(wanted->projection, &entry, k.partition, seq, out))
		return true;
	out->len = begin;
	return false;
}

static enum changes_result request(struct worker_link *l, const struct changes_load *load,
				   const struct changes_wanted *wanted, const struct arg *keys)
{
	struct buf *out = &l->out;
	if (l->fd < 0)
		return CHANGES_STALE; /* the next attempt waits for a cut, and so for the worker */
	const size_t before = out->len, begin = begin_message(out, CHANGES_LOAD);
	wire_put_u64(out, load->id);
	wire_put_u64(out, wanted->cut);
	wire_put_u64(out, wanted->now_ms);
	wire_put_u8(out, wanted->projection->is_json);
	put_selection(out, &wanted->projection->selection);
	for (uint32_t i = 0; i < load->count && out->len <= CHANGES_REQUEST_BYTES_MAX; i++) {
		if (load->shard_of[i] == l->shard)
			put_word(out, keys[i]);
	}
	wire_end_section(out, begin);
	if (out->len <= CHANGES_REQUEST_BYTES_MAX)
		return CHANGES_LATER;
	out->len = before;
	return CHANGES_TOO_LARGE;
}

struct changes_load *changes_load(struct changes_reader *r, const struct changes_wanted *wanted,
				  const struct arg *keys, uint32_t count)
{
	BH_ASSERT(count > 0 && count <= CHANGES_LOAD_KEYS_MAX);
	struct changes_load *load =
		mem_calloc(1, sizeof(*load) + r->shards * sizeof(struct answer));
	list_append(&r->loads, &load->link);
	load->id = ++r->last_load;
	load->result = CHANGES_LATER;
	load->count = count;
	for (uint32_t i = 0; i < count; i++) {
		const unsigned partition = key_partition(keys[i].ptr, keys[i].len);
		load->shard_of[i] = (uint8_t)partition_shard(partition, r->shards);
		load->missing_shards |= 1ull << load->shard_of[i];
	}
	for (unsigned i = 0; i < r->shards && load->result == CHANGES_LATER; i++) {
		if (load->missing_shards >> i & 1)
			load->result = request(&r->links[i], load, wanted, keys);
	}
	return load;
}

static bool waits_for(const struct changes_load *load, unsigned shard)
{
	return load->result == CHANGES_LATER && (load->missing_shards >> shard & 1);
}

void reader_take_content(struct changes_reader *r, unsigned shard, struct wire *message)
{
	const uint64_t id = wire_u64(message);
	const enum changes_result result = wire_u8(message);
	list_each (it, &r->loads) {
		struct changes_load *load = list_container(it, struct changes_load, link);
		if (load->id != id || !waits_for(load, shard))
			continue;
		void *bytes = mem_memdup(message->at, message->left);
		load->answers[shard] =
			(struct answer){ bytes, wire_of((struct slice){ bytes, message->left }) };
		load->missing_shards &= ~(1ull << shard);
		if (result != CHANGES_DONE || load->missing_shards == 0)
			load->result = result;
		return;
	}
}

void reader_fail_loads(struct changes_reader *r, unsigned shard)
{
	list_each (it, &r->loads) {
		struct changes_load *load = list_container(it, struct changes_load, link);
		if (waits_for(load, shard))
			load->result = CHANGES_STALE;
	}
}

enum changes_result changes_load_result(const struct changes_load *load)
{
	return load->result;
}

bool changes_load_next(struct changes_load *load, struct arg *ret)
{
	if (load->next == load->count || load->answers[load->shard_of[load->next]].rest.left == 0)
		return false;
	*ret = word_of_slice(wire_section(&load->answers[load->shard_of[load->next++]].rest));
	return true;
}

void changes_load_free(struct changes_reader *r, struct changes_load *load)
{
	if (load == NULL)
		return;
	for (unsigned i = 0; i < r->shards; i++)
		mem_free(load->answers[i].bytes);
	list_remove(&load->link);
	mem_free(load);
}
