#include "bulkhead/store/catalog.h"

enum { TAG_BYTES = 6 };

static const char *const tags[] = { [CATALOG_INDEX] = "index:", [CATALOG_ALIAS] = "alias:" };

enum catalog_kind catalog_kind_of(const void *name, size_t len)
{
	for (enum catalog_kind kind = CATALOG_INDEX; kind <= CATALOG_ALIAS; kind++) {
		if (len >= TAG_BYTES && memcmp(name, tags[kind], TAG_BYTES) == 0)
			return kind;
	}
	return CATALOG_NONE;
}

static struct arg without_first(struct arg bytes, uint64_t count)
{
	return (struct arg){ bytes.ptr + count, bytes.len - (uint32_t)count };
}

bool catalog_decode(struct arg name, struct arg code, struct catalog_entry *ret)
{
	struct catalog_entry e = { .kind = catalog_kind_of(name.ptr, name.len), .text = code };
	if (e.kind == CATALOG_NONE)
		return false;
	e.name = without_first(name, TAG_BYTES);
	if (e.kind == CATALOG_INDEX) {
		if (code.len < sizeof(e.head))
			return false;
		memcpy(&e.head, code.ptr, sizeof(e.head));
		code = without_first(code, sizeof(e.head));
		if (e.head.stamp_count > code.len / sizeof(uint64_t))
			return false;
		e.stamps = code.ptr;
		e.text = without_first(code, e.head.stamp_count * sizeof(uint64_t));
	}
	*ret = e;
	return true;
}

bool catalog_read(const struct library *lib, struct catalog_entry *ret)
{
	return catalog_decode((struct arg){ lib->data, lib->name_len },
			      (struct arg){ lib->data + lib->name_len, lib->code_len }, ret);
}

uint32_t catalog_encode(const struct catalog_entry *entry, struct buf *out)
{
	buf_append(out, tags[entry->kind], TAG_BYTES);
	buf_append(out, entry->name.ptr, entry->name.len);
	if (entry->kind == CATALOG_INDEX) {
		buf_append(out, &entry->head, sizeof(entry->head));
		buf_append(out, entry->stamps, entry->head.stamp_count * sizeof(uint64_t));
	}
	buf_append(out, entry->text.ptr, entry->text.len);
	return TAG_BYTES + entry->name.len;
}

/* The first stamp, and then those of the added fields. They ascend. */
static uint64_t stamp_at(const struct catalog_entry *e, uint64_t i)
{
	uint64_t stamp = e->head.first_stamp;
	if (i > 0)
		memcpy(&stamp, e->stamps + (i - 1) * sizeof(stamp), sizeof(stamp));
	return stamp;
}

uint64_t catalog_skip_stamp(const struct catalog_entry *entry)
{
	return stamp_at(entry, entry->head.stamp_count);
}

bool catalog_skips_between(const struct shard *sh, uint64_t low, uint64_t high)
{
	struct catalog_entry e;
	for (const struct library *lib = scripts_of(sh)->libraries; lib != NULL; lib = lib->next) {
		if (!catalog_read(lib, &e))
			continue;
		for (uint64_t i = 0; i <= e.head.stamp_count; i++) {
			if (low < stamp_at(&e, i) && stamp_at(&e, i) <= high)
				return true;
		}
	}
	return false;
}

const struct library *catalog_find(const struct shard *sh, enum catalog_kind kind, struct arg name,
				   struct catalog_entry *ret)
{
	for (const struct library *lib = scripts_of(sh)->libraries; lib != NULL; lib = lib->next) {
		if (lib->name_len == (uint64_t)TAG_BYTES + name.len &&
		    memcmp(lib->data + TAG_BYTES, name.ptr, name.len) == 0 &&
		    catalog_kind_of(lib->data, lib->name_len) == kind)
			return catalog_read(lib, ret) ? lib : NULL;
	}
	return NULL;
}
