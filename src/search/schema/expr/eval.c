/* Evaluates an expression. It cannot be interrupted, so its time is bounded instead: each operation
 * is linear in its operands, and their total length is limited. */
#include "expr-local.h"

#include <math.h>

#include "bulkhead/search/schema/arguments.h"

enum {
	OPERAND_BYTES_MAX = 256 << 20,
	TEST_HEAP_BYTES = 64 << 20,
	MATCHED_TERMS_MAX = 100,
};

struct evaluation {
	const struct expr *expr;
	const struct expr_value *values;
	struct expr_heap *heap;
	uint64_t operand_bytes;
	bool allows_missing;
	struct search_error *error;
};

static bool evaluate(struct evaluation *ev, const struct expr_node *node, struct expr_value *out);

static bool calculate(struct evaluation *ev, enum expr_operator op, struct expr_value *left,
		      const struct expr_value *right)
{
	double a, b;
	if (!expr_to_number(left, &a) || !expr_to_number(right, &b))
		return search_fail(ev->error, "Could not convert value to a number");
	*left = expr_number(op == OPERATOR_ADD        ? a + b
			    : op == OPERATOR_SUBTRACT ? a - b
			    : op == OPERATOR_MULTIPLY ? a * b
			    : op == OPERATOR_DIVIDE   ? a / b
			    : op == OPERATOR_MODULO   ? fmod(a, b)
						      : pow(a, b));
	return true;
}

/* Converts `v` if it is compared with a number. Returns false if it cannot be. */
static bool coerce(struct expr_value *v, const struct expr_value *other)
{
	double number;
	if (other->type != EXPR_NUMBER || v->type == EXPR_NULL)
		return true;
	if (!expr_to_number(v, &number))
		return false;
	*v = expr_number(number);
	return true;
}

static bool is_nan(const struct expr_value *v)
{
	return v->type == EXPR_NUMBER && isnan(v->number);
}

static bool compare(struct evaluation *ev, enum expr_operator op, struct expr_value *left,
		    struct expr_value *right)
{
	if (left->type == EXPR_MISSING || right->type == EXPR_MISSING) {
		*left = expr_number(false);
		return true;
	}
	const bool is_comparable = coerce(left, right) && coerce(right, left);
	if (!is_comparable && op != OPERATOR_EQUAL && op != OPERATOR_UNEQUAL) {
		struct arg text = expr_text(left->type == EXPR_NUMBER ? right : left);
		return search_fail(ev->error, "Error converting string '%.*s' to number",
				   WORD_PRINT(text));
	}
	const int order = expr_order(left, right);
	*left = expr_number(op == OPERATOR_EQUAL            ? order == 0
			    : op == OPERATOR_UNEQUAL        ? order != 0
			    : is_nan(left) || is_nan(right) ? false
			    : op == OPERATOR_AT_MOST        ? order <= 0
			    : op == OPERATOR_AT_LEAST       ? order >= 0
			    : op == OPERATOR_LESS           ? order < 0
							    : order > 0);
	return true;
}

/* Combines `left` with the next operand of a chain. */
static bool combine(struct evaluation *ev, struct expr_value *left, const struct expr_node *operand)
{
	const enum expr_operator op = operand->joined_by;
	if (op == OPERATOR_OR || op == OPERATOR_AND) {
		if (expr_is_true(left) == (op == OPERATOR_AND) && !evaluate(ev, operand, left))
			return false;
		*left = expr_number(expr_is_true(left));
		return true;
	}
	struct expr_value right = { 0 };
	if (!evaluate(ev, operand, &right))
		return false;
	return op >= OPERATOR_ADD ? calculate(ev, op, left, &right) : compare(ev, op, left, &right);
}

static bool evaluate_chain(struct evaluation *ev, const struct expr_node *operand,
			   struct expr_value *out)
{
	bool is_good = evaluate(ev, operand, out);
	while (is_good && (operand = operand->next) != NULL)
		is_good = combine(ev, out, operand);
	return is_good;
}

static bool check_types(const struct expr_call *call)
{
	const char *types = call->function->types;
	for (uint32_t i = 0; i < call->count && types[i] != '\0'; i++) {
		const bool is_string = types[i] == 's';
		if (types[i] != '.' &&
		    call->args[i].type != (is_string ? EXPR_STRING : EXPR_NUMBER))
			return search_fail(
				call->error,
				"Invalid type for argument %u in function '%s'. Expected %s", i,
				call->function->name, is_string ? "string" : "number");
	}
	return true;
}

static bool evaluate_call(struct evaluation *ev, const struct expr_node *node,
			  struct expr_value *out)
{
	struct expr_call call = {
		.function = node->function,
		.heap = ev->heap,
		.error = ev->error,
		.result.type = EXPR_NULL,
	};
	struct expr_value *args = expr_call_take(&call, node->argument_count * sizeof(*args));
	if (args == NULL)
		return false;
	for (const struct expr_node *child = node->child; child != NULL; child = child->next) {
		if (!evaluate(ev, child, &args[call.count++]))
			return false;
	}
	call.args = args;
	if (!check_types(&call) || !node->function->run(&call))
		return false;
	*out = call.result;
	return true;
}

static bool evaluate_terms(struct evaluation *ev, const struct expr_node *node,
			   struct expr_value *out)
{
	struct expr_value argument = { 0 };
	double limit;
	if (node->child != NULL && !evaluate(ev, node->child, &argument))
		return false;
	if (!expr_to_number(&argument, &limit) || !(limit >= 1 && limit <= MATCHED_TERMS_MAX))
		limit = MATCHED_TERMS_MAX;
	*out = ev->values[node->property];
	if (out->type != EXPR_ARRAY || out->len == 0)
		*out = (struct expr_value){ .type = EXPR_NULL };
	else if (out->len > limit)
		out->len = (uint32_t)limit;
	return true;
}

/* Unlike evaluate(), this always allows a missing result. */
static bool evaluate_node(struct evaluation *ev, const struct expr_node *node,
			  struct expr_value *out)
{
	const struct expr_node *child = node->child;
	switch (node->kind) {
	case NODE_LITERAL:
		*out = node->literal;
		break;
	case NODE_PROPERTY:
		*out = ev->values[node->property];
		break;
	case NODE_NOT:
		if (!evaluate(ev, child, out))
			return false;
		*out = expr_number(!expr_is_true(out));
		break;
	case NODE_EXISTS:
		if (!evaluate_node(ev, child, out))
			return false;
		*out = expr_number(out->type != EXPR_MISSING);
		break;
	case NODE_CASE:
		return evaluate(ev, child, out) &&
		       evaluate(ev, expr_is_true(out) ? child->next : child->next->next, out);
	case NODE_CHAIN:
		return evaluate_chain(ev, child, out);
	case NODE_CALL:
		return evaluate_call(ev, node, out);
	case NODE_TERMS:
		return evaluate_terms(ev, node, out);
	}
	return true;
}

static bool evaluate(struct evaluation *ev, const struct expr_node *node, struct expr_value *out)
{
	if (!evaluate_node(ev, node, out))
		return false;
	if (out->type == EXPR_MISSING && !ev->allows_missing)
		return search_fail(ev->error,
				   "Could not find the value for a parameter name, consider using "
				   "EXISTS if applicable for %.*s",
				   WORD_PRINT(ev->expr->properties[node->property]));
	ev->operand_bytes += expr_value_bytes(out);
	return ev->operand_bytes <= OPERAND_BYTES_MAX ||
	       search_fail(ev->error, "An expression reads at most %d MiB of one row",
			   OPERAND_BYTES_MAX >> 20);
}

bool expr_eval(const struct expr *e, const struct expr_value *values, struct expr_heap *heap,
	       struct expr_value *out, struct search_error *error)
{
	struct evaluation ev = { .expr = e, .values = values, .heap = heap, .error = error };
	struct expr_value result = { 0 };
	if (!evaluate(&ev, e->root, &result))
		return false;
	*out = result;
	return true;
}

bool expr_test(const struct expr *e, const struct expr_value *values)
{
	struct expr_heap heap = { .bytes_max = TEST_HEAP_BYTES };
	struct expr_value result = { 0 };
	struct search_error error;
	struct evaluation ev = { e, values, &heap, .allows_missing = true, .error = &error };
	bool is_true = evaluate(&ev, e->root, &result) && expr_is_true(&result);
	expr_heap_fini(&heap);
	return is_true;
}
