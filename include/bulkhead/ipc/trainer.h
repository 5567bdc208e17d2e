/* What bulkhead-trainer reads and writes on its one socket (ADR 262). The supervisor writes the
 * first part, and then passes its end to the worker that has asked with CONTROL_TRAIN.
 *
 *   supervisor  struct trainer_greeting | patterns
 *   worker      struct trainer_request | the current dictionary | records
 *   trainer     struct trainer_result | the new dictionary
 *
 *   pattern     enum trainer_kind as a letter | a pattern of keys | a blank
 *   record      struct trainer_record | key | the beginning of a value
 */
#ifndef BULKHEAD_IPC_TRAINER_H
#define BULKHEAD_IPC_TRAINER_H

#include <stdint.h>

enum {
	TRAINER_DICTIONARY_MAX = 64 << 10, /* 110 KiB saved only 2 % more */
	TRAINER_RECORDS_MAX = 2 << 20,     /* bytes */
	TRAINER_PATTERNS_MAX = 32 << 10,
	/* The rest of a long value finds its matches in the value itself. */
	TRAINER_VALUE_MAX = 4 << 10,
	TRAINER_KEY_MAX = 1 << 10, /* values of longer keys are not sampled */
};

#define TRAINER_SANDBOX_OPTION "--sandbox"

/* Only the values that match a pattern of their kind may enter the dictionary. */
struct trainer_greeting {
	uint64_t audience; /* identifies the patterns */
	uint32_t abi, patterns_len;
};

struct trainer_request {
	uint32_t dictionary_len, records_len;
};

enum trainer_kind { TRAINER_STRING = 's', TRAINER_FIELD = 'f' };

struct trainer_record {
	uint16_t kind, key_len, value_len;
};

struct trainer_result {
	uint64_t audience;
	/* What the two dictionaries make of the records that were left out of the training. */
	uint64_t current_bytes, new_bytes;
	uint64_t cpu_us;
	uint64_t dictionary_len; /* 0 if there were too few values */
};

#endif
