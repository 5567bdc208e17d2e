#include "routing/routing.h"

#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "session/session.h"
#include "stats/stats.h"

/* Other clients' writes can spoil each of these, but not the two-phase commit that follows. A
 * stream gets fewer, because it seems to have news while its last entry is a deleted one. */
enum { ATTEMPTS_MAX = 8, STREAM_ATTEMPTS_MAX = 2 };

/* XREADGROUP resets its consumer's idle time in the streams without news too. No reply depends on
 * that, so the request is quiet, and is dropped if the ring is full or writes are paused. */
static void send_seen(const struct pending *p, const struct pop_form *f, const struct arg *argv,
		      unsigned shard)
{
	static struct arg out[POP_ARGS_MAX];
	static char digits[NUM_I64_MAX];
	const size_t len = num_format_i64(digits, (int64_t)proxy.now_ms);
	uint32_t n = 0;
	out[n++] = (struct arg){ (const uint8_t *)"shard_seen", 10 };
	out[n++] = argv[f->group_arg];
	out[n++] = argv[f->group_arg + 1];
	out[n++] = (struct arg){ (const uint8_t *)digits, (uint32_t)len };
	for (uint32_t i = f->first_key; i < f->first_key + f->key_count; i++) {
		if (route_shard_of(argv[i].ptr, argv[i].len) == shard)
			out[n++] = argv[i];
	}
	struct request_head head = *again_head(p);
	head.command = COMMAND_shard_seen;
	head.flags |= REQUEST_QUIET;
	(void)route_to_shard(shard, &head, n, out);
}

static void mark_seen(const struct pending *p, uint64_t shards)
{
	struct pop_form f;
	uint32_t argc;
	if (p->command != COMMAND_xreadgroup || pause_holds(CMD_WRITE))
		return;
	struct arg *argv = again_args(p, &argc);
	if (pop_form_parse(&command_table[p->command], argc, argv, &f)) {
		for (; shards != 0; shards &= shards - 1)
			send_seen(p, &f, argv, (unsigned)__builtin_ctzll(shards));
	}
	mem_free(argv);
}

/* ---- no shard ---- */

static void answer_nil(struct pending *p, enum pop_kind kind)
{
	const struct command *cmd = &command_table[p->command];
	if (proxy.settings.slowlog_log_slower_than == 0) {
		uint32_t argc;
		struct arg *argv = again_args(p, &argc);
		slowlog_add(p->client, 0, cmd, argc, argv);
		mem_free(argv);
	}
	spans_note(p->client, cmd, 0, false);
	if (kind == POP_MOVE)
		resp_write_nil(&p->reply, p->resp);
	else
		resp_write_nil_array(&p->reply, p->resp);
	pending_finish(p);
}

/* XREAD's `$` keeps the meaning that it has now. */
static void resolve_ids(struct pending *p, const struct peek *pk)
{
	for (uint32_t i = 0; p->command == COMMAND_xread && i < pk->count; i++) {
		const uint32_t at = pk->form.first_key + pk->count + i;
		const struct arg given = again_arg(p, at);
		char id[2 * NUM_I64_MAX];
		if (!arg_is(&given, "$"))
			continue;
		const int len = snprintf(id, sizeof(id), "%" PRIu64 "-%" PRIu64,
					 pk->keys[i].last_id.ms, pk->keys[i].last_id.seq);
		(void)again_change(p, at, id, (uint32_t)len);
	}
}

static void run_empty(struct pending *p, const struct peek *pk)
{
	p->parts_left = 0;
	(void)stats_count_command(&command_table[p->command], 0);
	mark_seen(p, pk->empty_shards);
	if (!pk->form.blocks) {
		answer_nil(p, pk->form.kind);
		return;
	}
	resolve_ids(p, pk);
	blocked_found_empty(p, pk->form.timeout_ms, pk->epochs);
}

/* ---- one shard ---- */

static bool send_to_home(struct pending *p, const struct peek *pk, uint16_t flags)
{
	struct request_head head = *again_head(p);
	uint32_t argc;
	head.flags |= REQUEST_NARROWED | flags;
	head.assumed_end = (uint16_t)(pk->form.first_key + pk->count);
	head.versions = 0;
	for (uint32_t i = 0; i < pk->count; i++)
		head.versions += pk->keys[i].shard != pk->home ? (uint32_t)pk->keys[i].version : 0;
	struct arg *argv = again_args(p, &argc);
	const bool is_sent = route_head(p, pk->home, &head, argc, argv);
	mem_free(argv);
	if (!is_sent) {
		p->parts_left = 0;
		return false;
	}
	again_narrowing(p)->attempts++;
	again_narrowing(p)->home = p->shard_mask;
	if (command_is_logged(&command_table[p->command]))
		p->client->written_shards |= p->shard_mask;
	return true;
}

/* Pops look their keys up as writes, which do not count. */
static void count_lookups(const struct peek *pk)
{
	struct proxy_stats *st = proxy_stats();
	for (uint32_t i = 0; pk->form.kind == POP_STREAMS && i < pk->count; i++) {
		if (pk->empty_shards >> pk->keys[i].shard & 1)
			*(pk->keys[i].exists ? &st->keyspace_hits : &st->keyspace_misses) += 1;
	}
}

bool narrow_run(struct pending *p, const struct peek *pk)
{
	pending_renew(p, 1);
	p->is_multi_write = false;
	count_lookups(pk);
	if (!pk->is_empty)
		return send_to_home(p, pk, 0);
	run_empty(p, pk);
	return true;
}

bool narrow_retry(struct pending *p)
{
	const struct command *cmd = &command_table[p->command];
	const struct request_head *head = again_head(p);
	struct narrowing *n = again_narrowing(p);
	uint32_t argc;
	const unsigned limit = (cmd->acl & ACL_STREAM) ? STREAM_ATTEMPTS_MAX : ATTEMPTS_MAX;
	n->home = 0;
	if (cmd->where != RUN_HOME || __builtin_popcountll(head->shards) == 1 ||
	    n->attempts >= limit || !p->client || p->client->first != p)
		return false;
	struct arg *argv = again_args(p, &argc);
	const struct peek *pk = peek_keys(p->client, head->db, cmd, argc, argv, head->shards,
					  (struct peek_hint){ .is_retry = n->attempts > 0 });
	mem_free(argv);
	return pk && narrow_run(p, pk);
}

void narrow_reset(struct pending *p)
{
	pending_renew(p, 1);
	p->parts_left = 0;
	p->is_multi_write = false;
	*again_narrowing(p) = (struct narrowing){ 0 };
}

bool narrow_send_early(struct pending *p, unsigned shard, uint32_t pushed)
{
	const struct command *cmd = &command_table[p->command];
	const struct peek_hint hint = { .expects_push = true, .pushed = pushed };
	struct request_head head = *again_head(p);
	const char *refusal;
	uint32_t argc;
	if (command_is_move(cmd)) {
		head.flags |= REQUEST_EARLY;
		return route_again(p, &head, cmd->flags, again_sources(p), (uint32_t)cmd->arity,
				   &refusal);
	}
	struct arg *argv = again_args(p, &argc);
	const struct peek *pk = peek_keys(p->client, head.db, cmd, argc, argv, head.shards, hint);
	mem_free(argv);
	if (!pk || pk->is_empty || pk->home != shard)
		return false;
	narrow_reset(p);
	p->parts_left = 1;
	return send_to_home(p, pk, REQUEST_EARLY);
}

/* Not earlier, because it changes the versions that the home compares. */
void narrow_end(struct pending *p)
{
	const uint64_t home = again_narrowing(p)->home;
	if (home != 0 && !p->wants_again)
		mark_seen(p, again_head(p)->shards & ~home);
}
