/* The command line of a slow-log entry: packing it, and the texts that are shown of it. */
#include <stdio.h>
#include <string.h>

#include "stats/slowlog.h"

struct cursor {
	const uint8_t *at;
	size_t left;
};

static bool take_u32(struct cursor *c, uint32_t *out)
{
	if (c->left < sizeof(*out))
		return false;
	memcpy(out, c->at, sizeof(*out));
	c->at += sizeof(*out);
	c->left -= sizeof(*out);
	return true;
}

/* The next argument: its full length, and where the kept bytes are. */
static bool take_arg(struct cursor *c, uint32_t *len, const uint8_t **kept, uint32_t *kept_len)
{
	if (!take_u32(c, len))
		return false;
	*kept_len = *len < SLOW_ARG_BYTES ? *len : SLOW_ARG_BYTES;
	if (c->left < *kept_len)
		return false;
	*kept = c->at;
	c->at += *kept_len;
	c->left -= *kept_len;
	return true;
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
	struct cursor c = { line, len };
	uint32_t argc;
	if (!take_u32(&c, &argc) || argc == 0)
		return false;
	for (uint32_t i = 0; i < shown(argc); i++) {
		uint32_t arg_len, kept_len;
		const uint8_t *kept;
		if (!take_arg(&c, &arg_len, &kept, &kept_len))
			return false;
	}
	return c.left == 0;
}

uint32_t slow_texts(const uint8_t *line, size_t len, void (*fn)(void *arg, const char *, size_t),
		    void *arg)
{
	struct cursor c = { line, len };
	uint32_t argc, arg_len, kept_len, n;
	const uint8_t *kept;
	char text[SLOW_ARG_BYTES + 64];
	if (!take_u32(&c, &argc))
		return 0;
	n = shown(argc);
	for (uint32_t i = 0; fn && i < n && take_arg(&c, &arg_len, &kept, &kept_len); i++) {
		int more = 0;
		if (argc > n && i == n - 1) {
			more = snprintf(text, sizeof(text), "... (%u more arguments)",
					argc - n + 1);
			kept_len = 0;
		} else {
			memcpy(text, kept, kept_len);
			if (arg_len > kept_len)
				more = snprintf(text + kept_len, sizeof(text) - kept_len,
						"... (%u more bytes)", arg_len - kept_len);
		}
		fn(arg, text, kept_len + (size_t)more);
	}
	return n;
}
