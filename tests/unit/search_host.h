/* Drives the search engine with lines of text, whose words are separated by single spaces. */
#ifndef BULKHEAD_TESTS_UNIT_SEARCH_HOST_H
#define BULKHEAD_TESTS_UNIT_SEARCH_HOST_H

#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/rand.h"
#include "bulkhead/search/engine/image.h"
#include "test_base.h"

enum { HOST_WORDS_MAX = 128 };

static inline void host_seed(struct rng *rng)
{
	const char *given = getenv("BULKHEAD_SEED");
	uint64_t seed = given ? strtoull(given, NULL, 10) : 1;
	if (!given && test_is_long())
		rand_bytes(&seed, sizeof(seed));
	fprintf(stderr, "BULKHEAD_SEED=%" PRIu64 "\n", seed);
	rng_seed(rng, seed);
}

static inline uint32_t host_split(const char *line, struct arg *words)
{
	uint32_t count = 0;
	for (size_t len; *line; line += len + (line[len] != '\0')) {
		len = strcspn(line, " ");
		words[count++] = (struct arg){ (const uint8_t *)line, (uint32_t)len };
	}
	return count;
}

static inline struct search_index *host_create(const char *definition)
{
	struct arg words[HOST_WORDS_MAX];
	struct search_error error;
	struct schema *s = schema_create(words, host_split(definition, words), &error);
	ck_assert_msg(s, "%s", error.text);
	struct search_index *index = search_index_create(s);
	schema_release(s);
	return index;
}

/* An image here is a sequence of short chunks, so that values span them and a cut image fails
 * anywhere. Each has a byte for its part and one for its length. */
static inline bool host_store_chunk(void *image, unsigned part, struct buf *chunk)
{
	for (size_t at = 0; at < chunk->len; at += 61) {
		const size_t len = chunk->len - at < 61 ? chunk->len - at : 61;
		buf_append(image, (uint8_t[]){ (uint8_t)part, (uint8_t)len }, 2);
		buf_append(image, chunk->data + at, len);
	}
	return true;
}

static inline bool host_fetch_chunk(void *rests, unsigned part, struct buf *chunk)
{
	struct arg *rest = (struct arg *)rests + part;
	buf_clear(chunk);
	while (chunk->len == 0 && rest->len > 2 && rest->len >= 2u + rest->ptr[1]) {
		const uint32_t len = rest->ptr[1];
		if (rest->ptr[0] == part)
			buf_append(chunk, rest->ptr + 2, len);
		*rest = (struct arg){ rest->ptr + 2 + len, rest->len - 2 - len };
	}
	return chunk->len > 0;
}

/* Backwards, so that the head is stored first, and the records are loaded last. */
static inline void host_run_all(void (*run)(void *arg, unsigned number), void *arg, unsigned count)
{
	while (count-- > 0)
		run(arg, count);
}

static inline struct buf host_save(const struct search_index *index)
{
	struct buf image = { 0 };
	ck_assert(search_image_save(index, (struct search_chunks){ host_store_chunk, &image,
								   host_run_all }));
	return image;
}

static inline bool host_load(struct search_index *index, const struct buf *image, size_t len)
{
	struct arg rests[SEARCH_IMAGE_PARTS];
	for (unsigned part = 0; part < SEARCH_IMAGE_PARTS; part++)
		rests[part] = (struct arg){ (const uint8_t *)image->data, (uint32_t)len };
	return search_image_load(index,
				 (struct search_chunks){ host_fetch_chunk, rests, host_run_all });
}

/* Returns the request after its match. */
static inline struct search_request *host_match(const struct search_index *index, struct arg query,
						const char *options)
{
	struct arg words[HOST_WORDS_MAX] = { query };
	struct search_call call = {
		.args = words,
		.count = 1 + host_split(options, words + 1),
		.resp = 2,
		.limits = { .dialect = 2, .search_results_max = 1000000, .bytes_max = 1 << 30 },
	};
	struct search_error error;
	struct search_request *r = search_request_create(search_index_schema(index), &call, &error);
	ck_assert_msg(r, "%.*s: %s", (int)query.len, query.ptr, error.text);
	search_request_match(r, index);
	return r;
}

/* Destroys the request, and returns its reply as a string in `reply`. */
static inline const char *host_finish(struct search_request *r, struct buf *reply)
{
	buf_clear(reply);
	search_request_finish(r, reply);
	search_request_destroy(r);
	buf_append(reply, "", 1);
	return reply->data;
}

#endif
