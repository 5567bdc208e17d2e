/* For LD_PRELOAD: makes the disk hang for every thread but a process' first, which leaves the WAL
 * threads. The first byte of the file BULKHEAD_HUNG_WAL says what hangs: 's' syncs, 'w' writes. The
 * file is mapped, because the sandbox lets a worker open nothing. */
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static const volatile char *hung;
static _Thread_local int is_first_thread;

__attribute__((constructor)) static void map_switch(void)
{
	const char *path = getenv("BULKHEAD_HUNG_WAL");
	int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;

	hung = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0);
	if (hung == MAP_FAILED)
		abort();
	close(fd);
	is_first_thread = 1;
}

static void hang_while(char what)
{
	while (!is_first_thread && *hung == what)
		(void)poll(NULL, 0, 10);
}

int fdatasync(int fildes)
{
	hang_while('s');
	return (int)syscall(SYS_fdatasync, fildes);
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
	hang_while('w');
	return syscall(SYS_pwrite64, fd, buf, n, offset);
}
