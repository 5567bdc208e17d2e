#include "vector.h"

#include <pthread.h>
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"

/* A heap that one large search has grown beyond this is not kept. */
#define KEPT_CANDIDATES_MAX 16384

static pthread_once_t once = PTHREAD_ONCE_INIT;
static pthread_key_t key;

static inline void sift_up(struct candidate *at, size_t i, struct candidate c)
{
	for (; i > 0 && at[(i - 1) / 2].distance < c.distance; i = (i - 1) / 2)
		at[i] = at[(i - 1) / 2];
	at[i] = c;
}

void candidates_push(struct candidates *heap, double distance, uint32_t id)
{
	MEM_MAKE_ROOM(heap->at, heap->count, heap->capacity, 64);
	sift_up(heap->at, heap->count++, (struct candidate){ distance, id });
}

/* Moves the hole down to a leaf first, which needs no unpredictable branch. */
struct candidate candidates_pop(struct candidates *heap)
{
	struct candidate *at = heap->at, top = at[0];
	size_t last = --heap->count, hole = 0;
	for (size_t child = 1; child < last; child = 2 * hole + 1) {
		child += (child + 1 < last) & (at[child + 1].distance > at[child].distance);
		at[hole] = at[child];
		hole = child;
	}
	sift_up(at, hole, at[last]);
	return top;
}

void candidates_sort(struct candidates *heap)
{
	for (struct candidates rest = *heap; rest.count > 1;) {
		struct candidate top = candidates_pop(&rest);
		heap->at[rest.count] = top;
	}
}

static void empty(struct candidates *heap)
{
	heap->count = 0;
	if (heap->capacity > KEPT_CANDIDATES_MAX) {
		mem_free(heap->at);
		*heap = (struct candidates){ 0 };
	}
}

static void destroy(void *workspace)
{
	struct workspace *w = workspace;
	mem_free(w->frontier.at);
	mem_free(w->found.at);
	mem_free(w->visited);
	mem_free(w);
}

static void create_key(void)
{
	if (pthread_key_create(&key, destroy))
		panic("cannot create a thread-local key");
}

struct workspace *workspace_reset(uint32_t nodes)
{
	pthread_once(&once, create_key);
	struct workspace *w = pthread_getspecific(key);
	if (!w) {
		w = mem_calloc(1, sizeof(*w));
		pthread_setspecific(key, w);
	}
	if (w->words <= nodes / 64) {
		mem_free(w->visited);
		w->words = nodes / 64 + 1;
		w->visited = mem_calloc(w->words, sizeof(*w->visited));
	} else if (w->visits >= TOUCHED_MAX) {
		memset(w->visited, 0, w->words * sizeof(*w->visited));
	} else {
		for (size_t i = 0; i < w->visits; i++)
			w->visited[w->touched[i]] = 0;
	}
	w->visits = 0;
	empty(&w->frontier);
	empty(&w->found);
	return w;
}
