/* INFO [section …] */

#include <string.h>

#include "bulkhead/command/arg.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "proxy.h"
#include "redirect/primary.h"
#include "reply/reply.h"
#include "reply/unsaved.h"
#include "report/figures.h"
#include "report/info.h"
#include "routing/quiet.h"

static void extend(const struct info *info)
{
	if (info->section == INFO_STATS)
		info_tls(info);
	else if (info->section == INFO_CLIENTS)
		quiet_wake_all(); /* workers count the blocking keys, for the next call */
	else if (info->section == INFO_REPLICATION)
		info_peers(info);
	else if (info->section == INFO_BULKHEAD)
		info_bulkhead(info);
}

/* A client that asks only for the keys gets the answer of DBSIZE. Monitoring must keep working. */
void proxy_info(struct client *c, uint32_t argc, const struct arg *argv)
{
	const char *error = argc == 2 && arg_is(&argv[1], "keyspace") ? unsaved_read_error() : NULL;
	if (error) {
		client_error(c, error);
		return;
	}
	struct buf text;
	buf_init(&text);
	info_write(stats_view(), argc, argv, extend, &text);
	if (text.len > 0 && memmem(text.data, text.len, "\nrole:", strlen("\nrole:")) != NULL)
		primary_note_role_told(c);
	resp_write_verbatim(client_reply(c), c->resp, "txt", text.data, text.len);
	client_reply_end(c);
	buf_free(&text);
}
