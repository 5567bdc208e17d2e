/*
 * Gossip spreads only the state with the highest version. So each state has marks for the
 * revocations behind it, and a member compares them before it gives its own state up. If the newer
 * one has not seen some of its marks, the member applies those, and publishes the result in a
 * next epoch. All members that have the same two states compute the same result.
 *
 * An author's stamps rise, so a state has seen a mark if it has one of that author that is no
 * older. Marks from before the user's creation concern a deleted user, and count as forgotten.
 *
 * The body is "~HEX reset RULES", which is also valid as RULES. HEX stands for
 *
 *   created, forgotten, deleted and released, varints | an unused byte
 *   | for each mark: kind u8, stamp and version varints, author and digest u64
 *
 * The files of release 0.3.0 have only RULES. Such a body is read as a state without marks that was
 * created at its version.
 *
 * Invariant: what a mark has revoked returns only by a change of a state that has seen the mark,
 * or after MARKS_MAX later marks.
 */
#include "users-local.h"

#include <sys/param.h>

#include "bulkhead/command/acl_login.h"
#include "bulkhead/command/acl_within.h"

enum {
	MARKS_MAX = 48,
	ALIKE_MAX = 8, /* of one kind and author; the oldest then stands for ANY */
	/* In place of a digest, which is odd. */
	ANY = 0,
	PREDECESSOR = 2, /* means ANY in the states that release 0.4.0 has written */
};

/* The numbers are part of the peer protocol. */
enum mark_kind {
	MARK_OFF,
	MARK_LOGIN,  /* nopass has ended */
	MARK_RETIRE, /* the digest is that of the password */
	MARK_RIGHTS, /* the digest is that of the permissions before the change */
	MARK_ADD,    /* no revocation: a password that may replace a retired one */
};

struct mark {
	uint64_t stamp;   /* on the scale of the versions */
	uint64_t version; /* since which this state's line has it; 0: a merged MARK_ADD */
	uint32_t author, digest;
	unsigned kind;
};

struct state {
	struct acl_user user;
	uint64_t created;   /* a version; 0: the user comes from a node's first copy */
	uint64_t forgotten; /* the marks up to this stamp count as seen */
	uint64_t deleted;  /* the version of the last deletion that it follows; marks ended there */
	uint64_t released; /* the version of the last state of 0.3.0 that it follows */
	unsigned count;
	struct mark mark[MARKS_MAX + 1]; /* oldest first */
};

#define EACH_MARK(m, s) for (const struct mark *m = (s)->mark; m < (s)->mark + (s)->count; m++)

static uint32_t digest_of(const void *bytes, size_t len)
{
	return (uint32_t)hash_xxh3(bytes, len) | 1;
}

static uint32_t digest_rights(const struct acl_user *u)
{
	struct buf text = { 0 };

	acl_describe_selectors(u, &text);
	const uint32_t digest = digest_of(text.data, text.len);

	buf_free(&text);
	return digest;
}

/* ---- marks ---- */

static void drop(struct state *s, unsigned i)
{
	memmove(&s->mark[i], &s->mark[i + 1], (--s->count - i) * sizeof(*s->mark));
}

static bool are_alike(const struct mark *a, const struct mark *b)
{
	return a->author == b->author && a->kind == b->kind;
}

static void limit_alike(struct state *s, const struct mark *like)
{
	unsigned at[MARKS_MAX + 1], count = 0;

	for (unsigned i = 0; i < s->count; i++) {
		if (are_alike(&s->mark[i], like))
			at[count++] = i;
	}
	if (count > ALIKE_MAX) {
		s->mark[at[1]].digest = ANY;
		drop(s, at[0]);
	}
}

static void add(struct state *s, struct mark m)
{
	unsigned i = s->count++;

	for (; i > 0 && s->mark[i - 1].stamp > m.stamp; i--)
		s->mark[i] = s->mark[i - 1];
	s->mark[i] = m;
	while (i-- > 0) {
		if (are_alike(&s->mark[i], &m) && s->mark[i].digest == m.digest)
			drop(s, i);
	}
	limit_alike(s, &m);
	if (s->count > MARKS_MAX) {
		s->forgotten = MAX(s->forgotten, s->mark[0].stamp);
		drop(s, 0);
	}
}

static bool has_seen(const struct state *s, const struct mark *m)
{
	EACH_MARK (own, s) {
		if (own->author == m->author && own->stamp >= m->stamp)
			return true;
	}
	return m->stamp <= s->forgotten || m->version < s->deleted;
}

/* Returns the version up to which `s` is known to follow the deletions of its user. */
static uint64_t seen_deletions(const struct state *s)
{
	return MAX(MIN(s->created, s->forgotten), s->deleted);
}

/* Returns true if `s` has a mark of that kind which `other` has not seen. */
static bool has_unseen(const struct state *s, const struct state *other, enum mark_kind kind)
{
	EACH_MARK (m, s) {
		if (m->kind == kind && !has_seen(other, m))
			return true;
	}
	return false;
}

/* The same for one digest. */
static bool has_unseen_for(const struct state *s, const struct state *other, enum mark_kind kind,
			   uint32_t digest)
{
	EACH_MARK (m, s) {
		if (m->kind == kind && m->digest == digest && !has_seen(other, m))
			return true;
	}
	return false;
}

static bool revokes_unseen(const struct state *s, const struct state *other)
{
	EACH_MARK (m, s) {
		if (m->kind != MARK_ADD && !has_seen(other, m))
			return true;
	}
	return false;
}

/* ---- the body ---- */

static const char digits[16] = "0123456789abcdef";

static void put_marks(const struct state *s, struct buf *out)
{
	struct buf bytes = { 0 };

	wire_put_varint(&bytes, s->created);
	wire_put_varint(&bytes, s->forgotten);
	wire_put_varint(&bytes, s->deleted);
	wire_put_varint(&bytes, s->released);
	wire_put_u8(&bytes, 0);
	EACH_MARK (m, s) {
		wire_put_u8(&bytes, m->kind);
		wire_put_varint(&bytes, m->stamp);
		wire_put_varint(&bytes, m->version);
		wire_put_u64(&bytes, (uint64_t)m->author << 32 | m->digest);
	}
	buf_append_str(out, "~");
	for (size_t i = 0; i < bytes.len; i++)
		buf_printf(out, "%02x", (uint8_t)bytes.data[i]);
	buf_append_str(out, " reset ");
	buf_free(&bytes);
}

static void take_hex(struct slice body, struct buf *out)
{
	for (size_t i = 1; i + 1 < body.len && body.ptr[0] == '~'; i += 2) {
		const char *high = memchr(digits, body.ptr[i], sizeof(digits));
		const char *low = memchr(digits, body.ptr[i + 1], sizeof(digits));

		if (!high || !low)
			return;
		wire_put_u8(out, (unsigned)((high - digits) << 4 | (low - digits)));
	}
}

static uint64_t creation_at(uint64_t version)
{
	return version > USERS_VERSION_ORIGIN ? version : 0;
}

/* Does not touch s->user. */
static void read_marks(const struct definition_notice *n, struct state *s)
{
	struct buf bytes = { 0 };

	take_hex(n->body, &bytes);
	struct wire in = wire_of(slice_of_buf(&bytes));

	s->created = wire_varint(&in);
	s->forgotten = wire_varint(&in);
	s->deleted = wire_varint(&in);
	s->released = wire_varint(&in);
	(void)wire_u8(&in);
	for (s->count = 0; in.left > 0 && wire_require(&in, s->count < MARKS_MAX); s->count++) {
		struct mark *m = &s->mark[s->count];

		m->kind = wire_u8(&in);
		m->stamp = wire_varint(&in);
		m->version = wire_varint(&in);
		const uint64_t pair = wire_u64(&in);

		m->author = (uint32_t)(pair >> 32);
		m->digest = (uint32_t)pair;
	}
	if (in.is_bad || s->created > n->state.version) {
		s->created = s->released = creation_at(n->state.version);
		s->forgotten = s->deleted = s->count = 0;
	}
	buf_free(&bytes);
}

/* Returns false if the rules are invalid. The caller frees s->user in any case. */
static bool read_state(const struct definition_notice *n, struct state *s)
{
	read_marks(n, s);
	acl_user_init(&s->user, false);
	return !acl_user_parse(&s->user, (const char *)n->body.ptr, n->body.len, false);
}

/* ---- marking a change ---- */

static void mark_passwords(struct state *s, struct mark m, const struct acl_user *of,
			   const struct acl_user *unless_in)
{
	for (uint32_t i = 0; i < of->password_count; i++) {
		if (acl_login_has_hash(unless_in, of->passwords[i]))
			continue;
		m.digest = digest_of(of->passwords[i], HASH_SHA256_SIZE);
		for (unsigned k = s->count; k-- > 0;) {
			if (s->mark[k].kind == MARK_ADD && s->mark[k].digest == m.digest)
				drop(s, k);
		}
		add(s, m);
	}
}

/* Returns the fields that all marks of one change have in common. */
static struct mark next_mark(const struct state *s, const struct users_author *author,
			     uint64_t least, uint64_t version)
{
	const uint64_t last = s->count > 0 ? s->mark[s->count - 1].stamp : s->forgotten;
	const uint64_t stamp = MAX(MAX(last, least) + 1, users_version_at(author->now_ms));

	return (struct mark){ .stamp = stamp, .version = version, .author = author->id };
}

static struct mark as_kind(struct mark m, enum mark_kind kind, uint32_t digest)
{
	m.kind = kind;
	m.digest = digest;
	return m;
}

static void mark_change(struct state *s, struct mark m, const struct acl_user *before,
			const struct acl_user *after)
{
	if (before->is_on && !after->is_on)
		add(s, as_kind(m, MARK_OFF, ANY));
	if (before->has_nopass && !after->has_nopass)
		add(s, as_kind(m, MARK_LOGIN, ANY));
	mark_passwords(s, as_kind(m, MARK_RETIRE, ANY), before, after);
	mark_passwords(s, as_kind(m, MARK_ADD, ANY), after, before);
	if (!acl_user_is_within(before, after))
		add(s, as_kind(m, MARK_RIGHTS, digest_rights(before)));
}

/* A deletion has no body, so the user's successor gets the marks for it. */
static void mark_deletion(struct state *s, struct mark m, const struct users_write *w)
{
	if (!w->after->is_on)
		add(s, as_kind(m, MARK_OFF, ANY));
	if (!w->after->has_nopass)
		add(s, as_kind(m, MARK_LOGIN, ANY));
	add(s, as_kind(m, MARK_RIGHTS, ANY));
	add(s, as_kind(m, MARK_RETIRE, ANY));
}

uint64_t users_merge_put_body(const struct users_write *write, struct buf *body)
{
	const uint64_t created = creation_at(write->version);
	struct state s = { .created = created, .forgotten = created };
	uint64_t version = write->version;

	if (write->old && write->old->state.is_present)
		read_marks(write->old, &s);
	else if (write->old)
		s.deleted = creation_at(write->old->state.version);
	if (write->author) {
		const uint64_t salt[] = { write->author->id, version };

		const struct mark m =
			next_mark(&s, write->author, version,
				  users_version_next_epoch(version,
							   digest_of(salt, sizeof(salt)) / 2));

		/* A user that was created by a tentative change has no marks yet. */
		if (write->old && (!write->old->state.is_present || (s.deleted && s.count == 0)))
			mark_deletion(&s, m, write);
		mark_change(&s, m, write->before, write->after);
	}
	EACH_MARK (m, &s)
		version = MAX(version, m->version);
	put_marks(&s, body);
	acl_user_describe(write->after, body);
	return version;
}

/* ---- two concurrent states ---- */

/* Returns true if `s` has removed the password, and `other` does not know that. */
static bool has_retired(const struct state *s, const struct state *other, const uint8_t *hash)
{
	if (acl_login_has_hash(&s->user, hash) || s->user.has_nopass)
		return false;
	return has_unseen_for(s, other, MARK_RETIRE, digest_of(hash, HASH_SHA256_SIZE)) ||
	       has_unseen_for(s, other, MARK_RETIRE, ANY) ||
	       has_unseen_for(s, other, MARK_RETIRE, PREDECESSOR);
}

static void put_password(const uint8_t *hash, struct buf *out)
{
	char text[2 * HASH_SHA256_SIZE];

	acl_write_hash(hash, text);
	buf_printf(out, "#%.*s ", (int)sizeof(text), text);
}

/* The passwords that `other` has added come only with its removals, whose replacements they are. */
static void put_logins(const struct state *base, const struct state *other, struct buf *out)
{
	const struct acl_user *b = &base->user, *o = &other->user;
	const bool ends_nopass =
		b->has_nopass && !o->has_nopass &&
		(has_unseen(other, base, MARK_LOGIN) || has_unseen(other, base, MARK_RETIRE));
	bool has_lost = false;

	buf_append_str(out, b->is_on && (o->is_on || !has_unseen(other, base, MARK_OFF)) ? "on "
											 : "off ");
	buf_append_str(out, b->has_nopass && !ends_nopass ? "nopass " : "");
	for (uint32_t i = 0; i < b->password_count; i++) {
		const bool is_lost = has_retired(other, base, b->passwords[i]);

		if (!is_lost)
			put_password(b->passwords[i], out);
		has_lost |= is_lost;
	}
	for (uint32_t i = 0; i < o->password_count; i++) {
		const uint8_t *hash = o->passwords[i];

		if (ends_nopass ||
		    (has_lost && !has_retired(base, other, hash) &&
		     has_unseen_for(other, base, MARK_ADD, digest_of(hash, HASH_SHA256_SIZE))))
			put_password(hash, out);
	}
}

/* If only `other` has changed the permissions, they also keep what it has granted. */
static void put_rights(const struct state *base, const struct state *other, struct buf *out)
{
	if (!has_unseen(other, base, MARK_RIGHTS))
		acl_describe_selectors(&base->user, out);
	else if (!has_unseen(base, other, MARK_RIGHTS) &&
		 has_unseen_for(other, base, MARK_RIGHTS, digest_rights(&base->user)))
		acl_describe_selectors(&other->user, out);
	else
		acl_describe_common(&base->user, &other->user, out);
}

/* Appends the rules of `base` after the revocations of `other`. If a user cannot have that many,
 * it is off and has none. */
static void put_rules(const struct state *base, const struct state *other, struct buf *out)
{
	struct buf text = { 0 };
	struct acl_user u;

	put_logins(base, other, &text);
	buf_printf(&text, "%s ", acl_sanitize_word(&base->user));
	put_rights(base, other, &text);
	acl_user_init(&u, false);
	const bool is_valid = !acl_user_parse(&u, text.data, text.len, false);

	acl_user_describe(&u, out);
	if (!is_valid || out->len + ACL_NAME_MAX + sizeof("user  ") > ACL_USER_BYTES_MAX) {
		buf_clear(out);
		buf_append_str(out, "off");
	}
	acl_user_free(&u);
	buf_free(&text);
}

/* Returns true if `a` has a later creation or a later state of 0.3.0, which has no marks. */
static bool outranks(const struct state *a, const struct state *b)
{
	return a->created != b->created ? a->created > b->created : a->released > b->released;
}

static bool has_rules(const struct acl_user *u, const struct buf *rules)
{
	struct buf text = { 0 };

	acl_user_describe(u, &text);
	const bool is_same = slice_equals(slice_of_buf(rules), slice_of_buf(&text));

	buf_free(&text);
	return is_same;
}

/* Appends the body that `base` has after the revocations of `other`. Returns true if its rules are
 * those of `offered`. */
static bool unite(const struct state *base, const struct state *other, uint64_t version,
		  const struct acl_user *offered, struct buf *body)
{
	struct buf rules = { 0 };
	struct state next = *base;

	EACH_MARK (m, other) {
		if (!has_seen(base, m))
			add(&next, (struct mark){ m->stamp, m->kind == MARK_ADD ? 0 : version,
						  m->author, m->digest, m->kind });
	}
	next.forgotten = MAX(next.forgotten, MIN(other->created, other->forgotten));
	next.deleted = MAX(base->deleted, other->deleted);
	next.released = MAX(base->released, other->released);
	put_rules(base, other, &rules);
	put_marks(&next, body);
	buf_append(body, rules.data, rules.len);
	const bool is_same = has_rules(offered, &rules);

	buf_free(&rules);
	return is_same;
}

static uint64_t epoch_after(const struct definition_notice *a, const struct definition_notice *b)
{
	const uint64_t salt[] = { a->state.version ^ b->state.version,
				  a->state.tie ^ b->state.tie };

	return users_version_next_epoch(MAX(a->state.version, b->state.version),
					hash_xxh3(salt, sizeof(salt)));
}

static enum users_outcome merge_users(const struct definition_notice *own, const struct state *ours,
				      struct definition_notice *peers, const struct state *theirs,
				      struct buf *body)
{
	const uint64_t version = epoch_after(own, peers);
	const bool is_base_ours = outranks(ours, theirs);

	if (!is_base_ours && !revokes_unseen(ours, theirs))
		return USERS_TAKEN;
	const bool is_same = unite(is_base_ours ? ours : theirs, is_base_ours ? theirs : ours,
				   version, &theirs->user, body);

	peers->body = slice_of_buf(body);
	peers->state = (struct definition_state){ version, true, hash_xxh3(body->data, body->len) };
	return is_same ? USERS_NOTED : USERS_REVOKED;
}

/* The marks go with the user, so the deletion has to stand for them. */
static void delete_again(const struct definition_notice *own, struct definition_notice *peers)
{
	*peers = (struct definition_notice){
		.name = peers->name,
		.state = { epoch_after(own, peers), false,
			   MAX(own->state.tie, DEFINITION_TIE_KEPT) },
	};
}

static enum users_outcome merge_creation(const struct definition_notice *own,
					 struct definition_notice *peers,
					 const struct state *theirs)
{
	const uint64_t deleted = creation_at(own->state.version);

	if ((users_version_epoch(deleted) ? seen_deletions(theirs)
					  : MAX(theirs->created, theirs->released)) >= deleted)
		return USERS_TAKEN;
	delete_again(own, peers);
	return USERS_REVOKED;
}

enum users_outcome users_merge(const struct definition_notice *own, struct definition_notice *peers,
			       struct buf *body)
{
	enum users_outcome outcome;
	struct state ours, theirs;

	/* The member that has the lower state merges. */
	if (definition_state_compare(&peers->state, &own->state) <= 0)
		return USERS_KEPT;
	if (!peers->state.is_present)
		return USERS_TAKEN;
	(void)read_state(own, &ours); /* it was validated before it was stored */
	if (!read_state(peers, &theirs))
		outcome = USERS_TAKEN; /* the caller refuses it */
	else if (own->state.is_present)
		outcome = merge_users(own, &ours, peers, &theirs, body);
	else
		outcome = merge_creation(own, peers, &theirs);
	acl_user_free(&ours.user);
	acl_user_free(&theirs.user);
	return outcome;
}
