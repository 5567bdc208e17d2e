/* Parses the commands that take elements from whichever of their keys has some: BLPOP, LMPOP,
 * LMOVE, XREADGROUP and the like. Only forms that the handlers certainly accept are recognized, so
 * every error still comes from a worker. Proxy only. */
#ifndef BULKHEAD_PROXY_ROUTING_POP_FORM_H
#define BULKHEAD_PROXY_ROUTING_POP_FORM_H

#include "bulkhead/command/table.h"

enum { POP_ARGS_MAX = 1024 };

enum pop_kind {
	POP_FIRST,   /* uses the first key that exists */
	POP_MOVE,    /* has one source, and writes another key too */
	POP_STREAMS, /* reads all its keys; their ids follow them */
};

struct pop_form {
	enum pop_kind kind;
	uint32_t first_key, key_count; /* the arguments that name sources */
	uint32_t group_arg;            /* followed by the consumer; 0: not XREADGROUP */
	bool blocks;
	uint64_t timeout_ms; /* 0: none */
};

/* Returns false for other commands, and for unusual or long arguments. The arity is correct. */
bool pop_form_parse(const struct command *cmd, uint32_t argc, const struct arg *argv,
		    struct pop_form *ret);

#endif
