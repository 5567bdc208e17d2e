/* An RDB file states its version first, and the version depends on whether any hash has field TTLs,
 * or any stream idempotency records. Decoding a shard's files without storing anything rules that
 * out at a fraction of a load's cost. */
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/entry.h"
#include "export-local.h"

struct survey {
	struct effect_sink sink; /* first, for the cast */
	bool is_found;
};

static void look(struct effect_sink *sink, const struct effect *e)
{
	struct survey *s = (struct survey *)sink;
	if (e->kind == EFFECT_HASH_SET || e->kind == EFFECT_HASH_TTL_SET)
		s->is_found |= e->expire_ms != 0;
	else if (e->kind == EFFECT_IDMP_SET)
		s->is_found = true;
	else if (e->kind == EFFECT_IMAGE_SET)
		s->is_found |= entry_encoding(&(struct entry){ .type_enc = (uint8_t)e->count }) ==
			       ENCODING_LISTPACK_EX;
}

static void look_at_effects(struct survey *s, const uint8_t *p, uint64_t n)
{
	struct effect e;
	for (size_t used; n > 0 && (used = effect_decode(p, n, &e)) > 0; p += used, n -= used)
		look(&s->sink, &e);
}

static bool look_at_frame(void *arg, const struct wal_view *frame)
{
	struct survey *s = arg;
	look_at_effects(s, frame->payload, frame->payload_bytes);
	return !s->is_found;
}

static void look_at_checkpoint(struct survey *s, const struct source *source)
{
	static struct copy unused;
	struct checkpoint_file file = source->file;
	struct checkpoint_reader r;
	copy_begin(&unused, source->shard, 0);
	checkpoint_reader_init(&r, &unused.sh);
	r.first = BH_PARTITIONS; /* none */
	r.observer = &s->sink;
	(void)checkpoint_load(&r, &file);
	copy_end(&unused);
}

bool survey_may_need_newer_version(const struct source *source)
{
	struct survey s = { .sink.emit = look };
	struct wal_end end;
	if (source->checkpoint != 0 || source->is_snapshot)
		look_at_checkpoint(&s, source);
	look_at_effects(&s, (const uint8_t *)source->redone.data, source->redone.len);
	if (!s.is_found && !source->is_snapshot)
		wal_read_segments(&source->files, &source->index, 0, source->limit, look_at_frame,
				  &s, &end);
	return s.is_found;
}
