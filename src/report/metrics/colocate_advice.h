/* Derives a value of the setting `colocate` from sampled requests. No I/O. */
#ifndef BULKHEAD_REPORT_METRICS_COLOCATE_ADVICE_H
#define BULKHEAD_REPORT_METRICS_COLOCATE_ADVICE_H

#include "bulkhead/base/colocate.h"
#include "bulkhead/base/settings.h"

#include "metrics/key_families.h"

struct colocate_advice {
	char value[COLOCATE_TEXT_SIZE]; /* the rule in force and new patterns; empty: none helps */
	bool is_rule_full;              /* some patterns did not fit */
	double cured_share; /* of the cross-shard requests: those whose keys then have one tag */
	bool is_helped[FAMILIES_MAX];
};

/* `current` is the rule in force. */
void colocate_advise(const struct key_families *families, const char *current,
		     struct colocate_advice *ret);

/* Appends the shell command that applies the advice to a standalone node. */
void colocate_advice_write_command(const struct colocate_advice *advice, struct buf *out);
/* Appends lines that say how to apply it to a node with these settings. */
void colocate_advice_write_remedy(const struct colocate_advice *advice, const struct settings *s,
				  struct buf *out);

#endif
