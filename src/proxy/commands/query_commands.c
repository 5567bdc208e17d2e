/* Commands that info/query.h and redis_cluster/replies.h answer. */
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/info/query.h"
#include "bulkhead/redis_cluster/replies.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "redirect/redirect.h"
#include "reply/reply.h"
#include "report/report.h"

static void answer(struct client *c, enum command_id id, uint32_t argc, const struct arg *argv)
{
	struct buf out = { 0 };
	const char *error = NULL;
	if (command_is_cluster_query(id) && cluster_mode(&proxy.settings).has_cluster_protocol)
		error = cluster_answer(id, &(struct cluster_query){ redirect_topology(),
								    redirect_caller(c), &out,
								    c->resp, argv });
	else if ((id == COMMAND_readonly || id == COMMAND_readwrite) &&
		 cluster_mode(&proxy.settings).reads_need_primary)
		resp_write_ok(&out);
	else
		error = query_answer(id, &(struct query){ stats_view(), &out, c->resp, argc, argv,
							  NULL });
	if (error) {
		client_error(c, error);
		buf_free(&out);
		return;
	}
	if (id == COMMAND_readonly)
		c->flags |= CLIENT_READS_REPLICAS;
	else if (id == COMMAND_readwrite)
		c->flags &= ~(uint32_t)CLIENT_READS_REPLICAS;
	else if (id == COMMAND_asking)
		c->asked_command = c->total_commands + 1;
	buf_append(client_reply(c), out.data, out.len);
	client_reply_end(c);
	buf_free(&out);
}

#define DEFINE(row) \
	void proxy_##row(struct client *c, uint32_t argc, const struct arg *argv) \
	{ \
		answer(c, COMMAND_##row, argc, argv); \
	}
QUERY_ROWS(DEFINE)
CLUSTER_ROWS(DEFINE)
