/* The proxies count cross-shard requests anyway. Only while those dominate does this module have
 * them sample keys, now and then, so other loads pay nothing. The samples include the other
 * requests, because those show which keys must stay spread.
 *
 * The counts fade, so the hint outlasts its load for a while,
 * but not under a load that does not need it. */
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/json.h"
#include "bulkhead/base/mem.h"

#include "metrics/metrics-local.h"
#include "report-local.h"

enum {
	/* A cross-shard request costs about three others, so this is nearly half of the work. */
	SHARE_PERCENT = 20,
	CURED_PERCENT = 50,
	FADE_MS = 30000,   /* the counts' time constant */
	REQUESTS_MIN = 30, /* cross-shard ones: in the counts, and in a sample */
	/* A sample takes as long as that many cross-shard requests, within these limits. */
	SAMPLE_REQUESTS = 200,
	SAMPLE_S_MAX = 10,
	PAUSE_MS = 20000, /* after a sample that had enough */
};

static struct {
	struct counts {
		uint64_t requests, cross_shard;
	} seen[BH_PROXIES_MAX];
	bool has_seen;
	double requests, cross_shard; /* they fade */
	uint32_t shard_swaps;         /* that all this is about */
	bool is_sample_current;       /* it began with those shards */
	uint64_t next_ms;
	struct colocate_advice advice;
} hint;

static bool dominates(void)
{
	return hint.cross_shard >= REQUESTS_MIN &&
	       100 * hint.cross_shard >= SHARE_PERCENT * hint.requests;
}

static bool has_hint(const struct node *node)
{
	return dominates() && hint.shard_swaps == node->shard_swaps &&
	       hint.advice.value[0] != '\0' && 100 * hint.advice.cured_share >= CURED_PERCENT;
}

/* ---- measuring ---- */

static void on_samples(const struct node *node, const struct key_samples *sets, unsigned count)
{
	struct key_families *families = key_families_create(sets, count);
	double cross_shard = 0;

	for (unsigned i = 0; i < families->request_count; i++) {
		if (families->request[i].sample->is_cross_shard)
			cross_shard += families->request[i].weight;
	}
	if (hint.is_sample_current && cross_shard >= REQUESTS_MIN) {
		colocate_advise(families, node->settings.colocate, &hint.advice);
		hint.next_ms = clock_mono_ms() + PAUSE_MS;
	}
	mem_free(families);
}

/* Returns the increase of the proxies' counters, which CONFIG RESETSTAT may have cleared. */
static struct counts read_counters(const struct node *node)
{
	struct counts more = { 0 };

	for (uint32_t i = 0; i < node->proxies; i++) {
		const struct proxy_stats *stats = &node->proxy_page[i]->stats;
		struct counts now = { .requests = stats->requests }, *seen = &hint.seen[i];

		for (unsigned kind = 0; kind < REQUEST_CLASSES; kind++)
			now.cross_shard += stats->cross_shard[kind];
		if (hint.has_seen && now.requests >= seen->requests &&
		    now.cross_shard >= seen->cross_shard) {
			more.requests += now.requests - seen->requests;
			more.cross_shard += now.cross_shard - seen->cross_shard;
		}
		*seen = now;
	}
	hint.has_seen = true;
	return more;
}

void colocate_hint_tick(const struct node *node)
{
	const double kept = (double)FADE_MS / (FADE_MS + node->tick_ms);

	if (hint.shard_swaps != node->shard_swaps) {
		memset(&hint, 0, sizeof(hint));
		hint.shard_swaps = node->shard_swaps;
	}
	const struct counts more = read_counters(node);

	hint.requests = hint.requests * kept + (double)more.requests;
	hint.cross_shard = hint.cross_shard * kept + (double)more.cross_shard;
	if (more.cross_shard == 0 || !dominates() || clock_mono_ms() < hint.next_ms ||
	    node->has_reshard || cluster_mode(&node->settings).has_cluster_protocol)
		return;
	const uint64_t seconds =
		MIN((uint64_t)SAMPLE_REQUESTS * node->tick_ms / 1000 / more.cross_shard + 1,
		    SAMPLE_S_MAX);

	if (hotkeys_sample(node, seconds, on_samples))
		hint.is_sample_current = true;
}

/* ---- reports ---- */

static bool has_word(const char *text, const char *word, size_t len)
{
	for (const char *at = text; *at; at += *at == ' ') {
		const size_t n = strcspn(at, " ");

		if (n == len && memcmp(at, word, len) == 0)
			return true;
		at += n;
	}
	return false;
}

/* Appends the patterns that the advice adds, and a NUL. They are printable ASCII. */
static void append_new_patterns(const struct node *node, struct buf *out)
{
	for (const char *at = hint.advice.value; *at; at += *at == ' ') {
		const size_t n = strcspn(at, " ");

		if (!has_word(node->settings.colocate, at, n))
			buf_printf(out, "%s%.*s", out->len > 0 ? " " : "", (int)n, at);
		at += n;
	}
	buf_append(out, "", 1);
}

static double share(void)
{
	return MIN(hint.cross_shard / hint.requests, 1);
}

void colocate_hint_text(const struct node *node, struct buf *out)
{
	struct buf patterns = { 0 };

	if (!has_hint(node))
		return;
	append_new_patterns(node, &patterns);
	buf_printf(out,
		   "cross-shard: %.0f %% of the requests; %.0f %% of those would need one "
		   "shard with: %s\n",
		   100 * share(), 100 * hint.advice.cured_share, patterns.data);
	colocate_advice_write_remedy(&hint.advice, &node->settings, out);
	buf_free(&patterns);
}

void colocate_hint_json(const struct node *node, struct buf *out)
{
	struct buf patterns = { 0 }, command = { 0 };

	if (!has_hint(node))
		return;
	append_new_patterns(node, &patterns);
	if (!cluster_mode(&node->settings).is_member)
		colocate_advice_write_command(&hint.advice, &command);
	buf_append(&command, "", 1);
	json_begin_object(out, "cross_shard");
	json_put_double(out, "share", share(), 3);
	json_put_double(out, "cured_share", hint.advice.cured_share, 3);
	json_put_string(out, "patterns", patterns.data);
	json_put_string(out, "colocate", hint.advice.value);
	json_put_string(out, "command", command.data);
	json_end_object(out);
	buf_free(&patterns);
	buf_free(&command);
}
