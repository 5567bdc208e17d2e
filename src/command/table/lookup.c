/* From a name to its row, in any role, for every command of every client: a few nanoseconds.
 *
 * A hash table with open addressing, built before main(). The first eight bytes of a name are
 * lowered into one machine word, so for most names hashing and comparing take a handful of
 * instructions. A subcommand's entry is keyed by the row of its container as well; internal rows
 * have none, so no client can reach them.
 */
#include <string.h>

#include "bulkhead/base/panic.h"
#include "table/table.h"

enum {
	WORD_BYTES = 8,
	NAME_BYTES_MAX = 32,
	SLOT_BITS = 11,
	SLOTS = 1 << SLOT_BITS,
	NO_PARENT = -1,
};
_Static_assert(COMMAND__COUNT * 2 <= SLOTS, "probe sequences stay short: raise SLOT_BITS");

struct name {
	uint64_t head; /* the first word */
	uint32_t len;
	int32_t parent;
};

static struct name names[COMMAND__COUNT];
static uint16_t slots[SLOTS]; /* row + 1, 0 is empty */
static bool has_subcommands[COMMAND__COUNT];

/* Lowers eight ASCII letters at once. Adding to the low seven bits of a byte sets its top bit
 * exactly when the byte reaches a bound; bytes above 127 are left alone. */
static inline uint64_t lower_word(uint64_t w)
{
	const uint64_t ones = 0x0101010101010101ull, tops = ones << 7;
	uint64_t low = w & ~tops;
	uint64_t from_a = low + (0x80 - 'A') * ones;
	uint64_t above_z = low + (0x7f - 'Z') * ones;
	uint64_t is_upper = from_a & ~above_z & ~w & tops;
	return w | is_upper >> 2;
}

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "load_short() puts bytes together");

/* The 1 to 7 bytes at p, zero-padded. Loads that overlap instead of a copy: a copy of few bytes
 * read back as a word costs more than all the rest of a lookup. */
static inline uint64_t load_short(const uint8_t *p, size_t len)
{
	uint32_t low, high;
	if (len < 4) {
		size_t middle = len / 2;
		return p[0] | (uint64_t)p[middle] << 8 * middle |
		       (uint64_t)p[len - 1] << 8 * (len - 1);
	}
	memcpy(&low, p, sizeof(low));
	memcpy(&high, p + len - sizeof(high), sizeof(high));
	return low | (uint64_t)high << 8 * (len - sizeof(high));
}

/* The first word of the `len` > 0 bytes at p, lowered. */
static inline uint64_t word_at(const uint8_t *p, size_t len)
{
	uint64_t w;
	if (len < WORD_BYTES)
		w = load_short(p, len);
	else
		memcpy(&w, p, sizeof(w));
	return lower_word(w);
}

/* Two names of one length, behind their first words. */
static bool rest_equal(const uint8_t *a, const uint8_t *b, size_t len)
{
	for (size_t at = WORD_BYTES; at < len; at += WORD_BYTES) {
		if (word_at(a + at, len - at) != word_at(b + at, len - at))
			return false;
	}
	return true;
}

static inline unsigned name_slot(const struct name *n)
{
	const uint64_t odd = 0x9e3779b97f4a7c15ull;
	uint64_t h = ((uint64_t)(n->parent + 1) << 40 ^ n->head) + n->len;
	return (unsigned)(h * odd >> (64 - SLOT_BITS));
}

static inline const struct command *find(const void *ptr, size_t len, int parent)
{
	if (len == 0 || len > NAME_BYTES_MAX)
		return NULL;
	const struct name wanted = { word_at(ptr, len), (uint32_t)len, parent };
	for (unsigned at = name_slot(&wanted); slots[at] != 0; at = (at + 1) % SLOTS) {
		const struct name *n = &names[slots[at] - 1];
		const struct command *cmd = &command_table[slots[at] - 1];
		if (n->head == wanted.head && n->len == len && n->parent == parent &&
		    rest_equal(ptr, (const uint8_t *)cmd->display, len))
			return cmd;
	}
	return NULL;
}

void command_hide_from(unsigned count)
{
	memset(slots, 0, sizeof(slots));
	memset(has_subcommands, 0, sizeof(has_subcommands));
	for (unsigned row = 0; row < COMMAND__COUNT && row < count; row++) {
		const struct command *cmd = &command_table[row];
		if (cmd->flags & CMD_INTERNAL)
			continue;
		if (cmd->parent >= 0)
			has_subcommands[cmd->parent] = true;
		const uint8_t *text = (const uint8_t *)cmd->display;
		uint32_t len = (uint32_t)strlen(cmd->display);
		BH_ASSERT(len > 0 && len <= NAME_BYTES_MAX && !find(text, len, cmd->parent));
		names[row] = (struct name){ word_at(text, len), len, cmd->parent };
		unsigned at = name_slot(&names[row]);
		while (slots[at] != 0)
			at = (at + 1) % SLOTS;
		slots[at] = (uint16_t)(row + 1);
	}
}

__attribute__((constructor)) static void build(void)
{
	command_hide_from(COMMAND__COUNT);
}

static inline const struct command *find_current(const void *ptr, size_t len)
{
	const struct command *cmd = find(ptr, len, NO_PARENT);
	return __builtin_expect(command_has_renames, 0) ? renames_resolve(cmd, ptr, len) : cmd;
}

static inline const struct command *with_subcommand(const struct command *cmd, uint32_t argc,
						    const struct arg *argv, bool *ret_unknown_sub)
{
	*ret_unknown_sub = false;
	if (!cmd || argc == 1 || !has_subcommands[cmd->id])
		return cmd;
	const struct command *sub = find(argv[1].ptr, argv[1].len, cmd->id);
	*ret_unknown_sub = !sub;
	return sub ? sub : cmd;
}

const struct command *command_find(uint32_t argc, const struct arg *argv, bool *ret_unknown_sub)
{
	const struct command *cmd = argc > 0 ? find_current(argv[0].ptr, argv[0].len) : NULL;
	return with_subcommand(cmd, argc, argv, ret_unknown_sub);
}

const struct command *command_find_original(uint32_t argc, const struct arg *argv,
					    bool *ret_unknown_sub)
{
	const struct command *cmd = argc > 0 ? find(argv[0].ptr, argv[0].len, NO_PARENT) : NULL;
	return with_subcommand(cmd, argc, argv, ret_unknown_sub);
}

static const struct command *by_name(const char *name, size_t len, bool is_current)
{
	const char *bar = len > 0 ? memchr(name, '|', len) : NULL;
	size_t head = bar ? (size_t)(bar - name) : len;
	const struct command *cmd =
		is_current ? find_current(name, head) : find(name, head, NO_PARENT);
	return cmd && bar ? find(bar + 1, len - head - 1, cmd->id) : cmd;
}

const struct command *command_by_name(const char *name, size_t len)
{
	return by_name(name, len, false);
}

const struct command *command_by_current_name(const char *name, size_t len)
{
	return by_name(name, len, true);
}

bool command_arity_ok(const struct command *cmd, uint32_t argc)
{
	return cmd->arity >= 0 ? argc == (uint32_t)cmd->arity : argc >= (uint32_t)-cmd->arity;
}
