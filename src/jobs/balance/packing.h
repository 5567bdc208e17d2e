/* The policy that keeps connections on as few proxies as their load needs (ADR 118). No I/O. Loads
 * are in thousandths of a CPU. */
#ifndef BULKHEAD_JOBS_BALANCE_PACKING_H
#define BULKHEAD_JOBS_BALANCE_PACKING_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/ipc/balance.h"

/* While all proxies together have no more load than this, spare_cpu makes no difference. */
enum { PACKING_LIGHT_LOAD = 600 };

struct packing_sample {
	uint32_t elapsed_ms; /* since the previous sample */
	uint32_t spare_cpu;  /* that was idle, and that the node may use */
	struct packing_proxy {
		bool is_up, has_clients, has_room;
		uint32_t load;
	} proxy[BH_PROXIES_MAX];
};

/* All zero at first. */
struct packing {
	uint32_t width; /* so many proxies are active: the first ones that are up */
	uint32_t busy_ms[BH_PROXIES_MAX];
	uint32_t surplus_ms[BH_PROXIES_MAX]; /* for how long another could have taken its load */
};

/* Updates the width, and stores each proxy's new order, with a share of 0 if there is none. */
void packing_step(struct packing *p, const struct packing_sample *sample,
		  struct balance_order orders[BH_PROXIES_MAX]);

#endif
