/* All snapshots share one log, so a change is copied once however many are open.
 *
 * Invariant: an open snapshot has a record of every indexed key that has changed since. One that
 * cannot have it is closed, because a write never waits or fails for a search. */
#include "source/source-local.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/search/schema/arguments.h"

enum {
	OPEN_MAX = 4096,
	AGE_MS_MAX = 10 * 60 * 1000,
	/* Steady writes to a larger value would copy it for each transaction that searches. */
	SMALL_BYTES = 256 << 10,
};

void snapshots_close_all(struct snapshots *s)
{
	s->has_news |= snapshots_are_open(s);
	snapshot_log_clear(&s->log);
	hash_map_clear(&s->keys);
}

static void close_one(struct snapshots *s, const struct open_snapshot *one)
{
	struct buf *open = &s->log.open;
	const size_t at = (size_t)((const char *)one - open->data);
	open->len -= sizeof(*one);
	memmove(open->data + at, one + 1, open->len - at);
	s->has_news = true;
	snapshot_log_trim(&s->log);
	if (!snapshots_are_open(s))
		hash_map_clear(&s->keys);
}

void snapshots_open(struct snapshots *s, uint64_t id, bool keeps_large)
{
	s->keeps_large = keeps_large || (s->keeps_large && snapshots_are_open(s));
	if (s->log.open.len == OPEN_MAX * sizeof(struct open_snapshot))
		close_one(s, snapshot_log_oldest(&s->log));
	const struct open_snapshot one = { id, snapshot_log_end(&s->log), clock_mono_ms() };
	buf_append(&s->log.open, &one, sizeof(one));
	s->has_news = true;
	hash_map_clear(&s->keys);
}

void snapshots_close(struct snapshots *s, uint64_t id)
{
	const struct open_snapshot *one = snapshot_log_find(&s->log, id);
	if (one != NULL)
		close_one(s, one);
}

void snapshots_expire(struct snapshots *s)
{
	while (snapshots_are_open(s) &&
	       snapshot_log_oldest(&s->log)->opened_ms + AGE_MS_MAX < clock_mono_ms())
		close_one(s, snapshot_log_oldest(&s->log));
}

static struct arg name_at(const struct snapshot_log *log, uint64_t position)
{
	struct wire in = wire_of((struct slice){ (const uint8_t *)snapshot_log_at(log, position),
						 snapshot_log_end(log) - position });
	return read_word(&in);
}

/* Returns false if the key has its record already. Keys with equal hashes may get further records,
 * of which only the first counts. */
static bool add_key(struct snapshots *s, const struct key *k)
{
	uint64_t *known = hash_map_at(&s->keys, k->hash);
	if (*known > s->log.base &&
	    word_equals(name_at(&s->log, *known - 1), (struct arg){ k->ptr, k->len }))
		return false;
	*known = snapshot_log_end(&s->log) + 1;
	return true;
}

static void write_documents(struct buf *out, const struct entry *e,
			    struct definition *const *indexes, uint64_t bytes_max)
{
	const uint64_t end = out->len + bytes_max;
	for (; indexes != NULL && *indexes != NULL && out->len < end; indexes++) {
		const struct definition *d = *indexes;
		struct projected_value value = { .entry = e };
		const size_t before = out->len, room = end - before;
		if (!definition_admits(&d->entry, d->projection, &value))
			continue;
		wire_put_u64(out, hash_bytes(d->entry.text.ptr, d->entry.text.len));
		const size_t begin = wire_begin_section(out);
		if (projection_write(d->projection, &value, room, out) <= room)
			wire_end_section(out, begin);
		else
			out->len = before;
	}
}

static void write_state(struct snapshots *s, const struct entry *e,
			struct definition *const *indexes, uint64_t bytes_max)
{
	struct buf *out = &s->log.records;
	const bool is_document = e != NULL && type_is_indexable((int)entry_type(e));
	const uint64_t image_max = s->keeps_large || indexes == NULL ? bytes_max : SMALL_BYTES;
	int64_t work = 0;
	wire_put_u8(out, is_document);
	if (!is_document)
		return;
	wire_put_u8(out, e->type_enc);
	wire_put_u64(out, e->stamp);
	wire_put_u64(out, projection_deadline(e, &work));
	const size_t image = wire_begin_section(out);
	const bool fits = projection_copy(e, image_max, out) <= image_max;
	wire_end_section(out, image);
	const size_t documents = wire_begin_section(out);
	if (!fits)
		write_documents(out, e, indexes, bytes_max);
	wire_end_section(out, documents);
}

void snapshots_keep(struct snapshots *s, const struct key *k, const struct entry *e,
		    struct definition *const *indexes, uint64_t bytes_max)
{
	struct snapshot_log *log = &s->log;
	if (k->len > bytes_max)
		snapshots_close_all(s);
	if (!snapshots_are_open(s) || !add_key(s, k))
		return;
	put_word(&log->records, (struct arg){ k->ptr, k->len });
	write_state(s, e, indexes, bytes_max / 2);
	s->has_news = true;
	while (snapshots_are_open(s) &&
	       snapshot_log_end(log) - snapshot_log_oldest(log)->position > bytes_max)
		close_one(s, snapshot_log_oldest(log));
}

void snapshots_write(struct snapshots *s, struct buf *out)
{
	const struct snapshot_log *log = &s->log;
	const uint64_t from = MAX(s->sent, log->base);
	if (!s->has_news)
		return;
	const size_t begin = begin_message(out, CHANGES_SNAPSHOTS);
	wire_put_bytes(out, slice_of_buf(&log->open));
	wire_put_u64(out, from);
	s->sent = snapshot_log_end(log);
	if (from < s->sent)
		buf_append(out, snapshot_log_at(log, from), s->sent - from);
	wire_end_section(out, begin);
	s->has_news = false;
}

void snapshots_forget_sent(struct snapshots *s)
{
	s->sent = 0;
	s->has_news = snapshots_are_open(s);
}
