/* The state that the modules of bulkhead-search share (ADR 129).
 *
 * One mutex guards all state of this program, and every function expects it to be held unless it
 * says otherwise. Whatever may take long is a task, which runs without the mutex.
 */
#ifndef BULKHEAD_SEARCH_SEARCHD_SEARCHD_H
#define BULKHEAD_SEARCH_SEARCHD_SEARCHD_H

#include <pthread.h>

#include "bulkhead/base/list.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/search/changes/reader.h"
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/ipc/crashpage.h"
#include "bulkhead/ipc/searchpage.h"

enum { TICK_MS = 100 };

/* The epoll tokens other than a proxy's slot. */
enum { EVENT_WAKE = BH_PROXIES_MAX, EVENT_CHANGES };

struct task {
	void (*run)(void *arg);    /* without the mutex */
	void (*finish)(void *arg); /* with it */
	void *arg;
};

struct searchd {
	pthread_mutex_t mutex;
	uint32_t generation;
	struct settings settings;
	struct crashpage *crash;
	const struct clockpage *clock;
	struct searchpage *page;
	unsigned shards;
	struct arena_view views[BH_SHARDS_MAX];
	struct changes_reader *changes;
	uint64_t changes_due_ms; /* of the next changes_step(); 0: at once */
	struct search_cursors *cursors;
	struct list indexes; /* including dropped ones that are not freed yet */
	struct list active;  /* those that may have work; see index_activate() */
	/* The latest cut that a search has had to wait for, and when it began to. */
	uint64_t awaited_cut, awaited_ms;
	int epoll, wake;
	bool is_going, is_stopping, stops_after_save;
	bool is_outdated; /* other shards have replaced its own */
};
extern struct searchd searchd;

void searchd_lock(void);
void searchd_unlock(void);
/* Wakes one idle thread. It needs no mutex. */
void searchd_wake(void);
/* Has one idle thread woken for each edge of `events`. `operation` is that of epoll_ctl(2). */
void searchd_watch(int operation, int fd, uint32_t events, uint32_t token);
/* Returns changes_mark(), and schedules the work that it may need. */
uint64_t searchd_mark(void);
/* Notes that a search needs this cut. */
void searchd_await(uint64_t cut);

#endif
