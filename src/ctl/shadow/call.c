#include "shadow/shadow-local.h"

#include <strings.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"

enum { KEYS_ON_STACK = 16 };

static void find_keys(struct call *c)
{
	struct key_ref few[KEYS_ON_STACK], *refs = few;
	int n = command_keys(c->cmd, c->argc, c->argv, refs, KEYS_ON_STACK);

	if (n <= 0)
		return;
	if (n > KEYS_ON_STACK) {
		refs = mem_calloc((size_t)n, sizeof(*refs));
		command_keys(c->cmd, c->argc, c->argv, refs, (uint32_t)n);
	}
	c->keys = mem_calloc((size_t)n, sizeof(*c->keys));
	c->bytes += (size_t)n * sizeof(*c->keys);
	for (int i = 0; i < n; i++) {
		const struct arg *key = &c->argv[refs[i].index];

		if (!(refs[i].flags & KEY_NOT_KEY))
			c->keys[c->key_count++] = hash_bytes(key->ptr, key->len);
	}
	if (refs != few)
		mem_free(refs);
}

struct call *call_create(const struct resp_arg *argv, size_t argc, uint32_t session)
{
	size_t bytes = sizeof(struct call) + argc * sizeof(struct arg);
	bool is_unknown = false;
	struct call *c;
	uint8_t *text;

	for (size_t i = 0; i < argc; i++)
		bytes += argv[i].len;
	c = mem_alloc(bytes);
	*c = (struct call){ .session = session,
			    .sent_ms = clock_mono_ms(),
			    .bytes = bytes,
			    .argc = (uint32_t)argc };
	list_init(&c->node);
	list_init(&c->parts);
	text = (uint8_t *)&c->argv[argc];
	for (size_t i = 0; i < argc; i++) {
		c->argv[i] = (struct arg){ .ptr = text, .len = (uint32_t)argv[i].len };
		text = mempcpy(text, argv[i].ptr, argv[i].len);
	}
	c->cmd = command_find(c->argc, c->argv, &is_unknown);
	if (c->cmd && command_arity_ok(c->cmd, c->argc))
		find_keys(c);
	c->traits = call_traits(c);
	return c;
}

void call_destroy(struct call *c)
{
	list_each_safe (it, &c->parts)
		call_destroy(list_container(it, struct call, node));
	buf_free(&c->request);
	buf_free(&c->expected);
	mem_free(c->keys);
	mem_free(c);
}

bool call_arg_is(const struct call *c, uint32_t i, const char *word)
{
	return i < c->argc && c->argv[i].len == strlen(word) &&
	       strncasecmp((const char *)c->argv[i].ptr, word, c->argv[i].len) == 0;
}

uint32_t call_find_arg(const struct call *c, uint32_t from, const char *word)
{
	for (uint32_t i = from; i < c->argc; i++) {
		if (call_arg_is(c, i, word))
			return i;
	}
	return 0;
}
