/* A reader is a nameless element of the list. A count that changes moves behind all of them.
 *
 * Invariant: a count's `unread` is the number of readers ahead of it in the list.
 */
#include "bulkhead/store/channel_counts.h"

#include <search.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"

enum { OVERHEAD_BYTES = 48 }; /* a node of the tree, and the allocator's headers */

static int compare(const void *a, const void *b)
{
	const struct channel_name *x = a, *y = b;
	if (x->kind != y->kind)
		return x->kind < y->kind ? -1 : 1;
	if (x->len != y->len)
		return x->len < y->len ? -1 : 1;
	return x->len == 0 ? 0 : memcmp(x->ptr, y->ptr, x->len);
}

static struct channel_count *count_at(struct list *link)
{
	return list_container(link, struct channel_count, link);
}

static bool is_reader(const struct channel_count *c)
{
	return c->name.ptr == NULL;
}

static struct channel_count *find(const struct channel_counts *t, struct channel_name name)
{
	struct channel_count *const *node = tfind(&name, &t->tree, compare);
	return node != NULL ? *node : NULL;
}

static struct channel_count *add(struct channel_counts *t, struct channel_name name)
{
	struct channel_count *c = mem_alloc(sizeof(*c) + name.len);
	*c = (struct channel_count){ .name = { name.kind, name.len, (const uint8_t *)(c + 1) } };
	if (name.len > 0)
		memcpy(c + 1, name.ptr, name.len);
	list_init(&c->link);
	if (tsearch(c, &t->tree, compare) == NULL)
		fatal(EX_OSERR, "out of memory for the table of channels");
	t->bytes += sizeof(*c) + name.len + OVERHEAD_BYTES;
	return c;
}

static void remove_if_done(struct channel_counts *t, struct channel_count *c)
{
	if (c->clients != 0 || c->unread != 0)
		return;
	tdelete(c, &t->tree, compare);
	list_remove(&c->link);
	t->bytes -= sizeof(*c) + c->name.len + OVERHEAD_BYTES;
	mem_free(c);
}

void channel_counts_init(struct channel_counts *t)
{
	*t = (struct channel_counts){ 0 };
	list_init(&t->order);
}

void channel_counts_clear(struct channel_counts *t)
{
	BH_ASSERT(t->readers == 0);
	tdestroy(t->tree, mem_free);
	channel_counts_init(t);
}

uint64_t channel_counts_get(const struct channel_counts *t, struct channel_name name)
{
	const struct channel_count *c = find(t, name);
	return c != NULL ? c->clients : 0;
}

void channel_counts_set(struct channel_counts *t, struct channel_name name, uint64_t clients)
{
	struct channel_count *c = find(t, name);
	if (clients == (c != NULL ? c->clients : 0))
		return;
	if (c == NULL)
		c = add(t, name);
	c->clients = clients;
	c->unread = t->readers;
	list_remove(&c->link);
	list_append(&t->order, &c->link);
	remove_if_done(t, c);
}

void channel_counts_each(const struct channel_counts *t, channel_count_fn *visit, void *arg)
{
	list_each_safe (it, &t->order) {
		if (count_at(it)->clients != 0)
			visit(count_at(it), arg);
	}
}

static bool is_open(const struct channel_reader *r)
{
	return r->position.link.next != NULL;
}

void channel_reader_open(struct channel_counts *t, struct channel_reader *r)
{
	if (is_open(r))
		return;
	list_each (it, &t->order)
		count_at(it)->unread++;
	list_insert(&t->order, &r->position.link);
	t->readers++;
}

void channel_reader_close(struct channel_counts *t, struct channel_reader *r)
{
	if (!is_open(r))
		return;
	while (channel_reader_next(t, r, NULL, NULL))
		;
	list_remove(&r->position.link);
	*r = (struct channel_reader){ 0 };
	t->readers--;
}

bool channel_reader_next(struct channel_counts *t, struct channel_reader *r,
			 channel_count_fn *visit, void *arg)
{
	struct list *it = r->position.link.next;
	while (it != &t->order && is_reader(count_at(it)))
		it = it->next;
	if (it == &t->order)
		return false;
	struct channel_count *c = count_at(it);
	list_remove(&r->position.link);
	list_insert(it, &r->position.link);
	if (visit != NULL)
		visit(c, arg);
	c->unread--;
	remove_if_done(t, c);
	return true;
}
