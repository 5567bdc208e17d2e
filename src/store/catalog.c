#include "bulkhead/store/catalog.h"

#include <sys/param.h>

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

/* The caller frees the result. */
static struct buf library_name_of(enum catalog_kind kind, struct arg name)
{
	struct buf full = { 0 };
	buf_append(&full, tags[kind], TAG_BYTES);
	buf_append(&full, name.ptr, name.len);
	return full;
}

const struct library *catalog_find(const struct shard *sh, enum catalog_kind kind, struct arg name,
				   struct catalog_entry *ret)
{
	struct buf full = library_name_of(kind, name);
	const struct library *lib = libraries_find(sh, full.data, full.len);
	buf_free(&full);
	return lib != NULL && catalog_read(lib, ret) ? lib : NULL;
}

const struct library_version *catalog_find_version(const struct shard *sh, enum catalog_kind kind,
						   struct arg name)
{
	struct buf full = library_name_of(kind, name);
	const struct library_version *v = library_version_find(sh, full.data, full.len);
	buf_free(&full);
	return v;
}

/* ---- flush marks ---- */

enum { MARK_BITS_AT = sizeof(CATALOG_MARK_PREFIX) - 1, MARK_BITS_BYTES = BH_PARTITIONS / 8 };

/* At least 1, since a record cannot have version 0. */
static uint64_t newest_definition(const struct shard *sh)
{
	uint64_t newest = 1;
	for (const struct library_version *v = scripts_of(sh)->versions; v != NULL; v = v->next) {
		if (v->removed_ms == 0 && catalog_kind_of(v->name, v->name_len) != CATALOG_NONE)
			newest = MAX(newest, v->version);
	}
	return newest;
}

void catalog_mark_flush(struct shard *sh, const bool is_flushed[BH_PARTITIONS])
{
	uint8_t name[MARK_BITS_AT + MARK_BITS_BYTES] = CATALOG_MARK_PREFIX;
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		name[MARK_BITS_AT + p / 8] |= (uint8_t)(is_flushed[p] << p % 8);
	const struct library_version *old = library_version_find(sh, name, sizeof(name));
	const uint64_t version = MAX(newest_definition(sh), old != NULL ? old->version : 0);
	library_version_set(sh, name, sizeof(name), version, sh->now_ms);
}

bool catalog_is_mark(const void *name, size_t len)
{
	return len == MARK_BITS_AT + MARK_BITS_BYTES &&
	       memcmp(name, CATALOG_MARK_PREFIX, MARK_BITS_AT) == 0;
}

uint64_t catalog_newest_mark(const struct shard *sh)
{
	uint64_t newest = 0;
	for (const struct library_version *v = scripts_of(sh)->versions; v != NULL; v = v->next) {
		if (catalog_is_mark(v->name, v->name_len))
			newest = MAX(newest, v->version);
	}
	return newest;
}

bool catalog_is_flushed(const struct shard *sh)
{
	const uint64_t least = newest_definition(sh);
	uint8_t flushed[MARK_BITS_BYTES] = { 0 }, common = UINT8_MAX;
	for (const struct library_version *v = scripts_of(sh)->versions; v != NULL; v = v->next) {
		if (v->version < least || !catalog_is_mark(v->name, v->name_len))
			continue;
		for (unsigned i = 0; i < MARK_BITS_BYTES; i++)
			flushed[i] |= v->name[MARK_BITS_AT + i];
	}
	for (unsigned i = 0; i < MARK_BITS_BYTES; i++)
		common &= flushed[i];
	return common == UINT8_MAX;
}
