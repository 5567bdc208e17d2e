/* When a thread ends, the kernel walks its list of robust futexes, and marks each word that holds
 * the thread's id. The thread runs no instruction after that. This list replaces the C library's,
 * which only robust mutexes use, and the worker has none. */
#include "worker-local.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/ipc/fence.h"

static struct robust_list_head head;
static struct robust_list entry = { &head.list };

void life_prepare(struct fence_words *own)
{
	head.list.next = &entry;
	head.futex_offset = (long)((uintptr_t)&own->life - (uintptr_t)&entry);
	if (syscall(SYS_set_robust_list, &head, sizeof(head)) != 0)
		log_warn(
			"set_robust_list: %m; only the supervisor will notice this worker's death");
}

void life_begin(struct fence_words *own)
{
	atomic_store_explicit(&own->life, (uint32_t)gettid(), memory_order_release);
	/* Before any request's REQUEST_WITHDRAWN is read (proxy/routing/absent.c). */
	atomic_thread_fence(memory_order_seq_cst);
}
