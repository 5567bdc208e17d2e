/*
 * cjson.decode(): JSON as values. A scanner that finds the next token, and a parser that calls
 * itself for each array and object. The text is that of a Lua string, so a zero byte follows its
 * end; one within it ends it, too, as with lua-cjson.
 */
#include <string.h>
#include <strings.h>

#include "bulkhead/base/num.h"
#include "script-local.h"

enum token_type {
	TOKEN_OBJECT_BEGIN,
	TOKEN_OBJECT_END,
	TOKEN_ARRAY_BEGIN,
	TOKEN_ARRAY_END,
	TOKEN_STRING,
	TOKEN_NUMBER,
	TOKEN_BOOLEAN,
	TOKEN_NULL,
	TOKEN_COLON,
	TOKEN_COMMA,
	TOKEN_END,
	TOKEN_ERROR,
};

/* As lua-cjson calls them in its messages. */
static const char *const token_names[] = {
	"T_OBJ_BEGIN", "T_OBJ_END", "T_ARR_BEGIN", "T_ARR_END", "T_STRING", "T_NUMBER",
	"T_BOOLEAN",   "T_NULL",    "T_COLON",     "T_COMMA",   "T_END",
};

/* The value of a token: a string lies on the Lua stack. */
struct token {
	enum token_type type;
	const char *at; /* where it begins; of an error, where that is */
	union {
		double number;
		bool boolean;
		const char *error;
	};
};

struct decoder {
	lua_State *L;
	const struct cjson *cjson;
	const char *text;
	const char *at;
	struct outbuf unescaped;
	int depth;
};

static void parse_value(struct decoder *d, const struct token *token);

static struct token token_error(const char *at, const char *error)
{
	return (struct token){ .type = TOKEN_ERROR, .at = at, .error = error };
}

/* --- strings ---------------------------------------------------------------------------------- */

/* The code in four digits, or -1; the terminator is no digit, so nothing behind it is read. */
static int read_code(const char *at)
{
	uint8_t code[2];
	return num_parse_hex(at, sizeof(code), code) ? code[0] << 8 | code[1] : -1;
}

static void add_utf8(struct outbuf *out, int code)
{
	if (code < 0x80) {
		outbuf_add_byte(out, code);
		return;
	}
	if (code < 0x800) {
		outbuf_add_byte(out, 0xc0 | code >> 6);
	} else {
		if (code < 0x10000) {
			outbuf_add_byte(out, 0xe0 | code >> 12);
		} else {
			outbuf_add_byte(out, 0xf0 | code >> 18);
			outbuf_add_byte(out, 0x80 | (code >> 12 & 0x3f));
		}
		outbuf_add_byte(out, 0x80 | (code >> 6 & 0x3f));
	}
	outbuf_add_byte(out, 0x80 | (code & 0x3f));
}

/* Reads "\uXXXX", or two that make one character. Returns what lies behind, or NULL. */
static const char *read_unicode(struct decoder *d, const char *at)
{
	int code = read_code(at + 2);
	if (code < 0 || (code & 0xfc00) == 0xdc00)
		return NULL;
	at += 6;
	if ((code & 0xfc00) == 0xd800) {
		int low = at[0] == '\\' && at[1] == 'u' ? read_code(at + 2) : -1;
		if (low < 0 || (low & 0xfc00) != 0xdc00)
			return NULL;
		code = 0x10000 + ((code & 0x3ff) << 10) + (low & 0x3ff);
		at += 6;
	}
	add_utf8(&d->unescaped, code);
	return at;
}

/* Reads one escape at `*at`; returns what is wrong with it, or NULL. */
static const char *read_escape(struct decoder *d, const char **at)
{
	static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
	char letter = (*at)[1];
	if (letter == 'u') {
		const char *behind = read_unicode(d, *at);
		if (behind == NULL)
			return "invalid unicode escape code";
		*at = behind;
		return NULL;
	}
	const char *found = letter != '\0' ? strchr(letters, letter) : NULL;
	if (found == NULL)
		return "invalid escape code";
	outbuf_add_byte(&d->unescaped, meanings[found - letters]);
	*at += 2;
	return NULL;
}

/* The string at d->at, which its opening quote precedes; pushes it. */
static struct token scan_string(struct decoder *d, const char *start)
{
	const char *plain = d->at; /* where the bytes begin that are still to be added */
	const char *at = plain;
	d->unescaped.len = 0;
	for (;;) {
		at += strcspn(at, "\"\\");
		if (*at == '\0')
			return token_error(at, "unexpected end of string");
		if (*at == '"')
			break;
		outbuf_add(&d->unescaped, plain, (size_t)(at - plain));
		const char *error = read_escape(d, &at);
		if (error != NULL)
			return token_error(at, error);
		plain = at;
	}
	luaL_checkstack(d->L, 1, "too many values");
	if (d->unescaped.len == 0) {
		lua_pushlstring(d->L, plain, (size_t)(at - plain));
	} else {
		outbuf_add(&d->unescaped, plain, (size_t)(at - plain));
		outbuf_push(&d->unescaped);
	}
	d->at = at + 1;
	return (struct token){ .type = TOKEN_STRING, .at = start };
}

/* --- numbers and words ------------------------------------------------------------------------ */

static bool is_digit(char c)
{
	return '0' <= c && c <= '9';
}

/* Whether it begins like a number that strtod() knows and JSON does not. */
static bool is_invalid_number(const char *at)
{
	if (*at == '+')
		return true;
	if (*at == '-')
		at++;
	if (*at == '0')
		return at[1] == 'x' || at[1] == 'X' || is_digit(at[1]);
	return strncasecmp(at, "inf", 3) == 0 || strncasecmp(at, "nan", 3) == 0;
}

static struct token scan_number(struct decoder *d)
{
	const char *start = d->at;
	char *end;
	double number = script_parse_number(start, &end);
	if (end == start)
		return token_error(start, "invalid number");
	d->at = end;
	return (struct token){ .type = TOKEN_NUMBER, .at = start, .number = number };
}

static struct token scan_word(struct decoder *d)
{
	const char *start = d->at;
	if (is_digit(*start) || *start == '-') {
		if (!d->cjson->decodes_invalid && is_invalid_number(start))
			return token_error(start, "invalid number");
		return scan_number(d);
	}
	if (strncmp(start, "true", 4) == 0) {
		d->at += 4;
		return (struct token){ .type = TOKEN_BOOLEAN, .at = start, .boolean = true };
	}
	if (strncmp(start, "false", 5) == 0) {
		d->at += 5;
		return (struct token){ .type = TOKEN_BOOLEAN, .at = start, .boolean = false };
	}
	if (strncmp(start, "null", 4) == 0) {
		d->at += 4;
		return (struct token){ .type = TOKEN_NULL, .at = start };
	}
	if (d->cjson->decodes_invalid && is_invalid_number(start))
		return scan_number(d);
	return token_error(start, "invalid token");
}

/* --- parsing ---------------------------------------------------------------------------------- */

static struct token next_token(struct decoder *d)
{
	static const char marks[] = "{}[]:,";
	static const enum token_type types[] = {
		TOKEN_OBJECT_BEGIN, TOKEN_OBJECT_END, TOKEN_ARRAY_BEGIN,
		TOKEN_ARRAY_END,    TOKEN_COLON,      TOKEN_COMMA,
	};
	d->at += strspn(d->at, " \t\n\r");
	const char *start = d->at;
	if (*start == '\0')
		return (struct token){ .type = TOKEN_END, .at = start };
	const char *mark = strchr(marks, *start);
	if (mark != NULL) {
		d->at++;
		return (struct token){ .type = types[mark - marks], .at = start };
	}
	if (*start != '"')
		return scan_word(d);
	d->at++;
	return scan_string(d, start);
}

static _Noreturn void refuse(struct decoder *d, const char *expected, const struct token *token)
{
	const char *found = token->type == TOKEN_ERROR ? token->error : token_names[token->type];
	luaL_error(d->L, "Expected %s but found %s at character %d", expected, found,
		   (int)(token->at - d->text) + 1);
	__builtin_unreachable();
}

static void enter(struct decoder *d)
{
	/* A table, a key and a value. */
	d->depth++;
	if (d->depth <= d->cjson->decode_depth && d->depth <= SCRIPT_NESTING_MAX &&
	    lua_checkstack(d->L, 4))
		return;
	luaL_error(d->L, "Found too many nested data structures (%d) at character %d", d->depth,
		   (int)(d->at - d->text));
}

static void parse_object(struct decoder *d)
{
	enter(d);
	lua_newtable(d->L);
	struct token token = next_token(d);
	while (token.type != TOKEN_OBJECT_END) {
		if (token.type != TOKEN_STRING)
			refuse(d, "object key string", &token);
		token = next_token(d);
		if (token.type != TOKEN_COLON)
			refuse(d, "colon", &token);
		token = next_token(d);
		parse_value(d, &token);
		lua_rawset(d->L, -3);
		token = next_token(d);
		if (token.type == TOKEN_OBJECT_END)
			break;
		if (token.type != TOKEN_COMMA)
			refuse(d, "comma or object end", &token);
		token = next_token(d);
		if (token.type == TOKEN_OBJECT_END)
			refuse(d, "object key string", &token);
	}
	d->depth--;
}

static void parse_array(struct decoder *d)
{
	enter(d);
	lua_newtable(d->L);
	if (d->cjson->marks_arrays) {
		lua_createtable(d->L, 0, 1);
		lua_pushboolean(d->L, true);
		lua_setfield(d->L, -2, CJSON_ARRAY_FIELD);
		lua_setmetatable(d->L, -2);
	}
	struct token token = next_token(d);
	for (lua_Integer i = 1; token.type != TOKEN_ARRAY_END; i++) {
		parse_value(d, &token);
		lua_rawseti(d->L, -2, i);
		token = next_token(d);
		if (token.type == TOKEN_ARRAY_END)
			break;
		if (token.type != TOKEN_COMMA)
			refuse(d, "comma or array end", &token);
		token = next_token(d);
		if (token.type == TOKEN_ARRAY_END)
			refuse(d, "value", &token);
	}
	d->depth--;
}

/* Pushes the value that begins with `token`; that of a string is pushed already. */
static void parse_value(struct decoder *d, const struct token *token)
{
	switch (token->type) {
	case TOKEN_STRING:
		return;
	case TOKEN_NUMBER:
		lua_pushnumber(d->L, token->number);
		return;
	case TOKEN_BOOLEAN:
		lua_pushboolean(d->L, token->boolean);
		return;
	case TOKEN_OBJECT_BEGIN:
		parse_object(d);
		return;
	case TOKEN_ARRAY_BEGIN:
		parse_array(d);
		return;
	case TOKEN_NULL:
		/* nil would make holes in arrays. */
		lua_pushlightuserdata(d->L, NULL);
		return;
	default:
		refuse(d, "value", token);
	}
}

int cjson_decode(lua_State *L)
{
	struct decoder d = { .L = L, .cjson = cjson_settings(L) };
	size_t len;
	luaL_argcheck(L, lua_gettop(L) == 1, 1, "expected 1 argument");
	d.text = luaL_checklstring(L, 1, &len);
	d.at = d.text;
	if (len >= 2 && (d.text[0] == '\0' || d.text[1] == '\0'))
		return luaL_error(L, "JSON parser does not support UTF-16 or UTF-32");
	luaL_checkstack(L, 4, "too many values");
	outbuf_init(&d.unescaped, L);
	struct token token = next_token(&d);
	parse_value(&d, &token);
	token = next_token(&d);
	if (token.type != TOKEN_END)
		refuse(&d, "the end", &token);
	return 1;
}
