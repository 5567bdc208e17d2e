/* The command line of a slow-log entry: packing it, and the texts that are shown of it. */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/num.h"
#include "bulkhead/crdt/wire.h"
#include "stats/stats.h"

static uint32_t take_u32(struct wire *in)
{
	return (uint32_t)wire_word(in, sizeof(uint32_t));
}

static uint32_t shown(uint32_t argc)
{
	return argc < SLOW_ARGS_MAX ? argc : SLOW_ARGS_MAX;
}

static void put_arg(struct buf *out, uint32_t len, const uint8_t *bytes)
{
	buf_append(out, &len, sizeof(len));
	buf_append(out, bytes, len < SLOW_ARG_BYTES ? len : SLOW_ARG_BYTES);
}

void slow_pack(struct buf *out, uint32_t argc, const struct arg *argv)
{
	buf_append(out, &argc, sizeof(argc));
	for (uint32_t i = 0; i < shown(argc); i++)
		put_arg(out, argv[i].len, argv[i].ptr);
}

bool slow_is_valid(const uint8_t *line, size_t len)
{
	struct wire in = wire_of((struct slice){ line, len });
	const uint32_t argc = take_u32(&in);
	for (uint32_t i = 0; i < shown(argc); i++)
		(void)wire_take(&in, num_min(take_u32(&in), SLOW_ARG_BYTES));
	return argc > 0 && !in.is_bad && in.left == 0;
}

uint32_t slow_texts(const uint8_t *line, size_t len, void (*fn)(void *arg, const char *, size_t),
		    void *arg)
{
	struct wire in = wire_of((struct slice){ line, len });
	const uint32_t argc = take_u32(&in), n = shown(argc);
	char text[SLOW_ARG_BYTES + 64];
	for (uint32_t i = 0; fn && i < n; i++) {
		const uint32_t arg_len = take_u32(&in);
		struct slice kept = wire_take(&in, num_min(arg_len, SLOW_ARG_BYTES));
		int more = 0;
		if (in.is_bad)
			break;
		if (argc > n && i == n - 1) {
			more = snprintf(text, sizeof(text), "... (%u more arguments)",
					argc - n + 1);
			kept.len = 0;
		} else {
			memcpy(text, kept.ptr, kept.len);
			if (arg_len > kept.len)
				more = snprintf(text + kept.len, sizeof(text) - kept.len,
						"... (%u more bytes)",
						arg_len - (uint32_t)kept.len);
		}
		fn(arg, text, kept.len + (size_t)more);
	}
	return n;
}
