/* Divergences for the audit to find. */
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "sim.h"

#define AUDIT_LIMIT_US (120 * SECOND)

static unsigned planted_tag;

void divergence_plant(struct node *n, unsigned tag, const char *line)
{
	char text[128], *rest = text;
	struct arg argv[8];
	uint32_t argc = 0;
	bool is_unknown;
	struct worker *w = node_worker(n, sim.tag[tag].partition);
	struct harness *h = worker_enter(w);
	harness_fill_in(text, sizeof(text), line, sim.tag[tag].text, 0);
	sim_trace("node %u diverges> %s", n->id, text);
	for (const char *word; (word = strsep(&rest, " ")) != NULL; argc++)
		argv[argc] =
			(struct arg){ .ptr = (const void *)word, .len = (uint32_t)strlen(word) };
	sim.has_diverged = true;
	tx_begin(&h->sh);
	h->sh.tx.fixed_stamp = replicated_vector(&h->sh, sim.tag[tag].partition)->span[0].last;
	BH_ASSERT(harness_in_tx(h, command_find(argc, argv, &is_unknown), argc, argv));
	BH_ASSERT(h->reply.data[0] != '-');
	h->sh.tx.fixed_stamp = 0;
	tx_commit(&h->sh);
	worker_leave(w);
}

/* Also keeps the partition under writes. */
static bool is_repaired(void)
{
	bool is_right = true;
	EACH_NODE (n) {
		const char *reply = workload_command(n, planted_tag, "MGET @lost @extra @wrong", 0);
		is_right &= strcmp(reply, "*3\r\n$1\r\nv\r\n$-1\r\n$1\r\nv\r\n") == 0;
		(void)workload_command(n, planted_tag, "INCR @busy", 0);
	}
	return is_right;
}

void check_audit(void)
{
	planted_tag = below(sim.tags);
	(void)workload_command(sim.node, planted_tag, "MSET @lost v @wrong v", 0);
	check_convergence();
	divergence_plant(&sim.node[below(sim.nodes)], planted_tag, "DEBUG DIVERGE @lost");
	divergence_plant(&sim.node[below(sim.nodes)], planted_tag, "DEBUG DIVERGE @extra v");
	divergence_plant(&sim.node[below(sim.nodes)], planted_tag, "DEBUG DIVERGE @wrong w");
	sim_require(sim_run_until(is_repaired, AUDIT_LIMIT_US), "the audit repairs nothing");
	check_convergence();
}
