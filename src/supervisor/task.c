#include "bulkhead/supervisor/task.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/mem.h"

static const struct task *first, *end;

#define tasks_each(task, node, member) \
	for (const struct task *task = first; task != end; task++) \
		if (task->member && (!task->needs_gossip || (node)->has_gossip))

void tasks_open(const struct node *node, const struct task *rows, size_t count)
{
	first = rows;
	end = rows + count;
	tasks_each(task, node, open) task->open(node);
}

void tasks_tick(const struct node *node)
{
	tasks_each(task, node, tick) task->tick(node);
}

void tasks_exit(const struct node *node)
{
	tasks_each(task, node, on_exit) task->on_exit(node);
}

void tasks_check_health(const struct node *node, struct health *h)
{
	tasks_each(task, node, check_health) task->check_health(node, h);
}

void health_add(struct health *h, enum health_kind kind, const char *detail, const char *format,
		...)
{
	struct health_condition c = { .kind = kind };
	size_t at = 0;
	va_list ap;

	va_start(ap, format);
	vsnprintf(c.text, sizeof(c.text), format, ap);
	va_end(ap);
	snprintf(c.detail, sizeof(c.detail), "%s", detail);
	for (; at < h->count && h->condition[at].kind <= kind; at++) {
		if (strcmp(h->condition[at].text, c.text) == 0)
			return;
	}
	h->condition = mem_realloc(h->condition, (h->count + 1) * sizeof(c));
	memmove(&h->condition[at + 1], &h->condition[at], (h->count - at) * sizeof(c));
	h->condition[at] = c;
	h->count++;
}

struct amount amount(uint64_t n, const char *unit)
{
	struct amount a;

	snprintf(a.text, sizeof(a.text), "%" PRIu64 " %s", n, unit);
	return a;
}
