/* Subscriptions in the arena: against a plain model, over rollbacks, deaths and dead links; and
 * what the open transaction has for subscribers.
 */
#include "bulkhead/store/channels.h"

#include "bulkhead/base/glob.h"
#include "bulkhead/store/notify.h"
#include "bulkhead/store/post.h"
#include "test_keyspace.h"

enum { NAMES = 40, LINKS = 3, STEPS = 20000 };

static const unsigned links[LINKS] = { 0, 5, 63 };

/* clients[kind][link][name] */
static uint64_t model[CHANNEL_KINDS][LINKS][NAMES];
static struct store s;

static void name_of(unsigned kind, unsigned i, char text[16])
{
	if (kind == CHANNEL_PATTERN)
		snprintf(text, 16, "n%u*", i);
	else
		snprintf(text, 16, "n%u", i);
}

static uint64_t all_alive(void)
{
	uint64_t mask = 0;
	for (unsigned l = 0; l < LINKS; l++)
		mask |= 1ull << links[l];
	return mask;
}

static void setup(void)
{
	memset(model, 0, sizeof(model));
	keys_open(&s);
	s.sh.links_alive = all_alive();
}

static void teardown(void)
{
	keys_verify(&s);
	store_close(&s);
}

static void set(unsigned kind, unsigned l, unsigned i, uint64_t clients)
{
	char text[16];
	name_of(kind, i, text);
	channels_set(&s.sh, links[l], (enum channel_kind)kind, text, (uint32_t)strlen(text),
		     clients, true);
}

static bool is_known(unsigned kind, unsigned i, uint64_t mask)
{
	for (unsigned l = 0; l < LINKS; l++) {
		if ((mask >> links[l] & 1) && model[kind][l][i] != 0)
			return true;
	}
	return false;
}

static void add_one(const struct channel *c, void *arg)
{
	(void)c;
	++*(unsigned *)arg;
}

/* All that can be asked, for one set of living links. */
static void check(uint64_t alive)
{
	s.sh.links_alive = alive;
	for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++) {
		unsigned names = 0, listed = 0;
		for (unsigned i = 0; i < NAMES; i++) {
			char text[16];
			uint64_t want = 0, want_links = 0, got_links;
			name_of(kind, i, text);
			for (unsigned l = 0; l < LINKS; l++) {
				uint64_t n = model[kind][l][i];
				ck_assert_uint_eq(channels_get(&s.sh, links[l],
							       (enum channel_kind)kind, text,
							       (uint32_t)strlen(text)),
						  n);
				if (!(alive >> links[l] & 1) || n == 0)
					continue;
				want += n;
				want_links |= 1ull << links[l];
			}
			ck_assert_uint_eq(channels_count(&s.sh, (enum channel_kind)kind, text,
							 (uint32_t)strlen(text), &got_links),
					  want);
			ck_assert_uint_eq(got_links, want_links);
			names += is_known(kind, i, alive);
		}
		channels_each(&s.sh, (enum channel_kind)kind, add_one, &listed);
		ck_assert_uint_eq(listed, names);
	}
	s.sh.links_alive = all_alive();
}

static void check_page(void)
{
	for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++) {
		uint64_t names = 0;
		for (unsigned i = 0; i < NAMES; i++)
			names += is_known(kind, i, UINT64_MAX);
		ck_assert_uint_eq(s.sh.page->channels[kind], names);
	}
}

START_TEST(counts_are_those_of_the_model)
{
	struct rng rng;
	rng_seed(&rng, 11);
	for (unsigned step = 0; step < STEPS; step++) {
		unsigned kind = (unsigned)rng_below(&rng, CHANNEL_KINDS);
		unsigned l = (unsigned)rng_below(&rng, LINKS);
		unsigned i = (unsigned)rng_below(&rng, NAMES);
		uint64_t clients = rng_below(&rng, 2) ? rng_below(&rng, 4) : 0;
		bool is_kept = rng_below(&rng, 8) != 0;
		tx_begin(&s.sh);
		set(kind, l, i, clients);
		if (is_kept) {
			tx_commit(&s.sh);
			model[kind][l][i] = clients;
		} else {
			tx_rollback(&s.sh);
		}
		if (step % 500 != 0)
			continue;
		check(all_alive());
		check(all_alive() & ~(1ull << links[1]));
		check(0);
		check_page();
		keys_verify(&s);
	}
}
END_TEST

START_TEST(a_successor_knows_all)
{
	tx_begin(&s.sh);
	for (unsigned i = 0; i < NAMES; i++)
		set(CHANNEL_EXACT, i % LINKS, i, model[CHANNEL_EXACT][i % LINKS][i] = i + 1);
	tx_commit(&s.sh);
	tx_begin(&s.sh);
	set(CHANNEL_EXACT, 0, 0, 0);
	set(CHANNEL_SHARD, 2, 1, 7);
	store_crash(&s);
	ck_assert_int_eq(store_attach(&s), TX_RECOVERY_ROLLED_BACK);
	s.sh.links_alive = all_alive();
	check(all_alive());
	check_page();
}
END_TEST

static bool owns(enum channel_kind kind, const struct channel *c, void *arg)
{
	(void)kind;
	(void)c;
	(void)arg;
	return true;
}

START_TEST(dead_links_are_forgotten_in_steps)
{
	enum { MANY = 8000 };
	unsigned steps = 0;
	tx_begin(&s.sh);
	for (unsigned i = 0; i < NAMES; i++) {
		set(CHANNEL_EXACT, 0, i, model[CHANNEL_EXACT][0][i] = 1);
		set(CHANNEL_PATTERN, 1, i, 1);
		if (i % 2)
			set(CHANNEL_EXACT, 1, i, 3);
	}
	for (unsigned i = 0; i < MANY; i++) {
		char text[32];
		int len = snprintf(text, sizeof(text), "many %u", i);
		channels_set(&s.sh, links[1], CHANNEL_SHARD, text, (uint32_t)len, 1, i % 3 != 0);
	}
	tx_commit(&s.sh);
	s.sh.links_alive &= ~(1ull << links[1]);
	ck_assert(channels_has_link(&s.sh, links[1]));
	while (channels_forget_step(&s.sh, links[1], owns, NULL))
		steps++;
	ck_assert_uint_gt(steps, 10);
	ck_assert(!channels_has_link(&s.sh, links[1]));
	ck_assert(!channels_forget_step(&s.sh, links[1], owns, NULL));
	s.sh.page->channels[CHANNEL_SHARD] = 0; /* a third of them belonged to others */
	check(all_alive());
	check_page();
}
END_TEST

START_TEST(patterns_count_each)
{
	uint64_t got;
	const char *patterns[] = { "*", "n*", "n?", "x*" };
	tx_begin(&s.sh);
	for (unsigned i = 0; i < 4; i++)
		channels_set(&s.sh, links[i % 2], CHANNEL_PATTERN, patterns[i],
			     (uint32_t)strlen(patterns[i]), 1 + i, true);
	tx_commit(&s.sh);
	ck_assert_uint_eq(channels_count_matching(&s.sh, CHANNEL_PATTERN, "n1", 2, &got),
			  1 + 2 + 3);
	ck_assert_uint_eq(got, 1ull << links[0] | 1ull << links[1]);
	ck_assert_uint_eq(channels_count_matching(&s.sh, CHANNEL_PATTERN, "x", 1, &got), 1 + 4);
	s.sh.links_alive = 1ull << links[1];
	ck_assert_uint_eq(channels_count_matching(&s.sh, CHANNEL_PATTERN, "n1", 2, &got), 2);
	ck_assert_uint_eq(got, 1ull << links[1]);
}
END_TEST

/* ---- the post ---- */

static struct buf delivered;

static void deliver(struct shard *sh)
{
	ck_assert(sh->tx.is_open);
	buf_append(&delivered, sh->post.letters.data, sh->post.letters.len);
}

/* "channel=message " of all letters. */
static const char *text_of(const struct buf *b)
{
	static char text[1024];
	size_t n = 0;
	text[0] = '\0';
	for (size_t at = 0; at < b->len;) {
		struct post_letter letter;
		struct message_head head;
		memcpy(&letter, b->data + at, sizeof(letter));
		at += sizeof(letter);
		memcpy(&head, b->data + at, sizeof(head));
		int len = (int)(letter.bytes - sizeof(head) - head.channel_len);
		n += (size_t)snprintf(text + n, sizeof(text) - n, "%.*s=%.*s ",
				      (int)head.channel_len, b->data + at + sizeof(head), len,
				      b->data + at + sizeof(head) + head.channel_len);
		at += (letter.bytes + 7) & ~7ull;
	}
	return text;
}

static void listen_to_all(void)
{
	tx_begin(&s.sh);
	channels_set(&s.sh, links[0], CHANNEL_PATTERN, "*", 1, 1, true);
	tx_commit(&s.sh);
	buf_clear(&delivered);
	s.sh.post.deliver = deliver;
}

START_TEST(prefixes_fit_what_begins_with_them)
{
	uint64_t which;
	tx_begin(&s.sh);
	channels_set(&s.sh, links[0], CHANNEL_PREFIX, "user:", 5, 2, true);
	channels_set(&s.sh, links[1], CHANNEL_PREFIX, "", 0, 1, true);
	tx_commit(&s.sh);
	ck_assert_uint_eq(channels_count_matching(&s.sh, CHANNEL_PREFIX, "user:1", 6, &which), 3);
	ck_assert_uint_eq(which, 1ull << links[0] | 1ull << links[1]);
	ck_assert_uint_eq(channels_count_matching(&s.sh, CHANNEL_PREFIX, "user", 4, &which), 1);
	ck_assert_uint_eq(which, 1ull << links[1]);
}
END_TEST

START_TEST(only_events_are_dropped)
{
	struct key k;
	listen_to_all();
	key_init(&k, "key", 3);
	s.sh.notify = NOTIFY_KEYEVENT | NOTIFY_GENERIC;
	tx_begin(&s.sh);
	size_t mark = notify_mark(&s.sh);
	notify(&s.sh, 0, &k, NOTIFY_GENERIC, "del");
	post_add(&s.sh, 1, MESSAGE_INVALID, "a", 1, "odd", 3);
	notify(&s.sh, 0, &k, NOTIFY_GENERIC, "del");
	post_add(&s.sh, 1, MESSAGE_CHANGED, "b", 1, "even", 4);
	notify_drop(&s.sh, mark);
	tx_commit(&s.sh);
	ck_assert_str_eq(text_of(&delivered), "a=odd b=even ");
	buf_free(&delivered);
}
END_TEST

START_TEST(post_goes_with_the_transaction)
{
	listen_to_all();
	tx_begin(&s.sh);
	ck_assert_uint_eq(post_publish(&s.sh, CHANNEL_EXACT, "a", 1, "first", 5), 1);
	struct tx_savepoint point = tx_save(&s.sh);
	(void)post_publish(&s.sh, CHANNEL_EXACT, "b", 1, "undone", 6);
	tx_rollback_to(&s.sh, &point);
	(void)post_publish(&s.sh, CHANNEL_EXACT, "c", 1, "", 0);
	ck_assert_uint_eq(post_publish(&s.sh, CHANNEL_SHARD, "d", 1, "no pattern", 10), 0);
	tx_commit(&s.sh);
	ck_assert_str_eq(text_of(&delivered), "a=first c= ");
	tx_begin(&s.sh);
	(void)post_publish(&s.sh, CHANNEL_EXACT, "a", 1, "never", 5);
	tx_rollback(&s.sh);
	tx_begin(&s.sh);
	tx_commit(&s.sh);
	ck_assert_str_eq(text_of(&delivered), "a=first c= ");
	buf_free(&delivered);
}
END_TEST

START_TEST(events_go_to_the_channels_that_are_wanted)
{
	struct key k;
	listen_to_all();
	key_init(&k, "key", 3);
	tx_begin(&s.sh);
	notify(&s.sh, 0, &k, NOTIFY_STRING, "off");
	s.sh.notify = NOTIFY_KEYSPACE | NOTIFY_STRING;
	size_t mark = notify_mark(&s.sh);
	notify(&s.sh, 3, &k, NOTIFY_STRING, "set");
	notify(&s.sh, 3, &k, NOTIFY_LIST, "lpush");
	s.sh.notify |= NOTIFY_KEYEVENT | NOTIFY_GENERIC;
	notify_first(&s.sh, mark, 15, &k, NOTIFY_GENERIC, "del");
	notify_first(&s.sh, mark, 15, &k, NOTIFY_ZSET, "zadd");
	tx_commit(&s.sh);
	ck_assert_str_eq(text_of(&delivered), "__keyspace@15__:key=del __keyevent@15__:del=key "
					      "__keyspace@3__:key=set ");
	buf_free(&delivered);
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("channels");
	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, counts_are_those_of_the_model);
	tcase_add_test(t, a_successor_knows_all);
	tcase_add_test(t, dead_links_are_forgotten_in_steps);
	tcase_add_test(t, patterns_count_each);
	tcase_add_test(t, prefixes_fit_what_begins_with_them);
	tcase_add_test(t, only_events_are_dropped);
	tcase_add_test(t, post_goes_with_the_transaction);
	tcase_add_test(t, events_go_to_the_channels_that_are_wanted);
	Suite *suite = suite_create("store_channels");
	suite_add_tcase(suite, t);
	SRunner *r = srunner_create(suite);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
