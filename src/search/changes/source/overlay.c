#include "bulkhead/search/changes/overlay.h"

#include <sys/param.h>

#include "bulkhead/base/hash.h"
#include "source/source-local.h"

enum {
	RECORD_BYTES = 32, /* at most, besides its key, document and value */
	/* For the values of a sparing log. Within these, no attempt is spent on needs. */
	FIRST_CREDIT_BYTES = 256 << 10,
	RECORD_CREDIT_BYTES = 1 << 10,
	WANTED_NAMES_MAX = 2048,
};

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

/* ---- records ---- */

static bool begin_record(struct overlay_log *log, struct arg key, enum overlay_kind kind)
{
	if (key.len >= room_below(log, log->records.len, log->room->bytes_max))
		log->quality = OVERLAY_LACKS_KEYS;
	if (log->quality == OVERLAY_LACKS_KEYS)
		return false;
	put_word(&log->records, key);
	wire_put_u8(&log->records, kind);
	return true;
}

static void end_record(struct overlay_log *log, size_t begin, struct arg key, uint64_t digest)
{
	log->digest += digest_pair(key, digest);
	log->room->used_bytes += log->records.len - begin;
}

static void add_absent(struct overlay_log *log, struct arg key)
{
	const size_t begin = log->records.len;
	if (!begin_record(log, key, OVERLAY_ABSENT))
		return;
	(void)wire_begin_section(&log->records);
	wire_put_u8(&log->records, OVERLAY_NO_VALUE);
	(void)wire_begin_section(&log->records);
	end_record(log, begin, key, 0);
}

/* Returns the length, as projection_write() does. A value that does not fit uses up the credit too,
 * because finding that out may have taken as long. */
static uint64_t write_value(struct overlay_log *log, const struct projected_value *value,
			    uint64_t bytes_max)
{
	const uint64_t bytes =
		log->projection != NULL
			? projection_write(log->projection, value, bytes_max, &log->records)
			: projection_copy(value->entry, bytes_max, &log->records);
	log->credit_bytes -= (int64_t)MIN(bytes, bytes_max);
	return bytes;
}

/* Returns the value's digest. */
static uint64_t add_value(struct overlay_log *log, size_t begin, const struct overlay_index *index,
			  const struct entry *e)
{
	const struct projected_value value = { .entry = e, .now_ms = index->now_ms };
	const bool is_json = index->projection->is_json;
	uint64_t room = room_below(log, begin, log->room->bytes_max / 2);
	log->credit_bytes += RECORD_CREDIT_BYTES;
	if (log->is_sparing)
		room = MIN(room, (uint64_t)MAX(FIRST_CREDIT_BYTES + log->credit_bytes, 0));
	if (log->wants == OVERLAY_WANTS_SELECTION && log->projection == NULL)
		log->projection = projection_create(&log->selection, is_json);
	const size_t has_at = log->records.len;
	wire_put_u8(&log->records, log->projection ? OVERLAY_SELECTED : OVERLAY_WHOLE_VALUE);
	const size_t at = wire_begin_section(&log->records);
	if (write_value(log, &value, room) > room) {
		log->records.data[has_at] = OVERLAY_NO_VALUE;
		log->quality = OVERLAY_LACKS_VALUES;
	}
	const struct arg bytes = end_section(&log->records, at);
	return is_json ? hash_bytes(bytes.ptr, bytes.len) : digest_items(bytes);
}

bool overlay_ignores_stamps(const struct overlay_index *index)
{
	return catalog_skip_stamp(&index->definition) == 0;
}

bool overlay_is_spared(const struct overlay_index *index, const struct entry *e,
		       const struct arg *words, uint32_t count)
{
	const struct projected_value value = { .entry = e, .now_ms = index->now_ms };
	return overlay_ignores_stamps(index) && projection_fits(index->projection, e) &&
	       projection_is_spared(index->projection, &value, words, count);
}

void overlay_add(struct overlay_log *log, const struct overlay_index *index, struct arg key,
		 const struct entry *e, bool is_spared)
{
	struct projected_value value = { .entry = e, .now_ms = index->now_ms };
	const size_t begin = log->records.len;
	if (!definition_admits(&index->definition, index->projection, &value) ||
	    !projection_is_alive(&value)) {
		add_absent(log, key);
		return;
	}
	if (!begin_record(log, key, is_spared ? OVERLAY_SPARED : OVERLAY_PRESENT))
		return;
	const uint64_t room = room_below(log, begin, log->room->bytes_max);
	const size_t at = wire_begin_section(&log->records);
	const uint64_t bytes =
		is_spared ? 0 : projection_write(index->projection, &value, room, &log->records);
	if (bytes <= room) {
		const uint64_t digest = digest_items(end_section(&log->records, at)) + is_spared;
		end_record(log, begin, key, digest + add_value(log, begin, index, e));
		return;
	}
	log->records.len = begin;
	if (bytes > source_document_bytes_max(&changes_source))
		add_absent(log, key); /* no index takes it */
	else
		log->quality = OVERLAY_LACKS_KEYS;
}

/* ---- needs ---- */

/* Leaves the keys in `needs`. */
static bool read_needs(struct wire *needs, const struct overlay_index *index, struct buf *names,
		       struct document_selection *ret)
{
	const struct arg text = index->definition.text;
	return wire_u64(needs) == hash_bytes(text.ptr, text.len) &&
	       source_read_selection(needs, names, ret) && !needs->is_bad;
}

static void forget_projection(struct overlay_log *log)
{
	projection_destroy(log->projection);
	log->projection = NULL;
}

void overlay_want(struct overlay_log *log, const struct overlay_index *index, struct arg needs)
{
	struct wire in = wire_of((struct slice){ needs.ptr, needs.len });
	struct document_selection more;
	struct buf names = { 0 };
	const uint32_t count = log->selection.count;
	bool is_part = log->wants != OVERLAY_WANTS_ALL && read_needs(&in, index, &names, &more) &&
		       !more.has_all_fields;
	for (uint32_t i = 0; is_part && i < more.count; i++)
		is_part = document_selection_add(&log->selection, more.names[i]) < WANTED_NAMES_MAX;
	buf_free(&names);
	log->wants = is_part ? OVERLAY_WANTS_SELECTION : OVERLAY_WANTS_ALL;
	if (!is_part || log->selection.count != count)
		forget_projection(log);
}

void overlay_forget_wants(struct overlay_log *log)
{
	forget_projection(log);
	document_selection_fini(&log->selection);
	log->selection = (struct document_selection){ 0 };
	log->wants = OVERLAY_WANTS_UNKNOWN;
}

void overlay_add_needed(struct overlay_log *log, const struct overlay_index *index,
			struct arg needs, overlay_find_fn find, const void *arg)
{
	struct wire in = wire_of((struct slice){ needs.ptr, needs.len });
	struct document_selection selection;
	struct buf names = { 0 };
	if (read_needs(&in, index, &names, &selection) && in.left > 0)
		log->projection = projection_create(&selection, index->projection->is_json);
	while (log->projection != NULL && in.left > 0) {
		const struct arg key = read_word(&in);
		overlay_add(log, index, key, find(arg, key), true);
	}
	forget_projection(log);
	buf_free(&names);
}
