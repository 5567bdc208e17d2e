/* Short replies that many commands share. */
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "proxy.h"
#include "reply/reply.h"

enum { SUBCOMMAND_ECHO_MAX = 128 };

void reply_ok(struct client *c)
{
	resp_write_ok(client_reply(c));
	client_reply_end(c);
}

void reply_int(struct client *c, int64_t v)
{
	resp_write_int(client_reply(c), v);
	client_reply_end(c);
}

void reply_wrong_subcommand(struct client *c, const char *container, const struct arg *sub)
{
	int len = sub->len < SUBCOMMAND_ECHO_MAX ? (int)sub->len : SUBCOMMAND_ECHO_MAX;
	client_errorf(
		c, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP.",
		len, (const char *)sub->ptr, container);
}
