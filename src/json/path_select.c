/* Evaluates a compiled path depth first, without lists of intermediate results. Functions that
 * produce values return false to stop: the receiver has enough, or the work has run out.
 *
 * Invariant: every step is charged, so a path that explodes ends after a bounded time.
 */
#include "bulkhead/json/location.h"
#include "bulkhead/json/number.h"
#include "bulkhead/json/print.h"
#include "path-local.h"
#include "pattern.h"

enum {
	STEP_WORK = 12,
	SEEK_WORK = 256, /* in a value with a source */
	WORK_PER_BYTE = 64,
	DOCUMENT_WORK_MAX = 1 << 30,
	/* A query in a filter starts at the root again, so the document does not bound the
	 * stack. */
	RECURSION_MAX = 4 * JSON_DEPTH_MAX,
};

struct evaluation {
	const struct json_path *path;
	struct json_value root;
	int64_t *work;
	unsigned recursion;
	struct buf left, right;         /* decoded strings */
	struct json_patterns *patterns; /* NULL until needed */
};

static bool charge(struct evaluation *e, size_t bytes)
{
	*e->work -= STEP_WORK + (int64_t)bytes;
	return *e->work >= 0;
}

static bool charge_scan(struct evaluation *e, struct json_value v)
{
	return charge(e, v.source != NULL ? SEEK_WORK : v.len / 2);
}

static bool follow(struct evaluation *e, uint32_t segment, struct json_value v,
		   struct json_selection *to);

/* ---- terms ---- */

struct tally {
	struct json_selection selection;
	uint64_t count, count_max;
	struct json_value last;
	char number[JSON_NUMBER_BYTES]; /* a function's result does not outlive the visit */
};

static bool count_value(struct json_selection *s, struct json_value v)
{
	struct tally *t = (struct tally *)s;
	t->last = v;
	if (json_kind(v) == JSON_KIND_NUMBER)
		t->last.text = memcpy(t->number, v.text, v.len);
	return ++t->count < t->count_max;
}

static struct json_bytes decode(struct evaluation *e, struct json_value string, struct buf *to)
{
	(void)charge(e, string.len);
	buf_clear(to);
	buf_reserve(to, string.len);
	json_decode_string(to, string);
	return json_bytes_of(to);
}

static uint64_t length_of(struct evaluation *e, struct json_value v)
{
	uint64_t characters = 0;
	if (json_is_container(v))
		return charge_scan(e, v) ? json_count(v) : 0;
	const struct json_bytes bytes = decode(e, v, &e->left);
	for (size_t i = 0; i < bytes.len; i++)
		characters += (bytes.ptr[i] & 0xc0) != 0x80;
	return characters;
}

static bool produce(struct evaluation *e, uint32_t term, struct json_value current,
		    struct json_selection *to)
{
	const struct path_node *n = path_node(e->path, term);
	if (!charge(e, 0))
		return false;
	if (n->kind == PATH_LITERAL)
		return to->visit(to, json_text(path_literal(e->path, n).ptr, n->len));
	if (n->kind == PATH_FROM_ROOT || n->kind == PATH_FROM_CURRENT)
		return follow(e, n->child, n->kind == PATH_FROM_ROOT ? e->root : current, to);
	struct tally t = { { .visit = count_value },
			   .count_max = n->kind == PATH_COUNT ? UINT64_MAX : 2 };
	(void)produce(e, n->child, current, &t.selection);
	if (n->kind == PATH_VALUE)
		return t.count != 1 || to->visit(to, t.last);
	if (n->kind == PATH_LENGTH) {
		if (t.count != 1 || json_kind(t.last) < JSON_KIND_STRING)
			return true;
		t.count = length_of(e, t.last);
	}
	return to->visit(to, json_number_write(t.number, json_number_of_integer(t.count)));
}

/* ---- tests ---- */

/* The scalars are of one kind. */
static int order_of(struct evaluation *e, struct json_value a, struct json_value b)
{
	if (json_kind(a) == JSON_KIND_NUMBER)
		return json_number_compare(json_number_read(a), json_number_read(b));
	if (json_kind(a) == JSON_KIND_STRING)
		return json_bytes_compare(decode(e, a, &e->left), decode(e, b, &e->right));
	return a.text[0] - b.text[0];
}

static bool relates(struct evaluation *e, enum path_kind kind, struct json_value a,
		    struct json_value b)
{
	if (kind == PATH_EQUAL)
		return json_equals(a, b, false, e->work);
	if (json_kind(a) != json_kind(b) || json_is_container(a))
		return false;
	if (kind == PATH_SEARCH || kind == PATH_MATCH) {
		e->patterns = e->patterns ?: json_patterns_create(e->work);
		return json_kind(a) == JSON_KIND_STRING &&
		       json_patterns_match(e->patterns, decode(e, b, &e->right), kind == PATH_MATCH,
					   decode(e, a, &e->left));
	}
	const int order = order_of(e, a, b);
	if (order == 0)
		return kind == PATH_LESS_OR_EQUAL || kind == PATH_GREATER_OR_EQUAL;
	return (order < 0) == (kind == PATH_LESS || kind == PATH_LESS_OR_EQUAL);
}

/* Searches the values of two terms for a pair in the relation, and stops at the first. */
struct comparison {
	struct json_selection selection;
	struct evaluation *e;
	enum path_kind kind;
	uint32_t right_term;
	struct json_value current, left;
};

static bool visit_right(struct json_selection *s, struct json_value right)
{
	const struct comparison *c = (struct comparison *)s;
	return !relates(c->e, c->kind, c->left, right);
}

static bool visit_left(struct json_selection *s, struct json_value left)
{
	struct comparison c = *(struct comparison *)s;
	c.selection.visit = visit_right;
	c.left = left;
	return produce(c.e, c.right_term, c.current, &c.selection);
}

/* The result means nothing once the work has run out. */
static bool passes(struct evaluation *e, uint32_t test, struct json_value current)
{
	const struct path_node *n = path_node(e->path, test);
	if (n->kind >= PATH_LITERAL) {
		struct tally t = { { .visit = count_value }, .count_max = 1 };
		return !produce(e, test, current, &t.selection);
	}
	if (n->kind >= PATH_EQUAL) {
		const bool is_negated = n->kind == PATH_UNEQUAL;
		struct comparison c = { { .visit = visit_left },
					e,
					is_negated ? PATH_EQUAL : n->kind,
					path_node(e->path, n->child)->next,
					.current = current };
		return produce(e, n->child, current, &c.selection) == is_negated;
	}
	if (n->kind == PATH_NOT)
		return charge(e, 0) && !passes(e, n->child, current);
	const bool decisive = n->kind == PATH_OR;
	for (uint32_t i = n->child; i != 0; i = path_node(e->path, i)->next) {
		if (passes(e, i, current) == decisive)
			return decisive;
	}
	return !decisive;
}

/* ---- selectors: each continues with the segment `rest` ---- */

static bool enter(struct evaluation *e, uint32_t rest, const struct json_child *child,
		  struct json_selection *to)
{
	struct buf *location = to->location;
	if (location == NULL)
		return follow(e, rest, child->value, to);
	const size_t len = location->len;
	json_location_push(location, child->index, child->name);
	const bool goes_on = follow(e, rest, child->value, to);
	location->len = len;
	return goes_on;
}

static bool charge_child(struct evaluation *e, const struct json_child *child)
{
	*e->work -= (int64_t)child->name.len / 2;
	return charge_scan(e, child->value);
}

/* `test` may be 0. */
static bool select_children(struct evaluation *e, uint32_t test, uint32_t rest, struct json_value v,
			    struct json_selection *to)
{
	struct json_iterator it;
	for (json_iterate(&it, v, 0); json_next(&it);) {
		const bool is_selected = test == 0 || passes(e, test, it.child.value);
		if (!charge_child(e, &it.child) || (is_selected && !enter(e, rest, &it.child, to)))
			return false;
	}
	return true;
}

static bool select_index(struct evaluation *e, int64_t index, uint32_t rest,
			 struct json_value array, struct json_selection *to)
{
	struct json_child child;
	return charge_scan(e, array) &&
	       (!json_child_at(array, (uint32_t)index, &child) || enter(e, rest, &child, to));
}

/* Resolves an index that may count from the end, and clamps it to [low, low + count]. */
static int64_t clamp_index(int64_t index, int64_t count, int64_t low)
{
	index += index < 0 ? count : 0;
	return index < low ? low : index > low + count ? low + count : index;
}

static bool select_slice(struct evaluation *e, const struct path_node *n, uint32_t rest,
			 struct json_value array, struct json_selection *to)
{
	const int64_t count = json_count(array), low = n->step < 0 ? -1 : 0;
	const int64_t start = clamp_index(n->start, count, low),
		      stop = clamp_index(n->stop, count, low);
	struct json_iterator it;
	bool goes_on = charge_scan(e, array);
	if (n->step <= 0) {
		for (int64_t i = start; goes_on && n->step < 0 && i > stop; i += n->step)
			goes_on = select_index(e, i, rest, array, to);
		return goes_on;
	}
	json_iterate(&it, array, (uint32_t)start);
	for (int64_t i = start; goes_on && i < stop && json_next(&it); i++)
		goes_on = charge_child(e, &it.child) &&
			  ((i - start) % n->step != 0 || enter(e, rest, &it.child, to));
	return goes_on;
}

static bool apply_selector(struct evaluation *e, const struct path_node *n, uint32_t rest,
			   struct json_value v, struct json_selection *to)
{
	struct json_child child;
	if (n->kind == PATH_WILDCARD || n->kind == PATH_FILTER)
		return select_children(e, n->child, rest, v, to);
	if ((n->kind == PATH_NAME) != (json_kind(v) == JSON_KIND_OBJECT))
		return true;
	if (n->kind == PATH_SLICE)
		return select_slice(e, n, rest, v, to);
	if (n->kind == PATH_INDEX) /* as in Redis, one before the beginning means the first */
		return select_index(e,
				    n->start < 0 ? clamp_index(n->start, json_count(v), 0)
						 : n->start,
				    rest, v, to);
	*e->work -= n->len;
	return charge_scan(e, v) &&
	       (!json_find(v, path_literal(e->path, n), &child) || enter(e, rest, &child, to));
}

static bool follow(struct evaluation *e, uint32_t segment, struct json_value v,
		   struct json_selection *to)
{
	if (segment == 0)
		return to->visit(to, v);
	if (!json_is_container(v))
		return true;
	const struct path_node *n = path_node(e->path, segment);
	bool goes_on = true;
	if (++e->recursion > RECURSION_MAX)
		*e->work = -1;
	for (uint32_t i = n->child; goes_on && i != 0; i = path_node(e->path, i)->next)
		goes_on = charge(e, 0) && apply_selector(e, path_node(e->path, i), n->next, v, to);
	if (goes_on && n->kind == PATH_DESCENDANTS)
		goes_on = select_children(e, 0, segment, v, to);
	e->recursion--;
	return goes_on;
}

int64_t json_work_for(struct json_value document)
{
	const int64_t work = WORK_PER_BYTE * (int64_t)document.len;
	return work < DOCUMENT_WORK_MAX ? work : DOCUMENT_WORK_MAX;
}

bool json_path_select(const struct json_path *path, struct json_value root,
		      struct json_selection *s)
{
	if (s->location != NULL)
		buf_clear(s->location);
	if (path->first == 0) {
		(void)s->visit(s, root);
		return s->work >= 0;
	}
	struct evaluation e = { path, root, .work = &s->work };
	(void)follow(&e, path->first, root, s);
	buf_free(&e.left);
	buf_free(&e.right);
	if (e.patterns != NULL)
		json_patterns_destroy(e.patterns);
	return s->work >= 0;
}
