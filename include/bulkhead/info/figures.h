/* Evaluates parts of the figures table (figures.def) into a list, from which INFO, JSON and metrics
 * are written. Any process; never blocks. */
#ifndef BULKHEAD_INFO_FIGURES_H
#define BULKHEAD_INFO_FIGURES_H

#include "bulkhead/base/buf.h"
#include "bulkhead/info/totals.h"
#include "bulkhead/mesh/page.h"

enum { FIGURES_MAX = 320 };

/* The sections of INFO, in their order. A set of them has the bits 1 << section. */
enum info_section {
	INFO_NONE,
	INFO_SERVER,
	INFO_CLIENTS,
	INFO_MEMORY,
	INFO_PERSISTENCE,
	INFO_STATS,
	INFO_TLS, /* has no heading: proxies append it to INFO_STATS */
	INFO_REPLICATION,
	INFO_CPU,
	INFO_MODULES,
	INFO_COMMANDSTATS,
	INFO_ERRORSTATS,
	INFO_LATENCYSTATS,
	INFO_CLUSTER,
	INFO_KEYSPACE,
	INFO_SEARCH,
	INFO_BULKHEAD,
	INFO_SECTIONS
};
#define INFO_ALL_SECTIONS UINT32_MAX

/* The types of rows. A metric is a plain number, unless this says otherwise. */
enum figure_type {
	FIGURE_NUMBER,
	FIGURE_SIZE,         /* bytes; INFO adds a field with the suffix _human */
	FIGURE_MILLISECONDS, /* the metric is in seconds */
	FIGURE_MICROSECONDS, /* likewise */
	FIGURE_CPU_TIME,     /* microseconds; INFO and the metric are in seconds */
	FIGURE_FLAG,         /* 0 or 1; a boolean in JSON */
	FIGURE_REAL,         /* with two decimals */
	FIGURE_PERCENT,      /* likewise; the row gives a ratio */
	FIGURE_TEXT, /* the metric is 1 with the text as its label, or absent if that is "" */
};

struct figure {
	enum figure_type type;
	enum info_section section; /* of its GROUP */
	const char *object;        /* likewise */
	union {
		int64_t number;
		double real;
		const char *text; /* valid as long as its source */
	};
	/* Its row's columns. A name in INFO that ends in _ continues with the label's value. */
	const char *info, *json, *metric, *help, *label, *label_value;
};

/* The rows that are shown, in the order of the table. */
struct figures {
	uint32_t sections; /* the set that was asked for */
	unsigned count;
	struct figure figure[FIGURES_MAX];
};

struct figure_source {
	struct gossip_status status;
	const struct settings *settings;
	const char *gossip_state; /* of the process, as the reader knows it */
	uint64_t now_ms;          /* wall clock */
};

/* Each replaces the contents of `ret`. */
void figures_of_node(const struct node_view *node, const struct totals *t, uint32_t sections,
		     struct figures *ret);
void figures_of_shard(const struct settings *settings, const struct shardpage *page,
		      struct figures *ret);
void figures_of_cluster(const struct figure_source *source, struct figures *ret);
void figures_of_peer(const struct figure_source *source, const struct mesh_peer_status *peer,
		     struct figures *ret);

/* Appends a line "name:value" for each figure in a section of INFO. */
void figures_write_lines(const struct figures *all, enum info_section section, struct buf *out);
/* Appends "name=value,name=value". */
void figures_write_pairs(const struct figures *all, struct buf *out);

/* ---- for the functions that include a part of the table ---- */

struct figure_group {
	struct figures *list;
	enum info_section section;
	const char *object;
	bool is_shown;
};

/* Empties the list, and returns the value for the variable `group` that the rows need. */
struct figure_group figures_begin(struct figures *list);
void figures_add(const struct figure_group *group, const struct figure *figure);

#endif
