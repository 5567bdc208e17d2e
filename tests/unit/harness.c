#include "harness.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/tx.h"

enum { LINE_WORDS_MAX = 256 };

void harness_open(struct harness *h, unsigned index, unsigned shards)
{
	harness_open_bytes(h, index, shards, HARNESS_ARENA_BYTES);
}

void harness_open_bytes(struct harness *h, unsigned index, unsigned shards, uint64_t arena_bytes)
{
	memset(h, 0, sizeof(*h));
	h->arena_bytes = arena_bytes;
	BH_ASSERT(index < shards);
	h->shards = shards;
	h->resp = 2;
	h->sh.index = index;
	h->sh.rng_state[0] = 1;
	h->sh.lfu_log_factor = 10;
	h->sh.limits = ENCODING_LIMITS_DEFAULT;
	h->sh.lfu_decay_minutes = 1;
	h->arena_fd = region_create("harness-arena", h->arena_bytes);
	h->page_fd = region_create("harness-page", SHARDPAGE_BYTES);
	BH_ASSERT(h->arena_fd >= 0 && h->page_fd >= 0);
	void *memory = region_map(h->arena_fd, BH_ARENA_BASE + index * BH_ARENA_STRIDE,
				  h->arena_bytes, true);
	h->sh.page = region_map(h->page_fd, BH_SHARDPAGE_BASE + index * BH_SHARDPAGE_STRIDE,
				SHARDPAGE_BYTES, true);
	BH_ASSERT(memory && h->sh.page);
	tx_readers_stop(&h->sh);
	arena_format(&h->sh, memory, h->arena_bytes);
	keyspace_format(&h->sh);
	tx_check_reset(&h->sh);
	tx_readers_resume(&h->sh);
	buf_init(&h->reply);
}

void harness_close(struct harness *h)
{
	region_unmap(h->sh.arena, h->arena_bytes);
	region_unmap(h->sh.page, SHARDPAGE_BYTES);
	close(h->arena_fd);
	close(h->page_fd);
	tx_fini(&h->sh);
	buf_free(&h->reply);
}

struct attempt {
	command_fn fn;
	struct exec *x;
};

static void run(void *arg)
{
	const struct attempt *a = arg;
	a->fn(a->x);
	if (a->x->is_aborted)
		tx_rollback(a->x->sh);
	else
		tx_commit(a->x->sh);
}

static struct exec start(struct harness *h, const struct command *cmd, uint32_t argc,
			 const struct arg *argv)
{
	buf_clear(&h->reply);
	h->sh.now_ms = h->now_ms ? h->now_ms : clock_real_ms();
	return (struct exec){
		.sh = &h->sh,
		.cmd = cmd,
		.argv = argv,
		.argc = argc,
		.db = h->db,
		.resp = h->resp,
		.shards = h->shards,
		.no_touch = h->no_touch,
		.reply = &h->reply,
	};
}

bool harness_in_tx(struct harness *h, const struct command *cmd, uint32_t argc,
		   const struct arg *argv)
{
	struct exec x = start(h, cmd, argc, argv);
	command_handler(cmd->id)(&x);
	return !x.is_aborted;
}

bool harness_row(struct harness *h, const struct command *cmd, uint32_t argc,
		 const struct arg *argv)
{
	struct exec x = start(h, cmd, argc, argv);
	command_fn fn = command_handler(cmd->id);
	if (!fn) {
		exec_errorf(&x, "ERR '%s' does not run in a shard", cmd->name);
		return false;
	}
	if (!command_arity_ok(cmd, argc)) {
		exec_errorf(&x, "ERR wrong number of arguments for '%s' command", cmd->name);
		return false;
	}
	tx_begin(&h->sh);
	struct attempt attempt = { fn, &x };
	enum tx_shortage shortage = tx_try(&h->sh, run, &attempt);
	if (shortage != TX_SHORT_OF_NOTHING) {
		exec_abort_short(&x, shortage);
		tx_rollback(&h->sh);
	}
	return !x.is_error;
}

bool harness_run(struct harness *h, uint32_t argc, const struct arg *argv)
{
	static const char unknown[] = "-ERR unknown command\r\n";
	bool unknown_sub;
	const struct command *cmd = command_find(argc, argv, &unknown_sub);
	if (cmd && !unknown_sub)
		return harness_row(h, cmd, argc, argv);
	buf_clear(&h->reply);
	buf_append_str(&h->reply, unknown);
	return false;
}

bool harness_line(struct harness *h, const char *line)
{
	struct arg argv[LINE_WORDS_MAX];
	uint32_t argc = 0;
	while (*line) {
		if (*line == ' ') {
			line++;
			continue;
		}
		BH_ASSERT(argc < LINE_WORDS_MAX);
		bool is_quoted = *line == '"';
		line += is_quoted;
		size_t len = strcspn(line, is_quoted ? "\"" : " ");
		argv[argc++] = (struct arg){ .ptr = (const uint8_t *)line, .len = (uint32_t)len };
		line += len;
		line += is_quoted && *line;
	}
	return harness_run(h, argc, argv);
}

const char *harness_reply(struct harness *h, const char *line)
{
	(void)harness_line(h, line);
	buf_append(&h->reply, "", 1);
	h->reply.len--;
	return h->reply.data;
}

void harness_fill_in(char *out, size_t size, const char *line, const char *name, uint64_t number)
{
	size_t len = 0;
	for (; *line; line++) {
		BH_ASSERT(len + 1 < size);
		if (*line == '#')
			len += (size_t)snprintf(out + len, size - len, "%llu",
						(unsigned long long)number);
		else if (*line == '@')
			len += (size_t)snprintf(out + len, size - len, "%s", name);
		else
			out[len++] = *line;
	}
	BH_ASSERT(len < size);
	out[len] = '\0';
}

void harness_verify(struct harness *h)
{
	const char *why = "";
	uint64_t blocks, bytes;
	if (!keyspace_verify(&h->sh, NULL, NULL, NULL, &why) ||
	    !arena_verify(&h->sh, &blocks, &bytes, &why))
		panic("shard %u: %s", h->sh.index, why);
}
