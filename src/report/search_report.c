#include "search_report.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/json.h"
#include "bulkhead/ipc/index_rows.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/ipc/searchpage.h"

#include "process/crashes.h"
#include "search/search.h"
#include "shard_figures.h"

enum { GAVE_UP_MS = 30000 }; /* for which such a search is reported, unless another one runs */
enum { WAITING_MS = 5000, DETAIL_MAX = 4 * SEARCHPAGE_NAME_BYTES + 64 };

static void quote(const char name[SEARCHPAGE_NAME_BYTES], char dst[DETAIL_MAX])
{
	crash_escape(name, strnlen(name, SEARCHPAGE_NAME_BYTES), dst, DETAIL_MAX);
}

bool search_is_changing(const struct slot *slot)
{
	const enum slot_state state = slot->policy.state;

	return slot->role == ROLE_SEARCH &&
	       (slot->policy.is_closing || (slot->died_ns == 0 && !slot->is_warned &&
					    (state == SLOT_STARTING || state == SLOT_LOADING)));
}

void search_report_note(const struct supervisor *sup, char *dst, size_t size)
{
	const struct searchpage *page = sup->node.search_page;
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

static bool misses_peers_writes(const struct supervisor *sup)
{
	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		if (sup->proxy[i].policy.state == SLOT_UP &&
		    is_recent(sup->node.proxy_page[i]->barrier_failed_ms))
			return true;
	}
	return false;
}

static bool defers_documents(const struct supervisor *sup)
{
	enum { RETRIED_MS = 3000 }; /* a worker tries again within this time */

	for (uint32_t i = 0; i < sup->node.shards; i++) {
		const uint64_t deferred_ms = node_shard_page(&sup->node, i)->search.deferred_ms;

		if (deferred_ms != 0 && clock_mono_ms() < deferred_ms + RETRIED_MS)
			return true;
	}
	return sup->node.search_page->documents_deferred > 0;
}

void search_report_health(const struct supervisor *sup, struct health *h, search_condition_fn add)
{
	const struct searchpage *page = sup->node.search_page;
	char detail[DETAIL_MAX];

	if (search_is_starting(sup))
		add(h, HEALTH_INDEX_BUILDING, "an index is being built",
		    "the search process starts");
	if (sup->search.policy.state != SLOT_UP)
		return;
	if (!cluster_mode(&sup->node.settings).has_all_keys && page->indexes > 0)
		add(h, HEALTH_INDEX_FAILED, "searches fail under a replication-factor",
		    "drop the indexes, or return to full replication");
	if (misses_peers_writes(sup))
		add(h, HEALTH_SEARCH_WAITING, "searches wait for another primary",
		    "the last one has failed; see bulkheadctl cluster status");
	if (defers_documents(sup))
		add(h, HEALTH_DOCUMENT_DEFERRED,
		    "searches fail until node-memory has room to index a large document",
		    "their error names the key");
	quote(page->failed, detail);
	if (page->indexes_failed > 0)
		add(h, HEALTH_INDEX_FAILED, "an index does not fit into memory, its searches fail",
		    detail);
	else if (page->documents_too_large > 0)
		add(h, HEALTH_INDEX_FAILED,
		    "an index has a document that is too large; its searches fail and name the key",
		    detail);
	snprintf(detail, sizeof(detail), "%" PRIu64 " s so far", page->waited_ms / 1000);
	if (page->waited_ms >= WAITING_MS)
		add(h, HEALTH_SEARCH_WAITING, "searches wait for their index", detail);
	else if (is_recent(page->gave_up_ms))
		add(h, HEALTH_SEARCH_WAITING, "searches wait for their index",
		    "the last one has failed after search-wait-ms");
	search_report_note(sup, detail, sizeof(detail));
	if (page->indexes_building > 0)
		add(h, HEALTH_INDEX_BUILDING, "an index is being built", detail);
	if (page->documents_quarantined > 0)
		add(h, HEALTH_DOCUMENT_QUARANTINED,
		    "a document has crashed the search process; the searches of its index fail",
		    "their error names the key; see also bulkheadctl crash list");
}

/* ---- each index ---- */

struct listed_index {
	char name[DETAIL_MAX]; /* printable, and unique in its list */
	const char *state;
	struct index_row row;
};

/* Returns how many there are. */
static unsigned list_indexes(const struct supervisor *sup, struct listed_index list[INDEX_ROWS_MAX])
{
	const struct index_rows *rows = index_rows_of(sup->node.search_page);
	const uint64_t count = sup->search.policy.state == SLOT_UP ? rows->count : 0;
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

void search_report_text(const struct supervisor *sup, struct buf *out)
{
	struct listed_index list[INDEX_ROWS_MAX];
	const unsigned count = list_indexes(sup, list);
	const uint64_t all = sup->node.search_page->indexes;

	if (count > 0)
		buf_printf(out, "\n%-24s  %-8s  %7s  %12s  %10s\n", "index", "state", "scanned",
			   "documents", "failures");
	for (const struct listed_index *ix = list; ix < list + count; ix++)
		buf_printf(out, "%-24s  %-8s  %5u %%  %12" PRIu64 "  %10" PRIu64 "\n", ix->name,
			   ix->state, ix->row.percent, ix->row.documents, ix->row.failures);
	if (count == INDEX_ROWS_MAX && all > count)
		buf_printf(out, "and %" PRIu64 " more; see FT._LIST\n", all - count);
}

static void json_indexes(const struct supervisor *sup, struct buf *out)
{
	struct listed_index list[INDEX_ROWS_MAX];
	const unsigned count = list_indexes(sup, list);

	json_begin_array(out, "index_list");
	for (const struct listed_index *ix = list; ix < list + count; ix++) {
		json_begin_object(out, NULL);
		json_put_string(out, "name", ix->name);
		json_put_string(out, "state", ix->state);
		json_put_uint(out, "percent", ix->row.percent);
		json_put_uint(out, "documents", ix->row.documents);
		json_put_uint(out, "failures", ix->row.failures);
		json_end_object(out);
	}
	json_end_array(out);
}

static void put_indexes(const struct supervisor *sup, struct metrics_writer *w)
{
	struct listed_index list[INDEX_ROWS_MAX];
	const unsigned count = list_indexes(sup, list);

	metrics_family(w, "index_state_info", "State of an index: ok, building or failed.");
	for (unsigned i = 0; i < count; i++) {
		metrics_label(w, "index", list[i].name);
		metrics_label(w, "state", list[i].state);
		metrics_sample(w, 1);
	}
	metrics_family(w, "index_documents", "Documents in an index.");
	for (unsigned i = 0; i < count; i++) {
		metrics_label(w, "index", list[i].name);
		metrics_sample(w, (double)list[i].row.documents);
	}
	metrics_family(w, "index_failures", "hash_indexing_failures of FT.INFO.");
	for (unsigned i = 0; i < count; i++) {
		metrics_label(w, "index", list[i].name);
		metrics_sample(w, (double)list[i].row.failures);
	}
}

/* ---- the whole process ---- */

void search_report_json(const struct supervisor *sup, struct buf *out)
{
	if (!sup->node.has_search)
		return;
	json_begin_object(out, "search");
#define FIGURE(name, help) json_put_uint(out, #name, sup->node.search_page->name);
#include "bulkhead/ipc/searchpage.def"
#undef FIGURE
	json_indexes(sup, out);
	json_end_object(out);
}

static void put(struct metrics_writer *w, const char *name, const char *help, double value)
{
	metrics_family(w, name, help);
	metrics_sample(w, value);
}

void search_report_metrics(const struct supervisor *sup, struct metrics_writer *w)
{
	const struct searchpage *page = sup->node.search_page;

	if (!sup->node.has_search)
		return;
#define FIGURE(name, help) put(w, "search_" #name, help, (double)page->name);
#include "bulkhead/ipc/searchpage.def"
#undef FIGURE
	put(w, "search_cpu_seconds_total", "CPU time of the search process.",
	    (double)(page->cpu_user_us + page->cpu_sys_us) / 1e6);
	put_indexes(sup, w);
}
