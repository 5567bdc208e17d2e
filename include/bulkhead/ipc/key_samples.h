/* Payload of CONTROL_KEY_SAMPLES: the keys of random requests, from which `bulkheadctl hotkeys`
 * learns which keys are used together. A proxy sends one set of each stratum before its report. */
#ifndef BULKHEAD_IPC_KEY_SAMPLES_H
#define BULKHEAD_IPC_KEY_SAMPLES_H

#include <stdint.h>

enum {
	KEY_SAMPLES_MAX = 120,
	KEY_SAMPLE_KEYS = 16,
	KEY_SAMPLE_BYTES = 512,
	KEY_SAMPLE_NAME_MAX = 128, /* longer names are truncated */
};

/* Sampled separately, so that frequent simple requests do not displace the others. */
enum key_stratum {
	STRATUM_MULTI_KEY,  /* sent to the workers with several keys, or to several shards */
	STRATUM_SINGLE_KEY, /* the others, including direct reads of several keys */
	KEY_STRATA,
};

/* The first distinct keys of a request. */
struct key_sample {
	uint8_t kind;           /* enum request_class */
	uint8_t is_cross_shard; /* 0 or 1, like the next */
	uint8_t is_bulk;        /* it treats each key separately, as MGET and DEL do */
	uint8_t count;
	uint8_t len[KEY_SAMPLE_KEYS];
	uint8_t names[KEY_SAMPLE_BYTES];
};

struct key_samples {
	uint64_t id; /* of the hotkeys_order */
	uint64_t stratum;
	uint64_t requests; /* all in the stratum; the array has up to as many samples */
	struct key_sample sample[KEY_SAMPLES_MAX];
};

#endif
