/* CLIENT LIST and CLIENT KILL, over the clients of all proxies. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "acl/acl.h"
#include "commands.h"
#include "control/relay.h"
#include "reply/reply.h"
#include "report/report.h"

enum { FILTER_IDS_MAX = 4096 };
_Static_assert(sizeof(struct client_filter) + FILTER_IDS_MAX * sizeof(uint64_t) <=
		       RELAY_CHUNK_BYTES,
	       "a question is one message");

/* ---- filters; false: an error was answered ---- */

struct parser {
	struct client *c;
	const struct arg *argv;
	uint32_t argc, at;
	bool is_kill, skips_me;
	uint32_t first_id[2]; /* argument of ID's first value, and of NOT-ID's */
	struct client_filter *filter;
};

static const struct {
	const char *name, *negation;
} filter_words[PROPERTY__COUNT] = {
	[PROPERTY_ID] = { "id", "not-id" },
	[PROPERTY_TYPE] = { "type", "not-type" },
	[PROPERTY_DB] = { "db", "not-db" },
	[PROPERTY_AGE] = { "maxage", NULL },
	[PROPERTY_IDLE] = { "idle", NULL },
	[PROPERTY_ADDR] = { "addr", "not-addr" },
	[PROPERTY_LADDR] = { "laddr", "not-laddr" },
	[PROPERTY_IP] = { "ip", "not-ip" },
	[PROPERTY_USER] = { "user", "not-user" },
	[PROPERTY_NAME] = { "name", "not-name" },
	[PROPERTY_LIB_NAME] = { "lib-name", "not-lib-name" },
	[PROPERTY_LIB_VER] = { "lib-ver", "not-lib-ver" },
	[PROPERTY_FLAGS] = { "flags", "not-flags" },
	[PROPERTY_CAPA] = { "capa", "not-capa" },
};

/* Returns PROPERTY__COUNT for another word. */
static enum client_property property_of(const struct arg *word, bool *ret_is_negated)
{
	for (unsigned p = 0; p < PROPERTY__COUNT; p++) {
		*ret_is_negated =
			filter_words[p].negation && arg_is(word, filter_words[p].negation);
		if (*ret_is_negated || arg_is(word, filter_words[p].name))
			return p;
	}
	return PROPERTY__COUNT;
}

static bool refuse(struct client *c, const char *error)
{
	client_error(c, error);
	return false;
}

static bool parse_type(struct client *c, const struct arg *a, uint64_t *out)
{
	if (arg_is(a, "normal")) {
		*out = CLIENT_TYPE_NORMAL;
	} else if (arg_is(a, "master") || arg_is(a, "primary")) {
		*out = CLIENT_TYPE_MASTER;
	} else if (arg_is(a, "replica") || arg_is(a, "slave")) {
		*out = CLIENT_TYPE_REPLICA;
	} else if (arg_is(a, "pubsub")) {
		*out = CLIENT_TYPE_PUBSUB;
	} else {
		client_errorf(c, "ERR Unknown client type '%.*s'", ARG_ECHO(a));
		return false;
	}
	return true;
}

/* Counts the numbers from the first value on. */
static bool parse_ids(struct parser *p, uint32_t first, uint64_t *ret_count)
{
	const char *error =
		p->is_kill ? "ERR client-id should be greater than 0" : "ERR Invalid client ID";
	int64_t id;
	bool unused;
	for (p->at = first; p->at < p->argc && arg_int(&p->argv[p->at], INT64_MIN, INT64_MAX, &id);
	     p->at++) {
		if (id < 1 && p->is_kill)
			return refuse(p->c, error);
	}
	*ret_count = p->at - first;
	bool is_followed_by_junk = p->at < p->argc && !arg_is(&p->argv[p->at], "skipme") &&
				   property_of(&p->argv[p->at], &unused) == PROPERTY__COUNT;
	return (*ret_count > 0 && (p->is_kill || !is_followed_by_junk)) || refuse(p->c, error);
}

static bool parse_number(struct client *c, const struct arg *a, enum client_property property,
			 bool is_negated, uint64_t *out)
{
	const bool is_db = property == PROPERTY_DB;
	const char *name = !is_db ? filter_words[property].name : is_negated ? "NOT-DB" : "DB";
	int64_t v;
	if (!arg_int(a, INT64_MIN, INT64_MAX, &v)) {
		client_errorf(c, "ERR %s is not an integer or out of range", name);
	} else if (is_db && (v < 0 || v >= proxy.settings.databases)) {
		client_errorf(c, "ERR %s number should be between 0 and %d", name,
			      proxy.settings.databases - 1);
	} else if (!is_db && v <= 0) {
		client_errorf(c, "ERR %s should be greater than 0", name);
	} else {
		*out = (uint64_t)v;
		return true;
	}
	return false;
}

static bool check_letters(struct client *c, const struct arg *a, enum client_property property,
			  bool is_negated)
{
	const bool is_capa = property == PROPERTY_CAPA;
	const char *known = is_capa ? "r" : "OSMPxbtRBdcuAUreTIiEN";
	const char *where = !is_negated ? "provided" : is_capa ? "NOT-CAPA" : "NOT-FLAGS";
	for (uint32_t i = 0; i < a->len; i++) {
		if (i < ACL_NAME_MAX && memchr(known, a->ptr[i], strlen(known)))
			continue;
		client_errorf(c, "ERR Unknown %s found in the %s filter: %.*s",
			      filter_words[property].name, where, ARG_ECHO(a));
		return false;
	}
	return true;
}

static void set_text(struct client_condition *k, const struct arg *a)
{
	k->is_given = true;
	k->len = a->len < sizeof(k->text) ? a->len : sizeof(k->text);
	memcpy(k->text, a->ptr, k->len);
}

/* One filter with its value. If it is repeated, the last one counts. */
static bool parse_condition(struct parser *p)
{
	const struct arg *word = &p->argv[p->at], *value = word + 1;
	bool is_negated;
	const enum client_property property = property_of(word, &is_negated);
	p->at += 2;
	if (p->at <= p->argc && arg_is(word, "skipme") &&
	    (arg_is(value, "yes") || arg_is(value, "no"))) {
		p->skips_me = arg_is(value, "yes");
		return true;
	}
	if (p->at > p->argc || property == PROPERTY__COUNT)
		return refuse(p->c, "ERR syntax error");
	struct client_condition *k = &(is_negated ? p->filter->is_not : p->filter->is)[property];
	set_text(k, value);
	switch (property) {
	case PROPERTY_ID:
		p->first_id[is_negated] = p->at - 1;
		return parse_ids(p, p->at - 1, &k->number);
	case PROPERTY_TYPE:
		return parse_type(p->c, value, &k->number);
	case PROPERTY_DB:
	case PROPERTY_AGE:
	case PROPERTY_IDLE:
		return parse_number(p->c, value, property, is_negated, &k->number);
	case PROPERTY_USER:
		if (users_find(value))
			return true;
		client_errorf(p->c, "ERR No such user '%.*s'", ARG_ECHO(value));
		return false;
	case PROPERTY_FLAGS:
	case PROPERTY_CAPA:
		return check_letters(p->c, value, property, is_negated);
	default:
		return true;
	}
}

static void copy_ids(const struct arg *from, uint64_t count, uint64_t *to)
{
	for (uint64_t i = 0; i < count; i++) {
		int64_t id = 0;
		(void)arg_int(&from[i], INT64_MIN, INT64_MAX, &id);
		to[i] = (uint64_t)id;
	}
	qsort(to, count, sizeof(*to), num_compare_u64);
}

static size_t filter_bytes(const struct client_filter *f)
{
	return sizeof(*f) +
	       (f->is[PROPERTY_ID].number + f->is_not[PROPERTY_ID].number) * sizeof(f->ids[0]);
}

/* The filter of the arguments from 2 on, for the caller to free; NULL: an error was answered. */
static struct client_filter *parse_filter(struct client *c, uint32_t argc, const struct arg *argv,
					  bool is_kill)
{
	struct client_filter *f = mem_calloc(1, sizeof(*f) + argc * sizeof(f->ids[0]));
	struct parser p = { c, argv, argc, 2, is_kill, is_kill, .filter = f };
	bool is_good = true;
	while (is_good && p.at < argc)
		is_good = parse_condition(&p);
	uint64_t ids = f->is[PROPERTY_ID].number, excluded = f->is_not[PROPERTY_ID].number;
	if (is_good && (is_kill || excluded > 0) && ids + excluded > FILTER_IDS_MAX) {
		client_errorf(c, "ERR too many client IDs (the limit is %d)", FILTER_IDS_MAX);
		is_good = false;
	}
	if (!is_good) {
		mem_free(f);
		return NULL;
	}
	copy_ids(&argv[p.first_id[false]], ids, f->ids);
	copy_ids(&argv[p.first_id[true]], excluded, f->ids + ids);
	f->skip_id = p.skips_me ? c->public_id : 0;
	f->is_for_sentinels = c->is_sentinel;
	return f;
}

/* ---- LIST ---- */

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
		if (bsearch(&id, ids, n, sizeof(*ids), num_compare_u64)) {
			memmove(text->data + kept, text->data + at, len);
			kept += len;
		}
		at += len;
	}
	text->len = kept;
}

static void list_done(const struct relay_result *r)
{
	const struct client_filter *f = (const void *)r->question;
	size_t id_count = (r->question_len - sizeof(*f)) / sizeof(f->ids[0]);
	struct buf text;
	buf_init(&text);
	client_list(f, &text);
	for (unsigned i = 0; i < r->answer_count; i++)
		buf_append(&text, r->answers[i].data, r->answers[i].len);
	if (r->question_len > filter_bytes(f))
		keep_lines(&text, f->ids, id_count);
	resp_write_verbatim(r->reply, r->resp, "txt", text.data, text.len);
	buf_free(&text);
}

void proxy_client_list(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct client_filter *f = parse_filter(c, argc, argv, false);
	if (!f)
		return;
	size_t bytes = filter_bytes(f);
	/* With more ids than a message holds, the proxies ignore them, and list_done() does not. */
	if (f->is[PROPERTY_ID].number > FILTER_IDS_MAX)
		f->is[PROPERTY_ID] = (struct client_condition){ 0 };
	relay_ask_part(c, RELAY_CLIENT_LIST, f, bytes, filter_bytes(f), list_done);
	mem_free(f);
}

/* ---- KILL ---- */

static uint64_t kill_everywhere(const struct relay_result *r)
{
	return client_kill((const void *)r->question, r->client) + relay_sum(r);
}

static void kill_done(const struct relay_result *r)
{
	resp_write_int(r->reply, (int64_t)kill_everywhere(r));
}

static void kill_address_done(const struct relay_result *r)
{
	if (kill_everywhere(r) > 0)
		resp_write_ok(r->reply);
	else
		resp_write_error(r->reply, "ERR No such client");
}

void proxy_client_kill(struct client *c, uint32_t argc, const struct arg *argv)
{
	const bool is_address = argc == 3;
	struct client_filter *f =
		is_address ? mem_calloc(1, sizeof(*f)) : parse_filter(c, argc, argv, true);
	if (!f)
		return;
	if (is_address) {
		set_text(&f->is[PROPERTY_ADDR], &argv[2]);
		f->is_for_sentinels = c->is_sentinel;
	}
	relay_ask(c, RELAY_CLIENT_KILL, f, filter_bytes(f),
		  is_address ? kill_address_done : kill_done);
	mem_free(f);
}
