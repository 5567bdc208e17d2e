/* libFuzzer target for the parsers of JSON text, of CBOR and of paths.
 *
 * Input: a path, a newline, and a document, which is tried as text and as CBOR. Properties: what
 * the parser returns is canonical and parses to itself, also with white space; each match of the
 * path is at its location.
 */
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/json/location.h"
#include "bulkhead/json/number.h"
#include "bulkhead/json/parse.h"
#include "bulkhead/json/path.h"
#include "bulkhead/json/print.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct json_value root;

static bool check_match(struct json_selection *s, struct json_value match)
{
	struct json_value found;
	s->work -= (int64_t)root.len;
	BH_ASSERT(json_locate(root, json_bytes_of(s->location), &found));
	BH_ASSERT(found.text == match.text && found.len == match.len);
	return true;
}

static void check_printing(void)
{
	static struct buf text, scratch;
	const struct json_format format = { { "\t", 1 }, { "\r\n", 2 }, { " ", 1 } };
	struct json_parsed again;
	buf_clear(&text);
	(void)json_print_formatted(&text, root, &format);
	BH_ASSERT(json_print_formatted(NULL, root, &format) == text.len);
	BH_ASSERT(json_parse(json_bytes_of(&text), &scratch, &again));
	BH_ASSERT(again.value.len == root.len &&
		  memcmp(again.value.text, root.text, root.len) == 0);
	BH_ASSERT(json_equals(root, again.value, true, &(int64_t){ INT64_MAX }));
	buf_clear(&text);
	if (json_narrow_arrays(&text, root, (enum json_precision)(root.len % 4)))
		BH_ASSERT(json_is_canonical(json_text(text.data, text.len), JSON_DEPTH_MAX));
}

static void try_document(const struct json_path *path, struct json_bytes input)
{
	static struct buf scratch, location;
	struct json_parsed parsed;
	if (!json_parse(input, &scratch, &parsed)) {
		BH_ASSERT(!json_is_canonical(json_text(input.ptr, input.len), JSON_DEPTH_MAX));
		return;
	}
	char *exact = mem_memdup(parsed.value.text, parsed.value.len); /* for ASan */
	root = json_text(exact, parsed.value.len);
	BH_ASSERT(json_is_canonical(root, parsed.depth));
	check_printing();
	if (path->error == NULL)
		(void)json_path_select(path, root,
				       &(struct json_selection){ check_match, &location, 1 << 18 });
	mem_free(exact);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct buf nodes, literals, converted;
	struct json_path path = { .nodes = &nodes, .literals = &literals };
	const uint8_t *newline = size > 0 ? memchr(data, '\n', size) : NULL;
	if (newline == NULL)
		return 0;
	const size_t len = (size_t)(newline - data);
	const struct json_bytes document = { (const char *)newline + 1, size - len - 1 };
	char *exact = mem_memdup(data, len);
	(void)json_path_compile(&path, (struct json_bytes){ exact, len });
	mem_free(exact);
	try_document(&path, document);
	buf_clear(&converted);
	if (json_from_cbor(document, 1 << 20, &converted))
		try_document(&path, json_bytes_of(&converted));
	return 0;
}
