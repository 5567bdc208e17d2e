/* The process goes on working while it saves:
 *
 *   1. The reader holds the workers' rings, which then keep every later change.
 *   2. Each index is saved once it has applied the changes from before that.
 *   3. At the exit, the manifest names the reader's state and the finished images.
 *
 * The successor loads each image in the index's writer, and the reader fetches what the rings have
 * kept. If they have not, as after a reshard, a scan corrects the loaded index: it compares each
 * key with its record, and indexes only those that differ.
 *
 * Invariant: an image only saves work. No search sees it before the rings or a scan have brought it
 * to a new cut.
 *
 * The manifest has the reader's state, and then for each image: the name, head and extents. */
#include "searchd-local.h"

#include "bulkhead/crdt/wire.h"
#include "bulkhead/ipc/procfd.h"

static enum { RUNNING, SAVING, SAVED } phase;
static bool has_loaded;
static enum search_save purpose;

static struct arg read_section(struct wire *in)
{
	const struct slice bytes = wire_bytes(in);
	return (struct arg){ bytes.ptr, (uint32_t)bytes.len };
}

static void adopt_image(struct wire *in)
{
	struct index *ix = changes_find(searchd.changes, read_section(in));
	const struct arg head = read_section(in), extents = read_section(in);
	if (!ix)
		return;
	struct image *image = &ix->writer.image;
	memcpy(&image->head, head.ptr, sizeof(image->head));
	buf_append(&image->extents, extents.ptr, extents.len);
	/* The memory that the load takes must count as the index's from the start. */
	ix->state.statistics.bytes = image->head.index_bytes;
	ix->is_loading = true;
}

void handover_resume(void)
{
	struct buf manifest = { 0 };
	if (images_get_manifest(&manifest)) {
		struct wire in = wire_of(slice_of_buf(&manifest));
		changes_resume(searchd.changes, read_section(&in));
		while (in.left > 0)
			adopt_image(&in);
	}
	buf_free(&manifest);
	list_each (it, &searchd.indexes) {
		if (!index_at(it)->is_loading)
			changes_rescan(searchd.changes, index_at(it));
	}
}

void handover_begin(enum search_save reason)
{
	purpose = reason;
	searchd.is_outdated = reason == SAVE_FOR_RESHARD;
	if (phase < SAVING) {
		changes_hold(searchd.changes);
		list_each (it, &searchd.indexes)
			index_request_image(index_at(it));
	}
	phase = SAVING;
}

static bool is_loading(const struct index *ix)
{
	return ix->is_loading && (ix->is_writing || !ix->is_failed);
}

/* A starved index may never get to its save. */
static bool is_saving(const struct index *ix)
{
	return ix->owes_image && !ix->is_dropped && !ix->is_failed && ix->starved_ms == 0;
}

static bool is_any(bool (*is_busy)(const struct index *))
{
	bool is_found = false;
	searchd_lock();
	list_each (it, &searchd.indexes)
		is_found |= is_busy(index_at(it));
	searchd_unlock();
	return is_found;
}

bool handover_step(void)
{
	if (!has_loaded && !is_any(is_loading)) {
		images_close_source();
		has_loaded = true;
	}
	if (phase == SAVING && !is_any(is_saving)) {
		(void)control_send(PROCFD_CONTROL, searchd.generation, CONTROL_SEARCH_SAVE,
				   &(uint8_t){ purpose }, 1, NULL, 0, -1);
		phase = SAVED;
	}
	return phase == SAVING;
}

bool handover_delays_stop(void)
{
	return phase == SAVING && purpose != SAVE_FOR_UPGRADE;
}

void handover_finish(void)
{
	struct buf manifest = { 0 }, reader = { 0 };
	if (phase < SAVING)
		return;
	changes_save(searchd.changes, &reader);
	wire_put_bytes(&manifest, slice_of_buf(&reader));
	list_each (it, &searchd.indexes) {
		const struct index *ix = index_at(it);
		const struct image *image = &ix->image;
		if (ix->is_dropped || ix->is_failed || ix->owes_image || image->extents.len == 0)
			continue;
		wire_put_bytes(&manifest,
			       (struct slice){ ix->schema->name.ptr, ix->schema->name.len });
		wire_put_bytes(&manifest,
			       (struct slice){ (const void *)&image->head, sizeof(image->head) });
		wire_put_bytes(&manifest, slice_of_buf(&image->extents));
	}
	images_put_manifest(&manifest);
	buf_free(&manifest);
	buf_free(&reader);
}
