/* A command has an intent if its client may afterwards assume that something is gone, has a TTL or
 * is in a filter, whatever the reply. A pop or a write whose condition fails has none: the reply
 * says that nothing has happened. Handlers declare the intents that need more than the arguments.
 */
#include "exec/intents.h"

#include "bulkhead/base/num.h"
#include "bulkhead/store/intent.h"
#include "exec/exec-local.h"

static void declare(struct exec *x, uint32_t key_arg, struct intent intent)
{
	struct key k;
	exec_key(x, key_arg, &k);
	if (exec_is_own(x, &k))
		intent_declare(x->sh, x->db, &k, &intent);
}

static void removes_key(struct exec *x)
{
	declare(x, 1, (struct intent){ .unit = INTENT_KEY });
}

static void removes_keys(struct exec *x)
{
	for (uint32_t i = 1; i < x->argc; i++)
		declare(x, i, (struct intent){ .unit = INTENT_KEY });
}

static void sets_key(struct exec *x)
{
	declare(x, 1, (struct intent){ .unit = INTENT_KEY, .is_set = true });
}

/* A key that exists has either got the TTL or failed the condition. */
static void expires_key(struct exec *x)
{
	struct key k;
	exec_key(x, 1, &k);
	if (exec_is_own(x, &k) && keyspace_find(x->sh, x->db, &k) == NULL)
		removes_key(x);
}

static void retimes_key(struct exec *x)
{
	if (x->argc > 2)
		(exec_arg_is(&x->argv[2], "persist") ? removes_key : expires_key)(x);
}

static void removes_members_from(struct exec *x, uint32_t first)
{
	struct key k;
	exec_key(x, 1, &k);
	for (uint32_t i = first; i < x->argc && exec_is_own(x, &k); i++) {
		const struct intent intent = { INTENT_MEMBER, .name = x->argv[i].ptr,
					       .name_len = x->argv[i].len };
		intent_declare(x->sh, x->db, &k, &intent);
	}
}

static void removes_members(struct exec *x)
{
	removes_members_from(x, 2);
}

static void removes_value(struct exec *x)
{
	removes_members_from(x, 3);
}

/* FIELDS count field …; options that follow them count as fields, which does no harm. */
static void removes_fields(struct exec *x)
{
	uint32_t at = 2;
	while (at < x->argc && !exec_arg_is(&x->argv[at], "fields"))
		at++;
	removes_members_from(x, at + 2);
}

/* Only with an option, which may precede or follow the fields. */
static void retimes_fields(struct exec *x)
{
	enum { FIRST_FIELD = 4 };
	int64_t count;
	if (!exec_arg_is(&x->argv[2], "fields") ||
	    (num_parse_i64((const char *)x->argv[3].ptr, x->argv[3].len, &count) &&
	     count < (int64_t)x->argc - FIRST_FIELD))
		removes_fields(x);
}

static void removes_range(struct exec *x)
{
	declare(x, 1, (struct intent){ .unit = INTENT_RANGE });
}

static void removes_consumer(struct exec *x)
{
	const struct arg *group = &x->argv[3], *name = &x->argv[4];
	declare(x, 2,
		(struct intent){ INTENT_CONSUMER, false, group->ptr, name->ptr, group->len,
				 name->len });
}

static void removes_group(struct exec *x)
{
	declare(x, 2,
		(struct intent){ INTENT_GROUP, .group = x->argv[3].ptr,
				 .group_len = x->argv[3].len });
}

/* Documents and filters are judged by key, so the removal of a part counts for all. */
const command_fn intent_declarers[COMMAND__COUNT] = {
	[COMMAND_del] = removes_keys,
	[COMMAND_unlink] = removes_keys,
	[COMMAND_getdel] = removes_key,
	[COMMAND_delex] = removes_key,
	[COMMAND_delifeq] = removes_key,
	[COMMAND_persist] = removes_key,
	[COMMAND_expire] = expires_key,
	[COMMAND_expireat] = expires_key,
	[COMMAND_pexpire] = expires_key,
	[COMMAND_pexpireat] = expires_key,
	[COMMAND_getex] = retimes_key,
	[COMMAND_hdel] = removes_members,
	[COMMAND_srem] = removes_members,
	[COMMAND_zrem] = removes_members,
	[COMMAND_lrem] = removes_value,
	[COMMAND_hgetdel] = removes_fields,
	[COMMAND_hpersist] = removes_fields,
	[COMMAND_hexpire] = removes_fields,
	[COMMAND_hexpireat] = removes_fields,
	[COMMAND_hpexpire] = removes_fields,
	[COMMAND_hpexpireat] = removes_fields,
	[COMMAND_hgetex] = retimes_fields,
	[COMMAND_zremrangebylex] = removes_range,
	[COMMAND_zremrangebyrank] = removes_range,
	[COMMAND_zremrangebyscore] = removes_range,
	[COMMAND_xgroup_delconsumer] = removes_consumer,
	[COMMAND_xgroup_destroy] = removes_group,
	[COMMAND_json_arrtrim] = removes_key,
	[COMMAND_json_clear] = removes_key,
	[COMMAND_json_del] = removes_key,
	[COMMAND_json_forget] = removes_key,
	[COMMAND_json_merge] = sets_key,
	[COMMAND_cf_del] = removes_key,
	[COMMAND_cf_addnx] = sets_key,
	[COMMAND_cf_insertnx] = sets_key,
	[COMMAND_bf_add] = sets_key,
	[COMMAND_bf_insert] = sets_key,
	[COMMAND_bf_madd] = sets_key,
	[COMMAND_pfadd] = sets_key,
	[COMMAND_pfmerge] = sets_key,
};
