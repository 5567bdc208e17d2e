/* CLIENT LIST and CLIENT KILL, over the clients of all proxies. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "acl/users.h"
#include "commands.h"
#include "control/relay.h"
#include "proxy.h"
#include "reply/reply.h"
#include "report/client_registry.h"

enum { LIST_IDS_MAX = 4096, TYPE_ECHO_MAX = 128 };
_Static_assert(sizeof(struct client_list_filter) + LIST_IDS_MAX * sizeof(uint64_t) <=
		       RELAY_CHUNK_BYTES,
	       "a question is one message");

/* False: an error was answered. */
static bool parse_type(struct client *c, const struct arg *a, uint32_t *out)
{
	if (arg_is(a, "normal")) {
		*out = CLIENT_TYPE_NORMAL;
	} else if (arg_is(a, "master")) {
		*out = CLIENT_TYPE_MASTER;
	} else if (arg_is(a, "replica") || arg_is(a, "slave")) {
		*out = CLIENT_TYPE_REPLICA;
	} else if (arg_is(a, "pubsub")) {
		*out = CLIENT_TYPE_PUBSUB;
	} else {
		int len = a->len < TYPE_ECHO_MAX ? (int)a->len : TYPE_ECHO_MAX;
		client_errorf(c, "ERR Unknown client type '%.*s'", len, (const char *)a->ptr);
		return false;
	}
	return true;
}

/* ---- LIST ---- */

static int compare_ids(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
	return (x > y) - (x < y);
}

/* Removes the lines of other clients than those with the sorted `ids`. */
static void keep_lines(struct buf *text, const uint64_t *ids, size_t n)
{
	const size_t id_at = sizeof("id=") - 1;
	const char *end;
	size_t kept = 0, at = 0;
	while (at < text->len && (end = memchr(text->data + at, '\n', text->len - at)) != NULL) {
		size_t len = (size_t)(end + 1 - (text->data + at));
		uint64_t id = 0;
		for (size_t i = id_at; i < len && isdigit((unsigned char)text->data[at + i]); i++)
			id = id * 10 + (uint64_t)(text->data[at + i] - '0');
		if (bsearch(&id, ids, n, sizeof(*ids), compare_ids)) {
			memmove(text->data + kept, text->data + at, len);
			kept += len;
		}
		at += len;
	}
	text->len = kept;
}

static void list_done(const struct relay_result *r, int resp, struct buf *out)
{
	const struct client_list_filter *f = (const void *)r->question;
	size_t id_count = (r->question_len - sizeof(*f)) / sizeof(f->ids[0]);
	struct buf text;
	buf_init(&text);
	client_list(f, &text);
	for (unsigned i = 0; i < r->answer_count; i++)
		buf_append(&text, r->answers[i].data, r->answers[i].len);
	if (id_count > f->id_count)
		keep_lines(&text, f->ids, id_count);
	resp_write_verbatim(out, resp, "txt", text.data, text.len);
	buf_free(&text);
}

static void list_by_id(struct client *c, uint32_t argc, const struct arg *argv)
{
	uint32_t n = argc - 3;
	size_t bytes = sizeof(struct client_list_filter) + n * sizeof(uint64_t);
	struct client_list_filter *f = mem_calloc(1, bytes);
	/* With more ids than a message holds, the proxies list all clients. */
	f->id_count = n <= LIST_IDS_MAX ? n : 0;
	for (uint32_t i = 0; i < n; i++) {
		int64_t id;
		if (!arg_int(&argv[3 + i], INT64_MIN, INT64_MAX, &id)) {
			client_error(c, "ERR Invalid client ID");
			mem_free(f);
			return;
		}
		f->ids[i] = (uint64_t)id;
	}
	qsort(f->ids, n, sizeof(f->ids[0]), compare_ids);
	relay_ask_part(c, RELAY_CLIENT_LIST, f, bytes, sizeof(*f) + f->id_count * sizeof(f->ids[0]),
		       list_done);
	mem_free(f);
}

void proxy_client_list(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct client_list_filter f = { 0 };
	if (argc > 3 && arg_is(&argv[2], "id")) {
		list_by_id(c, argc, argv);
		return;
	}
	if (argc == 4 && arg_is(&argv[2], "type")) {
		if (!parse_type(c, &argv[3], &f.type))
			return;
	} else if (argc != 2) {
		client_error(c, "ERR syntax error");
		return;
	}
	relay_ask(c, RELAY_CLIENT_LIST, &f, sizeof(f), list_done);
}

/* ---- KILL ---- */

static uint64_t kill_everywhere(const struct relay_result *r)
{
	struct client_kill_filter f;
	memcpy(&f, r->question, sizeof(f));
	uint64_t n = client_kill(&f, r->client);
	for (unsigned i = 0; i < r->answer_count; i++) {
		uint64_t other;
		if (r->answers[i].len != sizeof(other))
			continue;
		memcpy(&other, r->answers[i].data, sizeof(other));
		n += other;
	}
	return n;
}

static void kill_done(const struct relay_result *r, int resp, struct buf *out)
{
	(void)resp;
	resp_write_int(out, (int64_t)kill_everywhere(r));
}

static void kill_address_done(const struct relay_result *r, int resp, struct buf *out)
{
	(void)resp;
	if (kill_everywhere(r) > 0)
		resp_write_ok(out);
	else
		resp_write_error(out, "ERR No such client");
}

/* An address that is too long is nobody's, and so is an empty one. */
static void set_address(char dst[64], const struct arg *a)
{
	static const struct arg nobody = { (const uint8_t *)"-", 1 };
	if (a->len >= 64 || a->len == 0 || memchr(a->ptr, 0, a->len))
		a = &nobody;
	memcpy(dst, a->ptr, a->len);
	dst[a->len] = 0;
}

/* One option with its value, NULL if the command ends before it. False: an error was answered. */
static bool parse_kill_option(struct client *c, const struct arg *name, const struct arg *value,
			      struct client_kill_filter *f, bool *skip_me)
{
	int64_t v;
	if (!value) {
		client_error(c, "ERR syntax error");
		return false;
	} else if (arg_is(name, "id")) {
		if (!arg_int(value, 1, INT64_MAX, &v)) {
			client_error(c, "ERR client-id should be greater than 0");
			return false;
		}
		f->id = (uint64_t)v;
	} else if (arg_is(name, "maxage")) {
		if (!arg_int(value, INT64_MIN, INT64_MAX, &v)) {
			client_error(c, "ERR maxage is not an integer or out of range");
			return false;
		}
		if (v <= 0) {
			client_error(c, "ERR maxage should be greater than 0");
			return false;
		}
		f->age_s = (uint64_t)v;
	} else if (arg_is(name, "type")) {
		return parse_type(c, value, &f->type);
	} else if (arg_is(name, "addr")) {
		set_address(f->addr, value);
	} else if (arg_is(name, "laddr")) {
		set_address(f->laddr, value);
	} else if (arg_is(name, "user")) {
		if (!users_find(value)) {
			int len = value->len < TYPE_ECHO_MAX ? (int)value->len : TYPE_ECHO_MAX;
			client_errorf(c, "ERR No such user '%.*s'", len, (const char *)value->ptr);
			return false;
		}
		f->user_len = value->len;
		memcpy(f->user, value->ptr, value->len);
	} else if (arg_is(name, "skipme") && (arg_is(value, "yes") || arg_is(value, "no"))) {
		*skip_me = arg_is(value, "yes");
	} else {
		client_error(c, "ERR syntax error");
		return false;
	}
	return true;
}

void proxy_client_kill(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct client_kill_filter f = { 0 };
	bool skip_me = true;
	if (argc == 3) {
		set_address(f.addr, &argv[2]);
		relay_ask(c, RELAY_CLIENT_KILL, &f, sizeof(f), kill_address_done);
		return;
	}
	for (uint32_t i = 2; i < argc; i += 2) {
		const struct arg *value = i + 1 < argc ? &argv[i + 1] : NULL;
		if (!parse_kill_option(c, &argv[i], value, &f, &skip_me))
			return;
	}
	if (skip_me)
		f.skip_id = c->id;
	relay_ask(c, RELAY_CLIENT_KILL, &f, sizeof(f), kill_done);
}
