#include "bulkhead/base/cmdline.h"

#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"

enum { OPTIONS_MAX = 24, OPERAND = 1, MISSING_VALUE = ':' };

static char message[256];

#define REFUSE(...) (snprintf(message, sizeof(message), __VA_ARGS__), message)

static const char *store(const struct cmdline_option *o, const char *value)
{
	if (o->flag)
		*o->flag = true;
	else if (o->text)
		*o->text = value;
	else if (o->take)
		o->take(value);
	else if (!num_parse_u64(value, strlen(value), o->number) || *o->number < o->min ||
		 *o->number > o->max)
		return REFUSE("--%s takes a number from %" PRIu64 " to %" PRIu64, o->name, o->min,
			      o->max);
	return NULL;
}

static const char *store_operand(const char *word, const char **operand)
{
	if (!operand || *operand)
		return REFUSE("unknown argument: %s", word);
	*operand = word;
	return NULL;
}

const char *cmdline_parse(int argc, char **argv, const struct cmdline_option *options,
			  const char **operand)
{
	struct option table[OPTIONS_MAX + 1] = { 0 };
	const char *error = NULL;
	int found, row;

	for (int i = 0; options[i].name; i++) {
		BH_ASSERT(i < OPTIONS_MAX);
		table[i].name = options[i].name;
		table[i].has_arg = options[i].flag ? no_argument : required_argument;
	}
	/* With "-:" getopt_long() keeps the order of the words and prints nothing. */
	optind = 0;
	for (int at = 1; !error && (found = getopt_long(argc, argv, "-:", table, &row)) != -1;
	     at = optind) {
		const int len = (int)strcspn(argv[at], "="); /* the value may hold a password */

		if (found == OPERAND)
			error = store_operand(optarg, operand);
		else if (found == MISSING_VALUE)
			error = REFUSE("%s needs a value", argv[at]);
		else if (found != 0 || (size_t)len != strlen("--") + strlen(options[row].name))
			error = REFUSE("unknown option %.*s%s", len, argv[at],
				       argv[at][len] ? "=..." : "");
		else
			error = store(&options[row], optarg);
	}
	while (!error && optind < argc) /* the words after "--" */
		error = store_operand(argv[optind++], operand);
	return error;
}
