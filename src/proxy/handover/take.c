/* Clients are rebuilt through the functions that their commands use, and get the rights that their
 * user has now. No command runs before all records have been accepted.
 */
#include "handover/handover.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/handover.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/region.h"
#include "acl/acl.h"
#include "client/client.h"
#include "control/relay.h"
#include "multi/transaction.h"
#include "pubsub/pubsub.h"
#include "redirect/redirect.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "routing/routing.h"
#include "session/session.h"

static struct control_takeover order;
static int file = -1;

/* Sorts sockets by inode, and clients by the time they blocked. */
struct keyed {
	uint64_t key;
	int64_t value;
};

static int compare_keyed(const void *a, const void *b)
{
	const struct keyed *x = a, *y = b;
	return (x->key > y->key) - (x->key < y->key);
}

static void require(bool is_valid, const char *what)
{
	if (!is_valid)
		fatal(EX_DATAERR, "handover failed, closing its connections: invalid %s", what);
}

void takeover_order(struct control_message *msg)
{
	order = *(const struct control_takeover *)(const void *)msg->payload;
	file = msg->fd;
	msg->fd = -1;
}

uint32_t takeover_connections(void)
{
	return order.connections;
}

bool takeover_link(void)
{
	struct request_segment *seg = proxy.requests;
	struct request_reader header;
	if (!order.keeps_link)
		return false;
	require(request_reader_init(&header, seg, proxy.requests_bytes, 0, proxy.slot,
				    proxy.link_generation) &&
			seg->shards == BH_SHARDS_MAX &&
			seg->ring_bytes == proxy.settings.ring_bytes &&
			seg->slab_bytes == proxy.settings.slab_bytes,
		"request segment");
	(void)region_punch(seg, seg->slab_offset, seg->slab_bytes);
	for (unsigned s = 0; s < proxy.shard_count && !FAULT_BREAKS("handover.position"); s++)
		proxy.shards[s].reply_position = seg->ring[s].reply_head;
	return true;
}

static void read_exactly(void *to, size_t len)
{
	while (len > 0) {
		ssize_t n = TEMP_FAILURE_RETRY(read(file, to, len));
		require(n > 0, "end of file");
		to = (char *)to + n;
		len -= (size_t)n;
	}
}

/* ---- one client ---- */

/* Calls `visit` for each RESP array in `text`. */
static void each_array(struct client *c, unsigned field, const struct buf *text,
		       void (*visit)(struct client *c, unsigned field, uint32_t argc,
				     const struct arg *argv))
{
	static const struct resp_limits limits = { RECORD_BYTES_MAX, INT32_MAX, SIZE_MAX };
	struct resp_parser p;
	resp_parser_init(&p, &limits);
	for (size_t at = 0; at < text->len; at += p.consumed) {
		require(resp_parse(&p, text->data + at, text->len - at) == RESP_COMMAND, "list");
		struct arg *argv = mem_alloc(p.argc * sizeof(*argv));
		for (size_t i = 0; i < p.argc; i++)
			argv[i] = (struct arg){ (const uint8_t *)p.argv[i].ptr,
						(uint32_t)p.argv[i].len };
		visit(c, field, (uint32_t)p.argc, argv);
		mem_free(argv);
	}
	resp_parser_fini(&p);
}

static void queue_again(struct client *c, unsigned field, uint32_t argc, const struct arg *argv)
{
	bool is_unknown = false;
	const struct command *cmd = command_find(argc, argv, &is_unknown);
	struct buf reply = { 0 };
	(void)field;
	require(c->transaction && cmd && !is_unknown && command_arity_ok(cmd, argc) &&
			transaction_takes(cmd),
		"queued command");
	c->capture = &reply; /* the client has its QUEUED; EXEC checks the user's rights */
	transaction_queue(c, cmd, argc, argv);
	c->capture = NULL;
	buf_free(&reply);
}

static void subscribe_again(struct client *c, unsigned field, uint32_t n, const struct arg *names)
{
	enum channel_kind kind = (enum channel_kind)(field - FIELD_SUBSCRIPTIONS);
	require(pubsub_restore(c, kind, n, names), "subscription");
}

static void copy_text(char *to, const struct buf *from)
{
	if (from->len > 0)
		memcpy(to, from->data, from->len);
}

static struct client *restore_session(int fd, const struct record_head *head,
				      const struct buf field[FIELDS])
{
	struct client *c = client_create(&(struct accepted){ .fd = fd,
							     .id = head->id,
							     .public_id = head->public_id,
							     .is_unix = head->marks & MARK_UNIX });
	c->is_local = head->marks & MARK_LOCAL;
	c->is_pinned = head->marks & MARK_PINNED;
	c->created_ms = head->created_ms;
	c->active_ms = head->active_ms;
	c->written = head->written;
	c->present_ns = head->active_ms * 1000000;
	client_note_unread(c);
	c->total_in = head->total_in;
	c->total_out = head->total_out;
	c->total_commands = head->total_commands;
	c->db = head->db;
	c->resp = (int)head->resp;
	c->replconf = head->replconf;
	c->last_command =
		head->last_command < COMMAND__COUNT ? &command_table[head->last_command] : NULL;
	c->flags = (c->flags & ~(uint32_t)CLIENT_AUTHENTICATED) | record_unpack_flags(head->flags);
	c->parser.is_unauthenticated = !(c->flags & CLIENT_AUTHENTICATED);
	copy_text(c->name, &field[FIELD_NAME]);
	copy_text(c->lib_name, &field[FIELD_LIB_NAME]);
	copy_text(c->lib_ver, &field[FIELD_LIB_VER]);
	copy_text(c->peer, &field[FIELD_PEER]);
	copy_text(c->local, &field[FIELD_LOCAL]);
	return c;
}

static void restore_features(struct client *c, const struct record_head *head,
			     const struct buf field[FIELDS])
{
	if (c->flags & CLIENT_MONITOR) {
		monitor_attach(c);
		monitor_begin(c);
	}
	tracking_set(c, head->tracking, head->redirect);
	c->tracking.public_redirect = head->public_redirect;
	/* On a new link the shards do not know this watcher, so EXEC returns nil. */
	c->watch.ended = head->watch_serial;
	c->watch.shards = head->watched_shards;
	c->watch.keys = c->watch.named = (int64_t)head->watched_keys;
	proxy_stats()->watching_clients += c->watch.shards != 0;
	redirect_restore(c);
	if (head->marks & MARK_MULTI)
		transaction_begin(c);
	each_array(c, FIELD_QUEUE, &field[FIELD_QUEUE], queue_again);
	if (head->marks & MARK_MULTI_FAILED)
		transaction_spoil(c);
	for (unsigned i = FIELD_SUBSCRIPTIONS; i < FIELDS; i++)
		each_array(c, i, &field[i], subscribe_again);
}

/* Takes over both buffers. */
static void restore_streams(struct client *c, const struct record_head *head, struct buf *input,
			    struct buf *output)
{
	c->in = *input;
	buf_init(input);
	/* As a held command it does not consume CLIENT REPLY SKIP or CLIENT CACHING again. */
	if ((head->marks & MARK_BEGUN) && c->in.len > 0)
		c->is_holding = resp_parse(&c->parser, c->in.data, c->in.len) == RESP_COMMAND;
	if (head->marks & MARK_BLOCKED) {
		blocked_expect(c, head->deadline_ms, head->arrival);
		c->suspended->ends_with_error = (head->marks & MARK_UNBLOCKED) != 0;
	}
	if (c->is_holding)
		ev_io_stop(proxy.loop, &c->reader);
	output_add(&c->out, chunk_bytes(output));
	client_wrote(c);
}

static void restore_user(struct client *c, const struct buf *name)
{
	const struct user *user =
		users_find(&(struct arg){ (const uint8_t *)name->data, (uint32_t)name->len });
	if (!user) {
		client_close(c);
		return;
	}
	users_assign(c, user);
	users_enforce(c);
}

struct client *takeover_session(int fd, const struct record_head *head, struct buf field[FIELDS])
{
	struct client *c = restore_session(fd, head, field);
	restore_streams(c, head, &field[FIELD_INPUT], &field[FIELD_OUTPUT]);
	restore_user(c, &field[FIELD_USER]);
	return c;
}

static int take_socket(struct keyed *sockets, uint64_t inode)
{
	struct keyed *found = bsearch(&(struct keyed){ .key = inode }, sockets, order.connections,
				      sizeof(*sockets), compare_keyed);
	require(found && found->value >= 0, "socket");
	int fd = (int)found->value;
	found->value = -1;
	return fd;
}

/* Returns the client's id, keyed by the order in which clients are to continue. */
static struct keyed restore_client(struct keyed *sockets)
{
	struct record_head head;
	struct buf field[FIELDS] = { 0 };
	read_exactly(&head, sizeof(head));
	const char *error = record_head_error(&head);
	require(!error, error);
	require(!client_find(head.id), "client id");
	for (unsigned i = 0; i < FIELDS; i++) {
		if (head.len[i] == 0)
			continue;
		buf_reserve(&field[i], head.len[i]);
		read_exactly(field[i].data, head.len[i]);
		field[i].len = head.len[i];
		error = record_field_error((enum record_field)i, &field[i]);
		require(!error, error);
	}
	require(field[FIELD_USER].len > 0, "user");
	struct client *c = restore_session(take_socket(sockets, head.inode), &head, field);
	restore_features(c, &head, field);
	restore_streams(c, &head, &field[FIELD_INPUT], &field[FIELD_OUTPUT]);
	restore_user(c, &field[FIELD_USER]);
	for (unsigned i = 0; i < FIELDS; i++)
		buf_free(&field[i]);
	return (struct keyed){ head.marks & MARK_BLOCKED ? head.arrival : UINT64_MAX,
			       (int64_t)head.id };
}

/* ---- all clients ---- */

static struct keyed *list_sockets(void)
{
	struct keyed *sockets = mem_calloc(order.connections + 1, sizeof(*sockets));
	for (uint32_t i = 0; i < order.connections; i++) {
		int fd = PROCFD_FIRST_FREE + (int)i;
		struct stat st;
		require(fstat(fd, &st) == 0 && S_ISSOCK(st.st_mode), "socket");
		sockets[i] = (struct keyed){ st.st_ino, fd };
	}
	qsort(sockets, order.connections, sizeof(*sockets), compare_keyed);
	return sockets;
}

/* A shard may have started cold since the predecessor last looked. */
static void resume_messages(const struct handover_head *head)
{
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		struct shard_link *l = &proxy.shards[s];
		l->told_epoch = head->shard[s].told_epoch;
		l->is_emptied = false; /* the dataset was new only to this process */
		l->delivered_stamp = head->shard[s].delivered_stamp;
		(void)shards_has_reader(l);
		if (l->state == SHARD_UP)
			messages_shard_is_up(l);
	}
}

/* Messages on the old link are lost. Subscribers must notice that; caches can be emptied. */
static void report_lost_messages(void)
{
	unsigned closed = 0;
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if (c->pubsub) {
			client_close(c);
			closed++;
		}
	}
	if (closed > 0)
		log_warn("%u subscribers closed: a shard did not answer during the restart, so "
			 "they may have missed messages",
			 closed);
	invalid_all(true);
	invalid_targets();
}

void takeover_clients(void)
{
	struct handover_head head;
	if (file < 0)
		return;
	read_exactly(&head, sizeof(head));
	require(head.magic == HANDOVER_MAGIC &&
			head.next_client_id < INT64_MAX / 2 / BH_PROXIES_MAX,
		"header");
	proxy.page->balance.last_client_number = head.next_client_id;
	relay_expect((uint32_t)head.peers);
	proxy_read_clocks();
	struct keyed *sockets = list_sockets();
	struct keyed *clients = mem_calloc(order.connections + 1, sizeof(*clients));
	for (uint32_t i = 0; i < order.connections; i++) {
		clients[i] = restore_client(sockets);
		crashpage_beat(proxy.crash);
	}
	close(file);
	if (order.keeps_link)
		resume_messages(&head);
	else
		report_lost_messages();
	qsort(clients, order.connections, sizeof(*clients), compare_keyed);
	for (uint32_t i = 0; i < order.connections; i++) {
		struct client *c = client_find((uint64_t)clients[i].value);
		if (c)
			client_wake(c);
	}
	mem_free(clients);
	mem_free(sockets);
	log_info("took over %llu connections", (unsigned long long)proxy.client_count);
}
