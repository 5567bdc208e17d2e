/*
 * Gossip spreads only the state with the highest version. So each state has marks for the
 * revocations behind it, and a member compares them before it gives its own state up. If the newer
 * one has not seen some of its marks, the member applies those, and publishes the result under the
 * next version. All members that have the same two states compute the same result.
 *
 * An author's stamps rise, so a state has seen a mark if it has one of that author that is no
 * older. Marks from before the user's creation concern a deleted user, and count as forgotten.
 *
 * The body is "~HEX reset RULES", which every release parses as RULES. HEX stands for
 *
 *   created varint | forgotten varint | for each mark: kind u8, stamp varint, author and digest u64
 *
 * A body without it is from an earlier release, and does not tell what its author knew. It ranks as
 * a user created with that version, but has seen no mark and no deletion by this release.
 *
 * Invariant: what a mark has revoked returns only by a change of a state that has seen the mark,
 * or after MARKS_MAX later marks.
 */
#include "config/users_merge.h"

#include <sys/param.h>

#include "bulkhead/command/acl_login.h"
#include "bulkhead/command/acl_within.h"

#include "config/users_version.h"

enum {
	MARKS_MAX = 48,
	ALIKE_MAX = 8, /* of one kind and author; the oldest then stands for ANY */
	ANY = 0,       /* as a digest */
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
	uint64_t stamp; /* on the scale of the versions */
	uint32_t author, digest;
	unsigned kind;
};

struct state {
	struct acl_user user;
	uint64_t created;   /* a version; 0: the user comes from a node's first copy */
	uint64_t forgotten; /* the marks up to this stamp count as seen */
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
	return m->stamp <= s->forgotten;
}

/* Returns the version up to which `s` is known to follow the deletions of its user. */
static uint64_t seen_deletions(const struct state *s)
{
	return MIN(s->created, s->forgotten);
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
	EACH_MARK (m, s) {
		wire_put_u8(&bytes, m->kind);
		wire_put_varint(&bytes, m->stamp);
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

/* Returns true for a deletion by this release. Earlier ones put its time into the tie. */
static bool is_binding_deletion(const struct definition_notice *n)
{
	return !n->state.is_present && n->state.tie >= DEFINITION_TIE_KEPT;
}

/* Does not touch s->user. */
static void read_marks(const struct definition_notice *n, struct state *s)
{
	struct buf bytes = { 0 };

	take_hex(n->body, &bytes);
	struct wire in = wire_of(slice_of_buf(&bytes));

	s->created = wire_varint(&in);
	s->forgotten = wire_varint(&in);
	for (s->count = 0; in.left > 0 && wire_require(&in, s->count < MARKS_MAX); s->count++) {
		struct mark *m = &s->mark[s->count];

		m->kind = wire_u8(&in);
		m->stamp = wire_varint(&in);
		const uint64_t pair = wire_u64(&in);

		m->author = (uint32_t)(pair >> 32);
		m->digest = (uint32_t)pair;
	}
	if (in.is_bad || s->created > n->state.version) {
		s->created = creation_at(n->state.version);
		s->forgotten = s->count = 0;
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

/* ---- a change by this node ---- */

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

static void mark_change(const struct users_write *w, struct state *s)
{
	const struct acl_user *before = w->before, *after = w->after;
	const uint32_t author = w->author->id;
	const uint64_t last = s->count > 0 ? s->mark[s->count - 1].stamp : s->forgotten;
	const uint64_t stamp =
		MAX(MAX(last, w->version) + 1, USERS_VERSION_ORIGIN + w->author->now_ms);
	/* An earlier release may still change the deleted user, whose access is no longer known. A
	 * mark for all passwords would also undo that release's rotations of the new one's. */
	const bool replaces = w->old && is_binding_deletion(w->old);

	if ((replaces || before->is_on) && !after->is_on)
		add(s, (struct mark){ stamp, author, ANY, MARK_OFF });
	if ((replaces || before->has_nopass) && !after->has_nopass)
		add(s, (struct mark){ stamp, author, ANY, MARK_LOGIN });
	mark_passwords(s, (struct mark){ stamp, author, ANY, MARK_RETIRE }, before, after);
	mark_passwords(s, (struct mark){ stamp, author, ANY, MARK_ADD }, after, before);
	if (replaces || !acl_user_is_within(before, after))
		add(s, (struct mark){ stamp, author, digest_rights(before), MARK_RIGHTS });
}

void users_merge_put_body(const struct users_write *write, struct buf *body)
{
	const uint64_t created = creation_at(write->version);
	struct state s = { .created = created, .forgotten = created };

	if (write->old && write->old->state.is_present)
		read_marks(write->old, &s);
	if (write->author)
		mark_change(write, &s);
	put_marks(&s, body);
	acl_user_describe(write->after, body);
}

/* ---- two concurrent states ---- */

/* Returns true if `s` has removed the password, and `other` does not know that. */
static bool has_retired(const struct state *s, const struct state *other, const uint8_t *hash)
{
	return !s->user.has_nopass && !acl_login_has_hash(&s->user, hash) &&
	       (has_unseen_for(s, other, MARK_RETIRE, digest_of(hash, HASH_SHA256_SIZE)) ||
		has_unseen_for(s, other, MARK_RETIRE, ANY));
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
		if (has_retired(other, base, b->passwords[i]))
			has_lost = true;
		else
			put_password(b->passwords[i], out);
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

static enum users_outcome unite(const struct state *own, const struct state *peers,
				struct buf *body)
{
	const struct state *base = own->created > peers->created ? own : peers;
	const struct state *other = base == own ? peers : own;
	struct buf rules = { 0 }, offered = { 0 };
	struct state next = *base;

	if (base == peers && !revokes_unseen(own, peers))
		return USERS_TAKEN;
	EACH_MARK (m, other) {
		if (!has_seen(base, m))
			add(&next, *m);
	}
	next.forgotten = MAX(next.forgotten, seen_deletions(other));
	put_rules(base, other, &rules);
	put_marks(&next, body);
	buf_append(body, rules.data, rules.len);
	acl_user_describe(&peers->user, &offered);
	const bool is_same = slice_equals(slice_of_buf(&rules), slice_of_buf(&offered));

	buf_free(&rules);
	buf_free(&offered);
	return is_same ? USERS_NOTED : USERS_REVOKED;
}

static bool has_revoked(const struct definition_notice *n)
{
	static const struct state unaware;
	struct state s;

	if (!n->state.is_present)
		return false;
	read_marks(n, &s);
	return revokes_unseen(&s, &unaware);
}

enum users_outcome users_merge(const struct definition_notice *own, struct definition_notice *peers,
			       struct buf *body)
{
	const uint64_t version = peers->state.version + 1;
	enum users_outcome outcome = USERS_TAKEN;
	struct state ours, theirs;

	if (!peers->state.is_present) {
		if (is_binding_deletion(peers) || !has_revoked(own))
			return USERS_TAKEN;
		/* The marks go with the user, so the deletion has to stand for them. */
		peers->state = (struct definition_state){ version, false, DEFINITION_TIE_KEPT };
		return USERS_NOTED;
	}
	if (!own->state.is_present) {
		read_marks(peers, &theirs);
		if ((is_binding_deletion(own) ? seen_deletions(&theirs) : theirs.created) >=
		    creation_at(own->state.version))
			return USERS_TAKEN;
		*peers = (struct definition_notice){ .name = peers->name,
						     .state = { version, false, own->state.tie } };
		return USERS_REVOKED;
	}
	(void)read_state(own, &ours); /* it was validated before it was stored */
	if (read_state(peers, &theirs))
		outcome = unite(&ours, &theirs, body);
	if (outcome != USERS_TAKEN) {
		peers->body = slice_of_buf(body);
		peers->state = (struct definition_state){ version, true,
							  hash_xxh3(body->data, body->len) };
	}
	acl_user_free(&ours.user);
	acl_user_free(&theirs.user);
	return outcome;
}
