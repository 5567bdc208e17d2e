#include "commands/commands.h"

#include "bulkhead/base/mem.h"
#include "acl/acl.h"
#include "pubsub/pubsub.h"

static struct user **find_edited(const struct forecast *f, const struct arg *name)
{
	struct user **all = (struct user **)(void *)f->edited.data;
	for (size_t i = 0; i < f->edited.len / sizeof(struct user *); i++) {
		if (acl_compare(&all[i]->name, name) == 0)
			return &all[i];
	}
	return NULL;
}

const struct user *forecast_find_user(const struct forecast *f, const struct arg *name)
{
	struct user **edited = find_edited(f, name);
	return edited ? *edited : users_find(name);
}

void forecast_free(struct forecast *f)
{
	struct user **all = (struct user **)(void *)f->edited.data;
	for (size_t i = 0; i < f->edited.len / sizeof(struct user *); i++)
		users_destroy(all[i]);
	buf_free(&f->edited);
}

static void edit_user(struct forecast *f, const struct arg *name, uint32_t n,
		      const struct arg *rules)
{
	struct user **edited = find_edited(f, name);
	if (!edited && f->edited.len / sizeof(struct user *) == ACL_USERS_MAX)
		return;
	const struct user *old = edited ? *edited : users_find(name);
	struct user *next = users_draft(name, old, n, rules, f->opens_channels);
	if (!next)
		return;
	if (f->user == old)
		f->user = next;
	if (edited) {
		users_destroy(*edited);
		*edited = next;
	} else {
		buf_append(&f->edited, (const void *)&next, sizeof(struct user *));
	}
}

/* A deleted user counts as one that is off. Its connection ends only after EXEC. */
static void delete_users(struct forecast *f, uint32_t argc, const struct arg *argv)
{
	const struct arg reset = arg_of_text("reset");
	for (uint32_t i = 2; i < argc; i++) {
		if (arg_equals(&argv[i], "default"))
			return;
	}
	for (uint32_t i = 2; i < argc; i++) {
		const struct user *u = forecast_find_user(f, &argv[i]);
		if (u && u != f->user)
			edit_user(f, &argv[i], 1, &reset);
	}
}

static void set_password(struct forecast *f, const struct arg *password)
{
	const struct arg name = arg_of_text("default");
	struct buf rule = { 0 };
	buf_append_str(&rule, password->len > 0 ? ">" : "nopass");
	buf_append(&rule, password->ptr, password->len);
	const struct arg rules[] = { arg_of_text("resetpass"),
				     { (const uint8_t *)rule.data, (uint32_t)rule.len } };
	edit_user(f, &name, 2, rules);
	buf_wipe(&rule);
}

static bool is_valid_config_set(uint32_t argc, const struct arg *argv)
{
	char error[SETTINGS_REASON_MAX];
	struct settings next = proxy.settings;
	struct settings_text *pairs = mem_alloc(argc * sizeof(*pairs));
	for (uint32_t i = 2; i < argc; i++)
		pairs[i - 2] = (struct settings_text){ (const char *)argv[i].ptr, argv[i].len };
	const bool is_valid = settings_config_set(&next, pairs, argc - 2, error);
	settings_wipe(&next);
	mem_free(pairs);
	return is_valid;
}

static void configure(struct forecast *f, uint32_t argc, const struct arg *argv)
{
	const struct arg *password = NULL, *channels = NULL;
	for (uint32_t i = 2; i + 1 < argc; i += 2) {
		if (arg_is(&argv[i], "requirepass"))
			password = &argv[i + 1];
		else if (arg_is(&argv[i], "acl-pubsub-default"))
			channels = &argv[i + 1];
	}
	if ((!password && !channels) || !is_valid_config_set(argc, argv))
		return;
	if (password)
		set_password(f, password);
	if (channels)
		f->opens_channels = arg_is(channels, "allchannels");
}

static void set_caching(struct forecast *f, const struct arg *word)
{
	if (f->tracking & (arg_is(word, "yes")  ? TRACKING_OPTIN
			   : arg_is(word, "no") ? TRACKING_OPTOUT
						: 0))
		f->flags |= CLIENT_CACHING;
}

static void set_no_touch(struct forecast *f, const struct arg *word)
{
	if (arg_is(word, "on"))
		f->flags |= CLIENT_NO_TOUCH;
	else if (arg_is(word, "off"))
		f->flags &= ~(uint32_t)CLIENT_NO_TOUCH;
}

/* Until its prefixes are subscribed, a BCAST client hears of changes through its reads. */
static void decide_tracking(struct forecast *f)
{
	const bool tracks = tracking_covers_reads(f->tracking & ~(uint32_t)TRACKING_BCAST,
						  (f->flags & CLIENT_CACHING) != 0);
	f->flags &= ~(uint32_t)CLIENT_TRACKS;
	f->flags |= tracks || f->tracks_all ? CLIENT_TRACKS : 0;
}

bool forecast_pass(struct forecast *f, const struct command *cmd, uint32_t argc,
		   const struct arg *argv)
{
	uint32_t index;
	if (!f->user->is_unlimited &&
	    acl_check(&f->user->rights, cmd, argc, argv, &index) != ACL_ALLOWED)
		return false;
	switch (cmd->id) {
	case COMMAND_auth:
		forecast_auth(f, argc, argv);
		break;
	case COMMAND_hello:
		forecast_hello(f, argc, argv);
		break;
	case COMMAND_acl_setuser:
		edit_user(f, &argv[2], argc - 3, argv + 3);
		break;
	case COMMAND_acl_deluser:
		delete_users(f, argc, argv);
		break;
	case COMMAND_config_set:
		configure(f, argc, argv);
		break;
	case COMMAND_client_no_touch:
		set_no_touch(f, &argv[2]);
		break;
	case COMMAND_client_tracking:
		forecast_tracking(f, argc, argv);
		decide_tracking(f);
		break;
	case COMMAND_client_caching:
		set_caching(f, &argv[2]);
		decide_tracking(f);
		break;
	default:
		break;
	}
	return true;
}
