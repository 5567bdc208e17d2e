#include "eval/eval.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"

struct probed {
	struct iterator base;
	struct iterator *inner;
	struct probe *probe;
};

static uint32_t seek(struct iterator *it, uint32_t target)
{
	const struct probed *p = (struct probed *)it;
	p->probe->time_ns -= clock_mono_ns();
	uint32_t doc = iterator_seek(p->inner, target);
	p->probe->time_ns += clock_mono_ns();
	p->probe->reads += doc != DOC_END;
	return doc;
}

static double score(struct iterator *it)
{
	const struct probed *p = (struct probed *)it;
	p->probe->time_ns -= clock_mono_ns();
	double result = iterator_score(p->inner);
	p->probe->time_ns += clock_mono_ns();
	return result;
}

static void add_positions(struct iterator *it, struct positions *out)
{
	struct iterator *inner = ((struct probed *)it)->inner;
	if (inner->ops->positions)
		inner->ops->positions(inner, out);
}

static bool contains(struct iterator *it, uint32_t doc)
{
	const struct probed *p = (struct probed *)it;
	p->probe->time_ns -= clock_mono_ns();
	bool result = p->inner->ops->contains(p->inner, doc);
	p->probe->time_ns += clock_mono_ns();
	p->probe->reads++;
	return result;
}

static void fini(struct iterator *it)
{
	iterator_destroy(((struct probed *)it)->inner);
}

static const struct iterator_ops ops = {
	.seek = seek,
	.score = score,
	.positions = add_positions,
	.contains = contains,
	.fini = fini,
};

struct probe *probe_open(struct probe *parent, const struct query_node *node,
			 struct search_budget *budget)
{
	if (!parent || parent->depth == PROBE_DEPTH_MAX)
		return NULL;
	search_budget_reserve(budget, sizeof(struct probe) + sizeof(struct probed));
	struct probe *probe = mem_alloc(sizeof(*probe));
	*probe = (struct probe){ node, .time_ns = -clock_mono_ns(), .depth = parent->depth + 1 };
	*(parent->last ? &parent->last->next : &parent->first) = probe;
	parent->last = probe;
	parent->child_count++;
	return probe;
}

void probe_close(struct probe *probe)
{
	if (probe)
		probe->time_ns += clock_mono_ns();
}

struct iterator *probe_attach(struct probe *probe, struct iterator *it)
{
	if (!probe)
		return it;
	probe_close(probe);
	probe->estimate = it->estimate;
	struct probed p = { *it, it, probe };
	p.base.ops = &ops;
	return mem_memdup(&p, sizeof(p));
}

struct iterator *probe_unwrap(struct iterator *it)
{
	while (it->ops == &ops)
		it = ((struct probed *)it)->inner;
	return it;
}

void probe_fini(struct probe *top)
{
	for (struct probe *child = top->first, *next; child; child = next) {
		next = child->next;
		probe_fini(child);
		mem_free(child);
	}
}
