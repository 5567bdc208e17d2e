/* Shared segments: memfds with one writing process at a time, enforced by the MMU.
 *
 * The supervisor creates every segment and holds it for as long as the node lives; a role gets
 * either the writable descriptor or a second, read-only open file description that cannot be turned
 * into a writable one (mode 0, F_SEAL_SHRINK|GROW|SEAL). region_map() is the one function that maps
 * a segment, so the advice in PROTOCOLS 6 (no core dump, no inheritance by fork) cannot be
 * forgotten anywhere.
 */
#ifndef BULKHEAD_IPC_REGION_H
#define BULKHEAD_IPC_REGION_H

#include <stdbool.h>
#include <stdint.h>

/* Creates a sparse memfd of exactly `bytes`, sealed in size, mode 0.
 * Returns a close-on-exec read-write descriptor or a negative errno. Supervisor and tests. */
int region_create(const char *name, uint64_t bytes);

/* A read-only open file description of the same memory, close-on-exec; negative errno on failure.
 * Needs the uid that created the segment (or CAP_FOWNER) and /proc: the mode is 0400 for the moment
 * of the open. Supervisor only.
 *
 * What keeps the receiver from opening it again for writing: under another uid the mode does; under
 * the same uid the file is its own, and only a seccomp filter without open(2) and fchmod(2)
 * does. */
int region_reopen_readonly(int fd);

/* Exact size of a segment, or a negative errno. */
int64_t region_bytes(int fd);

/* NULL if `fd` is what region_create(name, bytes) made in this or an earlier process of the same
 * user, open for reading and writing; else why it is not, a static text. For descriptors that come
 * back from outside. Supervisor. */
const char *region_refusal(int fd, const char *name, uint64_t bytes);

/* Maps the first `bytes` of the segment. `address` 0 lets the kernel choose; otherwise exactly
 * there, and it is an error if something is mapped (EEXIST), except for the reserved window below,
 * of which the mapping then takes a piece. Returns NULL with errno set. The descriptor may be
 * closed after. Not inherited by fork(), not in core dumps. Not thread-safe. */
void *region_map(int fd, uint64_t address, uint64_t bytes, bool writable);

/* Takes away what region_map() with the same size returned; a piece of the reserved window is
 * reserved again. NULL is allowed. */
void region_unmap(void *base, uint64_t bytes);

/* The same for a piece of the window, but quick whatever is resident: the mapping moves elsewhere.
 * Returns that address, for a later region_unmap(); or NULL if it had to be unmapped at once. */
void *region_move_aside(void *base, uint64_t bytes);

/* Gives the pages of [offset, offset+bytes) back to the kernel; they read as zero afterwards. Only
 * whole pages inside the range are released. Blocks for roughly 35 ms per GiB of resident pages.
 * Returns 0 or a negative errno. The caller must be the segment's writer. */
int region_punch(void *base, uint64_t offset, uint64_t bytes);

/* Faults in the pages that the range touches with one call. If that fails, they are faulted in when
 * they are written. The segment's writer. */
void region_populate(void *address, uint64_t bytes);

/* Asks the kernel for huge pages in a mapping of region_map(), or for small ones. What it gives is
 * its own decision (/sys/kernel/mm/transparent_hugepage/shmem_enabled), so there is nothing to
 * return. Pages that exist already stay as they are. The segment's writer, before it writes. */
void region_advise_huge(void *base, uint64_t bytes, bool wanted);

/* How much memory the kernel gives for the first byte that is written to a segment with this
 * advice: the size of its pages, between 4 KiB and REGION_HUGE_BYTES. Found out with a segment of
 * its own, in some 100 us; a negative errno if that could not be made. Any process that may
 * create segments. */
#define REGION_HUGE_BYTES (2 << 20)
int64_t region_probe_page_bytes(bool wanted);
/* Returns true if that is a single small page for a segment without any advice. */
bool region_has_small_pages(void);

/* Returns false before Linux 6.1, and on a kernel without huge pages. */
bool region_can_collapse(void);
/* Copies the REGION_HUGE_BYTES at this aligned address to a huge page, if the kernel finds one.
 * That can take many milliseconds, and fills any holes. Any thread of the segment's writer. */
void region_collapse(void *address);

/* Reserves the fixed window BH_MAP_BEGIN..BH_MAP_END with PROT_NONE, so that no library's mapping
 * can land there first. Call first thing in main(). region_map() at a fixed address replaces a
 * piece of the reservation. Returns false if the window is taken. May be called again; a child of
 * fork() inherits the whole reservation and none of the segments. */
bool region_reserve_window(void);

/* The same, but fatal(EX_CONFIG) with the cause if that fails. */
void region_require_window(void);

/* The kernel places libraries below the largest possible stack, which with `ulimit -s unlimited` is
 * inside the window. Lowers such a limit; call it before starting a program that needs it. */
void region_limit_stack(void);

#endif
