/* Invariant: a worker writes only to the file that the store has under its shard's name. Undo
 * records from any other file would damage the arena. */
#include <errno.h>

#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/fdstore.h"

#include "jobs-local.h"

static int kept[BH_SHARDS_MAX];           /* descriptors plus 1 */
static struct stat status[BH_SHARDS_MAX]; /* as of their opening: the event loop asks no disk */

static const char *store_name(uint32_t shard, char name[SEGMENT_NAME_BYTES])
{
	segments_name(name, "spill", shard, 0);
	return name;
}

void kept_spills_adopt(const struct node *node)
{
	char name[SEGMENT_NAME_BYTES];

	for (uint32_t i = 0; node->is_adopted && i < node->shards; i++) {
		kept[i] = fdstore_take(store_name(i, name)) + 1;
		if (kept[i] != 0 && fstat(kept[i] - 1, &status[i]) != 0)
			status[i] = (struct stat){ .st_nlink = 1 };
	}
}

int kept_spills_get(uint32_t shard)
{
	return kept[shard] != 0 ? kept[shard] - 1 : -ENOENT;
}

bool kept_spills_is_unnamed(uint32_t shard)
{
	return kept[shard] != 0 && status[shard].st_nlink == 0;
}

/* No supervisor adopts a torn node, so its store does not matter. */
static int forget(const struct node *node, uint32_t shard)
{
	char name[SEGMENT_NAME_BYTES];

	if (kept[shard] == 0)
		return 0;
	const int err = nodepage_is_torn(node) ? 0 : fdstore_remove(store_name(shard, name), false);

	if (err != 0)
		return err;
	disk_release(DISK_DATA, kept[shard] - 1);
	kept[shard] = 0;
	return 0;
}

int kept_spills_put(const struct node *node, uint32_t shard, int fd, const struct stat *st)
{
	struct stat *old = &status[shard];
	char name[SEGMENT_NAME_BYTES];

	if (kept[shard] != 0 && old->st_dev == st->st_dev && old->st_ino == st->st_ino) {
		disk_release(DISK_DATA, fd);
		return kept_spills_get(shard);
	}
	int err = forget(node, shard);

	if (err == 0 && !nodepage_is_torn(node))
		err = fdstore_put_file(store_name(shard, name), fd, st);
	if (err != 0) {
		disk_release(DISK_DATA, fd);
		return err;
	}
	kept[shard] = fd + 1;
	*old = *st;
	return fd;
}

void kept_spills_trim(const struct node *node)
{
	for (uint32_t i = node->shards; i < BH_SHARDS_MAX; i++)
		(void)forget(node, i);
}
