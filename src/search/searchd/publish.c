#include "searchd-local.h"

#include <sys/resource.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/ipc/index_rows.h"

static void put_name(char dst[SEARCHPAGE_NAME_BYTES], const struct index *ix)
{
	const struct arg name = ix->schema->name;
	memset(dst, 0, SEARCHPAGE_NAME_BYTES);
	memcpy(dst, name.ptr, name.len < SEARCHPAGE_NAME_BYTES ? name.len : SEARCHPAGE_NAME_BYTES);
}

static void publish_indexes(void)
{
	struct searchpage *page = searchd.page;
	uint64_t count = 0, building = 0, failed = 0;
	struct search_statistics sum = { 0 };
	double least = changes_last_cut(searchd.changes) != 0 || !list_empty(&searchd.indexes);
	list_each (it, &searchd.indexes) {
		struct index *ix = index_at(it);
		if (ix->is_dropped)
			continue;
		count++;
		if (ix->is_failed) {
			failed++;
			put_name(page->failed, ix);
			continue;
		}
		building += !ix->state.is_complete;
		if (!ix->state.is_complete && ix->scanned < least) {
			least = ix->scanned;
			put_name(page->building, ix);
		}
		if (ix->state.statistics.too_large > 0)
			put_name(page->failed, ix);
		sum.too_large += ix->state.statistics.too_large;
		sum.quarantined += ix->state.statistics.quarantined;
		sum.documents += ix->state.statistics.documents;
		sum.failures += ix->state.statistics.failures;
		sum.unlinked_vectors += ix->state.statistics.unlinked_vectors;
	}
	page->indexes_building = building;
	page->indexes_failed = failed;
	page->indexed_percent = (uint64_t)(100 * least);
	page->documents_quarantined = sum.quarantined;
	page->documents_too_large = sum.too_large;
	page->indexing_failures = sum.failures;
	page->vectors_unlinked = sum.unlinked_vectors;
	page->documents = sum.documents;
	page->indexes = count;
	capacity_publish();
}

/* It visits all indexes, so with many of them it skips some tasks. */
void publish_after_task(void)
{
	enum { INDEXES_PER_TASK = 16 };
	static uint64_t tasks;
	if (++tasks * INDEXES_PER_TASK < searchd.page->indexes)
		return;
	tasks = 0;
	publish_indexes();
}

/* Fills the rows from `count` on with the indexes that have failures, or with the others. Returns
 * the new count. */
static unsigned put_rows(struct index_rows *rows, unsigned count, bool with_failures)
{
	list_each (it, &searchd.indexes) {
		const struct index *ix = index_at(it);
		const struct search_statistics *figures = &ix->state.statistics;
		if (ix->is_dropped || count == INDEX_ROWS_MAX ||
		    (ix->is_failed || figures->failures > 0) != with_failures)
			continue;
		struct index_row row = {
			.documents = ix->is_failed ? 0 : figures->documents,
			.failures = figures->failures,
			.percent = ix->state.is_complete ? 100 : (uint32_t)(100 * ix->scanned),
			.is_failed = ix->is_failed || figures->omitted > 0,
		};
		put_name(row.name, ix);
		rows->row[count++] = row;
	}
	return count;
}

/* The page has the times of earlier processes too. */
static void add_time(_Atomic uint64_t *total, uint64_t *added, struct timeval time)
{
	const uint64_t us = (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
	*total += us - *added;
	*added = us;
}

void publish_statistics(void)
{
	static uint64_t user_us, sys_us;
	struct searchpage *page = searchd.page;
	struct rusage usage;
	list_each (it, &searchd.indexes) {
		struct index *ix = index_at(it);
		/* Too slow for publish_indexes(), which follows the tasks of every index. */
		ix->scanned = ix->state.is_complete ? 0 : index_progress(ix);
		ix->wants_statistics =
			ix->state.statistics.vector_bytes > 0; /* linkers change them */
		if (ix->wants_statistics)
			index_activate(ix);
	}
	publish_indexes();
	struct index_rows *rows = index_rows_of(page);
	rows->count = put_rows(rows, put_rows(rows, 0, true), false);
	page->rescans = changes_restarts(searchd.changes);
	page->memory_bytes = heap_bytes();
	page->beat_ms = clock_mono_ms();
	if (getrusage(RUSAGE_SELF, &usage) == 0) {
		add_time(&page->cpu_user_us, &user_us, usage.ru_utime);
		add_time(&page->cpu_sys_us, &sys_us, usage.ru_stime);
	}
}
