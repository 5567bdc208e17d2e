#include "bulkhead/search/changes/overlay.h"

#include <sys/param.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/store/memory.h"
#include "source/source-local.h"

enum {
	/* Of a log: in the plans, the reply, the arena, twice in the proxy, and in the search
	 * process. The socket's buffer is filled after the first ones have been freed. */
	COPIES = 6,
	EXEMPT_BYTES = 1 << 20, /* so long a log or document fits even on a full node */
	RESERVE_STEP_SHARE = 16,
	/* For the values of a sparing log. Within these, no attempt is spent on needs. */
	FIRST_CREDIT_BYTES = 256 << 10,
	RECORD_CREDIT_BYTES = 1 << 10,
	WANTED_NAMES_MAX = 2048,
};

static bool has_room(struct overlay_room *room, uint64_t more_bytes)
{
	const uint64_t bytes = room->used_bytes + more_bytes;
	if (bytes <= MAX(room->reserved_bytes, (uint64_t)COPIES * EXEMPT_BYTES))
		return true;
	if (!memory_allows_heap(room->sh, bytes + bytes / RESERVE_STEP_SHARE))
		return false;
	room->reserved_bytes = bytes + bytes / RESERVE_STEP_SHARE;
	return true;
}

bool overlay_renew_room(struct overlay_room *room)
{
	room->reserved_bytes = 0;
	return has_room(room, 0);
}

static bool take_room(struct overlay_room *room, uint64_t bytes)
{
	const bool fits = has_room(room, bytes);
	room->used_bytes += fits ? bytes : 0;
	return fits;
}

bool overlay_write_head(struct buf *out, const struct overlay_index *index,
			struct overlay_room *room)
{
	const size_t begin = out->len;
	const struct catalog_head *head = &index->definition.head;
	wire_put_u64(out, index->now_ms);
	wire_put_u64(out, head->first_stamp);
	wire_put_bytes(out, (struct slice){ index->definition.stamps,
					    head->stamp_count * sizeof(uint64_t) });
	buf_append(out, index->definition.text.ptr, index->definition.text.len);
	return take_room(room, COPIES * (out->len - begin));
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

/* ---- records ---- */

/* Writes the selection, or with NULL the whole value, to the room's buffer, unless it is too long
 * for `bytes_max` or the memory. Returns its length either way. */
static uint64_t write_plain(struct overlay_room *room, const struct projection *p,
			    const struct projected_value *value, uint64_t bytes_max, bool *ret_fits)
{
	uint64_t bytes = MIN(MAX(room->plain.cap, EXEMPT_BYTES), bytes_max), tried;
	buf_clear(&room->plain);
	do {
		tried = bytes;
		bytes = p != NULL ? projection_write(p, value, tried, &room->plain)
				  : projection_copy(value->entry, tried, &room->plain);
		*ret_fits = bytes <= tried;
	} while (!*ret_fits && bytes <= bytes_max && memory_allows_heap(room->sh, 2 * bytes));
	return bytes;
}

/* Appends the byte and the room's buffer. Returns false, and drops all from `begin` on, if the
 * copies of that and `more_bytes` do not fit. */
static bool add_part(struct overlay_log *log, size_t begin, unsigned byte, uint64_t more_bytes)
{
	wire_put_u8(&log->records, byte);
	packed_write(&log->records, &log->chunks, word_of_buf(&log->room->plain));
	if (take_room(log->room, COPIES * (log->records.len - begin) + more_bytes))
		return true;
	log->records.len = begin;
	return false;
}

/* Begins a record with the room's buffer as its document. */
static bool add_document(struct overlay_log *log, struct arg key, enum overlay_kind kind)
{
	const size_t begin = log->records.len;
	uint64_t growth = 0;
	if (log->expansion > 0 && kind == OVERLAY_PRESENT) {
		uint64_t *longest = hash_map_at(&log->document_lens, hash_bytes(key.ptr, key.len));
		growth = MAX(key.len + log->room->plain.len, *longest) - *longest;
		*longest += growth;
	}
	put_word(&log->records, key);
	if (!add_part(log, begin, kind, log->expansion * growth))
		log->quality = OVERLAY_LACKS_KEYS;
	return log->quality != OVERLAY_LACKS_KEYS;
}

static void add_no_value(struct overlay_log *log)
{
	wire_put_u8(&log->records, OVERLAY_NO_VALUE);
	packed_write(&log->records, &log->chunks, (struct arg){ 0 });
}

static void add_absent(struct overlay_log *log, struct arg key)
{
	buf_clear(&log->room->plain);
	if (!add_document(log, key, OVERLAY_ABSENT))
		return;
	add_no_value(log);
	log->digest += digest_pair(key, 0);
}

/* Returns the length of the longest value that the log takes now. A sparing one leaves half of the
 * memory to the documents. */
static uint64_t value_bytes_max(struct overlay_log *log)
{
	if (!log->is_sparing)
		return UINT32_MAX;
	if (!has_room(log->room, log->room->used_bytes))
		return 0;
	return (uint64_t)MIN(MAX(FIRST_CREDIT_BYTES + log->credit_bytes, 0), UINT32_MAX);
}

/* Returns the value's digest. A value that does not fit uses up the credit too, because finding
 * that out may have taken as long. */
static uint64_t add_value(struct overlay_log *log, const struct overlay_index *index,
			  const struct entry *e)
{
	const struct projected_value value = { .entry = e, .now_ms = index->now_ms };
	const bool is_json = index->projection->is_json;
	bool fits;
	log->credit_bytes += RECORD_CREDIT_BYTES;
	if (log->wants == OVERLAY_WANTS_SELECTION && log->projection == NULL)
		log->projection = projection_create(&log->selection, is_json);
	const uint64_t bytes_max = value_bytes_max(log);
	const uint64_t bytes = write_plain(log->room, log->projection, &value, bytes_max, &fits);
	log->credit_bytes -= (int64_t)MIN(bytes, bytes_max);
	if (!fits || !add_part(log, log->records.len,
			       log->projection ? OVERLAY_SELECTED : OVERLAY_WHOLE_VALUE, 0)) {
		add_no_value(log);
		log->quality = OVERLAY_LACKS_VALUES;
		return 0;
	}
	const struct arg plain = word_of_buf(&log->room->plain);
	return is_json ? hash_bytes(plain.ptr, plain.len) : digest_items(plain);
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
	const uint64_t bytes_max = source_document_bytes_max(&changes_source);
	bool fits = true;
	if (log->quality == OVERLAY_LACKS_KEYS)
		return;
	buf_clear(&log->room->plain);
	if (!definition_admits(&index->definition, index->projection, &value) ||
	    !projection_is_alive(&value)) {
		add_absent(log, key);
		return;
	}
	/* No index takes a longer document, and no search may miss it. */
	if (!is_spared &&
	    write_plain(log->room, index->projection, &value, bytes_max, &fits) > bytes_max)
		fits = false;
	if (fits && add_document(log, key, is_spared ? OVERLAY_SPARED : OVERLAY_PRESENT)) {
		const uint64_t digest = digest_items(word_of_buf(&log->room->plain)) + is_spared;
		log->digest += digest_pair(key, digest + add_value(log, index, e));
	} else {
		log->quality = OVERLAY_LACKS_KEYS;
	}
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

void overlay_log_fini(struct overlay_log *log)
{
	overlay_forget_wants(log);
	buf_free(&log->records);
	hash_map_clear(&log->chunks);
	hash_map_clear(&log->document_lens);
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
