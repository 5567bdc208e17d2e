#include "source/source-local.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/search/schema/arguments.h"

enum {
	/* A larger value is copied only for a search that has failed without it. */
	SMALL_BYTES = 64 << 10,
	BUCKETS_MIN = 1024,
};

struct version {
	struct version *next;  /* in its bucket, which has the newest first */
	struct version *later; /* of all */
	uint64_t hash, cut;
	uint32_t key_len, image_len; /* image_len 0: unknown */
	uint8_t type_enc;
	uint8_t bytes[]; /* key, image */
};

static struct version **bucket_of(const struct versions *v, uint64_t hash)
{
	return &v->buckets[hash & (v->bucket_count - 1)];
}

static void insert(const struct versions *v, struct version *version)
{
	version->next = *bucket_of(v, version->hash);
	*bucket_of(v, version->hash) = version;
}

static void rehash(struct versions *v)
{
	for (v->bucket_count = BUCKETS_MIN; v->bucket_count < v->count;)
		v->bucket_count *= 2;
	mem_free(v->buckets);
	v->buckets = mem_calloc(v->bucket_count, sizeof(void *));
	for (struct version *at = v->oldest; at != NULL; at = at->later)
		insert(v, at);
}

static uint64_t size_of(const struct version *version)
{
	return sizeof(*version) + version->key_len + version->image_len;
}

static void free_oldest(struct versions *v)
{
	struct version *gone = v->oldest;
	v->oldest = gone->later;
	v->count--;
	v->bytes -= size_of(gone);
	mem_free(gone);
}

void versions_pin(struct versions *v, uint64_t cut, enum changes_keep keep)
{
	if (keep == KEEP_NONE || cut < v->released)
		return;
	if (v->buckets == NULL)
		rehash(v);
	buf_append(&v->cuts, &cut, sizeof(cut));
	v->newest_cut = cut;
	v->keeps_large |= keep != KEEP_SMALL;
}

void versions_clear(struct versions *v)
{
	while (v->oldest != NULL)
		free_oldest(v);
	mem_free(v->buckets);
	buf_free(&v->cuts);
	*v = (struct versions){ .released = v->released };
}

/* Returns the first pinned cut from `cut` on, which is at most the newest. */
static const uint64_t *find_cut(const struct versions *v, uint64_t cut)
{
	const uint64_t *at = (const void *)v->cuts.data;
	while (*at < cut)
		at++;
	return at;
}

void versions_release(struct versions *v, uint64_t oldest_cut)
{
	v->released = oldest_cut;
	if (v->newest_cut == 0 || v->newest_cut < oldest_cut) {
		versions_clear(v);
		return;
	}
	buf_consume(&v->cuts, (size_t)((const char *)find_cut(v, oldest_cut) - v->cuts.data));
	while (v->oldest != NULL && v->oldest->cut < oldest_cut)
		free_oldest(v);
	rehash(v);
}

static const struct version *oldest_since(const struct versions *v, const struct key *k,
					  uint64_t cut)
{
	const struct arg name = { k->ptr, k->len };
	const struct version *found = NULL, *at = *bucket_of(v, k->hash);
	for (; at != NULL && at->cut >= cut; at = at->next) {
		if (at->hash == k->hash &&
		    word_equals((struct arg){ at->bytes, at->key_len }, name))
			found = at;
	}
	return found;
}

void versions_keep(struct versions *v, const struct key *k, const struct entry *e,
		   uint64_t bytes_max)
{
	static struct scratch_buf memory;
	if (oldest_since(v, k, v->newest_cut) != NULL)
		return;
	if (v->bytes + v->cuts.len + k->len > bytes_max) {
		versions_clear(v);
		return;
	}
	struct buf *image = scratch_buffer(&memory);
	if (e != NULL)
		(void)projection_copy(e, v->keeps_large ? bytes_max - v->bytes : SMALL_BYTES,
				      image);
	struct version *version = mem_alloc(sizeof(*version) + k->len + image->len);
	*version = (struct version){ .hash = k->hash,
				     .cut = v->newest_cut,
				     .key_len = k->len,
				     .image_len = (uint32_t)image->len,
				     .type_enc = e != NULL ? e->type_enc : 0 };
	if (k->len > 0)
		memcpy(version->bytes, k->ptr, k->len);
	memcpy(version->bytes + k->len, image->data, image->len);
	*(v->oldest != NULL ? &v->newest->later : &v->oldest) = version;
	v->newest = version;
	v->bytes += size_of(version);
	insert(v, version);
	if (++v->count > 2 * v->bucket_count)
		rehash(v);
}

bool versions_find(const struct versions *v, const struct key *k, uint64_t cut,
		   const struct projection *p, struct projected_value *value)
{
	if (cut == 0 || cut > v->newest_cut || *find_cut(v, cut) != cut)
		return false;
	const struct version *version = oldest_since(v, k, cut);
	if (version == NULL)
		return projection_fits(p, value->entry);
	value->entry = NULL;
	value->image = (struct arg){ version->bytes + version->key_len, version->image_len };
	return version->image_len > 0 &&
	       projection_fits(p, &(struct entry){ .type_enc = version->type_enc });
}
