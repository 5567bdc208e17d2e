/* Load per partition, and extra replicas for hot ones.
 *
 * Every node tells its peers how many commands its clients send to each partition. A partition's
 * primary decides how many extra replicas it has; the other nodes copy that number, so the next
 * primary continues from it. A replica is added soon, and removed only when the others would stay
 * well below the limit for a long time, since each change moves data.
 *
 * Invariant: only the primary of a partition changes its number of extra replicas, by one at a
 * time.
 */
#include "placement/placement-local.h"

#include "state/lookup.h"
#include "util/util.h"

enum { HOT_SAMPLES = 3, COOL_SAMPLES = 30, SAMPLE_MIN_US = 500 * 1000 };

uint64_t load_rate(const struct mesh *m, unsigned p)
{
	uint64_t rate = m->load.rate[p];
	for (unsigned i = 0; i < m->links; i++)
		rate += m->link[i]->rate[p];
	return rate;
}

void load_on_rates(struct peer_link *l, struct wire *in)
{
	memset(l->rate, 0, sizeof(l->rate));
	while (in->left > 0) {
		unsigned p = wire_u8(in);
		l->rate[p] = (uint32_t)num_min(wire_varint(in), UINT32_MAX);
	}
}

static void send_load(const struct mesh *m, struct peer_link *l)
{
	struct buf *out = link_out(l);
	size_t begin = peer_begin(out, PEER_LOAD);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (m->load.rate[p] == 0)
			continue;
		wire_put_u8(out, p);
		wire_put_varint(out, m->load.rate[p]);
	}
	wire_end_section(out, begin);
}

static void set_extra(struct mesh *m, unsigned p, unsigned extra)
{
	if (extra == m->load.extra[p])
		return;
	m->load.extra[p] = (uint8_t)extra;
	m->load.trend[p] = 0;
	m->ownership.is_announced = m->routing.is_current = false;
}

static void adjust(struct mesh *m, unsigned p)
{
	struct load *load = &m->load;
	unsigned extra = load->extra[p], copies = m->ownership.factor + extra;
	uint64_t rate = load_rate(m, p);
	uint64_t copies_max = num_min(load->factor_max, m->ownership.placement.count);
	int trend = (int)load->trend[p];
	if (copies < copies_max && rate > copies * load->hot_rate)
		trend = trend > 0 ? trend + 1 : 1;
	else if (extra > 0 && copies > copies_max)
		trend = -COOL_SAMPLES;
	else if (extra > 0 && 2 * rate < (copies - 1) * load->hot_rate)
		trend = trend < 0 ? trend - 1 : -1;
	else
		trend = 0;
	load->trend[p] = (int8_t)trend;
	if (trend < HOT_SAMPLES && trend > -COOL_SAMPLES)
		return;
	set_extra(m, p, trend > 0 ? extra + 1 : extra - 1);
	events_log(m, false, "partition %u has %llu commands/s; it now has %u replicas", p,
		   (unsigned long long)rate, m->ownership.factor + load->extra[p]);
}

void mesh_set_load(struct mesh *m, const uint64_t commands[BH_PARTITIONS])
{
	struct load *load = &m->load;
	uint64_t us = elapsed_us(m, load->sampled_us);
	if (!m->ownership.is_enabled || (load->sampled_us != 0 && us < SAMPLE_MIN_US))
		return;
	for (unsigned p = 0; p < BH_PARTITIONS && load->sampled_us != 0; p++) {
		if (commands[p] < load->commands[p])
			continue;
		uint64_t count = num_min(commands[p] - load->commands[p], UINT32_MAX);
		uint64_t rate = num_min(count * 1000000 / us, UINT32_MAX);
		load->rate[p] = (uint32_t)((load->rate[p] + rate) / 2);
	}
	memcpy(load->commands, commands, sizeof(load->commands));
	load->sampled_us = m->now.mono_us;
	for (unsigned i = 0; i < m->links; i++) {
		if (link_has_room(m->link[i], OUTPUT_BYTES_MAX))
			send_load(m, m->link[i]);
	}
	for (unsigned p = 0; p < BH_PARTITIONS && m->ownership.factor != 0; p++) {
		if (routes_primary(m, p) == m->self.node_id)
			adjust(m, p);
	}
}

void load_tick(struct mesh *m)
{
	const struct peer_link *by_index[ROUTE_NODES_MAX] = { 0 };
	const struct mesh_routes *routes = mesh_routes(m);
	if (routes == NULL || m->ownership.factor == 0)
		return;
	for (unsigned i = 1; i < routes->node_count; i++)
		by_index[i] = link_of_node(m, routes->node[i].node_id);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct peer_link *l =
			routes->primary[p] != ROUTE_NONE ? by_index[routes->primary[p]] : NULL;
		if (l != NULL && l->ownership.has_arrived)
			set_extra(m, p, l->ownership.extra[p]);
	}
}
