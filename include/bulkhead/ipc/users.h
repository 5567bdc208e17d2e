/* CONTROL_USERS: what an ACL command wants the supervisor to do, as words: "setuser", a name and
 * rules; "deluser" and names; "load"; "save". Each is its length, 32 bits, then its bytes.
 * After "batch", each word is a whole "setuser" or "deluser" request, and the result has a line of
 * RESP for each.
 */
#ifndef BULKHEAD_IPC_USERS_H
#define BULKHEAD_IPC_USERS_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/control.h"

enum { USERS_REQUEST_MAX = CONTROL_PAYLOAD_MAX - sizeof(struct control_request) };
enum { USERS_BATCH_MAX = 256 };

/* The users in CONTROL_CONFIG are lines "user NAME RULES", sorted by name. After USERS_PATCH they
 * are only those that have changed since the previous message. */
#define USERS_PATCH "patch\n"
/* In its place: a patch with changes that this node had missed. It ends revoked logins. */
#define USERS_MISSED "missed\n"
/* Before all users: they may be outdated, and nobody logs in until all come without this mark. */
#define USERS_AWAITED "awaited\n"
#define USERS_DELETED "deleted" /* the rules of a user that a patch removes */

static inline bool users_is_deletion(const void *rules, size_t len)
{
	return len == strlen(USERS_DELETED) && memcmp(rules, USERS_DELETED, len) == 0;
}

static inline void users_pack(struct buf *out, const void *word, size_t len)
{
	uint32_t n = (uint32_t)len;
	buf_append(out, &n, sizeof(n));
	buf_append(out, word, len);
}

/* The word at *at, which moves behind it; false: there is no whole one before `end`. */
static inline bool users_unpack(const uint8_t **at, const uint8_t *end, const uint8_t **ret_word,
				uint32_t *ret_len)
{
	uint32_t n;
	if ((size_t)(end - *at) < sizeof(n))
		return false;
	memcpy(&n, *at, sizeof(n));
	if ((size_t)(end - *at) - sizeof(n) < n)
		return false;
	*ret_word = *at + sizeof(n);
	*ret_len = n;
	*at += sizeof(n) + n;
	return true;
}

#endif
