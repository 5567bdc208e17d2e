/* Compiling Lua 5.1 source with the compiler of Lua 5.3. One pass over the tokens makes a copy with
 * the same line numbers, in which
 *
 *   - an escape that 5.1 does not know loses its backslash: "\." is ".", and "\x41" is "x41";
 *   - a vararg function that names `arg` begins with a declaration of it.
 *
 * `goto` is an ordinary name unless the source has a label. Nothing is validated here: malformed
 * source stays malformed, and the compiler reports it. */
#include <ctype.h>
#include <string.h>

#include "bulkhead/script/sandbox.h"
#include "script-local.h"

#define ARG_TABLE "local arg={n=_ENV.select('#',...),...};"
#define ARG_NIL "local arg;"

/* The compiler rejects deeper nesting (LUAI_MAXCCALLS). */
enum { FUNCTIONS_MAX = 200 };

/* A function whose `end` has not been reached. */
struct function {
	size_t blocks;   /* open `do` and `if` blocks */
	size_t prologue; /* offset in the copy of the blanks reserved for `arg`; 0: not vararg */
	bool is_in_body;
	bool is_vararg;
	bool uses_dots;
	bool needs_arg;      /* it names `arg`, or a function inside it does */
	bool may_see_arg;    /* `arg` has been named in it or in an enclosing function */
	bool may_shadow_arg; /* and that was before its body */
};

struct source {
	const char *at, *end;
	struct outbuf copy;
	struct function open[FUNCTIONS_MAX]; /* the first is the main chunk */
	unsigned depth;
	bool is_field; /* the last token was '.' or ':' */
	bool has_label;
	unsigned char *goto_token; /* see find_goto_token() */
};

/* ---- tokens ---- */

/* 0 beyond the end. */
static int peek(const struct source *s, size_t offset)
{
	return offset < (size_t)(s->end - s->at) ? (unsigned char)s->at[offset] : 0;
}

static void copy(struct source *s, size_t len)
{
	size_t left = (size_t)(s->end - s->at);
	len = len < left ? len : left;
	outbuf_add(&s->copy, s->at, len);
	s->at += len;
}

static bool is_known_escape(const struct source *s)
{
	int c = peek(s, 1);
	return isdigit(c) || (c != 0 && strchr("abfnrtv\\\"'\r\n", c) != NULL);
}

static void copy_string(struct source *s)
{
	int quote = peek(s, 0);
	copy(s, 1);
	while (s->at < s->end && *s->at != quote) {
		if (*s->at != '\\')
			copy(s, 1);
		else if (is_known_escape(s))
			copy(s, 2);
		else
			s->at++;
	}
	copy(s, 1);
}

/* The length of a long bracket such as "[==[" at `offset`; 0 if there is none. */
static size_t long_bracket(const struct source *s, size_t offset, int bracket)
{
	size_t len = 1;
	if (peek(s, offset) != bracket)
		return 0;
	while (peek(s, offset + len) == '=')
		len++;
	return peek(s, offset + len) == bracket ? len + 1 : 0;
}

/* False: none begins here. */
static bool copy_long_string(struct source *s)
{
	size_t bracket = long_bracket(s, 0, '['), len = bracket;
	if (bracket == 0)
		return false;
	while (s->at + len < s->end && long_bracket(s, len, ']') != bracket)
		len++;
	copy(s, len + bracket);
	return true;
}

static void copy_comment(struct source *s)
{
	copy(s, 2);
	if (copy_long_string(s))
		return;
	while (s->at < s->end && *s->at != '\n' && *s->at != '\r')
		copy(s, 1);
}

/* Of a name, a numeral or a run of dots or colons; anything else is taken byte by byte. */
static size_t token_length(const struct source *s)
{
	int first = peek(s, 0);
	size_t len = 0;
	if (first == '.' || first == ':') {
		while (len < 3 && peek(s, len) == first)
			len++;
		return len;
	}
	while (isalnum(peek(s, len)) || peek(s, len) == '_' ||
	       (isdigit(first) && peek(s, len) == '.'))
		len++;
	return len > 0 ? len : 1;
}

/* ---- functions ---- */

static void open_function(struct source *s)
{
	if (s->depth + 1 == FUNCTIONS_MAX) {
		copy(s, SIZE_MAX);
		return;
	}
	s->open[s->depth + 1] = (struct function){ .may_see_arg = s->open[s->depth].may_see_arg };
	s->depth++;
}

static void begin_body(struct source *s, struct function *f)
{
	f->is_in_body = true;
	f->may_shadow_arg = f->may_see_arg;
	if (!f->is_vararg)
		return;
	f->prologue = s->copy.len;
	memset(outbuf_reserve(&s->copy, strlen(ARG_TABLE)), ' ', strlen(ARG_TABLE));
	s->copy.len += strlen(ARG_TABLE);
}

/* In 5.1 `arg` is nil in a function that uses `...`. That nil never hides a variable of the script
 * here, which would break scripts written for 5.3. */
static void close_function(struct source *s)
{
	const struct function *f = &s->open[s->depth--];
	if (!f->needs_arg)
		return;
	if (f->prologue == 0)
		s->open[s->depth].needs_arg = true;
	else if (!f->uses_dots)
		memcpy(s->copy.data + f->prologue, ARG_TABLE, strlen(ARG_TABLE));
	else if (!f->may_shadow_arg)
		memcpy(s->copy.data + f->prologue, ARG_NIL, strlen(ARG_NIL));
}

static bool is(const char *token, size_t len, const char *word)
{
	return len == strlen(word) && memcmp(token, word, len) == 0;
}

static void copy_token(struct source *s)
{
	struct function *f = &s->open[s->depth];
	const char *token = s->at;
	size_t len = token_length(s);
	copy(s, len);
	if (is(token, len, "function"))
		open_function(s);
	else if (is(token, len, ")") && !f->is_in_body)
		begin_body(s, f);
	else if (is(token, len, "...") && !f->is_in_body)
		f->is_vararg = true;
	else if (is(token, len, "..."))
		f->uses_dots = true;
	else if (is(token, len, "arg") && !s->is_field)
		f->needs_arg = f->may_see_arg = true;
	else if (is(token, len, "do") || is(token, len, "if"))
		f->blocks++;
	else if (is(token, len, "end") && f->blocks > 0)
		f->blocks--;
	else if (is(token, len, "end") && s->depth > 0)
		close_function(s);
	else if (is(token, len, "::"))
		s->has_label = true;
	s->is_field = is(token, len, ".") || is(token, len, ":");
}

/* ---- compiling ---- */

void *luaS_newlstr(lua_State *L, const char *text, size_t len);

/* The lexer knows a reserved word by a token number in the header of its interned string
 * (TString.extra, after a pointer and two bytes). These strings are never collected. */
static unsigned char *find_goto_token(lua_State *L)
{
	return (unsigned char *)luaS_newlstr(L, "goto", strlen("goto")) + sizeof(void *) + 2;
}

/* Returns the userdata that holds the copy. */
static int translate(lua_State *L)
{
	struct source *s = lua_touserdata(L, 1);
	s->goto_token = find_goto_token(L);
	outbuf_init(&s->copy, L);
	(void)outbuf_reserve(&s->copy, (size_t)(s->end - s->at));
	while (s->at < s->end) {
		if (isspace(peek(s, 0)))
			copy(s, 1);
		else if (*s->at == '"' || *s->at == '\'')
			copy_string(s);
		else if (*s->at == '-' && peek(s, 1) == '-')
			copy_comment(s);
		else if (!copy_long_string(s))
			copy_token(s);
	}
	return 1;
}

static bool contains(const char *text, size_t len, const char *word)
{
	return len > 0 && memmem(text, len, word, strlen(word)) != NULL;
}

int script_sandbox_load(lua_State *L, const char *text, size_t len, const char *name)
{
	if (!contains(text, len, "\\") && !contains(text, len, "...") &&
	    !contains(text, len, "goto"))
		return luaL_loadbufferx(L, text, len, name, "t");
	struct source s = { .at = text, .end = text + len };
	lua_pushcfunction(L, translate);
	lua_pushlightuserdata(L, &s);
	int status = lua_pcall(L, 1, 1, 0);
	if (status != LUA_OK)
		return status;
	unsigned char token = *s.goto_token;
	if (!s.has_label)
		*s.goto_token = 0;
	status = luaL_loadbufferx(L, s.copy.data, s.copy.len, name, "t");
	*s.goto_token = token;
	lua_remove(L, -2);
	return status;
}
