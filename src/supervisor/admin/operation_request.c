/*
 *   operation_begin() ──> CHECKING ──> RUNNING
 *                           │  ▲
 *                           ▼  │
 *                          WAITING
 *
 * Invariant: `run` is called in the same turn of the event loop in which the checks have passed and
 * the table has found no conflict. So the checks are repeated after a wait.
 */
#include "admin/admin-local.h"

#include <stdio.h>
#include <sysexits.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/jobs/operations.h"

void operation_refuse(struct admin_client *client, int code, const char *why, const char *details)
{
	log_warn("%s: %s", client->operation.refusal, why);
	admin_err(client, "%s: %s\n", client->operation.refusal, why);
	admin_fail(client, code, "%s", details);
}

/* Applies the table, and refuses the request if it says so. */
static struct conflict admit(struct admin_client *client)
{
	const struct conflict conflict =
		operations_judge(&client->sup->node, client->operation.kind);

	if (conflict.verdict == CONFLICT_REFUSE)
		operation_refuse(client, EX_TEMPFAIL, conflict.why, "");
	return conflict;
}

static void check(struct admin_client *client)
{
	client->operation.stage = OPERATION_CHECKING;
	client->operation.check(client);
}

static void await_rival(struct admin_client *client, const char *why)
{
	struct operation_request *request = &client->operation;
	char text[128];

	if (client->peer.node_id != 0) {
		operation_refuse(client, EX_TEMPFAIL, why, "");
	} else if (clock_mono_ms() - request->begun_ms > OPERATION_WAIT_MS_MAX) {
		snprintf(text, sizeof(text), "after %d s, %s", OPERATION_WAIT_MS_MAX / 1000, why);
		operation_refuse(client, EX_TEMPFAIL, text, "");
	} else if (request->awaited != why) {
		admin_out(client, "waiting: %s\n", why);
	}
	request->stage = OPERATION_WAITING;
	request->awaited = why;
}

void operation_begin(struct admin_client *client, const struct operation_request *request)
{
	client->operation = *request;
	client->operation.begun_ms = clock_mono_ms();
	if (admit(client).verdict != CONFLICT_REFUSE)
		check(client);
}

struct admin_client *operation_find_checking(uint64_t client_id)
{
	struct admin_client *client = admin_find(client_id);

	return client && admin_is_in_stage(client, OPERATION_CHECKING) ? client : NULL;
}

/* Tells those that the running operations refuse, even in the midst of their checks. */
static void refuse_rivals(void)
{
	for (struct admin_client *client = admin_next(NULL); client; client = admin_next(client)) {
		if (admin_is_in_stage(client, OPERATION_CHECKING) ||
		    admin_is_in_stage(client, OPERATION_WAITING))
			(void)admit(client);
	}
}

void operation_passed(struct admin_client *client)
{
	BH_ASSERT(client->operation.stage == OPERATION_CHECKING);
	const struct conflict conflict = admit(client);

	if (conflict.verdict == CONFLICT_REFUSE)
		return;
	if (!client->operation.run) {
		admin_end(client, 0);
	} else if (conflict.verdict == CONFLICT_WAIT) {
		await_rival(client, conflict.why);
	} else {
		client->operation.stage = OPERATION_RUNNING;
		client->operation.run(client);
		refuse_rivals();
	}
}

void operations_review(const struct node *node)
{
	refuse_rivals();
	for (struct admin_client *client = admin_next(NULL); client; client = admin_next(client)) {
		if (!admin_is_in_stage(client, OPERATION_WAITING))
			continue;
		const struct conflict conflict = operations_judge(node, client->operation.kind);

		if (conflict.why)
			await_rival(client, conflict.why);
		else
			check(client);
	}
}
