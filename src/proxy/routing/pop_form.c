#include "routing/routing.h"

#include <math.h>

#include "bulkhead/base/num.h"

enum { TIMEOUT_S_MAX = 1000000000, ARGUMENT_BYTES_MAX = 32 << 10 };

static bool parse_timeout(const struct arg *a, struct pop_form *f)
{
	double s;
	if (!num_parse_double((const char *)a->ptr, a->len, &s) || !(s >= 0 && s <= TIMEOUT_S_MAX))
		return false;
	f->blocks = true;
	f->timeout_ms = (uint64_t)ceil(s * 1000);
	return true;
}

static bool is_end(const struct command *cmd, const struct arg *a)
{
	return (cmd->acl & ACL_LIST) ? arg_is(a, "left") || arg_is(a, "right")
				     : arg_is(a, "min") || arg_is(a, "max");
}

/* From argument `at` on: numkeys key … end [COUNT n] */
static bool parse_mpop(const struct command *cmd, uint32_t argc, const struct arg *argv,
		       uint32_t at, struct pop_form *f)
{
	int64_t n;
	if (!arg_int(&argv[at], 1, argc - at - 2, &n))
		return false;
	f->first_key = at + 1;
	f->key_count = (uint32_t)n;
	const uint32_t end = f->first_key + f->key_count;
	return is_end(cmd, &argv[end]) &&
	       (argc == end + 1 || (argc == end + 3 && arg_is(&argv[end + 1], "count") &&
				    arg_int(&argv[end + 2], 1, INT64_MAX, &n)));
}

static bool parse_move(const struct command *cmd, uint32_t argc, const struct arg *argv,
		       struct pop_form *f)
{
	const bool has_ends = cmd->pop == POP_SYNTAX_MOVE_ENDS;
	f->kind = POP_MOVE;
	f->key_count = 1;
	return (!has_ends || (is_end(cmd, &argv[3]) && is_end(cmd, &argv[4]))) &&
	       (!(cmd->flags & CMD_BLOCKING) || parse_timeout(&argv[argc - 1], f));
}

/* CLAIM is not recognized, because its result depends on the time. */
static bool parse_streams(bool is_group, uint32_t argc, const struct arg *argv, struct pop_form *f)
{
	uint32_t i = 1;
	for (; i + 2 < argc && !arg_is(&argv[i], "streams"); i++) {
		const struct arg *option = &argv[i];
		int64_t n;
		if (arg_is(option, "block") && arg_int(&argv[++i], 0, TIMEOUT_S_MAX * 1000ll, &n)) {
			f->blocks = true;
			f->timeout_ms = (uint64_t)n;
		} else if (is_group && arg_is(option, "group")) {
			f->group_arg = i + 1;
			i += 2;
		} else if (!(arg_is(option, "count") && arg_int(&argv[++i], 0, INT64_MAX, &n)) &&
			   !(is_group && arg_is(option, "noack"))) {
			return false;
		}
	}
	if (i + 2 >= argc || (argc - i) % 2 == 0 || is_group != (f->group_arg != 0))
		return false;
	f->kind = POP_STREAMS;
	f->first_key = i + 1;
	f->key_count = (argc - i) / 2;
	return true;
}

static bool parse(const struct command *cmd, uint32_t argc, const struct arg *argv,
		  struct pop_form *f)
{
	switch (cmd->pop) {
	case POP_SYNTAX_KEYS:
		f->key_count = argc - 2;
		return parse_timeout(&argv[argc - 1], f);
	case POP_SYNTAX_COUNTED:
		if (!(cmd->flags & CMD_BLOCKING))
			return parse_mpop(cmd, argc, argv, 1, f);
		return parse_mpop(cmd, argc, argv, 2, f) && parse_timeout(&argv[1], f);
	case POP_SYNTAX_MOVE:
	case POP_SYNTAX_MOVE_ENDS:
		return parse_move(cmd, argc, argv, f);
	case POP_SYNTAX_STREAMS:
		return parse_streams(cmd->id == COMMAND_xreadgroup, argc, argv, f);
	default:
		return false;
	}
}

bool pop_form_parse(const struct command *cmd, uint32_t argc, const struct arg *argv,
		    struct pop_form *ret)
{
	struct pop_form f = { .kind = POP_FIRST, .first_key = 1 };
	if (argc > POP_ARGS_MAX || !parse(cmd, argc, argv, &f))
		return false;
	for (uint32_t i = 0, bytes = 0; i < argc; i++) {
		bytes += argv[i].len;
		if (argv[i].len >= REQUEST_INLINE_MAX || bytes > ARGUMENT_BYTES_MAX)
			return false;
	}
	*ret = f;
	return true;
}
