/* A change of users costs a round trip to every proxy and a sync of a file, so the pipelined
 * commands of one connection share them as a batch.
 *
 * The proxy checks a command against the users that it has, which lack the batch's changes. So no
 * two commands of a batch name the same user, and none names the connection's own. Any other
 * command waits for the batch's replies.
 */
#include "acl/acl.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/ipc/users.h"
#include "control/relay.h"
#include "reply/reply.h"

/* A password is sent as its hash. */
enum { WORD_BYTES_MIN = 1 + 2 * HASH_SHA256_SIZE };

static struct {
	uint64_t client;
	struct buf words;
	unsigned count, name_count;
	struct pending *pendings[USERS_BATCH_MAX];
	uint64_t names[USERS_BATCH_MAX]; /* hashes */
} batch;

/* The names are the arguments from 2 up to this one. */
static uint32_t names_end(const struct command *cmd, uint32_t argc)
{
	return cmd->id == COMMAND_acl_setuser ? 3 : argc;
}

static bool is_named(const struct arg *name)
{
	const uint64_t hash = hash_bytes(name->ptr, name->len);
	for (unsigned i = 0; i < batch.name_count; i++) {
		if (batch.names[i] == hash)
			return true;
	}
	return false;
}

static bool fits(const struct client *c, const struct command *cmd, uint32_t argc,
		 const struct arg *argv)
{
	uint64_t bytes = batch.words.len;
	if (batch.name_count + (names_end(cmd, argc) - 2) > USERS_BATCH_MAX)
		return false;
	for (uint32_t i = 2; i < names_end(cmd, argc); i++) {
		if (is_named(&argv[i]) || acl_compare(&argv[i], &c->user->name) == 0)
			return false;
	}
	for (uint32_t i = 0; i < argc; i++)
		bytes += sizeof(uint32_t) +
			 (argv[i].len > WORD_BYTES_MIN ? argv[i].len : WORD_BYTES_MIN);
	return bytes <= USERS_REQUEST_MAX;
}

bool changes_may_join(const struct client *c, const struct command *cmd, uint32_t argc,
		      const struct arg *argv)
{
	return (cmd->traits & TRAIT_EDITS_USER) && batch.count > 0 && batch.client == c->id &&
	       fits(c, cmd, argc, argv);
}

void changes_submit(struct client *c, uint32_t argc, const struct arg *argv,
		    const struct buf *words)
{
	const struct command *cmd = c->last_command;
	if (batch.client != c->id)
		changes_send();
	if (words->len > USERS_REQUEST_MAX) {
		client_error(c, "ERR the command is too long for this server");
		return;
	}
	if (c->answering || !fits(c, cmd, argc, argv)) {
		relay_request(c, CONTROL_USERS, words->data, words->len);
		return;
	}
	if (batch.count == 0)
		users_pack(&batch.words, "batch", 5);
	users_pack(&batch.words, words->data, words->len);
	for (uint32_t i = 2; i < names_end(cmd, argc); i++)
		batch.names[batch.name_count++] = hash_bytes(argv[i].ptr, argv[i].len);
	batch.pendings[batch.count++] = pending_create(c, cmd, 1);
	batch.client = c->id;
	c->flags |= CLIENT_FENCED;
}

void changes_send(void)
{
	if (batch.count == 0)
		return;
	relay_request_for(batch.pendings, batch.count, CONTROL_USERS, batch.words.data,
			  batch.words.len);
	buf_free(&batch.words);
	batch.count = batch.name_count = 0;
}
