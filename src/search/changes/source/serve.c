/* Answers the search process, and tells it when there is something to fetch. */
#include "bulkhead/search/changes/reader.h"
#include "source/source-local.h"

enum {
	NEWS_BYTES = 1024,     /* of new names; fewer wait for the timer or a search */
	LOAD_WORK = 256 << 10, /* in bytes */
	LOAD_NAMES_MAX = 65536,
	CONTENT_BYTES_MAX = 1 << 30,
};

static enum changes_result load_key(const struct source *s, const struct changes_wanted *wanted,
				    struct arg name, int64_t *work, struct buf *out)
{
	const struct projection *p = wanted->projection;
	const size_t begin = out->len;
	struct key k;
	key_init(&k, name.ptr, name.len);
	struct projected_value value = { keyspace_find(s->sh, 0, &k), .now_ms = wanted->now_ms,
					 .work = work };
	const bool is_known = is_unchanged_since(s->sh->page, &k, wanted->cut)
				      ? projection_fits(p, value.entry)
				      : versions_find(&s->versions, &k, wanted->cut, p, &value);
	if (!is_known || s->words->session == 0)
		return CHANGES_STALE;
	const enum document_result result =
		source_write_document(s, p, &value, CONTENT_BYTES_MAX, out);
	if (result != DOCUMENT_WRITTEN)
		return result == DOCUMENT_NO_MEMORY ? CHANGES_NO_MEMORY : CHANGES_TOO_LARGE;
	*work -= (int64_t)(out->len - begin + p->selection.count + value.image.len);
	return CHANGES_DONE;
}

bool source_read_selection(struct wire *in, struct buf *names, struct document_selection *ret)
{
	*ret = (struct document_selection){ .has_all_fields = wire_u8(in) != 0 };
	for (struct wire list = wire_of(wire_section(in)); list.left > 0; ret->count++) {
		const struct arg name = read_word(&list);
		if (ret->count == LOAD_NAMES_MAX)
			return false;
		buf_append(names, &name, sizeof(name));
	}
	ret->names = (const void *)names->data;
	return true;
}

static struct projection *read_projection(struct wire *request, struct buf *names)
{
	struct document_selection selection;
	const bool is_json = wire_u8(request) != 0;
	return source_read_selection(request, names, &selection)
		       ? projection_create(&selection, is_json)
		       : NULL;
}

static void load(const struct source *s, struct wire *request, struct buf *out)
{
	struct buf names = { 0 };
	struct changes_wanted wanted;
	const size_t begin = begin_message(out, CHANGES_LOADED);
	wire_put_u64(out, wire_u64(request));
	wanted.cut = wire_u64(request);
	wanted.now_ms = wire_u64(request);
	wanted.projection = read_projection(request, &names);
	enum changes_result result = wanted.projection != NULL ? CHANGES_DONE : CHANGES_TOO_LARGE;
	const size_t result_at = out->len;
	wire_put_u8(out, result);
	for (int64_t work = LOAD_WORK; work > 0 && request->left > 0 && result == CHANGES_DONE;)
		result = load_key(s, &wanted, read_word(request), &work, out);
	out->data[result_at] = (char)result;
	wire_end_section(out, begin);
	projection_destroy(wanted.projection);
	buf_free(&names);
}

int64_t changes_source_serve(const struct buf *in, struct buf *out)
{
	struct source *s = &changes_source;
	struct wire all = wire_of(slice_of_buf(in)), request = wire_of(wire_section(&all));
	if (all.is_bad)
		return in->len > CHANGES_REQUEST_BYTES_MAX ? -1 : 0;
	switch (wire_u8(&request)) {
	case CHANGES_FETCH:
		source_fetch(s, &request, out);
		break;
	case CHANGES_LOAD:
		load(s, &request, out);
		break;
	case CHANGES_RELEASE:
		versions_release(&s->versions, wire_u64(&request));
		while (request.left > 0)
			snapshots_close(&s->snapshots, wire_u64(&request));
		break;
	case CHANGES_BUSY:
		source_extend_lease(s);
		break;
	default:
		return -1;
	}
	return request.is_bad ? -1 : (int64_t)(in->len - all.left);
}

void changes_source_disconnect(void)
{
	struct source *s = &changes_source;
	s->session = s->lease_ms = 0;
	s->words->throttled_until_ms = 0;
	s->has_sent_catalog = s->has_sent_news = false;
	indexes_forget_sent(&s->indexes);
	versions_clear(&s->versions);
	snapshots_forget_sent(&s->snapshots);
	name_ring_rewind(&s->ring);
}

void changes_source_turn(bool is_tick, struct buf *out)
{
	struct source *s = &changes_source;
	if (is_tick && s->sh->page->scripts_lost == 0)
		store_if_changed(&s->words->index_count, scripts_of(s->sh)->index_count);
	if (is_tick) {
		snapshots_expire(&s->snapshots);
		source_update_tap(s);
	}
	if (!s->is_attached)
		return;
	const bool is_unwanted = s->session == 0 && s->words->index_count == 0;
	const bool is_lost = s->words->session == 0 || (is_tick && is_unwanted);
	const bool is_urgent = is_tick || s->words->throttled_until_ms != 0;
	const bool has_changes = is_urgent ? s->words->tail > s->ring.sent
					   : s->words->tail >= s->seen_tail + NEWS_BYTES;
	if (is_lost)
		source_end_session(s);
	if (is_tick && s->session != 0 && !snapshots_are_open(&s->snapshots))
		snapshots_write(&s->snapshots, out); /* so that the copy is freed */
	if (s->session == 0 || s->has_sent_news || !(is_lost || has_changes || s->has_new_catalog))
		return;
	wire_end_section(out, begin_message(out, CHANGES_NEWS));
	s->has_sent_news = true;
}
