/* Options of SET, MSETEX, GETEX and DELEX, and what counters share. */
#ifndef BULKHEAD_TYPES_STRING_COMMAND_STRING_OPTIONS_H
#define BULKHEAD_TYPES_STRING_COMMAND_STRING_OPTIONS_H

#include "types/common/command/handler.h"

enum expiry_option {
	EXPIRY_UNSET,
	EXPIRY_KEEP, /* KEEPTTL */
	EXPIRY_PERSIST,
	EXPIRY_EX,
	EXPIRY_PX,
	EXPIRY_EXAT,
	EXPIRY_PXAT,
};

/* What must be true of the key for it to be written. */
enum condition_kind {
	CONDITION_NONE,
	IF_ABSENT,  /* NX */
	IF_PRESENT, /* XX */
	IF_EQUAL,   /* IFEQ value; the others of this kind are about a string too */
	IF_NOT_EQUAL,
	IF_DIGEST,
	IF_NOT_DIGEST,
};

struct string_condition {
	enum condition_kind kind;
	uint32_t arg;    /* with IF_EQUAL, IF_NOT_EQUAL: the argument that holds the value */
	uint64_t digest; /* with IF_DIGEST, IF_NOT_DIGEST */
};

/* True if argument *i is IFEQ, IFNE, IFDEQ or IFDNE with a value behind it, which *i then is.
 * Answers the error if that is a digest of the wrong form: see x->is_error. */
bool string_compare_option(struct exec *x, uint32_t *i, struct string_condition *ret);
/* `e` is the key's entry or NULL; a string, if the condition is about one. */
bool string_condition_holds(const struct exec *x, const struct string_condition *c,
			    const struct entry *e);

struct string_options {
	bool get;
	struct string_condition condition;
	enum expiry_option expiry;
	uint32_t expiry_arg; /* with EX, PX, EXAT, PXAT: the argument that holds the time */
};

enum { FOR_SET = 1, FOR_GETEX = 2, FOR_MSETEX = 4, FOR_ALL = 7 };

/* Reads the options FOR_ one command, from argument `from` on; answers the error. */
bool string_read_options(struct exec *x, unsigned command, uint32_t from,
			 struct string_options *ret);

/* The time that argument `arg` means, absolute in ms, always positive; answers the error. */
bool string_expiry(struct exec *x, enum expiry_option kind, uint32_t arg, uint64_t *ret_ms);

/* The number that a string holds; false if it holds none. */
bool string_stored_i64(const struct entry *e, int64_t *ret);
bool string_stored_ld(const struct entry *e, long double *ret);

#endif
