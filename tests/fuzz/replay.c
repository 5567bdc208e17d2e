/*
 * main() of a fuzz target in builds without libFuzzer.
 *
 *	fuzz_NAME FILE...
 *
 * Gives the target each file, then randomly damaged copies of it. The damage depends only on the
 * arguments, so the same command repeats a failure.
 */
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { COPIES_IN_ALL = 2000, CHANGES_MAX = 3, FILE_BYTES_MAX = 1 << 20 };

static struct rng rng;

/* Returns the new size. */
static size_t damage(uint8_t *data, size_t size)
{
	static const uint8_t edges[] = { 0, 1, 0x7f, 0x80, 0xfe, 0xff, '-', '9' };
	size_t at = rng_below(&rng, size);

	switch (rng_below(&rng, 6)) {
	case 0:
		return at + 1;
	case 1:
		memmove(data + at, data + at + 1, size - at - 1);
		return size - 1;
	case 2:
		data[at] = edges[rng_below(&rng, sizeof(edges))];
		return size;
	case 3:
		data[at] = data[rng_below(&rng, size)];
		return size;
	default:
		data[at] ^= (uint8_t)(1u << rng_below(&rng, 8));
		return size;
	}
}

static void run_copy(const uint8_t *original, size_t size, uint64_t changes)
{
	static uint8_t damaged[FILE_BYTES_MAX];

	memcpy(damaged, original, size);
	for (; changes > 0 && size > 1; changes--)
		size = damage(damaged, size);
	/* A block of exactly this size, so that ASan sees a read beyond the input. */
	uint8_t *input = malloc(size > 0 ? size : 1);
	BH_ASSERT(input != NULL);
	memcpy(input, damaged, size);
	(void)LLVMFuzzerTestOneInput(input, size);
	free(input);
}

int main(int argc, char **argv)
{
	static uint8_t original[FILE_BYTES_MAX];

	if (argc < 2) {
		fprintf(stderr, "usage: %s FILE...\n", argv[0]);
		return 2;
	}
	for (int i = 1; i < argc; i++) {
		FILE *file = fopen(argv[i], "rb");
		if (file == NULL) {
			perror(argv[i]);
			return 2;
		}
		size_t size = fread(original, 1, sizeof(original), file);
		bool is_complete = feof(file);
		(void)fclose(file);
		if (!is_complete) {
			fprintf(stderr, "%s: unreadable, or 1 MiB or more\n", argv[i]);
			return 2;
		}
		fprintf(stderr, "%s\n", argv[i]);
		rng_seed(&rng, (uint64_t)i);
		run_copy(original, size, 0);
		for (int left = COPIES_IN_ALL / (argc - 1); left > 0; left--)
			run_copy(original, size, 1 + rng_below(&rng, CHANGES_MAX));
	}
	return 0;
}
