#include "bulkhead/resp/writer.h"
#include "info-local.h"

/* A ship with a compartment per shard; one that is held is flooded. */
static void draw_ship(const struct node_view *node, struct buf *out)
{
	unsigned n = node->shard_count;
	for (unsigned i = 0; i < n * 2 + 2; i++)
		buf_append_str(out, " ");
	buf_append_str(out, "|>\n  ");
	for (unsigned i = 0; i < n; i++)
		buf_append_str(out, i == n / 2 ? "__|_" : "____");
	buf_append_str(out, "_\n\\ ");
	for (unsigned i = 0; i < n; i++)
		buf_append_str(out, node->held_shards >> i & 1 ? "|~~~" : "|   ");
	buf_append_str(out, "| /\n~\\");
	for (unsigned i = 0; i < n; i++)
		buf_append_str(out, "|___");
	buf_append_str(out, "|/~\n~~~");
	for (unsigned i = 0; i < n; i++)
		buf_append_str(out, "~~~~");
	buf_append_str(out, "~~~\n\n");
}

/* VERSION's number and the sizes that follow it, of pictures that had any: those of versions 5
 * and 6. The pictures themselves are Redis' own, and ours is the same for all versions. */
static bool lolwut_arguments_are_valid(uint32_t argc, const struct arg *argv)
{
	int64_t version, size;
	if (argc < 3 || !arg_is(&argv[1], "version"))
		return true;
	if (!arg_int(&argv[2], INT64_MIN, INT64_MAX, &version))
		return false;
	uint32_t sizes = version == 5 ? 3 : version == 6 ? 2 : 0;
	for (uint32_t i = 3; i < argc && i < 3 + sizes; i++) {
		if (!arg_int(&argv[i], INT64_MIN, INT64_MAX, &size))
			return false;
	}
	return true;
}

const char *query_lolwut(const struct query *q)
{
	struct buf text;
	if (!lolwut_arguments_are_valid(q->argc, q->argv))
		return "ERR value is not an integer or out of range";
	buf_init(&text);
	draw_ship(q->node, &text);
	buf_printf(&text, "Bulkhead, speaking Redis ver. %s\n",
		   q->node->settings->reported_redis_version);
	resp_write_verbatim(q->out, q->resp, "txt", text.data, text.len);
	buf_free(&text);
	return NULL;
}
