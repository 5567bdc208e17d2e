/* Subscriptions: a table for each link and kind. */
#include "bulkhead/store/channels.h"

#include <string.h>

#include "bulkhead/base/glob.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "keyspace/keyspace-local.h"

enum {
	BUCKETS_PER_STEP = 64,
	TABLE_SLACK = 4096, /* by which a table may grow with one name */
};

static uint64_t hash_channel(const void *item)
{
	const struct channel *c = item;
	return hash_bytes(c->name, c->len);
}

static bool equal_channel(const void *item, const void *key, size_t len)
{
	const struct channel *c = item;
	return c->len == len && memcmp(c->name, key, len) == 0;
}

const struct dict_type channel_dict_type = { .hash = hash_channel, .equal = equal_channel };

static struct channels *channels_of(const struct shard *sh)
{
	return &keyspace_root_of(sh)->channels;
}

static struct channel *find(const struct dict *d, uint64_t hash, const void *name, uint32_t len)
{
	return dict_find(d, &channel_dict_type, hash, name, len);
}

uint64_t channels_bytes_for(uint32_t len)
{
	return arena_rounded(sizeof(struct channel) + len) + TABLE_SLACK;
}

/* ---- changes ---- */

/* Does another link know the name, be it alive or not? */
static bool is_known_elsewhere(const struct channels *ch, enum channel_kind kind, unsigned link,
			       uint64_t hash, const void *name, uint32_t len)
{
	uint64_t others = ch->links[kind] & ~(1ull << link);
	for (; others != 0; others &= others - 1) {
		if (find(&ch->of[kind][__builtin_ctzll(others)], hash, name, len))
			return true;
	}
	return false;
}

static void count(struct shard *sh, enum channel_kind kind, int change)
{
	uint64_t *n = &sh->page->channels[kind];
	tx_touch_quiet(sh, n, sizeof(*n));
	*n += (uint64_t)(int64_t)change;
}

static void tell_peers(struct shard *sh, enum channel_kind kind, const void *name, uint32_t len)
{
	if (sh->recording.recorder != NULL)
		sh->recording.recorder->subscribed(sh, kind, name, len);
}

static void mark_link(struct shard *sh, enum channel_kind kind, unsigned link, bool is_used)
{
	uint64_t *links = &channels_of(sh)->links[kind], bit = 1ull << link;
	if (is_used == ((*links & bit) != 0))
		return;
	tx_touch_quiet(sh, links, sizeof(*links));
	*links ^= bit;
}

static void add(struct shard *sh, unsigned link, enum channel_kind kind, uint64_t hash,
		const void *name, uint32_t len, uint64_t clients)
{
	struct channel *c = arena_alloc(sh, sizeof(*c) + len);
	c->clients = clients;
	c->len = len;
	memcpy(c->name, name, len);
	dict_insert(sh, &channels_of(sh)->of[kind][link], &channel_dict_type, hash, c);
	mark_link(sh, kind, link, true);
}

void channels_set(struct shard *sh, unsigned link, enum channel_kind kind, const void *name,
		  uint32_t len, uint64_t clients, bool is_own)
{
	struct channels *ch = channels_of(sh);
	struct dict *d = &ch->of[kind][link];
	uint64_t hash = hash_bytes(name, len);
	struct channel *c = find(d, hash, name, len);
	if (!c && clients == 0)
		return;
	tell_peers(sh, kind, name, len);
	if (c && clients != 0) {
		tx_touch_quiet(sh, &c->clients, sizeof(c->clients));
		c->clients = clients;
		return;
	}
	if (is_own && !is_known_elsewhere(ch, kind, link, hash, name, len))
		count(sh, kind, c ? -1 : 1);
	if (!c) {
		add(sh, link, kind, hash, name, len, clients);
		return;
	}
	dict_remove(sh, d, hash, c);
	arena_free(sh, c);
	if (d->count == 0) {
		dict_destroy(sh, d);
		mark_link(sh, kind, link, false);
	}
}

uint64_t channels_get(const struct shard *sh, unsigned link, enum channel_kind kind,
		      const void *name, uint32_t len)
{
	const struct dict *d = &channels_of(sh)->of[kind][link];
	const struct channel *c = find(d, hash_bytes(name, len), name, len);
	return c ? c->clients : 0;
}

/* ---- looking ---- */

uint64_t channels_count(const struct shard *sh, enum channel_kind kind, const void *name,
			uint32_t len, uint64_t *ret_links)
{
	const struct channels *ch = channels_of(sh);
	uint64_t sum = 0, links = ch->links[kind] & sh->links_alive;
	*ret_links = 0;
	if (links == 0)
		return 0;
	uint64_t hash = hash_bytes(name, len);
	for (; links != 0; links &= links - 1) {
		unsigned link = (unsigned)__builtin_ctzll(links);
		const struct channel *c = find(&ch->of[kind][link], hash, name, len);
		if (!c)
			continue;
		*ret_links |= 1ull << link;
		sum += c->clients;
	}
	return sum;
}

struct matching {
	enum channel_kind kind;
	const char *name;
	uint32_t len;
	uint64_t sum;
};

static bool fits(const struct channel *c, const struct matching *m)
{
	if (m->kind == CHANNEL_PREFIX)
		return c->len <= m->len && memcmp(c->name, m->name, c->len) == 0;
	return glob_match((const char *)c->name, c->len, m->name, m->len, false);
}

static void match(void *item, void *arg)
{
	const struct channel *c = item;
	struct matching *m = arg;
	if (fits(c, m))
		m->sum += c->clients;
}

uint64_t channels_count_matching(const struct shard *sh, enum channel_kind kind, const void *name,
				 uint32_t len, uint64_t *ret_links)
{
	const struct channels *ch = channels_of(sh);
	uint64_t links = ch->links[kind] & sh->links_alive;
	struct matching m = { .kind = kind, .name = name, .len = len };
	*ret_links = 0;
	for (; links != 0; links &= links - 1) {
		unsigned link = (unsigned)__builtin_ctzll(links);
		uint64_t before = m.sum;
		dict_each(&ch->of[kind][link], match, &m);
		if (m.sum != before)
			*ret_links |= 1ull << link;
	}
	return m.sum;
}

struct each {
	const struct channels *ch;
	enum channel_kind kind;
	uint64_t earlier; /* links that have been visited */
	void (*visit)(const struct channel *c, void *arg);
	void *arg;
};

/* Unless an earlier link had it. */
static void visit_first(void *item, void *arg)
{
	const struct channel *c = item;
	const struct each *e = arg;
	uint64_t hash = e->earlier != 0 ? hash_channel(c) : 0;
	for (uint64_t links = e->earlier; links != 0; links &= links - 1) {
		if (find(&e->ch->of[e->kind][__builtin_ctzll(links)], hash, c->name, c->len))
			return;
	}
	e->visit(c, e->arg);
}

void channels_each(const struct shard *sh, enum channel_kind kind,
		   void (*visit)(const struct channel *c, void *arg), void *arg)
{
	struct each e = { .ch = channels_of(sh), .kind = kind, .visit = visit, .arg = arg };
	uint64_t links = e.ch->links[kind] & sh->links_alive;
	for (; links != 0; links &= links - 1) {
		unsigned link = (unsigned)__builtin_ctzll(links);
		dict_each(&e.ch->of[kind][link], visit_first, &e);
		e.earlier |= 1ull << link;
	}
}

/* ---- dead links ---- */

bool channels_has_link(const struct shard *sh, unsigned link)
{
	const struct channels *ch = channels_of(sh);
	for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++) {
		if (ch->links[kind] >> link & 1)
			return true;
	}
	return false;
}

struct forgetting {
	struct shard *sh;
	enum channel_kind kind;
	unsigned link;
	bool (*owns)(enum channel_kind kind, const struct channel *c, void *arg);
	void *arg;
};

static void forget(void *item, void *arg)
{
	struct channel *c = item;
	struct forgetting *f = arg;
	if (f->owns(f->kind, c, f->arg) && !is_known_elsewhere(channels_of(f->sh), f->kind, f->link,
							       hash_channel(c), c->name, c->len))
		count(f->sh, f->kind, -1);
	tell_peers(f->sh, f->kind, c->name, c->len);
	arena_free(f->sh, c);
}

bool channels_forget_step(struct shard *sh, unsigned link,
			  bool (*owns)(enum channel_kind kind, const struct channel *c, void *arg),
			  void *arg)
{
	struct channels *ch = channels_of(sh);
	struct forgetting f = { .sh = sh, .link = link, .owns = owns, .arg = arg };
	while (f.kind < CHANNEL_KINDS && !(ch->links[f.kind] >> link & 1))
		f.kind++;
	if (f.kind == CHANNEL_KINDS)
		return false;
	struct dict *d = &ch->of[f.kind][link];
	bool more = true;
	tx_begin(sh);
	for (unsigned i = 0; i < BUCKETS_PER_STEP && more; i++)
		(void)dict_shed(sh, d, forget, &f, &more);
	if (!more)
		mark_link(sh, f.kind, link, false);
	tx_commit(sh);
	return channels_has_link(sh, link);
}
