#include "shadow/shadow-local.h"

#include "bulkhead/base/clock.h"

enum { CLOCK_SLACK_MS = 100, SUBSCRIPTION_SLACK_MS = 1000 };

/* The longest time from sending a call to the primary to the secondary's reply, without blocking
 * calls. It bounds how much later a relative TTL starts on the secondary. */
static uint64_t lag_max_ms;
static uint64_t subscribed_ms;
static bool has_lost_subscriptions;

void judge_note_subscription(void)
{
	subscribed_ms = clock_mono_ms();
}

void judge_note_lost_subscriptions(void)
{
	has_lost_subscriptions = true;
}

/* No state of the data gives these. */
static bool is_refusal(const char *reply, size_t len)
{
	return reply_has_code(reply, len, "NOAUTH") || reply_has_code(reply, len, "NOPERM") ||
	       reply_has_code(reply, len, "READONLY") || reply_has_code(reply, len, "OOM") ||
	       (reply_is_error(reply) &&
		(memmem(reply, len, "ERR unknown ", 12) || memmem(reply, len, "syntax error", 12) ||
		 memmem(reply, len, "wrong number of arg", 19)));
}

static bool is_explained(const struct call *c, const char *reply, size_t len, uint64_t now_ms)
{
	if (is_refusal(reply, len))
		return false;
	/* The primary has cached the script before the mirror began. */
	if (reply_has_code(reply, len, "NOSCRIPT"))
		return true;
	if (c->traits & CALL_SUBSCRIBERS)
		return has_lost_subscriptions ||
		       (subscribed_ms != 0 &&
			c->sent_ms <= subscribed_ms + lag_max_ms + SUBSCRIPTION_SLACK_MS);
	if (c->expires_ms != 0 && c->expires_ms <= now_ms + CLOCK_SLACK_MS &&
	    c->sent_ms <= c->expires_ms + lag_max_ms + CLOCK_SLACK_MS)
		return true;
	return c->is_uncertain || keys_are_uncertain(c);
}

static void judge_one(const struct call *c, const char *reply, size_t len)
{
	uint64_t now_ms = clock_mono_ms();

	if (!(c->cmd && (c->cmd->flags & CMD_BLOCKING)) && now_ms - c->sent_ms > lag_max_ms)
		lag_max_ms = now_ms - c->sent_ms;
	if (reply_matches(c, reply, len, lag_max_ms + CLOCK_SLACK_MS)) {
		report_count(c, OUTCOME_SAME);
	} else if (is_explained(c, reply, len, now_ms)) {
		report_count(c, OUTCOME_INCONCLUSIVE);
		keys_make_uncertain(c);
	} else {
		report_difference(c, reply, len);
		/* Report the cause, not each of its consequences. */
		if (reply_is_error(reply))
			keys_make_uncertain(c);
	}
}

void judge_reply(struct call *c, const char *reply, size_t len)
{
	struct resp_head h;
	struct call *part;
	size_t at, bytes;

	if (!call_is(c, COMMAND_exec)) {
		judge_one(c, reply, len);
		return;
	}
	if (resp_read_head(reply, len, &h) != RESP_READ_DONE || h.type != '*' || h.is_nil) {
		report_difference(c, reply, len);
		keys_make_uncertain(c);
		list_each (it, &c->parts)
			report_count(list_container(it, struct call, node), OUTCOME_INCONCLUSIVE);
		return;
	}
	for (at = h.bytes; (part = call_first(&c->parts)); at += bytes) {
		if (resp_skip(reply + at, len - at, &bytes) != RESP_READ_DONE) {
			report_difference(c, reply, len);
			return;
		}
		judge_one(part, reply + at, bytes);
		list_remove(&part->node);
		call_destroy(part);
	}
	report_count(c, OUTCOME_SAME);
}
