/* One measurement runs at a time. It ends when every proxy has reported, or shortly after its
 * duration; the answer then says how many proxies are missing. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/json.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"

#include "metrics/metrics-local.h"
#include "report-local.h"

enum { SECONDS_DEFAULT = 5, SECONDS_MAX = 60, COUNT_DEFAULT = 20, COUNT_MAX = 100, GRACE_S = 10 };

struct request {
	uint64_t seconds, count;
	bool is_json;
	hotkeys_samples_fn done; /* NULL: a client asks */
};

struct measurement {
	const struct node *node;
	uint64_t client; /* its id, which is also the order's; 0: none */
	struct request request;
	ev_timer deadline;
	uint32_t awaited; /* a bit per proxy */
	uint32_t reports, sample_sets;
	uint64_t accesses, missed_max;
	size_t count;
	struct hotkey key[BH_PROXIES_MAX * HOTKEYS_REPORT_MAX];
	struct key_samples samples[]; /* KEY_STRATA for each proxy */
};

static struct measurement *running;

static size_t name_len(const struct hotkey *key)
{
	return key->len < HOTKEYS_NAME_MAX ? key->len : HOTKEYS_NAME_MAX;
}

/* In the syntax that redis-cli reads. */
static void append_name(struct buf *out, const struct hotkey *key)
{
	buf_append_str(out, "\"");
	for (size_t i = 0; i < name_len(key); i++) {
		uint8_t c = key->name[i];

		if (c < ' ' || c > '~')
			buf_printf(out, "\\x%02x", c);
		else
			buf_printf(out, "%s%c", c == '"' || c == '\\' ? "\\" : "", c);
	}
	buf_append_str(out, "\"");
	if (key->len > HOTKEYS_NAME_MAX)
		buf_printf(out, "... (%u bytes)", key->len);
}

static void append_cross_shard(const struct measurement *m, struct buf *out)
{
	const struct cross_shard_query query = { .settings = &m->node->settings,
						 .sets = m->samples,
						 .set_count = m->sample_sets,
						 .seconds = m->request.seconds,
						 .rows_max = m->request.count,
						 .is_json = m->request.is_json };

	cross_shard_report(&query, out);
}

static void format_text(const struct measurement *m, struct buf *out)
{
	buf_printf(out, "%" PRIu64 " key accesses in %" PRIu64 " s", m->accesses,
		   m->request.seconds);
	if (m->missed_max > 0)
		buf_printf(out, "; a key's count may be up to %" PRIu64 " too low", m->missed_max);
	buf_append_str(out, "\n");
	if (m->count > 0)
		buf_printf(out, "\n%10s  %6s  %10s  %10s  %5s  %2s  key\n", "per second", "share",
			   "reads", "writes", "shard", "db");
	for (const struct hotkey *key = m->key; key < m->key + m->count; key++) {
		double accesses = (double)(key->reads + key->writes);

		buf_printf(out, "%10.1f  %5.1f%%  %10" PRIu64 "  %10" PRIu64 "  %5u  %2u  ",
			   accesses / (double)m->request.seconds,
			   100 * accesses / (double)m->accesses, key->reads, key->writes,
			   key->shard, key->db);
		append_name(out, key);
		buf_append_str(out, "\n");
	}
	append_cross_shard(m, out);
}

static void format_json_key(const struct hotkey *key, struct buf *out)
{
	struct buf name = { 0 };

	metrics_escape(&name, key->name, name_len(key));
	buf_append(&name, "", 1);
	json_begin_row(out);
	json_put_string(out, "key", name.data);
	json_put_uint(out, "length", key->len);
	json_put_uint(out, "db", key->db);
	json_put_uint(out, "shard", key->shard);
	json_put_uint(out, "reads", key->reads);
	json_put_uint(out, "writes", key->writes);
	json_end_object(out);
	buf_free(&name);
}

static void format_json(const struct measurement *m, struct buf *out)
{
	json_begin_object(out, NULL);
	json_put_uint(out, "seconds", m->request.seconds);
	json_put_uint(out, "accesses", m->accesses);
	json_put_uint(out, "missed_max", m->missed_max);
	json_begin_array(out, "keys");
	for (const struct hotkey *key = m->key; key < m->key + m->count; key++)
		format_json_key(key, out);
	json_end_rows(out);
	append_cross_shard(m, out);
	json_end_document(out);
}

static void answer(struct measurement *m, struct admin_client *client)
{
	struct buf text = { 0 };

	qsort(m->key, m->count, sizeof(*m->key), hotkey_compare);
	if (m->count > m->request.count)
		m->count = m->request.count;
	(m->request.is_json ? format_json : format_text)(m, &text);
	admin_text(client, &text);
	buf_free(&text);
	if (m->reports < m->node->proxies)
		admin_err(client, "incomplete: only %u of %u proxies reported\n", m->reports,
			  m->node->proxies);
	admin_end(client, m->reports < m->node->proxies);
}

static void finish(void)
{
	struct admin_client *client = admin_find(running->client);

	if (client)
		answer(running, client);
	if (running->request.done)
		running->request.done(running->node, running->samples, running->sample_sets);
	ev_timer_stop(running->node->loop, &running->deadline);
	mem_free(running);
	running = NULL;
}

static void on_deadline(struct ev_loop *loop, ev_timer *w, int events)
{
	(void)loop;
	(void)w;
	(void)events;
	finish();
}

static void merge(struct measurement *m, const struct hotkey *key)
{
	for (struct hotkey *known = m->key; known < m->key + m->count; known++) {
		if (known->hash == key->hash) {
			known->reads += key->reads;
			known->writes += key->writes;
			return;
		}
	}
	m->key[m->count++] = *key;
}

void hotkeys_take_samples(const struct node *node, const struct role_status *from,
			  const struct control_message *msg)
{
	const struct key_samples *set = (const void *)msg->payload;
	struct measurement *m = running;

	(void)node;
	if (m && set->id == m->client && (m->awaited >> from->index & 1) &&
	    set->stratum < KEY_STRATA)
		m->samples[(uint64_t)from->index * KEY_STRATA + set->stratum] = *set;
}

void hotkeys_take_report(const struct node *node, const struct role_status *from,
			 const struct control_message *msg)
{
	const struct hotkeys_report *report = (const void *)msg->payload;
	struct measurement *m = running;

	(void)node;
	if (!m || report->id != m->client || !(m->awaited >> from->index & 1))
		return;
	m->awaited &= ~(1u << from->index);
	m->reports++;
	m->accesses += report->accesses;
	m->missed_max += report->missed_max;
	for (uint64_t i = 0; i < report->count && i < HOTKEYS_REPORT_MAX; i++)
		merge(m, &report->key[i]);
	if (m->awaited == 0)
		finish();
}

static bool parse_number(const char *word, uint64_t max, uint64_t *ret)
{
	return num_parse_u64(word, strlen(word), ret) && *ret >= 1 && *ret <= max;
}

static bool parse_request(uint32_t argc, const char *const *argv, struct request *ret)
{
	*ret = (struct request){ .seconds = SECONDS_DEFAULT, .count = COUNT_DEFAULT };
	for (uint32_t i = 0; i < argc; i++) {
		const char *value = i + 1 < argc ? argv[i + 1] : "";

		if (strcmp(argv[i], "--json") == 0)
			ret->is_json = true;
		else if ((strcmp(argv[i], "--seconds") == 0 &&
			  parse_number(value, SECONDS_MAX, &ret->seconds)) ||
			 (strcmp(argv[i], "--count") == 0 &&
			  parse_number(value, COUNT_MAX, &ret->count)))
			i++;
		else
			return false;
	}
	return true;
}

static void start(const struct node *node, uint64_t client, const struct request *request)
{
	const struct hotkeys_order order = { client, request->seconds * 1000 };
	const uint32_t sample_sets = node->proxies * KEY_STRATA;
	struct measurement *m = mem_calloc(1, sizeof(*m) + sample_sets * sizeof(*m->samples));

	m->sample_sets = sample_sets;
	m->node = node;
	m->client = client;
	m->request = *request;
	for (uint32_t i = 0; i < node->proxies; i++) {
		if (role_status(node, ROLE_PROXY, i).state != SLOT_UP)
			continue;
		role_send(node, ROLE_PROXY, i, CONTROL_HOTKEYS, &order, sizeof(order), -1);
		m->awaited |= 1u << i;
	}
	ev_timer_init(&m->deadline, on_deadline,
		      m->awaited != 0 ? (double)(request->seconds + GRACE_S) : 0, 0);
	ev_timer_start(node->loop, &m->deadline);
	running = m;
}

void hotkeys_run(const struct node *node, struct admin_client *client, uint32_t argc,
		 const char *const *argv)
{
	struct request request;

	if (!parse_request(argc, argv, &request)) {
		admin_fail(client, EX_USAGE,
			   "usage: hotkeys [--seconds 1..%d] [--count 1..%d] [--json]\n",
			   SECONDS_MAX, COUNT_MAX);
		return;
	}
	if (running && admin_find(running->client)) {
		admin_fail(client, EX_TEMPFAIL,
			   "another hotkeys command is running; try again when it ends\n");
		return;
	}
	if (running)
		finish();
	start(node, admin_id(client), &request);
}

bool hotkeys_sample(const struct node *node, uint64_t seconds, hotkeys_samples_fn done)
{
	if (running)
		return false;
	start(node, 0, &(struct request){ .seconds = seconds, .done = done });
	return true;
}
