/*
 * For LD_PRELOAD: gives the memory calls the rules of a kernel with pages of BULKHEAD_PAGE_BYTES.
 * Mappings are aligned and lengths rounded up. A call that such a kernel would reject for its
 * alignment aborts, so that callers who ignore the result are caught too.
 */
#include <dlfcn.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static uintptr_t page_bytes(void)
{
	static uintptr_t bytes;

	if (bytes == 0) {
		const char *text = getenv("BULKHEAD_PAGE_BYTES");

		bytes = text ? strtoul(text, NULL, 10) : 4096;
	}
	return bytes;
}

static uintptr_t round_up(uintptr_t n)
{
	return (n + page_bytes() - 1) & ~(page_bytes() - 1);
}

static void check_aligned(uintptr_t n)
{
	if (round_up(n) != n)
		abort();
}

long sysconf(int name)
{
	static long (*real)(int);

	if (!real)
		*(void **)&real = dlsym(RTLD_NEXT, "sysconf");
	if (name == _SC_PHYS_PAGES)
		/* NOLINTNEXTLINE(clang-analyzer-core.DivideZero): the test sets the size */
		return real(name) * real(_SC_PAGESIZE) / (long)page_bytes();
	return name == _SC_PAGESIZE ? (long)page_bytes() : real(name);
}

void *mmap(void *addr, size_t len, int prot, int flags, int fd, off_t offset)
{
	uintptr_t at = (uintptr_t)addr;

	check_aligned(at | (uintptr_t)offset);
	len = round_up(len);
	if (at == 0) {
		long room = syscall(SYS_mmap, 0, len + page_bytes(), PROT_NONE,
				    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

		if (room == -1)
			return MAP_FAILED;
		at = round_up((uintptr_t)room);
		flags |= MAP_FIXED;
	}
	return (void *)syscall(SYS_mmap, at, len, prot, flags, fd, offset);
}

int munmap(void *addr, size_t len)
{
	check_aligned((uintptr_t)addr);
	return (int)syscall(SYS_munmap, addr, round_up(len));
}

int madvise(void *addr, size_t len, int advice)
{
	check_aligned((uintptr_t)addr);
	return (int)syscall(SYS_madvise, addr, round_up(len), advice);
}
