/* Edits of short texts. */
#include "bulkhead/base/scratch.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "types/json/store/tree-local.h"

struct text_block *json_block_alloc(struct shard *sh, size_t len)
{
	struct text_block *b =
		arena_alloc(sh, sizeof(*b) + len + (len > LONG_RUN_BYTES ? TEXT_BYTES_MAX : 0));
	b->len = (uint32_t)len;
	return b;
}

struct text_block *json_block_create(struct shard *sh, struct json_value text)
{
	struct text_block *b = json_block_alloc(sh, text.len);
	memcpy(b->bytes, text.text, text.len);
	return b;
}

/* `to` may be the text itself. */
static void write_spliced(char *to, struct json_value text, const struct splice *s)
{
	const size_t before = (size_t)(s->at - text.text), after = before + s->len;
	if (to != text.text)
		memcpy(to, text.text, before);
	if (to != text.text || splice_growth(s) != 0)
		memmove(to + before + s->parts[0].len + s->parts[1].len, text.text + after,
			text.len - after);
	if (s->parts[0].len > 0)
		memcpy(to + before, s->parts[0].ptr, s->parts[0].len);
	if (s->parts[1].len > 0)
		memcpy(to + before + s->parts[0].len, s->parts[1].ptr, s->parts[1].len);
}

struct text_block *json_block_splice(struct shard *sh, struct text_block *b, const struct splice *s)
{
	const uint32_t len = (uint32_t)(b->len + splice_growth(s));
	struct text_block *to = b;
	if (len == b->len) {
		tx_touch(sh, s->at, s->len);
	} else if (arena_resize_inplace(sh, b, sizeof(*b) + len)) {
		/* Always the same range, which a large transaction then saves only once. */
		tx_touch(sh, b, arena_usable(sh, b));
	} else {
		to = arena_alloc(sh, sizeof(*to) + len);
		arena_free(sh, b);
	}
	write_spliced(to->bytes, text_view(b), s);
	to->len = len;
	return to;
}

struct json_value json_splice_copy(struct json_value text, const struct splice *s)
{
	static struct scratch memory;
	const size_t len = text.len + (size_t)splice_growth(s);
	char *to = scratch_take(&memory, len);
	write_spliced(to, text, s);
	return json_text(to, len);
}

struct splice json_splice_insert(struct json_value text, uint32_t index, struct json_value children)
{
	const struct json_bytes inner = { children.text + 1, children.len - 2 };
	const struct json_bytes comma = { ",", json_is_container(text) && text.len > 2 };
	const char *at = json_seek(text, index);
	if (at < text.text + text.len - 1)
		return (struct splice){ at, 0, { inner, comma } };
	return (struct splice){ at, 0, { comma, inner } };
}

struct splice json_splice_remove(struct json_value text, struct json_range range)
{
	const char *from = json_seek(text, range.first),
		   *to = json_seek(text, range.first + range.count);
	if (to == text.text + text.len - 1 && range.first > 0)
		from--; /* the last children take the comma before them along */
	return (struct splice){ .at = from, .len = (size_t)(to - from) };
}
