/* A replay is a pipeline, so it goes on after an error, such as a lack of memory. The commands of a
 * large value therefore build it in a temporary key, and the last ones rename that.
 *
 * They run in *steps*. Each is one call of a script, which counts the completed steps in a second
 * key, and refuses to run unless all earlier ones have. No step is inside MULTI, where
 * `redis-cli --pipe` would not count its error.
 *
 * Invariant: the key changes only if every command of its value has succeeded.
 */
#include "history/steps.h"

#include <stdlib.h>

#include "bulkhead/resp/writer.h"
#include "history/commands.h"

#define PROGRESS_SUFFIX TEMPORARY_SUFFIX ":steps"

/* KEYS: the temporary key, the progress, and the key. ARGV: the step's number, and for each command
 * the number of its words, and those. The progress has a digit for each step, which tells whether
 * the temporary key existed after it. So an eviction or expiry of either key shows too. */
static const char script[] =
	"local done = redis.call('GET', KEYS[2]) or ''\n"
	"if #done ~= tonumber(ARGV[1]) or\n"
	"   (done:sub(-1) == '1' and redis.call('EXISTS', KEYS[1]) == 0) then\n"
	"  redis.call('DEL', KEYS[1])\n"
	"  return redis.error_reply('ERR a part of the saved value is missing; its key is kept')\n"
	"end\n"
	"local at = 2\n"
	"while at <= #ARGV do\n"
	"  local last = at + tonumber(ARGV[at])\n"
	"  redis.call(unpack(ARGV, at + 1, last))\n"
	"  at = last + 1\n"
	"end\n"
	"redis.call('APPEND', KEYS[2], redis.call('EXPIRE', KEYS[1], " TEMPORARY_SECONDS "))\n"
	"redis.call('EXPIRE', KEYS[2], " TEMPORARY_SECONDS ")\n";

static void put_buf(struct buf *out, const struct buf *word)
{
	resp_write_bulk(out, slice_of_buf(word).ptr, word->len);
}

static void put_own_keys(const struct steps *s, struct buf *out)
{
	struct buf progress = commands_name_beside(slice_of_buf(&s->key), PROGRESS_SUFFIX);
	put_buf(out, &s->temporary);
	put_buf(out, &progress);
	buf_free(&progress);
}

static void put_removal(const struct steps *s, struct buf *out)
{
	resp_write_array_head(out, 3);
	resp_write_bulk_str(out, "DEL");
	put_own_keys(s, out);
}

/* Skips a line such as "*3" or "$3", and returns its number. */
static uint64_t take_head(const char **at)
{
	char *end;
	const uint64_t number = strtoull(*at + 1, &end, 10);
	*at = end + strlen("\r\n");
	return number;
}

/* Returns the number of arguments. */
static uint64_t put_as_arguments(const struct buf *commands, struct buf *out)
{
	uint64_t count = 0;
	for (size_t done = 0; done < commands->len;) {
		const char *at = commands->data + done;
		const uint64_t words = take_head(&at);
		const char *first = at;
		for (uint64_t i = 0; i < words; i++) {
			const uint64_t len = take_head(&at);
			at += len + strlen("\r\n");
		}
		resp_write_bulk_int(out, (int64_t)words);
		buf_append(out, first, (size_t)(at - first));
		count += 1 + words;
		done = (size_t)(at - commands->data);
	}
	return count;
}

void steps_begin(struct steps *s, struct slice key)
{
	buf_append(&s->key, key.ptr, key.len);
	s->temporary = commands_name_beside(key, TEMPORARY_SUFFIX);
}

void steps_put(struct steps *s, struct buf *out)
{
	struct buf arguments = { 0 };
	const uint64_t count = put_as_arguments(&s->commands, &arguments);
	buf_free(&s->commands);
	if (s->count == 0)
		put_removal(s, out); /* an earlier replay may have been interrupted */
	resp_write_array_head(out, 7 + count);
	resp_write_bulk_str(out, "EVAL");
	resp_write_bulk_str(out, script);
	resp_write_bulk_int(out, 3);
	put_own_keys(s, out);
	put_buf(out, &s->key);
	resp_write_bulk_int(out, (int64_t)s->count++);
	buf_append(out, arguments.data, arguments.len);
	buf_free(&arguments);
}

void steps_finish(struct steps *s, uint64_t expire_ms, struct buf *out)
{
	const struct effect expiry = { .kind = EFFECT_TTL_SET,
				       .key = slice_of_buf(&s->key).ptr,
				       .key_len = (uint32_t)s->key.len,
				       .expire_ms = expire_ms };
	resp_write_array_head(&s->commands, 2);
	resp_write_bulk_str(&s->commands, "PERSIST");
	put_buf(&s->commands, &s->temporary);
	resp_write_array_head(&s->commands, 3);
	resp_write_bulk_str(&s->commands, "RENAME");
	put_buf(&s->commands, &s->temporary);
	put_buf(&s->commands, &s->key);
	if (expire_ms != 0)
		(void)commands_of_effect(&expiry, &s->commands);
	steps_put(s, out);
	steps_abandon(s, out);
}

void steps_abandon(struct steps *s, struct buf *out)
{
	if (s->count > 0)
		put_removal(s, out);
	steps_free(s);
}

void steps_free(struct steps *s)
{
	buf_free(&s->key);
	buf_free(&s->temporary);
	buf_free(&s->commands);
	s->count = 0;
}
