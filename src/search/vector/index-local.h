/*
 * The inside of a vector index. Each distinct vector is a node, and its number selects its entry in
 * each column. Documents refer to nodes. The life of a node, by its flags:
 *
 *   free --set--> USED --link--> USED|IN_GRAPH --remove--> IN_GRAPH --sweep--> DOOMED --> free
 *    ^              |                  ^                      |
 *    +---remove-----+                  +---------set----------+
 *
 * Three kinds of thread use an index, under these locks, in this order:
 *
 *   `lock`    Searches share it. Changes, compaction and loading hold it exclusively, so during a
 *             search no document changes, and no node is reused or moved.
 *   `mutex`   Guards the counters, the flags and the table of nodes. A linker thread takes it only
 *             to begin and end a step, so neither searches nor changes wait for the linker.
 *   a pause   Holding `mutex` while no step runs. Needed to move columns or nodes, and to begin or
 *             end a sweep. So during a step, every node of the graph stays as it is.
 *
 * Edge lists have writers' locks of their own (graph/edges.c), and readers take none. A reader may
 * see a mixture of a list's old and new edges; each leads to a node that has that layer. A search
 * may even reach a node that a sweep has just freed, which keeps its contents until it is reused.
 */
#ifndef BULKHEAD_SEARCH_VECTOR_INDEX_LOCAL_H
#define BULKHEAD_SEARCH_VECTOR_INDEX_LOCAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "bulkhead/base/list.h"
#include "column.h"
#include "space.h"

#define NODE_NONE UINT32_MAX
#define LEVEL_MAX 24
#define EDGES_MAX (2 * VECTOR_M_MAX)

enum vnode_flag {
	NODE_USED = 1,     /* by a document */
	NODE_IN_GRAPH = 2, /* edges may lead to it */
	NODE_CLAIMED = 4,  /* a step is linking it */
	NODE_DOOMED = 8,   /* the running sweep removes the edges to it */
};

/* One vector of one document. */
struct vector_use {
	struct vector_use *prev, *next; /* of the same node */
	uint32_t doc, node;
};

struct vector_doc {
	struct vector_doc *next; /* in its bucket */
	size_t count;            /* at least 1 */
	struct vector_use uses[];
};

struct edge_list {
	_Atomic uint32_t count;
	_Atomic uint32_t to[];
};

struct vnode {
	struct vector_use *uses;
	char *upper_edges;          /* the lists of layers 1 to `level` */
	uint64_t fingerprint;       /* names the vector in the graph cache */
	uint32_t hash;              /* keyed, so that clients cannot fill one bucket */
	uint32_t next;              /* in its bucket, or in the free list */
	_Atomic uint32_t in_degree; /* on layer 0 */
	uint8_t level;
};

enum vnode_column {
	COLUMN_ROWS,
	COLUMN_CODES,
	COLUMN_EDGES,
	COLUMN_NODES,
	COLUMN_FLAGS,
	COLUMN__COUNT
};

struct vector_index {
	struct vector_config config;
	struct space space;
	struct column columns[COLUMN__COUNT];
	uint32_t capacity; /* of the columns */
	_Atomic uint32_t entry;

	/* A bit for each node that waits to be linked, or linked again. Searches scan these. */
	_Atomic uint64_t *unlinked;
	_Atomic uint32_t unlinked_count;

	pthread_rwlock_t lock;
	pthread_mutex_t mutex;
	struct {
		struct vector_doc **buckets;
		size_t bucket_count, count;
	} docs;
	struct {
		uint32_t *buckets; /* of the nodes that are neither free nor doomed */
		uint32_t bucket_count;
		uint32_t end; /* of the numbers; those neither used nor free are deleted nodes */
		uint32_t used, free, first_free;
	} nodes;
	size_t heap_bytes; /* of documents and upper edge lists */
	uint64_t graph_changes;

	struct {
		pthread_cond_t changed; /* `steps` or `pauses` has reached 0 */
		uint32_t steps, pauses; /* running; waiting */
		uint32_t claimed, link_word;
		uint32_t sweep_next, sweep_end;
		bool is_sweeping, is_compacting, is_held;
	} work;

	/* Guarded by the mutex of linker.c. */
	struct {
		struct list link;
		uint64_t requests;
		uint32_t threads;
		bool is_closing;
	} turn;
};

static inline struct vnode *vnode_at(const struct vector_index *ix, uint32_t id)
{
	return (struct vnode *)ix->columns[COLUMN_NODES].data + id;
}

static inline _Atomic uint8_t *vnode_flags(const struct vector_index *ix, uint32_t id)
{
	return (_Atomic uint8_t *)ix->columns[COLUMN_FLAGS].data + id;
}

static inline bool vnode_is(const struct vector_index *ix, uint32_t id, unsigned any_of)
{
	return atomic_load_explicit(vnode_flags(ix, id), memory_order_relaxed) & any_of;
}

static inline bool vnode_is_unlinked(const struct vector_index *ix, uint32_t id)
{
	return ix->unlinked[id / 64] >> id % 64 & 1;
}

static inline struct point vnode_point(const struct vector_index *ix, uint32_t id)
{
	char *rows = ix->columns[COLUMN_ROWS].data, *codes = ix->columns[COLUMN_CODES].data;
	return (struct point){ rows + id * ix->space.row_bytes,
			       (void *)(codes + id * ix->space.code_bytes) };
}

static inline size_t bitmap_words(size_t bits)
{
	return (bits + 63) / 64;
}

static inline uint32_t edges_max(const struct vector_index *ix, unsigned layer)
{
	return layer ? ix->config.m : 2 * ix->config.m;
}

static inline size_t edges_bytes(const struct vector_index *ix, unsigned layer)
{
	return (1 + edges_max(ix, layer)) * sizeof(uint32_t);
}

static inline struct edge_list *edges_of(const struct vector_index *ix, uint32_t id, unsigned layer)
{
	if (layer)
		return (void *)(vnode_at(ix, id)->upper_edges +
				(layer - 1) * edges_bytes(ix, layer));
	return (void *)((char *)ix->columns[COLUMN_EDGES].data + id * edges_bytes(ix, 0));
}

/* Copies a list to `out`, which has space for EDGES_MAX, and returns its length. */
static inline uint32_t edges_read(const struct edge_list *list, uint32_t *out)
{
	uint32_t count = atomic_load_explicit(&list->count, memory_order_acquire);
	for (uint32_t i = 0; i < count; i++)
		out[i] = atomic_load_explicit(&list->to[i], memory_order_acquire);
	return count;
}

static inline void edges_write(struct edge_list *list, const uint32_t *to, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		atomic_store_explicit(&list->to[i], to[i], memory_order_release);
	atomic_store_explicit(&list->count, count, memory_order_release);
}

/* locks.c */

/* Takes `lock` exclusively, and `mutex`. */
void vindex_lock(struct vector_index *ix);
void vindex_unlock(struct vector_index *ix);
/* Starts a pause, which lasts as long as the caller holds `mutex`. Releases it while waiting. */
void vindex_pause(struct vector_index *ix);
/* Takes `mutex` once no pause is waiting, so that steps cannot starve one. */
void vindex_lock_for_step(struct vector_index *ix);
/* The first releases `mutex`, and the second takes it again. */
void vindex_begin_step(struct vector_index *ix);
void vindex_end_step(struct vector_index *ix);

/* nodes.c, under vindex_lock() unless stated */

/* Attaches `use` to the node of this vector, which is created if necessary. */
void vnode_take(struct vector_index *ix, const void *vector, struct vector_use *use);
void vnode_give(struct vector_index *ix, struct vector_use *use);
/* Gives a node empty edge lists up to `level`. */
void vnode_reset_edges(struct vector_index *ix, uint32_t id, unsigned level);
/* Needs only `mutex` or a step. */
void vnode_set_unlinked(struct vector_index *ix, uint32_t id, bool is_unlinked);
/* Make an unused node doomed, and a doomed one free. They need only `mutex`. */
void vnode_doom(struct vector_index *ix, uint32_t id);
void vnode_free(struct vector_index *ix, uint32_t id);
/* Needs only `mutex`. */
bool vnodes_should_compact(const struct vector_index *ix);
/* Moves the last nodes into the free ones and shrinks the columns. In a pause, outside a sweep. */
void vnodes_compact(struct vector_index *ix);
void vnodes_fini(struct vector_index *ix);

/* documents.c */

/* Returns the document or NULL. The caller holds `lock`. */
const struct vector_doc *vdocs_find(const struct vector_index *ix, uint32_t doc);
/* Replaces a document's vectors; none removes it. Under vindex_lock(). */
void vdocs_set(struct vector_index *ix, uint32_t doc, const char *vectors, size_t count);
void vdocs_fini(struct vector_index *ix);

/* linker.c */

/* Tells whether the linker has or is doing work on the index. The caller holds `mutex`. */
bool vlinker_has_work(const struct vector_index *ix);
/* Wakes threads if the index has work for them. The caller holds `mutex`. */
void vlinker_notify(struct vector_index *ix);
/* Returns once no thread works on the index, or will. */
void vlinker_forget(struct vector_index *ix);

#endif
