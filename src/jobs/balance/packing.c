/* A busy proxy shares its load with the least loaded active one. If that has much to do as well,
 * one more becomes active. The last active proxy, and any inactive one, gives all its connections
 * away once another could carry them.
 *
 * The thresholds leave gaps, so that a constant load moves nothing back and forth: a merged load is
 * either below BUSY_LOAD, or there is no CPU to split it again.
 */
#include "balance/packing.h"

#include <string.h>

enum {
	BUSY_LOAD = 750,
	HELPER_LOAD_MAX = 500,
	FREE_CPU = 750,   /* that one more working proxy needs */
	SCARCE_CPU = 100, /* below it, two proxies only take the CPU from each other */
	SCARCE_MERGED_LOAD = 900,
	BUSY_MS = 300,
	SURPLUS_MS = 2000,
	NOBODY = BH_PROXIES_MAX,
};

/* Returns the number of proxies that are up in the slots before `slot`. */
static uint32_t rank_of(const struct packing_sample *s, unsigned slot)
{
	uint32_t rank = 0;

	for (unsigned i = 0; i < slot; i++)
		rank += s->proxy[i].is_up;
	return rank;
}

static bool can_receive(const struct packing_proxy *proxy)
{
	return proxy->is_up && proxy->has_room;
}

/* Returns the least loaded of the first `width` proxies that can receive, or NOBODY. */
static unsigned least_loaded(const struct packing_sample *s, uint32_t width)
{
	unsigned best = NOBODY;

	for (unsigned i = 0; i < BH_PROXIES_MAX && rank_of(s, i) < width; i++) {
		if (can_receive(&s->proxy[i]) &&
		    (best == NOBODY || s->proxy[i].load < s->proxy[best].load))
			best = i;
	}
	return best;
}

/* Like merge(), this changes the sample to what the next proxy's order has to reckon with. */
static struct balance_order shed(struct packing *p, struct packing_sample *s, unsigned from)
{
	const uint32_t load = s->proxy[from].load;

	for (uint32_t width = p->width; width <= BH_PROXIES_MAX; width++) {
		const unsigned to = least_loaded(s, width);

		if (to == NOBODY || s->proxy[to].load > HELPER_LOAD_MAX)
			continue;
		p->width = width;
		p->busy_ms[from] = p->surplus_ms[to] = 0;
		s->spare_cpu -= FREE_CPU;
		s->proxy[to].has_room = false;
		return (struct balance_order){ to, (load - s->proxy[to].load) * BALANCE_ALL /
							   (2 * load) };
	}
	return (struct balance_order){ 0 };
}

static struct balance_order merge(struct packing *p, struct packing_sample *s, unsigned from,
				  uint32_t load_max)
{
	const struct packing_proxy *source = &s->proxy[from];
	const uint32_t rank = rank_of(s, from);
	const bool is_last_active = rank + 1 == p->width;
	const bool is_candidate = is_last_active || (rank >= p->width && source->has_clients);
	const unsigned to =
		source->is_up && is_candidate ? least_loaded(s, p->width - is_last_active) : NOBODY;
	const bool fits = to != NOBODY && s->proxy[to].load + source->load <= load_max;

	p->surplus_ms[from] = fits ? p->surplus_ms[from] + s->elapsed_ms : 0;
	if (!fits || p->surplus_ms[from] < SURPLUS_MS)
		return (struct balance_order){ 0 };
	p->surplus_ms[from] = 0;
	p->width -= is_last_active;
	s->proxy[to].load += source->load;
	return (struct balance_order){ to, BALANCE_ALL };
}

void packing_step(struct packing *p, const struct packing_sample *sample,
		  struct balance_order orders[BH_PROXIES_MAX])
{
	struct packing_sample s = *sample;
	const uint32_t up = rank_of(&s, BH_PROXIES_MAX);
	const uint32_t load_max =
		s.spare_cpu < SCARCE_CPU ? SCARCE_MERGED_LOAD : PACKING_LIGHT_LOAD;
	bool is_shedding = false;

	memset(orders, 0, BH_PROXIES_MAX * sizeof(*orders));
	p->width = p->width > up ? up : p->width;
	p->width += p->width == 0;
	for (unsigned i = 0; i < BH_PROXIES_MAX; i++) {
		const bool is_busy =
			s.proxy[i].is_up && s.proxy[i].load >= BUSY_LOAD && s.spare_cpu >= FREE_CPU;

		p->busy_ms[i] = is_busy ? p->busy_ms[i] + s.elapsed_ms : 0;
		if (p->busy_ms[i] >= BUSY_MS)
			orders[i] = shed(p, &s, i);
		is_shedding |= orders[i].share != 0;
	}
	for (unsigned i = 0; i < BH_PROXIES_MAX && !is_shedding; i++)
		orders[i] = merge(p, &s, i, load_max);
}
