/* Payloads of CONTROL_HOTKEYS and CONTROL_HOTKEYS_REPORT. */
#ifndef BULKHEAD_IPC_HOTKEYS_H
#define BULKHEAD_IPC_HOTKEYS_H

#include <stdint.h>

enum {
	HOTKEYS_NAME_MAX = 192,   /* bytes of a key that are reported */
	HOTKEYS_REPORT_MAX = 256, /* keys per proxy */
};

/* Count key accesses for this long, then report. Replaces an earlier order. */
struct hotkeys_order {
	uint64_t id, duration_ms;
};

struct hotkey {
	uint64_t hash; /* of the database and the whole key; equal in all proxies */
	uint64_t reads, writes;
	uint32_t len; /* of the whole key */
	uint16_t db, shard;
	uint8_t name[HOTKEYS_NAME_MAX];
};

struct hotkeys_report {
	uint64_t id;
	uint64_t accesses;   /* of all keys */
	uint64_t missed_max; /* no key had more accesses than reported plus this */
	uint64_t count;
	struct hotkey key[HOTKEYS_REPORT_MAX];
};

/* For qsort(): the most accessed key first. */
static inline int hotkey_compare(const void *left, const void *right)
{
	const struct hotkey *a = left, *b = right;
	uint64_t of_a = a->reads + a->writes, of_b = b->reads + b->writes;

	return (of_a < of_b) - (of_a > of_b);
}

#endif
