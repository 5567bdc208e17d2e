/* The calls of libzstd, and this process's private copies of the dictionaries that it uses. */
#include "compress/compress-local.h"

#include <pthread.h>
#include <zstd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/trainer.h"
#include "keyspace/reader-local.h"

enum { CHECKSUM_AT = 1, LENGTH_AT = 5, UNUSED_MS = 5000 };

/* The magic number, no optional field, and a window of 128 KiB. The checksum and the length are
 * stored in its place. */
static const uint8_t frame_head[] = { 0x28, 0xb5, 0x2f, 0xfd, 0x00, 0x38 };
_Static_assert(CHECKSUM_AT + sizeof(frame_head) == COMPRESSED_HEAD_BYTES, "they overlap");
_Static_assert(CHECKSUM_AT + ZSTD_COMPRESSBOUND(COMPRESS_BYTES_MAX) <= COMPRESSED_BYTES_MAX,
	       "fits");

struct codec_stats codec_stats;

static struct {
	ZSTD_CCtx *context;
	ZSTD_CDict *dictionary;
	uint64_t id;
	bool is_used;
} encoder;

static struct decoder {
	struct decoder *next;
	ZSTD_DDict *dictionary;
	uint64_t id;
	bool is_used;
} *decoders;

static ZSTD_DCtx *decoding;
/* Guards the two above, because the threads of the search process read hashes. */
static pthread_mutex_t decoding_lock = PTHREAD_MUTEX_INITIALIZER;

static uint32_t checksum(uint64_t dictionary_id, struct compressed c)
{
	return crc32c((uint32_t)dictionary_id, c.bytes + LENGTH_AT, c.len - LENGTH_AT);
}

bool codec_is_intact(uint64_t dictionary_id, struct compressed c)
{
	uint32_t stored;
	if (c.len <= COMPRESSED_HEAD_BYTES || c.len > COMPRESSED_BYTES_MAX)
		return false;
	memcpy(&stored, c.bytes + CHECKSUM_AT, sizeof(stored));
	return stored == checksum(dictionary_id, c);
}

/* ---- expanding ---- */

static ZSTD_DDict *load_dictionary(struct codec_dictionary d)
{
	if (d.len > TRAINER_DICTIONARY_MAX)
		return NULL;
	uint8_t *copy = mem_alloc(d.len + 1);
	reader_copy(copy, d.bytes, d.len);
	ZSTD_DDict *loaded = hash_xxh3(copy, d.len) == d.id ? ZSTD_createDDict(copy, d.len) : NULL;
	mem_free(copy);
	return loaded;
}

static const ZSTD_DDict *find_decoder(struct codec_dictionary d)
{
	struct decoder *found = decoders;
	while (found != NULL && found->id != d.id)
		found = found->next;
	if (found == NULL) {
		ZSTD_DDict *loaded = load_dictionary(d);
		if (loaded == NULL)
			return NULL;
		found = mem_alloc(sizeof(*found));
		*found = (struct decoder){ .next = decoders, .dictionary = loaded, .id = d.id };
		decoders = found;
	}
	found->is_used = true;
	return found->dictionary;
}

bool codec_accepts(struct codec_dictionary d)
{
	pthread_mutex_lock(&decoding_lock);
	const bool is_accepted = find_decoder(d) != NULL;
	pthread_mutex_unlock(&decoding_lock);
	return is_accepted;
}

static uint32_t expand_locked(struct codec_dictionary d, struct compressed c,
			      struct expansion *room)
{
	static uint8_t copy[COMPRESSED_BYTES_MAX];
	if (c.len > sizeof(copy))
		return 0;
	const uint64_t begun_ns = clock_mono_ns();
	reader_copy(copy, c.bytes, c.len);
	c.bytes = copy;
	const ZSTD_DDict *dictionary = codec_is_intact(d.id, c) ? find_decoder(d) : NULL;
	if (dictionary == NULL)
		return 0;
	if (decoding == NULL && (decoding = ZSTD_createDCtx()) == NULL)
		panic("zstd: out of memory");
	const uint32_t len = compressed_length(c);
	memcpy(copy + CHECKSUM_AT, frame_head, sizeof(frame_head));
	const size_t got =
		ZSTD_decompress_usingDDict(decoding, room->bytes, sizeof(room->bytes),
					   copy + CHECKSUM_AT, c.len - CHECKSUM_AT, dictionary);
	codec_stats.expansions++;
	codec_stats.expand_ns += clock_mono_ns() - begun_ns;
	return got == len ? len : 0;
}

uint32_t codec_expand(struct codec_dictionary d, struct compressed c, struct expansion *room)
{
	pthread_mutex_lock(&decoding_lock);
	const uint32_t len = expand_locked(d, c, room);
	pthread_mutex_unlock(&decoding_lock);
	return len;
}

/* ---- compressing ---- */

static void free_encoder(void)
{
	ZSTD_freeCCtx(encoder.context);
	ZSTD_freeCDict(encoder.dictionary);
	encoder.context = NULL;
	encoder.dictionary = NULL;
}

static void prepare_encoder(struct codec_dictionary d)
{
	encoder.is_used = true;
	if (encoder.context != NULL && encoder.id == d.id)
		return;
	free_encoder();
	if (hash_xxh3(d.bytes, d.len) != d.id)
		panic("a compression dictionary is damaged");
	encoder.id = d.id;
	encoder.context = ZSTD_createCCtx();
	encoder.dictionary = ZSTD_createCDict(d.bytes, d.len, ZSTD_CLEVEL_DEFAULT);
	if (encoder.context == NULL || encoder.dictionary == NULL)
		panic("zstd: out of memory");
	ZSTD_CCtx_setParameter(encoder.context, ZSTD_c_contentSizeFlag, 0);
	ZSTD_CCtx_setParameter(encoder.context, ZSTD_c_dictIDFlag, 0);
	ZSTD_CCtx_refCDict(encoder.context, encoder.dictionary);
}

struct compressed codec_compress(struct codec_dictionary d, unsigned slot, const void *plain,
				 uint64_t len)
{
	static uint8_t out[COMPRESSED_BYTES_MAX];
	BH_ASSERT(len > 0 && len <= COMPRESS_BYTES_MAX);
	const uint64_t begun_ns = clock_mono_ns();
	prepare_encoder(d);
	const size_t frame_len = ZSTD_compress2(encoder.context, out + CHECKSUM_AT,
						sizeof(out) - CHECKSUM_AT, plain, len);
	if (ZSTD_isError(frame_len))
		panic("zstd: %s", ZSTD_getErrorName(frame_len));
	/* The last byte is the window, which may be smaller. */
	BH_ASSERT(memcmp(out + CHECKSUM_AT, frame_head, sizeof(frame_head) - 1) == 0);
	const struct compressed c = { out, (uint32_t)(CHECKSUM_AT + frame_len) };
	out[0] = (uint8_t)slot;
	out[LENGTH_AT] = (uint8_t)(len - 1);
	out[LENGTH_AT + 1] = (uint8_t)((len - 1) >> 8);
	const uint32_t sum = checksum(d.id, c);
	memcpy(out + CHECKSUM_AT, &sum, sizeof(sum));
	codec_stats.compress_ns += clock_mono_ns() - begun_ns;
	return c;
}

void codec_tick(uint64_t mono_ms)
{
	static uint64_t swept_ms;
	if (mono_ms - swept_ms < UNUSED_MS)
		return;
	swept_ms = mono_ms;
	if (!encoder.is_used)
		free_encoder();
	encoder.is_used = false;
	pthread_mutex_lock(&decoding_lock);
	for (struct decoder **place = &decoders, *d; (d = *place) != NULL;) {
		if (d->is_used) {
			d->is_used = false;
			place = &d->next;
			continue;
		}
		*place = d->next;
		ZSTD_freeDDict(d->dictionary);
		mem_free(d);
	}
	if (decoders == NULL) {
		ZSTD_freeDCtx(decoding);
		decoding = NULL;
	}
	pthread_mutex_unlock(&decoding_lock);
}
