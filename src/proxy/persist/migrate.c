/* MIGRATE (ADR 25). The shards tell which keys there are and give the commands that make them
 * elsewhere; a migrator has the connection to the other server; then the shards remove what the
 * other server has taken.
 *
 *   LOOK → START → GREET → GET → SEND → REMOVE → the end
 *     ↑       (new migrator)              │
 *     └───────────────────────────────────┘ changed since LOOK
 *
 * Nobody's writes are held up meanwhile, and none is lost: a key that has been changed since it was
 * looked at is not removed. With REPLACE it is sent again, or removed there if it is gone here.
 * Without REPLACE the command fails instead, because a client may have written to the first copy on
 * the other server. A key that is changed all the time would never get away, so from some round on
 * writes are paused, as by CLIENT PAUSE, for about as long as a round takes. Of two MIGRATEs with
 * the same key the second waits for the first, by a claim that is kept by the key's shard.
 *
 * If the client leaves, its keys move all the same, but only while they do move: few MIGRATEs run
 * at a time, and nobody is there any more who could give up a server that stands still.
 *
 * Replies of shards and of the migrator are only noted when they come; migrate_step() goes on with
 * them, because the end of a migration runs its client's next commands.
 */
#include "persist/persist.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/migrate.h"
#include "control/outbox.h"
#include "control/relay.h"
#include "multi/transaction.h"
#include "proxy.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "session/session.h"

#define LATE "ERR the shards do not answer: the keys may be on both servers"
#define LOST "ERR a shard restarted before it sent its keys, try again"
#define BROKEN "IOERR error or timeout reading to target instance"
#define CUT_SHORT "ERR internal error: no result for some keys"
#define GIVEN_UP "ERR the client has disconnected" /* read by nobody */
#define CHANGED \
	"ERR a key changed during the migration, and the target has its earlier value: " \
	"use REPLACE to move keys that are being written"
#define RESTLESS "TRYAGAIN the keys keep changing during the migration: they may be on both servers"

enum {
	PATIENCE_MS = 60000, /* with shards and the supervisor; the migrator has its own */
	FREE_ROUNDS = 3,     /* while others may write */
	ROUNDS_MAX = 20,
	PAUSE_MS_MIN = 20,
	PAUSED_MS_MAX = 30000, /* in all, for one MIGRATE */
	BUSY_MS = 10,          /* before another look at what another migration has claimed */
};
/* Requests to the supervisor: export.c has larger numbers, relay.c smaller ones. */
#define FIRST_ID (1ull << 62)
#define LAST_ID (1ull << 63)
/* Added to the id of a client whose MIGRATE claims keys: it may be watching others. */
#define CLAIMS (1ull << 63)

enum stage { STAGE_LOOK, STAGE_START, STAGE_GREET, STAGE_GET, STAGE_SEND, STAGE_REMOVE };

struct item {
	struct table_node by_name; /* while duplicates are looked for */
	const char *name;
	uint32_t len;
	uint64_t since; /* when it was changed last, as LOOK has seen it */
};

struct migration {
	struct list link;
	struct pending *reply;     /* of the client */
	struct watcher_id claimer; /* as shards know it */
	uint64_t claimed;          /* shards that have been asked for keys */
	uint64_t id;               /* of the request to the supervisor */
	struct buf greeting;
	unsigned db;
	bool copies, replaces;
	char *names;
	struct item *items; /* those that are still to be moved */
	uint32_t count;
	enum stage stage;
	unsigned round;
	uint64_t stage_ms, round_ms; /* when they began; 0: its turn has not come */
	uint64_t moved_ms;           /* when it has got on last, but for what the migrator knows */
	uint64_t usual_ms;           /* that a round takes */
	uint64_t paused_ms;          /* that writes have been held for this one */
	uint64_t pause_end_ms;       /* of the last time */
	uint64_t ask_ms;             /* not before this moment */
	struct pending *asked;       /* the question to the shards */
	bool is_answered;            /* by them, or by the supervisor */
	struct buf answer;
	bool is_busy;                      /* another migration has claimed one of the keys */
	char error[MIGRATE_LINE_MAX + 64]; /* the first one; "": none */
	struct migrator *migrator;
	bool is_broken; /* its connection, or whoever was to log in by it */
};

static struct list migrations = { &migrations, &migrations };
static uint64_t last_id = FIRST_ID;

/* ---- holding writes ---- */

static void order_pause(uint32_t mode, uint64_t until_ms)
{
	const struct pause_order order = { .mode = mode, .until_ms = until_ms };
	(void)relay_tell(UINT32_MAX, RELAY_PAUSE, &order, sizeof(order));
	pause_apply(&order);
}

/* All writes wait until the next round ought to be over, more surely with every round. Those that
 * are on their way to their shards may still come, and only cost another round. Of how long a round
 * takes only the free ones tell: the other server may be this one, whose RESTOREs wait as well.
 * False: it has been enough. */
static bool hold_writes(struct migration *m)
{
	uint64_t ms = PAUSE_MS_MIN + m->round * m->usual_ms;
	m->paused_ms += ms;
	if (m->paused_ms > PAUSED_MS_MAX)
		return false;
	m->pause_end_ms = proxy.mono_ms + ms;
	order_pause(PAUSE_MIGRATE, m->pause_end_ms);
	return true;
}

/* ---- the end ---- */

static void let_go(struct migration *m)
{
	transaction_forget_watcher(&m->claimer, m->claimed);
	m->claimed = 0;
}

static void drop_migrator(struct migration *m)
{
	if (m->migrator && m->migrator->is_answered && !m->is_broken)
		migrator_keep(m->migrator);
	else if (m->migrator)
		migrator_close(m->migrator);
	m->migrator = NULL;
}

static void end(struct migration *m, const char *reply)
{
	struct pending *p = m->reply;
	if (m->error[0])
		resp_write_error(&p->reply, m->error);
	else
		resp_write_simple(&p->reply, reply);
	if (m->asked)
		m->asked->on_done = NULL;
	let_go(m);
	if (m->pause_end_ms > proxy.mono_ms)
		order_pause(PAUSE_MIGRATE_END, m->pause_end_ms);
	drop_migrator(m);
	buf_free(&m->greeting);
	buf_free(&m->answer);
	mem_free(m->names);
	mem_free(m->items);
	list_remove(&m->link);
	mem_free(m);
	proxy_stats()->migrations--;
	client_unblock(p);
}

static void note_error(struct migration *m, const char *prefix, const char *text, size_t len)
{
	if (!m->error[0])
		snprintf(m->error, sizeof(m->error), "%s%.*s", prefix, (int)len, text);
}

static void fail(struct migration *m, const char *error)
{
	note_error(m, "", error, strlen(error));
	end(m, "");
}

/* ---- the shards ---- */

static void on_done(struct pending *p, void *arg)
{
	struct migration *m = arg;
	m->asked = NULL;
	m->is_answered = true;
	m->answer = p->reply;
	p->reply = (struct buf){ 0 };
	if (m->stage != STAGE_GET || (m->answer.len > 0 && m->answer.data[0] == '-'))
		return;
	if (m->answer.len > 0)
		output_add(&m->migrator->out, chunk_bytes(&m->answer));
	if (p->big)
		output_add(&m->migrator->out, p->big);
	p->big = NULL;
}

static bool is_of_shards(enum stage stage)
{
	return stage == STAGE_LOOK || stage == STAGE_GET || stage == STAGE_REMOVE;
}

/* What stands in front of the keys. */
static struct arg option(const struct migration *m)
{
	static char how;
	if (m->stage == STAGE_LOOK)
		return (struct arg){ (const uint8_t *)&m->claimer, sizeof(m->claimer) };
	how = m->round > 0 ? MIGRATE_AGAIN : m->replaces ? MIGRATE_REPLACE : MIGRATE_NEW;
	return (struct arg){ (const uint8_t *)&how, sizeof(how) };
}

/* Sends the stage's question, if there is room for it now. */
static void ask(struct migration *m)
{
	if (proxy.mono_ms < m->ask_ms)
		return;
	static const uint16_t questions[] = { [STAGE_LOOK] = COMMAND_shard_migrate_look,
					      [STAGE_GET] = COMMAND_shard_migrate_get,
					      [STAGE_REMOVE] = COMMAND_shard_migrate_remove };
	const struct command *cmd = &command_table[questions[m->stage]];
	struct arg *argv = mem_alloc((2 + 2 * (size_t)m->count) * sizeof(*argv));
	uint32_t argc = 0;
	argv[argc++] = arg_of_text(cmd->name);
	if (m->stage != STAGE_REMOVE)
		argv[argc++] = option(m);
	for (uint32_t i = 0; i < m->count; i++) {
		const struct item *it = &m->items[i];
		argv[argc++] = (struct arg){ (const uint8_t *)it->name, it->len };
		if (m->stage == STAGE_REMOVE)
			argv[argc++] =
				(struct arg){ (const uint8_t *)&it->since, sizeof(it->since) };
	}
	m->asked = route_for_nobody(cmd, m->db, argc, argv);
	mem_free(argv);
	if (!m->asked)
		return;
	m->asked->on_done = on_done;
	m->asked->on_done_arg = m;
	m->asked->takes_loans = m->stage == STAGE_GET;
	if (m->stage == STAGE_LOOK)
		m->claimed |= m->asked->shard_mask;
}

/* ---- the supervisor ---- */

static void ask_supervisor(struct migration *m)
{
	const struct control_request request = { .id = ++last_id };
	m->id = request.id;
	if (!outbox_send(CONTROL_MIGRATE, &request, sizeof(request), NULL, 0))
		fail(m, "ERR cannot send the request to the supervisor, try again later");
}

static struct migration *find(uint64_t id)
{
	list_each (it, &migrations) {
		struct migration *m = list_container(it, struct migration, link);
		if (m->id == id && m->stage == STAGE_START)
			return m;
	}
	return NULL;
}

void migrate_given(struct control_message *msg)
{
	const struct control_request *answer = control_payload(msg, sizeof(*answer));
	struct migration *m = answer ? find(answer->id) : NULL;
	if (!m)
		return; /* its socket is closed, and it ends */
	m->migrator = migrator_create(msg->fd, &m->greeting);
	msg->fd = -1; /* kept */
	m->is_answered = true;
}

bool migrate_refused(const struct control_message *msg)
{
	const struct control_request *answer = control_payload(msg, sizeof(*answer));
	if (!answer || answer->id <= FIRST_ID || answer->id > LAST_ID)
		return false;
	struct migration *m = find(answer->id);
	if (m) {
		note_error(m, "", (const char *)(answer + 1), msg->head.len - sizeof(*answer));
		m->is_answered = true;
	}
	return true;
}

/* ---- from stage to stage ---- */

static void enter(struct migration *m, enum stage stage)
{
	buf_free(&m->answer);
	m->is_answered = false;
	m->stage = stage;
	m->stage_ms = proxy.mono_ms;
	if (!m->is_busy)
		m->moved_ms = proxy.mono_ms;
	if (stage == STAGE_LOOK)
		m->round_ms = proxy.mono_ms;
	if (stage == STAGE_START)
		ask_supervisor(m);
	else if (is_of_shards(stage))
		ask(m);
	else
		migrator_send(m->migrator);
}

/* The next element of the answer, which is an array; *at begins with 0. Returns where it begins;
 * NULL: there is none. */
static const char *element(const struct buf *answer, size_t *at, struct resp_head *head)
{
	size_t used;
	if (*at == 0 && resp_read_head(answer->data, answer->len, head) == RESP_READ_DONE)
		*at = head->bytes;
	const char *p = answer->data + *at;
	if (resp_skip(p, answer->len - *at, &used) != RESP_READ_DONE ||
	    resp_read_head(p, used, head) != RESP_READ_DONE)
		return NULL;
	*at += used;
	return p;
}

/* The other server's answers: +OK, or +PONG and :1 for one that is not here any more. */
static bool is_taken(struct migration *m, const struct resp_head *head, const char *p)
{
	if (head->type == '-')
		note_error(m, "ERR Target instance replied with error: ", p + 1,
			   (size_t)head->value);
	else if (head->type == '$')
		note_error(m, "", p + head->bytes, (size_t)head->value);
	m->is_broken |= head->type == '$';
	return head->type == '+' && p[1] == 'O';
}

/* Is this key to be moved still? `head` and `p` are what this stage has learned about it. */
static bool is_kept(struct migration *m, struct item *it, const struct resp_head *head,
		    const char *p)
{
	if (m->stage == STAGE_SEND)
		return is_taken(m, head, p);
	if (m->stage == STAGE_REMOVE)
		return head->value == 0;
	m->is_busy |= head->type == '+';
	it->since = head->type == ':' ? (uint64_t)head->value : 0;
	return !head->is_nil;
}

static void sift(struct migration *m, const struct buf *answer)
{
	struct resp_head head;
	size_t at = 0;
	uint32_t kept = 0;
	for (uint32_t i = 0; i < m->count; i++) {
		const char *p = element(answer, &at, &head);
		if (!p)
			note_error(m, "", CUT_SHORT, sizeof(CUT_SHORT) - 1);
		else if (is_kept(m, &m->items[i], &head, p))
			m->items[kept++] = m->items[i];
	}
	m->count = kept;
}

static void looked(struct migration *m)
{
	m->is_busy = false;
	sift(m, &m->answer);
	if (m->count == 0) {
		end(m, m->round > 0 ? "OK" : "NOKEY");
	} else if (m->is_busy) {
		/* None is kept while others are waited for, or two could wait for each other. */
		let_go(m);
		m->ask_ms = proxy.mono_ms + BUSY_MS;
		enter(m, STAGE_LOOK);
	} else {
		if (!m->migrator)
			m->migrator = migrator_reuse(&m->greeting);
		enter(m, m->migrator ? STAGE_GET : STAGE_START);
	}
}

static void greeted(struct migration *m)
{
	struct resp_head head;
	const char *p;
	for (size_t at = 0; (p = element(&m->migrator->answer, &at, &head)) != NULL;)
		(void)is_taken(m, &head, p);
	m->is_broken = m->error[0] != '\0';
	if (m->is_broken)
		end(m, "");
	else
		enter(m, STAGE_GET);
}

static void sent(struct migration *m)
{
	sift(m, &m->migrator->answer);
	if (m->copies || m->count == 0)
		end(m, "OK");
	else
		enter(m, STAGE_REMOVE);
}

static void removed(struct migration *m)
{
	uint32_t before = m->count;
	sift(m, &m->answer);
	proxy_stats()->migrated_keys += before - m->count;
	if (m->count == 0) {
		end(m, "OK");
		return;
	}
	if (!m->replaces) {
		fail(m, CHANGED);
		return;
	}
	proxy_stats()->migrated_again += m->count;
	if (m->round < FREE_ROUNDS && proxy.mono_ms - m->round_ms > m->usual_ms)
		m->usual_ms = proxy.mono_ms - m->round_ms;
	m->round++;
	if (m->round == ROUNDS_MAX || (m->round >= FREE_ROUNDS && !hold_writes(m)))
		fail(m, RESTLESS);
	else
		enter(m, STAGE_LOOK);
}

/* The answer for which the stage waited has come. */
static void go_on(struct migration *m)
{
	if (m->answer.len > 0 && m->answer.data[0] == '-') {
		note_error(m, "", m->answer.data + 1, m->answer.len - 3);
		end(m, "");
		return;
	}
	switch (m->stage) {
	case STAGE_LOOK:
		looked(m);
		break;
	case STAGE_START:
		if (m->migrator)
			enter(m, STAGE_GREET);
		else
			end(m, "");
		break;
	case STAGE_GREET:
		greeted(m);
		break;
	case STAGE_GET:
		enter(m, STAGE_SEND);
		break;
	case STAGE_SEND:
		sent(m);
		break;
	case STAGE_REMOVE:
		removed(m);
		break;
	}
}

/* Waits for the other server. */
static void look_at_migrator(struct migration *m)
{
	if (m->migrator->is_lost) {
		fail(m, LOST);
	} else if (m->migrator->is_answered) {
		go_on(m);
	} else if (m->migrator->is_gone && m->migrator->is_reused) {
		/* The other server had closed the connection: it gets another one. */
		drop_migrator(m);
		enter(m, STAGE_START);
	} else if (m->migrator->is_gone) {
		fail(m, BROKEN);
	}
}

static void step(struct migration *m)
{
	if (m->stage_ms == 0) /* its turn has come */
		m->stage_ms = m->round_ms = m->moved_ms = proxy.mono_ms;
	if (m->stage == STAGE_GREET || m->stage == STAGE_SEND)
		look_at_migrator(m);
	else if (m->is_answered)
		go_on(m);
	else if (proxy.mono_ms - m->stage_ms > PATIENCE_MS)
		fail(m, LATE);
	else if (is_of_shards(m->stage) && !m->asked)
		ask(m);
}

void migrate_step(void)
{
	unsigned n = 0;
	list_each_safe (it, &migrations) {
		if (n++ == MIGRATIONS_PER_PROXY)
			break; /* the others have not begun */
		step(list_container(it, struct migration, link));
	}
}

static bool stands_still(const struct migration *m)
{
	uint64_t moved_ms = m->moved_ms;
	if (m->migrator && m->migrator->moved_ms > moved_ms)
		moved_ms = m->migrator->moved_ms;
	return proxy.mono_ms - moved_ms > PATIENCE_MS;
}

/* Returns the error if nothing has moved yet and the shard of a key has timed out, else NULL. */
static const char *absence(const struct migration *m)
{
	const char *error = NULL;
	if (m->stage != STAGE_LOOK || m->round > 0 || shards_absent() == 0)
		return NULL;
	for (uint32_t i = 0; i < m->count && !error; i++)
		error = shards_absence(route_shard_of(m->items[i].name, m->items[i].len));
	return error;
}

void migrate_cron(void)
{
	list_each_safe (it, &migrations) {
		struct migration *m = list_container(it, struct migration, link);
		struct client *c = m->reply->client;
		const char *error = absence(m);
		if (error)
			fail(m, error);
		else if (!c && (m->stage_ms == 0 || stands_still(m)))
			fail(m, GIVEN_UP);
		else if (c && stands_still(m) && client_has_left(c))
			client_close(c); /* it is not read while it waits */
	}
}

/* ---- the begin ---- */

/* Copies the names, each once: one that has been removed would else seem to have been changed. */
static void take_names(struct migration *m, const struct migrate_wish *wish)
{
	struct table known = { 0 };
	size_t bytes = 0;
	for (uint32_t i = 0; i < wish->count; i++)
		bytes += wish->keys[i].len;
	char *at = m->names = mem_alloc(bytes + 1);
	m->items = mem_calloc(wish->count + 1, sizeof(*m->items));
	for (uint32_t i = 0; i < wish->count; i++) {
		const struct arg *a = &wish->keys[i];
		uint64_t hash = hash_bytes(a->ptr, a->len);
		struct table_node *node = table_find(&known, hash);
		const struct item *same = NULL;
		for (; node && !same; node = table_find_next(node)) {
			same = list_container(node, struct item, by_name);
			if (same->len != a->len || memcmp(same->name, a->ptr, a->len) != 0)
				same = NULL;
		}
		if (same)
			continue;
		struct item *it = &m->items[m->count++];
		memcpy(at, a->ptr, a->len);
		it->name = at;
		it->len = a->len;
		at += a->len;
		table_add(&known, &it->by_name, hash);
	}
	for (uint32_t i = 0; i < m->count; i++)
		table_remove(&known, &m->items[i].by_name);
}

static void write_greeting(struct buf *b, const struct migrate_wish *wish)
{
	buf_append(b, &wish->order, sizeof(wish->order));
	resp_write_array_head(b, wish->password ? 2 : 1);
	if (wish->password) {
		resp_write_array_head(b, wish->user ? 3 : 2);
		resp_write_bulk_str(b, "AUTH");
		if (wish->user)
			resp_write_bulk(b, wish->user->ptr, wish->user->len);
		resp_write_bulk(b, wish->password->ptr, wish->password->len);
	}
	resp_write_array_head(b, 2);
	resp_write_bulk_str(b, "SELECT");
	resp_write_bulk_int(b, wish->db);
}

void migrate_begin(struct client *c, const struct migrate_wish *wish)
{
	struct migration *m = mem_calloc(1, sizeof(*m));
	m->claimer = transaction_watcher(c->id | CLAIMS);
	m->db = c->db;
	m->copies = wish->copies;
	m->replaces = wish->replaces;
	write_greeting(&m->greeting, wish);
	take_names(m, wish);
	m->reply = pending_block(c);
	m->moved_ms = proxy.mono_ms;
	list_append(&migrations, &m->link);
	proxy_stats()->migrations++;
}
