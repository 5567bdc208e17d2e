/* Such a script usually builds its keys from an argument, as in 'user:' .. ARGV[1] .. ':visits'. So
 * the proxy remembers one key of each script, with a hole where an argument was. */
#include "routing/guess.h"

#include <string.h>

#include "bulkhead/base/hash.h"

enum { PLACES = 1024, FIRST_ARGUMENT = 3, ARGUMENTS_MAX = 32 };

static struct pattern {
	uint64_t script;   /* hash of its text, SHA-1 or name; 0: free */
	uint32_t argument; /* that fills the hole; 0: there is none */
	uint8_t hole, len;
	uint8_t text[GUESS_KEY_MAX];
} patterns[PLACES];

static uint64_t hash_of(const struct arg *script)
{
	return hash_xxh3(script->ptr, script->len) | 1ull << 63;
}

int guess_key(uint32_t argc, const struct arg *argv, uint8_t ret[GUESS_KEY_MAX])
{
	const uint64_t script = hash_of(&argv[1]);
	const struct pattern *p = &patterns[script % PLACES];
	if (p->script != script || p->argument >= argc)
		return -1;
	const uint32_t len = p->argument != 0 ? argv[p->argument].len : 0;
	if (len > GUESS_KEY_MAX - (uint32_t)p->len)
		return -1;
	memcpy(ret, p->text, p->hole);
	memcpy(ret + p->hole, argv[p->argument].ptr, len);
	memcpy(ret + p->hole + len, p->text + p->hole, (size_t)(p->len - p->hole));
	return (int)(p->len + len);
}

void guess_learn(uint32_t argc, const struct arg *argv, const struct arg *key)
{
	const uint64_t script = hash_of(&argv[1]);
	struct pattern *p = &patterns[script % PLACES];
	uint32_t longest = 0; /* a short argument may be in the key by chance */
	if (key->len > GUESS_KEY_MAX)
		return;
	*p = (struct pattern){ .script = script };
	for (uint32_t i = FIRST_ARGUMENT; i < argc && i < FIRST_ARGUMENT + ARGUMENTS_MAX; i++) {
		const uint8_t *at = argv[i].len > longest
					    ? memmem(key->ptr, key->len, argv[i].ptr, argv[i].len)
					    : NULL;
		if (!at)
			continue;
		longest = argv[i].len;
		p->argument = i;
		p->hole = (uint8_t)(at - key->ptr);
	}
	p->len = (uint8_t)(key->len - longest);
	memcpy(p->text, key->ptr, p->hole);
	memcpy(p->text + p->hole, key->ptr + p->hole + longest, (size_t)(p->len - p->hole));
}
