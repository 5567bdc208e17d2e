/* Fixed numbers of the cluster's shape. Changing one changes shared-memory layouts: bump BH_ABI. */
#ifndef BULKHEAD_IPC_LIMITS_H
#define BULKHEAD_IPC_LIMITS_H

/* One number for every layout in include/bulkhead/ipc and include/bulkhead/store. A role whose
 * number differs from the supervisor's is held, not restarted: `bulkheadctl version --abi` prints
 * it. */
#define BH_ABI 23u

enum {
	BH_SHARDS_MAX = 64, /* a set of shards fits one 64-bit mask */
	BH_PROXIES_MAX = 16,
	BH_PARTITIONS = 256, /* partition = hash slot >> 6; 64 Redis slots each */
	BH_DBS = 4096,
	BH_MEMBER_DBS = 16,     /* those that are replicated, and that every shard has tables for */
	BH_COMMANDS_MAX = 1024, /* rows of per-command counters */
	/* request segments of one proxy slot alive at once: one running, others draining */
	BH_RING_GENERATIONS = 4,
	/* links of one shard: a link's number is slot * BH_RING_GENERATIONS + ring index */
	BH_LINKS_MAX = BH_PROXIES_MAX * BH_RING_GENERATIONS,
};

/* Address map, the same in every process (PROTOCOLS 6). Everything lies in the window that
 * AddressSanitizer leaves free. */
#define BH_ARENA_BASE 0x110000000000ull
#define BH_ARENA_STRIDE 0x8000000000ull /* 512 GiB of address space per shard */
#define BH_SHARDPAGE_BASE 0x400000000000ull
#define BH_SHARDPAGE_STRIDE 0x200000000ull /* 8 GiB */
#define BH_MAP_BEGIN BH_ARENA_BASE
#define BH_MAP_END (BH_SHARDPAGE_BASE + BH_SHARDPAGE_STRIDE * BH_SHARDS_MAX)

#endif
