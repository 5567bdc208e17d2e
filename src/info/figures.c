/* The parts of the figures table that need only shared memory, and their form in INFO. Other
 * processes write the pages meanwhile, so two figures need not be consistent with each other. */
#include <sys/sysinfo.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/info/checkpoints.h"
#include "bulkhead/ipc/searchpage.h"
#include "info-local.h"

struct figure_group figures_begin(struct figures *list)
{
	list->sections = INFO_ALL_SECTIONS;
	list->count = 0;
	return (struct figure_group){ .list = list, .is_shown = true };
}

void figures_add(const struct figure_group *group, const struct figure *figure)
{
	BH_ASSERT(group->list->count < FIGURES_MAX);
	struct figure *added = &group->list->figure[group->list->count++];

	*added = *figure;
	added->section = group->section;
	added->object = group->object;
}

/* ---- sources ---- */

static uint64_t plus(uint64_t a, uint64_t b)
{
	return a + b;
}

/* Combines `value`, an expression over `shard` and its `page`, for all shards. */
#define OVER_SHARDS(combine, value) \
	({ \
		uint64_t result = 0; \
		for (unsigned shard = 0; shard < node->shard_count; shard++) { \
			const struct shardpage *page = node->shards[shard]; \
			result = combine(result, (value)); \
		} \
		result; \
	})
#define OVER_PROXIES(combine, member) \
	({ \
		uint64_t result = 0; \
		for (unsigned proxy = 0; proxy < node->proxy_count; proxy++) \
			result = combine(result, node->proxies[proxy]->member); \
		result; \
	})
#define SHARD_SUM(value) OVER_SHARDS(plus, value)
#define SHARD_MAX(value) OVER_SHARDS(num_max, value)
#define PROXY_SUM(member) OVER_PROXIES(plus, member)
#define PROXY_MAX(member) OVER_PROXIES(num_max, member)
#define SEARCH(member) (node->search ? node->search->member : 0)
#define AGE(then_ms) gossip_age_ms((then_ms), source->now_ms) /* -1 for never */

/* Returns how far one position in a WAL is ahead of another. Both only grow. */
#define lead_of(ahead, behind) \
	({ \
		const uint64_t from = *(behind); \
		num_max(*(ahead), from) - from; \
	})

static uint64_t system_memory(void)
{
	struct sysinfo si;

	return sysinfo(&si) == 0 ? (uint64_t)si.totalram * si.mem_unit : 0;
}

static const char *eviction_policy(const struct settings *settings)
{
	static char policy[SETTINGS_VALUE_MAX];

	settings_get(settings, SETTING_ID_maxmemory_policy, policy);
	return policy;
}

static const char *memory_state(const struct node_memory *m)
{
	if (node_memory_room(m, NODE_FULL_PERCENT) < 0)
		return "full";
	return node_memory_room(m, NODE_TIGHT_PERCENT) < 0 ? "tight" : "easy";
}

static int64_t last_save_s(const struct checkpoints *saves)
{
	return saves->count > 0 || saves->has_failed ? (int64_t)(saves->took_ms / 1000) : -1;
}

static int64_t current_save_s(const struct checkpoints *saves)
{
	const uint64_t elapsed_ms = num_max(clock_real_ms(), saves->begun_ms) - saves->begun_ms;

	return saves->begun_ms != 0 ? (int64_t)(elapsed_ms / 1000) : -1;
}

static uint64_t cross_shard_requests(const struct proxy_stats *p)
{
	uint64_t sum = 0;

	for (unsigned kind = 0; kind < REQUEST_CLASSES; kind++)
		sum += p->cross_shard[kind];
	return sum;
}

/* ---- the parts of the table ---- */

void figures_of_node(const struct node_view *node, const struct totals *t, uint32_t sections,
		     struct figures *ret)
{
	struct figure_group group = figures_begin(ret);
	const struct settings *settings = node->settings;
	const struct clockpage *clock = node->clock;
	const struct node_archive *archive = &clock->archive;
	const struct proxy_stats *p = &t->proxy;
	const struct shard_totals *s = &t->shard;
	const struct feed_memory feed = info_feed_memory(node);
	const struct peer_totals peers = info_peer_totals(node);
	/* They wait in shared memory, so they outlive every process but not the machine. */
	const uint64_t unwritten_bytes =
		settings->appendonly ? SHARD_SUM(lead_of(&page->log.end, &page->log.written)) : 0;
	struct checkpoints saves;

	ret->sections = sections;
	checkpoints_look(node, &saves);
#define NODE_FIGURES
#include "bulkhead/info/figures.def"
#undef NODE_FIGURES
}

void figures_of_shard(const struct settings *settings, const struct shardpage *page,
		      struct figures *ret)
{
	struct figure_group group = figures_begin(ret);

#define SHARD_FIGURES
#include "bulkhead/info/figures.def"
#undef SHARD_FIGURES
}

void figures_of_cluster(const struct figure_source *source, struct figures *ret)
{
	struct figure_group group = figures_begin(ret);
	const struct settings *settings = source->settings;
	const struct mesh_status *mesh = &source->status.mesh;
	const struct replica_totals *totals = &source->status.totals;
	const struct mesh_consensus_status *consensus = &mesh->consensus;
	const struct mesh_primary_status *primary = &mesh->primary;
	const struct primary_share *lead =
		primary->sole.node_id != 0 ? &primary->sole : &primary->own;

#define CLUSTER_FIGURES
#include "bulkhead/info/figures.def"
#undef CLUSTER_FIGURES
}

void figures_of_peer(const struct figure_source *source, const struct mesh_peer_status *peer,
		     struct figures *ret)
{
	const struct figure_group group = figures_begin(ret);

#define PEER_FIGURES
#include "bulkhead/info/figures.def"
#undef PEER_FIGURES
}

/* ---- INFO ---- */

static void write_field(const struct figure *f, char separator, struct buf *out)
{
	buf_append_str(out, f->info);
	if (out->data[out->len - 1] == '_')
		buf_append_str(out, f->label_value);
	buf_append(out, &separator, 1);
	switch (f->type) {
	case FIGURE_TEXT: /* clients split a value at commas and equals signs */
		for (const char *c = f->text; *c != '\0'; c++)
			buf_append(out, *c == ',' ? ";" : *c == '=' ? " " : c, 1);
		break;
	case FIGURE_REAL:
	case FIGURE_PERCENT:
		buf_printf(out, "%.2f%s", f->real, f->type == FIGURE_PERCENT ? "%" : "");
		break;
	case FIGURE_CPU_TIME:
		buf_printf(out, "%.6f", (double)f->number / 1e6);
		break;
	case FIGURE_SIZE:
		info_append_unsigned(out, (uint64_t)f->number);
		break;
	default:
		buf_reserve(out, NUM_I64_MAX);
		out->len += num_format_i64(out->data + out->len, f->number);
	}
}

void figures_write_lines(const struct figures *all, enum info_section section, struct buf *out)
{
	char human[INFO_HUMAN_MAX];

	for (const struct figure *f = all->figure; f < all->figure + all->count; f++) {
		if (f->section != section || !f->info)
			continue;
		write_field(f, ':', out);
		buf_append(out, "\r\n", 2);
		if (f->type == FIGURE_SIZE)
			buf_printf(out, "%s_human:%s\r\n", f->info,
				   info_human(human, (uint64_t)f->number));
	}
}

void figures_write_pairs(const struct figures *all, struct buf *out)
{
	const char *comma = "";

	for (const struct figure *f = all->figure; f < all->figure + all->count; f++) {
		if (!f->info)
			continue;
		buf_append_str(out, comma);
		write_field(f, '=', out);
		comma = ",";
	}
}
