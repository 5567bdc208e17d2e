/* Copies committed frames to the mirror; the format is in the header.
 *
 * Frames are appended. Once the WAL files have at least half of them, the rest is copied to the
 * front of the file again. So a light load uses the same few pages all the time: they stay dirty,
 * and cause no page fault until the kernel's periodic writeback has cleaned them.
 *
 * Invariant: at every instruction, the frames from log.written to log.mirrored are intact at the
 * offsets that the head in the file implies.
 *
 * A store raises SIGBUS if the file system cannot back its page: the disk is full or has failed.
 * Allocating the file ahead would not prevent that on a copy-on-write file system, so the signal is
 * caught and becomes an error. */
#include "bulkhead/log/mirror.h"

#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "bulkhead/base/atomic.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/buffer.h"

enum { HEAD_BYTES = sizeof(struct wal_mirror_head) };

/* ---- SIGBUS ---- */

static struct {
	const uint8_t *volatile map; /* of the mirror that is being updated, or NULL */
	sigjmp_buf resume;
	struct sigaction next;
	bool is_installed;
} guard;

static void on_bus_error(int number, siginfo_t *info, void *context)
{
	const bool is_fault = info->si_code > 0;
	if (is_fault && guard.map != NULL &&
	    (uintptr_t)info->si_addr - (uintptr_t)guard.map < WAL_MIRROR_BYTES_MAX) {
		pthread_sigmask(SIG_SETMASK, &((ucontext_t *)context)->uc_sigmask, NULL);
		siglongjmp(guard.resume, 1);
	}
	signal(number, SIG_DFL);
	if (guard.next.sa_flags & SA_SIGINFO)
		guard.next.sa_sigaction(number, info, context);
	else
		raise(number);
}

static void install_guard(void)
{
	struct sigaction action = { .sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO };
	sigfillset(&action.sa_mask);
	if (!guard.is_installed && sigaction(SIGBUS, &action, &guard.next) != 0)
		panic("mirror: sigaction: errno %d", errno);
	guard.is_installed = true;
}

/* ---- the file ---- */

int wal_mirror_open(struct wal_mirror *m, int fd, uint64_t bytes)
{
	void *map = mmap(NULL, WAL_MIRROR_BYTES_MAX, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (map == MAP_FAILED) {
		const int err = -errno;
		close(fd);
		return err;
	}
	(void)madvise(map, WAL_MIRROR_BYTES_MAX, MADV_DONTDUMP);
	/* Readahead would fill large folios, which are written back whole. */
	(void)madvise(map, WAL_MIRROR_BYTES_MAX, MADV_RANDOM);
	install_guard();
	*m = (struct wal_mirror){ .map = map, .fd = fd, .bytes = bytes };
	return 0;
}

static bool resize(struct wal_mirror *m, uint64_t bytes)
{
	if (ftruncate(m->fd, (off_t)bytes) != 0) {
		m->error = errno;
		return false;
	}
	m->bytes = bytes;
	return true;
}

static bool make_room(struct wal_mirror *m, uint64_t end)
{
	const uint64_t bytes = HEAD_BYTES + end - m->begin;
	if (bytes <= m->bytes)
		return true;
	return bytes <= WAL_MIRROR_BYTES_MAX && resize(m, MIN(2 * bytes, WAL_MIRROR_BYTES_MAX));
}

void wal_mirror_shrink(struct wal_mirror *m, const struct log_words *log)
{
	const uint64_t mirrored = load_acquire(&log->mirrored);
	if (m->bytes <= WAL_MIRROR_BYTES_MIN)
		return;
	if (mirrored <= load_acquire(&log->written))
		m->salt = 0; /* the next frame goes to the front */
	else if (m->salt == 0 || HEAD_BYTES + mirrored - m->begin > WAL_MIRROR_BYTES_MIN)
		return;
	(void)resize(m, WAL_MIRROR_BYTES_MIN);
}

/* ---- frames ---- */

/* The first two words of a frame never wrap around the ring. */
static void copy_frames(uint8_t *to, const struct shardpage *page, uint64_t lsn, uint64_t end,
			uint32_t salt)
{
	while (lsn < end) {
		const void *from;
		uint32_t word[2];
		const uint64_t before_wrap = wal_piece(page, NULL, lsn, end, &from);
		memcpy(word, from, sizeof(word));
		const uint64_t bytes = wal_frame_bytes(word[1]), first = MIN(bytes, before_wrap);
		BH_ASSERT(bytes <= end - lsn);
		memcpy(to, from, first);
		if (first < bytes) {
			(void)wal_piece(page, NULL, lsn + first, end, &from);
			memcpy(to + first, from, bytes - first);
		}
		word[0] ^= salt;
		memcpy(to, word, sizeof(word[0]));
		to += bytes;
		lsn += bytes;
	}
}

/* Returns true if the unwritten frames can go to the front without overwriting themselves. Where a
 * predecessor has put them is not known. */
static bool can_rewind(const struct wal_mirror *m, uint32_t salt, uint64_t written,
		       uint64_t mirrored)
{
	if (written % SHARDPAGE_LOG_BYTES == 0 && written != mirrored)
		return false; /* the writer may have split a frame where the ring wraps */
	if (m->salt != salt)
		return mirrored <= written;
	return written > m->begin &&
	       (mirrored <= written || mirrored - written <= written - m->begin);
}

static void rewind_to(struct wal_mirror *m, const struct shardpage *page, uint32_t salt,
		      uint64_t written, uint64_t mirrored)
{
	volatile struct wal_mirror_head *head = (void *)m->map;
	copy_frames(m->map + HEAD_BYTES, page, written, mirrored, salt);
	FAULT_POINT("mirror.rewinding");
	atomic_signal_fence(memory_order_seq_cst);
	head->magic = WAL_MIRROR_MAGIC;
	head->begin = written;
	atomic_signal_fence(memory_order_seq_cst);
	m->begin = written;
	m->salt = salt;
}

static void update(struct wal_mirror *m, struct shardpage *page)
{
	struct log_words *log = &page->log;
	const uint64_t written = load_acquire(&log->written),
		       mirrored = load_acquire(&log->mirrored);
	const uint64_t from = MAX(written, mirrored), end = load_acquire(&log->end);
	const uint32_t salt = atomic_load_explicit(&log->salt, memory_order_acquire);
	if (salt == 0 || from == end || load_acquire(&log->long_end) > from)
		return;
	if (can_rewind(m, salt, written, mirrored))
		rewind_to(m, page, salt, written, mirrored);
	else if (m->salt != salt || mirrored < written)
		return;
	if (!make_room(m, end))
		return;
	copy_frames(m->map + HEAD_BYTES + (from - m->begin), page, from, end, salt);
	atomic_store_explicit(&log->mirrored, end, memory_order_release);
	atomic_store_explicit(&log->mirrored_key, log->last_key, memory_order_release);
}

void wal_mirror_update(struct wal_mirror *m, struct shardpage *page)
{
	if (m->map == NULL || m->error != 0)
		return;
	if (sigsetjmp(guard.resume, 0) == 0) {
		guard.map = m->map;
		atomic_signal_fence(memory_order_seq_cst);
		update(m, page);
	} else {
		m->error = EIO;
	}
	guard.map = NULL;
}
