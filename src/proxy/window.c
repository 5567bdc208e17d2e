#include "window.h"

#include "bulkhead/base/short.h"
#include "direct/answer.h"
#include "routing/single.h"

enum kind { KIND_UNKNOWN, KIND_OTHER, KIND_ONE_KEY, KIND_ALL_KEYS };

/* A trait that is not named here keeps a command out, so a new one cannot be overlooked. */
static enum kind find_kind(const struct command *cmd)
{
	const uint32_t harmless = TRAIT_REMOTE_READ | TRAIT_READS_DATA | TRAIT_TAKES_NOTHING |
				  TRAIT_SERVES_MOVE | TRAIT_SHORT;
	if ((cmd->traits & ~harmless) != 0 || cmd->parent >= 0 ||
	    (cmd->flags & (CMD_BARRIER | CMD_ADMIN | CMD_NO_AUTH)))
		return KIND_OTHER;
	if (route_is_plain(cmd))
		return KIND_ONE_KEY;
	return answer_kind_of(cmd) != NULL ? KIND_ALL_KEYS : KIND_OTHER;
}

static enum kind kind_of(const struct command *cmd)
{
	static uint8_t kinds[COMMAND__COUNT];
	if (__builtin_expect(kinds[cmd->id] == KIND_UNKNOWN, 0))
		kinds[cmd->id] = (uint8_t)find_kind(cmd);
	return kinds[cmd->id];
}

/* A pipeline repeats its commands. */
static bool is_same_name(const struct arg *a, const struct arg *b)
{
	return a->len == b->len && short_equal(a->ptr, b->ptr, a->len);
}

void window_fill(struct window *w, const struct client *c, unsigned most)
{
	const struct command *cmd = NULL;
	enum kind kind = KIND_OTHER;
	struct arg *argv = w->args;
	struct read_lookup *key = w->keys;
	size_t at = c->in_at;
	unsigned n = 0;
	for (; n < most && at < c->in.len; n++) {
		uint32_t argc = (uint32_t)(w->args + WINDOW_ARGS - argv);
		const size_t bytes = resp_parse_short(c->in.data + at, c->in.len - at,
						      REQUEST_INLINE_MAX - 1, argv, &argc);
		bool is_unknown;
		if (bytes == 0 || argc < 2)
			break;
		if (n == 0 || !is_same_name(argv, w->calls[n - 1].argv)) {
			cmd = command_find(1, argv, &is_unknown);
			kind = cmd != NULL ? kind_of(cmd) : KIND_OTHER;
		}
		const uint32_t key_count = kind == KIND_ALL_KEYS ? argc - 1 : 1;
		if (kind == KIND_OTHER || !command_arity_ok(cmd, argc) ||
		    key_count > w->keys + KEYED_KEYS_MAX - key)
			break;
		w->calls[n] = (struct keyed_call){ cmd, argv, argc, key_count, key };
		w->ends[n] = at += bytes;
		for (uint32_t i = 1; i <= key_count; i++)
			route_locate(key++, &argv[i]);
		argv += argc;
	}
	w->count = n;
}
