#include "shadow/shadow-local.h"

#include "bulkhead/base/mem.h"

enum { SLOTS = 1 << 20 };
#define SEVERAL UINT32_MAX /* instead of a session or a tag */

struct slot {
	/* writes in flight at the primary, and the last that ended */
	uint32_t writes, writer, write_tag, last_writer;
	uint64_t ended_tick, expires_ms;
	uint32_t uncertain_tag; /* 0: no key of this slot is uncertain */
	/* unanswered calls at the secondary */
	uint32_t holds, holder;
	bool is_held_for_write;
};

static struct slot *slots;
static struct slot keyspace; /* every write counts here too */
static uint64_t tick;

static struct slot *slot_of(uint64_t key)
{
	return &slots[key % SLOTS];
}

/* Tells the keys of a slot apart; never 0 or SEVERAL. */
static uint32_t tag_of(uint64_t key)
{
	return (uint32_t)(key >> 33) + 1;
}

void keys_init(void)
{
	slots = mem_calloc(SLOTS, sizeof(*slots));
}

/* ---- uncertainty ---------------------------------------------------------------------------- */

static void make_uncertain(uint64_t key)
{
	struct slot *s = slot_of(key);

	s->uncertain_tag =
		s->uncertain_tag == 0 || s->uncertain_tag == tag_of(key) ? tag_of(key) : SEVERAL;
	keyspace.uncertain_tag = SEVERAL;
}

void keys_make_uncertain(const struct call *c)
{
	list_each (it, &c->parts)
		keys_make_uncertain(list_container(it, struct call, node));
	for (uint32_t i = 0; i < c->key_count && (c->traits & CALL_WRITES); i++)
		make_uncertain(c->keys[i]);
}

bool keys_are_uncertain(const struct call *c)
{
	for (uint32_t i = 0; i < c->key_count; i++) {
		uint32_t tag = slot_of(c->keys[i])->uncertain_tag;

		if (tag == SEVERAL || tag == tag_of(c->keys[i]))
			return true;
	}
	return (c->traits & CALL_KEYSPACE) && (keyspace.uncertain_tag || keyspace.expires_ms);
}

/* ---- at the primary ------------------------------------------------------------------------- */

/* True if another connection is writing the same key. */
static bool begin_write(struct slot *s, uint32_t tag, uint32_t session)
{
	if (s->writes++ == 0) {
		s->writer = session;
		s->write_tag = tag;
	}
	if (s->writer == session || s->write_tag != tag)
		return false;
	s->writer = SEVERAL;
	return true;
}

static void end_write(struct slot *s, uint32_t session)
{
	s->writes--;
	s->last_writer = s->writer == SEVERAL ? SEVERAL : session;
	s->ended_tick = ++tick;
}

static bool has_raced(const struct slot *s, const struct call *c)
{
	return (s->writes > 0 && s->writer != c->session) ||
	       (s->ended_tick > c->sent_tick && s->last_writer != c->session);
}

void keys_begin(struct call *c)
{
	c->sent_tick = ++tick;
	if (!(c->traits & CALL_WRITES))
		return;
	begin_write(&keyspace, 0, c->session);
	for (uint32_t i = 0; i < c->key_count; i++) {
		if (begin_write(slot_of(c->keys[i]), tag_of(c->keys[i]), c->session))
			make_uncertain(c->keys[i]);
	}
}

static void end_writes(const struct call *c, bool has_overwritten)
{
	uint64_t deadline_ms = call_deadline_ms(c);

	end_write(&keyspace, c->session);
	keyspace.expires_ms |= deadline_ms;
	for (uint32_t i = 0; i < c->key_count; i++) {
		struct slot *s = slot_of(c->keys[i]);

		end_write(s, c->session);
		if (deadline_ms != 0)
			s->expires_ms = deadline_ms;
		if (has_overwritten && s->uncertain_tag == tag_of(c->keys[i]))
			s->uncertain_tag = 0;
	}
}

void keys_end(struct call *c, bool has_succeeded)
{
	bool is_raced = (c->traits & CALL_KEYSPACE) && has_raced(&keyspace, c), has_overwritten;

	for (uint32_t i = 0; i < c->key_count; i++) {
		const struct slot *s = slot_of(c->keys[i]);

		is_raced |= has_raced(s, c);
		if (s->expires_ms != 0 && (c->expires_ms == 0 || s->expires_ms < c->expires_ms))
			c->expires_ms = s->expires_ms;
	}
	c->is_uncertain = is_raced || keys_are_uncertain(c) || (c->traits & CALL_UNPREDICTABLE);
	if (!(c->traits & CALL_WRITES))
		return;
	has_overwritten = has_succeeded && !is_raced && (c->traits & CALL_OVERWRITES);
	end_writes(c, has_overwritten);
	/* Data may flow from an uncertain key to the others. */
	if (c->is_uncertain && !has_overwritten)
		keys_make_uncertain(c);
}

/* ---- at the secondary ----------------------------------------------------------------------- */

bool keys_can_hold(const struct call *c)
{
	list_each (it, &c->parts) {
		if (!keys_can_hold(list_container(it, struct call, node)))
			return false;
	}
	for (uint32_t i = 0; i < c->key_count; i++) {
		const struct slot *s = slot_of(c->keys[i]);

		if (s->holds > 0 && s->holder != c->session &&
		    (s->is_held_for_write || (c->traits & CALL_WRITES)))
			return false;
	}
	return true;
}

void keys_hold(const struct call *c)
{
	list_each (it, &c->parts)
		keys_hold(list_container(it, struct call, node));
	for (uint32_t i = 0; i < c->key_count; i++) {
		struct slot *s = slot_of(c->keys[i]);

		if (s->holds++ == 0)
			s->is_held_for_write = false;
		s->holder = s->holds == 1 || s->holder == c->session ? c->session : SEVERAL;
		s->is_held_for_write |= (c->traits & CALL_WRITES) != 0;
	}
}

void keys_release(const struct call *c)
{
	list_each (it, &c->parts)
		keys_release(list_container(it, struct call, node));
	for (uint32_t i = 0; i < c->key_count; i++)
		slot_of(c->keys[i])->holds--;
}
