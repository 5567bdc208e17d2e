#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/json.h"
#include "bulkhead/ipc/index_rows.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/ipc/searchpage.h"

#include "report-local.h"

enum { GAVE_UP_MS = 30000 }; /* for which such a search is reported, unless another one runs */
enum { WAITING_MS = 5000, DETAIL_MAX = 4 * SEARCHPAGE_NAME_BYTES + 64 };

static void quote(const char name[SEARCHPAGE_NAME_BYTES], char dst[DETAIL_MAX])
{
	crash_escape(name, strnlen(name, SEARCHPAGE_NAME_BYTES), dst, DETAIL_MAX);
}

bool search_is_changing(const struct role_status *slot)
{
	const bool is_starting = slot->state == SLOT_STARTING || slot->state == SLOT_LOADING;

	return slot->role == ROLE_SEARCH &&
	       (slot->is_closing ||
		(is_starting && !slot->has_predecessor && slot->heartbeat == HEARTBEAT_OK));
}

void search_report_note(const struct node *node, char *dst, size_t size)
{
	const struct searchpage *page = node->search_page;
	char name[DETAIL_MAX];

	quote(page->building, name);
	if (page->indexes_building > 0)
		snprintf(dst, size, "indexing '%.256s': %" PRIu64 " %%", name,
			 page->indexed_percent);
	else if (page->vectors_unlinked > 0)
		snprintf(dst, size, "linking %" PRIu64 " vectors", page->vectors_unlinked);
	else
		snprintf(dst, size, "%" PRIu64 " documents in %" PRIu64 " index%s, %.1f MiB",
			 page->documents, page->indexes, page->indexes == 1 ? "" : "es",
			 (double)page->index_bytes / (1 << 20));
}

static bool is_recent(uint64_t gave_up_ms)
{
	return gave_up_ms != 0 && clock_mono_ms() < gave_up_ms + GAVE_UP_MS;
}

static bool misses_peers_writes(const struct node *node)
{
	for (uint32_t i = 0; i < node->proxies; i++) {
		if (role_status(node, ROLE_PROXY, i).state == SLOT_UP &&
		    is_recent(node->proxy_page[i]->barrier_failed_ms))
			return true;
	}
	return false;
}

static bool defers_documents(const struct node *node)
{
	enum { RETRIED_MS = 3000 }; /* a worker tries again within this time */

	for (uint32_t i = 0; i < node->shards; i++) {
		const uint64_t deferred_ms = node_shard_page(node, i)->search.deferred_ms;

		if (deferred_ms != 0 && clock_mono_ms() < deferred_ms + RETRIED_MS)
			return true;
	}
	return node->search_page->documents_deferred > 0;
}

void search_report_health(const struct node *node, struct health *h)
{
	const struct searchpage *page = node->search_page;
	char detail[DETAIL_MAX];

	if (role_status(node, ROLE_SEARCH, 0).state != SLOT_UP)
		return;
	if (!cluster_mode(&node->settings).has_all_keys && page->indexes > 0)
		health_add(h, HEALTH_INDEX_FAILED,
			   "drop the indexes, or return to full replication",
			   "searches fail under a replication-factor");
	if (misses_peers_writes(node))
		health_add(h, HEALTH_SEARCH_WAITING,
			   "the last one has failed; see bulkheadctl cluster status",
			   "searches wait for another primary");
	if (defers_documents(node))
		health_add(h, HEALTH_DOCUMENT_DEFERRED, "their error names the key",
			   "searches fail until node-memory has room to index a large document");
	quote(page->failed, detail);
	if (page->indexes_failed > 0)
		health_add(h, HEALTH_INDEX_FAILED, detail,
			   "an index does not fit into memory, its searches fail");
	else if (page->documents_too_large > 0)
		health_add(h, HEALTH_INDEX_FAILED, detail,
			   "an index has a document that is too large; its searches fail "
			   "and name the key");
	snprintf(detail, sizeof(detail), "%" PRIu64 " s so far", page->waited_ms / 1000);
	if (page->waited_ms >= WAITING_MS)
		health_add(h, HEALTH_SEARCH_WAITING, detail, "searches wait for their index");
	else if (is_recent(page->gave_up_ms))
		health_add(h, HEALTH_SEARCH_WAITING, "the last one has failed after search-wait-ms",
			   "searches wait for their index");
	search_report_note(node, detail, sizeof(detail));
	if (page->indexes_building > 0)
		health_add(h, HEALTH_INDEX_BUILDING, detail, "an index is being built");
	if (page->documents_quarantined > 0)
		health_add(h, HEALTH_DOCUMENT_QUARANTINED,
			   "their error names the key; see also bulkheadctl crash list",
			   "a document has crashed the search process; the searches "
			   "of its index fail");
}

/* ---- each index ---- */

struct listed_index {
	char name[DETAIL_MAX]; /* printable, and unique in its list */
	const char *state;
	struct index_row row;
};

/* Returns how many there are. */
static unsigned list_indexes(const struct node *node, struct listed_index list[INDEX_ROWS_MAX])
{
	const struct index_rows *rows = index_rows_of(node->search_page);
	const uint64_t count = role_status(node, ROLE_SEARCH, 0).state == SLOT_UP ? rows->count : 0;
	unsigned n = 0;

	for (; n < count && n < INDEX_ROWS_MAX; n++) {
		struct listed_index *ix = &list[n];

		ix->row = rows->row[n];
		ix->state = ix->row.is_failed       ? "failed"
			    : ix->row.percent < 100 ? "building"
						    : "ok";
		quote(ix->row.name, ix->name);
		for (unsigned i = 0; i < n; i++) { /* long names may begin alike */
			const size_t len = strlen(ix->name);

			if (strcmp(list[i].name, ix->name) == 0)
				snprintf(ix->name + len, sizeof(ix->name) - len, " #%u", n + 1);
		}
	}
	return n;
}

void search_report_text(const struct node *node, struct buf *out)
{
	struct listed_index list[INDEX_ROWS_MAX];
	const unsigned count = list_indexes(node, list);
	const uint64_t all = node->search_page->indexes;

	if (count > 0)
		buf_printf(out, "\n%-24s  %-8s  %7s  %12s  %10s\n", "index", "state", "scanned",
			   "documents", "failures");
	for (const struct listed_index *ix = list; ix < list + count; ix++)
		buf_printf(out, "%-24s  %-8s  %5u %%  %12" PRIu64 "  %10" PRIu64 "\n", ix->name,
			   ix->state, ix->row.percent, ix->row.documents, ix->row.failures);
	if (count == INDEX_ROWS_MAX && all > count)
		buf_printf(out, "and %" PRIu64 " more; see FT._LIST\n", all - count);
}

static void figures_of_index(const struct listed_index *ix, struct figures *ret)
{
	const struct figure_group group = figures_begin(ret);

#define INDEX_FIGURES
#include "bulkhead/info/figures.def"
#undef INDEX_FIGURES
}

void search_report_json(const struct node *node, const struct figures *of_node, struct buf *out)
{
	struct listed_index list[INDEX_ROWS_MAX];
	const unsigned count = list_indexes(node, list);
	struct figures figures;

	if (!node->has_search)
		return;
	json_begin_object(out, "search");
	figures_write_json(of_node, "search", out);
	json_begin_array(out, "index_list");
	for (unsigned i = 0; i < count; i++) {
		figures_of_index(&list[i], &figures);
		figures_write_object(&figures, NULL, out);
	}
	json_end_array(out);
	json_end_object(out);
}

void search_report_metrics(const struct node *node, struct metrics_writer *w)
{
	struct listed_index list[INDEX_ROWS_MAX];
	const unsigned count = list_indexes(node, list);
	struct figures figures;

	for (unsigned i = 0; i < count; i++) {
		figures_of_index(&list[i], &figures);
		metrics_label(w, "index", list[i].name);
		figures_write_metrics(&figures, w);
	}
}
