#include "image/stream.h"

#include <sys/param.h>

#include "bulkhead/search/schema/arguments.h"

void stream_fini(struct stream *s)
{
	buf_free(&s->chunk);
	buf_free(&s->string);
}

void stream_flush(struct stream *s)
{
	s->has_failed = s->has_failed || !s->chunks.transfer(s->chunks.arg, s->part, &s->chunk);
	buf_clear(&s->chunk);
}

void stream_put(struct stream *s, const void *bytes, size_t len)
{
	for (size_t done = 0, part; done < len && !s->has_failed; done += part) {
		part = MIN(len - done, SEARCH_CHUNK_BYTES - s->chunk.len);
		buf_append(&s->chunk, (const char *)bytes + done, part);
		if (s->chunk.len == SEARCH_CHUNK_BYTES)
			stream_flush(s);
	}
}

void stream_put_number(struct stream *s, uint64_t number)
{
	stream_put(s, &number, sizeof(number));
}

void stream_put_string(struct stream *s, struct arg string)
{
	stream_put(s, &string.len, sizeof(string.len));
	stream_put(s, string.ptr, string.len);
}

void stream_get(struct stream *s, void *bytes, size_t len)
{
	for (size_t done = 0, part; done < len; done += part) {
		if (s->at == s->chunk.len && !s->has_failed) {
			s->has_failed = !s->chunks.transfer(s->chunks.arg, s->part, &s->chunk);
			s->at = 0;
		}
		if (s->has_failed) {
			memset(bytes, 0, len);
			return;
		}
		part = MIN(len - done, s->chunk.len - s->at);
		memcpy((char *)bytes + done, s->chunk.data + s->at, part);
		s->at += part;
	}
}

uint64_t stream_get_number(struct stream *s)
{
	uint64_t number;
	stream_get(s, &number, sizeof(number));
	return number;
}

struct arg stream_get_string(struct stream *s)
{
	uint32_t len;
	stream_get(s, &len, sizeof(len));
	buf_clear(&s->string);
	buf_reserve(&s->string, len);
	stream_get(s, s->string.data, len);
	s->string.len = len;
	return word_of_buf(&s->string);
}
