/* Requests of proxies, which are less trusted: whatever the words are, what comes out are users. */
#include "users-local.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/users.h"

#define NO_ACL_FILE \
	"This Redis instance is not configured to use an ACL file. You may want to specify users " \
	"via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis " \
	"configuration file set) in order to store users in the Redis configuration."
#define INVALID "invalid request from a proxy"

/* So that the replies of a batch fit in one message. */
enum { BATCH_ERROR_MAX = USERS_REQUEST_MAX / USERS_BATCH_MAX - sizeof("-ERR \r\n") };

/* The caller frees the result. */
static struct arg *unpack(const void *words, size_t len, uint32_t *ret_count)
{
	const uint8_t *at = words, *end = at + len;
	struct arg *args = mem_alloc((len / 4 + 1) * sizeof(*args));
	uint32_t n = 0;

	while (users_unpack(&at, end, &args[n].ptr, &args[n].len))
		n++;
	*ret_count = n;
	return args;
}

static const char *edit_users(const struct settings *s, uint32_t n, const struct arg *words,
			      struct users_edit *edit, struct buf *reply)
{
	bool opens_channels = s->acl_pubsub_default == ACL_PUBSUB_ALLCHANNELS;
	unsigned deleted = 0;

	if (n >= 2 && arg_equals(words, "setuser"))
		return users_edit_set(edit, &words[1], n - 2, words + 2, opens_channels);
	if (n < 2 || !arg_equals(words, "deluser"))
		return INVALID;
	for (uint32_t i = 1; i < n; i++)
		deleted += users_edit_delete(edit, &words[i]);
	buf_printf(reply, ":%u\r\n", deleted);
	return NULL;
}

static void edit_in_batch(const struct settings *s, const struct arg *request,
			  struct users_edit *edit, struct buf *reply)
{
	const size_t before = reply->len;
	uint32_t n;
	struct arg *words = unpack(request->ptr, request->len, &n);
	const char *why = edit_users(s, n, words, edit, reply);

	if (why)
		buf_printf(reply, "-ERR %.*s\r\n", BATCH_ERROR_MAX, why);
	else if (reply->len == before)
		buf_append_str(reply, "+OK\r\n");
	mem_free(words);
}

struct users_change users_change(const struct settings *s, const char *words, size_t len,
				 struct users_edit *edit, struct buf *reply)
{
	struct users_change result = { 0 };
	uint32_t n;
	struct arg *args = unpack(words, len, &n);

	if (n >= 2 && n <= 1 + USERS_BATCH_MAX && arg_equals(args, "batch")) {
		for (uint32_t i = 1; i < n; i++)
			edit_in_batch(s, &args[i], edit, reply);
	} else if (n != 1 || (!arg_equals(args, "load") && !arg_equals(args, "save"))) {
		result.error = edit_users(s, n, args, edit, reply);
	} else if (!s->aclfile[0]) {
		result.error = NO_ACL_FILE;
	} else {
		result.must_load = arg_equals(args, "load");
		result.must_save = !result.must_load;
	}
	mem_free(args);
	return result;
}
