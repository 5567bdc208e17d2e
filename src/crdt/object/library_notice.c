/* The order and the encoding of crdt/library.h. */
#include "bulkhead/crdt/library.h"

#include "bulkhead/store/scripts.h"

int library_state_compare(const struct library_state *a, const struct library_state *b)
{
	if (a->version != b->version)
		return a->version < b->version ? -1 : 1;
	if (a->is_present != b->is_present)
		return a->is_present ? 1 : -1;
	return (a->tie > b->tie) - (a->tie < b->tie);
}

void library_notice_put(struct buf *out, const struct library_notice *notice)
{
	wire_put_u8(out, notice->kind);
	wire_put_bytes(out, notice->name);
	wire_put_varint(out, notice->state.version);
	wire_put_u8(out, notice->state.is_present);
	wire_put_u64(out, notice->state.tie);
	if (notice->kind != LIBRARY_BODY)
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
	if (!n->state.is_present || code_len > SCRIPT_BYTES_MAX || functions == 0 ||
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
	unsigned kind = wire_u8(in);
	*ret = (struct library_notice){ .kind = kind, .name = wire_bytes(in) };
	struct library_state *s = &ret->state;
	s->version = wire_varint(in);
	s->is_present = wire_u8(in) != 0;
	s->tie = wire_u64(in);
	bool is_valid = kind <= LIBRARY_BODY && ret->name.len > 0 &&
			ret->name.len <= SCRIPT_BYTES_MAX && s->version <= INT64_MAX &&
			(s->is_present || (s->version > 0 && s->tie <= INT64_MAX));
	return wire_require(in, is_valid && (kind != LIBRARY_BODY || read_body(in, ret)) &&
					in->left == 0);
}
