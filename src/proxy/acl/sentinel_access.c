#include "acl/acl.h"

#include <string.h>

#include "bulkhead/base/panic.h"

#define NAME(text) { (const uint8_t *)(text), sizeof(text) - 1 }

static const struct user *with_rules(struct user *u, const char *rules)
{
	if (u->rights.is_on)
		return u;
	acl_user_init(&u->rights, false);
	if (acl_user_parse(&u->rights, rules, strlen(rules), false))
		panic("the ACL rules of a user of sentinel-port are invalid");
	return u;
}

const struct user *sentinel_access_login(const struct arg *name, const struct arg *password)
{
	static struct user admin = { .name = NAME("(sentinel)") };
	const char *expected = proxy.settings.sentinel_requirepass;
	uint8_t hash[HASH_SHA256_SIZE];
	hash_sha256(expected, strlen(expected), hash);
	const struct acl_user holder = { .passwords = &hash, .password_count = 1 };
	if (!acl_user_has_password(&holder, password) || !arg_equals(name, "default"))
		return NULL;
	return with_rules(&admin, "on +failover +client|list +client|kill");
}

const struct user *sentinel_access_guest(void)
{
	static struct user guest = { .name = NAME("(guest)") };
	if (proxy.settings.sentinel_auth || sentinel_access_has_password())
		return NULL;
	return with_rules(&guest, "on");
}

uint64_t sentinel_access_clients(void)
{
	uint64_t count = 0;
	for (unsigned i = 0; i < proxy.page_count; i++)
		count += proxy.pages[i]->stats.sentinel_clients;
	return count;
}
