/* string.format() with the directives of Lua 5.1: %u too, %d of a number with a fraction, %q of
 * numbers. */
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "script-local.h"

/* "%-+ #099.99lld" and its terminator. */
#define DIRECTIVE_MAX 24
/* The longest result but of %s: "%99.99f" of the largest double has 309 digits, a point and 99
 * more. */
#define ITEM_MAX 512

struct directive {
	const char *end; /* behind the conversion's letter */
	char text[DIRECTIVE_MAX];
	size_t len; /* of text, without length modifier and letter */
	bool has_precision;
};

static const char *skip_digits(lua_State *L, const char *at)
{
	for (int digits = 0; isdigit((unsigned char)*at); at++)
		if (++digits > 2)
			luaL_error(L, "invalid format (width or precision too long)");
	return at;
}

/* Reads flags, width and precision behind a '%'. The text is terminated, so that nothing is read
 * beyond it. */
static void read_directive(lua_State *L, const char *at, struct directive *directive)
{
	const char *start = at;
	at += strspn(at, "-+ #0");
	if (at - start > 5)
		luaL_error(L, "invalid format (repeated flags)");
	at = skip_digits(L, at);
	directive->has_precision = *at == '.';
	if (directive->has_precision)
		at = skip_digits(L, at + 1);
	directive->len = (size_t)(at - start) + 1;
	directive->text[0] = '%';
	memcpy(directive->text + 1, start, directive->len - 1);
	directive->end = at;
}

/* The directive was put together by read_directive(), so the compiler cannot check it. */
#pragma GCC diagnostic ignored "-Wformat-nonliteral"

/* Adds the one value that follows, which has the type that `modifier` and the letter ask for. */
static void add_item(struct outbuf *out, struct directive *directive, const char *modifier, ...)
{
	char item[ITEM_MAX];
	char *end = stpcpy(directive->text + directive->len, modifier);
	va_list value;

	end[0] = *directive->end;
	end[1] = '\0';
	va_start(value, modifier);
	int len = vsnprintf(item, sizeof(item), directive->text, value);
	va_end(value);
	outbuf_add(out, item, (size_t)len);
}

/* As Lua 5.1: only a long text is taken as it is, in a shorter one a zero byte is the end. */
static void add_string(lua_State *L, struct outbuf *out, struct directive *directive, int argument)
{
	size_t len;
	const char *text = luaL_checklstring(L, argument, &len);
	if (!directive->has_precision && len >= 100)
		outbuf_add(out, text, len);
	else
		add_item(out, directive, "", text);
}

/* %q: a text that Lua reads as this string. */
static void add_quoted(lua_State *L, struct outbuf *out, int argument)
{
	size_t len;
	const char *text = luaL_checklstring(L, argument, &len);
	outbuf_add_byte(out, '"');
	for (size_t i = 0; i < len; i++) {
		switch (text[i]) {
		case '"':
		case '\\':
		case '\n':
			outbuf_add_byte(out, '\\');
			outbuf_add_byte(out, text[i]);
			break;
		case '\r':
			outbuf_add(out, "\\r", 2);
			break;
		case '\0':
			outbuf_add(out, "\\000", 4);
			break;
		default:
			outbuf_add_byte(out, text[i]);
		}
	}
	outbuf_add_byte(out, '"');
}

/* Adds what the directive makes of the argument; `letter` is the conversion. */
static void add_argument(lua_State *L, struct outbuf *out, struct directive *directive, char letter,
			 int argument)
{
	switch (letter) {
	case 'c':
		add_item(out, directive, "", (int)luaL_checknumber(L, argument));
		break;
	case 'd':
	case 'i':
	case 'o':
	case 'u':
	case 'x':
	case 'X':
		add_item(out, directive, "ll", (long long)luaL_checkinteger(L, argument));
		break;
	case 'a':
	case 'A':
	case 'e':
	case 'E':
	case 'f':
	case 'g':
	case 'G':
		add_item(out, directive, "", (double)luaL_checknumber(L, argument));
		break;
	case 'q':
		add_quoted(L, out, argument);
		break;
	case 's':
		add_string(L, out, directive, argument);
		break;
	default:
		luaL_error(L, "invalid option '%%%s' to 'format'", (char[]){ letter, '\0' });
	}
}

int script_format(lua_State *L)
{
	size_t len;
	int arguments = lua_gettop(L);
	const char *at = luaL_checklstring(L, 1, &len);
	const char *end = at + len;
	int argument = 1;
	struct outbuf out;
	outbuf_init(&out, L);
	while (at < end) {
		if (*at != '%') {
			outbuf_add_byte(&out, *at++);
			continue;
		}
		if (*++at == '%') {
			outbuf_add_byte(&out, *at++);
			continue;
		}
		struct directive directive;
		read_directive(L, at, &directive);
		if (++argument > arguments)
			luaL_argerror(L, argument, "no value");
		add_argument(L, &out, &directive, *directive.end, argument);
		at = directive.end + 1;
	}
	outbuf_push(&out);
	return 1;
}
