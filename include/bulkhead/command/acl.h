/* Users and what they may do, by Redis' rules:
 *
 *   on off nopass >password <password #hash !hash resetpass sanitize-payload skip-sanitize-payload
 *   +command -command +command|subcommand +command|first-argument +@category -@category
 *   ~pattern %R~pattern %W~pattern &pattern, allkeys resetkeys allchannels resetchannels
 *   (rules of one more selector) clearselectors reset
 *
 * A user may run a command if one of its selectors allows the command with all of its keys and
 * channels. Which keys a command has and how it uses them is asked of the command table.
 *
 * Between processes and in files a user is text, a line as ACL LIST shows it; everybody parses it
 * by the same functions. Used by the supervisor, the proxies and, for scripts, the workers.
 */
#ifndef BULKHEAD_COMMAND_ACL_H
#define BULKHEAD_COMMAND_ACL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/command/table.h"

enum {
	ACL_NAME_MAX = 512,            /* bytes of a user's name */
	ACL_USER_BYTES_MAX = 32 << 10, /* of its line */
	ACL_PASSWORD_MAX = 64 << 10,   /* bytes that are hashed; nobody has a longer one */
	ACL_USERS_MAX = 10000,
	ACL_TEXT_MAX = 8 << 20, /* bytes of all lines */
	ACL_COMMAND_WORDS = (COMMAND__COUNT + 63) / 64,
	ACL_CATEGORIES = 30,
};

/* Categories by their bit in enum acl_category. */
extern const char *const acl_category_names[ACL_CATEGORIES];
/* Returns the bits of the categories that have a command. Clients see no others. */
uint32_t acl_used_categories(void);
/* Returns the bit of the used category with this name, in any case, or 0. */
uint32_t acl_find_category(const char *name, size_t len);

/* A rule about commands, kept to be shown: of a command, of one with a first argument, or of a
 * category. */
struct acl_rule {
	uint32_t category; /* 0: of a command */
	uint16_t command;  /* row */
	bool allows;
	char *first_arg; /* or NULL */
};

enum acl_access { ACL_MAY_READ = 1, ACL_MAY_WRITE = 2, ACL_MAY_ALL = 3 };

struct acl_pattern {
	char *text;
	uint32_t len;
	uint32_t access; /* enum acl_access; of keys */
};
struct acl_patterns {
	struct acl_pattern *at;
	uint32_t count;
	bool is_all; /* then there are none */
};

struct acl_selector {
	/* Without a rule: does it allow all commands, later versions' too? */
	bool allows_all;
	uint64_t commands[ACL_COMMAND_WORDS]; /* a bit for each row that is allowed */
	struct acl_rule *rules;               /* in the order in which they count */
	uint32_t rule_count;
	struct acl_patterns keys, channels;
};

struct acl_user {
	bool is_on, has_nopass;
	/* Is only kept: payloads of RESTORE are always checked. */
	bool skips_sanitize;
	uint8_t (*passwords)[HASH_SHA256_SIZE];
	uint32_t password_count;
	struct acl_selector *selectors; /* the first one always is there */
	uint32_t selector_count;
};

/* ---- users ---- */

/* A user that is off and may do nothing. `opens_channels`: any channel (acl-pubsub-default). */
void acl_user_init(struct acl_user *u, bool opens_channels);
void acl_user_free(struct acl_user *u);

/* Applies rules in turn; a selector's may be spread over several arguments. NULL, or Redis' reason
 * against one of them, which `blamed` (or NULL) gets; those before it have been applied. */
const char *acl_user_apply(struct acl_user *u, uint32_t n, const struct arg *rules,
			   bool opens_channels, struct buf *blamed);
#define ACL_UNMATCHED "Unmatched parenthesis in acl selector"
/* The same from text, where blanks separate rules. */
const char *acl_user_parse(struct acl_user *u, const char *text, size_t len, bool opens_channels);

/* Appends the rules that make this user out of a new one. */
void acl_user_describe(const struct acl_user *u, struct buf *out);
/* Parts of that, as ACL GETUSER shows them. */
const char *acl_sanitize_word(const struct acl_user *u);
void acl_describe_selectors(const struct acl_user *u, struct buf *out);
void acl_describe_commands(const struct acl_selector *s, struct buf *out);
void acl_describe_keys(const struct acl_selector *s, struct buf *out);
void acl_describe_channels(const struct acl_selector *s, struct buf *out);
void acl_write_hash(const uint8_t hash[HASH_SHA256_SIZE], char dst[2 * HASH_SHA256_SIZE]);

/* Blanks and NUL separate things in Redis' files, so no name, pattern or rule has them. */
bool acl_is_word(const void *p, size_t len);

/* The order of users: by the bytes of their names. */
int acl_compare(const struct arg *a, const struct arg *b);

/* Takes the same time for all passwords of a length, whichever are right. */
bool acl_user_has_password(const struct acl_user *u, const struct arg *password);

/* Has it a selector that allows every command with every key and channel? */
bool acl_user_is_unlimited(const struct acl_user *u);

/* ---- judging ---- */

enum acl_verdict {
	ACL_ALLOWED,
	ACL_DENIED_COMMAND,
	ACL_DENIED_KEY,
	ACL_DENIED_CHANNEL,
	/* SORT makes up names of keys, so with these options it needs the right to read all. */
	ACL_DENIED_SORT_BY,
	ACL_DENIED_SORT_GET,
};

/* *ret_index, of a key or a channel: the argument that was denied. */
enum acl_verdict acl_check(const struct acl_user *u, const struct command *cmd, uint32_t argc,
			   const struct arg *argv, uint32_t *ret_index);
/* Has the user any right to the key, and so may hear its name? */
bool acl_knows_key(const struct acl_user *u, const struct arg *key);
/* Returns true if a key pattern lets the user read the key; with NULL, every key. */
bool acl_may_read_key(const struct acl_user *u, const struct arg *key);
/* May the user be subscribed to the channel, or pattern? */
bool acl_allows_channel(const struct acl_user *u, const struct arg *channel, bool is_pattern);

#endif
