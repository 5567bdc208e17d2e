/* Conversions and the order of values, and the heap for computed ones. */
#include "expr-local.h"

#include <math.h>
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/search/schema/arguments.h"

enum { BLOCK_BYTES = 1000 };

#define ORDER(a, b) (((a) > (b)) - ((a) < (b)))

struct expr_block {
	struct expr_block *next;
	size_t size, used;
	uint8_t bytes[];
};

struct arg expr_text(const struct expr_value *v)
{
	return v->type == EXPR_STRING && v->len > 0 ? (struct arg){ v->ptr, v->len } : word_of("");
}

bool expr_to_number(const struct expr_value *v, double *out)
{
	if (v->type == EXPR_STRING)
		return num_parse_double((const char *)v->ptr, v->len, out);
	if (v->type == EXPR_NUMBER)
		*out = v->number;
	return v->type == EXPR_NUMBER;
}

size_t expr_format_number(char dst[EXPR_NUMBER_MAX], double number)
{
	if (number >= -0x1p63 && number < 0x1p63 && (double)(int64_t)number == number)
		return num_format_i64(dst, (int64_t)number);
	/* The sign of a NaN depends on the processor. */
	return (size_t)snprintf(dst, EXPR_NUMBER_MAX, "%.12g", isnan(number) ? NAN : number);
}

bool expr_is_true(const struct expr_value *v)
{
	return v->type == EXPR_NUMBER ? v->number != 0 : v->len > 0;
}

size_t expr_value_bytes(const struct expr_value *v)
{
	if (v->type != EXPR_ARRAY)
		return v->len;
	size_t bytes = v->len * sizeof(*v);
	for (uint32_t i = 0; i < v->len; i++)
		bytes += expr_value_bytes(&v->items[i]);
	return bytes;
}

static int order_arrays(const struct expr_value *a, const struct expr_value *b)
{
	for (uint32_t i = 0; i < a->len && i < b->len; i++) {
		int order = expr_order(&a->items[i], &b->items[i]);
		if (order != 0)
			return order;
	}
	return ORDER(a->len, b->len);
}

int expr_order(const struct expr_value *a, const struct expr_value *b)
{
	if (a->type != b->type)
		return ORDER(a->type, b->type);
	if (a->type == EXPR_ARRAY)
		return order_arrays(a, b);
	if (a->type == EXPR_NUMBER && isunordered(a->number, b->number))
		return ORDER(isnan(a->number) != 0, isnan(b->number) != 0);
	if (a->type == EXPR_NUMBER)
		return ORDER(a->number, b->number);
	int order = word_compare(expr_text(a), expr_text(b));
	return ORDER(order, 0);
}

void *expr_heap_take(struct expr_heap *h, size_t n)
{
	const size_t alignment = _Alignof(struct expr_value);
	if (n > UINT32_MAX || h->bytes + n > h->bytes_max) {
		h->has_refused = true;
		return NULL;
	}
	n = (n + alignment - 1) / alignment * alignment;
	struct expr_block *b = h->blocks;
	if (b == NULL || n > b->size - b->used) {
		size_t size = n > BLOCK_BYTES ? n : BLOCK_BYTES;
		b = mem_alloc(sizeof(*b) + size);
		*b = (struct expr_block){ .next = h->blocks, .size = size };
		h->blocks = b;
	}
	h->bytes += n;
	b->used += n;
	return b->bytes + b->used - n;
}

void expr_heap_clear(struct expr_heap *h)
{
	struct expr_block *b;
	while ((b = h->blocks) != NULL && (b->next != NULL || b->size > BLOCK_BYTES)) {
		h->blocks = b->next;
		mem_free(b);
	}
	if (b != NULL)
		b->used = 0;
	h->bytes = 0;
}

void expr_heap_fini(struct expr_heap *h)
{
	expr_heap_clear(h);
	mem_free(h->blocks);
	h->blocks = NULL;
}

void *expr_call_take(struct expr_call *call, size_t n)
{
	void *p = expr_heap_take(call->heap, n);
	if (p == NULL)
		search_fail(call->error, "Function '%s' exceeds the memory limit of expressions",
			    call->function->name);
	return p;
}
