/*
 * Objects that no manifest names any more, or ever will, until they are deleted (ADR 60). The list
 * is a file in the server's directory, saved before the manifest forgets them, so a failed request
 * or a restart only delays their deletion. Each history of the list holds one item: a checkpoint,
 * or a range of a WAL.
 *
 * The name of a WAL object follows from the size of the one before it. A range is therefore deleted
 * from its end, which keeps the rest reachable wherever the deletion stops.
 */
#include <errno.h>
#include <string.h>

#include "archive-local.h"
#include "bulkhead/base/log.h"

#define GARBAGE_NAME "archive-garbage"
enum {
	BATCH_OBJECTS = 256,
	TURN_OBJECTS = 1024, /* then the archiver's other work has its turn */
};

void garbage_read(struct archiver *a)
{
	notes_load(a, GARBAGE_NAME, &a->garbage);
}

int garbage_save(struct archiver *a)
{
	return notes_store(a, GARBAGE_NAME, &a->garbage);
}

void garbage_add_log(struct archiver *a, const struct archived_log *log)
{
	if (log->from < log->to)
		history_add_log(manifest_add(&a->garbage, log->shard + 1, 0), log->shard, log->from,
				log->to, log->session);
}

void garbage_add_checkpoint(struct archiver *a, const struct archived_checkpoint *c)
{
	history_add_checkpoint(manifest_add(&a->garbage, c->shard + 1, 0), c);
}

/* ---- what the manifest still names ---------------------------------------------------------- */

static bool names_log(const struct history *h, const struct archived_log *log)
{
	for (size_t i = 0; i < h->logs; i++) {
		const struct archived_log *kept = &h->log[i];

		if (kept->shard == log->shard && kept->from < log->to && log->from < kept->to &&
		    strcmp(kept->session, log->session) == 0)
			return true;
	}
	return false;
}

static bool names_checkpoint(const struct history *h, const struct archived_checkpoint *c)
{
	for (size_t i = 0; i < h->checkpoints; i++) {
		const struct archived_checkpoint *kept = &h->checkpoint[i];

		if (kept->shard == c->shard && kept->cut == c->cut &&
		    strcmp(kept->session, c->session) == 0)
			return true;
	}
	return false;
}

static bool is_named(const struct manifest *m, const struct history *item)
{
	for (size_t i = 0; i < m->histories; i++) {
		if ((item->logs > 0 && names_log(&m->history[i], item->log)) ||
		    (item->checkpoints > 0 && names_checkpoint(&m->history[i], item->checkpoint)))
			return true;
	}
	return false;
}

/* ---- deleting ------------------------------------------------------------------------------- */

static struct history *last_item(const struct archiver *a)
{
	return &a->garbage.history[a->garbage.histories - 1];
}

/* What fails of the WALs meanwhile is tried again afterwards. */
static int remove_object(struct archiver *a, const char *name, size_t *count)
{
	int err = place_remove(a->place, name);

	if (err != 0)
		return archiver_refused(a, err);
	(*count)++;
	(void)archiver_keep_up(a);
	return 0;
}

static int remove_checkpoint(struct archiver *a, struct archived_checkpoint *c, size_t *count)
{
	while (c->bytes > 0) {
		const uint64_t piece = (c->bytes - 1) / PIECE_BYTES;
		char name[OBJECT_NAME_MAX];
		int err;

		name_checkpoint(name, c, piece);
		err = remove_object(a, name, count);
		if (err != 0)
			return err;
		c->bytes = piece * PIECE_BYTES;
	}
	return 0;
}

struct batch {
	uint64_t at[BATCH_OBJECTS], end;
	size_t count;
	bool has_more; /* the range may go on at `end` */
};

/* Finds the first objects of the range. A failure after the first one only ends the batch. */
static int find_batch(struct archiver *a, const struct archived_log *log, struct batch *b)
{
	*b = (struct batch){ .end = log->from };
	while (b->end < log->to && b->count < BATCH_OBJECTS) {
		char name[OBJECT_NAME_MAX];
		uint64_t bytes = 0;
		int err;

		name_log(name, log->session, log->shard, b->end);
		err = object_size(a->place, name, &bytes);
		if (err == -ENOENT || (err == 0 && bytes == 0)) {
			place_remove_partial(a->place, name);
			return 0;
		}
		if (err != 0 && b->count == 0)
			return archiver_refused(a, err);
		if (err != 0)
			break;
		b->at[b->count++] = b->end;
		b->end += bytes;
		(void)archiver_keep_up(a);
	}
	b->has_more = b->end < log->to;
	return 0;
}

/* Deletes the first objects of the last item. The others become an item before it. */
static int remove_log(struct archiver *a, size_t *count)
{
	struct archived_log log = *last_item(a)->log;
	struct batch b;
	int err = find_batch(a, &log, &b);

	if (err == 0 && b.has_more) {
		last_item(a)->log->from = log.to = b.end;
		garbage_add_log(a, &log);
	}
	if (err == 0 && b.count > 0)
		err = garbage_save(a);
	while (err == 0 && b.count > 0) {
		char name[OBJECT_NAME_MAX];

		name_log(name, log.session, log.shard, b.at[--b.count]);
		err = remove_object(a, name, count);
	}
	return err;
}

/* In a directory that is not mounted or a bucket that is gone, every object seems deleted. */
static int check_presence(struct archiver *a)
{
	uint64_t bytes;
	int err = place_size(a->place, MANIFEST_NAME, &bytes);

	return err == 0 ? 0 : archiver_refused(a, err);
}

static int remove_item(struct archiver *a, size_t *count)
{
	struct history *item = last_item(a);
	int err = 0;

	/* A checkpoint that made it into the manifest, or pruning that did not. */
	if (is_named(&a->manifest, item))
		return 0;
	if (item->checkpoints > 0)
		err = remove_checkpoint(a, item->checkpoint, count);
	else if (item->logs > 0)
		err = remove_log(a, count);
	return err != 0 ? err : check_presence(a);
}

int garbage_collect(struct archiver *a)
{
	const bool had_items = a->garbage.histories > 0;
	size_t count = 0;
	int err = 0;

	/* With unwritten changes, the stored manifest may name more than a->manifest does. */
	while (a->garbage.histories > 0 && count < TURN_OBJECTS && a->is_joined &&
	       !a->has_changed) {
		err = remove_item(a, &count);
		if (err != 0)
			return err;
		history_fini(last_item(a));
		a->garbage.histories--;
	}
	if (a->garbage.histories == 0 && a->is_pruning) {
		a->is_pruning = false;
		log_info("archive: pruned files older than archive-keep");
	}
	return had_items ? garbage_save(a) : 0;
}
