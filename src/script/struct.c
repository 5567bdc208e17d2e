/*
 * struct: numbers and strings as bytes, in the formats of Roberto Ierusalimschy's struct 0.2 that
 * Redis brings. Sizes are numbers of a script's choice: every sum is checked before it is made, and
 * nothing is read or written that was not compared with what is there.
 */
#include <ctype.h>
#include <limits.h>
#include <string.h>

#include "script-local.h"

/* Bytes of the longest integer that a format may name. */
#define INTEGER_SIZE_MAX 32
/* Alignment of '!' without a number. */
#define ALIGNMENT_NATIVE 8

struct format {
	const char *at;
	bool is_big_endian;
	size_t alignment;
};

enum option_kind {
	OPTION_CONTROL, /* see apply_control() */
	OPTION_INTEGER,
	OPTION_REAL,
	OPTION_PADDING,
	OPTION_BYTES,
	OPTION_TERMINATED,
};

/* One option of a format, with its size in bytes; 0 for a string without fixed size. */
struct option {
	enum option_kind kind;
	char letter;
	size_t size;
};

static size_t read_size(lua_State *L, struct format *format, size_t otherwise)
{
	if (!isdigit((unsigned char)*format->at))
		return otherwise;
	size_t size = 0;
	for (; isdigit((unsigned char)*format->at); format->at++) {
		size = size * 10 + (size_t)(*format->at - '0');
		if (size > INT_MAX)
			luaL_error(L, "integral size overflow");
	}
	return size;
}

static size_t read_integer_size(lua_State *L, struct format *format)
{
	size_t size = read_size(L, format, sizeof(int));
	if (size > INTEGER_SIZE_MAX)
		luaL_error(L, "integral size %d is larger than limit of %d", (int)size,
			   INTEGER_SIZE_MAX);
	return size;
}

static struct option next_option(lua_State *L, struct format *format)
{
	const char letter = *format->at++;

	switch (letter) {
	case 'B':
	case 'b':
		return (struct option){ OPTION_INTEGER, letter, 1 };
	case 'H':
	case 'h':
		return (struct option){ OPTION_INTEGER, letter, sizeof(short) };
	case 'L':
	case 'l':
		return (struct option){ OPTION_INTEGER, letter, sizeof(long) };
	case 'T':
		return (struct option){ OPTION_INTEGER, letter, sizeof(size_t) };
	case 'I':
	case 'i':
		return (struct option){ OPTION_INTEGER, letter, read_integer_size(L, format) };
	case 'f':
		return (struct option){ OPTION_REAL, letter, sizeof(float) };
	case 'd':
		return (struct option){ OPTION_REAL, letter, sizeof(double) };
	case 'x':
		return (struct option){ OPTION_PADDING, letter, 1 };
	case 'c':
		return (struct option){ OPTION_BYTES, letter, read_size(L, format, 1) };
	case 's':
		return (struct option){ OPTION_TERMINATED, letter, 0 };
	default:
		return (struct option){ OPTION_CONTROL, letter, 0 };
	}
}

/* What is no item: byte order, alignment, blanks. */
static void apply_control(lua_State *L, struct format *format, char letter)
{
	switch (letter) {
	case ' ':
		return;
	case '>':
		format->is_big_endian = true;
		return;
	case '<':
		format->is_big_endian = false;
		return;
	case '!': {
		size_t alignment = read_size(L, format, ALIGNMENT_NATIVE);
		if (alignment == 0 || (alignment & (alignment - 1)) != 0)
			luaL_error(L, "alignment %d is not a power of 2", (int)alignment);
		format->alignment = alignment;
		return;
	}
	default:
		luaL_argerror(L, 1, lua_pushfstring(L, "invalid format option '%c'", letter));
	}
}

/* Bytes to leave out at `position` so that the option is aligned. */
static size_t padding(const struct format *format, struct option option, size_t position)
{
	size_t size = option.size;
	if (size == 0 || option.letter == 'c')
		return 0;
	if (size > format->alignment)
		size = format->alignment;
	return (size - (position & (size - 1))) & (size - 1);
}

static void reverse(char *bytes, size_t n)
{
	for (size_t i = 0; i < n / 2; i++) {
		char byte = bytes[i];
		bytes[i] = bytes[n - 1 - i];
		bytes[n - 1 - i] = byte;
	}
}

/* A double as 64 bits: negative ones in two's complement. */
static uint64_t to_bits(double number)
{
	if (number >= 0x1p63)
		return number < 0x1p64 ? (uint64_t)number : UINT64_MAX;
	return (uint64_t)script_truncate(number);
}

/* --- pack ------------------------------------------------------------------------------------- */

static void add_integer(struct outbuf *out, const struct format *format, size_t size, double number)
{
	uint64_t bits = to_bits(number);
	char bytes[INTEGER_SIZE_MAX];
	for (size_t i = 0; i < size; i++, bits >>= 8)
		bytes[i] = (char)(bits & 0xff);
	if (format->is_big_endian)
		reverse(bytes, size);
	outbuf_add(out, bytes, size);
}

static void add_real(struct outbuf *out, const struct format *format, size_t size, double number)
{
	char bytes[sizeof(double)];
	if (size == sizeof(float)) {
		float narrow = (float)number;
		memcpy(bytes, &narrow, sizeof(narrow));
	} else {
		memcpy(bytes, &number, sizeof(number));
	}
	if (format->is_big_endian)
		reverse(bytes, size);
	outbuf_add(out, bytes, size);
}

/* Adds the argument that the option asks for; returns the index of the next. */
static int pack_option(lua_State *L, struct outbuf *out, struct format *format,
		       struct option option, int argument)
{
	size_t len;
	const char *text;
	switch (option.kind) {
	case OPTION_INTEGER:
		add_integer(out, format, option.size, luaL_checknumber(L, argument));
		return argument + 1;
	case OPTION_REAL:
		add_real(out, format, option.size, luaL_checknumber(L, argument));
		return argument + 1;
	case OPTION_PADDING:
		outbuf_add_byte(out, 0);
		return argument;
	case OPTION_BYTES:
	case OPTION_TERMINATED:
		text = luaL_checklstring(L, argument, &len);
		argument++;
		if (option.size == 0)
			option.size = len;
		luaL_argcheck(L, len >= option.size, argument, "string too short");
		outbuf_add(out, text, option.size);
		if (option.letter == 's')
			outbuf_add_byte(out, 0);
		return argument;
	default:
		apply_control(L, format, option.letter);
		return argument;
	}
}

static int struct_pack(lua_State *L)
{
	struct format format = { .at = luaL_checkstring(L, 1), .alignment = 1 };
	int argument = 2;
	struct outbuf out;
	lua_pushnil(L); /* what a missing argument is found to be */
	outbuf_init(&out, L);
	while (*format.at != '\0') {
		struct option option = next_option(L, &format);
		for (size_t n = padding(&format, option, out.len); n > 0; n--)
			outbuf_add_byte(&out, 0);
		argument = pack_option(L, &out, &format, option, argument);
	}
	outbuf_push(&out);
	return 1;
}

/* --- unpack ----------------------------------------------------------------------------------- */

static double read_integer(const char *at, const struct format *format, size_t size, bool is_signed)
{
	uint64_t bits = 0;
	for (size_t i = 0; i < size; i++) {
		size_t index = format->is_big_endian ? i : size - 1 - i;
		bits = bits << 8 | (unsigned char)at[index];
	}
	if (!is_signed)
		return (double)bits;
	if (size > 0 && size < sizeof(bits) && (bits >> (size * 8 - 1) & 1) != 0)
		bits |= UINT64_MAX << (size * 8);
	return (double)(int64_t)bits;
}

static double read_real(const char *at, const struct format *format, size_t size)
{
	char bytes[sizeof(double)];
	memcpy(bytes, at, size);
	if (format->is_big_endian)
		reverse(bytes, size);
	if (size == sizeof(float)) {
		float narrow;
		memcpy(&narrow, bytes, sizeof(narrow));
		return narrow;
	}
	double number;
	memcpy(&number, bytes, sizeof(number));
	return number;
}

/* Takes the number before 'c0' off the stack. */
static size_t take_size(lua_State *L, int *results)
{
	if (*results == 0 || !lua_isnumber(L, -1))
		luaL_error(L, "format 'c0' needs a previous size");
	double number = lua_tonumber(L, -1);
	lua_pop(L, 1);
	(*results)--;
	return number >= 0 ? (size_t)script_truncate(number) : SIZE_MAX;
}

static void check_data(lua_State *L, size_t len, size_t position, size_t size)
{
	luaL_argcheck(L, size <= len && position <= len - size, 2, "data string too short");
}

/* Pushes what the option finds at `position`, and returns the position behind it. */
static size_t unpack_option(lua_State *L, struct format *format, struct option option,
			    size_t position, int *results)
{
	size_t len;
	const char *data = lua_tolstring(L, 2, &len);
	size_t size = option.size;
	switch (option.kind) {
	case OPTION_INTEGER:
		lua_pushnumber(L, read_integer(data + position, format, size,
					       islower((unsigned char)option.letter)));
		break;
	case OPTION_PADDING:
		return position + size;
	case OPTION_REAL:
		lua_pushnumber(L, read_real(data + position, format, size));
		break;
	case OPTION_BYTES:
		if (size == 0)
			size = take_size(L, results);
		check_data(L, len, position, size);
		lua_pushlstring(L, data + position, size);
		break;
	case OPTION_TERMINATED: {
		const char *end = memchr(data + position, '\0', len - position);
		if (end == NULL)
			luaL_error(L, "unfinished string in data");
		size = (size_t)(end - (data + position));
		lua_pushlstring(L, data + position, size);
		size++;
		break;
	}
	default:
		apply_control(L, format, option.letter);
		return position;
	}
	(*results)++;
	return position + size;
}

static int struct_unpack(lua_State *L)
{
	struct format format = { .at = luaL_checkstring(L, 1), .alignment = 1 };
	size_t len;
	luaL_checklstring(L, 2, &len);
	lua_Integer first = luaL_optinteger(L, 3, 1);
	luaL_argcheck(L, first != 0, 3, "offset must be 1 or greater");
	size_t position = first > 0 ? (size_t)first - 1 : SIZE_MAX / 2;
	int results = 0;
	lua_settop(L, 2);
	while (*format.at != '\0') {
		struct option option = next_option(L, &format);
		position += padding(&format, option, position);
		check_data(L, len, position, option.size);
		luaL_checkstack(L, 2, "too many results");
		position = unpack_option(L, &format, option, position, &results);
	}
	lua_pushnumber(L, (double)position + 1);
	return results + 1;
}

static int struct_size(lua_State *L)
{
	struct format format = { .at = luaL_checkstring(L, 1), .alignment = 1 };
	size_t total = 0;
	while (*format.at != '\0') {
		struct option option = next_option(L, &format);
		if (option.letter == 's' || (option.letter == 'c' && option.size == 0))
			luaL_argerror(L, 1,
				      option.letter == 's' ? "option 's' has no fixed size"
							   : "option 'c0' has no fixed size");
		/* A format has fewer than 2^32 options of at most 2^31 bytes each. */
		total += padding(&format, option, total) + option.size;
		if (!isalnum((unsigned char)option.letter))
			apply_control(L, &format, option.letter);
	}
	lua_pushnumber(L, (double)total);
	return 1;
}

void script_open_struct(lua_State *L)
{
	static const luaL_Reg functions[] = {
		{ "pack", struct_pack },
		{ "size", struct_size },
		{ "unpack", struct_unpack },
		{ NULL, NULL },
	};
	luaL_newlib(L, functions);
}
