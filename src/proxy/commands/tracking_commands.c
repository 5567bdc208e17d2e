/* CLIENT TRACKING, CACHING, TRACKINGINFO and GETREDIR. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "control/relay.h"
#include "pubsub/pubsub.h"
#include "reply/reply.h"
#include "session/session.h"

#define NO_SUCH_CLIENT "ERR The client ID you want redirect to does not exist"
#define NO_SWITCH(what) \
	"ERR You can't switch " what " before disabling tracking for this client, and then " \
	"re-enabling it with a different mode."

/* ---- CLIENT TRACKING ---- */

static uint32_t option_of(const struct arg *a)
{
	static const struct {
		const char *word;
		uint32_t option;
	} words[] = {
		{ "bcast", TRACKING_BCAST },
		{ "optin", TRACKING_OPTIN },
		{ "optout", TRACKING_OPTOUT },
		{ "noloop", TRACKING_NOLOOP },
	};
	for (unsigned i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		if (arg_is(a, words[i].word))
			return words[i].option;
	}
	return 0;
}

static const char *parse_redirect(const struct arg *a, uint64_t *redirect)
{
	int64_t id;
	if (*redirect != 0)
		return "ERR A client can only redirect to a single other client";
	if (!arg_int(a, INT64_MIN, INT64_MAX, &id))
		return "ERR value is not an integer or out of range";
	*redirect = (uint64_t)id;
	return id <= 0 || (proxy.page_count == 1 && !client_find_public(*redirect)) ? NO_SUCH_CLIENT
										    : NULL;
}

/* NULL, or the error. The order's prefixes have room for all arguments. */
static const char *parse(struct tracking_order *order, uint32_t argc, const struct arg *argv)
{
	order->options = TRACKING_ON;
	for (uint32_t i = 3; i < argc; i++) {
		bool has_value = i + 1 < argc;
		uint32_t option = option_of(&argv[i]);
		if (has_value && arg_is(&argv[i], "redirect")) {
			const char *error = parse_redirect(&argv[++i], &order->redirect);
			if (error)
				return error;
		} else if (has_value && arg_is(&argv[i], "prefix")) {
			order->prefixes[order->prefix_count++] = argv[++i];
		} else if (option) {
			order->options |= option;
		} else {
			return "ERR syntax error";
		}
	}
	return NULL;
}

static const char *mode_refusal(uint32_t old, const struct tracking_order *order)
{
	uint32_t wanted = order->options;
	const uint32_t either = TRACKING_OPTIN | TRACKING_OPTOUT;
	if (!(wanted & TRACKING_BCAST) && order->prefix_count > 0)
		return "ERR PREFIX option requires BCAST mode to be enabled";
	if ((old & TRACKING_ON) && ((old ^ wanted) & TRACKING_BCAST))
		return NO_SWITCH("BCAST mode on/off");
	if ((wanted & TRACKING_BCAST) && (wanted & either))
		return "ERR OPTIN and OPTOUT are not compatible with BCAST";
	if ((wanted & either) == either)
		return "ERR You can't specify both OPTIN mode and OPTOUT mode";
	if (((old | wanted) & either) == either)
		return NO_SWITCH("OPTIN/OPTOUT mode");
	return NULL;
}

/* One of `names` that begins with the prefix, or that it begins with. */
static const struct arg *find_overlap(const struct arg *prefix, const struct arg *names, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		uint32_t len = names[i].len < prefix->len ? names[i].len : prefix->len;
		if (len == 0 || memcmp(names[i].ptr, prefix->ptr, len) == 0)
			return &names[i];
	}
	return NULL;
}

struct numbered {
	struct arg prefix;
	uint32_t number; /* among the new prefixes; their count for an existing one */
};

static int compare_prefixes(const void *a, const void *b)
{
	return acl_compare(&((const struct numbered *)a)->prefix,
			   &((const struct numbered *)b)->prefix);
}

/* Returns the number of the first new prefix that overlaps with any other, or their count. In
 * sorted order, a prefix is directly followed by all that begin with it. */
static uint32_t first_overlapping(const struct tracking_order *order, const struct arg *known,
				  uint32_t known_count)
{
	const uint32_t added = order->prefix_count, n = added + known_count;
	struct numbered *all = mem_calloc(n + 1, sizeof(*all));
	uint32_t first = added;
	for (uint32_t i = 0; i < n; i++)
		all[i] = i < added ? (struct numbered){ order->prefixes[i], i }
				   : (struct numbered){ known[i - added], added };
	qsort(all, n, sizeof(*all), compare_prefixes);
	for (uint32_t i = 1, shortest = 0; i < n; i++) {
		if (find_overlap(&all[i].prefix, &all[shortest].prefix, 1))
			first = MIN(first, MIN(all[i].number, all[shortest].number));
		else
			shortest = i;
	}
	mem_free(all);
	return first;
}

/* A key with two prefixes of one client would be told twice. True: an error was answered. */
static bool refuses_prefixes(struct client *c, const struct tracking_order *order)
{
	struct arg *known = pubsub_names(c, CHANNEL_PREFIX);
	const struct arg *other = NULL;
	uint32_t i = first_overlapping(order, known, pubsub_count(c, CHANNEL_PREFIX));
	if (i < order->prefix_count) {
		const struct arg *p = &order->prefixes[i];
		const char *what = "an existing";
		other = find_overlap(p, known, pubsub_count(c, CHANNEL_PREFIX));
		if (!other) {
			what = "another provided";
			other = find_overlap(p, p + 1, order->prefix_count - i - 1);
		}
		if (other)
			client_errorf(c,
				      "ERR Prefix '%.*s' overlaps with %s prefix '%.*s'. Prefixes "
				      "for a single client must not overlap.",
				      ARG_ECHO(p), what, ARG_ECHO(other));
	}
	mem_free(known);
	return other != NULL;
}

/* The question to the other proxies is the id, and what is to be done if they know it. */
struct question {
	uint64_t redirect;
	uint32_t options, prefix_count; /* of each its length (u32) and bytes follow */
};

/* Keeps that client on this proxy, and returns its id. Returns 0 if it is not here. */
static uint64_t pin(uint64_t public_id)
{
	struct client *target = client_find_public(public_id);
	if (!target)
		return 0;
	target->is_pinned = true;
	return target->id;
}

static void on_found(const struct relay_result *r)
{
	struct question q;
	memcpy(&q, r->question, sizeof(q));
	uint64_t target = pin(q.redirect); /* it may have moved here before the question began */
	for (unsigned i = 0; i < r->answer_count; i++) {
		if (r->answers[i].len == sizeof(target))
			memcpy(&target, r->answers[i].data, sizeof(target));
	}
	if (target == 0)
		resp_write_error(r->reply, NO_SUCH_CLIENT);
	if (target == 0 || !r->client)
		return;
	struct tracking_order order = { q.redirect, q.options, q.prefix_count, NULL };
	const uint8_t *at = r->question + sizeof(q);
	order.prefixes = mem_calloc(q.prefix_count + 1, sizeof(*order.prefixes));
	for (uint32_t i = 0; i < q.prefix_count; i++) {
		struct arg *a = &order.prefixes[i];
		memcpy(&a->len, at, sizeof(a->len));
		a->ptr = at + sizeof(a->len);
		at = a->ptr + a->len;
	}
	tracking_start(r->client, &order, target); /* its reply follows this one, which is empty */
	mem_free(order.prefixes);
}

static void ask_others(struct client *c, const struct tracking_order *order)
{
	struct question q = { order->redirect, order->options, order->prefix_count };
	struct buf b = { 0 };
	buf_append(&b, &q, sizeof(q));
	for (uint32_t i = 0; i < order->prefix_count; i++) {
		buf_append(&b, &order->prefixes[i].len, sizeof(order->prefixes[i].len));
		buf_append(&b, order->prefixes[i].ptr, order->prefixes[i].len);
	}
	relay_ask_part(c, RELAY_CLIENT_FIND, b.data, b.len, sizeof(q), on_found);
	buf_free(&b);
}

static void start(struct client *c, const struct tracking_order *order)
{
	const char *error = mode_refusal(c->tracking.options, order);
	if (error)
		client_error(c, error);
	else if (refuses_prefixes(c, order))
		return;
	else if (order->redirect != 0 && !client_find_public(order->redirect))
		ask_others(c, order);
	else
		tracking_start(c, order, pin(order->redirect));
}

void proxy_client_tracking(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct tracking_order order = { 0 };
	order.prefixes = mem_alloc(argc * sizeof(*order.prefixes));
	const char *error = parse(&order, argc, argv);
	if (error)
		client_error(c, error);
	else if (arg_is(&argv[2], "on"))
		start(c, &order);
	else if (arg_is(&argv[2], "off"))
		tracking_stop(c);
	else
		client_error(c, "ERR syntax error");
	mem_free(order.prefixes);
}

/* Only the command itself finds out whether its prefixes overlap, and whether another proxy has its
 * target. If it fails, reads that were tracked for it do no harm. */
static void forecast_start(struct forecast *f, const struct tracking_order *order)
{
	const bool may_fail = order->prefix_count > 0 ||
			      (order->redirect != 0 && !client_find_public(order->redirect));
	f->tracks_all |= f->may_have_failed || (may_fail && (f->tracking & TRACKING_ON));
	if (mode_refusal(f->tracking, order))
		return;
	f->may_have_failed |= may_fail;
	f->tracking = order->options;
}

void forecast_tracking(struct forecast *f, uint32_t argc, const struct arg *argv)
{
	struct tracking_order order = { .prefixes = mem_alloc(argc * sizeof(struct arg)) };
	const bool is_valid = !parse(&order, argc, argv);
	if (is_valid && arg_is(&argv[2], "on")) {
		forecast_start(f, &order);
	} else if (is_valid && arg_is(&argv[2], "off")) {
		f->tracking = 0;
		f->flags &= ~(uint32_t)CLIENT_CACHING;
		f->tracks_all = f->may_have_failed = false;
	}
	mem_free(order.prefixes);
}

/* ---- the others ---- */

void proxy_client_caching(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	bool is_yes = arg_is(&argv[2], "yes");
	if (!(c->tracking.options & TRACKING_ON)) {
		client_error(c, "ERR CLIENT CACHING can be called only when the client is in "
				"tracking mode with OPTIN or OPTOUT mode enabled");
	} else if (!is_yes && !arg_is(&argv[2], "no")) {
		client_error(c, "ERR syntax error");
	} else if (is_yes && !(c->tracking.options & TRACKING_OPTIN)) {
		client_error(c, "ERR CLIENT CACHING YES is only valid when tracking is enabled in "
				"OPTIN mode.");
	} else if (!is_yes && !(c->tracking.options & TRACKING_OPTOUT)) {
		client_error(c, "ERR CLIENT CACHING NO is only valid when tracking is enabled in "
				"OPTOUT mode.");
	} else {
		tracking_caching(c);
		reply_ok(c);
	}
}

void proxy_client_getredir(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	reply_int(c, tracking_redirect(c));
}

static void write_flags(struct buf *out, const struct client *c)
{
	uint32_t options = c->tracking.options;
	bool is_said = (c->flags & CLIENT_CACHING) != 0;
	const struct {
		bool is_on;
		const char *word;
	} flags[] = {
		{ !(options & TRACKING_ON), "off" },
		{ (options & TRACKING_ON) != 0, "on" },
		{ (options & TRACKING_BCAST) != 0, "bcast" },
		{ (options & TRACKING_OPTIN) != 0, "optin" },
		{ (options & TRACKING_OPTIN) && is_said, "caching-yes" },
		{ (options & TRACKING_OPTOUT) != 0, "optout" },
		{ (options & TRACKING_OPTOUT) && is_said, "caching-no" },
		{ (options & TRACKING_NOLOOP) != 0, "noloop" },
		{ (options & TRACKING_BROKEN) != 0, "broken_redirect" },
	};
	size_t n = 0;
	for (unsigned i = 0; i < sizeof(flags) / sizeof(flags[0]); i++)
		n += flags[i].is_on;
	resp_write_set_head(out, c->resp, n);
	for (unsigned i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
		if (flags[i].is_on)
			resp_write_bulk_str(out, flags[i].word);
	}
}

static int compare(const void *a, const void *b)
{
	return acl_compare(a, b);
}

void proxy_client_trackinginfo(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct buf *out = client_reply(c);
	struct arg *prefixes = pubsub_names(c, CHANNEL_PREFIX);
	uint32_t n = pubsub_count(c, CHANNEL_PREFIX);
	(void)argc;
	(void)argv;
	resp_write_map_head(out, c->resp, 3);
	resp_write_bulk_str(out, "flags");
	write_flags(out, c);
	resp_write_bulk_str(out, "redirect");
	resp_write_int(out, tracking_redirect(c));
	resp_write_bulk_str(out, "prefixes");
	resp_write_array_head(out, n);
	qsort(prefixes, n, sizeof(*prefixes), compare);
	for (uint32_t i = 0; i < n; i++)
		resp_write_bulk(out, prefixes[i].ptr, prefixes[i].len);
	mem_free(prefixes);
	client_reply_end(c);
}
