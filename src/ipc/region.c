/* Shared segments. The supervisor creates them; every role maps what it was handed.
 *
 * Invariants:
 *  - A segment never changes its size after creation (sealed), so a mapping cannot fault with
 *    SIGBUS because somebody truncated the file.
 *  - A descriptor opened read-only stays so: mapping it writable, mprotect(2) to write,
 *    ftruncate(2) and hole punching fail in the kernel, because the open file description has no
 *    FMODE_WRITE.
 *  - Segments are neither in core dumps (a dump would instantiate the whole sparse arena) nor
 *    inherited by fork(2) (a helper process must not keep a dead worker's memory writable).
 *  - Inside the reserved window a fixed mapping can only replace reservation: the pieces in use are
 *    kept in a table, because MAP_FIXED itself would silently replace anything.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/region.h"

#ifndef MFD_NOEXEC_SEAL
#define MFD_NOEXEC_SEAL 0x0008U /* Linux 6.3 */
#endif

/* An arena and a shardpage of every shard; nothing else has a fixed address. */
enum { REGION_PIECES_MAX = 2 * BH_SHARDS_MAX };

#define STACK_BYTES_MAX (64u << 20)

struct region_piece {
	uintptr_t begin, end;
};

static struct {
	bool reserved;
	unsigned count;
	struct region_piece piece[REGION_PIECES_MAX];
} window;

static uint64_t page_bytes(void)
{
	return (uint64_t)sysconf(_SC_PAGESIZE);
}

/* Kernels before 6.3 do not know MFD_NOEXEC_SEAL; later ones may insist on it (vm.memfd_noexec). */
static int memfd_open(const char *name)
{
	int fd = memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING | MFD_NOEXEC_SEAL);

	if (fd < 0 && errno == EINVAL)
		fd = memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING);
	return fd;
}

int region_create(const char *name, uint64_t bytes)
{
	int fd, error;

	BH_ASSERT(bytes > 0 && bytes <= INT64_MAX);
	fd = memfd_open(name);
	if (fd < 0)
		return -errno;
	if (ftruncate(fd, (off_t)bytes) == 0 &&
	    fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) == 0 &&
	    fchmod(fd, 0) == 0)
		return fd;
	error = errno;
	close(fd);
	return -error;
}

/* Opening /proc/self/fd/N asks for permission by mode again, so the owner must have the right to
 * read for that moment, unless it is root. Nobody gains by it: the owner may change the mode
 * anyway, and for other uids it stays 0. A death in between leaves 0400, which the next call puts
 * right. */
int region_reopen_readonly(int fd)
{
	char path[32];
	int readonly, error;

	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	if (fchmod(fd, S_IRUSR) != 0)
		return -errno;
	readonly = open(path, O_RDONLY | O_CLOEXEC);
	error = errno;
	if (fchmod(fd, 0) != 0 && readonly >= 0) {
		error = errno;
		close(readonly);
		readonly = -1;
	}
	return readonly >= 0 ? readonly : -error;
}

int64_t region_bytes(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 ? (int64_t)st.st_size : -errno;
}

static bool has_name(int fd, const char *name)
{
	char path[32], want[128], is[128];
	ssize_t n;

	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	snprintf(want, sizeof(want), "/memfd:%s (deleted)", name);
	n = readlink(path, is, sizeof(is) - 1);
	if (n < 0)
		return false;
	is[n] = '\0';
	return strcmp(is, want) == 0;
}

/* A death inside region_reopen_readonly() leaves the owner's right to read. */
const char *region_refusal(int fd, const char *name, uint64_t bytes)
{
	const int wanted = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL;
	const int unwanted = F_SEAL_WRITE | F_SEAL_FUTURE_WRITE;
	int seals = fcntl(fd, F_GET_SEALS);
	struct stat st;

	if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || seals < 0)
		return "it is not shared memory";
	if (!has_name(fd, name))
		return "its name does not match";
	if (st.st_size < 0 || (uint64_t)st.st_size != bytes)
		return "its size does not match";
	if ((seals & wanted) != wanted || (seals & unwanted) != 0)
		return "it lacks the required seals";
	if (st.st_uid != geteuid() || (st.st_mode & 07777 & ~(mode_t)S_IRUSR) != 0)
		return "its permissions let other users open it";
	if ((fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDWR)
		return "it is not open for writing";
	return NULL;
}

static bool reserve(uint64_t begin, uint64_t bytes, int fixed_flag)
{
	void *want = (void *)(uintptr_t)begin;
	void *got = mmap(want, bytes, PROT_NONE,
			 MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | fixed_flag, -1, 0);

	if (got == want)
		return true;
	if (got != MAP_FAILED) /* a kernel before 4.17 takes MAP_FIXED_NOREPLACE for a hint */
		munmap(got, bytes);
	return false;
}

/* fork() left holes where the segments were: closes them again. */
static void window_after_fork(void)
{
	for (unsigned i = 0; i < window.count; i++)
		reserve(window.piece[i].begin, window.piece[i].end - window.piece[i].begin,
			MAP_FIXED);
	window.count = 0;
}

bool region_reserve_window(void)
{
	if (window.reserved)
		return true;
	if (!reserve(BH_MAP_BEGIN, BH_MAP_END - BH_MAP_BEGIN, MAP_FIXED_NOREPLACE))
		return false;
	if (pthread_atfork(NULL, NULL, window_after_fork) != 0) {
		munmap((void *)(uintptr_t)BH_MAP_BEGIN, BH_MAP_END - BH_MAP_BEGIN);
		return false;
	}
	window.reserved = true;
	return true;
}

void region_require_window(void)
{
	if (region_reserve_window())
		return;
	fatal(EX_CONFIG, "cannot reserve the addresses %#llx to %#llx for shared memory: %s",
	      BH_MAP_BEGIN, BH_MAP_END,
	      errno == EEXIST
		      ? "they are in use; check ulimit -s and vm.legacy_va_layout"
		      : "check ulimit -v, and that the kernel has 47-bit addresses or more");
}

void region_limit_stack(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_STACK, &limit) != 0 || limit.rlim_cur <= STACK_BYTES_MAX)
		return;
	limit.rlim_cur = STACK_BYTES_MAX;
	(void)setrlimit(RLIMIT_STACK, &limit); /* lowering cannot fail */
}

static bool in_window(uint64_t address, uint64_t bytes)
{
	return window.reserved && address >= BH_MAP_BEGIN && address < BH_MAP_END &&
	       bytes <= BH_MAP_END - address;
}

static bool piece_is_free(uint64_t address, uint64_t bytes)
{
	for (unsigned i = 0; i < window.count; i++)
		if (address < window.piece[i].end && window.piece[i].begin < address + bytes)
			return false;
	return window.count < REGION_PIECES_MAX;
}

void *region_map(int fd, uint64_t address, uint64_t bytes, bool writable)
{
	bool piece = address != 0 && in_window(address, bytes);
	int flags = MAP_SHARED | MAP_NORESERVE;
	void *base;

	if (piece && !piece_is_free(address, bytes)) {
		errno = EEXIST;
		return NULL;
	}
	if (address != 0)
		flags |= piece ? MAP_FIXED : MAP_FIXED_NOREPLACE;
	base = mmap((void *)(uintptr_t)address, bytes,
		    writable ? PROT_READ | PROT_WRITE : PROT_READ, flags, fd, 0);
	if (base == MAP_FAILED)
		return NULL;
	if (address != 0 && (uintptr_t)base != address) {
		munmap(base, bytes);
		errno = EEXIST;
		return NULL;
	}
	if (piece)
		window.piece[window.count++] = (struct region_piece){ address, address + bytes };
	if (madvise(base, bytes, MADV_DONTDUMP) != 0 || madvise(base, bytes, MADV_DONTFORK) != 0) {
		int error = errno;

		region_unmap(base, bytes);
		errno = error;
		return NULL;
	}
	return base;
}

void region_unmap(void *base, uint64_t bytes)
{
	if (base == NULL)
		return;
	for (unsigned i = 0; i < window.count; i++) {
		if (window.piece[i].begin != (uintptr_t)base)
			continue;
		BH_ASSERT(window.piece[i].end - window.piece[i].begin == bytes);
		if (!reserve((uintptr_t)base, bytes, MAP_FIXED))
			panic("region: cannot reserve %p again: errno %d", base, errno);
		window.piece[i] = window.piece[--window.count];
		return;
	}
	if (munmap(base, bytes) != 0)
		panic("region: munmap(%p): errno %d", base, errno);
}

/* Between addresses that are aligned alike, the kernel moves whole page tables. */
void *region_move_aside(void *base, uint64_t bytes)
{
	const uintptr_t alignment = 1ul << 30;
	char *space = mmap(NULL, bytes + alignment, PROT_NONE,
			   MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	void *moved = MAP_FAILED;

	if (space != MAP_FAILED) {
		const uintptr_t skip = alignment - (uintptr_t)space % alignment;

		moved = mremap(base, bytes, bytes, MREMAP_MAYMOVE | MREMAP_FIXED, space + skip);
		(void)munmap(space, moved != MAP_FAILED ? skip : skip + bytes);
		(void)munmap(space + skip + bytes, alignment - skip);
	}
	region_unmap(base, bytes);
	return moved != MAP_FAILED ? moved : NULL;
}

int region_punch(void *base, uint64_t offset, uint64_t bytes)
{
	uintptr_t mask = page_bytes() - 1, at = (uintptr_t)base + offset;
	uintptr_t begin = (at + mask) & ~mask, end = (at + bytes) & ~mask;

	if (begin >= end)
		return 0;
	return madvise((void *)begin, end - begin, MADV_REMOVE) == 0 ? 0 : -errno;
}

void region_populate(void *address, uint64_t bytes)
{
	uintptr_t skew = (uintptr_t)address & (page_bytes() - 1);

	(void)madvise((uint8_t *)address - skew, bytes + skew, MADV_POPULATE_WRITE);
}

void region_advise_huge(void *base, uint64_t bytes, bool wanted)
{
	/* EINVAL: a kernel without them. */
	(void)madvise(base, bytes, wanted ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
}

/* Writes one byte where a huge page fits and looks what it cost. Address space for two, because
 * the page must be aligned in memory as it is in the file. */
static int64_t probe_mapped(int fd, uint8_t *reserved, int advice)
{
	uintptr_t mask = REGION_HUGE_BYTES - 1;
	uint8_t *at = (uint8_t *)(((uintptr_t)reserved + mask) & ~mask);
	struct stat st;

	if (mmap(at, REGION_HUGE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, fd, 0) ==
	    MAP_FAILED)
		return -errno;
	(void)madvise(at, REGION_HUGE_BYTES, advice);
	*at = 1;
	if (fstat(fd, &st) != 0)
		return -errno;
	return (int64_t)st.st_blocks * 512;
}

static int64_t probe(int advice)
{
	int fd = region_create("bulkhead-probe", REGION_HUGE_BYTES);
	void *reserved;
	int64_t bytes;

	if (fd < 0)
		return fd;
	reserved = mmap(NULL, 2 * REGION_HUGE_BYTES, PROT_NONE,
			MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	bytes = reserved == MAP_FAILED ? -errno : probe_mapped(fd, reserved, advice);
	if (reserved != MAP_FAILED)
		munmap(reserved, 2 * REGION_HUGE_BYTES);
	close(fd);
	return bytes;
}

int64_t region_probe_page_bytes(bool wanted)
{
	return probe(wanted ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
}

bool region_has_small_pages(void)
{
	return probe(MADV_NORMAL) == (int64_t)page_bytes();
}

enum { ADVICE_COLLAPSE = 25 }; /* MADV_COLLAPSE, which glibc 2.36 lacks */

bool region_can_collapse(void)
{
	return madvise(NULL, 0, ADVICE_COLLAPSE) == 0;
}

void region_collapse(void *address)
{
	(void)madvise(address, REGION_HUGE_BYTES, ADVICE_COLLAPSE);
}
