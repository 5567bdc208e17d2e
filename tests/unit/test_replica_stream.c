/* Replicated streams and their groups. */
#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/tx.h"
#include "replica_script.h"
#include "types/stream/store/stream.h"

static struct net net;

#define ABC "0 XADD k 1 f a; 0 XADD k 2 f b; 0 XADD k 3 f c; 0 XGROUP CREATE k g 0; sync; "
#define GIVES "; sync; * XRANGE k - + = "
#define READ "XREADGROUP GROUP g c STREAMS k >"
#define CONSUME "XREADGROUP GROUP g c NOACK STREAMS k >"

static const struct script entry_scripts[] = {
	{ "0 XADD k 2 f b; 1 XADD k 1 f a; 1 XADD k 3 g c" GIVES "1-0 f a 2-0 f b 3-0 g c; "
	  "* XINFO STREAM k ~ last-generated-id 3-0 max-deleted-entry-id 0-0 entries-added 3",
	  NULL },
	/* The later entry with an id hides the other, until a node removes it without that one. */
	{ "0 XADD k 1 f a; 1 XADD k 1 f b" GIVES "1-0 f b; 2 XDEL k 1; sync; * XLEN k = 0", NULL },
	{ "0 XADD k 1 f a; 1 XADD k 1 f b; 0>2; 1>2; 1 XDEL k 1" GIVES "1-0 f a",
	  "stream.keeps_losers" },
	/* Removals take only what they have seen. */
	{ "0 XADD k 1 f a; 0 XADD k 3 f c; 1 XADD k 2 f b; 0 XTRIM k MAXLEN 0" GIVES "2-0 f b",
	  "stream.observed_remove" },
	{ ABC "1 XADD k 4 f d; 0 DEL k" GIVES "4-0 f d; * XINFO STREAM k ~ groups 0", NULL },
	{ ABC "0 XDEL k 3; 1 XDEL k 1" GIVES "2-0 f b; * XINFO STREAM k ~ max-deleted-entry-id 3-0",
	  NULL },
	/* What keeps a deleted stream alive, and what does not. */
	{ ABC "0 DEL k; 1 XDEL k 1; sync; * EXISTS k = 1; * XLEN k = 0", NULL },
	{ ABC "0 DEL k; 1 XGROUP CREATE k h 0; sync; * XINFO STREAM k ~ groups 1", NULL },
	{ ABC "0 DEL k; 1 XTRIM k MAXLEN 1; 2 " CONSUME "; sync; * EXISTS k = 0", NULL },
	{ ABC "0 XSETID k 9; 1 XSETID k 5; sync; * XINFO STREAM k ~ generated-id 9-0; "
	      "2 XSETID k 4; sync; * XINFO STREAM k ~ generated-id 4-0",
	  NULL },
	/* Generated ids differ even when the stream is ahead of the clock. */
	{ "0 XADD k 9000000000000-1 f a; sync; 0 XADD k * f b = 9000000000000-4097; "
	  "1 XADD k * f c = 9000000000000-2; sync; * XLEN k = 3",
	  NULL },
	{ "1 XADD k 9000000000000-18446744073709551614 f a; 1 XADD k * f b = 9000000000001-2",
	  NULL },
};

#define ONCE "XADD k IDMP p 1 * f v"

static const struct script idempotency_scripts[] = {
	/* A retry on another node adds nothing, unless it comes before the first entry does. */
	{ "0 " ONCE "; sync; * " ONCE "; sync; * XLEN k = 1", NULL },
	{ "0 " ONCE "; 1 " ONCE "; sync; * " ONCE "; sync; * XLEN k = 2", NULL },
	{ "0 " ONCE "; 0 RENAME k {k}2; 0 RENAME {k}2 k; sync; * " ONCE "; sync; * XLEN k = 1",
	  NULL },
	/* DEL and XCFGSET remove the records that they have seen. */
	{ "0 " ONCE "; sync; 1 XADD k IDMP p 2 * f w; 0 DEL k; sync; 2 XADD k IDMP p 2 * f w; "
	  "2 XLEN k = 1; 1 " ONCE "; sync; * XLEN k = 2",
	  NULL },
	{ "0 " ONCE "; sync; 1 XADD k IDMP p 2 * f w; 0 XCFGSET k IDMP-MAXSIZE 5; sync; "
	  "* XINFO STREAM k ~ idmp-maxsize 5 pids-tracked 1 iids-tracked 1",
	  NULL },
	{ ABC "0 XCFGSET k IDMP-MAXSIZE 5; 1 XCFGSET k IDMP-DURATION 7; sync; "
	      "* XINFO STREAM k ~ idmp-duration 7 idmp-maxsize 100",
	  NULL },
	/* DEL removes only the limits that it has seen. */
	{ ABC "0 XCFGSET k IDMP-MAXSIZE 5; 1 DEL k; sync; * XLEN k = 0; "
	      "* XINFO STREAM k ~ idmp-maxsize 5",
	  NULL },
	{ ABC "0 XCFGSET k IDMP-MAXSIZE 5; 1 XCFGSET k IDMP-MAXSIZE 7; 1>2; 1>0; 2 DEL k; sync; "
	      "* XINFO STREAM k ~ idmp-maxsize 5",
	  NULL },
};

#define NO_IDMP "; sync; * XINFO STREAM k ~ recorded-first-entry-id 4-0 groups"
#define TRACKS "; sync; * XINFO STREAM k ~ iids-tracked "

/* A stream has the IDMP fields while a write that set or used the limits has not been removed. */
static const struct script presence_scripts[] = {
	{ ABC "0 XCFGSET k IDMP-MAXSIZE 6; sync; 0 DEL k; 1 XADD k 4 f d" NO_IDMP, NULL },
	{ ABC "0 XIDMPRECORD k p 1 1; 0 DEL k; 1 XADD k 4 f d" NO_IDMP, NULL },
	{ ABC "0 XCFGSET k IDMP-MAXSIZE 6; sync; 0 DEL k; 1 " ONCE "; sync; "
	      "* XINFO STREAM k ~ idmp-maxsize 6 pids-tracked 1 iids-tracked 1",
	  NULL },
	{ ABC "1 XIDMPRECORD k p 1 1; 0 DEL k; 1>0; 2 XADD k 4 f d; sync; "
	      "* XINFO STREAM k ~ idmp-maxsize 100",
	  NULL },
};

/* Only the node of an XADD evicts, so the order of arrival does not matter. */
static const struct script eviction_scripts[] = {
	{ ABC "0 XCFGSET k IDMP-MAXSIZE 1; 1 " ONCE "; 1 XADD k IDMP p 2 * f w" TRACKS "2", NULL },
	{ ABC "0 XCFGSET k IDMP-MAXSIZE 1; 0 " ONCE "; 0 XADD k IDMP p 2 * f w; "
	      "1 XCFGSET k IDMP-MAXSIZE 9" TRACKS "1",
	  NULL },
	{ ABC "0 XCFGSET k IDMP-MAXSIZE 1; sync; 0 " ONCE "; 1 XADD k IDMP p 2 * f w; "
	      "1 DEL k" TRACKS "1; * " ONCE "; sync; * XLEN k = 1",
	  NULL },
	{ ABC "0 XCFGSET k IDMP-MAXSIZE 1; sync; 0 " ONCE "; 1 XADD k IDMP p 2 * f w" TRACKS "2; "
	      "* " ONCE "; sync; * XLEN k = 5; 2 XADD k IDMP p 3 * f x" TRACKS "1",
	  NULL },
};

/* A record outlives a later one of the same names that was removed without it. */
static const struct script same_name_scripts[] = {
	{ "0 " ONCE "; 1 " ONCE "; 1 DEL k" TRACKS "1; * " ONCE "; sync; * XLEN k = 1", NULL },
	{ "0 " ONCE "; 1 " ONCE "; 1 XCFGSET k IDMP-MAXSIZE 5" TRACKS "1", NULL },
	{ "0 " ONCE "; 1 " ONCE "; 2 " ONCE "; 2>0; 1>0; 1>2; 2 DEL k" TRACKS "1", NULL },
	{ "0 " ONCE "; 1 " ONCE "; sync; 2 XCFGSET k IDMP-MAXSIZE 5" TRACKS "0", NULL },
};

static const struct script version_2_scripts[] = {
	/* Idempotency records stay on their node, and a peer's state does not remove them. */
	{ "0 " ONCE "; sync; 1 XADD k * g w; sync; 0 " ONCE "; 0 XLEN k = 2; 1 " ONCE
	  "; 1 XLEN k = 3",
	  NULL },
	/* A released entry is still pending, so ACKED keeps it on every node. */
	{ ABC "0 " READ
	      "; 0 XACK k g 1; 0 XNACK k g FAIL IDS 1 2; sync; 1 XTRIM k ACKED MAXLEN 0" GIVES
	      "2-0 f b 3-0 f c",
	  NULL },
	/* A consumer that fails over continues at the oldest unacknowledged entry. */
	{ ABC "0 " READ "; 0 XACK k g 1; sync; 1 XPENDING k g ~ 0 nil; 1 " READ
	      " = k 2-0 f b 3-0 f c",
	  "stream.pending_is_not_consumed" },
	{ ABC "0 " READ "; 0 XACK k g 3 1 2; sync; * " READ " = nil; "
	      "* XINFO GROUPS k ~ last-delivered-id 3-0 entries-read 3 lag 0",
	  NULL },
	{ ABC "0 " READ "; 0 XACK k g 1 2; 0 RENAME k {k}2; 0 RENAME {k}2 k; sync; 1 " READ
	      " = k 3-0 f c",
	  NULL },
	/* A late entry does not bring back those that are pending here. */
	{ ABC "1 XADD k 4 f d; 0 XADD k 5 f e; 0 " READ "; sync; 0 " READ " = k 4-0 f d",
	  "stream.delivers_once" },
	/* An abandoned entry holds back progress only until it is trimmed. */
	{ ABC "0 " READ "; 0 XTRIM k MAXLEN 2; 0 XACK k g 2; sync; 1 " READ " = k 3-0 f c", NULL },
};

#define PENDING "; sync; * XPENDING k g = "

static const struct script pending_scripts[] = {
	/* Another node continues exactly. */
	{ ABC "0 " READ "; 0 XACK k g 2 3" PENDING "1 1-0 1-0 c 1; * XINFO GROUPS k ~ "
	      "consumers 1 pending 1 last-delivered-id 3-0 entries-read 3 lag 0; 1 " READ " = nil; "
	      "1 XREADGROUP GROUP g c STREAMS k 0 = k 1-0 f a; 1 XACK k g 1 = 1" PENDING
	      "0 nil nil nil",
	  NULL },
	{ ABC "0 " READ "; sync; 1 XCLAIM k g d 0 2 TIME 7 RETRYCOUNT 5; sync; "
	      "* XINFO STREAM k FULL ~ 2-0 d 7 5; 2 XAUTOCLAIM k g e 0 0" PENDING "3 1-0 3-0 e 3",
	  NULL },
	{ ABC "0 " READ "; 0 XGROUP SETID k g 0; 0 RENAME k {k}2; 0 RENAME {k}2 k" PENDING
	      "3 1-0 3-0 c 3",
	  NULL },
	{ ABC "0 " READ "; sync; 1 XGROUP DELCONSUMER k g c = 3; sync; "
	      "* XINFO GROUPS k ~ consumers 0 pending 0",
	  NULL },
	{ ABC "0 " READ "; 0 XNACK k g FAIL IDS 1 2; sync; * XPENDING k g 2 2 1 ~ -1 1; "
	      "* XINFO GROUPS k ~ consumers 1 pending 3; "
	      "1 XREADGROUP GROUP g d CLAIM 100000 STREAMS k > ~ 2-0 f b" PENDING
	      "3 1-0 3-0 c 2 d 1",
	  NULL },
	{ ABC "0 " READ
	      "; sync; 1 XACKDEL k g ACKED IDS 1 2 = 1; 2 XDELEX k DELREF IDS 1 1 = 1" PENDING
	      "1 3-0 3-0 c 1" GIVES "3-0 f c",
	  NULL },
	/* A value of another type replaces all of it. */
	{ ABC "0 " READ "; 0 SET k 7; sync; * GET k = 7", NULL },
	{ ABC "0 " READ "; 0 HSET {k}2 f v; 0 COPY {k}2 k REPLACE; sync; * HGET k f = v", NULL },
	/* An import restores deleted entries, and any times. */
	{ ABC "0 XDEL k 2; 0 XCLAIM k g d 0 0-0 2 9 TIME 9223372036854775807 RETRYCOUNT 5 "
	      "RESTORE 9223372036854775807 -1; 0 XCLAIM k g e 0 RESTORE 7 6" PENDING
	      "3 0-0 9-0 d 3; * XINFO STREAM k FULL ~ 2-0 d 9223372036854775807 5; "
	      "* XINFO STREAM k FULL ~ d seen-time 9223372036854775807 active-time -1; "
	      "* XINFO STREAM k FULL ~ e seen-time 7 active-time 6",
	  NULL },
	/* The later delivery owns the entry, and a removal takes only what it has seen. */
	{ ABC "0 " READ "; 1 XREADGROUP GROUP g d COUNT 1 STREAMS k >" PENDING "3 1-0 3-0 c 2 d 1",
	  NULL },
	{ ABC "0 " READ "; 1 XREADGROUP GROUP g d COUNT 1 STREAMS k >; 1 XACK k g 1" PENDING
	      "3 1-0 3-0 c 3",
	  "stream.keeps_concurrent_delivery" },
	{ ABC "0 " READ "; sync; 1 XCLAIM k g d 0 2; 0 XACK k g 1 2 3" PENDING "1 2-0 2-0 d 1",
	  NULL },
	{ ABC "0 " READ "; sync; 1 XCLAIM k g c 0 2; 0 XGROUP DELCONSUMER k g c" PENDING
	      "1 2-0 2-0 c 1",
	  NULL },
	/* Deliveries do not outlive the group that they were made in. */
	{ ABC "1 " READ "; 0 XGROUP DESTROY k g; 0 XGROUP CREATE k g 0" PENDING "0 nil nil nil",
	  "stream.records_end_with_their_generation" },
};

static const struct script group_scripts[] = {
	/* A late entry is delivered, and nothing else again. */
	{ ABC "1 XADD k 4 f d; 0 XADD k 5 f e; 0 " CONSUME "; sync; * " READ " = k 4-0 f d",
	  "stream.delivers_late_entries" },
	{ ABC "1 XADD k 4 f d; 0 XADD k 5 f e; 0 " READ "; sync; 0 " READ " = k 4-0 f d; 0 " READ
	      " = nil",
	  NULL },
	{ "1 XADD k 1 f a; 0 XADD k 2 f b; 0 XGROUP CREATE k g $; sync; * " READ " = k 1-0 f a",
	  NULL },
	{ "0 XGROUP CREATE k g 9 MKSTREAM; sync; 1 XADD k 1 f a; sync; * " READ " = nil", NULL },
	/* A group moves on when the late entry that it waits for is removed. */
	{ ABC "1 XADD k 4 f d; 0 XADD k 5 f e; 0 " CONSUME "; sync; 2 XDEL k 1; sync; "
	      "* XINFO GROUPS k ~ last-delivered-id 3-18446744073709551615; 2 XDEL k 4; sync; "
	      "* XINFO GROUPS k ~ last-delivered-id 5-0",
	  NULL },
	/* A group skips new entries below its position, also if XSETID has made room for them. */
	{ ABC "0 " CONSUME
	      "; 0 XDEL k 2 3; 0 XSETID k 9; 0 XGROUP SETID k g $; 0 XSETID k 4; sync; "
	      "1 XADD k 5 f e; sync; * " READ " = nil",
	  NULL },
	/* What either side of a partition has consumed stays consumed. */
	{ "* XGROUP CREATE k g 0 MKSTREAM; 0 XADD k 2 f b; 1 XADD k 1 f a; 1 XADD k 3 f c; "
	  "* " CONSUME "; sync; * " READ " = nil; * XINFO GROUPS k ~ lag 0",
	  NULL },
	/* SETID and DESTROY beat acknowledgements, SETID beats DESTROY, the further SETID wins. */
	{ ABC "0 XGROUP SETID k g 2; 1 " CONSUME "; sync; * " READ " = k 3-0 f c", NULL },
	{ ABC "0 XGROUP DESTROY k g; 1 " CONSUME "; sync; * XINFO STREAM k ~ groups 0", NULL },
	{ ABC "0 XGROUP SETID k g 2; 1 XGROUP DESTROY k g; sync; * " READ " = k 3-0 f c", NULL },
	{ ABC "0 XGROUP SETID k g 2; 1 XGROUP SETID k g 1; sync; * " READ " = k 3-0 f c", NULL },
};

/* The last one generates other ids than a standalone shard does. */
static const char *const commands[] = {
	"XADD k ^ f @",
	"XADD k ^ f @",
	"XADD k ^ f @ g #",
	"XADD k ^-* f @",
	"XADD k ^-# f @",
	"XADD k MAXLEN # ^ f @",
	"XDEL k ^ ^ #",
	"XTRIM k MINID ^",
	"XTRIM k MAXLEN ~ #",
	"XSETID k ^",
	"XSETID k ^-9 ENTRIESADDED 2# MAXDELETEDID #",
	"XGROUP CREATE k g 0 MKSTREAM",
	"XGROUP CREATE k g $",
	"XGROUP CREATE k h# ^ ENTRIESREAD #",
	"XGROUP SETID k g ^",
	"XGROUP DESTROY k g",
	"XGROUP DELCONSUMER k g c",
	"XREADGROUP GROUP g c COUNT 1 STREAMS k >",
	READ,
	CONSUME,
	"XREADGROUP GROUP g c STREAMS k 0",
	"XACK k g ^ ^ ^ ^",
	"XCLAIM k g c 0 ^ ^ FORCE LASTID ^",
	"XAUTOCLAIM k g c 0 0",
	"XREADGROUP GROUP g c COUNT 2 CLAIM 0 STREAMS k >",
	"XACKDEL k g ACKED IDS 2 ^ ^",
	"XDELEX k DELREF IDS 2 ^ ^",
	"XTRIM k DELREF MAXLEN #",
	"XCFGSET k IDMP-MAXSIZE 1#",
	"XIDMPRECORD k p# @ ^",
	"COPY k {k}2",
	"RENAME {k}2 k",
	"DEL k",
	"XREADGROUP GROUP g d# COUNT 2 STREAMS k >",
	"XCLAIM k g d# 0 ^ ^ ^ FORCE JUSTID",
	"XCLAIM k g d# 0 ^ ^ TIME # RETRYCOUNT # RESTORE # #",
	"XAUTOCLAIM k g d# 0 0 COUNT 2",
	"XGROUP CREATECONSUMER k g d#",
	"XGROUP DELCONSUMER k g d#",
	"XNACK k g SILENT IDS 2 ^ ^ FORCE",
	"XADD k * f @",
};
enum { OTHER_CONSUMERS = 7 }; /* commands before the last */

static const struct workload workload = {
	.commands = commands,
	.commands_count = COUNT_OF(commands),
	.views = { "XRANGE k - +", "XINFO GROUPS k" },
};

START_TEST(test_concurrent_entries)
{
	script_check_all(entry_scripts, COUNT_OF(entry_scripts));
}
END_TEST

START_TEST(test_concurrent_groups)
{
	script_check_all(group_scripts, COUNT_OF(group_scripts));
}
END_TEST

START_TEST(test_pending_entries)
{
	script_check_all(pending_scripts, COUNT_OF(pending_scripts));
}
END_TEST

START_TEST(test_idempotency)
{
	script_check_all(idempotency_scripts, COUNT_OF(idempotency_scripts));
}
END_TEST

START_TEST(test_idempotency_fields_are_on_all_nodes_or_none)
{
	script_check_all(presence_scripts, COUNT_OF(presence_scripts));
}
END_TEST

START_TEST(test_idempotency_evictions)
{
	script_check_all(eviction_scripts, COUNT_OF(eviction_scripts));
}
END_TEST

START_TEST(test_idempotency_records_of_the_same_names)
{
	script_check_all(same_name_scripts, COUNT_OF(same_name_scripts));
}
END_TEST

START_TEST(test_idempotency_takes_the_defaults_of_its_first_node)
{
	for (unsigned by_state = 0; by_state < 2; by_state++) {
		net_open(&net, SCRIPT_WRITERS);
		net.node[0].h.sh.limits.stream_idmp_max_size = 7;
		script_run(&net,
			   "0 " ONCE "; sync; * XINFO STREAM k ~ idmp-maxsize 7; "
			   "1 XADD k IDMP p 2 * f w; sync; * XINFO STREAM k ~ idmp-maxsize 7",
			   by_state);
		net_close(&net);
	}
}
END_TEST

/* Node 0 frees a record that has not expired by the limits that win. */
START_TEST(test_idempotency_expiry_under_limits_that_lose)
{
	for (unsigned by_state = 0; by_state < 2; by_state++) {
		net_open(&net, SCRIPT_WRITERS);
		script_run(&net, ABC "0 XCFGSET k IDMP-DURATION 1; 0 " ONCE, by_state);
		net.now_ms += 2000;
		script_run(&net, "0 XADD k * f w; 1 XCFGSET k IDMP-DURATION 99" TRACKS "0",
			   by_state);
		net_close(&net);
	}
}
END_TEST

/* Few names and small limits, so that records collide and are evicted. */
START_TEST(test_idempotency_converges)
{
	static const char *const racing[] = {
		"XADD k IDMP p # * f v",
		"XADD k IDMP p # * f v",
		"XADD k IDMP p# 1 * f v",
		"XADD k ^ f v",
		"XIDMPRECORD k p # ^",
		"XCFGSET k RESTORE p # ^",
		"XCFGSET k IDMP-MAXSIZE #",
		"XCFGSET k IDMP-DURATION 1#",
		"COPY k {k}2",
		"RENAME {k}2 k",
		"DEL k",
	};
	struct workload w = workload;
	w.commands = racing;
	w.commands_count = COUNT_OF(racing);
	script_check_convergence(&w);
}
END_TEST

START_TEST(test_version_2)
{
	struct workload old = workload;
	old.quiesce = "XGROUP DELCONSUMER k g c";
	old.commands_count -= OTHER_CONSUMERS + 1;
	net_protocol = PEER_VERSION_OLDEST;
	script_check_all(version_2_scripts, COUNT_OF(version_2_scripts));
	script_check_all(group_scripts, COUNT_OF(group_scripts));
	script_check_convergence(&old);
	net_protocol = PEER_VERSION;
}
END_TEST

START_TEST(test_pending_entries_from_before_version_3_are_shared)
{
	for (unsigned by_state = 0; by_state < 2; by_state++) {
		net_protocol = PEER_VERSION_OLDEST;
		net_open(&net, SCRIPT_WRITERS);
		net_protocol = PEER_VERSION;
		script_run(&net,
			   ABC "0 " READ "; 0 XACK k g 2 3; sync; 1 XPENDING k g ~ 0 nil; "
			       "1 XGROUP CREATE k h 0; 1 XREADGROUP GROUP h d STREAMS k >",
			   by_state);
		net_set_protocol(&net, 0, PEER_VERSION);
		/* Node 1 learns the version from the records, and acts before its walk. */
		script_run(&net,
			   "sync; * XPENDING k g = 1 1-0 1-0 c 1; 2 " READ " = nil; 1 XACK k h 2; "
			   "sync; * XPENDING k h = 2 1-0 3-0 d 2; "
			   "* XINFO GROUPS k ~ pending 2 last-delivered-id 3-0 entries-read 3",
			   by_state);
		net_close(&net);
	}
}
END_TEST

/* Acknowledging costs the same with few pending entries as with many, and leaves no metadata. */
START_TEST(test_idempotency_from_before_version_3_is_shared)
{
	for (unsigned by_state = 0; by_state < 2; by_state++) {
		net_protocol = PEER_VERSION_OLDEST;
		net_open(&net, SCRIPT_WRITERS);
		net_protocol = PEER_VERSION;
		script_run(&net, ABC "0 XCFGSET k IDMP-DURATION 999; 0 " ONCE "; sync", by_state);
		net_set_protocol(&net, 0, PEER_VERSION);
		script_run(&net,
			   "sync; * XINFO STREAM k ~ idmp-duration 999; * " ONCE
			   "; sync; * XLEN k = 4",
			   by_state);
		net_close(&net);
	}
}
END_TEST

START_TEST(test_default_limits_from_before_version_3_leave_no_fields)
{
	net_protocol = PEER_VERSION_OLDEST;
	net_open(&net, SCRIPT_WRITERS);
	net_protocol = PEER_VERSION;
	script_run(&net,
		   "0 XADD k 4 f d; 0 XCFGSET k IDMP-MAXSIZE 5; 0 XCFGSET k IDMP-MAXSIZE 100; sync",
		   false);
	net_set_protocol(&net, 0, PEER_VERSION);
	script_run(&net, "sync" NO_IDMP, false);
	net_close(&net);
}
END_TEST

START_TEST(test_cost_does_not_grow_with_the_pending_list)
{
	enum { ENTRIES = 600 };
	uint64_t bytes[ENTRIES + 1];
	net_open(&net, 2);
	script_run(&net, "0 XGROUP CREATE k g 0 MKSTREAM; 0 XGROUP CREATECONSUMER k g c; 0>1",
		   false);
	for (unsigned i = 1; i <= ENTRIES; i++) {
		size_t wal_bytes = net.node[0].wal.len;
		(void)net_run(&net, 0, "XADD k * f v");
		(void)net_run(&net, 0, READ);
		(void)net_run(&net, 0, "XADD k * f v");
		const char *id = script_words(net_run(&net, 0, READ)) + strlen("k ");
		ck_assert_str_eq(net_run(&net, 0, "XACK k g %.*s", (int)strcspn(id, " "), id),
				 ":1\r\n");
		bytes[i] =
			net.node[0].wal.len - wal_bytes + net_send_deltas(&net, 0, 1, UINT64_MAX);
	}
	ck_assert_uint_lt(bytes[ENTRIES], bytes[1] * 11 / 10);
	script_run(&net, "1 XGROUP DELCONSUMER k g c = 600; 1>0", false);
	ck_assert_uint_eq(net_metadata(&net, 0), 2); /* the heads and the marks */
	net_close(&net);
}
END_TEST

/* Swaps the root of the groups of k on both nodes. */
static void swap_groups(void *roots[2])
{
	struct key k;
	key_init(&k, (const uint8_t *)"k", 1);
	for (unsigned node = 0; node < 2; node++) {
		struct shard *sh = &net.node[node].h.sh;
		struct otree *groups = &stream_of(keyspace_find(sh, 0, &k))->groups;
		void *root = groups->root;
		groups->root = roots[node];
		roots[node] = root;
		tx_check_reset(sh);
	}
}

/* Crashes if a step looks at a group. */
static void run_without_groups(const char *steps)
{
	void *roots[2] = { (void *)8, (void *)8 };
	swap_groups(roots);
	script_run(&net, steps, false);
	swap_groups(roots);
}

START_TEST(test_appending_and_removing_visit_no_group)
{
	net_open(&net, 2);
	script_run(&net, ABC "0 XGROUP CREATE k h $; 0 XGROUP CREATE k i 2; sync", false);
	run_without_groups("0 XADD k 4 f d; 0 XADD k MAXLEN 4 5 f e; 0 XDEL k 3; "
			   "0 XTRIM k MINID 4; 0>1");
	script_run(&net,
		   "1 " READ "; 1 XACK k g 4; 1 XGROUP SETID k i $; 1 XGROUP DESTROY k h; sync",
		   false);
	run_without_groups("1 XADD k MAXLEN 2 6 f f; 1>0");
	/* A late entry and a group ahead of the stream end this only for a while. */
	script_run(&net,
		   "1 XADD k 7 f g; 0 XADD k 8 f h; 0 " READ "; sync; 0 " READ " = k 7-0 f g; "
		   "0 XGROUP SETID k i 9; 0 XADD k 10 f j; sync",
		   false);
	run_without_groups("0 XADD k MAXLEN 2 11 f k; 0>1");
	/* After a recovery, the first write visits them. */
	net_recover(&net, 0, net.node[0].wal.len);
	script_run(&net, "0 XADD k 12 f l; sync", false);
	run_without_groups("0 XADD k MAXLEN 2 13 f m; 0>1; * XLEN k = 2");
	net_close(&net);
}
END_TEST

START_TEST(test_convergence)
{
	script_check_convergence(&workload);
}
END_TEST

START_TEST(test_lone_writer)
{
	struct workload explicit_ids = workload;
	explicit_ids.commands_count--;
	script_check_lone_writer(&explicit_ids);
}
END_TEST

START_TEST(test_damage)
{
	script_check_damage(&workload);
}
END_TEST

/* More insertions than a merge makes in place, with ids generated in the same milliseconds. */
START_TEST(test_interleaved_streams)
{
	net_open(&net, 4);
	for (unsigned i = 0; i < 600; i++) {
		net.now_ms -= i % 4 != 0;
		(void)net_run(&net, i % 2, "XADD k * f %u", i);
	}
	script_run(&net, "0>2; 1>2; 2 XLEN k = 600", true);
	script_run(&net, "0>3; 1>3", false);
	ck_assert_ptr_null(net_difference(&net, 2, 3));
	ck_assert_uint_eq(net_metadata(&net, 2), 1); /* only the heads */
	script_run(&net, "0 XTRIM k MAXLEN 0; 0>2", false);
	ck_assert_ptr_null(net_difference(&net, 1, 2));
	net_close(&net);
}
END_TEST

/* ---- a work queue with producers on all nodes ---- */

enum { JOBS = 100, ID_BYTES = 48 };

struct job {
	char id[ID_BYTES];
	unsigned deliveries, acks;
};

static bool take_jobs(struct job *jobs, unsigned node)
{
	const char *at =
		script_words(net_run(&net, node, "XREADGROUP GROUP g c COUNT 3 STREAMS k >"));
	bool has_jobs = strcmp(at, "nil") != 0;
	ck_assert(!has_jobs || strchr(at, 'f') != NULL);
	while ((at = strchr(at, 'f')) != NULL)
		jobs[strtoul(++at, NULL, 10)].deliveries++;
	return has_jobs;
}

static void acknowledge(struct job *job, unsigned node)
{
	job->acks += strcmp(net_run(&net, node, "XACK k g %s", job->id), ":1\r\n") == 0;
}

/* Consumes on the first so many nodes. In the end only node 0 does. */
static void run_queue(uint64_t seed, unsigned consumers)
{
	struct job jobs[JOBS] = { 0 };
	struct rng rng;
	rng_seed(&rng, seed);
	net_open(&net, SCRIPT_WRITERS);
	script_run(&net, "* XGROUP CREATE k g $ MKSTREAM", false);
	for (unsigned i = 0; i < JOBS; i++) {
		unsigned node = (unsigned)rng_below(&rng, SCRIPT_WRITERS);
		snprintf(jobs[i].id, ID_BYTES, "%s",
			 script_words(net_run(&net, node, "XADD k * f %u", i)));
		script_gossip(&net, &rng);
		node = (unsigned)rng_below(&rng, consumers);
		(void)take_jobs(jobs, node);
		for (unsigned j = 0; j <= i; j++) {
			if (jobs[j].acks < jobs[j].deliveries && rng_below(&rng, 2) == 0)
				acknowledge(&jobs[j], node);
		}
	}
	net_sync(&net, false);
	while (take_jobs(jobs, 0))
		;
	for (unsigned i = 0; i < JOBS; i++) {
		acknowledge(&jobs[i], 0);
		ck_assert_msg(jobs[i].acks >= 1 && jobs[i].deliveries <= consumers,
			      "SEED=%" PRIu64 ": job %u has %u deliveries and %u acknowledgements",
			      seed, i, jobs[i].deliveries, jobs[i].acks);
	}
	script_run(&net, "sync; * " READ " = nil; * XINFO GROUPS k ~ lag 0", false);
	net_close(&net);
}

START_TEST(test_each_job_is_done_and_no_node_gets_it_twice)
{
	for (uint64_t round = 0; round < SCRIPT_ROUNDS(60); round++) {
		uint64_t seed = script_seed() + round;
		run_queue(seed, 1 + (unsigned)(seed % SCRIPT_WRITERS));
	}
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_concurrent_entries),
		TEST_SLOW(test_concurrent_groups),
		TEST_SLOW(test_pending_entries),
		TEST_SLOW(test_idempotency),
		TEST_SLOW(test_idempotency_fields_are_on_all_nodes_or_none),
		TEST_SLOW(test_idempotency_evictions),
		TEST_SLOW(test_idempotency_records_of_the_same_names),
		TEST_SLOW(test_idempotency_takes_the_defaults_of_its_first_node),
		TEST_SLOW(test_idempotency_expiry_under_limits_that_lose),
		TEST_SLOW(test_idempotency_converges),
		TEST_SLOW(test_version_2),
		TEST_SLOW(test_pending_entries_from_before_version_3_are_shared),
		TEST_SLOW(test_idempotency_from_before_version_3_is_shared),
		TEST_SLOW(test_default_limits_from_before_version_3_leave_no_fields),
		TEST_SLOW(test_cost_does_not_grow_with_the_pending_list),
		TEST_SLOW(test_appending_and_removing_visit_no_group),
		TEST_SLOW(test_convergence),
		TEST_SLOW(test_lone_writer),
		TEST_SLOW(test_damage),
		TEST_SLOW(test_interleaved_streams),
		TEST_SLOW(test_each_job_is_done_and_no_node_gets_it_twice),
	};
	return RUN_TESTS("replica/stream", tests);
}
