/* Which arguments of a command line are keys. The proxy routes by it, so positions are judged
 * against what the client really sent.
 */
#include <string.h>

#include "bulkhead/base/num.h"
#include "bulkhead/store/keyspace.h"
#include "generic/generic.h"
#include "table/table.h"

static void put(struct key_ref *out, uint32_t max, uint32_t n, uint32_t index, uint32_t flags)
{
	if (n < max)
		out[n] = (struct key_ref){ .index = index, .flags = flags };
}

static int first_two(uint32_t argc, uint32_t first_flags, uint32_t second_flags,
		     struct key_ref *out, uint32_t max)
{
	if (argc < 3)
		return -1;
	put(out, max, 0, 1, first_flags);
	put(out, max, 1, 2, second_flags);
	return 2;
}

int keys_copy(const struct command *cmd, uint32_t argc, const struct arg *argv, struct key_ref *out,
	      uint32_t max)
{
	(void)cmd;
	(void)argv;
	return first_two(argc, KEY_RO | KEY_ACCESS, KEY_OW | KEY_UPDATE, out, max);
}

int keys_rename(const struct command *cmd, uint32_t argc, const struct arg *argv,
		struct key_ref *out, uint32_t max)
{
	(void)argv;
	/* RENAMENX never replaces, so its target is an insertion. */
	uint32_t target = cmd->id == COMMAND_renamenx ? KEY_OW | KEY_INSERT : KEY_OW | KEY_UPDATE;
	return first_two(argc, KEY_RW | KEY_ACCESS | KEY_DELETE, target, out, max);
}

int keys_target(const struct command *cmd, uint32_t argc, const struct arg *argv,
		struct key_ref *out, uint32_t max)
{
	(void)cmd;
	(void)argv;
	return first_two(argc, KEY_OW | KEY_UPDATE, KEY_RO | KEY_ACCESS, out, max);
}

/* The number of keys in argument `at`, of which each is `step` arguments with what belongs to it;
 * 0 if it is none, or they are not there. */
static uint32_t key_count(uint32_t argc, const struct arg *argv, uint32_t at, uint32_t step)
{
	char digits[NUM_I64_MAX];
	int64_t count;
	if (argc <= at || argv[at].len >= sizeof(digits))
		return 0;
	memcpy(digits, argv[at].ptr, argv[at].len);
	if (!num_parse_i64(digits, argv[at].len, &count) || count < 1 ||
	    count > (argc - at - 1) / step)
		return 0;
	return (uint32_t)count;
}

/* Keys from argument `at` + 1 on, as many as argument `at` says; they follow `n` keys that were
 * found before. */
static int counted_keys(uint32_t argc, const struct arg *argv, uint32_t at, uint32_t flags,
			struct key_ref *out, uint32_t max, uint32_t n)
{
	uint32_t count = key_count(argc, argv, at, 1);
	if (count == 0)
		return -1;
	for (uint32_t i = 0; i < count; i++)
		put(out, max, n++, at + 1 + i, flags);
	return (int)n;
}

int keys_counted(const struct command *cmd, uint32_t argc, const struct arg *argv,
		 struct key_ref *out, uint32_t max)
{
	return counted_keys(argc, argv, 1, cmd->key_flags, out, max, 0);
}

int keys_counted_behind(const struct command *cmd, uint32_t argc, const struct arg *argv,
			struct key_ref *out, uint32_t max)
{
	return counted_keys(argc, argv, 2, cmd->key_flags, out, max, 0);
}

int keys_counted_pairs(const struct command *cmd, uint32_t argc, const struct arg *argv,
		       struct key_ref *out, uint32_t max)
{
	uint32_t count = key_count(argc, argv, 1, 2);
	for (uint32_t i = 0; i < count; i++)
		put(out, max, i, 2 + 2 * i, cmd->key_flags);
	return count > 0 ? (int)count : -1;
}

int keys_target_counted(const struct command *cmd, uint32_t argc, const struct arg *argv,
			struct key_ref *out, uint32_t max)
{
	(void)cmd;
	put(out, max, 0, 1, KEY_OW | KEY_UPDATE);
	return counted_keys(argc, argv, 2, KEY_RO | KEY_ACCESS, out, max, 1);
}

/* Is the argument `word` (lower-case letters) in any case? */
static bool is_word(const struct arg *a, const char *word)
{
	size_t len = strlen(word);
	if (a->len != len)
		return false;
	for (size_t i = 0; i < len; i++) {
		if ((a->ptr[i] | 0x20) != word[i])
			return false;
	}
	return true;
}

int keys_georadius(const struct command *cmd, uint32_t argc, const struct arg *argv,
		   struct key_ref *out, uint32_t max)
{
	/* key, place, radius, unit: the options follow. */
	uint32_t first = (uint32_t)-cmd->arity, target = 0;
	if (argc < first)
		return -1;
	put(out, max, 0, 1, KEY_RO | KEY_ACCESS);
	for (uint32_t i = first; i + 1 < argc; i++)
		if (is_word(&argv[i], "store") || is_word(&argv[i], "storedist"))
			target = ++i;
	if (target == 0)
		return 1;
	put(out, max, 1, target, KEY_OW | KEY_UPDATE);
	return 2;
}

int keys_sort(const struct command *cmd, uint32_t argc, const struct arg *argv, struct key_ref *out,
	      uint32_t max)
{
	uint32_t target = 0;
	if (argc < 2)
		return -1;
	put(out, max, 0, 1, cmd->key_flags);
	for (uint32_t i = 2; i < argc; i++) {
		if (is_word(&argv[i], "limit"))
			i += 2;
		else if (is_word(&argv[i], "by") || is_word(&argv[i], "get"))
			i++;
		else if (is_word(&argv[i], "store") && i + 1 < argc)
			target = ++i;
	}
	if (target == 0)
		return 1;
	put(out, max, 1, target, KEY_OW | KEY_UPDATE);
	return 2;
}

int keys_migrate(const struct command *cmd, uint32_t argc, const struct arg *argv,
		 struct key_ref *out, uint32_t max)
{
	uint32_t first = 3, n = 1, i = 6;
	if (argc < 6)
		return -1;
	while (i < argc && !is_word(&argv[i], "keys"))
		i += is_word(&argv[i], "auth2") ? 3 : is_word(&argv[i], "auth") ? 2 : 1;
	if (i < argc) {
		first = i + 1;
		n = argv[3].len == 0 ? argc - first : 0; /* else the handler words the error */
	}
	for (uint32_t k = 0; k < n; k++)
		put(out, max, k, first + k, cmd->key_flags);
	return (int)n;
}

int keys_set(const struct command *cmd, uint32_t argc, const struct arg *argv, struct key_ref *out,
	     uint32_t max)
{
	(void)cmd;
	bool returns = false, compares = false;
	if (argc < 3)
		return -1;
	for (uint32_t i = 3; i < argc; i++) {
		const struct arg *a = &argv[i];
		returns |= is_word(a, "get");
		compares |= is_word(a, "ifeq") || is_word(a, "ifne") || is_word(a, "ifdeq") ||
			    is_word(a, "ifdne");
	}
	uint32_t flags = returns ? KEY_RW | KEY_ACCESS : compares ? KEY_RW : KEY_OW;
	put(out, max, 0, 1, flags | KEY_UPDATE);
	return 1;
}

int keys_move_element(const struct command *cmd, uint32_t argc, const struct arg *argv,
		      struct key_ref *out, uint32_t max)
{
	(void)cmd;
	(void)argv;
	return first_two(argc, KEY_RW | KEY_ACCESS | KEY_DELETE, KEY_RW | KEY_INSERT, out, max);
}

int keys_script(const struct command *cmd, uint32_t argc, const struct arg *argv,
		struct key_ref *out, uint32_t max)
{
	int64_t n;
	if (argc < 3 || !num_parse_i64((const char *)argv[2].ptr, argv[2].len, &n) || n < 0 ||
	    n > (int64_t)argc - 3)
		return -1;
	for (uint32_t i = 0; i < (uint32_t)n; i++)
		put(out, max, i, 3 + i, cmd->key_flags);
	return (int)n;
}

int keys_bitfield(const struct command *cmd, uint32_t argc, const struct arg *argv,
		  struct key_ref *out, uint32_t max)
{
	(void)cmd;
	uint32_t i = 2;
	if (argc < 2)
		return -1;
	while (i < argc) {
		if (is_word(&argv[i], "get") && argc - i > 2)
			i += 3;
		else if (is_word(&argv[i], "overflow") && argc - i > 1)
			i += 2;
		else
			break;
	}
	put(out, max, 0, 1, i < argc ? KEY_RW | KEY_ACCESS | KEY_UPDATE : KEY_RO | KEY_ACCESS);
	return 1;
}

static int target_and_sources(uint32_t argc, uint32_t target, uint32_t target_flags,
			      struct key_ref *out, uint32_t max)
{
	if (argc <= target)
		return -1;
	put(out, max, 0, target, target_flags);
	for (uint32_t i = target + 1; i < argc; i++)
		put(out, max, i - target, i, KEY_RO | KEY_ACCESS);
	return (int)(argc - target);
}

int keys_target_sources(const struct command *cmd, uint32_t argc, const struct arg *argv,
			struct key_ref *out, uint32_t max)
{
	(void)argv;
	return argc < 3 ? -1 : target_and_sources(argc, 1, cmd->key_flags, out, max);
}

int keys_bitop(const struct command *cmd, uint32_t argc, const struct arg *argv,
	       struct key_ref *out, uint32_t max)
{
	(void)cmd;
	(void)argv;
	return target_and_sources(argc, 2, KEY_OW | KEY_UPDATE, out, max);
}

int keys_pfmerge(const struct command *cmd, uint32_t argc, const struct arg *argv,
		 struct key_ref *out, uint32_t max)
{
	(void)cmd;
	(void)argv;
	return target_and_sources(argc, 1, KEY_RW | KEY_ACCESS | KEY_INSERT, out, max);
}

int keys_xread(const struct command *cmd, uint32_t argc, const struct arg *argv,
	       struct key_ref *out, uint32_t max)
{
	/* Step by step as the handler does it, for an option may have "streams" as its value. */
	uint32_t at = 1;
	while (at < argc && !is_word(&argv[at], "streams")) {
		if (is_word(&argv[at], "block") || is_word(&argv[at], "count") ||
		    is_word(&argv[at], "claim"))
			at += 2;
		else
			at += is_word(&argv[at], "group") ? 3 : 1;
	}
	uint32_t n = at < argc ? (argc - at - 1) / 2 : 0;
	for (uint32_t i = 0; i < n; i++)
		put(out, max, i, at + 1 + i, cmd->key_flags);
	return n > 0 ? (int)n : -1;
}

int command_keys(const struct command *cmd, uint32_t argc, const struct arg *argv,
		 struct key_ref *out, uint32_t max)
{
	if (cmd->find_keys)
		return cmd->find_keys(cmd, argc, argv, out, max);
	if (cmd->first_key == 0 || (cmd->key_flags & KEY_NOT_KEY))
		return 0;
	int64_t last = cmd->last_key < 0 ? (int64_t)argc + cmd->last_key : cmd->last_key;
	if (last >= argc || last < 0)
		return -1;
	uint32_t n = 0;
	for (int64_t i = cmd->first_key; i <= last; i += cmd->key_step)
		put(out, max, n++, (uint32_t)i, cmd->key_flags);
	return (int)n;
}

/* The first key that the command may create or overwrite, or -1. */
static int written_key(const struct key_ref *keys, int n)
{
	for (int i = 0; i < n; i++) {
		if (keys[i].flags & (KEY_INSERT | KEY_UPDATE))
			return i;
	}
	return -1;
}

bool command_writes_a_key(const struct key_ref *keys, int n)
{
	return written_key(keys, n) >= 0;
}

unsigned command_home(const struct arg *argv, const struct key_ref *keys, int n, unsigned shards)
{
	int chosen = written_key(keys, n);
	const struct arg *a = &argv[keys[chosen < 0 ? 0 : chosen].index];
	return partition_shard(key_partition(a->ptr, a->len), shards);
}

/* ---- keys that are made up ---- */

/* The hash tag that all keys of a pattern have, because it is complete in front of the '*' that
 * stands for the element; false: there is none, or it depends on the element. */
static bool fixed_tag(const struct arg *pattern, const uint8_t *star, const uint8_t **ret,
		      size_t *ret_len)
{
	size_t head = (size_t)(star - pattern->ptr);
	const uint8_t *begin = head > 0 ? memchr(pattern->ptr, '{', head) : NULL;
	if (begin == NULL)
		return false;
	const uint8_t *end = memchr(begin, '}', (size_t)(star - begin));
	if (end == NULL || end == begin + 1)
		return false;
	*ret = begin;
	*ret_len = (size_t)(end - begin) + 1;
	return true;
}

/* A pattern without a '*' names no key. */
static void visit_pattern(const struct arg *pattern,
			  void (*visit)(unsigned first, unsigned last, void *arg), void *arg)
{
	const uint8_t *tag,
		*star = pattern->len > 0 ? memchr(pattern->ptr, '*', pattern->len) : NULL;
	size_t len;
	if (star == NULL)
		return;
	if (fixed_tag(pattern, star, &tag, &len))
		visit(key_partition(tag, len), key_partition(tag, len), arg);
	else
		visit(0, BH_PARTITIONS - 1, arg);
}

void command_unnamed_partitions(const struct command *cmd, uint32_t argc, const struct arg *argv,
				void (*visit)(unsigned first, unsigned last, void *arg), void *arg)
{
	if (!(cmd->traits & TRAIT_KEY_PATTERNS))
		return;
	for (uint32_t i = 2; i + 1 < argc; i++) {
		if (is_word(&argv[i], "by") || is_word(&argv[i], "get"))
			visit_pattern(&argv[++i], visit, arg);
		else if (is_word(&argv[i], "store"))
			i++;
		else if (is_word(&argv[i], "limit"))
			i += 2;
	}
}

struct shard_set {
	unsigned shards;
	uint64_t mask;
};

static void add_shards(unsigned first, unsigned last, void *arg)
{
	struct shard_set *set = arg;
	for (unsigned s = partition_shard(first, set->shards);
	     s <= partition_shard(last, set->shards); s++)
		set->mask |= 1ull << s;
}

uint64_t command_unnamed_shards(const struct command *cmd, uint32_t argc, const struct arg *argv,
				unsigned shards)
{
	struct shard_set found = { .shards = shards };
	command_unnamed_partitions(cmd, argc, argv, add_shards, &found);
	return found.mask;
}

unsigned command_scan_shard(const struct arg *cursor, unsigned shards)
{
	uint64_t v = 0;
	for (uint32_t i = 0; i < cursor->len; i++) {
		if (cursor->ptr[i] < '0' || cursor->ptr[i] > '9')
			return 0;
		v = v * 10 + (uint64_t)(cursor->ptr[i] - '0');
	}
	return partition_shard(scan_cursor_partition(v), shards);
}
