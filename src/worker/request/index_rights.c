/* A right on an index is that right on all keys with its prefixes. Using or creating an index needs
 * the right to read them. Whatever changes the results of its other users needs the right to write
 * them too: altering or dropping it, or taking one of its aliases.
 *
 * The commands and ACL DRYRUN share judge(). The search process checks searches in the same way. */
#include "request/request.h"

#include "bulkhead/base/scratch.h"
#include "bulkhead/command/acl_prefix.h"
#include "bulkhead/resp/writer.h"

struct trial {
	const struct exec *x;
	struct buf *denied; /* gets the prefix that the user lacks */
};

/* Releases the schema. One that cannot be read may cover any key. */
static bool may_use(const struct trial *t, struct schema *schema, uint32_t access)
{
	const struct exec *x = t->x;
	bool may = true;
	for (uint32_t i = 0; may && i < (schema != NULL ? schema->prefix_count : 1); i++) {
		const struct arg prefix = schema != NULL ? schema->prefixes[i] : word_of("");
		may = acl_may_use_prefix(x->may.user, x->cmd, x->argc, x->argv, prefix, access);
		if (!may)
			buf_append(t->denied, prefix.ptr, prefix.len);
	}
	schema_release(schema);
	return may;
}

static bool may_use_index(const struct trial *t, struct arg name, uint32_t access)
{
	struct catalog_entry entry;
	struct search_error error;
	return index_args_find(t->x->sh, name, &entry) == NULL ||
	       may_use(t, schema_load(entry.text, &error), access);
}

static bool may_take_alias(const struct trial *t, struct arg name)
{
	struct catalog_entry entry;
	return index_args_follow(t->x->sh, name, &entry) == NULL ||
	       may_use_index(t, entry.name, ACL_MAY_ALL);
}

static enum acl_verdict judge_create(const struct trial *t)
{
	const struct exec *x = t->x;
	const bool replaces = index_args_replaces(x);
	struct catalog_entry entry;
	struct search_error error;
	uint32_t unused;
	const bool exists = catalog_find(x->sh, CATALOG_INDEX, x->argv[1], &entry) != NULL;
	if (exists && !index_args_may_exist(x))
		return ACL_ALLOWED; /* clients expect "Index already exists" */
	if (!may_use_index(t, x->argv[1], exists && !replaces ? ACL_MAY_READ : ACL_MAY_ALL))
		return ACL_DENIED_KEY;
	if (exists && replaces &&
	    acl_check(x->may.user, &command_table[COMMAND_ft_dropindex], 2, x->argv, &unused) !=
		    ACL_ALLOWED)
		return ACL_DENIED_COMMAND;
	struct schema *schema = index_args_parse_create(x, &error);
	return schema == NULL || may_use(t, schema, ACL_MAY_READ) ? ACL_ALLOWED : ACL_DENIED_KEY;
}

static bool may_use_names(const struct trial *t)
{
	const struct arg *argv = t->x->argv;
	switch (t->x->cmd->id) {
	case COMMAND_ft_alter:
	case COMMAND_ft_drop:
	case COMMAND_ft_dropindex:
		return may_use_index(t, argv[1], ACL_MAY_ALL);
	case COMMAND_ft_aliasdel:
		return may_take_alias(t, argv[1]);
	case COMMAND_ft_aliasupdate:
		return may_take_alias(t, argv[1]) && may_use_index(t, argv[2], ACL_MAY_READ);
	case COMMAND_ft_aliasadd:
	case COMMAND_ft_cursor:
		return may_use_index(t, argv[2], ACL_MAY_READ);
	default:
		return may_use_index(t, argv[1], ACL_MAY_READ);
	}
}

/* ACL_DENIED_COMMAND is about FT.DROPINDEX. *ret_prefix is valid until the next call. */
static enum acl_verdict judge(const struct exec *x, struct arg *ret_prefix)
{
	static struct scratch_buf memory;
	const struct trial t = { x, scratch_buffer(&memory) };
	const enum acl_verdict verdict = x->cmd->id == COMMAND_ft_create ? judge_create(&t)
					 : may_use_names(&t)             ? ACL_ALLOWED
									 : ACL_DENIED_KEY;
	buf_reserve(t.denied, 1);
	*ret_prefix = (struct arg){ (const uint8_t *)t.denied->data, (uint32_t)t.denied->len };
	return verdict;
}

bool index_rights_require(struct exec *x)
{
	struct arg argv[2] = { x->argv[0] };
	const enum acl_verdict verdict = x->may.user != NULL ? judge(x, &argv[1]) : ACL_ALLOWED;
	if (verdict == ACL_ALLOWED)
		return true;
	const struct exec denied = { .cmd = x->cmd, .argc = 2, .argv = argv };
	x->host->denied(x->host->arg, &denied, verdict, 1);
	exec_error(x, verdict == ACL_DENIED_KEY
			      ? "NOPERM this user has no permissions for all keys of the index"
			      : "NOPERM replacing an index needs the permission for FT.DROPINDEX");
	return false;
}

static void write_verdict(const struct exec *tried, struct arg user, struct buf *reply)
{
	struct buf text = { 0 };
	struct arg prefix;
	const enum acl_verdict verdict = judge(tried, &prefix);
	if (verdict == ACL_ALLOWED) {
		resp_write_ok(reply);
		return;
	}
	if (verdict == ACL_DENIED_KEY)
		buf_printf(&text,
			   "User %.*s has no permissions to access the '%.*s*' keys of the index",
			   WORD_PRINT(user), WORD_PRINT(prefix));
	else
		buf_append_str(&text, permission_denial(&user, &command_table[COMMAND_ft_dropindex],
							verdict));
	resp_write_bulk(reply, text.data, text.len);
	buf_free(&text);
}

void index_rights_dry_run(struct exec *x)
{
	enum { USER = 1, SELECTORS, COMMAND_NAME, WORDS };
	const struct arg *argv = x->argv;
	struct acl_user user;
	const struct exec tried = {
		.sh = x->sh,
		.cmd = command_by_name((const char *)argv[COMMAND_NAME].ptr,
				       argv[COMMAND_NAME].len),
		.argc = x->argc - WORDS,
		.argv = argv + WORDS,
		.may.user = &user,
	};
	acl_user_init(&user, false);
	if (tried.cmd == NULL || !command_arity_ok(tried.cmd, tried.argc) ||
	    acl_user_parse(&user, (const char *)argv[SELECTORS].ptr, argv[SELECTORS].len, false))
		exec_error(x, "ERR invalid request from a proxy");
	else
		write_verdict(&tried, argv[USER], x->reply);
	acl_user_free(&user);
}
