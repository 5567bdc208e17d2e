#include "shadow/shadow-local.h"

enum { IDLE_BUFFER_MAX = 16 << 10 };

void replies_init(struct replies *r)
{
	*r = (struct replies){ 0 };
	resp_skipper_init(&r->skipper);
}

void replies_fini(struct replies *r)
{
	buf_free(&r->in);
	replies_init(r);
}

/* Is it a list of at least three whose first element ends in `suffix`? Returns that element. */
static const char *find_label(const char *reply, size_t len, const char *suffix)
{
	struct resp_head list, label;
	const char *text;
	size_t n = strlen(suffix);

	if (resp_read_head(reply, len, &list) != RESP_READ_DONE || !strchr("*>", list.type) ||
	    list.value < 3 ||
	    resp_read_head(reply + list.bytes, len - list.bytes, &label) != RESP_READ_DONE ||
	    label.type != '$' || label.value < (int64_t)n)
		return NULL;
	text = reply + list.bytes + label.bytes;
	return memcmp(text + (size_t)label.value - n, suffix, n) == 0 ? text : NULL;
}

/* A confirmation ends with a count, in which channels and patterns are added up. Returns how many
 * subscriptions of its own kind there are. */
static int64_t note_count(struct replies *r, const char *label, const char *reply, size_t len)
{
	const char *colon = memrchr(reply, ':', len);
	struct resp_head count = { 0 };

	if (colon)
		(void)resp_read_head(colon, (size_t)(reply + len - colon), &count);
	if (label[0] == 'p')
		return r->patterns = count.value - r->channels;
	if (memcmp(label, "ss", 2) == 0 || memcmp(label, "sun", 3) == 0)
		return r->shard_channels = count.value;
	return r->channels = count.value - r->patterns;
}

static void note_mode(struct replies *r, const struct call *c, const char *reply)
{
	if (!c || reply_is_error(reply) || reply[0] == ':')
		return;
	if (call_is(c, COMMAND_hello) && reply[0] != '+')
		r->is_resp3 = reply[0] == '%';
	if (call_is(c, COMMAND_reset)) {
		r->channels = r->patterns = r->shard_channels = 0;
		r->is_resp3 = false;
	}
}

static enum reply_kind classify(struct replies *r, const struct call *oldest, const char *reply,
				size_t len)
{
	bool is_push = reply[0] == '>';
	const char *label;

	if ((is_push || (!r->is_resp3 && replies_are_subscribed(r))) &&
	    find_label(reply, len, "message"))
		return REPLY_MESSAGE;
	label = oldest && (oldest->traits & CALL_SUBSCRIBES) ? find_label(reply, len, "subscribe")
							     : NULL;
	if (label) {
		int64_t left = note_count(r, label, reply, len);

		if (oldest->argc > 1 ? ++r->confirmed < oldest->argc - 1 : left > 0)
			return REPLY_OTHER;
	} else if (is_push) {
		return REPLY_OTHER;
	}
	r->confirmed = 0;
	note_mode(r, oldest, reply);
	return REPLY_ANSWER;
}

enum reply_kind replies_next(struct replies *r, const struct call *oldest, const char **ret_reply,
			     size_t *ret_len)
{
	enum resp_read result = RESP_READ_MORE;

	if (r->used < r->in.len)
		result = resp_skipper_next(&r->skipper, r->in.data + r->used, r->in.len - r->used,
					   ret_len);
	if (result == RESP_READ_BAD)
		return REPLY_BAD;
	if (result == RESP_READ_MORE) {
		buf_drain(&r->in, r->used, IDLE_BUFFER_MAX);
		r->used = 0;
		return REPLY_INCOMPLETE;
	}
	*ret_reply = r->in.data + r->used;
	r->used += *ret_len;
	resp_skipper_init(&r->skipper);
	return classify(r, oldest, *ret_reply, *ret_len);
}
