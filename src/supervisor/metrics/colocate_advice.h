/* Derives a value of the setting `colocate` from sampled requests. No I/O. */
#ifndef BULKHEAD_SUPERVISOR_METRICS_COLOCATE_ADVICE_H
#define BULKHEAD_SUPERVISOR_METRICS_COLOCATE_ADVICE_H

#include "bulkhead/base/colocate.h"

#include "metrics/key_families.h"

struct colocate_advice {
	char value[COLOCATE_TEXT_SIZE]; /* the rule in force and new patterns; empty: none helps */
	bool is_rule_full;              /* some patterns did not fit */
	bool is_helped[FAMILIES_MAX];
};

/* `current` is the rule in force. */
void colocate_advise(const struct key_families *families, const char *current,
		     struct colocate_advice *ret);

#endif
