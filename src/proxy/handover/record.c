#include "handover/handover.h"

#include "pubsub/pubsub.h"

/* By bit in the file. */
static const uint32_t kept_flags[] = {
	CLIENT_AUTHENTICATED, CLIENT_CLOSE_AFTER_REPLY, CLIENT_MONITOR,        CLIENT_REPLY_OFF,
	CLIENT_REPLY_SKIP,    CLIENT_REPLY_SKIP_THIS,   CLIENT_NO_EVICT,       CLIENT_NO_TOUCH,
	CLIENT_CACHING,       CLIENT_IS_TARGET,         CLIENT_READS_REPLICAS, CLIENT_CAPA_REDIRECT,
	CLIENT_IMPORTS,       CLIENT_SAW_REPLICA,
};
enum { KEPT_FLAGS = sizeof(kept_flags) / sizeof(kept_flags[0]) };

uint32_t record_pack_flags(uint32_t client_flags)
{
	uint32_t packed = 0;
	for (unsigned i = 0; i < KEPT_FLAGS; i++)
		packed |= (uint32_t)((client_flags & kept_flags[i]) != 0) << i;
	return packed;
}

uint32_t record_unpack_flags(uint32_t packed)
{
	uint32_t flags = 0;
	for (unsigned i = 0; i < KEPT_FLAGS; i++)
		flags |= packed >> i & 1 ? kept_flags[i] : 0;
	return flags;
}

const char *record_head_error(const struct record_head *head)
{
	uint64_t bytes = 0;
	for (unsigned i = 0; i < FIELDS; i++)
		bytes += head->len[i];
	if (bytes > RECORD_BYTES_MAX)
		return "length";
	if (head->id % BH_PROXIES_MAX != proxy.slot || head->id < BH_PROXIES_MAX ||
	    head->id / BH_PROXIES_MAX > proxy.page->balance.last_client_number ||
	    head->public_id < BH_PROXIES_MAX || head->public_id > INT64_MAX)
		return "client id";
	if (head->flags >> KEPT_FLAGS != 0 || (head->marks & ~(uint32_t)MARKS_ALL) != 0 ||
	    head->tracking >= 2 * TRACKING_BROKEN || head->written.state > WRITTEN_REPORTED)
		return "flags";
	if (head->db >= (uint32_t)proxy.settings.databases)
		return "database";
	if (head->resp != 2 && head->resp != 3)
		return "protocol";
	if (head->last_command > BH_COMMANDS_MAX)
		return "command";
	if (head->watched_shards >> (proxy.shard_count - 1) > 1 || head->watched_keys > INT32_MAX)
		return "watch";
	if (head->created_ms > proxy.mono_ms || head->active_ms > proxy.mono_ms)
		return "time";
	return NULL;
}

static bool is_text(const struct buf *bytes, size_t size, unsigned char lowest,
		    unsigned char highest)
{
	for (size_t i = 0; i < bytes->len && i < size; i++) {
		unsigned char byte = (unsigned char)bytes->data[i];
		if (byte < lowest || byte > highest)
			return false;
	}
	return bytes->len < size;
}

#define SIZE_OF(member) sizeof(((struct client *)NULL)->member)

const char *record_field_error(enum record_field field, const struct buf *bytes)
{
	switch (field) {
	case FIELD_NAME:
		return is_text(bytes, SIZE_OF(name), '!', '~') ? NULL : "name";
	case FIELD_LIB_NAME:
		return is_text(bytes, SIZE_OF(lib_name), '!', '~') ? NULL : "library name";
	case FIELD_LIB_VER:
		return is_text(bytes, SIZE_OF(lib_ver), '!', '~') ? NULL : "library version";
	case FIELD_PEER:
		return is_text(bytes, SIZE_OF(peer), ' ', UINT8_MAX) ? NULL : "address";
	case FIELD_LOCAL:
		return is_text(bytes, SIZE_OF(local), ' ', UINT8_MAX) ? NULL : "local address";
	default:
		return NULL;
	}
}
