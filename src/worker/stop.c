/* The end of a worker that gives way to a successor. */
#include <sysexits.h>
#include <unistd.h>

#include "checkpoint/saver.h"
#include "stop.h"
#include "wal/log.h"
#include "worker.h"

/* DONE is the last store to shared memory. */
_Noreturn void worker_stop(struct worker *w)
{
	crashpage_set_phase(w->crash, CRASH_PHASE_STOPPING);
	saver_stop(w);
	log_stop(w);
	atomic_store_explicit(&w->page->state, SHARD_DOWN, memory_order_release);
	crashpage_set_phase(w->crash, CRASH_PHASE_DONE);
	_exit(EX_OK);
}
