/* Each set has its own names, so the store can hold two. The node page says which of them the next
 * supervisor takes over; it discards the other. */

#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/supervisor/fdstore.h"

#include "shm/shm-local.h"

enum kind { ARENA, PAGE, REPLIES, CRASHPAGE, KINDS };
enum { EMPTY_STEP_BYTES = 32 << 20 };

static const char *const kind_names[KINDS] = { "arena", "shardpage", "replies", "crash-worker" };

static const struct spare_shard no_shard = { { -1, -1, -1, -1, -1, -1, -1 }, -1, NULL };

/* A set's segments are numbered shard * KINDS + kind. */
static int segment_fd(const struct shard_set *set, uint32_t n)
{
	const struct spare_shard *s = &set->shard[n / KINDS];
	const int fds[KINDS] = { s->segments.arena, s->segments.page, s->segments.replies,
				 s->crashpage_fd };

	return fds[n % KINDS];
}

static const char *segment_name(const struct shard_set *set, uint32_t n,
				char name[SEGMENT_NAME_BYTES])
{
	segments_name(name, kind_names[n % KINDS], n / KINDS, set->number);
	return name;
}

static int create_shard(const struct segments *seg, struct shard_set *set, uint32_t shard)
{
	struct spare_shard *spare = &set->shard[shard];
	struct shard_segments *s = &spare->segments;
	int crashpage_ro = -1, err = 0;
	const struct {
		uint64_t bytes;
		int *fd, *fd_ro;
	} pairs[KINDS] = {
		[ARENA] = { seg->arena_bytes, &s->arena, &s->arena_ro },
		[PAGE] = { SHARDPAGE_BYTES, &s->page, &s->page_ro },
		[REPLIES] = { seg->replies_bytes, &s->replies, &s->replies_ro },
		[CRASHPAGE] = { CRASHPAGE_BYTES, &spare->crashpage_fd, &crashpage_ro },
	};
	char name[SEGMENT_NAME_BYTES];

	*spare = no_shard;
	for (uint32_t k = 0; k < KINDS && err == 0; k++)
		err = segments_create_pair(segment_name(set, shard * KINDS + k, name),
					   pairs[k].bytes, pairs[k].fd, pairs[k].fd_ro);
	if (err != 0)
		return err;
	spare->crashpage = region_map(crashpage_ro, 0, CRASHPAGE_BYTES, false);
	s->bell = spare->crashpage ? doorbell_create() : -errno;
	close(crashpage_ro);
	return MIN(s->bell, 0);
}

int shard_set_create(const struct node *node, struct shard_set *set, uint32_t count)
{
	struct supervisor *sup = supervisor_of(node);
	int err = 0;

	*set = (struct shard_set){ .number = ++sup->segments.node_map->last_shard_set };
	while (set->count < count && err == 0)
		err = create_shard(&sup->segments, set, set->count++);
	return err;
}

int shard_set_store(const struct node *node, struct shard_set *set)
{
	char name[SEGMENT_NAME_BYTES];

	for (; set->stored < set->count * KINDS && !nodepage_is_torn(node); set->stored++) {
		const int err = fdstore_put(segment_name(set, set->stored, name),
					    segment_fd(set, set->stored), false);

		if (err != 0)
			return err;
	}
	return 0;
}

uint64_t shard_set_bytes(const struct shard_set *set)
{
	uint64_t bytes = 0;
	struct stat st;

	for (uint32_t n = 0; n < set->count * KINDS; n++) {
		if (fstat(segment_fd(set, n), &st) == 0)
			bytes += (uint64_t)st.st_blocks * S_BLKSIZE;
	}
	return bytes;
}

void shard_set_exchange(struct supervisor *sup, struct shard_set *set)
{
	const uint32_t old_count = sup->node.shards;

	for (uint32_t i = 0; i < MAX(old_count, set->count); i++) {
		const struct spare_shard next = i < set->count ? set->shard[i] : no_shard;
		struct slot *worker = &sup->worker[i];

		set->shard[i] = (struct spare_shard){ sup->segments.shard[i], worker->crashpage_fd,
						      worker->crashpage };
		sup->segments.shard[i] = next.segments;
		worker->crashpage_fd = next.crashpage_fd;
		worker->crashpage = next.crashpage;
	}
	sup->node.shards = set->count;
	set->count = old_count;
	set->number = sup->segments.node_map->shard_set;
	set->stored = old_count * KINDS;
}

bool shard_set_empty(struct shard_set *set)
{
	for (; set->emptied < set->count * KINDS; set->emptied++, set->emptied_bytes = 0) {
		const int fd = segment_fd(set, set->emptied);
		const off_t at = fd >= 0 ? lseek(fd, set->emptied_bytes, SEEK_DATA) : -1;

		if (at < 0)
			continue;
		(void)fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at,
				EMPTY_STEP_BYTES);
		set->emptied_bytes = at + EMPTY_STEP_BYTES;
		return false;
	}
	return true;
}

static void close_shard(const struct spare_shard *spare)
{
	const struct shard_segments *s = &spare->segments;
	const int fds[] = { s->arena,   s->arena_ro,   s->page, s->page_ro,
			    s->replies, s->replies_ro, s->bell, spare->crashpage_fd };

	for (size_t i = 0; i < sizeof(fds) / sizeof(*fds); i++) {
		if (fds[i] >= 0)
			close(fds[i]);
	}
	region_unmap((void *)(uintptr_t)spare->crashpage, CRASHPAGE_BYTES);
}

bool shard_set_discard(struct shard_set *set)
{
	char name[SEGMENT_NAME_BYTES];

	for (; set->stored > 0; set->stored--) {
		if (fdstore_remove(segment_name(set, set->stored - 1, name), false) == -EAGAIN)
			return false;
	}
	while (set->count > 0)
		close_shard(&set->shard[--set->count]);
	return true;
}

void shard_set_send(const struct node *node, const struct shard_set *set, struct channel *to)
{
	const struct segments *seg = &supervisor_of(node)->segments;

	segments_send(to, SEGMENT_CLOCK, 0, CLOCKPAGE_BYTES, false, seg->clock_ro);
	for (uint32_t i = 0; i < node->shards; i++)
		segments_send(to, SEGMENT_SHARDPAGE, i, SHARDPAGE_UNDO_OFFSET, false,
			      seg->shard[i].page_ro);
	for (uint32_t i = 0; i < set->count; i++) {
		const struct shard_segments *s = &set->shard[i].segments;

		segments_send(to, SEGMENT_ARENA, i, seg->arena_bytes, true, s->arena);
		segments_send(to, SEGMENT_SHARDPAGE, i, SHARDPAGE_BYTES, true, s->page);
	}
}
