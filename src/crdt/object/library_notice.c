/* The encoding of crdt/library.h. */
#include "bulkhead/crdt/library.h"

#include "bulkhead/store/catalog.h"

void library_notice_put(struct buf *out, const struct library_notice *notice)
{
	const struct definition_notice head = { .type = notice->kind,
						.name = notice->name,
						.state = notice->state };
	definition_notice_put(out, &head);
	if (notice->kind != NOTICE_BODY)
		return;
	wire_put_varint(out, notice->code_len);
	wire_put_varint(out, notice->functions);
	buf_append(out, notice->data.ptr, notice->data.len);
}

static bool read_body(struct wire *in, struct library_notice *n)
{
	uint8_t sha[HASH_SHA1_SIZE];
	uint64_t code_len = wire_varint(in), functions = wire_varint(in);
	n->code_len = (uint32_t)code_len;
	n->functions = (uint32_t)functions;
	n->data = wire_take(in, in->left);
	const bool is_of_search = catalog_kind_of(n->name.ptr, n->name.len) != CATALOG_NONE;
	if (code_len > SCRIPT_BYTES_MAX || (functions == 0) != is_of_search ||
	    functions > FUNCTIONS_MAX || n->data.len > LIBRARY_REPLICATED_BYTES_MAX ||
	    !library_is_valid((uint32_t)n->name.len, n->code_len, n->functions, n->data.ptr,
			      n->data.len))
		return false;
	hash_sha1(n->data.ptr + n->name.len, n->code_len, sha);
	return memcmp(n->data.ptr, n->name.ptr, n->name.len) == 0 &&
	       memcmp(sha, &n->state.tie, sizeof(n->state.tie)) == 0;
}

bool library_notice_read(struct wire *in, struct library_notice *ret)
{
	struct definition_notice n;
	if (!definition_notice_read(in, &n))
		return false;
	struct wire body = wire_of(n.body);
	*ret = (struct library_notice){ .kind = n.type, .name = n.name, .state = n.state };
	return wire_require(in, n.name.len <= SCRIPT_BYTES_MAX &&
					(n.type != NOTICE_BODY || read_body(&body, ret)));
}
