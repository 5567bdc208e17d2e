#include "bulkhead/ipc/region.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "bulkhead/ipc/limits.h"
#include "test_base.h"
#include "test_child.h"

#define BYTES (256u << 10)
#define NOBODY 65534

/* A check inside a child: says where and ends the child. */
#define CHILD_CHECK(expr) \
	do { \
		if (!(expr)) { \
			dprintf(STDERR_FILENO, "%d: %s (errno %d)\n", __LINE__, #expr, errno); \
			_exit(1); \
		} \
	} while (0)

static int readonly_fd;

static int must_create(void)
{
	int fd = region_create("test", BYTES);

	ck_assert_int_ge(fd, 0);
	return fd;
}

START_TEST(test_created_sealed_and_without_mode)
{
	int fd = must_create();
	int seals = fcntl(fd, F_GET_SEALS);
	struct stat st;

	ck_assert_int_eq(fstat(fd, &st), 0);
	ck_assert_uint_eq(st.st_mode & 07777, 0);
	ck_assert_int_eq(st.st_blocks, 0);
	ck_assert_int_eq(region_bytes(fd), BYTES);
	ck_assert_int_eq(seals & (F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL),
			 F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL);
	ck_assert_int_eq(fcntl(fd, F_GETFD), FD_CLOEXEC);
	ck_assert(ftruncate(fd, BYTES / 2) != 0 && errno == EPERM);
	ck_assert(ftruncate(fd, BYTES * 2) != 0 && errno == EPERM);
	close(fd);
	ck_assert_int_eq(region_bytes(fd), -EBADF);
}
END_TEST

/* What a role that holds only `readonly_fd` must not be able to do, whoever it runs as. */
static void try_to_write(void)
{
	void *p;

	CHILD_CHECK(region_map(readonly_fd, 0, BYTES, true) == NULL && errno == EACCES);
	p = region_map(readonly_fd, 0, BYTES, false);
	CHILD_CHECK(p != NULL);
	CHILD_CHECK(mprotect(p, BYTES, PROT_READ | PROT_WRITE) != 0 && errno == EACCES);
	CHILD_CHECK(region_punch(p, 0, BYTES) < 0);
	CHILD_CHECK(fallocate(readonly_fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, BYTES) !=
		    0);
	CHILD_CHECK(ftruncate(readonly_fd, 0) != 0);
	CHILD_CHECK(write(readonly_fd, "x", 1) != 1 && errno == EBADF);
	CHILD_CHECK(strcmp(p, "data") == 0);
}

static void try_to_reopen_as_nobody(void)
{
	char path[64];

	CHILD_CHECK(setgid(NOBODY) == 0 && setuid(NOBODY) == 0);
	snprintf(path, sizeof(path), "/proc/self/fd/%d", readonly_fd);
	CHILD_CHECK(open(path, O_RDWR) < 0 && errno == EACCES);
	CHILD_CHECK(open(path, O_WRONLY) < 0 && errno == EACCES);
	CHILD_CHECK(fchmod(readonly_fd, 0600) != 0 && errno == EPERM);
	try_to_write();
}

/* The supervisor may run as any user: create, reopen, and the mode is 0 again. */
static void supervise_as_nobody(void)
{
	struct stat st;
	int fd, ro;

	CHILD_CHECK(geteuid() != 0 || (setgid(NOBODY) == 0 && setuid(NOBODY) == 0));
	fd = region_create("test", BYTES);
	CHILD_CHECK(fd >= 0);
	for (int i = 0; i < 2; i++) {
		char *p;

		ro = region_reopen_readonly(fd);
		CHILD_CHECK(ro >= 0 && fstat(ro, &st) == 0 && (st.st_mode & 07777) == 0);
		p = region_map(ro, 0, BYTES, false);
		CHILD_CHECK(p != NULL && p[0] == 0);
		close(ro);
	}
}

START_TEST(test_readonly_stays_readonly)
{
	int fd = must_create();
	char *p = region_map(fd, 0, BYTES, true);
	struct child c;

	ck_assert_ptr_nonnull(p);
	snprintf(p, BYTES, "data");
	readonly_fd = region_reopen_readonly(fd);
	ck_assert_int_ge(readonly_fd, 0);
	ck_assert_int_eq(fcntl(readonly_fd, F_GETFD), FD_CLOEXEC);
	ck_assert_int_eq(fcntl(readonly_fd, F_GETFL) & O_ACCMODE, O_RDONLY);
	region_unmap(p, BYTES);
	close(fd);
	child_run(&c, try_to_write);
	assert_exited(&c, 0);
	if (geteuid() == 0) {
		child_run(&c, try_to_reopen_as_nobody);
		assert_exited(&c, 0);
	}
	close(readonly_fd);
}
END_TEST

START_TEST(test_unprivileged_supervisor)
{
	struct child c;

	child_run(&c, supervise_as_nobody);
	assert_exited(&c, 0);
	ck_assert_int_eq(region_reopen_readonly(-1), -EBADF);
}
END_TEST

static void assert_refused(int fd, const char *name, uint64_t bytes, const char *why)
{
	const char *got = region_refusal(fd, name, bytes);

	ck_assert_msg(got && strstr(got, why), "got '%s', want '%s'", got ? got : "(taken)", why);
}

/* What comes back from outside is taken only if it is exactly what was given away. */
START_TEST(test_refusal_of_what_is_not_ours)
{
	int fd = must_create(), ro = region_reopen_readonly(fd), other, pair[2];
	const int seals = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL;

	ck_assert_ptr_null(region_refusal(fd, "test", BYTES));
	ck_assert_int_eq(fchmod(fd, 0400), 0); /* died while it opened the read-only twin */
	ck_assert_ptr_null(region_refusal(fd, "test", BYTES));
	assert_refused(fd, "tes", BYTES, "name");
	assert_refused(fd, "test2", BYTES, "name");
	assert_refused(fd, "test", BYTES * 2, "size");
	assert_refused(ro, "test", BYTES, "writing");
	ck_assert_int_eq(fchmod(fd, 0440), 0);
	assert_refused(fd, "test", BYTES, "other users");
	assert_refused(-1, "test", BYTES, "not shared memory");
	ck_assert_int_eq(pipe(pair), 0);
	assert_refused(pair[1], "test", BYTES, "not shared memory");

	other = memfd_create("test", MFD_ALLOW_SEALING);
	ck_assert_int_eq(ftruncate(other, BYTES), 0);
	ck_assert_int_eq(fchmod(other, 0), 0);
	assert_refused(other, "test", BYTES, "seals");
	ck_assert_int_eq(fcntl(other, F_ADD_SEALS, seals | F_SEAL_WRITE), 0);
	assert_refused(other, "test", BYTES, "seals");
}
END_TEST

START_TEST(test_punch_whole_pages_only)
{
	int fd = must_create();
	uint8_t *p = region_map(fd, 0, BYTES, true);
	uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
	struct stat st;

	ck_assert_ptr_nonnull(p);
	memset(p, 0xaa, 4 * page);
	ck_assert_int_eq(region_punch(p, page - 1, 2 * page + 1), 0); /* pages 1 and 2 */
	ck_assert_uint_eq(p[page - 1], 0xaa);
	ck_assert_uint_eq(p[page], 0);
	ck_assert_uint_eq(p[3 * page - 1], 0);
	ck_assert_uint_eq(p[3 * page], 0xaa);
	memset(p, 0xaa, 4 * page);
	ck_assert_int_eq(region_punch(p, 1, page), 0); /* no whole page inside */
	ck_assert_int_eq(region_punch(p, 1, 2 * page - 2), 0);
	ck_assert_uint_eq(p[1], 0xaa);
	ck_assert_uint_eq(p[page], 0xaa);
	ck_assert_int_eq(region_punch(p, page, 2 * page - 1), 0);
	ck_assert_uint_eq(p[page], 0);
	ck_assert_uint_eq(p[2 * page], 0xaa);
	ck_assert_int_eq(region_punch(p, 0, BYTES), 0);
	ck_assert_int_eq(fstat(fd, &st), 0);
	ck_assert_int_eq(st.st_blocks, 0);
	region_unmap(p, BYTES);
	close(fd);
}
END_TEST

/* True if the mapping that holds `p` has this word among its VmFlags. */
static bool has_vm_flag(const void *p, const char *flag)
{
	FILE *f = fopen("/proc/self/smaps", "r");
	unsigned long begin, end;
	bool inside = false, found = false;
	char line[512];

	ck_assert_ptr_nonnull(f);
	while (fgets(line, sizeof(line), f)) {
		if (sscanf(line, "%lx-%lx ", &begin, &end) == 2)
			inside = begin <= (uintptr_t)p && (uintptr_t)p < end;
		else if (inside && strncmp(line, "VmFlags:", 8) == 0)
			found = strstr(line, flag) != NULL;
	}
	fclose(f);
	return found;
}

static uint8_t *segment_at_arena;
static int segment_fd;

/* The segment has not come along, its place is reserved, and the child can map it again itself. */
static void look_after_fork(void)
{
	unsigned char page;

	CHILD_CHECK(mincore(segment_at_arena, 1, &page) == 0 && page == 0);
	CHILD_CHECK(mmap(segment_at_arena, BYTES, PROT_READ,
			 MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0) == MAP_FAILED);
	CHILD_CHECK(region_map(segment_fd, BH_ARENA_BASE, BYTES, false) == segment_at_arena);
	CHILD_CHECK(segment_at_arena[0] == 7);
}

START_TEST(test_fixed_addresses_in_the_window)
{
	struct child c;

	segment_fd = must_create();
	ck_assert(region_reserve_window());
	ck_assert(region_reserve_window());
	segment_at_arena = region_map(segment_fd, BH_ARENA_BASE, BYTES, true);
	ck_assert_ptr_eq(segment_at_arena, (void *)(uintptr_t)BH_ARENA_BASE);
	segment_at_arena[0] = 7;
	ck_assert(has_vm_flag(segment_at_arena, " dd")); /* not dumped */
	ck_assert(has_vm_flag(segment_at_arena, " dc")); /* not copied by fork */

	/* Overlaps are refused, neighbours are not. */
	ck_assert_ptr_null(region_map(segment_fd, BH_ARENA_BASE, BYTES, true));
	ck_assert_int_eq(errno, EEXIST);
	ck_assert_ptr_null(region_map(segment_fd, BH_ARENA_BASE + BYTES / 2, BYTES, true));
	ck_assert_ptr_nonnull(region_map(segment_fd, BH_ARENA_BASE + BYTES, BYTES, false));
	ck_assert_ptr_nonnull(region_map(segment_fd, BH_MAP_END - BYTES, BYTES, false));
	ck_assert_ptr_null(region_map(segment_fd, BH_MAP_END - BYTES / 2, BYTES, false));
	ck_assert_uint_eq(((uint8_t *)(uintptr_t)(BH_ARENA_BASE + BYTES))[0], 7);

	child_run(&c, look_after_fork);
	assert_exited(&c, 0);

	region_unmap(segment_at_arena, BYTES);
	ck_assert_ptr_eq(region_map(segment_fd, BH_ARENA_BASE, BYTES, true), segment_at_arena);
	region_unmap(segment_at_arena, BYTES);
	ck_assert_ptr_eq(mmap(segment_at_arena, BYTES, PROT_READ,
			      MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0),
			 MAP_FAILED);
	close(segment_fd);
}
END_TEST

START_TEST(test_fixed_address_without_reservation)
{
	int fd = must_create();
	void *p = region_map(fd, BH_ARENA_BASE, BYTES, true);

	ck_assert_ptr_eq(p, (void *)(uintptr_t)BH_ARENA_BASE);
	ck_assert_ptr_null(region_map(fd, BH_ARENA_BASE, BYTES, true));
	ck_assert_int_eq(errno, EEXIST);
	ck_assert(!region_reserve_window());
	region_unmap(p, BYTES);
	ck_assert(region_reserve_window());
	close(fd);
}
END_TEST

START_TEST(test_kernel_chooses)
{
	int fd = must_create();
	uint8_t *p = region_map(fd, 0, BYTES, true);
	uint8_t *q = region_map(fd, 0, BYTES, false);

	ck_assert(p && q && p != q);
	p[BYTES - 1] = 3;
	ck_assert_uint_eq(q[BYTES - 1], 3);
	ck_assert(has_vm_flag(p, " dd") && has_vm_flag(p, " dc"));
	region_unmap(p, BYTES);
	region_unmap(q, BYTES);
	region_unmap(NULL, BYTES);
	close(fd);
	ck_assert_ptr_null(region_map(fd, 0, BYTES, false));
	ck_assert_int_eq(errno, EBADF);
}
END_TEST

/* The word in brackets of shmem_enabled, or "" on a kernel without huge pages. */
static void huge_page_policy(char word[32])
{
	FILE *f = fopen("/sys/kernel/mm/transparent_hugepage/shmem_enabled", "r");
	char line[256] = "";

	word[0] = '\0';
	if (f == NULL)
		return;
	if (fgets(line, sizeof(line), f) != NULL && strchr(line, '['))
		sscanf(strchr(line, '[') + 1, "%31[a-z_]", word);
	fclose(f);
}

/* What is told is what the kernel does: its own file says what may be expected. */
START_TEST(test_page_size_is_found_out)
{
	int64_t page = sysconf(_SC_PAGESIZE);
	int64_t huge = region_probe_page_bytes(true), small = region_probe_page_bytes(false);
	char policy[32];

	huge_page_policy(policy);
	ck_assert_int_ge(huge, page);
	ck_assert_int_le(huge, REGION_HUGE_BYTES);
	ck_assert_int_eq(huge % page, 0);
	if (strcmp(policy, "never") == 0 || strcmp(policy, "deny") == 0 || policy[0] == '\0')
		ck_assert_int_eq(huge, page);
	if (strcmp(policy, "force") != 0)
		ck_assert_int_eq(small, page);
}
END_TEST

START_TEST(test_advice_on_huge_pages)
{
	int fd = region_create("test", 2 * REGION_HUGE_BYTES);
	uint8_t *p = region_map(fd, 0, 2 * REGION_HUGE_BYTES, true);

	ck_assert_ptr_nonnull(p);
	region_advise_huge(p, 2 * REGION_HUGE_BYTES, true);
	if (access("/sys/kernel/mm/transparent_hugepage", F_OK) == 0)
		ck_assert(has_vm_flag(p, " hg"));
	region_advise_huge(p, 2 * REGION_HUGE_BYTES, false);
	ck_assert(!has_vm_flag(p, " hg"));
	region_unmap(p, 2 * REGION_HUGE_BYTES);
	close(fd);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_created_sealed_and_without_mode),
		TEST(test_readonly_stays_readonly),
		TEST(test_unprivileged_supervisor),
		TEST(test_refusal_of_what_is_not_ours),
		TEST(test_punch_whole_pages_only),
		TEST(test_fixed_addresses_in_the_window),
		TEST(test_fixed_address_without_reservation),
		TEST(test_kernel_chooses),
		TEST(test_page_size_is_found_out),
		TEST(test_advice_on_huge_pages),
	};

	return RUN_TESTS("ipc/region", tests);
}
