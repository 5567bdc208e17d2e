/* The socket and its record travel through the supervisor, but the two proxypages decide who owns
 * the connection. So the source can always take it back, whatever happens to the message.
 *
 *   source                                    target
 *     offer := ticket; send
 *                                               verdict := DECIDING
 *     offer := 0              <- pairs ->       load offer, and every asking_until_ms
 *     load verdict, until not DECIDING          verdict := TAKEN or DECLINED
 *     TAKEN: close; else restore the client     TAKEN: restore the client
 *
 * All accesses are sequentially consistent, so a target that still finds the offer is seen by the
 * source. Nobody reads or writes the socket in between. The model is tests/model/transfer.pml.
 */
#include "handover/handover.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/procfd.h"
#include "acl/acl.h"
#include "client/client.h"
#include "control/relay.h"
#include "session/session.h"

enum {
	OFFER_PATIENCE_MS = 100,
	DECISION_PATIENCE_MS = 1000,
	DECISION_POLL_US = 50,
};

/* A word of `verdicts` is ticket * VERDICTS + verdict. */
enum verdict { UNSEEN, DECIDING, TAKEN, DECLINED, VERDICTS };

/* The message, which the record's fields follow. */
struct offer {
	struct control_transfer route;
	uint64_t ticket;
	uint32_t lane;
	uint32_t was_writer;     /* the source's: a demoted primary disconnects its clients */
	uint64_t written_shards; /* for WAITAOF */
	struct record_head head;
};

static struct transfer {
	struct offer offer; /* ticket 0: none */
	struct buf field[FIELDS];
	int fd;
	uint64_t deadline_ms;
} lanes[TRANSFER_LANES];

static bool is_anybody_asking(void)
{
	for (unsigned slot = 0; slot < proxy.page_count; slot++) {
		if (proxy.pages[slot]->balance.asking_until_ms > proxy.mono_ms)
			return true;
	}
	return false;
}

static void restore(struct transfer *t)
{
	struct client *c = takeover_session(t->fd, &t->offer.head, t->field);

	c->written_shards = t->offer.written_shards;
	if (t->offer.was_writer && !proxy.page->was_writer && !(c->flags & CLIENT_CLOSING))
		client_end(c);
	client_wake(c);
}

static void clear(struct transfer *t)
{
	for (unsigned i = 0; i < FIELDS; i++)
		buf_free(&t->field[i]);
	t->offer.ticket = 0;
}

/* ---- the source ---- */

void transfer_start(void)
{
	for (unsigned lane = 0; lane < TRANSFER_LANES; lane++)
		proxy.page->balance.offers[lane] = 0;
	proxy.page->balance.asking_until_ms = 0;
}

bool transfer_is_possible(unsigned target)
{
	return (relay_peers() >> target & 1) &&
	       (proxy.pages[target]->balance.flags & BALANCE_TAKES_MOVED) && !is_anybody_asking();
}

void transfer_offer(unsigned lane, struct client *c, unsigned target)
{
	struct transfer *t = &lanes[lane];
	struct buf fields = { 0 };

	BH_ASSERT(t->offer.ticket == 0 && !c->first);
	t->offer = (struct offer){ .route.to_slot = target,
				   .ticket = ++proxy.page->balance.last_ticket,
				   .lane = lane,
				   .was_writer = proxy.page->was_writer,
				   .written_shards = c->written_shards };
	handover_record(c, &t->offer.head, t->field);
	for (unsigned i = 0; i < FIELDS; i++)
		buf_append(&fields, t->field[i].data, t->field[i].len);
	t->fd = client_detach(c);
	proxy.page->balance.offers[lane] = t->offer.ticket;
	const int rc = control_send(PROCFD_CONTROL, proxy.generation, CONTROL_TRANSFER, &t->offer,
				    sizeof(t->offer), fields.data, fields.len, t->fd);

	t->deadline_ms = rc == 0 ? proxy.mono_ms + OFFER_PATIENCE_MS : 0;
	buf_free(&fields);
}

static enum verdict verdict_on(const struct offer *offer)
{
	const uint64_t word =
		proxy.pages[offer->route.to_slot]->balance.verdicts[proxy.slot][offer->lane];

	return word / VERDICTS == offer->ticket ? (enum verdict)(word % VERDICTS) : UNSEEN;
}

/* A target that stays undecided may still take the connection, so it is left to that one. */
static enum transfer_result settle(struct transfer *t, uint64_t deadline_ms)
{
	enum verdict verdict;

	proxy.page->balance.offers[t->offer.lane] = 0;
	while ((verdict = verdict_on(&t->offer)) == DECIDING && clock_mono_ms() < deadline_ms)
		usleep(DECISION_POLL_US);
	const bool is_back = verdict == UNSEEN || verdict == DECLINED;

	if (verdict == DECIDING)
		log_warn("client %llu may lose its connection: proxy %u stalled while taking it",
			 (unsigned long long)t->offer.head.public_id, t->offer.route.to_slot);
	if (is_back)
		restore(t);
	else
		close(t->fd);
	clear(t);
	return is_back ? TRANSFER_FAILED : TRANSFER_NONE;
}

enum transfer_result transfer_poll(unsigned lane)
{
	struct transfer *t = &lanes[lane];

	if (t->offer.ticket == 0)
		return TRANSFER_NONE;
	const enum verdict verdict = verdict_on(&t->offer);
	const uint64_t last_ms = t->deadline_ms + DECISION_PATIENCE_MS;

	if ((verdict == UNSEEN && proxy.mono_ms < t->deadline_ms) ||
	    (verdict == DECIDING && proxy.mono_ms < last_ms))
		return TRANSFER_OPEN;
	return settle(t, last_ms);
}

void transfer_settle(void)
{
	for (struct transfer *t = lanes; t < lanes + TRANSFER_LANES; t++) {
		if (t->offer.ticket != 0)
			(void)settle(t, t->deadline_ms + DECISION_PATIENCE_MS);
	}
}

void transfer_forbid(uint64_t until_ms)
{
	proxy.page->balance.asking_until_ms = until_ms;
	transfer_settle();
}

/* ---- the target ---- */

/* Copies the fields. Returns the name of the first invalid part of the record, or NULL. */
static const char *read_record(struct transfer *t, const uint8_t *bytes, size_t len)
{
	const struct record_head *head = &t->offer.head;
	const char *error = record_head_error(head);
	struct stat st;

	for (unsigned i = 0; i < FIELDS && !error; i++) {
		if (head->len[i] > len)
			return "length";
		buf_append(&t->field[i], bytes, head->len[i]);
		bytes += head->len[i];
		len -= head->len[i];
		error = record_field_error((enum record_field)i, &t->field[i]);
	}
	if (error)
		return error;
	if ((head->marks & ~(uint32_t)(MARK_UNIX | MARK_LOCAL)) ||
	    (record_unpack_flags(head->flags) & CLIENT_MONITOR))
		return "flags";
	if (fstat(t->fd, &st) != 0 || !S_ISSOCK(st.st_mode) ||
	    !(fcntl(t->fd, F_GETFL) & O_NONBLOCK))
		return "socket";
	return head->len[FIELD_USER] > 0 ? NULL : "user";
}

static bool can_serve(struct transfer *t, const struct control_message *msg)
{
	const struct buf *user = &t->field[FIELD_USER];

	if (t->fd < 0 || proxy.is_stopping || !accept_has_descriptor() ||
	    t->offer.was_writer != proxy.page->was_writer)
		return false;
	t->offer.head.id = client_next_id();
	const char *error =
		read_record(t, msg->payload + sizeof(t->offer), msg->head.len - sizeof(t->offer));

	if (error)
		log_warn("declined a connection from proxy %u: invalid %s",
			 t->offer.route.from_slot, error);
	return !error &&
	       users_find(&(struct arg){ (const uint8_t *)user->data, (uint32_t)user->len });
}

static bool decide(const struct offer *offer, bool is_willing)
{
	const unsigned from = offer->route.from_slot;
	_Atomic uint64_t *word = &proxy.page->balance.verdicts[from][offer->lane];

	*word = offer->ticket * VERDICTS + DECIDING;
	const bool takes = is_willing &&
			   proxy.pages[from]->balance.offers[offer->lane] == offer->ticket &&
			   !is_anybody_asking();

	*word = offer->ticket * VERDICTS + (takes ? TAKEN : DECLINED);
	return takes;
}

void transfer_receive(struct control_message *msg)
{
	const struct offer *offer = control_payload(msg, sizeof(*offer));
	struct transfer t = { .fd = msg->fd };

	if (!offer || offer->route.from_slot >= proxy.page_count || offer->lane >= TRANSFER_LANES) {
		log_warn("another proxy sent a malformed offer of a connection");
		return;
	}
	memcpy(&t.offer, offer, sizeof(t.offer));
	proxy_read_clocks();
	if (decide(offer, can_serve(&t, msg))) {
		restore(&t);
		msg->fd = -1;
		proxy_stats()->connections_moved++;
	}
	clear(&t);
}
