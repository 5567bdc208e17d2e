/* Requests of proxies, which are less trusted: whatever the words are, what comes out are users. */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/users.h"

#include "config/users.h"

#define NO_ACL_FILE \
	"This Redis instance is not configured to use an ACL file. You may want to specify users " \
	"via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis " \
	"configuration file set) in order to store users in the Redis configuration."

static bool is_word(const struct arg *a, const char *word)
{
	return a->len == strlen(word) && memcmp(a->ptr, word, a->len) == 0;
}

static const char *change(const struct settings *s, uint32_t n, const struct arg *words,
			  struct buf *users, struct users_change *ret)
{
	bool opens_channels = s->acl_pubsub_default == ACL_PUBSUB_ALLCHANNELS;

	if (n >= 2 && is_word(words, "setuser"))
		return users_set(users, &words[1], n - 2, words + 2, opens_channels);
	if (n >= 2 && is_word(words, "deluser"))
		ret->deleted = users_delete(users, n - 1, words + 1);
	else if (n != 1 || (!is_word(words, "load") && !is_word(words, "save")))
		return "invalid request from a proxy";
	else if (!s->aclfile[0])
		return NO_ACL_FILE;
	else if (is_word(words, "load"))
		ret->must_load = true;
	else
		ret->must_save = true;
	return NULL;
}

void users_change(const struct settings *s, const char *words, size_t len, struct buf *users,
		  struct users_change *ret)
{
	const uint8_t *at = (const uint8_t *)words, *end = at + len;
	struct arg *args = mem_alloc((len / 4 + 1) * sizeof(*args));
	const char *why;
	uint32_t n = 0;

	*ret = (struct users_change){ .deleted = USERS_NOT_DELETED };
	while (users_unpack(&at, end, &args[n].ptr, &args[n].len))
		n++;
	why = change(s, n, args, users, ret);
	if (why)
		snprintf(ret->error, sizeof(ret->error), "%s", why);
	mem_free(args);
}
