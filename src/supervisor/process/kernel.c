/* Each call is tried, because the version says little: distributions backport calls, and container
 * runtimes filter or emulate them. */
#include "process/process-local.h"

#include <errno.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/region.h"

/* Other errors, such as a shortage of descriptors, are reported where they hurt. */
static void require(long result, const char *name)
{
	if (result < 0 &&
	    (errno == ENOSYS || errno == EPERM || errno == EINVAL || errno == EOPNOTSUPP))
		fatal(EX_CONFIG,
		      "the kernel does not provide %s: %m. Bulkhead needs Linux 5.9 or later, and "
		      "a container's seccomp profile must allow the call",
		      name);
}

static void check_processes(void)
{
	const int pidfd = (int)syscall(SYS_pidfd_open, getpid(), 0u);
	siginfo_t info;

	require(pidfd, "pidfd_open");
	require(close_range(~0u, ~0u, 0), "close_range");
	if (pidfd < 0)
		return;
	require(syscall(SYS_pidfd_send_signal, pidfd, 0, NULL, 0u), "pidfd_send_signal");
	require(waitid(P_PIDFD, (id_t)pidfd, &info, WEXITED | WNOHANG), "waitid with P_PIDFD");
	close(pidfd);
}

static void check_shared_memory(size_t page_bytes)
{
	const int fd = region_create("bulkhead-probe", page_bytes);
	void *page;

	errno = -fd;
	require(fd, "memfd_create with seals");
	if (fd < 0)
		return;
	page = mmap(NULL, page_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	close(fd);
	if (page == MAP_FAILED)
		return;
	require(madvise(page, page_bytes, MADV_DONTDUMP), "madvise with MADV_DONTDUMP");
	require(madvise(page, page_bytes, MADV_DONTFORK), "madvise with MADV_DONTFORK");
	require(madvise(page, page_bytes, MADV_REMOVE), "madvise with MADV_REMOVE");
	munmap(page, page_bytes);
}

/* A page that is in use exists too: this process may have another layout than its children. */
static void check_addresses(size_t page_bytes)
{
	void *last = (void *)(uintptr_t)(BH_MAP_END - page_bytes);
	void *got = mmap(last, page_bytes, PROT_NONE,
			 MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED_NOREPLACE, -1, 0);
	const bool exists = got == last || (got == MAP_FAILED && errno == EEXIST);

	if (got != MAP_FAILED)
		munmap(got, page_bytes);
	if (!exists)
		fatal(EX_CONFIG,
		      "the kernel does not provide the addresses %#llx to %#llx. Bulkhead needs "
		      "47-bit virtual addresses; on ARM64 that is CONFIG_ARM64_VA_BITS_48",
		      BH_MAP_BEGIN, BH_MAP_END);
}

void kernel_check(void)
{
	const size_t page_bytes = (size_t)sysconf(_SC_PAGESIZE);

	require(getrandom(&(char){ 0 }, 1, GRND_NONBLOCK), "getrandom");
	check_processes();
	check_shared_memory(page_bytes);
	check_addresses(page_bytes);
}
