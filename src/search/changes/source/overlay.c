#include "bulkhead/search/changes/overlay.h"

#include "bulkhead/base/hash.h"
#include "source/source-local.h"

enum { RECORD_BYTES = 32 }; /* at most, besides its key, document and value */

void overlay_write_head(struct buf *out, const struct overlay_index *index)
{
	const struct catalog_head *head = &index->definition.head;
	wire_put_u64(out, index->now_ms);
	wire_put_u64(out, head->first_stamp);
	wire_put_bytes(out, (struct slice){ index->definition.stamps,
					    head->stamp_count * sizeof(uint64_t) });
	buf_append(out, index->definition.text.ptr, index->definition.text.len);
}

static uint64_t digest_pair(struct arg a, uint64_t b)
{
	const uint64_t pair[] = { hash_bytes(a.ptr, a.len), b };
	return hash_bytes(pair, sizeof(pair));
}

/* Another attempt may give the fields of a hash other deadlines, and another order. */
static uint64_t digest_items(struct arg document)
{
	uint64_t sum = 0;
	for (struct document_item item; document_next(&document, &item);)
		sum += digest_pair(item.name, hash_bytes(item.value.ptr, item.value.len));
	return sum;
}

static struct arg end_section(struct buf *out, size_t begin)
{
	wire_end_section(out, begin);
	return (struct arg){ (const uint8_t *)out->data + begin, (uint32_t)(out->len - begin) };
}

/* Returns what is left below `limit` after the record that began at `begin`. */
static uint64_t room_below(const struct overlay_log *log, size_t begin, uint64_t limit)
{
	const uint64_t used = log->room->used_bytes + (log->records.len - begin) + RECORD_BYTES;
	return used < limit ? limit - used : 0;
}

static bool begin_record(struct overlay_log *log, struct arg key, bool exists)
{
	if (key.len >= room_below(log, log->records.len, log->room->bytes_max))
		log->quality = OVERLAY_LACKS_KEYS;
	if (log->quality == OVERLAY_LACKS_KEYS)
		return false;
	put_word(&log->records, key);
	wire_put_u8(&log->records, exists);
	return true;
}

static void add_absent(struct overlay_log *log, struct arg key)
{
	const size_t begin = log->records.len;
	if (!begin_record(log, key, false))
		return;
	(void)wire_begin_section(&log->records);
	(void)wire_begin_section(&log->records);
	log->digest += digest_pair(key, 0);
	log->room->used_bytes += log->records.len - begin;
}

/* Returns the value's digest. */
static uint64_t add_value(struct overlay_log *log, size_t begin, const struct entry *e,
			  bool is_json)
{
	const uint64_t room = room_below(log, begin, log->room->bytes_max / 2);
	const size_t at = wire_begin_section(&log->records);
	if (projection_copy(e, room, &log->records) > room)
		log->quality = OVERLAY_LACKS_VALUES;
	const struct arg value = end_section(&log->records, at);
	return is_json ? hash_bytes(value.ptr, value.len) : digest_items(value);
}

static bool is_indexed(const struct overlay_index *index, struct projected_value *value)
{
	int64_t work = 0;
	if (!definition_admits(&index->definition, index->projection, value))
		return false;
	const uint64_t deadline_ms = projection_deadline(value->entry, &work);
	return deadline_ms == 0 || deadline_ms > index->now_ms;
}

void overlay_add(struct overlay_log *log, const struct overlay_index *index, struct arg key,
		 const struct entry *e)
{
	struct projected_value value = { .entry = e, .now_ms = index->now_ms };
	const size_t begin = log->records.len;
	if (!is_indexed(index, &value)) {
		add_absent(log, key);
		return;
	}
	if (!begin_record(log, key, true))
		return;
	const uint64_t room = room_below(log, begin, log->room->bytes_max);
	const size_t at = wire_begin_section(&log->records);
	const uint64_t bytes = projection_write(index->projection, &value, room, &log->records);
	if (bytes <= room) {
		uint64_t digest = digest_items(end_section(&log->records, at));
		digest += add_value(log, begin, e, index->projection->is_json);
		log->digest += digest_pair(key, digest);
		log->room->used_bytes += log->records.len - begin;
		return;
	}
	log->records.len = begin;
	if (bytes > source_document_bytes_max(&changes_source))
		add_absent(log, key); /* no index takes it */
	else
		log->quality = OVERLAY_LACKS_KEYS;
}
