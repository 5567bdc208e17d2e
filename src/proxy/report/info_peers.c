/* The fields that INFO replication has on a node with a node-id. */
#include <inttypes.h>
#include <string.h>

#include "bulkhead/mesh/figures.h"
#include "proxy.h"
#include "report/info.h"
#include "routing/shards.h"

static void append_value(struct buf *out, const struct figure *f)
{
	if (f->type != FIGURE_TEXT) {
		buf_printf(out, "%" PRId64, f->number);
		return;
	}
	/* Clients split a value at commas and equals signs. */
	for (const char *c = f->text; *c != '\0'; c++)
		buf_append(out, *c == ',' ? ";" : *c == '=' ? " " : c, 1);
}

/* Empties `value`. */
static void write_field(const struct info *i, const char *name, struct buf *value)
{
	buf_append(value, "", 1);
	info_line(i, name, "%s", value->data);
	buf_free(value);
}

static void write_node(const struct info *i, const struct figure_source *source)
{
	struct buf value = { 0 };
	struct figures all;
	char name[64];
	figures_of_node(source, &all);
	for (const struct figure *f = all.figure; f < all.figure + all.count; f++) {
		if (f->info == NULL)
			continue;
		snprintf(name, sizeof(name), "%s%s%s", f->info, f->value_type ? "_" : "",
			 f->value_type ? f->value_type : "");
		append_value(&value, f);
		write_field(i, name, &value);
	}
}

static void write_peer(const struct info *i, const struct figure_source *source, unsigned index)
{
	struct buf value = { 0 };
	struct figures all;
	char name[16];
	figures_of_peer(source, index, &all);
	for (const struct figure *f = all.figure; f < all.figure + all.count; f++) {
		if (f->info == NULL)
			continue;
		buf_printf(&value, "%s%s=", value.len > 0 ? "," : "", f->info);
		append_value(&value, f);
	}
	snprintf(name, sizeof(name), "peer%u", index);
	write_field(i, name, &value);
}

void info_peers(const struct info *i)
{
	if (proxy.gossip == NULL)
		return;
	struct figure_source source = { .settings = &proxy.settings, .now_ms = proxy.now_ms };
	struct gossip_status *status = &source.status;
	bool is_current = gossippage_status(proxy.gossip, proxy.mono_ms, status);
	source.gossip_state = is_current ? "up" : "down";
	/* The shards' own pages are more recent than gossip's copy. */
	if (shards_are_gated())
		status->mesh.gate = MESH_GATE_CLOSED;
	status->mesh.catch_up = shards_catch_up();
	status->totals = (struct replica_totals){ 0 };
	for (unsigned s = 0; s < proxy.shard_count; s++)
		replica_totals_add(&status->totals, proxy.shards[s].page);
	write_node(i, &source);
	for (unsigned n = 0; n < status->mesh.peer_count; n++)
		write_peer(i, &source, n);
}
