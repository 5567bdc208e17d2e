/* Keys, slots and partitions: the same in every role, given the placement rule. */
#include <string.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/keyspace.h"

/* Redis Cluster has 2^14 slots (cluster specification, "Key distribution model"). */
enum { SLOT_BITS = 14, PARTITION_SHIFT = 6 };
_Static_assert(1 << (SLOT_BITS - PARTITION_SHIFT) == BH_PARTITIONS, "64 slots per partition");

/* Narrows *key and *len to the hash tag. Returns false, and changes nothing, if there is none. */
static inline bool find_tag(const uint8_t **key, size_t *len)
{
	const uint8_t *open = *len > 0 ? memchr(*key, '{', *len) : NULL;
	if (open == NULL)
		return false;
	const uint8_t *tag = open + 1;
	size_t rest = *len - (size_t)(tag - *key);
	const uint8_t *close = rest > 0 ? memchr(tag, '}', rest) : NULL;
	if (close == NULL || close == tag)
		return false;
	*key = tag;
	*len = (size_t)(close - tag);
	return true;
}

uint16_t key_slot(const void *ptr, size_t len)
{
	const uint8_t *key = ptr;
	(void)find_tag(&key, &len);
	return crc16_xmodem(key, len) & ((1u << SLOT_BITS) - 1);
}

unsigned key_partition(const void *ptr, size_t len)
{
	struct colocate_tag tag = { ptr, len };
	if (!find_tag(&tag.ptr, &tag.len))
		tag = colocate_tag_of(&colocate_current, ptr, len);
	return (crc16_xmodem(tag.ptr, tag.len) >> PARTITION_SHIFT) % BH_PARTITIONS;
}

bool key_has_tag(const void *ptr, size_t len)
{
	const uint8_t *key = ptr;
	return find_tag(&key, &len);
}

void key_init(struct key *k, const void *ptr, size_t len)
{
	BH_ASSERT(len <= UINT32_MAX);
	k->ptr = ptr;
	k->len = (uint32_t)len;
	k->partition = (uint8_t)key_partition(ptr, len);
	k->hash = hash_bytes(ptr, len);
}

unsigned partition_first(unsigned shard, unsigned shards)
{
	return shard * BH_PARTITIONS / shards;
}

unsigned partition_shard(unsigned partition, unsigned shards)
{
	/* The largest s with s * BH_PARTITIONS / shards <= partition. */
	return ((partition + 1) * shards - 1) / BH_PARTITIONS;
}
