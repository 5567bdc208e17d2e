#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/json.h"
#include "bulkhead/jobs/archiver.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/jobs/imports.h"
#include "bulkhead/jobs/reshard.h"
#include "bulkhead/supervisor/cgroup.h"
#include "bulkhead/supervisor/proc.h"
#include "bulkhead/supervisor/service.h"

#include "report-local.h"

/* The node's memory in one line; the figures are those of the last tick. */
static void text_memory(const struct node *node, struct buf *out)
{
	const struct node_memory *m = &node->clock_page->memory;
	const double mib = 1 << 20;

	buf_printf(out, "memory: %.1f MiB", (double)m->used / mib);
	if (m->limit != 0)
		buf_printf(out, " of %.1f MiB (%.1f %%)", (double)m->limit / mib,
			   100.0 * (double)m->used / (double)m->limit);
	if (m->limit != 0 && m->limit == cgroup_memory()->with_swap_bytes)
		buf_printf(out, ", limited by the cgroup");
	buf_printf(out, ", arenas %.1f, private %.1f; arena pages of %" PRIu64 " KiB\n",
		   (double)m->arenas / mib, (double)m->private / mib,
		   node->arena_page_bytes / 1024);
}

static void text_maxmemory(const struct node *node, struct buf *out)
{
	const double mib = 1 << 20, limit = (double)node->settings.maxmemory;
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < node->shards; i++)
		bytes += node_shard_page(node, i)->stats.used_memory_dataset;
	if (node->settings.maxmemory != 0)
		buf_printf(out, "maxmemory: the data takes %.1f MiB of %.1f MiB (%.1f %%)\n",
			   (double)bytes / mib, limit / mib, 100.0 * (double)bytes / limit);
}

/* As `openssl x509 -serial` prints it. */
static void text_serial(const uint8_t serial[PROXY_SERIAL_BYTES], struct buf *out)
{
	unsigned at = 0;

	while (at + 1 < PROXY_SERIAL_BYTES && serial[at] == 0)
		at++;
	for (; at < PROXY_SERIAL_BYTES; at++)
		buf_printf(out, "%02X", serial[at]);
}

/* The proxies say what they serve. A second line means that they do not agree yet. */
static void text_certificate(const struct node *node, struct buf *out)
{
	const struct proxypage *shown = NULL;

	for (uint32_t i = 0; i < node->proxies && node->settings.tls_port != 0; i++) {
		const struct proxypage *page = node->proxy_page[i];
		const time_t expiry = (time_t)page->tls_expiry_s;
		char text[64];
		struct tm tm;

		if (role_status(node, ROLE_PROXY, i).state != SLOT_UP || expiry == 0 ||
		    !gmtime_r(&expiry, &tm) ||
		    (shown && memcmp(shown->tls_serial, page->tls_serial, PROXY_SERIAL_BYTES) == 0))
			continue;
		shown = page;
		strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S UTC", &tm);
		buf_append_str(out, "certificate: serial ");
		text_serial(page->tls_serial, out);
		buf_printf(out, ", expires %s\n", text);
	}
}

static void text_compression(const struct node *node, struct buf *out)
{
	const double mib = 1 << 20;
	uint64_t values = 0, plain_bytes = 0, stored_bytes = 0, cpu_us = 0;

	for (unsigned i = 0; i < (unsigned)node->settings.shards; i++) {
		const struct shard_stats *st = &node_shard_page(node, i)->stats;
		values += st->compressed_values;
		plain_bytes += st->compressed_plain_bytes;
		stored_bytes += st->compressed_stored_bytes;
		cpu_us += st->compress_us;
	}
	if (values > 0)
		buf_printf(out,
			   "compression: %" PRIu64 " values of %.1f MiB are stored in %.1f MiB;"
			   " compressing has taken %.1f s of CPU time\n",
			   values, (double)plain_bytes / mib, (double)stored_bytes / mib,
			   (double)cpu_us / 1e6);
}

static void text_archive(const struct node *node, struct buf *out)
{
	const struct archive_report *r = archiver_report();
	char age[32];

	if (!r)
		return;
	format_age(clock_real_ms() - r->reached_ms, age, sizeof(age));
	buf_printf(out, "archive: %s, %s%s, %.1f MiB pending\n", node->settings.archive,
		   r->reached_ms != 0 ? "complete up to the last " : "no restore point yet",
		   r->reached_ms != 0 ? age : "", (double)r->waiting / (1 << 20));
	if (r->why[0])
		buf_printf(out, "archive error: %s\n", r->why);
}

static void text_import(const struct node *node, struct buf *out)
{
	const uint32_t importers = node->clock_page->import.holders;

	if (loader_is_pending())
		buf_append_str(out, "loading Redis files: clients get LOADING\n");
	if (importers > 0)
		buf_printf(out, "import mode: keys do not expire while %u import%s running\n",
			   importers, importers == 1 ? " is" : "s are");
	if (node->settings.import_mode)
		buf_append_str(out,
			       "import mode: keys do not expire until CONFIG SET import-mode no\n");
}

static void text_shards(const struct node *node, struct buf *out)
{
	buf_printf(out, "\n%-5s  %12s  %12s  %10s\n", "shard", "keys", "memory MiB", "ops/s");
	for (uint32_t i = 0; i < node->shards; i++) {
		const struct shardpage *page = node_shard_page(node, i);

		buf_printf(out, "%-5u  %12" PRIu64 "  %12.1f  %10" PRIu64 "\n", i,
			   shardpage_sum(page, page->keys),
			   (double)page->stats.used_memory / (1 << 20), watch_ops_per_sec(i));
	}
}

void status_text(const struct node *node, struct buf *out)
{
	char text[1024], age[32];
	struct health health;
	struct role_status status;
	const struct role_status *slot = &status;

	health_evaluate(node, &health);
	node_describe(node, text, sizeof(text));
	format_age(clock_mono_ms() - node->started_ms, age, sizeof(age));
	buf_printf(out,
		   "%s: %s, pid %d, up %s, settings generation %" PRIu64 ", %" PRIu64 " crashes\n",
		   health.is_degraded ? "degraded" : node_state(node), text, (int)getpid(), age,
		   node->settings_generation, crashes_total(node));
	health_write_text(&health, out);
	health_fini(&health);
	if (node->is_adopted)
		buf_append_str(out, "shared memory was taken over from the previous instance\n");
	buf_printf(out, "role: %s\n", sole_primary_role(node));
	text_memory(node, out);
	text_maxmemory(node, out);
	text_compression(node, out);
	text_certificate(node, out);
	text_archive(node, out);
	text_import(node, out);
	reshard_status_text(node, out);
	follower_status_text(node, out);
	colocate_hint_text(node, out);
	buf_printf(out, "\n%-10s  %-8s  %8s  %10s  %-8s  %6s  %-5s  %s\n", "role", "state", "pid",
		   "generation", "up", "deaths", "start", "note");
	roles_each(status, i, node)
	{
		char note[SLOT_REASON_MAX], pid[16] = "-";

		slot_report_note(node, slot, note, sizeof(note));
		format_age(slot_report_up_ms(slot), age, sizeof(age));
		if (slot->pid > 0)
			snprintf(pid, sizeof(pid), "%d", (int)slot->pid);
		buf_printf(out, "%-10s  %-8s  %8s  %10u  %-8s  %6u  %-5s  %s\n",
			   role_slot_name(slot->role, slot->index), slot_report_state(node, slot),
			   pid, slot->generation, slot->ready_ns != 0 ? age : "-", slot->deaths,
			   slot_report_start(slot), note);
	}
	text_shards(node, out);
	search_report_text(node, out);
}

/* ---- JSON
 * ----------------------------------------------------------------------------------------- */

static void json_slot(struct buf *out, const struct node *node, const struct role_status *slot)
{
	struct figures figures;

	json_begin_row(out);
	figures_of_process(node, slot, &figures);
	figures_write_json(&figures, NULL, out);
	if (slot->role == ROLE_WORKER) {
		figures_of_shard(&node->settings, node_shard_page(node, slot->index), &figures);
		figures_write_json(&figures, NULL, out);
	}
	json_end_object(out);
}

static void json_archive(struct buf *out, const struct figures *figures)
{
	const struct archive_report *r = archiver_report();

	if (!r)
		return;
	json_begin_object(out, "archive");
	figures_write_json(figures, "archive", out);
	json_put_int(out, "pid", archiver_pid());
	json_put_uint(out, "copied", r->copied);
	json_put_uint(out, "failures", r->failures);
	json_put_string(out, "failure", r->why);
	json_end_object(out);
}

static void json_listeners(struct buf *out, const struct node *node)
{
	json_begin_array(out, "listeners");
	for (uint32_t i = 0; i < node->listeners; i++) {
		json_begin_object(out, NULL);
		json_put_string(out, "address", node->listener[i].text);
		json_put_string(out, "type", listener_type_name(&node->listener[i]));
		json_end_object(out);
	}
	json_end_array(out);
}

void status_json(const struct node *node, struct buf *out)
{
	struct reading r;
	struct role_status status;
	const struct role_status *slot = &status;

	json_begin_object(out, NULL);
	reading_take(node, &r);
	figures_write_json(&r.figures, NULL, out);
	health_write_json(&r.health, out);
	health_fini(&r.health);
	figures_write_object(&r.figures, "memory", out);
	figures_write_object(&r.figures, "compression", out);
	json_archive(out, &r.figures);
	search_report_json(node, &r.figures, out);
	reshard_status_json(node, out);
	follower_status_json(node, out);
	colocate_hint_json(node, out);
	json_listeners(out, node);
	json_begin_array(out, "roles");
	roles_each(status, i, node) json_slot(out, node, slot);
	json_end_rows(out);
	json_end_document(out);
}

/* ---- ps
 * --------------------------------------------------------------------------------------------- */

static void ps_line(struct buf *out, const char *name, pid_t pid, uint32_t generation)
{
	struct process_memory m = memory_of_process(pid);
	char shown[16] = "-";

	if (generation > 0)
		snprintf(shown, sizeof(shown), "%u", generation);
	buf_printf(out, "%8d  %-10s  %10s  %12" PRIu64 "  %12" PRIu64 "  %12" PRIu64 "\n", (int)pid,
		   name, shown, m.private_bytes / 1024, m.shared_bytes / 1024,
		   m.table_bytes / 1024);
}

void status_ps(const struct node *node, struct buf *out)
{
	struct role_status status;
	const struct role_status *slot = &status;

	buf_printf(out, "%8s  %-10s  %10s  %12s  %12s  %12s\n", "pid", "role", "generation",
		   "private KiB", "shared KiB", "tables KiB");
	ps_line(out, "supervisor", getpid(), 0);
	roles_each(status, i, node)
	{
		if (slot->pid > 0)
			ps_line(out, role_slot_name(slot->role, slot->index), slot->pid,
				slot->generation);
	}
	for (const struct service *s = service_next(NULL); s; s = service_next(s)) {
		if (service_row(s->id)->name)
			ps_line(out, service_row(s->id)->name, s->pid, 0);
	}
}

void status_draw_progress(const struct node *node)
{
	static const char bar[] = "####################";
	const unsigned width = sizeof(bar) - 1;
	unsigned loading = 0, least = 1000;

	for (uint32_t i = 0; i < node->shards; i++) {
		const struct role_status worker = role_status(node, ROLE_WORKER, i);
		uint32_t done;

		if (!slot_report_is_loading(&worker, &done))
			continue;
		loading++;
		least = done < least ? done : least;
	}
	if (loading > 0 && isatty(STDERR_FILENO))
		dprintf(STDERR_FILENO, "loading [%-*.*s] %3u %%\r", (int)width,
			(int)(least * width / 1000), bar, least / 10);
}
