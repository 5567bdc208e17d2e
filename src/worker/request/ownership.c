#include "request/ownership.h"

#include "bulkhead/command/queries.h"
#include "bulkhead/command/scope.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/redis_cluster/footprint.h"
#include "bulkhead/redis_cluster/replies.h"
#include "worker.h"

static struct worker *worker;
static struct topology topology;
static struct footprint declared; /* by the running request */

/* A script keeps the routes that it began with: no copy is dropped while it runs. */
static void refresh(void)
{
	if (topology_is_stale(&topology) && worker->script.begin_ns == 0)
		topology_update(&topology);
}

static const struct key_scope *current_scope(void)
{
	static struct key_scope scope;
	refresh();
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		scope.is_listed[p] = partset_has(&topology.primaries, p);
		scope.is_served[p] = partset_has(&topology.served, p);
	}
	return &scope;
}

void ownership_start(struct worker *w)
{
	if (!settings_is_cluster(&w->settings))
		return;
	worker = w;
	w->checks_ownership = w->gossip != NULL;
	topology_init(&topology, &w->settings, w->gossip);
	command_set_scope(current_scope);
}

/* Stops at a malformed entry, for which the handler rejects the whole request. */
static void declare_transaction(const struct exec *x)
{
	struct transaction_head head;
	uint32_t at = TRANSACTION_ARGS;
	if (!transaction_read_head(x, &head))
		return;
	for (uint32_t i = 0; i < head.count; i++) {
		const struct transaction_entry e = transaction_entry_at(x, i);
		if (e.command >= COMMAND__COUNT || e.argc > x->argc - at ||
		    !command_arity_ok(&command_table[e.command], e.argc))
			return;
		footprint_add(&declared, &command_table[e.command], e.argc, &x->argv[at]);
		at += e.argc;
	}
}

bool ownership_refuses(struct exec *x)
{
	refresh();
	declared = (struct footprint){ 0 };
	if (x->cmd->id == COMMAND_shard_exec)
		declare_transaction(x);
	else if (x->cmd->id != COMMAND_shard_watch && x->cmd->id != COMMAND_shard_await)
		footprint_add(&declared, x->cmd, x->argc, x->argv);
	if (footprint_is_served(&declared, &topology))
		return false;
	exec_error(x, "TRYAGAIN the slot has moved to another node, command not executed");
	return true;
}

const char *ownership_script_refusal(const struct exec *x)
{
	struct footprint touched = { 0 };
	footprint_add(&touched, x->cmd, x->argc, x->argv);
	if (!footprint_is_served(&touched, &topology))
		return "ERR Script attempted to access a non local key in a cluster node";
	bool is_declared = x->cmd->where != RUN_ALL &&
			   partset_includes(&declared.partitions, &touched.partitions);
	if ((x->cmd->flags & CMD_WRITE) && !is_declared)
		worker->page->replica.undeclared_writes++;
	return NULL;
}

bool ownership_answers(struct exec *x)
{
	if (worker == NULL || !command_is_cluster_query(x->cmd->id))
		return false;
	const struct cluster_query q = {
		.topology = &topology, .out = x->reply, .resp = x->resp, .argv = x->argv
	};
	const char *error = cluster_answer(x->cmd->id, &q);
	if (error != NULL)
		exec_error(x, error);
	return true;
}
