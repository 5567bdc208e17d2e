#include "types/string/command/string_options.h"

/* At most one of these can be in force; the same one may be repeated, the last counts. */
static const struct expiry_word {
	const char *word;
	enum expiry_option kind;
	unsigned commands;
} expiry_words[] = {
	{ "ex", EXPIRY_EX, FOR_ALL },
	{ "px", EXPIRY_PX, FOR_ALL },
	{ "exat", EXPIRY_EXAT, FOR_ALL },
	{ "pxat", EXPIRY_PXAT, FOR_ALL },
	{ "keepttl", EXPIRY_KEEP, FOR_SET | FOR_MSETEX },
	{ "persist", EXPIRY_PERSIST, FOR_GETEX },
};

/* True if *i was an option of expiry that may stand here; *i is then its last argument. */
static bool expiry_option(const struct exec *x, unsigned command, uint32_t *i,
			  struct string_options *o)
{
	for (size_t w = 0; w < sizeof(expiry_words) / sizeof(expiry_words[0]); w++) {
		const struct expiry_word *e = &expiry_words[w];
		if (!(e->commands & command) || !exec_arg_is(&x->argv[*i], e->word))
			continue;
		if (o->expiry != EXPIRY_UNSET && o->expiry != e->kind)
			return false;
		if (e->kind >= EXPIRY_EX) {
			if (*i + 1 >= x->argc)
				return false;
			o->expiry_arg = ++*i;
		}
		o->expiry = e->kind;
		return true;
	}
	return false;
}

/* Of conditions only the same one may be repeated. */
static bool existence_option(const struct arg *a, struct string_options *o)
{
	enum condition_kind kind = exec_arg_is(a, "nx")   ? IF_ABSENT
				   : exec_arg_is(a, "xx") ? IF_PRESENT
							  : CONDITION_NONE;
	if (kind == CONDITION_NONE)
		return false;
	if (o->condition.kind != CONDITION_NONE && o->condition.kind != kind)
		return false;
	o->condition.kind = kind;
	return true;
}

static bool flag_option(struct exec *x, uint32_t *i, struct string_options *o)
{
	if (existence_option(&x->argv[*i], o))
		return true;
	if (exec_arg_is(&x->argv[*i], "get"))
		return o->get = true;
	return o->condition.kind == CONDITION_NONE && string_compare_option(x, i, &o->condition);
}

bool string_read_options(struct exec *x, unsigned command, uint32_t from,
			 struct string_options *ret)
{
	struct string_options o = { 0 };
	for (uint32_t i = from; i < x->argc; i++) {
		if (expiry_option(x, command, &i, &o))
			continue;
		if (command == FOR_SET && flag_option(x, &i, &o))
			continue;
		if (command == FOR_MSETEX && existence_option(&x->argv[i], &o))
			continue;
		if (!x->is_error)
			exec_error(x, ERR_SYNTAX);
		return false;
	}
	*ret = o;
	return true;
}

bool string_expiry(struct exec *x, enum expiry_option kind, uint32_t arg, uint64_t *ret_ms)
{
	int64_t value, at;
	bool in_seconds = kind == EXPIRY_EX || kind == EXPIRY_EXAT;
	int64_t base = kind == EXPIRY_EX || kind == EXPIRY_PX ? (int64_t)x->sh->now_ms : 0;
	if (!exec_i64(x, arg, NULL, &value))
		return false;
	if (value <= 0 || !exec_expiry(value, in_seconds, base, &at)) {
		exec_error_expiry(x);
		return false;
	}
	*ret_ms = (uint64_t)at;
	return true;
}
