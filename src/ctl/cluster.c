/* `bulkheadctl cluster config` and `cluster restart`, which act on every member in turn.
 *
 * The steps are driven from here, because this program outlives the restart of its own node. Every
 * request (ADMIN_MEMBER) can be repeated without harm, so a lost one is simply sent again. */
#include "ctl-local.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/mesh/table.h"

#define HANDOVER_REFUSAL \
	"upgrade refused: this primary must hand over its role first. Try again when a replica\n" \
	"has caught up, if need be with the writes paused, or after: cluster failover --to ID\n"

enum {
	ANSWER_MS = 20000,     /* for a request that waits for the disk */
	POLL_ANSWER_MS = 2000, /* for one that does not */
	PATIENCE_MS = 3000,    /* with a member that should be available already */
	PAUSE_US = 100 * 1000,
	TIMEOUT_DEFAULT_S = 600,
	RUN_ID_SIZE = 41,
};

struct target {
	unsigned id;
	char run_id[RUN_ID_SIZE];
	unsigned led_partitions, can_hand_over, quorum;
	bool is_done, was_warned;
};

struct operation {
	const struct control_place *place;
	struct target member[MEMBERS_MAX + 1];
	unsigned count;
	const char *token; /* of a restart */
	char answer[4096]; /* to the last request */
	unsigned asked;    /* the member that it went to */
	char shown[256];   /* the last reason for a wait */
};

static int ask(struct operation *op, const struct target *m, const char *verb, const char *argument,
	       int timeout_ms)
{
	char request[ADMIN_REQUEST_MAX + 1];

	op->asked = m->id;
	snprintf(request, sizeof(request), ADMIN_MEMBER " %u %s %s", m->id, verb, argument);
	return control_ask(op->place, request, timeout_ms, op->answer, sizeof(op->answer));
}

/* Returns true, after a pause, if a request with that result should be repeated. */
static bool should_retry(int code, uint64_t until_ms)
{
	if (code != EX_TEMPFAIL || clock_mono_ms() >= until_ms)
		return false;
	usleep(PAUSE_US);
	return true;
}

static void show_wait(struct operation *op)
{
	char line[sizeof(op->shown)];

	snprintf(line, sizeof(line), "  waiting for node %u: %.200s", op->asked, op->answer);
	if (strcmp(line, op->shown) != 0)
		puts(line);
	memcpy(op->shown, line, sizeof(line));
}

static bool order(struct operation *op, const struct target *m, const char *verb,
		  const char *argument, uint64_t patience_ms)
{
	const uint64_t begun_ms = clock_mono_ms();
	int code;

	do {
		code = ask(op, m, verb, argument, ANSWER_MS);
		if (code == EX_TEMPFAIL && patience_ms > PATIENCE_MS &&
		    clock_mono_ms() - begun_ms > PATIENCE_MS / 2)
			show_wait(op);
	} while (should_retry(code, begun_ms + patience_ms));
	return code == 0;
}

/* Reports the last answer as the failure, and which members are done. Returns the exit code. */
static int stop(const struct operation *op, const char *done)
{
	unsigned count = 0;

	fprintf(stderr, "node %u: %s\nstopped; %s:", op->asked, op->answer, done);
	for (const struct target *m = op->member; m < op->member + op->count; m++) {
		if (m->is_done)
			fprintf(stderr, "%s node %u", count++ > 0 ? "," : "", m->id);
	}
	fputs(count == 0 ? " no node\n" : "\n", stderr);
	return 1;
}

static int by_id(const void *a, const void *b)
{
	return (int)((const struct target *)a)->id - (int)((const struct target *)b)->id;
}

/* Exits on failure. */
static void list_members(struct operation *op)
{
	const uint64_t until_ms = clock_mono_ms() + PATIENCE_MS;
	int code;

	close(control_connect_or_die(op->place));
	do
		code = control_ask(op->place, ADMIN_MEMBER, ANSWER_MS, op->answer,
				   sizeof(op->answer));
	while (should_retry(code, until_ms));
	if (code != 0) {
		fprintf(stderr, "%s\n",
			code == EX_USAGE ? "the running server is too old for this command"
					 : op->answer);
		exit(1);
	}
	for (char *rest = op->answer, *line;
	     op->count <= MEMBERS_MAX && (line = strsep(&rest, "\n"));)
		op->member[op->count++].id = (unsigned)strtoul(line, NULL, 10);
	qsort(op->member, op->count, sizeof(op->member[0]), by_id);
}

static bool check_all(struct operation *op, const char *verb, const char *argument,
		      uint64_t patience_ms)
{
	for (unsigned i = 0; i < op->count; i++) {
		if (!order(op, &op->member[i], verb, argument, patience_ms))
			return false;
	}
	return true;
}

/* ---- cluster config ---- */

static int change_all(struct operation *op, const char *verb, const char *argument,
		      const char *done)
{
	for (struct target *m = op->member; m < op->member + op->count; m++) {
		if (!order(op, m, verb, argument, PATIENCE_MS))
			return stop(op, done);
		m->is_done = true;
		printf("node %u: %s\n", m->id, done);
	}
	return 0;
}

static int run_config(const struct control_place *place, int argc, char **argv)
{
	struct operation *op = &(struct operation){ .place = place };
	char hex[ADMIN_REQUEST_MAX - 32] = ADMIN_SECRET_MARK;
	size_t len = strlen(hex);

	setlinebuf(stdout);
	if (argc == 2 && strcmp(argv[1], "rewrite") == 0) {
		list_members(op);
		return change_all(op, "rewrite", "-", "saved");
	}
	if (argc < 4 || argc % 2 != 0 || strcmp(argv[1], "set") != 0)
		die_usage("usage: cluster config set NAME VALUE [NAME VALUE]... | "
			  "cluster config rewrite");
	for (int i = 2; i < argc; i++) {
		const size_t bytes = strlen(argv[i]) + 1;

		if (len + 2 * bytes >= sizeof(hex))
			die_usage("the command is too long");
		num_format_hex(hex + len, (const uint8_t *)argv[i], bytes);
		len += 2 * bytes;
		memset(argv[i], '*', bytes - 1); /* ps would show a password */
	}
	list_members(op);
	return check_all(op, "check-set", hex, PATIENCE_MS) ? change_all(op, "set", hex, "changed")
							    : stop(op, "changed");
}

/* ---- cluster restart ---- */

/* Returns 0 if the member is healthy, and its run is not `ended_run`. */
static int poll_member(struct operation *op, struct target *m, const char *ended_run)
{
	const int code = ask(op, m, "reserve", op->token, POLL_ANSWER_MS);

	if (code != 0)
		return code;
	char *rest = op->answer + strcspn(op->answer, " ");

	snprintf(m->run_id, sizeof(m->run_id), "%.*s", RUN_ID_SIZE - 1, op->answer);
	m->led_partitions = (unsigned)strtoul(rest, &rest, 10);
	m->can_hand_over = (unsigned)strtoul(rest, &rest, 10);
	m->quorum = (unsigned)strtoul(rest, NULL, 10);
	if (strcmp(m->run_id, ended_run) != 0)
		return 0;
	snprintf(op->answer, sizeof(op->answer), "it has not restarted");
	return EX_TEMPFAIL;
}

/* Waits until all members are healthy in one pass. That begins with `first`, whose trouble would
 * explain that of the others. */
static bool await_health(struct operation *op, struct target *first, const char *ended_run,
			 uint64_t patience_ms)
{
	const uint64_t begun_ms = clock_mono_ms();
	int code;

	do {
		code = poll_member(op, first, ended_run);
		for (unsigned i = 0; i < op->count && code == 0; i++)
			code = poll_member(op, &op->member[i], ended_run);
		if (code == EX_TEMPFAIL && clock_mono_ms() - begun_ms > PATIENCE_MS / 2)
			show_wait(op);
	} while (should_retry(code, begun_ms + patience_ms));
	return code == 0;
}

/* Returns the remaining member that leads the fewest partitions now, or NULL. */
static struct target *choose_next(struct operation *op)
{
	struct target *next = NULL;

	for (struct target *m = op->member; m < op->member + op->count; m++) {
		if (!m->is_done && (!next || m->led_partitions < next->led_partitions))
			next = m;
	}
	return next;
}

/* A member that has just returned needs a moment to offer itself as a successor. */
static void await_successor(struct operation *op, struct target *m, uint64_t until_ms)
{
	while (op->count > 1 && m->led_partitions > 0 && !m->can_hand_over) {
		if (should_retry(EX_TEMPFAIL, until_ms)) {
			(void)poll_member(op, m, "");
			continue;
		}
		if (!m->was_warned)
			fprintf(stderr,
				"warning: writes stop while node %u restarts: for some or all of "
				"its keys, the other members have replica-priority 0 or no "
				"current copy\n",
				m->id);
		m->was_warned = true;
		return;
	}
}

static bool restart_member(struct operation *op, struct target *m, uint64_t timeout_ms)
{
	const uint64_t begun_ms = clock_mono_ms();
	char run_id[RUN_ID_SIZE];

	await_successor(op, m, begun_ms + PATIENCE_MS);
	memcpy(run_id, m->run_id, sizeof(run_id));
	printf("node %u: restarting%s\n", m->id, m->led_partitions > 0 ? " (primary)" : "");
	if (!order(op, m, "restart", run_id, timeout_ms) ||
	    !await_health(op, m, run_id, timeout_ms))
		return false;
	m->is_done = true;
	printf("node %u: healthy after %.1f s\n", m->id,
	       (double)(clock_mono_ms() - begun_ms) / 1000);
	return true;
}

static int run_restart(const struct control_place *place, int argc, char **argv)
{
	enum { FIRST_WAIT_S = 10 };
	char token[17];
	struct operation *op = &(struct operation){ .place = place, .token = token };
	uint64_t timeout_s = TIMEOUT_DEFAULT_S, number;

	setlinebuf(stdout);
	if (argc != 1 && (argc != 3 || strcmp(argv[1], "--timeout") != 0 ||
			  !num_parse_u64(argv[2], strlen(argv[2]), &timeout_s) || timeout_s == 0 ||
			  timeout_s > INT32_MAX))
		die_usage("usage: cluster restart [--timeout SECONDS]");
	rand_bytes(&number, sizeof(number));
	snprintf(token, sizeof(token), "%016" PRIx64, number);
	list_members(op);
	const uint64_t first_wait_ms = 1000 * (argc > 1 ? timeout_s : FIRST_WAIT_S);
	bool is_good = check_all(op, "check-restart", "-", first_wait_ms) &&
		       await_health(op, op->member, "", first_wait_ms);
	const uint64_t until_ms = clock_mono_ms() + PATIENCE_MS;

	if (is_good && op->count > 1 && op->member[0].quorum >= op->count)
		fprintf(stderr,
			"warning: writes stop while each node restarts, because a primary needs "
			"all %u members for its quorum; one more member would avoid that\n",
			op->count);
	for (unsigned i = 0; is_good && i < op->count; i++) /* while the operator can still stop */
		await_successor(op, &op->member[i], until_ms);
	for (struct target *m; is_good && (m = choose_next(op));)
		is_good = restart_member(op, m, 1000 * timeout_s);
	const int code = is_good ? 0 : stop(op, "restarted");

	for (unsigned i = 0; i < op->count; i++)
		(void)ask(op, &op->member[i], "release", op->token, POLL_ANSWER_MS);
	return code;
}

/* Returns a field of the node's cluster status, or 0. */
static unsigned long status_field(const struct control_place *place, const char *label)
{
	char text[16384]; /* only the list of peers, at the end, can be longer */

	(void)control_ask(place, "cluster status --json", 0, text, sizeof(text));
	return strstr(text, label) ? strtoul(strstr(text, label) + strlen(label), NULL, 10) : 0;
}

void cluster_prepare_upgrade(const struct control_place *place)
{
	enum { ABI_OF_0_4_0 = 22, HANDOVER_MS = 10000, STATUS_DELAY_US = 500 * 1000 };
	const uint64_t until_ms = clock_mono_ms() + HANDOVER_MS;
	char answer[4096];

	if (control_ask(place, "abi", 0, answer, sizeof(answer)) != 0 ||
	    strtoul(answer, NULL, 10) > ABI_OF_0_4_0 || status_field(place, "\"members\":") < 2 ||
	    status_field(place, "\"replication_factor\":") == 1)
		return;
	for (bool is_late = false; status_field(place, "\"own_partitions\":") > 0;) {
		const int code =
			is_late ? 1
				: control_ask(place, "upgrade --check", 0, answer, sizeof(answer));

		if (code != 0) {
			fprintf(stderr, "%s\n%s", answer, is_late ? HANDOVER_REFUSAL : "");
			exit(code);
		}
		if (control_ask(place, "cluster failover", 0, answer, sizeof(answer)) == 0)
			printf("handed over: %s\n", answer);
		usleep(STATUS_DELAY_US);
		is_late = clock_mono_ms() >= until_ms;
	}
}

const struct ctl_command cluster_config_command = { "config", NULL, run_config };
const struct ctl_command cluster_restart_command = { "restart", NULL, run_restart };
