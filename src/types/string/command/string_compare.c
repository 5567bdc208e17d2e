/* Strings compared with a value or by their digests: DIGEST, DELEX, DELIFEQ, and SET's IFEQ, IFNE,
 * IFDEQ and IFDNE. A digest is XXH3's, as 16 hexadecimal digits. */
#include <endian.h>
#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/string/command/string_options.h"

enum { DIGEST_DIGITS = 16 };

static uint64_t digest_of(const struct entry *e)
{
	char digits[NUM_I64_MAX];
	uint64_t len;
	const uint8_t *bytes = entry_string(e, digits, &len);
	return hash_xxh3(bytes, len);
}

void run_digest(struct exec *x)
{
	char text[DIGEST_DIGITS + 1];
	struct entry *e;
	if (!lookup_read(x, 1, TYPE_STRING, &e))
		return;
	if (e == NULL) {
		resp_write_nil(x->reply, x->resp);
		return;
	}
	x->ends_run = true;
	const uint64_t digest = htobe64(digest_of(e));
	num_format_hex(text, (const uint8_t *)&digest, sizeof(digest));
	resp_write_bulk(x->reply, text, DIGEST_DIGITS);
}

/* ---- conditions ---- */

static bool read_digest(struct exec *x, const struct arg *a, uint64_t *ret)
{
	uint64_t digest;
	if (a->len != DIGEST_DIGITS ||
	    !num_parse_hex((const char *)a->ptr, sizeof(digest), (uint8_t *)&digest))
		return refuse(x, "ERR must be exactly 16 hexadecimal characters");
	*ret = be64toh(digest);
	return true;
}

bool string_compare_option(struct exec *x, uint32_t *i, struct string_condition *ret)
{
	static const char *const words[] = { "ifeq", "ifne", "ifdeq", "ifdne" };
	const struct arg *a = &x->argv[*i];
	unsigned w = 0;
	while (w < 4 && !exec_arg_is(a, words[w]))
		w++;
	if (w == 4 || *i + 1 >= x->argc)
		return false;
	struct string_condition c = { .kind = IF_EQUAL + w, .arg = *i + 1 };
	if (c.kind >= IF_DIGEST && !read_digest(x, &x->argv[c.arg], &c.digest))
		return false;
	x->ends_run = c.kind >= IF_DIGEST;
	*ret = c;
	*i = c.arg;
	return true;
}

static bool equals(const struct entry *e, const struct arg *a)
{
	char digits[NUM_I64_MAX];
	uint64_t len;
	const uint8_t *bytes = entry_string(e, digits, &len);
	return len == a->len && (len == 0 || memcmp(bytes, a->ptr, len) == 0);
}

bool string_condition_holds(const struct exec *x, const struct string_condition *c,
			    const struct entry *e)
{
	switch (c->kind) {
	case IF_ABSENT:
		return e == NULL;
	case IF_PRESENT:
		return e != NULL;
	case IF_EQUAL:
		return e != NULL && equals(e, &x->argv[c->arg]);
	case IF_NOT_EQUAL:
		return e == NULL || !equals(e, &x->argv[c->arg]);
	case IF_DIGEST:
		return e != NULL && digest_of(e) == c->digest;
	case IF_NOT_DIGEST:
		return e == NULL || digest_of(e) != c->digest;
	default:
		return true;
	}
}

/* ---- DELEX, DELIFEQ ---- */

static bool read_condition(struct exec *x, struct string_condition *ret)
{
	uint32_t i = 2;
	if (x->argc == 2)
		return true;
	if (x->argc != 4)
		return refuse_arity(x);
	if (string_compare_option(x, &i, ret))
		return true;
	if (!x->is_error)
		exec_error(x, "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
	return false;
}

void run_delex(struct exec *x)
{
	struct string_condition c = { .kind = CONDITION_NONE };
	struct key k;
	if (!read_condition(x, &c))
		return;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup_write(x, &k);
	if (e != NULL && c.kind != CONDITION_NONE && entry_type(e) != TYPE_STRING) {
		exec_error(x, "ERR Key should be of string type if conditions are specified");
		return;
	}
	bool removes = e != NULL && string_condition_holds(x, &c, e);
	if (removes)
		mut_key_remove(x->sh, x->db, &k, e, REMOVE_DELETED);
	resp_write_int(x->reply, removes);
}

void run_delifeq(struct exec *x)
{
	struct key k;
	struct entry *e;
	if (!lookup_write(x, 1, TYPE_STRING, &k, &e))
		return;
	bool removes = e != NULL && equals(e, &x->argv[2]);
	if (removes)
		mut_key_remove(x->sh, x->db, &k, e, REMOVE_DELETED);
	resp_write_int(x->reply, removes);
}
