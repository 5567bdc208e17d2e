/* Evaluates figures.def for the proxy (INFO) and the supervisor (JSON, metrics). Never blocks. */
#ifndef BULKHEAD_MESH_FIGURES_H
#define BULKHEAD_MESH_FIGURES_H

#include "bulkhead/base/settings.h"
#include "bulkhead/mesh/page.h"

enum { FIGURES_MAX = 96 };

struct figure_source {
	struct gossip_status status;
	const struct settings *settings;
	const char *gossip_state; /* of the process, as the reader knows it */
	uint64_t now_ms;          /* wall clock */
};

enum figure_type { FIGURE_NUMBER, FIGURE_FLAG, FIGURE_TEXT };

struct figure {
	enum figure_type type;
	int64_t number;   /* also of a flag */
	const char *text; /* printable; valid as long as the source */
	/* Names; NULL: it is not shown there. */
	const char *info, *json, *metric, *help;
	const char *json_object; /* that contains it; NULL: the outermost */
	const char *value_type;  /* of a PER_TYPE row: suffix in INFO, label of the metric */
};

/* In the order of the table. */
struct figures {
	unsigned count;
	struct figure figure[FIGURES_MAX];
};

void figures_of_node(const struct figure_source *source, struct figures *ret);

/* `index` is below source->status.mesh.peer_count. Every peer has the same rows. */
void figures_of_peer(const struct figure_source *source, unsigned index, struct figures *ret);

#endif
