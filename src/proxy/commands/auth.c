/* AUTH and HELLO: who the client is, and which protocol it speaks. */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/command/modules.h"
#include "bulkhead/mesh/user_sources.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/tls/session.h"
#include "acl/acl.h"
#include "commands.h"
#include "redirect/redirect.h"
#include "reply/reply.h"

#define WRONG_PASSWORD "WRONGPASS invalid username-password pair or user is disabled."
#define NO_PASSWORD_SET \
	"ERR AUTH <password> called without any password configured for the default user. " \
	"Are you sure your configuration is correct?"

enum { COMMON_NAME_MAX = 257 };

static void set_authenticated(struct client *c, bool on)
{
	if (on)
		c->flags |= CLIENT_AUTHENTICATED;
	else
		c->flags &= ~(uint32_t)CLIENT_AUTHENTICATED;
	c->parser.is_unauthenticated = !on;
}

static bool needs_sentinel_password(const struct client *c)
{
	return c->is_sentinel && sentinel_access_has_password();
}

/* Returns false if the port has no guests. A guest keeps the parser's limits on requests. */
static bool admit_as_guest(struct client *c)
{
	const struct user *guest = c->is_sentinel ? sentinel_access_guest() : NULL;
	if (!guest)
		return false;
	users_assign(c, guest);
	c->flags |= CLIENT_AUTHENTICATED;
	return true;
}

bool auth_must_wait(const struct client *c)
{
	return users_are_awaited() && !needs_sentinel_password(c);
}

bool auth_wait_ends_soon(void)
{
	const uint64_t sources = atomic_load(&proxy.gossip->user_sources);
	return proxy.settings.serve_while_syncing ||
	       (sources != USER_SOURCES_UNREACHABLE && sources != USER_SOURCES_SOME &&
		(sources != USER_SOURCES_UNJOINED || !users_are_open()));
}

/* A client that waits may be logged in afterwards, so its first command may be large already. */
static void log_in_unasked(struct client *c, const struct user *user)
{
	c->parser.is_unauthenticated = false;
	if (auth_must_wait(c))
		return;
	users_assign(c, user);
	set_authenticated(c, true);
}

void auth_reset(struct client *c)
{
	users_assign(c, users_default());
	set_authenticated(c, false);
	if (users_are_open() && !needs_sentinel_password(c))
		log_in_unasked(c, users_default());
}

void auth_by_certificate(struct client *c)
{
	char name[COMMON_NAME_MAX];
	if (proxy.settings.tls_auth_clients_user != TLS_USER_CN || needs_sentinel_password(c) ||
	    !tls_peer_name(c->tls, name, sizeof(name)))
		return;
	const struct user *user =
		users_find(&(struct arg){ (const uint8_t *)name, (uint32_t)strlen(name) });
	if (!user || !user->rights.is_on) {
		proxy.page->tls.users_denied += !auth_must_wait(c);
		return;
	}
	log_in_unasked(c, user);
}

void auth_end_wait(void)
{
	list_each (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if ((c->flags & (CLIENT_AUTHENTICATED | CLIENT_CLOSING)) || c->is_dismissed)
			continue;
		auth_reset(c);
		if (c->tls)
			auth_by_certificate(c);
	}
}

bool auth_is_missing(struct client *c)
{
	if (c->flags & CLIENT_AUTHENTICATED)
		return false;
	if (auth_must_wait(c))
		return true;
	if (!users_are_open() || needs_sentinel_password(c))
		return !admit_as_guest(c);
	/* The password was taken away after the client had connected. */
	set_authenticated(c, true);
	return false;
}

/* The time it takes tells neither of the password nor whether there is such a user. */
static const struct user *admit_user(const struct user *user, const struct arg *password)
{
	bool is_right = acl_user_has_password(&(user ? user : users_default())->rights, password);
	return user && user->rights.is_on && (is_right || user->rights.has_nopass) ? user : NULL;
}

static void log_failed_login(const struct client *c, const struct arg *name,
			     enum acl_log_context context)
{
	static const struct arg object = { (const uint8_t *)"AUTH", 4 };
	acl_log_add(c, name,
		    &(struct acl_event){
			    .reason = ACL_LOG_AUTH, .context = context, .object = object });
}

static bool authenticate(struct client *c, const struct arg *name, const struct arg *password)
{
	const struct user *user = needs_sentinel_password(c)
					  ? sentinel_access_login(name, password)
					  : admit_user(users_find(name), password);
	if (user) {
		users_assign(c, user);
		set_authenticated(c, true);
		return true;
	}
	log_failed_login(c, name, c->transaction ? ACL_LOG_MULTI : ACL_LOG_TOPLEVEL);
	client_error(c, WRONG_PASSWORD);
	return false;
}

void proxy_auth(struct client *c, uint32_t argc, const struct arg *argv)
{
	static const struct arg default_user = { (const uint8_t *)"default", 7 };
	if (argc > 3) {
		client_error(c, "ERR syntax error");
		return;
	}
	if (argc == 2 && users_default()->rights.has_nopass && !needs_sentinel_password(c)) {
		client_error(c, NO_PASSWORD_SET);
		return;
	}
	if (authenticate(c, argc == 3 ? &argv[1] : &default_user, &argv[argc - 1]))
		reply_ok(c);
}

static void reply_hello(struct client *c)
{
	struct buf *out = client_reply(c);
	resp_write_map_head(out, c->resp, c->is_sentinel ? 6 : 7);
	resp_write_bulk_str(out, "server");
	resp_write_bulk_str(out, "redis"); /* clients look whether they understand the server */
	resp_write_bulk_str(out, "version");
	resp_write_bulk_str(out, proxy.settings.reported_redis_version);
	resp_write_bulk_str(out, "proto");
	resp_write_int(out, c->resp);
	resp_write_bulk_str(out, "id");
	resp_write_int(out, (int64_t)c->public_id);
	resp_write_bulk_str(out, "mode");
	if (c->is_sentinel) {
		resp_write_bulk_str(out, "sentinel");
	} else {
		resp_write_bulk_str(out, cluster_mode(&proxy.settings).has_cluster_protocol
						 ? "cluster"
						 : "standalone");
		resp_write_bulk_str(out, "role");
		resp_write_bulk_str(out, primary_is_elsewhere() ? "replica" : "master");
		primary_note_role_told(c);
	}
	resp_write_bulk_str(out, "modules");
	if (c->is_sentinel)
		resp_write_array_head(out, 0);
	else
		modules_write_list(out, c->resp, &proxy.settings);
	client_reply_end(c);
}

struct hello {
	int64_t version;
	const struct arg *user, *password, *name; /* NULL: not given */
};

/* Overwrites what is given. Returns NULL, or the error, which is valid until the next call. */
static const char *parse_hello(uint32_t argc, const struct arg *argv, struct hello *h)
{
	static char text[64 + ARG_ECHO_MAX];
	const char *error = NULL;
	if (argc > 1 && !arg_int(&argv[1], INT64_MIN, INT64_MAX, &h->version))
		return "ERR Protocol version is not an integer or out of range";
	if (h->version != 2 && h->version != 3)
		return "NOPROTO unsupported protocol version";
	for (uint32_t i = 2; i < argc && !error; i++) {
		if (arg_is(&argv[i], "auth") && argc - i > 2) {
			h->user = &argv[++i];
			h->password = &argv[++i];
		} else if (arg_is(&argv[i], "setname") && argc - i > 1) {
			h->name = &argv[++i];
			error = client_name_refusal(h->name);
		} else {
			snprintf(text, sizeof(text), "ERR Syntax error in HELLO option '%.*s'",
				 ARG_ECHO(&argv[i]));
			error = text;
		}
	}
	return error;
}

void proxy_hello(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct hello h = { .version = c->resp };
	const char *error = parse_hello(argc, argv, &h);
	if (error) {
		client_error(c, error);
		return;
	}
	if (h.user && !authenticate(c, h.user, h.password))
		return;
	if (auth_is_missing(c)) {
		client_error(c,
			     "NOAUTH HELLO must be called with the client already authenticated, "
			     "otherwise the HELLO <proto> AUTH <user> <pass> option can be "
			     "used to authenticate the client and select the RESP protocol "
			     "version at the same time");
		return;
	}
	if (h.name)
		client_set_name(c, h.name);
	c->resp = (int)h.version;
	reply_hello(c);
}

static bool forecast_login(struct forecast *f, const struct arg *name, const struct arg *password)
{
	const struct user *user = admit_user(forecast_find_user(f, name), password);
	if (user)
		f->user = user;
	else if (f->logs_failed_logins)
		log_failed_login(f->c, name, ACL_LOG_MULTI);
	return user != NULL;
}

void forecast_auth(struct forecast *f, uint32_t argc, const struct arg *argv)
{
	const struct arg *name = argc == 3 ? &argv[1] : &users_default()->name;
	if (argc == 3 || (argc == 2 && !forecast_find_user(f, name)->rights.has_nopass))
		(void)forecast_login(f, name, &argv[argc - 1]);
}

void forecast_hello(struct forecast *f, uint32_t argc, const struct arg *argv)
{
	struct hello h = { .version = f->resp };
	if (!parse_hello(argc, argv, &h) && (!h.user || forecast_login(f, h.user, h.password)))
		f->resp = (int)h.version;
}
