/* Arguments and short replies that many commands share. */
#include <string.h>
#include <strings.h>

#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "proxy.h"
#include "reply/reply.h"

enum { SUBCOMMAND_ECHO_MAX = 128 };

bool arg_is(const struct arg *a, const char *word)
{
	size_t n = strlen(word);
	return a->len == n && strncasecmp((const char *)a->ptr, word, n) == 0;
}

bool arg_int(const struct arg *a, int64_t min, int64_t max, int64_t *out)
{
	int64_t v;
	if (!num_parse_i64((const char *)a->ptr, a->len, &v) || v < min || v > max)
		return false;
	*out = v;
	return true;
}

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

void reply_help(struct client *c, const char *container, const char *const *lines)
{
	struct buf *out = client_reply(c);
	size_t n = 0, at = out->len;
	char heading[128];
	snprintf(heading, sizeof(heading),
		 "%s <subcommand> [<arg> [value] [opt] ...]. Subcommands are:", container);
	resp_write_simple(out, heading);
	for (; lines[n]; n++)
		resp_write_simple(out, lines[n]);
	resp_write_simple(out, "HELP");
	resp_write_simple(out, "    Show this text.");
	resp_insert_head(out, at, 2, '*', n + 3);
	client_reply_end(c);
}
