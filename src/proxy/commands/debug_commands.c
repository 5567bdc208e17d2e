/* DEBUG, as far as no shard is concerned. */

#include "bulkhead/base/glob.h"
#include "bulkhead/command/debug_protocol.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "memory/memory.h"
#include "reply/reply.h"

void proxy_debug_error(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct buf *out = client_reply(c);
	(void)argc;
	buf_append_str(out, "-");
	size_t begin = out->len;
	buf_append(out, argv[2].ptr, argv[2].len);
	for (size_t i = begin; i < out->len; i++) {
		if (out->data[i] == '\r' || out->data[i] == '\n')
			out->data[i] = ' ';
	}
	buf_append_str(out, "\r\n");
	client_reply_end(c);
}

/* The segments that this proxy shares with the workers, and how much of each is in use. */
void proxy_debug_jmap(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct buf text;
	(void)argc;
	(void)argv;
	buf_init(&text);
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		const struct shard_link *l = &proxy.shards[s];
		buf_printf(&text, "arena %u at %p, %llu bytes, %llu used\n", s,
			   (const void *)l->view.arena, (unsigned long long)l->view.bytes,
			   (unsigned long long)l->page->stats.used_memory_dataset);
		buf_printf(&text, "page of shard %u at %p, %llu bytes\n", s, (const void *)l->page,
			   (unsigned long long)SHARDPAGE_BYTES);
		buf_printf(&text, "replies of shard %u at %p, %llu bytes\n", s,
			   (const void *)l->replies, (unsigned long long)l->replies_bytes);
	}
	buf_printf(&text, "requests of proxy %u at %p, %llu bytes, %llu used of its slab\n",
		   proxy.slot, (void *)proxy.requests, (unsigned long long)proxy.requests_bytes,
		   (unsigned long long)slab_used());
	resp_write_verbatim(client_reply(c), c->resp, "txt", text.data, text.len);
	client_reply_end(c);
	buf_free(&text);
}

void proxy_debug_protocol(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	const char *error = debug_protocol_write(client_reply(c), c->resp, &argv[2]);
	if (error)
		client_error(c, error);
	else
		client_reply_end(c);
}

void proxy_debug_stringmatch_len(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	if (glob_is_too_costly((const char *)argv[2].ptr, argv[2].len, false)) {
		client_error(c, ERR_GLOB_TOO_COSTLY);
		return;
	}
	reply_int(c, glob_match((const char *)argv[2].ptr, argv[2].len, (const char *)argv[3].ptr,
				argv[3].len, false));
}
