/* For LD_PRELOAD: while the file $BULKHEAD_FULL begins with 1, a watch for hangups fails as it does
 * at fs.epoll.max_user_watches. The file is mapped, since the sandbox forbids opening it. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static const volatile char *is_full;

__attribute__((constructor)) static void map_file(void)
{
	const char *path = getenv("BULKHEAD_FULL");
	const int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;

	is_full = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0);
	if (is_full == MAP_FAILED)
		abort();
	close(fd);
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int epoll_ctl(int set, int operation, int fd, struct epoll_event *event)
{
	if (operation == EPOLL_CTL_ADD && event->events == EPOLLRDHUP && *is_full == '1') {
		errno = ENOSPC;
		return -1;
	}
	return (int)syscall(SYS_epoll_ctl, set, operation, fd, event);
}
