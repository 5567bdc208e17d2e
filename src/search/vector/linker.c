/*
 * Chooses the background work: which index has its turn, and what it needs next. Freeing memory
 * comes before linking, so writes that outpace the linker make searches slower but use no more
 * memory. The mutex of this file is taken after an index's own.
 */
#include "bulkhead/search/vector/linker.h"

#include "graph/graph.h"

/* A sweep reads all edges, so it waits until one node in this many is deleted. */
#define SWEEP_PARTS 64
#define SWEEP_STEP_NODES 32

enum task { TASK_NONE, TASK_LINK, TASK_BEGIN_SWEEP, TASK_SWEEP, TASK_END_SWEEP, TASK_COMPACT };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t has_requests = PTHREAD_COND_INITIALIZER;
static pthread_cond_t thread_left = PTHREAD_COND_INITIALIZER;
static struct list turns = { &turns, &turns }; /* the indexes that may have a task */

static enum task next_task(const struct vector_index *ix)
{
	if (ix->work.is_compacting)
		return TASK_NONE;
	if (ix->work.is_sweeping)
		return ix->work.sweep_next < ix->work.sweep_end ? TASK_SWEEP : TASK_END_SWEEP;
	if (vnodes_should_compact(ix))
		return TASK_COMPACT;
	if (ix->nodes.end - ix->nodes.used - ix->nodes.free > ix->nodes.end / SWEEP_PARTS)
		return TASK_BEGIN_SWEEP;
	return !ix->work.is_held && ix->unlinked_count > ix->work.claimed ? TASK_LINK : TASK_NONE;
}

bool vlinker_has_work(const struct vector_index *ix)
{
	return ix->unlinked_count || ix->work.is_compacting || next_task(ix) != TASK_NONE;
}

void vlinker_notify(struct vector_index *ix)
{
	if (next_task(ix) == TASK_NONE)
		return;
	pthread_mutex_lock(&mutex);
	ix->turn.requests++;
	if (list_empty(&ix->turn.link) && !ix->turn.is_closing)
		list_append(&turns, &ix->turn.link);
	pthread_mutex_unlock(&mutex);
	pthread_cond_signal(&has_requests);
}

void vlinker_forget(struct vector_index *ix)
{
	pthread_mutex_lock(&mutex);
	ix->turn.is_closing = true;
	list_remove(&ix->turn.link);
	while (ix->turn.threads)
		pthread_cond_wait(&thread_left, &mutex);
	pthread_mutex_unlock(&mutex);
}

/* Returns an unlinked node that is not claimed. There must be one. */
static uint32_t find_unlinked(struct vector_index *ix)
{
	for (uint32_t *word = &ix->work.link_word;; ++*word) {
		if (*word >= bitmap_words(ix->nodes.end))
			*word = 0;
		for (uint64_t bits = ix->unlinked[*word]; bits; bits &= bits - 1) {
			uint32_t id = *word * 64 + __builtin_ctzll(bits);
			if (!vnode_is(ix, id, NODE_CLAIMED))
				return id;
		}
	}
}

static void link_one(struct vector_index *ix)
{
	uint32_t id = find_unlinked(ix);
	*vnode_flags(ix, id) |= NODE_IN_GRAPH | NODE_CLAIMED;
	ix->work.claimed++;
	if (ix->entry == NODE_NONE)
		ix->entry = id;

	vindex_begin_step(ix);
	graph_link(ix, id);
	vindex_end_step(ix);

	if (vnode_at(ix, id)->level > vnode_at(ix, ix->entry)->level)
		ix->entry = id;
	*vnode_flags(ix, id) &= (uint8_t)~NODE_CLAIMED;
	ix->work.claimed--;
	vnode_set_unlinked(ix, id, false);
	ix->graph_changes++;
}

static void sweep_some(struct vector_index *ix)
{
	uint32_t ids[SWEEP_STEP_NODES], count = 0;
	for (; count < SWEEP_STEP_NODES && ix->work.sweep_next < ix->work.sweep_end;
	     ix->work.sweep_next++)
		if (vnode_is(ix, ix->work.sweep_next, NODE_IN_GRAPH | NODE_DOOMED))
			ids[count++] = ix->work.sweep_next;
	vindex_begin_step(ix);
	for (uint32_t i = 0; i < count; i++)
		graph_sweep_node(ix, ids[i]);
	vindex_end_step(ix);
}

static void compact(struct vector_index *ix)
{
	ix->work.is_compacting = true;
	pthread_mutex_unlock(&ix->mutex);
	vindex_lock(ix);
	vindex_pause(ix);
	vnodes_compact(ix);
	ix->work.is_compacting = false;
	pthread_rwlock_unlock(&ix->lock);
}

/* Does the next task. If another follows, it wakes one more thread, so that all join a backlog. */
static void do_task(struct vector_index *ix)
{
	vindex_lock_for_step(ix);
	enum task task = next_task(ix);
	if (task == TASK_BEGIN_SWEEP || task == TASK_END_SWEEP) {
		vindex_pause(ix);
		task = next_task(ix);
	}
	static void (*const run[])(struct vector_index *) = {
		[TASK_LINK] = link_one,    [TASK_BEGIN_SWEEP] = graph_begin_sweep,
		[TASK_SWEEP] = sweep_some, [TASK_END_SWEEP] = graph_end_sweep,
		[TASK_COMPACT] = compact,
	};
	if (task != TASK_NONE)
		run[task](ix);
	vlinker_notify(ix);
	pthread_mutex_unlock(&ix->mutex);
}

/* Serves the first index, which stays in the list only if it asks again meanwhile. */
static void take_turn(void)
{
	struct vector_index *ix = list_container(turns.next, struct vector_index, turn.link);
	list_remove(&ix->turn.link);
	list_append(&turns, &ix->turn.link);
	uint64_t requests = ix->turn.requests;
	ix->turn.threads++;

	pthread_mutex_unlock(&mutex);
	do_task(ix);
	pthread_mutex_lock(&mutex);

	if (ix->turn.requests == requests)
		list_remove(&ix->turn.link);
	if (--ix->turn.threads == 0 && ix->turn.is_closing)
		pthread_cond_broadcast(&thread_left);
}

bool vector_linker_step(void)
{
	pthread_mutex_lock(&mutex);
	bool is_asked = !list_empty(&turns);
	if (is_asked)
		take_turn();
	pthread_mutex_unlock(&mutex);
	return is_asked;
}

void vector_linker_run(void)
{
	pthread_mutex_lock(&mutex);
	for (;;) {
		while (list_empty(&turns))
			pthread_cond_wait(&has_requests, &mutex);
		take_turn();
	}
}
