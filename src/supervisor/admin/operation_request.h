/* Takes an operator's request through its sequence. */
#ifndef BULKHEAD_SUPERVISOR_ADMIN_OPERATION_REQUEST_H
#define BULKHEAD_SUPERVISOR_ADMIN_OPERATION_REQUEST_H

#include <stdbool.h>

#include "bulkhead/supervisor/operation.h"

struct admin_client;
struct node;
struct supervisor;

/* One request. It is a part of its admin client, so it ends if that leaves before `run`. */
struct operation_request {
	enum operation kind;
	/* Begins the checks, which end with operation_passed() or operation_refuse(). */
	void (*check)(struct admin_client *client);
	/* Begins the operation, which ends the client's answer. NULL: it is only checked. */
	void (*run)(struct admin_client *client);
	char refusal[64]; /* begins the message of a refusal */
	/* An earlier step of the same command has run, so the checks count as running too. */
	bool is_continued;

	/* Private. */
	enum { OPERATION_UNUSED, OPERATION_CHECKING, OPERATION_WAITING, OPERATION_RUNNING } stage;
	uint64_t begun_ms;
	const char *awaited; /* the last reason that the client was given */
};

/* Copies the request and begins its sequence. A conflict ends it with EX_TEMPFAIL. So does the need
 * to wait, if another member has asked: its operator could not call the request off. */
void operation_begin(struct admin_client *client, const struct operation_request *request);

/* Returns the client with this id if its checks are still wanted, or NULL. */
struct admin_client *operation_find_checking(uint64_t client_id);

void operation_passed(struct admin_client *client);

/* Logs the refusal and ends the answer with `code`. `details` are whole lines, or "". */
void operation_refuse(struct admin_client *client, int code, const char *why, const char *details);

/* With each tick: continues or refuses the requests that have not run yet. */
void operations_review(const struct node *node);

#endif
