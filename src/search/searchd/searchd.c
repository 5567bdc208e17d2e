#include "searchd.h"

#include <sys/epoll.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/doorbell.h"

struct searchd searchd = { .mutex = PTHREAD_MUTEX_INITIALIZER,
			   .indexes = { &searchd.indexes, &searchd.indexes },
			   .active = { &searchd.active, &searchd.active } };

void searchd_lock(void)
{
	pthread_mutex_lock(&searchd.mutex);
}

void searchd_unlock(void)
{
	pthread_mutex_unlock(&searchd.mutex);
}

void searchd_wake(void)
{
	doorbell_kick(searchd.wake);
}

void searchd_watch(int operation, int fd, uint32_t events, uint32_t token)
{
	struct epoll_event event = { .events = events | EPOLLET, .data.u32 = token };
	if (epoll_ctl(searchd.epoll, operation, fd, &event) != 0)
		fatal(EX_OSERR, "epoll_ctl: %m");
}

uint64_t searchd_mark(void)
{
	const uint64_t mark = changes_mark(searchd.changes);
	if (mark > changes_last_cut(searchd.changes))
		searchd.changes_due_ms = 0;
	return mark;
}

void searchd_await(uint64_t cut)
{
	if (cut <= changes_last_cut(searchd.changes))
		return;
	searchd.awaited_cut = cut;
	searchd.awaited_ms = clock_mono_ms();
}
