/* Replicated JSON documents. A tab before a string keeps the harness from taking its quotes off. */
#include <stdio.h>

#include "replica_script.h"

#define START(document) "0 JSON.SET k $ " document "; sync; "
#define RESULT(document) "; sync; * JSON.GET k = " document
#define AB "{\"a\":1,\"b\":[1,2]}"

/* One for each row of docs/reference/MERGING.md, and then the cases that need losers. */
/* clang-format off */
static const struct script scripts[] = {
	{ START(AB) "0 JSON.SET k $.a 2; 1 JSON.SET k $.d 4; 2 JSON.SET k $.c 3; 1 JSON.DEL k $.b"
	  RESULT("{\"a\":2,\"d\":4,\"c\":3}"), NULL },
	{ "1 JSON.SET k $ {\"a\":1}; 0 JSON.SET k $ {\"b\":2}"
	  RESULT("{\"b\":2}"), NULL },
	{ START("{}") "0 JSON.SET k $.a [1]; 1 JSON.SET k $.b 0; 2 JSON.SET k $.a [2]"
	  RESULT("{\"b\":0,\"a\":[2]}"), NULL },
	{ START(AB) "0 JSON.SET k $.a 2; 1 JSON.DEL k $.a"
	  RESULT("{\"a\":2,\"b\":[1,2]}"), "json.observed_remove" },
	{ START("[1,2,3]") "0 JSON.SET k $[1] 5; 1 JSON.ARRPOP k $ 1"
	  RESULT("[1,5,3]"), NULL },
	{ START(AB) "0 JSON.SET k $ 5; 1 DEL k"
	  RESULT("5"), NULL },
	{ START(AB) "0 JSON.SET k $.b []; 1 JSON.ARRAPPEND k $.b 3"
	  RESULT("{\"a\":1,\"b\":[]}"), NULL },
	{ START(AB) "0 DEL k; 1 JSON.SET k $.a 2; 1>0; 0 JSON.GET k = nil"
	  RESULT("nil"), "json.removed_stays_removed" },
	{ START("[1]") "0 JSON.DEL k $[0]; 1 JSON.ARRAPPEND k $ 2"
	  RESULT("[2]"), NULL },
	{ START("{\"a\":1}") "0 JSON.SET k $.b 2; 1 JSON.DEL k $.a"
	  RESULT("{\"b\":2}"), NULL },
	{ START("[1,2]") "1 JSON.ARRAPPEND k $ 3 4; 0 JSON.ARRAPPEND k $ 5; "
	  "2 JSON.ARRINSERT k $ 1 6 7"
	  RESULT("[1,6,7,2,3,4,5]"), NULL },
	{ START("[1,2,3]") "0 JSON.ARRPOP k $ 0; 1 JSON.ARRPOP k $ 0; 2 JSON.SET k $[2] 9"
	  RESULT("[2,9]"), NULL },
	{ START(AB) "0 JSON.SET k $.c 3; 1 JSON.CLEAR k"
	  RESULT("{\"c\":3}"), NULL },
	{ START("[1,2,3,4]") "0 JSON.ARRINSERT k $ 1 9; 1 JSON.ARRTRIM k $ 3 3"
	  RESULT("[9,4]"), NULL },
	{ START("[1,1]") "* JSON.NUMINCRBY k $[*] 2; 1 JSON.NUMINCRBY k $[1] 0.5"
	  RESULT("[7,7.5]"), "json.increments_add" },
	{ START("9223372036854775806") "* JSON.NUMINCRBY k $ 1"
	  RESULT("9223372036854775807"), NULL },
	{ START("9223372036854775808") "* JSON.NUMINCRBY k $ 1"
	  RESULT("9223372036854775811"), NULL },
	{ START("18446744073709551614") "* JSON.NUMINCRBY k $ 1"
	  RESULT("18446744073709551615"), NULL },
	{ START("0.1") "1 JSON.NUMINCRBY k $ 0.2; sync; 2 JSON.NUMINCRBY k $ 0.3"
	  RESULT("0.6000000000000001"), NULL },
	{ START("[3]") "0 JSON.NUMMULTBY k $[0] 2; 1 JSON.NUMINCRBY k $[0] 1"
	  RESULT("[6]"), NULL },
	{ START("[true]") "0 JSON.TOGGLE k $[0]; 1 JSON.TOGGLE k $[0]"
	  RESULT("[false]"), NULL },
	{ START("[\"a\"]") "1 JSON.STRAPPEND k $[0] \t\"\\n\"; 0 JSON.STRAPPEND k $[0] \t\"é\""
	  RESULT("[\"a\\né\"]"), NULL },
	{ "0 JSON.SET k $ 1; 1 XADD k * f v"
	  RESULT("1"), NULL },
	/* The loser returns, with the changes that it got meanwhile. */
	{ "0 JSON.SET k $ [1]; 1 JSON.SET k $ 2; 1>2; 0>1; 0 JSON.ARRAPPEND k $ 3; 0>1; 2 DEL k; "
	  "2>1; 1 JSON.GET k = [1,3]"
	  RESULT("[1,3]"), "json.losers_stay" },
	{ START("{\"z\":0}") "0 JSON.SET k $.a 1; 1 JSON.SET k $.a 2; 1>2; 0>1; 2 JSON.CLEAR k"
	  RESULT("{\"a\":1}"), NULL },
	{ START("[0]") "0 JSON.SET k $[0] 1; 1 JSON.SET k $[0] 2; sync; 2 JSON.ARRPOP k"
	  RESULT("[]"), NULL },
};
/* clang-format on */

#define NESTED "{\"n\":#,\"l\":[#,[#,#],{\"n\":#},#,\"s\"],\"o\":{\"n\":#,\"l\":[#]},\"s\":\"@\"}"
static const char *const commands[] = {
	("JSON.SET k $ " NESTED " NX"),
	("JSON.SET k $ " NESTED " NX"),
	("JSON.SET k $.o " NESTED),
	"JSON.SET k $.m# [#,\"@\"]",
	"JSON.SET k $.o.m# #",
	"JSON.SET k $..l[#] [\"@\"]",
	"JSON.SET k $.n #",
	"JSON.MERGE k $ {\"m#\":null,\"o\":{\"m#\":{},\"n\":#}}",
	"JSON.DEL k $..m#",
	"JSON.DEL k $..l[#:#]",
	"JSON.DEL k $.o.o",
	"JSON.CLEAR k $.o",
	"JSON.CLEAR k $.l[#]",
	"JSON.ARRAPPEND k $..l # {\"n\":#}",
	"JSON.ARRAPPEND k $.l[*] #",
	"JSON.ARRINSERT k $.l # [\"@\"] #",
	"JSON.ARRINSERT k $.l -# #",
	"JSON.ARRPOP k $..l #",
	"JSON.ARRTRIM k $.l 1 1#",
	"JSON.NUMINCRBY k $..n #",
	"JSON.NUMINCRBY k $..[#] 0.#",
	"JSON.STRAPPEND k $..* \t\"é\\n#\"",
	/* The rest replace the key. */
	("JSON.SET k $ " NESTED),
	"DEL k",
	"COPY k {k}2 REPLACE",
	"RENAME {k}2 k",
};
static const struct workload workloads[] = {
	{ commands, COUNT_OF(commands) - 4, NULL, { "JSON.GET k", "JSON.GET k $..n" } },
	{ commands, COUNT_OF(commands), NULL, { "JSON.GET k", "JSON.GET {k}2" } },
};

START_TEST(test_concurrent_writes)
{
	script_check_all(scripts, COUNT_OF(scripts));
}
END_TEST

START_TEST(test_convergence)
{
	script_check_convergence(&workloads[0]);
	script_check_convergence(&workloads[1]);
}
END_TEST

START_TEST(test_lone_writer)
{
	script_check_lone_writer(&workloads[1]);
}
END_TEST

START_TEST(test_damage)
{
	script_check_damage(&workloads[1]);
}
END_TEST

static struct net net;

static struct arg word(const char *text, size_t len)
{
	return (struct arg){ (const uint8_t *)text, (uint32_t)len };
}

/* An object, an array and a string, each with that many parts. */
static void store_document(unsigned parts)
{
	struct buf text = { 0 };
	buf_printf(&text, "{\"s\":\"%*s\",\"l\":[0", (int)parts, "");
	for (unsigned i = 0; i < parts; i++)
		buf_printf(&text, ",%u", i);
	buf_append_str(&text, "]");
	for (unsigned i = 0; i < parts; i++)
		buf_printf(&text, ",\"m%u\":%u", i, i);
	buf_append_str(&text, "}");
	net_run_argv(&net, 0, 4,
		     (struct arg[]){ word("JSON.SET", 8), word("k", 1), word("$", 1),
				     word(text.data, text.len) });
	buf_free(&text);
	net_sync(&net, false);
}

/* Also the first change after a write of the whole, and on the peer. */
START_TEST(test_a_small_change_to_a_large_document_is_small)
{
	static const char *const changes[] = {
		"JSON.SET k $.m9000 1",
		"JSON.SET k $.new 1",
		"JSON.DEL k $.m70",
		"JSON.NUMINCRBY k $.l[5000] 1",
		"JSON.ARRINSERT k $.l 7000 1",
		"JSON.ARRTRIM k $.l 9000 -1",
		"JSON.STRAPPEND k $.s \t\"x\"",
		"JSON.CLEAR k",
	};
	net_open(&net, 2);
	store_document(20000);
	for (size_t i = 0; i < COUNT_OF(changes); i++) {
		const size_t before[] = { net.node[0].wal.len, net.node[1].wal.len };
		ck_assert_int_ne(net_run(&net, 0, "%s", changes[i])[0], '-');
		ck_assert_uint_le(net_send_deltas(&net, 0, 1, UINT64_MAX), 256);
		for (unsigned node = 0; node < 2; node++)
			ck_assert_msg(net.node[node].wal.len - before[node] <= 1024, "%s",
				      changes[i]);
		ck_assert_ptr_null(net_difference(&net, 0, 1));
	}
	net_close(&net);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_concurrent_writes),
		TEST_SLOW(test_convergence),
		TEST_SLOW(test_lone_writer),
		TEST_SLOW(test_damage),
		TEST_SLOW(test_a_small_change_to_a_large_document_is_small),
	};
	return RUN_TESTS("replica/json", tests);
}
