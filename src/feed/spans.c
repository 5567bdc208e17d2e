/* Prunes the commands of the open transaction (store/prune.h). No proxy reads them before the
 * commit, and a rollback discards them, so they can be moved without undo.
 *
 * Commands do not say which effect they belong to. So a private list has a span for the commands of
 * each effect on a key. SELECT and PUBLISH lie between the spans, and stay.
 *
 * Invariant: all spans lie in the open segment, in order, and none contains a savepoint.
 */
#include "bulkhead/base/list.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/prune.h"
#include "bulkhead/store/replicated.h"
#include "feed-local.h"
#include "ring.h"

enum { MOVE_BYTES = 16 << 10, PUNCH_BYTES = 1 << 20 };

static struct feed_span *spans_of(const struct feed *f, size_t *ret_count)
{
	*ret_count = f->spans.len / sizeof(struct feed_span);
	return (void *)f->spans.data;
}

/* ---- writing ---- */

/* A whole value is many effects, but needs only one span. Returns the one that `s` continues. */
static struct feed_span *find_continued(struct feed *f, const struct feed_span *s,
					const uint8_t *name)
{
	size_t count;
	struct feed_span *spans = spans_of(f, &count);
	if (count == 0 || f->span_tx != f->sh->tx.id || s->action != PRUNE_CHANGES)
		return NULL;
	struct feed_span *last = &spans[count - 1];
	if (last->action != PRUNE_CHANGES || last->end != s->begin || last->db != s->db ||
	    last->key_len != s->key_len ||
	    (s->key_len > 0 && memcmp(f->names.data + last->name_at, name, s->key_len) != 0))
		return NULL;
	return last;
}

static void translate_as_span(struct feed *f, const struct effect *e)
{
	const struct prune_record r = prune_record_of(e);
	struct feed_tail *tail = feed_edit_tail(f);
	const uint64_t needs = feed_needed_bits(f);
	feed_select(f, e->db);
	struct feed_span s = {
		.begin = tail->end,
		.name_at = f->names.len,
		.key_len = e->key_len,
		.source_len = r.source.len,
		.db = e->db,
		.partition = (uint8_t)e->partition,
		.action = (uint8_t)(r.action == PRUNE_REMOVES ? PRUNE_REPLACES : r.action),
	};
	feed_set_needed_bits(f, 0);
	struct feed_span *last = find_continued(f, &s, e->key);
	if (last == NULL)
		f->variadic.end = 0; /* no command may lie in two spans */
	feed_translate(f, e);
	s.end = tail->end;
	s.needs = feed_needed_bits(f);
	s.first_needs = s.needs & ~needs;
	feed_set_needed_bits(f, needs | s.needs);
	if (s.end == s.begin)
		return;
	if (last != NULL) {
		last->end = s.end;
		last->needs |= s.needs;
		last->first_needs |= s.first_needs;
		return;
	}
	buf_reserve(&f->names, 1); /* never NULL */
	buf_append(&f->names, e->key, s.key_len);
	buf_append(&f->names, r.source.name, s.source_len);
	buf_append(&f->spans, &s, sizeof(s));
	f->span_tx = f->sh->tx.id;
}

void feed_translate_prunable(struct feed *f, const struct effect *e)
{
	if (effect_is_hidden(e)) {
		feed_translate(f, e);
	} else if (e->key == NULL || (e->kind == EFFECT_KEY_MOVE && e->offset != e->db)) {
		f->spans.len = f->names.len = 0;
		feed_translate(f, e);
	} else {
		translate_as_span(f, e);
	}
}

/* ---- pruning ---- */

static void put_removal(const struct prune_key *key, uint64_t stamp, struct buf *out)
{
	const char *name = feed_optional_name(FEED_UNLINK);
	(void)stamp;
	buf_printf(out, "*2\r\n$%zu\r\n%s\r\n$%u\r\n", strlen(name), name, key->len);
	buf_append(out, key->name, key->len);
	buf_append_str(out, "\r\n");
}

static struct prune_record record_of(const struct feed *f, const struct feed_span *s)
{
	const uint8_t *name = (const uint8_t *)f->names.data + s->name_at;
	return (struct prune_record){
		.action = s->action,
		.key = { name, s->key_len, s->db, s->partition },
		.source = { name + s->key_len, s->source_len, s->db, s->partition },
		.begin = s->begin,
		.end = s->end,
	};
}

static void cut_ring(struct feed *f, const struct prune *p, const struct prune_cut *cuts,
		     size_t count)
{
	struct shardpage *page = f->sh->page;
	struct feed_tail *tail = feed_edit_tail(f);
	uint64_t to = cuts[0].begin, text_at = 0;
	for (size_t i = 0; i < count; i++) {
		const uint64_t end = i + 1 < count ? cuts[i + 1].begin : tail->end;
		if (cuts[i].text_len > 0)
			feed_ring_put(page, to, p->text.data + text_at, cuts[i].text_len);
		text_at += cuts[i].text_len;
		to += cuts[i].text_len;
		for (uint64_t from = cuts[i].end, len; from < end; from += len, to += len) {
			char bytes[MOVE_BYTES];
			len = end - from < sizeof(bytes) ? end - from : sizeof(bytes);
			feed_ring_get(page, from, len, bytes);
			feed_ring_put(page, to, bytes, len);
		}
	}
	for (uint64_t i = to / PUNCH_BYTES + 1; i < tail->end / PUNCH_BYTES; i++)
		(void)region_punch(page, SHARDPAGE_FEED_OFFSET + i * PUNCH_BYTES % FEED_RING_BYTES,
				   PUNCH_BYTES);
	tail->bytes -= tail->end - to;
	tail->end = to;
}

/* A batch that needs a command is the test of whether a replica has it. So a need has to go with
 * the last span that has it. */
static void cut_spans(struct feed *f, size_t first, const struct prune_cut *cuts, size_t cut_count)
{
	size_t count, kept = first, passed = 0;
	struct feed_span *spans = spans_of(f, &count);
	uint64_t shift = 0;
	uint64_t dropped_needs = 0;
	f->names.len = spans[first].name_at;
	for (size_t i = first; i < count; i++) {
		struct feed_span s = spans[i];
		for (; passed < cut_count && cuts[passed].end <= s.begin; passed++)
			shift += cuts[passed].end - cuts[passed].begin - cuts[passed].text_len;
		if (passed < cut_count && cuts[passed].begin <= s.begin) {
			dropped_needs |= s.first_needs;
			continue;
		}
		s.first_needs |= s.needs & dropped_needs;
		dropped_needs &= ~s.needs;
		s.begin -= shift;
		s.end -= shift;
		memmove(f->names.data + f->names.len, f->names.data + s.name_at,
			(size_t)s.key_len + s.source_len);
		s.name_at = f->names.len;
		f->names.len += (size_t)s.key_len + s.source_len;
		spans[kept++] = s;
	}
	f->spans.len = kept * sizeof(*spans);
	feed_set_needed_bits(f, feed_needed_bits(f) & ~dropped_needs);
}

uint64_t feed_prune(struct tx_log *log, const struct tx_savepoint *since)
{
	struct feed *f = list_container(log, struct feed, log);
	struct prune p = { .sh = f->sh, .put_removal = put_removal };
	const struct feed_tail *tail = feed_edit_tail(f);
	const uint64_t from = tx_word_at(f->sh, since, &tail->end);
	size_t count, cut_count;
	if (!feed_is_on(f) || tail->end < from + PRUNE_BYTES_MIN)
		return 0;
	p.value_bytes_min = prune_announced_bytes(f->sh, tail->end - from);
	const struct feed_span *spans = spans_of(f, &count);
	size_t first = count;
	while (first > 0 && spans[first - 1].begin >= from)
		first--;
	for (size_t i = first; i < count; i++) {
		const struct prune_record r = record_of(f, &spans[i]);
		prune_add(&p, &r);
	}
	const struct prune_cut *cuts = prune_finish(&p, &cut_count);
	if (cut_count > 0) {
		f->variadic.end = 0;
		cut_ring(f, &p, cuts, cut_count);
		cut_spans(f, first, cuts, cut_count);
	}
	if (p.text.len > 0)
		(void)feed_optional(f, FEED_UNLINK);
	prune_fini(&p);
	return tail->end - from;
}
