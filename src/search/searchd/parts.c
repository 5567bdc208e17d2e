/* The caller runs every part that no other thread has begun, and waits only for threads that are
 * running. So it ends even if the pool has no idle thread. */
#include "searchd-local.h"

struct work {
	struct list link;
	void (*run)(void *arg, unsigned part);
	void *arg;
	unsigned count;
	_Atomic unsigned next;
	unsigned threads; /* other than the caller, which frees this when none is left */
};

static struct list offered = { &offered, &offered };
static pthread_cond_t has_left = PTHREAD_COND_INITIALIZER;

static void run_parts(void *work)
{
	struct work *w = work;
	for (unsigned part; (part = w->next++) < w->count;)
		w->run(w->arg, part);
}

static void leave(void *work)
{
	((struct work *)work)->threads--;
	pthread_cond_broadcast(&has_left);
}

bool parts_take_task(struct task *ret)
{
	list_each (it, &offered) {
		struct work *w = list_container(it, struct work, link);
		if (w->next >= w->count || w->threads + 1 >= w->count)
			continue;
		if (ret) {
			w->threads++;
			*ret = (struct task){ run_parts, leave, w };
		}
		return true;
	}
	return false;
}

void parts_run(void (*run)(void *arg, unsigned part), void *arg, unsigned count)
{
	struct work w = { .run = run, .arg = arg, .count = count };
	searchd_lock();
	list_append(&offered, &w.link);
	searchd_unlock();
	searchd_wake();
	run_parts(&w);
	searchd_lock();
	list_remove(&w.link);
	while (w.threads > 0)
		pthread_cond_wait(&has_left, &searchd.mutex);
	searchd_unlock();
}
