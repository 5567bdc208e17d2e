/* bulkhead-trainer: makes a compression dictionary from a sample of one shard's values, and tells
 * how it compares with the shard's present one (ipc/trainer.h, ADR 262). It has one socket, and no
 * shared memory.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sysexits.h>
#include <time.h>
#include <zdict.h>
#include <zstd.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/glob.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/trainer.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/sandbox/sandbox.h"

enum {
	HELD_OUT_SHARE = 8, /* one record in so many is kept for the comparison */
	SAMPLE_SHARE = 8,   /* a dictionary has at most 1/n of the bytes that it is trained from */
};

/* In the form that ZDICT_trainFromBuffer() takes. */
struct values {
	struct buf bytes, sizes;
};

static void read_exactly(void *to, size_t len)
{
	if (fread(to, 1, len, stdin) != len)
		exit(EX_OK); /* the worker has ended, or no longer wants a dictionary */
}

static char *read_part(size_t len, size_t len_max)
{
	if (len > len_max)
		fatal(EX_PROTOCOL, "a part of the request is too long");
	char *part = mem_alloc(len + 1);
	read_exactly(part, len);
	part[len] = '\0';
	return part;
}

static bool is_permitted(const char *patterns, struct trainer_record record, const char *key)
{
	for (const char *end; (end = strchr(patterns, ' ')) != NULL; patterns = end + 1) {
		if (*patterns == record.kind &&
		    glob_match(patterns + 1, (size_t)(end - patterns - 1), key, record.key_len,
			       false))
			return true;
	}
	return false;
}

static void add_value(struct values *v, const char *bytes, size_t len)
{
	buf_append(&v->bytes, bytes, len);
	buf_append(&v->sizes, &len, sizeof(len));
}

static void read_records(size_t left, const char *patterns, struct values *taught,
			 struct values *held_out)
{
	static char bytes[TRAINER_KEY_MAX + TRAINER_VALUE_MAX];
	for (size_t n = 0; left > 0; n++) {
		struct trainer_record record;
		read_exactly(&record, sizeof(record));
		const size_t len = (size_t)record.key_len + record.value_len;
		if (len > sizeof(bytes) || sizeof(record) + len > left)
			fatal(EX_PROTOCOL, "a record of the request is too long");
		read_exactly(bytes, len);
		left -= sizeof(record) + len;
		if (n % HELD_OUT_SHARE == 0)
			add_value(held_out, bytes + record.key_len, record.value_len);
		else if (is_permitted(patterns, record, bytes))
			add_value(taught, bytes + record.key_len, record.value_len);
	}
}

/* Returns the length of the dictionary. zstd refuses to make one of too few values. */
static size_t train(const struct values *v, char dictionary[TRAINER_DICTIONARY_MAX])
{
	const size_t len =
		ZDICT_trainFromBuffer(dictionary,
				      MIN(v->bytes.len / SAMPLE_SHARE, TRAINER_DICTIONARY_MAX),
				      v->bytes.data, (const size_t *)(const void *)v->sizes.data,
				      (unsigned)(v->sizes.len / sizeof(size_t)));
	return ZDICT_isError(len) ? 0 : len;
}

static uint64_t compressed_bytes(const struct values *v, const char *dictionary, size_t len)
{
	static char out[ZSTD_COMPRESSBOUND(TRAINER_VALUE_MAX)];
	ZSTD_CCtx *context = ZSTD_createCCtx();
	if (context == NULL)
		panic("zstd: out of memory");
	ZSTD_CCtx_setParameter(context, ZSTD_c_dictIDFlag, 0);
	ZSTD_CCtx_loadDictionary(context, dictionary, len);
	const size_t *sizes = (const void *)v->sizes.data;
	uint64_t sum = 0;
	for (size_t at = 0; at < v->bytes.len; at += *sizes++) {
		const size_t got =
			ZSTD_compress2(context, out, sizeof(out), v->bytes.data + at, *sizes);
		sum += ZSTD_isError(got) ? *sizes : got;
	}
	ZSTD_freeCCtx(context);
	return sum;
}

int main(int argc, char **argv)
{
	static char dictionary[TRAINER_DICTIONARY_MAX];
	static struct values taught, held_out;
	struct trainer_greeting greeting;
	struct trainer_request request;

	log_open("trainer", -1);
	signal(SIGPIPE, SIG_IGN);
	if (argc > 1 && strcmp(argv[1], TRAINER_SANDBOX_OPTION) == 0)
		sandbox_enter_trainer();
	read_exactly(&greeting, sizeof(greeting));
	if (greeting.abi != BH_ABI)
		fatal(EX_PROTOCOL, "bulkhead-trainer" VERSION_MISMATCH);
	char *patterns = read_part(greeting.patterns_len, TRAINER_PATTERNS_MAX);
	read_exactly(&request, sizeof(request));
	char *current = read_part(request.dictionary_len, TRAINER_DICTIONARY_MAX);
	if (request.records_len > TRAINER_RECORDS_MAX)
		fatal(EX_PROTOCOL, "the request has too many records");
	read_records(request.records_len, patterns, &taught, &held_out);

	struct trainer_result result = { .audience = greeting.audience };
	result.dictionary_len = train(&taught, dictionary);
	result.current_bytes = compressed_bytes(&held_out, current, request.dictionary_len);
	result.new_bytes = compressed_bytes(&held_out, dictionary, result.dictionary_len);
	result.cpu_us = (uint64_t)clock() * 1000000 / CLOCKS_PER_SEC;
	mem_free(current);
	mem_free(patterns);
	/* If this fails, the worker has ended. */
	(void)fwrite(&result, sizeof(result), 1, stdout);
	(void)fwrite(dictionary, 1, result.dictionary_len, stdout);
	return EX_OK;
}
