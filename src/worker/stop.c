/* The end of a worker that gives way to a successor. */
#include <sysexits.h>
#include <unistd.h>

#include "checkpoint/checkpoint.h"
#include "worker-local.h"
#include "wal/wal.h"

/* DONE is the last store to shared memory. */
static void finish(struct worker *w)
{
	crashpage_set_phase(w->crash, CRASH_PHASE_STOPPING);
	saver_stop(w);
	log_stop(w);
	atomic_store_explicit(&w->page->state, SHARD_DOWN, memory_order_release);
	crashpage_set_phase(w->crash, CRASH_PHASE_DONE);
}

_Noreturn void worker_stop(struct worker *w)
{
	finish(w);
	_exit(EX_OK);
}

_Noreturn void worker_retire(struct worker *w)
{
	enum { DELAY_US = 250 * 1000 }; /* longer than a reshard's usual pause */
	finish(w);
	usleep(DELAY_US);
	_exit(EX_OK);
}
