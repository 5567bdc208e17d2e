/* Nobody needs what only leads to states older than archive-keep. What stays must then be good for
 * itself: before anything is removed, the checkpoints that the oldest state needs are read back and
 * checked, and if one is not as it was written, everything stays. Objects join the garbage before
 * the manifest forgets them, and are deleted only afterwards.
 */
#include <errno.h>
#include <inttypes.h>

#include "archive-local.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"

/* ---- is it good? ---------------------------------------------------------------------------- */

static int read_back(struct archiver *a, const struct archived_checkpoint *c, bool *ret_is_good)
{
	struct checkpoint_sum sum = { 0 };
	struct buf data = { 0 };
	bool is_good = true;
	uint64_t at = 0;
	int err = 0;

	for (uint64_t n = 0; at < c->bytes && is_good && err == 0; n++) {
		char name[OBJECT_NAME_MAX];

		buf_clear(&data);
		name_checkpoint(name, c, n);
		err = place_get(a->place, name, &data, NULL);
		if (err == -ENOENT) {
			is_good = false;
			err = 0;
		} else if (err != 0) {
			err = archiver_refused(a, err);
		} else {
			object_unpack(name, &data);
			is_good = data.len > 0 && checkpoint_sum_add(&sum, data.data, data.len);
			at += data.len;
			err = archiver_keep_up(a);
		}
	}
	buf_free(&data);
	*ret_is_good = is_good && at == c->bytes && checkpoint_sum_is_whole(&sum);
	return err;
}

/* The checkpoints of the oldest state that is kept. */
static int check_oldest(struct archiver *a, size_t first, uint64_t time_ms, bool *ret_are_good)
{
	int err = 0;

	*ret_are_good = true;
	for (unsigned i = 0; err == 0 && *ret_are_good && a->is_joined; i++) {
		const struct history *h = &a->manifest.history[first];
		const struct archived_checkpoint *c =
			i < h->shards ? history_checkpoint(h, i, time_ms) : NULL;
		struct archived_checkpoint copy;

		if (i >= h->shards)
			break;
		if (!c)
			continue;
		copy = *c; /* the list may move meanwhile */
		err = read_back(a, &copy, ret_are_good);
		if (err == 0 && !*ret_are_good)
			log_error("the archived checkpoint of shard %u at LSN %" PRIu64 " is "
				  "corrupt: older files are not pruned",
				  i, copy.cut);
	}
	return err;
}

/* ---- all of it ------------------------------------------------------------------------------ */

/* The history that the oldest state belongs to, or this server's, if that is older; false: there is
 * nothing that only older states need. */
static bool find_first(const struct archiver *a, uint64_t time_ms, size_t *ret)
{
	const struct history *h;

	*ret = manifest_first_needed(&a->manifest, time_ms);
	if (*ret > a->mine)
		*ret = a->mine;
	if (*ret > 0)
		return true;
	h = &a->manifest.history[0];
	for (size_t i = 0; i < h->checkpoints; i++) {
		const struct archived_checkpoint *c = &h->checkpoint[i];

		if (c != history_checkpoint(h, c->shard, time_ms) && c->taken_ms <= time_ms)
			return true;
	}
	return false;
}

static void discard(struct archiver *a, const struct history *old)
{
	for (size_t i = 0; i < old->checkpoints; i++)
		garbage_add_checkpoint(a, &old->checkpoint[i]);
	for (size_t i = 0; i < old->logs; i++)
		garbage_add_log(a, &old->log[i]);
}

int archiver_prune(struct archiver *a)
{
	uint64_t time_ms = clock_real_ms() - a->keep_ms;
	struct manifest old = { 0 };
	bool are_good;
	size_t first;
	int err;

	if (!find_first(a, time_ms, &first))
		return 0;
	err = check_oldest(a, first, time_ms, &are_good);
	if (err == 0 && !a->is_joined)
		return -EAGAIN;
	if (err != 0 || !are_good)
		return err;
	manifest_prune(&a->manifest, first, time_ms, &old);
	a->mine -= first;
	for (size_t i = 0; i < old.histories; i++)
		discard(a, &old.history[i]);
	manifest_fini(&old);
	err = garbage_save(a);
	if (err != 0) {
		a->is_joined = false; /* go back to the stored manifest */
		return err;
	}
	a->is_pruning = true;
	return archiver_write_manifest(a);
}
