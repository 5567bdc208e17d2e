/* Each shard of a call costs a wake-up, and a missing one costs a retry. So a script gets a wider
 * scope once its retries have cost more wake-ups than its present scope has saved. Now and then one
 * call probes the next narrower scope.
 *
 * A script usually builds its keys from an argument, as in 'user:' .. ARGV[1] .. ':visits'. So the
 * proxy predicts one key: the last one that was missing, with this call's argument in it. */
#include "routing/routing.h"

#include <string.h>

#include "bulkhead/base/hash.h"
#include "stats/stats.h"

enum { PLACES = 1024, FIRST_ARGUMENT = 3, ARGUMENTS_MAX = 32, KEY_BYTES_MAX = 128 };
enum { WASTE_MAX = 8, USEC_PER_WAKE_UP = 100 };
/* A prime, so that an application's cycle of calls does not always offer the same one. */
enum { PROBE_EVERY_MIN = 251, PROBE_EVERY_MAX = 64 * PROBE_EVERY_MIN, PROBE_MS = 20 };

enum scope { SCOPE_DECLARED, SCOPE_PREDICTED, SCOPE_ALL };

struct key_pattern {
	uint32_t argument; /* that is inserted at `hole`; 0: none */
	uint8_t hole, len;
	uint8_t text[KEY_BYTES_MAX];
};

static struct script {
	enum scope scope;
	uint32_t waste; /* in wake-ups: the retries' cost, less the scope's savings */
	uint32_t calls, probe_every;
	uint64_t probe_ends_ms; /* the scope narrows then, unless the probe misses; 0: no probe */
	struct key_pattern pattern;
} scripts[PLACES];

/* Of each script's text, SHA-1 or name. They are apart because most calls find no entry. */
static uint64_t hashes[PLACES];

static uint64_t hash_of(const struct arg *script)
{
	return hash_xxh3(script->ptr, script->len) | 1ull << 63;
}

static uint32_t count(uint64_t shards)
{
	return (uint32_t)__builtin_popcountll(shards);
}

/* ---- the predicted key ---- */

static void pattern_learn(struct key_pattern *p, uint32_t argc, const struct arg *argv,
			  const struct arg *key)
{
	uint32_t longest = 0; /* a short argument may be in the key by chance */
	if (key->len == 0 || key->len > KEY_BYTES_MAX)
		return;
	*p = (struct key_pattern){ 0 };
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

/* Returns the bit of the predicted key's shard, or 0. */
static uint64_t pattern_shard(const struct key_pattern *p, uint32_t argc, const struct arg *argv)
{
	uint8_t key[KEY_BYTES_MAX];
	if (p->argument >= argc)
		return 0;
	const size_t len = p->argument != 0 ? argv[p->argument].len : 0;
	if (p->len + len == 0 || p->len + len > sizeof(key))
		return 0;
	memcpy(key, p->text, p->hole);
	memcpy(key + p->hole, argv[p->argument].ptr, len);
	memcpy(key + p->hole + len, p->text + p->hole, (size_t)(p->len - p->hole));
	cross_shard_add_undeclared(&(struct arg){ key, (uint32_t)(p->len + len) });
	return 1ull << route_shard_of(key, p->len + len);
}

/* ---- scopes ---- */

static uint64_t shards_in(enum scope scope, uint64_t declared, uint64_t predicted)
{
	if (scope == SCOPE_ALL)
		return route_all_shards();
	return scope == SCOPE_PREDICTED || declared == 0 ? declared | predicted : declared;
}

static enum scope scope_of_call(struct script *s)
{
	if (s->probe_ends_ms != 0 && proxy.mono_ms >= s->probe_ends_ms) {
		s->scope--;
		s->waste = WASTE_MAX; /* the probe may have been lucky */
		s->probe_ends_ms = 0;
	}
	if (s->scope == SCOPE_DECLARED || ++s->calls % s->probe_every != 0)
		return s->scope;
	if (s->probe_ends_ms == 0)
		s->probe_ends_ms = proxy.mono_ms + PROBE_MS;
	return s->scope - 1;
}

uint64_t undeclared_shards(uint32_t argc, const struct arg *argv, uint64_t declared)
{
	if (proxy.shard_count == 1)
		return declared;
	const uint64_t hash = hash_of(&argv[1]);
	if (hashes[hash % PLACES] != hash)
		return declared;
	struct script *s = &scripts[hash % PLACES];
	const enum scope scope = scope_of_call(s);
	const uint64_t predicted = pattern_shard(&s->pattern, argc, argv);
	const uint64_t shards = shards_in(scope, declared, predicted);
	if (scope != SCOPE_ALL) {
		const uint32_t saved = count(shards_in(scope + 1, declared, predicted) & ~shards);
		s->waste -= saved < s->waste ? saved : s->waste;
	}
	/* An absent shard must not hold up a call that may not need it. */
	return declared | (shards & shards_serving());
}

void undeclared_forget(void)
{
	memset(hashes, 0, sizeof(hashes));
}

void undeclared_note_miss(uint32_t argc, const struct arg *argv, const struct undeclared_miss *m)
{
	const uint64_t hash = hash_of(&argv[1]);
	struct script *s = &scripts[hash % PLACES];
	if (hashes[hash % PLACES] != hash)
		*s = (struct script){ .probe_every = PROBE_EVERY_MIN };
	hashes[hash % PLACES] = hash;
	/* A probe that misses can abort a whole group, so probes become rarer. */
	if (s->probe_ends_ms != 0 && s->probe_every < PROBE_EVERY_MAX)
		s->probe_every *= 2;
	s->probe_ends_ms = 0;
	const uint64_t predicted = pattern_shard(&s->pattern, argc, argv);
	if ((m->needed & ~shards_in(s->scope, m->tried, predicted)) == 0)
		return; /* a probe, or a call that was sent before the scope widened */
	pattern_learn(&s->pattern, argc, argv, &m->key);
	s->waste += 1 + count(m->needed) + m->usec / USEC_PER_WAKE_UP;
	if (s->waste <= WASTE_MAX && !m->has_aborted_group)
		return;
	s->scope++;
	s->waste = s->calls = 0;
}
