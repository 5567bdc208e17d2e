/* Short replies that many commands share. */
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "proxy.h"
#include "reply/reply.h"

enum { SUBCOMMAND_ECHO_MAX = 128 };

void reply_wrong_subcommand(struct client *c, const char *container, const struct arg *sub)
{
	int len = sub->len < SUBCOMMAND_ECHO_MAX ? (int)sub->len : SUBCOMMAND_ECHO_MAX;
	client_errorf(
		c, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP.",
		len, (const char *)sub->ptr, container);
}
