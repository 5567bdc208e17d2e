/* The file has a head and then a record for each graph. A graph checks its own bytes and may be of
 * any age, so the file is overwritten in place and never synced. Any failure only costs time.
 */
#include "searchd-local.h"

#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/thread.h"
#include "bulkhead/search/vector/index.h"

enum {
	PERIOD_MS = 250,
	BUSY_MS = 30000,   /* between saves while vectors are being linked */
	PAUSE_FACTOR = 50, /* times the duration of a save, until the next */
	STOP_MS = 200,
	CHANGES_MIN = 256,
	CHANGES_SHARE = 64, /* of all vectors */
	BYTES_PER_VECTOR = 256,
	IO_BYTES = 1 << 30,
	HEAD_BYTES = sizeof(struct search_cache_head),
	DRIFT_SHARE = 64, /* of a size, by which the head may be out of date */
};

struct record {
	uint64_t key, len;
};

struct graph {
	uint64_t key;
	struct vector_index *vectors;
};

static int file = -1;
static _Atomic bool is_saving;

void graphs_open(int fd)
{
	file = fd;
}

static bool has_graph(const struct schema_field *field)
{
	return field->type == SCHEMA_VECTOR && field->vector.algorithm == SCHEMA_HNSW;
}

/* Finds the next graph from field *at on. */
static bool next_graph(const struct search_index *engine, uint32_t *at, struct graph *ret)
{
	const struct schema *schema = search_index_schema(engine);
	while (*at < schema->field_count) {
		const uint32_t i = (*at)++;
		if (has_graph(&schema->fields[i]) && search_index_vectors(engine, i)) {
			*ret = (struct graph){ hash_xxh3(schema->name.ptr, schema->name.len) + i,
					       search_index_vectors(engine, i) };
			return true;
		}
	}
	return false;
}

static bool transfer(bool writes, void *bytes, size_t len, uint64_t offset)
{
	for (size_t at = 0; at < len;) {
		char *p = (char *)bytes + at;
		const size_t part = MIN(len - at, IO_BYTES);
		const ssize_t n = writes ? pwrite(file, p, part, (off_t)(offset + at))
					 : pread(file, p, part, (off_t)(offset + at));
		if (n <= 0)
			return false;
		at += (size_t)n;
	}
	return true;
}

/* ---- loading ---- */

void graphs_hold(struct search_index *engine)
{
	struct graph g;
	for (uint32_t at = 0; next_graph(engine, &at, &g);)
		vector_index_hold(g.vectors, true);
}

static size_t load(const struct graph *g)
{
	struct record r = { 0 };
	struct stat st;
	uint64_t at = HEAD_BYTES;
	if (file < 0 || fstat(file, &st) != 0)
		return 0;
	do {
		at += r.len + sizeof(r);
		if (!transfer(false, &r, sizeof(r), at - sizeof(r)) || r.len == 0 ||
		    r.len > (uint64_t)st.st_size)
			return 0;
	} while (r.key != g->key);
	if (r.len > heap_room(NODE_FULL_PERCENT))
		return 0;
	void *bytes = mem_alloc(r.len);
	const size_t count =
		transfer(false, bytes, r.len, at) ? vector_index_load(g->vectors, bytes, r.len) : 0;
	mem_free(bytes);
	return count;
}

void graphs_load(struct search_index *engine)
{
	struct graph g;
	size_t count = 0;
	for (uint32_t at = 0; next_graph(engine, &at, &g);) {
		count += load(&g);
		vector_index_hold(g.vectors, false);
	}
	if (count > 0)
		log_info("index '%.*s': took the links of %zu vectors from the graph cache",
			 WORD_PRINT(search_index_schema(engine)->name), count);
}

/* ---- saving ---- */

void graphs_list(struct index *ix)
{
	struct graph g;
	buf_clear(&ix->graphs);
	for (uint32_t at = 0; next_graph(ix->writer.engine, &at, &g);)
		buf_append(&ix->graphs, &g, sizeof(g));
}

/* Lists all graphs and keeps them alive. Returns false if an index may still need the old file. */
static bool borrow(struct buf *graphs)
{
	searchd_lock();
	bool may_save = !searchd.is_stopping && changes_last_cut(searchd.changes) != 0;
	list_each (it, &searchd.indexes) {
		struct index *ix = index_at(it);
		if (ix->is_dropped || ix->is_failed)
			continue;
		may_save &= ix->state.is_complete;
		ix->is_saving = ix->graphs.len > 0;
		buf_append(graphs, ix->graphs.data, ix->graphs.len);
	}
	is_saving = may_save;
	searchd_unlock();
	return may_save;
}

static void give_back(struct buf *graphs)
{
	searchd_lock();
	list_each (it, &searchd.indexes)
		index_at(it)->is_saving = false;
	is_saving = false;
	searchd_unlock();
	buf_clear(graphs);
}

static void save(const struct graph *graphs, size_t count)
{
	static bool has_failed;
	struct buf bytes = { 0 };
	uint64_t at = HEAD_BYTES;
	bool is_ok = true;
	for (size_t i = 0; i < count && is_ok; i++) {
		buf_clear(&bytes);
		vector_index_save(graphs[i].vectors, &bytes);
		struct record r = { graphs[i].key, bytes.len };
		is_ok = transfer(true, &r, sizeof(r), at) &&
			transfer(true, bytes.data, bytes.len, at + sizeof(r));
		at += r.len > 0 ? sizeof(r) + r.len : 0;
	}
	if (!is_ok && !has_failed)
		log_warn("cannot write the graph cache: %m; the next start takes longer");
	/* A full disk is needed for the WAL. */
	has_failed = ftruncate(file, is_ok ? (off_t)at : HEAD_BYTES) != 0 || !is_ok;
	buf_free(&bytes);
}

static void save_if_due(const struct graph *graphs, size_t count)
{
	static uint64_t saved_changes, saved_ms, took_ms;
	static size_t last_count;
	const uint64_t now_ms = clock_mono_ms();
	uint64_t changes = 0, vectors = 0;
	bool has_work = false;
	for (size_t i = 0; i < count; i++) {
		struct vector_stats stats;
		vector_index_stats(graphs[i].vectors, &stats);
		changes += stats.graph_changes;
		vectors += stats.vectors;
		has_work |= stats.has_work;
	}
	const bool is_stale = count < last_count || changes < saved_changes ||
			      changes - saved_changes >= CHANGES_MIN + vectors / CHANGES_SHARE;
	last_count = MAX(last_count, count);
	if (!is_stale || now_ms < saved_ms + (has_work ? BUSY_MS : 0) + PAUSE_FACTOR * took_ms ||
	    vectors * BYTES_PER_VECTOR > heap_room(NODE_FULL_PERCENT))
		return;
	save(graphs, count);
	last_count = count;
	saved_changes = changes;
	saved_ms = clock_mono_ms();
	took_ms = saved_ms - now_ms;
}

static bool has_drifted(uint64_t saved, uint64_t bytes)
{
	return MAX(saved, bytes) - MIN(saved, bytes) > saved / DRIFT_SHARE;
}

static void save_head(void)
{
	static struct search_cache_head saved = { .built_bytes = UINT64_MAX };
	const uint64_t bytes = searchd.page->built_bytes, data = searchd.page->built_data_bytes,
		       names = searchd.page->built_names;
	struct search_cache_head head = { bytes, data, names, ~(bytes + data + names) };
	if ((has_drifted(saved.built_bytes, bytes) || has_drifted(saved.built_data_bytes, data) ||
	     saved.built_names != names) &&
	    transfer(true, &head, sizeof(head), 0))
		saved = head;
}

static void *run_saver(void *arg)
{
	struct buf graphs = { 0 };
	thread_run_in_background();
	thread_ready();
	for (;;) {
		usleep(PERIOD_MS * 1000);
		save_head();
		if (borrow(&graphs))
			save_if_due((const void *)graphs.data, graphs.len / sizeof(struct graph));
		give_back(&graphs);
	}
	return arg;
}

void graphs_start(void)
{
	if (file >= 0)
		thread_start("graph-cache", run_saver, NULL);
}

void graphs_stop(void)
{
	for (unsigned ms = 0; is_saving && ms < STOP_MS; ms++)
		usleep(1000);
}
