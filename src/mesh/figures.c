#include "bulkhead/mesh/figures.h"

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/mesh/figures.def"

struct builder {
	struct figures *figures;
	const char *json_object;
	bool is_present;
};

static void add(const struct builder *b, struct figure figure)
{
	if (!b->is_present)
		return;
	BH_ASSERT(b->figures->count < FIGURES_MAX);
	if (!figure.json_object)
		figure.json_object = b->json_object;
	b->figures->figure[b->figures->count++] = figure;
}

static void add_per_type(const struct builder *b, const uint64_t *values, struct figure figure)
{
	figure.json_object = figure.json;
	for (unsigned kind = 0; kind < CONFLICT_KINDS; kind++) {
		figure.json = figure.value_type = conflict_kind_name(kind);
		figure.number = (int64_t)values[kind];
		add(b, figure);
	}
}

#define AGE(then_ms) gossip_age_ms((then_ms), source->now_ms)
#define ROW(type_, info_, json_, ...) \
	(struct figure) \
	{ \
		.type = (type_), .info = (info_), .json = (json_), __VA_ARGS__ \
	}
#define NUMBER(value, info, json, metric_, help_) \
	add(&b, ROW(FIGURE_NUMBER, info, json, .number = (int64_t)(value), .metric = (metric_), \
		    .help = (help_)));
#define FLAG(value, info, json) add(&b, ROW(FIGURE_FLAG, info, json, .number = (value) != 0));
#define TEXT(value, info, json) add(&b, ROW(FIGURE_TEXT, info, json, .text = (value)));
#define PER_TYPE(values, info, json, metric_, help_) \
	add_per_type(&b, (values), \
		     ROW(FIGURE_NUMBER, info, json, .metric = (metric_), .help = (help_)));
#define GROUP(object, condition) b = (struct builder){ ret, (object), (condition) };

void figures_of_node(const struct figure_source *source, struct figures *ret)
{
	const struct settings *settings = source->settings;
	const struct mesh_status *mesh = &source->status.mesh;
	const struct replica_totals *totals = &source->status.totals;
	const struct mesh_primary_status *primary = &mesh->primary;
	const struct primary_share *lead =
		primary->sole.node_id != 0 ? &primary->sole : &primary->own;
	const bool is_causal = cluster_mode(settings).merges_causally;
	const struct mesh_consensus_status *consensus = &mesh->consensus;
	struct builder b = { .figures = ret, .is_present = true };

	ret->count = 0;
#define NODE_FIGURES
#include "bulkhead/mesh/figures.def"
#undef NODE_FIGURES
}

void figures_of_peer(const struct figure_source *source, unsigned index, struct figures *ret)
{
	const struct mesh_peer_status *peer = &source->status.mesh.peer[index];
	const struct builder b = { .figures = ret, .is_present = true };

	ret->count = 0;
#define PEER_FIGURES
#include "bulkhead/mesh/figures.def"
#undef PEER_FIGURES
}
