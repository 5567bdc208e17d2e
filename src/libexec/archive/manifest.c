#include "manifest.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"

#define FIRST_WORD "bulkhead-archive"
#define LAST_WORD "end "
enum { CRC_DIGITS = 8, VERSION = 4 };

/* Volatile, so that a test can lower it in a copy of the program. */
static const volatile uint32_t manifest_version_max = VERSION;

/* ---- memory --------------------------------------------------------------------------------- */

/* A zeroed element behind the n that there are. */
static void *add_one(void **array, size_t *n, size_t size)
{
	*array = mem_realloc(*array, (*n + 1) * size);
	return memset((char *)*array + (*n)++ * size, 0, size);
}

void history_fini(struct history *h)
{
	mem_free(h->log);
	mem_free(h->checkpoint);
	*h = (struct history){ 0 };
}

void manifest_fini(struct manifest *m)
{
	for (size_t i = 0; i < m->histories; i++)
		history_fini(&m->history[i]);
	mem_free(m->history);
	*m = (struct manifest){ 0 };
}

struct history *manifest_add(struct manifest *m, unsigned shards, uint64_t now_ms)
{
	struct history *h = add_one((void **)&m->history, &m->histories, sizeof(*h));

	h->shards = shards;
	h->begun_ms = now_ms;
	return h;
}

/* ---- what there is -------------------------------------------------------------------------- */

static struct archived_log *last_log(const struct history *h, unsigned shard)
{
	for (size_t i = h->logs; i > 0; i--) {
		if (h->log[i - 1].shard == shard)
			return &h->log[i - 1];
	}
	return NULL;
}

uint64_t history_end(const struct history *h, unsigned shard)
{
	const struct archived_log *last = last_log(h, shard);

	return last ? last->to : 0;
}

void history_add_log(struct history *h, unsigned shard, uint64_t from, uint64_t to,
		     const char *session)
{
	struct archived_log *last = last_log(h, shard);

	if (!last || strcmp(last->session, session) != 0) {
		if (last)
			from = last->to;
		last = add_one((void **)&h->log, &h->logs, sizeof(*last));
		last->shard = shard;
		last->from = from;
		snprintf(last->session, sizeof(last->session), "%s", session);
	}
	last->to = to;
}

void history_add_checkpoint(struct history *h, const struct archived_checkpoint *c)
{
	struct archived_checkpoint *new =
		add_one((void **)&h->checkpoint, &h->checkpoints, sizeof(*new));

	*new = *c;
}

const struct archived_checkpoint *history_checkpoint(const struct history *h, unsigned shard,
						     uint64_t time_ms)
{
	for (size_t i = h->checkpoints; i > 0; i--) {
		const struct archived_checkpoint *c = &h->checkpoint[i - 1];

		if (c->shard == shard && c->taken_ms <= time_ms)
			return c;
	}
	return NULL;
}

static struct absence join_absences(struct absence a, struct absence b)
{
	return (struct absence){ MIN(a.from_ms, b.from_ms), MAX(a.to_ms, b.to_ms) };
}

static void join_closest_absences(struct history *h)
{
	struct absence *best = h->absence, *last = &h->absence[--h->absences];

	for (struct absence *a = best; a < last; a++) {
		if (a[1].from_ms - a->to_ms < best[1].from_ms - best->to_ms)
			best = a;
	}
	best[1] = join_absences(best[0], best[1]);
	memmove(best, best + 1, (size_t)(last - best) * sizeof(*best));
}

void history_add_absence(struct history *h, struct absence next)
{
	if (next.from_ms >= next.to_ms)
		return;
	while (h->absences > 0 && h->absence[h->absences - 1].to_ms >= next.from_ms)
		next = join_absences(h->absence[--h->absences], next);
	if (h->absences == ABSENCES_MAX)
		join_closest_absences(h);
	h->absence[h->absences++] = next;
}

const struct absence *history_absence(const struct history *h, uint64_t time_ms)
{
	for (const struct absence *a = h->absence; a < h->absence + h->absences; a++) {
		if (a->from_ms < time_ms && time_ms <= a->to_ms)
			return a;
	}
	return NULL;
}

uint64_t history_begin(const struct history *h)
{
	uint64_t begin = h->begun_ms;

	for (unsigned i = 0; i < h->shards; i++) {
		uint64_t first = h->begins_empty[i] ? 0 : UINT64_MAX;

		for (size_t j = 0; j < h->checkpoints; j++) {
			const struct archived_checkpoint *c = &h->checkpoint[j];

			if (c->shard == i && c->taken_ms < first)
				first = c->taken_ms;
		}
		if (first > begin)
			begin = first;
	}
	return h->reached_ms != 0 ? begin : UINT64_MAX;
}

bool history_has(const struct history *h, uint64_t time_ms)
{
	uint64_t begin = history_begin(h);

	return begin != UINT64_MAX && begin <= time_ms;
}

const struct history *manifest_choose(const struct manifest *m, uint64_t time_ms)
{
	const struct history *farthest = NULL;

	for (size_t i = m->histories; i > 0; i--) {
		const struct history *h = &m->history[i - 1];

		if (!history_has(h, time_ms))
			continue;
		if (h->reached_ms >= time_ms)
			return h;
		if (!farthest || h->reached_ms > farthest->reached_ms)
			farthest = h;
	}
	return farthest;
}

/* ---- what is not needed any more ------------------------------------------------------------ */

size_t manifest_first_needed(const struct manifest *m, uint64_t time_ms)
{
	const struct history *h = manifest_choose(m, time_ms);
	size_t first = 0;

	while (h && &m->history[first] < h && m->history[first].reached_ms < time_ms)
		first++;
	return first;
}

static void prune_checkpoints(struct history *h, const uint64_t *cut, struct history *ret)
{
	size_t kept = 0;

	for (size_t i = 0; i < h->checkpoints; i++) {
		if (h->checkpoint[i].cut < cut[h->checkpoint[i].shard])
			history_add_checkpoint(ret, &h->checkpoint[i]);
		else
			h->checkpoint[kept++] = h->checkpoint[i];
	}
	h->checkpoints = kept;
}

/* What lies before log_at; the last entry of a shard stays, if only as the place where it ends. */
static void prune_logs(struct history *h, const uint64_t *log_at, struct history *ret)
{
	size_t kept = 0;

	for (size_t i = 0; i < h->logs; i++) {
		struct archived_log *log = &h->log[i];
		uint64_t to = log_at[log->shard] < log->to ? log_at[log->shard] : log->to;
		bool is_last = log == last_log(h, log->shard);

		if (log->from < to) {
			history_add_log(ret, log->shard, log->from, to, log->session);
			log->from = to;
		}
		if (log->from < log->to || is_last)
			h->log[kept++] = *log;
	}
	h->logs = kept;
}

static void prune_history(struct history *h, uint64_t time_ms, struct history *ret)
{
	uint64_t cut[BH_SHARDS_MAX], log_at[BH_SHARDS_MAX];

	for (unsigned i = 0; i < h->shards; i++) {
		const struct archived_checkpoint *c = history_checkpoint(h, i, time_ms);

		cut[i] = c ? c->cut : 0;
		log_at[i] = c ? c->log_at : 0;
		h->begins_empty[i] &= log_at[i] == 0;
	}
	prune_checkpoints(h, cut, ret);
	prune_logs(h, log_at, ret);
}

void manifest_prune(struct manifest *m, size_t first, uint64_t time_ms, struct manifest *ret)
{
	for (size_t i = 0; i < first; i++)
		*manifest_add(ret, 1, 0) = m->history[i];
	m->histories -= first;
	memmove(m->history, m->history + first, m->histories * sizeof(*m->history));
	prune_history(&m->history[0], time_ms, manifest_add(ret, m->history[0].shards, 0));
}

/* ---- writing -------------------------------------------------------------------------------- */

static void write_history(const struct history *h, struct buf *out)
{
	buf_printf(out, "history %u %" PRIu64 " %" PRIu64, h->shards, h->begun_ms, h->reached_ms);
	if (h->node_id != 0)
		buf_printf(out, " %u %d", h->node_id, h->is_partial);
	for (size_t i = 0; i < h->absences; i++)
		buf_printf(out, " %" PRIu64 " %" PRIu64, h->absence[i].from_ms,
			   h->absence[i].to_ms);
	buf_append_str(out, "\n");
	if (h->colocate[0] != '\0')
		buf_printf(out, "colocate %s\n", h->colocate);
	for (unsigned i = 0; i < h->shards; i++) {
		if (h->begins_empty[i])
			buf_printf(out, "empty %u\n", i);
		if (h->last[i].is_known)
			buf_printf(out, "last %u %" PRIu64 " %" PRIu32 "\n", i, h->last[i].at,
				   h->last[i].crc);
	}
	for (size_t i = 0; i < h->logs; i++)
		buf_printf(out, "log %u %" PRIu64 " %" PRIu64 " %s\n", h->log[i].shard,
			   h->log[i].from, h->log[i].to, h->log[i].session);
	for (size_t i = 0; i < h->checkpoints; i++) {
		const struct archived_checkpoint *c = &h->checkpoint[i];

		buf_printf(out,
			   "checkpoint %u %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64
			   " %" PRIu64 " %s\n",
			   c->shard, c->cut, c->bytes, c->begun_ms, c->operation, c->log_at,
			   c->taken_ms, c->session);
	}
}

void manifest_write(const struct manifest *m, struct buf *out)
{
	size_t begin = out->len;

	buf_printf(out, FIRST_WORD " %d\n", VERSION);
	for (size_t i = 0; i < m->histories; i++)
		write_history(&m->history[i], out);
	buf_printf(out, LAST_WORD "%08" PRIx32 "\n",
		   crc32c(0, out->data + begin, out->len - begin));
}

/* ---- reading -------------------------------------------------------------------------------- */

struct line {
	const char *at, *end;
};

static bool next_word(struct line *l, const char **ret, size_t *ret_len)
{
	const char *blank = memchr(l->at, ' ', (size_t)(l->end - l->at));

	*ret = l->at;
	*ret_len = (size_t)((blank ? blank : l->end) - l->at);
	l->at += *ret_len + (blank != NULL);
	return *ret_len > 0;
}

static bool next_number(struct line *l, uint64_t max, uint64_t *ret)
{
	const char *word;
	size_t n;

	return next_word(l, &word, &n) && num_parse_u64(word, n, ret) && *ret <= max;
}

static bool next_shard(struct line *l, const struct history *h, unsigned *ret)
{
	uint64_t shard;

	if (!h || !next_number(l, h->shards - 1, &shard))
		return false;
	*ret = (unsigned)shard;
	return true;
}

/* The last word of a line. */
static bool read_session(struct line *l, char ret[SESSION_BYTES])
{
	const char *word;
	size_t n;

	if (!next_word(l, &word, &n) || n != SESSION_BYTES - 1 || l->at != l->end)
		return false;
	memcpy(ret, word, n);
	ret[n] = '\0';
	word = ret + session_is_compressed(ret);
	return word[strspn(word, "0123456789abcdef")] == '\0' && strlen(ret) == n;
}

static bool read_member(struct line *l, struct history *h)
{
	uint64_t node_id, is_partial;
	struct absence a;

	if (!next_number(l, UINT32_MAX, &node_id) || node_id == 0 ||
	    !next_number(l, 1, &is_partial))
		return false;
	h->node_id = (unsigned)node_id;
	h->is_partial = is_partial;
	while (l->at != l->end) {
		if (!next_number(l, INT64_MAX, &a.from_ms) || !next_number(l, INT64_MAX, &a.to_ms))
			return false;
		history_add_absence(h, a);
	}
	return true;
}

static bool read_history(struct line *l, struct manifest *m)
{
	uint64_t shards, begun_ms, reached_ms;

	if (!next_number(l, BH_SHARDS_MAX, &shards) || shards == 0 ||
	    !next_number(l, INT64_MAX, &begun_ms) || !next_number(l, INT64_MAX, &reached_ms))
		return false;
	struct history *h = manifest_add(m, (unsigned)shards, begun_ms);

	h->reached_ms = reached_ms;
	return l->at == l->end || read_member(l, h);
}

static bool read_colocate(struct line *l, struct history *h)
{
	struct colocate_rule rule;

	if (!h || !colocate_parse(l->at, (size_t)(l->end - l->at), &rule, NULL))
		return false;
	memcpy(h->colocate, rule.text, sizeof(rule.text));
	return true;
}

static bool read_empty(struct line *l, struct history *h)
{
	unsigned shard;

	if (!next_shard(l, h, &shard))
		return false;
	h->begins_empty[shard] = true;
	return true;
}

static bool read_last(struct line *l, struct history *h)
{
	unsigned shard;
	uint64_t at, crc;

	if (!next_shard(l, h, &shard) || !next_number(l, UINT64_MAX, &at) ||
	    !next_number(l, UINT32_MAX, &crc))
		return false;
	h->last[shard] = (struct archived_frame){ at, (uint32_t)crc, true };
	return true;
}

static bool read_log(struct line *l, struct history *h)
{
	struct archived_log log;

	if (!next_shard(l, h, &log.shard) || !next_number(l, UINT64_MAX, &log.from) ||
	    !next_number(l, UINT64_MAX, &log.to) || !read_session(l, log.session) ||
	    log.from > log.to)
		return false;
	if (last_log(h, log.shard) && history_end(h, log.shard) != log.from)
		return false;
	history_add_log(h, log.shard, log.from, log.to, log.session);
	return true;
}

static bool read_checkpoint(struct line *l, struct history *h)
{
	struct archived_checkpoint c;

	if (!next_shard(l, h, &c.shard) || !next_number(l, UINT64_MAX, &c.cut) ||
	    !next_number(l, INT64_MAX, &c.bytes) || !next_number(l, INT64_MAX, &c.begun_ms) ||
	    !next_number(l, UINT64_MAX, &c.operation) || !next_number(l, c.cut, &c.log_at) ||
	    !next_number(l, INT64_MAX, &c.taken_ms) || !read_session(l, c.session))
		return false;
	history_add_checkpoint(h, &c);
	return true;
}

static bool read_line(struct line *l, struct manifest *m)
{
	static const struct {
		const char *word;
		bool (*read)(struct line *l, struct history *h);
	} kinds[] = { { "colocate", read_colocate },
		      { "empty", read_empty },
		      { "last", read_last },
		      { "log", read_log },
		      { "checkpoint", read_checkpoint } };
	struct history *h = m->histories > 0 ? &m->history[m->histories - 1] : NULL;
	const char *word;
	size_t n;

	if (!next_word(l, &word, &n))
		return false;
	if (n == strlen("history") && memcmp(word, "history", n) == 0)
		return read_history(l, m);
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		if (n == strlen(kinds[i].word) && memcmp(word, kinds[i].word, n) == 0)
			return kinds[i].read(l, h);
	}
	return false;
}

/* Is the last line there, and is it right? */
static bool is_whole(const char *text, size_t n)
{
	char last[sizeof(LAST_WORD) + CRC_DIGITS + 1];
	size_t len = sizeof(last) - 1;

	if (n < len)
		return false;
	snprintf(last, sizeof(last), LAST_WORD "%08" PRIx32 "\n", crc32c(0, text, n - len));
	return memcmp(text + n - len, last, len) == 0;
}

/* Returns the second line, or NULL. */
static const char *read_version(const char *text, const char *end, uint64_t *ret)
{
	const char *lf = memchr(text, '\n', (size_t)(end - text)), *word;
	struct line line = { text, lf };
	size_t n;

	if (!lf || !next_word(&line, &word, &n) || n != strlen(FIRST_WORD) ||
	    memcmp(word, FIRST_WORD, n) != 0 || !next_number(&line, UINT64_MAX, ret))
		return NULL;
	return lf + 1;
}

const char *manifest_read(struct manifest *m, const char *text, size_t n)
{
	const char *at, *end;
	uint64_t version;

	*m = (struct manifest){ 0 };
	if (!is_whole(text, n))
		return "is corrupt: checksum mismatch";
	end = text + n - (sizeof(LAST_WORD) + CRC_DIGITS);
	at = read_version(text, end, &version);
	if (!at)
		return "is corrupt: it has no format version";
	if (version > manifest_version_max)
		return "has a newer format: use the release that wrote it, or a later one";
	while (at < end) {
		const char *lf = memchr(at, '\n', (size_t)(end - at));
		struct line line = { at, lf };

		if (!lf || !read_line(&line, m)) {
			manifest_fini(m);
			return "is corrupt: it has a malformed line";
		}
		at = lf + 1;
	}
	return NULL;
}
