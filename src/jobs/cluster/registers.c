#include <stdlib.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/mesh/page.h"

#include "jobs-local.h"

enum {
	TABLE_BYTES_MAX = 32 << 20,
	QUEUED_BYTES_MAX = 1 << 20, /* on the way to gossip; the rest waits for a later tick */
	FORGET_EVERY_MS = 60000,
	REMOVALS_KEPT_MAX = 10000,
};

struct entry_copy {
	struct definition_notice notice; /* points into `bytes` */
	bool is_unsent;
	uint8_t bytes[];
};

static struct table {
	struct entry_copy **entry; /* by name */
	size_t count, capacity, bytes;
	bool has_unsent, has_sent_end, is_withheld;
} tables[DEFINITION_KINDS];

/* Returns the name's entry or NULL, and in either case its position. */
static struct entry_copy *locate(const struct table *t, struct slice name, size_t *ret_at)
{
	size_t low = 0;

	for (size_t high = t->count; low < high;) {
		const size_t middle = (low + high) / 2;

		if (definition_name_compare(t->entry[middle]->notice.name, name) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	*ret_at = low;
	return low < t->count && slice_equals(t->entry[low]->notice.name, name) ? t->entry[low]
										: NULL;
}

const struct definition_notice *registers_at(enum definition_kind kind, size_t i)
{
	return i < tables[kind].count ? &tables[kind].entry[i]->notice : NULL;
}

const struct definition_notice *registers_find(enum definition_kind kind, struct slice name)
{
	size_t at;

	return locate(&tables[kind], name, &at) ? registers_at(kind, at) : NULL;
}

static void release(struct table *t, struct entry_copy *e)
{
	t->bytes -= e->notice.name.len + e->notice.body.len;
	mem_free(e);
}

const struct definition_notice *registers_store(enum definition_kind kind,
						const struct definition_notice *n)
{
	struct table *t = &tables[kind];
	struct entry_copy *e = mem_alloc(sizeof(*e) + n->name.len + n->body.len);
	size_t at;

	e->notice = *n;
	e->notice.name.ptr = memcpy(e->bytes, n->name.ptr, n->name.len);
	e->notice.body.ptr = e->bytes + n->name.len;
	if (n->body.len > 0)
		memcpy(e->bytes + n->name.len, n->body.ptr, n->body.len);
	e->is_unsent = t->has_unsent = true;
	t->bytes += n->name.len + n->body.len;
	if (locate(t, n->name, &at)) {
		release(t, t->entry[at]);
	} else {
		MEM_MAKE_ROOM(t->entry, t->count, t->capacity, 1);
		memmove(t->entry + at + 1, t->entry + at, (t->count++ - at) * sizeof(*t->entry));
	}
	t->entry[at] = e;
	return &e->notice;
}

bool registers_accept(enum definition_kind kind, const struct definition_notice *n)
{
	struct table *t = &tables[kind];
	size_t at;
	struct entry_copy *own = locate(t, n->name, &at);

	if (own && definition_state_compare(&n->state, &own->notice.state) <= 0) {
		own->is_unsent = t->has_unsent = true;
		return false;
	}
	if (n->state.version > INT64_MAX / 2) /* later versions must stay valid */
		return false;
	if (own && n->body.len <= own->notice.body.len)
		return true;
	return (own || t->count < DEFINITION_NAMES_MAX) && t->bytes < TABLE_BYTES_MAX;
}

static uint64_t next_version(enum definition_kind kind, struct slice name, uint64_t least)
{
	const struct definition_notice *old = registers_find(kind, name);

	return old && old->state.version >= least ? old->state.version + 1 : least;
}

const struct definition_notice *registers_write(enum definition_kind kind, struct slice name,
						uint64_t version, struct slice body)
{
	const struct definition_state state = { next_version(kind, name, version), true,
						hash_xxh3(body.ptr, body.len) };

	return registers_store(kind, &(struct definition_notice){ NOTICE_BODY, name, state, body });
}

const struct definition_notice *registers_remove(enum definition_kind kind, struct slice name,
						 uint64_t version, enum removal_life life)
{
	struct definition_state state = { next_version(kind, name, version), false,
					  clock_real_ms() };

	if (life != REMOVAL_BRIEF)
		state.tie = life == REMOVAL_KEPT ? DEFINITION_TIE_KEPT : DEFINITION_TIE_PERMANENT;
	return registers_store(kind, &(struct definition_notice){ .name = name, .state = state });
}

/* ---- gossip ---- */

static void send_batch(struct channel *gossip, struct buf *batch)
{
	if (batch->len > 0)
		channel_send(gossip, CONTROL_DEFINITIONS, batch->data, batch->len, -1);
	buf_free(batch);
}

static void send_table(const struct node *node, enum definition_kind kind)
{
	const uint64_t changed_us = node->clock_page->users_changed_us;
	struct channel *gossip = role_channel(node, ROLE_GOSSIP, 0);
	struct table *t = &tables[kind];
	struct buf batch = { 0 };

	for (size_t i = 0; i < t->count;) {
		struct entry_copy *e = t->entry[i];

		if (batch.len == 0 && (gossip->queued_bytes > QUEUED_BYTES_MAX ||
				       gossip->queued > CHANNEL_QUEUE_MAX / 2))
			return;
		if (e->is_unsent && !definition_batch_add(&batch, kind, &e->notice)) {
			send_batch(gossip, &batch);
		} else {
			e->is_unsent = false;
			i++;
		}
	}
	send_batch(gossip, &batch);
	if (!t->has_sent_end)
		wire_put_u8(&batch, kind);
	send_batch(gossip, &batch);
	if (kind == DEFINITION_USER && changed_us != 0)
		channel_send(gossip, CONTROL_USERS_SENT, &changed_us, sizeof(changed_us), -1);
	t->has_sent_end = true;
	t->has_unsent = false;
}

void registers_send(const struct node *node)
{
	if (!role_status(node, ROLE_GOSSIP, 0).is_granted)
		return;
	for (unsigned kind = 0; kind < DEFINITION_KINDS; kind++) {
		if (tables[kind].has_unsent && !tables[kind].is_withheld)
			send_table(node, kind);
	}
}

void registers_withhold(enum definition_kind kind, bool is_withheld)
{
	tables[kind].is_withheld = is_withheld;
}

void registers_greet(const struct node *node)
{
	for (struct table *t = &tables[DEFINITION_USER]; t <= &tables[DEFINITION_IMPORT]; t++) {
		for (size_t i = 0; i < t->count; i++)
			t->entry[i]->is_unsent = true;
		t->has_unsent = true;
		t->has_sent_end = false;
	}
	registers_send(node);
}

static void forget_removals(struct table *t, uint64_t stable_ms)
{
	size_t kept = 0;

	for (size_t i = 0; i < t->count; i++) {
		if (definition_is_obsolete(&t->entry[i]->notice.state, stable_ms))
			release(t, t->entry[i]);
		else
			t->entry[kept++] = t->entry[i];
	}
	t->count = kept;
}

static bool is_kept(const struct entry_copy *e)
{
	return !e->notice.state.is_present && e->notice.state.tie == DEFINITION_TIE_KEPT;
}

static int by_version(const void *a, const void *b)
{
	const uint64_t x = (*(struct entry_copy *const *)a)->notice.state.version;
	const uint64_t y = (*(struct entry_copy *const *)b)->notice.state.version;

	return (x > y) - (x < y);
}

/* Repeats the oldest as brief ones, so that all members forget them. */
static void limit_kept_removals(struct table *t)
{
	if (t->count <= REMOVALS_KEPT_MAX)
		return;
	struct entry_copy **kept = mem_calloc(t->count, sizeof(*kept));
	size_t count = 0;

	for (size_t i = 0; i < t->count; i++) {
		if (is_kept(t->entry[i]))
			kept[count++] = t->entry[i];
	}
	qsort(kept, count, sizeof(*kept), by_version);
	for (size_t i = 0; i + REMOVALS_KEPT_MAX < count; i++) {
		kept[i]->notice.state.version++;
		kept[i]->notice.state.tie = clock_real_ms();
		kept[i]->is_unsent = t->has_unsent = true;
	}
	mem_free(kept);
}

void registers_tick(const struct node *node)
{
	static uint64_t period;
	struct gossip_status status;

	registers_send(node);
	if (!gossippage_status(node->gossip_page, clock_mono_ms(), &status) ||
	    status.mesh.stable_ms / FORGET_EVERY_MS == period)
		return;
	period = status.mesh.stable_ms / FORGET_EVERY_MS;
	limit_kept_removals(&tables[DEFINITION_USER]);
	for (unsigned kind = 0; kind < DEFINITION_KINDS; kind++)
		forget_removals(&tables[kind], status.mesh.stable_ms);
}
