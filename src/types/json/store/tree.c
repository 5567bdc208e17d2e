/* Builds nodes from text, shows them as JSON values, and changes their runs. */
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "types/json/store/tree-local.h"

/* ---- views ---- */

static uint32_t count_children(const void *node)
{
	return rope_sums(&((const struct node *)node)->runs).weight;
}

static bool view_run(const struct run *run, struct json_run *ret)
{
	if (run == NULL)
		return false;
	*ret = (struct json_run){ .handle = run, .text = text_view(run->text) };
	if (run->nested != NULL)
		ret->nested = json_node_view(run->nested);
	return true;
}

static bool seek_run(const void *node, uint32_t *index, struct json_run *ret)
{
	return view_run(rope_seek(&((const struct node *)node)->runs, index), ret);
}

static bool next_run(struct json_run *run)
{
	return view_run(rope_next(run->handle), run);
}

struct json_value json_node_view(const struct node *n)
{
	static const struct json_source source = { count_children, seek_run, next_run,
						   json_names_find };
	return (struct json_value){ json_empty((char)n->opener).text, n->len, &source, n };
}

/* ---- cutting text into runs ---- */

struct filling {
	struct shard *sh;
	struct node *node;
	struct run *next; /* the new runs go before it */
	bool is_indexed;  /* false in a new node, whose index is built at the end */
};

/* Adds a run with the children in [from, to). A nested child's text ends before its value. */
static void add_run(const struct filling *f, const char *from, const char *to, uint32_t count,
		    struct node *nested)
{
	if (count == 0)
		return;
	const struct json_value empty = json_empty((char)f->node->opener);
	const size_t len = (size_t)(to - from) + empty.len + (nested != NULL);
	struct text_block *b = json_block_alloc(f->sh, len);
	struct run *run = arena_alloc(f->sh, sizeof(*run));
	b->bytes[0] = empty.text[0];
	memcpy(b->bytes + 1, from, (size_t)(to - from));
	if (nested != NULL)
		b->bytes[len - 2] = '0';
	b->bytes[len - 1] = empty.text[1];
	*run = (struct run){ .text = b, .nested = nested };
	rope_insert(f->sh, &f->node->runs, run, count, f->next);
	if (f->is_indexed)
		json_names_update(f->sh, f->node, run, empty, text_view(b));
}

/* Cuts between characters. Returns the end of the string. */
static const char *fill_string(const struct filling *f, const char *at, const char *limit)
{
	enum { FILL_BYTES = 2 * RUN_FILL_BYTES - 4 };
	const char *end = json_skip(at, limit) - 1;
	for (at++; at < end;) {
		const char *from = at, *to = end - at > FILL_BYTES ? at + FILL_BYTES : end;
		size_t escaping = 0;
		for (const char *escape;
		     at < to && (escape = memchr(at, '\\', (size_t)(to - at)));) {
			at = escape + json_character_bytes(escape);
			escaping += (size_t)(at - escape - 1);
		}
		for (at = at > to ? at : to; (*at & 0xc0) == 0x80;)
			at++;
		add_run(f, from, at, (uint32_t)((size_t)(at - from) - escaping), NULL);
	}
	return end + 1;
}

/* Adds the children of the value at `at`, and returns its end. It looks only TEXT_BYTES_MAX ahead,
 * so that a long child is not scanned once for each level above it. */
static const char *fill(const struct filling *f, const char *at, const char *limit)
{
	if (*at == '"')
		return fill_string(f, at, limit);
	const char *from = at + 1;
	uint32_t count = 0;
	do {
		const char *child = at + 1;
		const char *value = f->node->opener == '{' ? json_skip(child, limit) + 1 : child;
		const char *horizon =
			limit - value > TEXT_BYTES_MAX ? value + TEXT_BYTES_MAX - 1 : limit;
		const char *end = json_skip(value, horizon);
		if (end - from + 2 > RUN_FILL_BYTES) {
			add_run(f, from, at, count, NULL);
			from = child;
			count = 0;
		}
		if (end == horizon) {
			struct node *nested =
				json_node_create(f->sh, json_text(value, (size_t)(limit - value)));
			add_run(f, child, value, 1, nested);
			end = value + nested->len;
			from = end + 1;
		} else {
			count++;
		}
		at = end;
	} while (*at == ',');
	add_run(f, from, at, count, NULL);
	return at + 1;
}

static struct node *create_empty(struct shard *sh, uint32_t opener)
{
	struct node *n = arena_alloc(sh, sizeof(*n));
	*n = (struct node){ .opener = opener };
	otree_init(&n->names);
	return n;
}

/* The text may go on after the value. */
struct node *json_node_create(struct shard *sh, struct json_value text)
{
	const struct filling f = { .sh = sh, .node = create_empty(sh, (uint8_t)text.text[0]) };
	f.node->len = (uint64_t)(fill(&f, text.text, text.text + text.len) - text.text);
	json_names_build(sh, f.node);
	return f.node;
}

struct node *json_node_copy(struct shard *sh, const struct node *from)
{
	struct node *n = create_empty(sh, from->opener);
	n->len = from->len;
	for (const struct run *old = rope_at(&from->runs, 0); old != NULL; old = rope_next(old)) {
		struct run *run = arena_alloc(sh, sizeof(*run));
		run->text = json_block_create(sh, text_view(old->text));
		run->nested = old->nested != NULL ? json_node_copy(sh, old->nested) : NULL;
		rope_insert(sh, &n->runs, run, old->link.weight, NULL);
	}
	json_names_build(sh, n);
	return n;
}

/* ---- changes ---- */

static void insert_runs(struct shard *sh, struct node *n, struct run *next, struct json_value text)
{
	(void)fill(&(struct filling){ sh, n, next, true }, text.text, text.text + text.len);
}

static void drop_run(struct shard *sh, struct node *n, struct run *run)
{
	json_names_update(sh, n, run, text_view(run->text), json_empty('{'));
	value_release(sh, TREE_TYPE_ENC, run->nested);
	arena_free(sh, run->text);
	rope_remove(sh, &n->runs, run);
}

/* Changes the value of a run's only member without copying its name, which may not fit in memory
 * twice. Returns false if the block has no room. */
static bool edit_value(struct shard *sh, struct run *run, const struct splice *s)
{
	struct text_block *b = run->text;
	struct json_child member;
	(void)json_child_at(text_view(b), 0, &member);
	const size_t at = (size_t)(member.value.text - b->bytes);
	const struct json_value value = json_splice_copy(member.value, s);
	const bool is_nested = value.len >= TEXT_BYTES_MAX;
	const struct json_value text = is_nested ? JSON_LITERAL("0") : value;
	if (sizeof(*b) + at + text.len + 1 > arena_usable(sh, b))
		return false;
	value_release(sh, TREE_TYPE_ENC, run->nested);
	tx_touch(sh, &run->nested, sizeof(run->nested));
	run->nested = is_nested ? json_node_create(sh, value) : NULL;
	tx_touch(sh, &b->len, sizeof(b->len));
	b->len = (uint32_t)(at + text.len + 1);
	tx_touch(sh, b->bytes + at, text.len + 1);
	*(char *)mempcpy(b->bytes + at, text.text, text.len) = '}';
	return true;
}

/* The run has `count` children afterwards. It is replaced if it would be too long. */
static void edit_run(struct shard *sh, struct node *n, struct run *run, const struct splice *s,
		     uint32_t count)
{
	const struct json_value text = text_view(run->text);
	if (run->nested != NULL || run->text->len + splice_growth(s) > TEXT_BYTES_MAX) {
		insert_runs(sh, n, run, json_splice_copy(text, s));
		drop_run(sh, n, run);
		return;
	}
	if (count != run->link.weight && n->opener == '{')
		json_names_update(sh, n, run, text, json_splice_copy(text, s));
	rope_set_weight(sh, run, count);
	tx_touch(sh, &run->text, sizeof(run->text));
	run->text = json_block_splice(sh, run->text, s);
}

void json_node_splice(struct shard *sh, struct node *n, struct run *run, const struct splice *s)
{
	if (run->text->len <= LONG_RUN_BYTES || !edit_value(sh, run, s))
		edit_run(sh, n, run, s, run->link.weight);
}

static bool has_room(const struct run *run, size_t bytes)
{
	return run != NULL && run->nested == NULL && run->text->len + bytes <= RUN_FILL_BYTES;
}

static void insert_into_run(struct shard *sh, struct node *n, struct run *run,
			    struct json_range range, struct json_value children)
{
	const struct splice s = json_splice_insert(text_view(run->text), range.first, children);
	edit_run(sh, n, run, &s, run->link.weight + range.count);
}

void json_node_insert(struct shard *sh, struct node *n, struct json_range range,
		      struct json_value children)
{
	struct run *run = rope_seek(&n->runs, &range.first),
		   *previous = rope_previous(&n->runs, run);
	if (run != NULL && (range.first > 0 || has_room(run, children.len)))
		insert_into_run(sh, n, run, range, children);
	else if (has_room(previous, children.len))
		insert_into_run(sh, n, previous,
				(struct json_range){ previous->link.weight, range.count },
				children);
	else
		insert_runs(sh, n, run, children);
}

/* Joins the run with the next one if both are short. */
static void join_runs(struct shard *sh, struct node *n, struct run *run)
{
	struct run *next = run != NULL ? rope_next(run) : NULL;
	if (!has_room(next, 0) || !has_room(run, next->text->len))
		return;
	insert_into_run(sh, n, run, (struct json_range){ run->link.weight, next->link.weight },
			text_view(next->text));
	drop_run(sh, n, next);
}

uint64_t json_node_remove(struct shard *sh, struct node *n, struct json_range range)
{
	uint64_t bytes = 0;
	while (range.count > 0) {
		struct json_range part = range;
		struct run *run = rope_seek(&n->runs, &part.first);
		if (part.count > run->link.weight - part.first)
			part.count = run->link.weight - part.first;
		range.count -= part.count;
		if (part.count == run->link.weight) {
			bytes += run->text->len - 1 +
				 (run->nested != NULL ? run->nested->len - 1 : 0);
			drop_run(sh, n, run);
		} else {
			const struct splice s = json_splice_remove(text_view(run->text), part);
			bytes += s.len;
			edit_run(sh, n, run, &s, run->link.weight - part.count);
		}
	}
	struct run *after = rope_seek(&n->runs, &range.first);
	join_runs(sh, n, after);
	join_runs(sh, n, rope_previous(&n->runs, after));
	return bytes;
}
