/* Private copies of small values, for code that trusts its entries. Proxy.
 *
 * A copy may be torn, and an arena may be corrupt. So the copy of a collection passes the check
 * that its type also applies to images from files and peers. */
#include "bulkhead/store/pack.h"
#include "keyspace/entry-local.h"
#include "keyspace/reader-local.h"
#include "keyspace/value-local.h"

/* Returns NULL if there is no room. */
static void *take(struct read_copies *c, uint64_t bytes)
{
	if (bytes > READ_COPIES_BYTES - c->used)
		return NULL;
	void *block = c->room + c->used;
	c->used += (bytes + READER_BLOCK_ALIGN - 1) / READER_BLOCK_ALIGN * READER_BLOCK_ALIGN;
	return block;
}

static void *copy_string(const struct read_entry *e, struct read_copies *c)
{
	struct read_text text;
	if (!arena_read_text(e, &text))
		return NULL;
	struct string_block *block = take(c, sizeof(*block) + text.len);
	if (block == NULL)
		return NULL;
	block->len = block->cap = (uint32_t)text.len;
	reader_copy(block->bytes, text.bytes, text.len);
	return block;
}

static bool claim(struct value_check *check, const void *block, uint64_t bytes)
{
	(void)block;
	return bytes <= check->copy_bytes;
}

uint64_t reader_pack_bytes(const struct read_entry *e)
{
	const struct pack *pk = e->block;
	return reader_may_load(e->view, pk, sizeof(*pk)) ? LOAD(pk->end) : 0;
}

static void *copy_collection(const struct read_entry *e, uint8_t type_enc, struct read_copies *c)
{
	const struct value_ops *ops = value_ops_of(type_enc);
	const char *why;
	if (ops == NULL || ops->read_bytes == NULL)
		return NULL;
	struct value_check check = { .claim = claim, .copy_bytes = ops->read_bytes(e) };
	void *block = take(c, check.copy_bytes);
	if (block == NULL || !reader_may_load(e->view, e->block, check.copy_bytes))
		return NULL;
	reader_copy(block, e->block, check.copy_bytes);
	return ops->check(&check, block, &why) ? block : NULL;
}

struct entry *arena_read_copy(const struct read_entry *e, struct read_copies *c)
{
	const bool is_string = e->type == TYPE_STRING;
	const uint8_t flags = ENTRY_POINTER | (e->expire_ms != 0 ? ENTRY_TTL : 0);
	const uint8_t type_enc = (uint8_t)(e->type << 4 | (is_string ? ENCODING_RAW : e->encoding));
	struct entry *copy = take(c, entry_bytes_for(flags, 0, 0));
	void *value = is_string ? copy_string(e, c) : copy_collection(e, type_enc, c);
	if (copy == NULL || value == NULL)
		return NULL;
	*copy = (struct entry){ .type_enc = type_enc, .flags = flags };
	memcpy(copy->rest, &e->expire_ms, sizeof(e->expire_ms));
	memcpy(copy->rest + entry_pointer_offset(flags), &value, sizeof(value));
	return copy;
}
