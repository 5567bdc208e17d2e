/* Redirections, announced addresses and WAIT's count, from routes and acknowledgements that a real
 * cluster shows only briefly or on several machines. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/redis_cluster/footprint.h"
#include "test_base.h"

static struct settings settings;
static struct gossippage page;
static struct topology topology;
static const struct caller plain = { .local = "10.0.0.1:6379" };

static struct partset set_of(unsigned bits)
{
	return (struct partset){ { bits } };
}

static void add_node(struct mesh_routes *routes, const char *host, unsigned serves)
{
	struct route_node *node = &routes->node[routes->node_count++];
	*node = (struct route_node){ .node_id = routes->node_count,
				     .is_up = true,
				     .endpoint = { .port = 7000, .tls_port = 7001 },
				     .serves = set_of(serves) };
	snprintf(node->endpoint.host, sizeof(node->endpoint.host), "%s", host);
}

static void bind_to(const char *first, const char *second)
{
	settings.bind.count = 2;
	snprintf(settings.bind.addr[0].text, SETTINGS_ADDR_LEN_MAX, "%s", first);
	snprintf(settings.bind.addr[1].text, SETTINGS_ADDR_LEN_MAX, "%s", second);
}

/* Partition 0 is served by nodes 0 and 1, 1 by nodes 1 and 2, 2 by node 2, and the rest by none. */
static void setup(void)
{
	struct mesh_routes *routes = &page.routes[1];
	memset(&page, 0, sizeof(page));
	settings = (struct settings){ .node_id = 1, .replication_factor = 2, .port = 6379 };
	bind_to("*", "::*");
	add_node(routes, "", 1);
	add_node(routes, "127.0.0.1", 3);
	add_node(routes, "fd00::3", 6);
	memset(routes->primary, ROUTE_NONE, sizeof(routes->primary));
	routes->primary[0] = 0;
	routes->primary[1] = routes->primary[2] = 2;
	page.routes_version = 1;
	topology_init(&topology, &settings, &page, false);
}

static const char *redirection(unsigned slot, unsigned partitions, const struct caller *caller)
{
	const struct footprint f = { .partitions = set_of(partitions), .slot = slot };
	return footprint_is_served(&f, &topology) ? "here"
						  : footprint_redirection(&f, &topology, caller);
}

START_TEST(redirects_to_a_node_with_all_keys)
{
	setup();
	const struct caller tls = { .local = "10.0.0.1:6380", .is_tls = true };
	ck_assert_str_eq(redirection(5, 1, &plain), "here");
	ck_assert_str_eq(redirection(70, 2, &plain), "MOVED 70 fd00::3:7000");
	ck_assert_str_eq(redirection(70, 2, &tls), "MOVED 70 fd00::3:7001");
	ck_assert_str_eq(redirection(70, 3, &plain), "MOVED 70 10.0.0.1:7000");
	ck_assert_str_eq(redirection(5, 5, &plain), ERR_CROSSSLOT);
	ck_assert_str_eq(redirection(5, 9, &plain), "CLUSTERDOWN Hash slot not served");
}
END_TEST

START_TEST(serves_nothing_before_the_first_routes)
{
	setup();
	page.routes_version = 0;
	topology_init(&topology, &settings, &page, false);
	ck_assert_str_eq(redirection(5, 1, &plain), "CLUSTERDOWN Hash slot not served");
	page.routes_version = 1;
	ck_assert(topology_is_stale(&topology));
	topology_update(&topology);
	ck_assert_str_eq(redirection(5, 1, &plain), "here");
}
END_TEST

static void expect_host(unsigned node, const char *local, const char *host)
{
	const struct mesh_endpoint e =
		topology_endpoint(&topology, node, &(struct caller){ .local = local });
	ck_assert_str_eq(e.host, host);
}

START_TEST(gives_an_address_that_the_caller_can_reach)
{
	setup();
	expect_host(0, "10.0.0.1:6379", "10.0.0.1");
	expect_host(0, "[fd00::1]:6379", "fd00::1");
	expect_host(0, NULL, "127.0.0.1");
	expect_host(1, "10.0.0.1:6379", "10.0.0.1");
	expect_host(1, "[::1]:6379", "127.0.0.1");
	bind_to("127.0.0.1", "10.0.0.9");
	expect_host(0, "127.0.0.1:6379", "10.0.0.9");
	settings.bind.addr[1].is_optional = true;
	expect_host(0, NULL, "127.0.0.1");
	snprintf(settings.cluster_announce_ip, sizeof(settings.cluster_announce_ip), "a.example");
	expect_host(0, "10.0.0.1:6379", "a.example");
	expect_host(1, "10.0.0.1:6379", "127.0.0.1");
}
END_TEST

static unsigned acks(unsigned partitions)
{
	const uint64_t positions[] = { 10, 20 };
	const struct write_position position = { .backlogs = positions, .shards = 2 };
	const struct partset set = set_of(partitions);
	return gossippage_count_acks(&page, &position, &set);
}

START_TEST(counts_the_acknowledged_copies_of_the_weakest_partition)
{
	setup();
	static const unsigned holds[] = { 1 | 2, 2 | 4, 1 | 8 };
	struct gossip_acks *rows = &page.acks[0];
	for (; rows->peers < 3; rows->peers++) {
		rows->holds[rows->peers][0] = holds[rows->peers];
		rows->position[rows->peers][0] = 10;
		rows->position[rows->peers][1] = rows->peers < 2 ? 20 : 19;
	}
	ck_assert_uint_eq(acks(0), 2);
	ck_assert_uint_eq(acks(2), 2);
	ck_assert_uint_eq(acks(1), 1);
	ck_assert_uint_eq(acks(1 | 4), 1);
	ck_assert_uint_eq(acks(2 | 8), 0);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(redirects_to_a_node_with_all_keys),
		TEST(serves_nothing_before_the_first_routes),
		TEST(gives_an_address_that_the_caller_can_reach),
		TEST(counts_the_acknowledged_copies_of_the_weakest_partition),
	};
	return run_tests("cluster", tests, sizeof(tests) / sizeof(tests[0]));
}
