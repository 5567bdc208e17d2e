/* Runs unsent transactions on the primary, as a client (ADR 249).
 *
 * Unless told to overwrite, it runs a transaction only if none of its keys exists, under WATCH.
 * Keys that this replay has *created* do not count. The keys of a transaction that has not run are
 * *blocked*, since later ones may build on it. A collection's whole value never overwrites a key,
 * because a queue would lose its new jobs and get its finished ones back.
 *
 * Invariant: a transaction runs whole or not at all, and the writes to a key run in their order.
 */
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/search/schema/arguments.h"
#include "unsent/unsent-local.h"

enum { TIMEOUT_MS = 60000, REDIRECTS_MAX = 5 };
/* In the files of release 0.4.0, such a key collects a value that then replaces another key's. */
#define PIECES_SUFFIX ":bulkhead:unsent"
#define ELSEWHERE "copy the file to the primary, and run `" WHO " replay PATH` there"

struct key_state {
	uint64_t db;
	struct arg name; /* its bytes follow */
	bool is_created, is_blocked;
	bool is_foreign; /* at the last check it existed, and was not created by this replay */
};

struct server {
	struct server *next;
	struct member_address address;
	struct client *client; /* NULL: it cannot be reached */
};

static struct {
	struct member_access access;
	json_t *view; /* the reply to CRDT.IMPORT, with the members' ports; or NULL */
	bool overwrites;
	struct server *servers, *current;
	void *keys; /* a tree of struct key_state */
	char reason[512];
} replay;

/* ---- servers ---- */

static struct server *find_server(const struct member_address *address)
{
	char error[TLS_ERROR_MAX];
	struct server *s = replay.servers;

	while (s != NULL && strcmp(s->address.text, address->text) != 0)
		s = s->next;
	if (s != NULL)
		return s;
	s = mem_calloc(1, sizeof(*s));
	*s = (struct server){ .next = replay.servers, .address = *address };
	replay.servers = s;
	s->client = members_login(&replay.access, address, TIMEOUT_MS, error);
	if (s->client == NULL)
		fprintf(stderr, WHO ": %s\n", error);
	return s;
}

static bool has_port(const json_t *member, const char *name, uint64_t port)
{
	return (uint64_t)json_integer_value(json_object_get(member, name)) == port;
}

/* INFO and MOVED do not say whether a port has TLS. MOVED may also name the host otherwise. */
static struct server *find_server_at(const char *name, size_t name_len, uint64_t port)
{
	const json_t *members = json_object_get(replay.view, "members");
	json_t *plain = json_pack("{sI}", "port", (json_int_t)port);
	const json_t *found = plain;
	char host[MEMBER_ADDRESS_MAX];

	snprintf(host, sizeof(host), "%.*s", (int)name_len, name);
	for (size_t i = 0; i < json_array_size(members); i++) {
		const json_t *member = json_array_get(members, i);
		const char *its_host = json_string_value(json_object_get(member, "host"));

		if ((has_port(member, "port", port) || has_port(member, "tls_port", port)) &&
		    (found == plain || (its_host != NULL && strcmp(its_host, host) == 0)))
			found = member;
	}
	const struct member_address address = members_address(&replay.access, host, found);

	json_decref(plain);
	return find_server(&address);
}

/* In cluster mode the servers name each key's primary instead. */
static struct server *find_primary(struct server *local)
{
	static const char field[] = "\nmaster_host:";
	struct client *c = local->client;

	if (client_info(c, "cluster", "cluster_enabled") != 0)
		return local;
	const uint64_t port = client_info(c, "replication", "master_port");
	const char *host = memmem(c->answer.data, c->answer.len, field, strlen(field));

	if (port == 0 || host == NULL)
		return local;
	host += strlen(field);
	return find_server_at(host, strcspn(host, "\r"), port);
}

/* CRDT.IMPORT lets a connection write where an import has reserved the keys, so the replay must
 * not use this one. */
static void learn_members(const struct control_place *place, const char *address)
{
	char error[TLS_ERROR_MAX];
	int code;
	struct client *c = login(address, place->user, &code, error, sizeof(error));

	if (c == NULL) {
		fprintf(stderr, WHO ": %s\n", error);
		exit(code);
	}
	members_open(&replay.access, place, c);
	replay.view = members_read_view(client_call(c, "CRDT.IMPORT 0"));
	client_close(c);
}

void unsent_replay_begin(const struct control_place *place, bool overwrites)
{
	struct member_address local = { 0 };

	replay.overwrites = overwrites;
	login_find_address(place, WHO, local.text);
	learn_members(place, local.text);
	replay.current = find_server(&local);
	if (replay.current->client == NULL)
		exit(EX_UNAVAILABLE);
	replay.current = find_primary(replay.current);
	if (replay.current->client == NULL) {
		fputs(WHO ": cannot reach the primary: " ELSEWHERE "\n", stderr);
		exit(EX_UNAVAILABLE);
	}
}

void unsent_replay_end(void)
{
	for (struct server *s; (s = replay.servers) != NULL; mem_free(s)) {
		replay.servers = s->next;
		if (s->client != NULL)
			client_close(s->client);
	}
	members_close(&replay.access);
	json_decref(replay.view);
	tdestroy(replay.keys, mem_free);
	replay.keys = NULL;
}

/* ---- keys ---- */

static int compare_keys(const void *a, const void *b)
{
	const struct key_state *x = a, *y = b;

	if (x->db != y->db)
		return x->db < y->db ? -1 : 1;
	return word_compare(x->name, y->name);
}

/* Returns NULL for a command without a key. */
static struct key_state *state_of(const struct unsent_use *use)
{
	const struct key_state wanted = { .db = use->db, .name = use->key };

	if (use->key.ptr == NULL)
		return NULL;
	struct key_state **found = tfind(&wanted, &replay.keys, compare_keys);

	if (found != NULL)
		return *found;
	struct key_state *k = mem_calloc(1, sizeof(*k) + use->key.len);

	*k = wanted;
	k->name.ptr = memcpy(k + 1, use->key.ptr, use->key.len);
	if (tsearch(k, &replay.keys, compare_keys) == NULL)
		abort();
	return k;
}

/* Returns why the transaction must not run whatever the server has, or NULL. */
static const char *find_objection(const struct unsent_transaction *t)
{
	for (const struct unsent_use *use = t->use; use < t->use + t->uses; use++) {
		const struct key_state *k = state_of(use);

		if (k != NULL && k->is_blocked)
			return "an earlier transaction on its keys has not run";
		if (!replay.overwrites &&
		    (k == NULL || memmem(k->name.ptr, k->name.len, PIECES_SUFFIX,
					 strlen(PIECES_SUFFIX)) != NULL))
			return "it may overwrite data";
	}
	return NULL;
}

/* ---- requests ---- */

static void send_command(struct client *c, const char *name, const struct arg *argument)
{
	(void)client_begin(c, name, argument != NULL ? 1 : 0);
	if (argument != NULL)
		resp_write_bulk(&c->out, argument->ptr, argument->len);
	client_sent(c, ABOUT_FORWARDED, 0, 0, NULL, 0);
}

static void send_select(struct client *c, uint64_t db)
{
	resp_write_bulk_int(client_begin(c, "SELECT", 1), (int64_t)db);
	client_sent(c, ABOUT_FORWARDED, 0, 0, NULL, 0);
}

/* Takes the first of these whole replies, or commands. Returns an empty slice if there is none. */
static struct slice take(struct slice *all)
{
	size_t len = 0;

	if (all->len > 0)
		(void)resp_skip((const char *)all->ptr, all->len, &len);
	const struct slice first = { all->ptr, len };

	*all = (struct slice){ all->ptr + len, len > 0 ? all->len - len : 0 };
	return first;
}

static bool begins_with(struct slice reply, const char *text)
{
	return reply.len >= strlen(text) && memcmp(reply.ptr, text, strlen(text)) == 0;
}

/* Returns the text of the first error among the replies, or NULL. */
static const char *find_error(struct slice replies)
{
	while (replies.len > 0) {
		const struct slice reply = take(&replies);

		if (!begins_with(reply, "-"))
			continue;
		snprintf(replay.reason, sizeof(replay.reason), "%.*s", (int)reply.len - 3,
			 (const char *)reply.ptr + 1);
		return replay.reason;
	}
	return NULL;
}

static struct slice await_replies(struct client *c)
{
	client_finish(c);
	return slice_of_buf(&c->answer);
}

static bool is_guarded(const struct unsent_use *use)
{
	return !replay.overwrites || use->restores_collection;
}

/* Asks whether each key exists, with two replies for each, or three if it is also watched. */
static void send_exists(struct client *c, const struct unsent_transaction *t, bool is_check)
{
	for (const struct unsent_use *use = t->use; use < t->use + t->uses; use++) {
		if (use->key.ptr == NULL)
			continue;
		send_select(c, use->db);
		if (is_check && is_guarded(use))
			send_command(c, "WATCH", &use->key);
		send_command(c, "EXISTS", &use->key);
	}
}

/* Returns true if the next reply that is a number is not 0. */
static bool take_exists(struct slice *replies)
{
	struct slice reply;

	do
		reply = take(replies);
	while (reply.len > 0 && !begins_with(reply, ":"));
	return !begins_with(reply, ":0");
}

/* Returns false unless the error is a redirection. */
static bool follow(const char *error)
{
	const char *host = strrchr(error, ' '), *port = strrchr(error, ':');

	if (strncmp(error, "MOVED ", strlen("MOVED ")) != 0 || port == NULL || port <= host)
		return false;
	struct server *s =
		find_server_at(host + 1, (size_t)(port - host - 1), strtoull(port + 1, NULL, 10));

	if (s->client == NULL) {
		snprintf(replay.reason, sizeof(replay.reason), "cannot reach %s: " ELSEWHERE,
			 s->address.text);
		return false;
	}
	replay.current = s;
	return true;
}

/* Finds the server of the keys, and watches them. Returns why the transaction must not run, or
 * NULL. */
static const char *check_keys(const struct unsent_transaction *t)
{
	struct slice replies;
	const char *error;
	unsigned redirects = 0;

	do {
		struct client *c = replay.current->client;

		buf_clear(&c->answer);
		(void)client_begin(c, "UNWATCH", 0);
		client_sent(c, ABOUT_NOTHING, 0, 0, NULL, 0);
		send_exists(c, t, true);
		replies = await_replies(c);
		error = c->failure[0] != '\0' ? c->failure : find_error(replies);
	} while (error != NULL && redirects++ < REDIRECTS_MAX && follow(error));
	for (size_t i = 0; i < t->uses && error == NULL; i++) {
		struct key_state *k = state_of(&t->use[i]);

		if (k == NULL)
			continue;
		k->is_foreign = take_exists(&replies) && !k->is_created;
		if (k->is_foreign && is_guarded(&t->use[i]))
			error = replay.overwrites
					? "it would undo all later writes to a collection; "
					  "delete that key first if you want that"
					: "a key exists";
	}
	return error;
}

/* Such a command, as FT.CREATE, may not be allowed in MULTI. */
static bool is_bare(const struct unsent_transaction *t)
{
	return t->commands.len == t->bytes.len && t->use[0].key.ptr == NULL;
}

static void send_transaction(struct client *c, const struct unsent_transaction *t)
{
	buf_clear(&c->answer);
	send_select(c, t->db);
	if (!is_bare(t))
		send_command(c, "MULTI", NULL);
	for (struct slice commands = t->commands; commands.len > 0;) {
		const struct slice command = take(&commands);

		client_put(c, command.ptr, command.len);
		client_sent(c, ABOUT_FORWARDED, 0, 0, NULL, 0);
	}
	send_exists(c, t, false);
	if (!is_bare(t))
		send_command(c, "EXEC", NULL);
}

/* A key that the transaction has removed may be created by an application next. */
static void note_created(const struct unsent_transaction *t, struct slice results)
{
	size_t count = 0, keys = 0;

	for (size_t i = 0; i < t->uses; i++)
		keys += t->use[i].key.ptr != NULL;
	for (struct slice rest = results; take(&rest).len > 0;)
		count++;
	for (; count > 2 * keys; count--)
		(void)take(&results);
	for (size_t i = 0; i < t->uses; i++) {
		struct key_state *k = state_of(&t->use[i]);

		if (k != NULL)
			k->is_created = take_exists(&results) && !k->is_foreign;
	}
}

/* Returns why the transaction has not run, or NULL. Sets *ret_error if a command has failed. */
static const char *run(const struct unsent_transaction *t, const char **ret_error)
{
	struct client *c = replay.current->client;
	struct slice results = { 0 };
	struct resp_head head;

	send_transaction(c, t);
	struct slice replies = await_replies(c);
	const char *refusal = find_error(replies);

	if (c->failure[0] != '\0')
		return "the connection broke, so it may have run";
	if (refusal != NULL || is_bare(t))
		return refusal;
	while (replies.len > 0)
		results = take(&replies);
	if (resp_read_head((const char *)results.ptr, results.len, &head) != RESP_READ_DONE ||
	    head.value < 0)
		return "a key has just been written";
	results = (struct slice){ results.ptr + head.bytes, results.len - head.bytes };
	note_created(t, results);
	*ret_error = find_error(results);
	return NULL;
}

enum unsent_outcome unsent_replay(const struct unsent_transaction *t)
{
	char remark[sizeof(replay.reason) + 64];
	const char *refusal = find_objection(t), *error = NULL;

	if (refusal == NULL)
		refusal = check_keys(t);
	if (refusal == NULL)
		refusal = run(t, &error);
	if (refusal == NULL && error == NULL)
		return UNSENT_REPLAYED;
	for (size_t i = 0; i < t->uses && refusal != NULL; i++) {
		if (t->use[i].key.ptr != NULL)
			state_of(&t->use[i])->is_blocked = true;
	}
	snprintf(remark, sizeof(remark), "%s%s", refusal ? "" : "it has run, but with the error ",
		 refusal ? refusal : error);
	unsent_transaction_print(t, remark);
	return replay.current->client->failure[0] != '\0' ? UNSENT_STOPPED : UNSENT_KEPT;
}
