/* Sorted sets and sets as inputs of one operation. */
#include "types/zset/command/zset_source.h"

#include "types/set/store/set.h"

static bool is_set(const struct zset_source *s)
{
	return entry_type(s->e) == TYPE_SET;
}

bool zset_source_open(struct exec *x, uint32_t arg, struct zset_source *ret)
{
	struct key k;
	exec_key(x, arg, &k);
	const struct entry *e = exec_lookup(x, &k);
	*ret = (struct zset_source){ .e = e, .weight = 1, .place = arg };
	if (e == NULL)
		return true;
	if (entry_type(e) != TYPE_SET && !exec_is_type(x, e, TYPE_ZSET))
		return false;
	ret->count = is_set(ret) ? set_count(e) : zset_count(e);
	return true;
}

bool zset_source_find(const struct zset_source *s, const struct zset_element *member,
		      double *ret_score)
{
	if (s->e == NULL)
		return false;
	if (!is_set(s))
		return zset_score(s->e, member->bytes, member->len, ret_score);
	struct set_member m = set_member_of(member->bytes, member->len);
	*ret_score = 1;
	return set_holds(s->e, &m);
}

struct each {
	zset_source_fn visit;
	void *arg;
};

static bool visit_member(struct set_member *m, void *arg)
{
	const struct each *each = arg;
	const struct zset_element element = { m->bytes, m->len, 1 };
	return each->visit(&element, each->arg);
}

void zset_source_each(const struct zset_source *s, zset_source_fn visit, void *arg)
{
	struct each each = { visit, arg };
	struct zset_iter it;
	struct zset_element element;
	if (s->e == NULL)
		return;
	if (is_set(s)) {
		(void)set_each(s->e, visit_member, &each);
		return;
	}
	zset_iter_init(&it, s->e, 0, false);
	while (zset_iter_next(&it, &element) && visit(&element, arg))
		;
}
