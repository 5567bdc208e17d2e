/* The text of INFO. */
#ifndef BULKHEAD_PROXY_INFO_H
#define BULKHEAD_PROXY_INFO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "stats.h"

struct info;
typedef void (*info_section_fn)(const struct info *info);

/* What a section is written from. */
struct info {
	struct buf *out;
	const struct totals *t;
};

/* Sections by bit. */
uint32_t info_default_sections(void);
uint32_t info_all_sections(void);
uint32_t info_everything(void);
/* The section of a name in any case, 0 if there is none. */
uint32_t info_section(const char *name, size_t len);

/* Writes the sections of the mask, each with its heading, separated by an empty line. */
void info_write(uint32_t sections, struct buf *out);

enum { INFO_HUMAN_MAX = 32, INFO_VALUE_MAX = 1024 };
/* "512B", "1.50K", "3.00M" … as Redis prints sizes for people. */
const char *info_human(char dst[INFO_HUMAN_MAX], uint64_t bytes);
/* The microseconds that `p` percent of the calls did not exceed: the upper end of their bucket. 0:
 * there were no calls. */
uint64_t info_percentile(const uint64_t buckets[LATENCY_BUCKETS], double p);

/* The sections, in their order. */
void info_server(const struct info *info);
void info_clients(const struct info *info);
void info_memory(const struct info *info);
void info_persistence(const struct info *info);
void info_stats(const struct info *info);
void info_replication(const struct info *info);
void info_cpu(const struct info *info);
void info_modules(const struct info *info);
void info_commandstats(const struct info *info);
void info_errorstats(const struct info *info);
void info_latencystats(const struct info *info);
void info_cluster(const struct info *info);
void info_keyspace(const struct info *info);
void info_bulkhead(const struct info *info);

/* "name:value\r\n" with a printf format for the value. */
void info_line(const struct info *info, const char *name, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
void info_number(const struct info *info, const char *name, uint64_t v);

/* Part of the stats section; nothing without tls-port. */
void info_tls(const struct info *info);

/* Part of the replication section; nothing on a standalone node. */
void info_peers(const struct info *info);

/* info_defrag.c: parts of the sections memory and stats */
void info_defrag_running(const struct info *i);
void info_defrag_stats(const struct info *i);

#endif
