/* Each request is one command. Keys, values and elements are stored as canonical JSON. */
#include <stdlib.h>

#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/resp/writer.h"
#include "maelstrom.h"

enum { FIELDS_MAX = 3, OPERATIONS_MAX = 3 };

struct operation {
	const char *type;
	const char *fields[FIELDS_MAX];
	json_t *(*serve)(char *const *field);
};

struct workload {
	const char *name;
	struct operation operations[OPERATIONS_MAX];
};

/* ---- replies ---- */

struct reply {
	struct resp_head head;
	struct slice text; /* of a bulk string or an error */
};

static struct reply next_reply(struct wire *in)
{
	struct reply r = { 0 };
	enum resp_read result = resp_read_head((const char *)in->at, in->left, &r.head);
	BH_ASSERT(result == RESP_READ_DONE);
	const struct slice line = wire_take(in, r.head.bytes);
	if (r.head.type == '-') {
		r.text = (struct slice){ line.ptr + 1, (uint64_t)r.head.value };
	} else if (r.head.type == '$' && !r.head.is_nil) {
		r.text = wire_take(in, (uint64_t)r.head.value);
		(void)wire_take(in, strlen("\r\n"));
	}
	return r;
}

static struct reply reply_of(struct slice bytes)
{
	struct wire in = wire_of(bytes);
	return next_reply(&in);
}

static json_t *value_of(struct reply r)
{
	return json_loadb((const char *)r.text.ptr, r.text.len, JSON_DECODE_ANY | JSON_ALLOW_NUL,
			  NULL);
}

/* A command that fails has changed nothing, so the error is definite. */
static json_t *acknowledge(struct reply r, const char *type)
{
	if (r.head.type != '-')
		return json_pack("{s:s}", "type", type);
	return json_pack("{s:s, s:i, s:s%}", "type", "error", "code", ERROR_ABORT, "text",
			 r.text.ptr, (size_t)r.text.len);
}

static json_t *read_ok(json_t *value)
{
	return json_pack("{s:s, s:o}", "type", "read_ok", "value", value);
}

/* ---- operations ---- */

static json_t *kv_read(char *const *field)
{
	const struct reply r = reply_of(node_run("GET", field[0], NULL));
	return r.head.is_nil ? message_error(ERROR_NO_KEY, "no such key") : read_ok(value_of(r));
}

static json_t *kv_write(char *const *field)
{
	return acknowledge(reply_of(node_run("SET", field[0], field[1], NULL)), "write_ok");
}

static json_t *kv_cas(char *const *field)
{
	const struct slice from = { (const uint8_t *)field[1], strlen(field[1]) };
	const struct reply old =
		reply_of(node_run("SET", field[0], field[2], "IFEQ", field[1], "GET", NULL));
	if (old.head.is_nil)
		return message_error(ERROR_NO_KEY, "no such key");
	if (old.head.type == '$' && !slice_equals(old.text, from))
		return message_error(ERROR_PRECONDITION, "the key has another value");
	return acknowledge(old, "cas_ok");
}

static json_t *set_add(char *const *field)
{
	return acknowledge(reply_of(node_run("SADD", "set", field[0], NULL)), "add_ok");
}

static json_t *set_read(char *const *field)
{
	struct wire in = wire_of(node_run("SMEMBERS", "set", NULL));
	json_t *elements = json_array();
	(void)field;
	for (int64_t left = next_reply(&in).head.value; left > 0; left--)
		json_array_append_new(elements, value_of(next_reply(&in)));
	return read_ok(elements);
}

static json_t *counter_add(char *const *field)
{
	int64_t delta;
	if (!num_parse_i64(field[0], strlen(field[0]), &delta))
		return message_error(ERROR_MALFORMED, "delta must be an integer");
	return acknowledge(reply_of(node_run("INCRBY", "counter", field[0], NULL)), "add_ok");
}

static json_t *counter_grow(char *const *field)
{
	if (field[0][0] == '-')
		return message_error(ERROR_MALFORMED, "delta must not be negative");
	return counter_add(field);
}

static json_t *counter_read(char *const *field)
{
	const struct reply r = reply_of(node_run("GET", "counter", NULL));
	(void)field;
	return read_ok(r.head.is_nil ? json_integer(0) : value_of(r));
}

static const struct workload workloads[] = {
	{ "lin-kv",
	  { { "read", { "key" }, kv_read },
	    { "write", { "key", "value" }, kv_write },
	    { "cas", { "key", "from", "to" }, kv_cas } } },
	{ "g-set", { { "add", { "element" }, set_add }, { "read", { NULL }, set_read } } },
	{ "g-counter",
	  { { "add", { "delta" }, counter_grow }, { "read", { NULL }, counter_read } } },
	{ "pn-counter",
	  { { "add", { "delta" }, counter_add }, { "read", { NULL }, counter_read } } },
};

const struct workload *workload_find(const char *name)
{
	for (size_t i = 0; i < sizeof(workloads) / sizeof(workloads[0]); i++) {
		if (strcmp(workloads[i].name, name) == 0)
			return &workloads[i];
	}
	return NULL;
}

bool workload_is_linearizable(const struct workload *w)
{
	return strcmp(w->name, "lin-kv") == 0;
}

static json_t *serve(const struct operation *op, const json_t *request)
{
	char *field[FIELDS_MAX] = { 0 };
	const char *missing = NULL;
	for (unsigned i = 0; i < FIELDS_MAX && op->fields[i] != NULL; i++) {
		field[i] = json_dumps(json_object_get(request, op->fields[i]),
				      JSON_ENCODE_ANY | JSON_COMPACT | JSON_SORT_KEYS);
		missing = field[i] == NULL ? op->fields[i] : missing;
	}
	json_t *reply = missing == NULL
				? op->serve(field)
				: json_pack("{s:s, s:i, s:s+}", "type", "error", "code",
					    ERROR_MALFORMED, "text", "the request lacks ", missing);
	for (unsigned i = 0; i < FIELDS_MAX; i++)
		free(field[i]);
	return reply;
}

json_t *workload_serve(const struct workload *w, const char *type, const json_t *request)
{
	for (unsigned i = 0; i < OPERATIONS_MAX && w->operations[i].type != NULL; i++) {
		if (strcmp(w->operations[i].type, type) == 0)
			return serve(&w->operations[i], request);
	}
	return message_error(ERROR_NOT_SUPPORTED, "the workload has no request of this type");
}
