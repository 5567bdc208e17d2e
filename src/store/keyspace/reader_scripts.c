/* Direct reads of script texts, by the safety rules in reader.c. The SHA-1 proves a copy right, so
 * the sequence lock is not needed and the owner may be in a transaction. */
#include "keyspace/reader-local.h"

struct search {
	const struct arena_view *view;
	const uint8_t *sha;
	struct buf *text;
};

static enum read_result match_text(const void *item, void *arg)
{
	const struct script_text *t = item;
	const struct search *s = arg;
	uint8_t sha[HASH_SHA1_SIZE];
	if (!reader_may_load(s->view, t, sizeof(*t)) || !reader_equal(t->sha, s->sha, sizeof(sha)))
		return READ_ABSENT;
	uint32_t len = LOAD(t->len);
	if (len > SCRIPT_BYTES_MAX || !reader_may_load(s->view, t, sizeof(*t) + len))
		return READ_ABSENT;
	buf_clear(s->text);
	buf_reserve(s->text, len + 1); /* an empty text has an address too */
	reader_copy(s->text->data, t->bytes, len);
	s->text->len = len;
	hash_sha1(s->text->data, len, sha);
	return memcmp(sha, s->sha, sizeof(sha)) == 0 ? READ_FOUND : READ_ABSENT;
}

bool arena_read_script(const struct arena_view *view, const uint8_t sha[HASH_SHA1_SIZE],
		       uint64_t flushes, struct buf *ret)
{
	const struct keyspace_root *root = reader_root(view);
	struct search search = { view, sha, ret };
	if (!root || __atomic_load_n(&root->scripts.flushes, __ATOMIC_ACQUIRE) < flushes)
		return false;
	return reader_find(view, &root->scripts.texts, hash_bytes(sha, HASH_SHA1_SIZE), match_text,
			   &search) == READ_FOUND;
}
