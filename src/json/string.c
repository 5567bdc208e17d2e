/* A canonical string escapes only quotes, backslashes and control characters, in the shortest
 * way. */
#include "bulkhead/base/num.h"
#include "bulkhead/json/print.h"
#include "scan.h"

static const char letters[] = "\"\\bfnrt/", meanings[] = "\"\\\b\f\n\r\t/";

enum { HIGH_SURROGATE = 0xd800, LOW_SURROGATE = 0xdc00, SURROGATES = 0x400 };

static bool read_code_unit(const char *at, const char *end, uint32_t *ret)
{
	uint8_t unit[2];
	if (end - at < ESCAPE_BYTES_MAX || at[0] != '\\' || at[1] != 'u' ||
	    !num_parse_hex(at + 2, sizeof(unit), unit))
		return false;
	*ret = (uint32_t)unit[0] << 8 | unit[1];
	return true;
}

const char *json_read_escape(const char *at, const char *end, uint32_t *ret_code)
{
	const char *letter = end - at >= 2 ? memchr(letters, at[1], sizeof(letters) - 1) : NULL;
	uint32_t code, low;
	if (letter != NULL) {
		*ret_code = (uint8_t)meanings[letter - letters];
		return at + 2;
	}
	if (!read_code_unit(at, end, &code) || code - LOW_SURROGATE < SURROGATES)
		return NULL;
	if (code - HIGH_SURROGATE < SURROGATES) {
		at += ESCAPE_BYTES_MAX;
		if (!read_code_unit(at, end, &low) || low - LOW_SURROGATE >= SURROGATES)
			return NULL;
		code = 0x10000 + (code - HIGH_SURROGATE) * SURROGATES + (low - LOW_SURROGATE);
	}
	*ret_code = code;
	return at + ESCAPE_BYTES_MAX;
}

size_t json_write_character(char to[ESCAPE_BYTES_MAX], uint32_t code)
{
	if (code >= 0x80) {
		const size_t len = code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
		for (size_t i = len - 1; i > 0; i--, code >>= 6)
			to[i] = (char)(0x80 | (code & 0x3f));
		to[0] = (char)(0xf00u >> len | code);
		return len;
	}
	if (code >= ' ' && code != '"' && code != '\\') {
		to[0] = (char)code;
		return 1;
	}
	const char *meaning = memchr(meanings, (int)code, sizeof(meanings) - 1);
	char escape[] = "\\u0000";
	if (meaning != NULL)
		escape[1] = letters[meaning - meanings];
	else
		num_format_hex(escape + 4, &(uint8_t){ (uint8_t)code }, 1);
	memcpy(to, escape, ESCAPE_BYTES_MAX);
	return meaning != NULL ? 2 : ESCAPE_BYTES_MAX;
}

size_t json_character_bytes(const char *at)
{
	const uint8_t first = (uint8_t)at[0];
	if (first == '\\')
		return at[1] == 'u' ? ESCAPE_BYTES_MAX : 2;
	return first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
}

const char *json_skip_utf8(const char *at, const char *end)
{
	static const uint32_t smallest[] = { 0, 0, 0x80, 0x800, 0x10000 };
	const uint8_t first = (uint8_t)at[0];
	if (first < 0xc2 || first > 0xf4)
		return NULL;
	const size_t len = json_character_bytes(at);
	uint32_t code = first & 0x7fu >> len;
	if ((size_t)(end - at) < len)
		return NULL;
	for (size_t i = 1; i < len; i++) {
		if ((at[i] & 0xc0) != 0x80)
			return NULL;
		code = code << 6 | (at[i] & 0x3f);
	}
	if (code < smallest[len] || code > 0x10ffff || code - HIGH_SURROGATE < 2 * SURROGATES)
		return NULL;
	return at + len;
}

void json_encode_string(struct buf *out, struct json_bytes bytes)
{
	buf_append(out, "\"", 1);
	for (size_t i = 0; i < bytes.len; i++) {
		buf_reserve(out, ESCAPE_BYTES_MAX);
		if (bytes.ptr[i] & 0x80)
			out->data[out->len++] = bytes.ptr[i];
		else
			out->len +=
				json_write_character(out->data + out->len, (uint8_t)bytes.ptr[i]);
	}
	buf_append(out, "\"", 1);
}

static void decode_text(struct buf *out, struct json_value text)
{
	const char *at = text.text + 1, *end = text.text + text.len - 1;
	for (;;) {
		const char *escape = scan_string(at, end, false);
		uint32_t code = 0;
		buf_append(out, at, (size_t)(escape - at));
		if (escape == end)
			return;
		(void)json_read_escape(escape, end, &code);
		buf_append(out, &(char){ (char)code }, 1);
		at = escape + json_character_bytes(escape);
	}
}

void json_decode_string(struct buf *out, struct json_value string)
{
	struct json_run run;
	if (string.source == NULL) {
		decode_text(out, string);
		return;
	}
	for (bool has_run = string.source->seek(string.node, &(uint32_t){ 0 }, &run); has_run;
	     has_run = string.source->next(&run))
		decode_text(out, run.text);
}
