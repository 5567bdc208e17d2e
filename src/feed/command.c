#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/num.h"
#include "feed-local.h"
#include "ring.h"

enum { HEAD_MAX = NUM_I64_MAX + 3, SHORT_BYTES = 128, VARIADIC_BYTES = 16 << 10 };

static size_t format_head(char ret[HEAD_MAX], char type, uint64_t count)
{
	size_t len = 1 + num_format_i64(ret + 1, (int64_t)count);
	ret[0] = type;
	ret[len++] = '\r';
	ret[len++] = '\n';
	return len;
}

void feed_bytes(struct feed *f, const void *bytes, uint64_t len)
{
	char text[HEAD_MAX + SHORT_BYTES + 2];
	size_t at = format_head(text, '$', len);
	if (len > SHORT_BYTES) {
		feed_append(f, text, at);
		feed_append(f, bytes, len);
		at = 0;
	} else if (len > 0) {
		memcpy(text + at, bytes, len);
		at += len;
	}
	text[at++] = '\r';
	text[at++] = '\n';
	feed_append(f, text, at);
}

void feed_text(struct feed *f, const char *text)
{
	feed_bytes(f, text, strlen(text));
}

void feed_int(struct feed *f, int64_t value)
{
	char digits[NUM_I64_MAX];
	feed_bytes(f, digits, num_format_i64(digits, value));
}

void feed_marker(struct feed *f)
{
	char text[32];
	snprintf(text, sizeof(text), "bulkhead:%016" PRIx64, (uint64_t)feed_words(f)->id);
	feed_text(f, text);
}

void feed_begin(struct feed *f, const char *name, uint64_t more)
{
	char head[HEAD_MAX];
	feed_append(f, head, format_head(head, '*', 1 + more));
	feed_text(f, name);
}

void feed_require(struct feed *f, enum value_type type)
{
	feed_edit_tail(f)->needs.types |= 1u << type;
}

const char *feed_optional(struct feed *f, enum feed_optional_command command)
{
	const uint64_t bits = feed_needed_bits(f);
	if (!(bits >> command & 1))
		feed_set_needed_bits(f, bits | 1ull << command);
	return feed_optional_name(command);
}

/* The wrong number of arguments aborts Redis' transaction. Bulkhead's import ignores the second. */
void feed_refuse(struct feed *f, enum feed_optional_command lack)
{
	feed_edit_tail(f)->selected = 0;
	feed_begin(f, "SELECT", 2);
	feed_int(f, 0);
	feed_text(f, feed_optional(f, lack));
}

void feed_require_db(struct feed *f, unsigned db)
{
	if (db > feed_words(f)->tail.needs.db)
		feed_edit_tail(f)->needs.db = db;
}

void feed_select(struct feed *f, unsigned db)
{
	if (feed_words(f)->tail.selected == db + 1)
		return;
	feed_edit_tail(f)->selected = db + 1;
	feed_require_db(f, db);
	feed_begin(f, "SELECT", 1);
	feed_int(f, db);
}

void feed_command(struct feed *f, const struct effect *e, const char *name, uint64_t more)
{
	feed_select(f, e->db);
	feed_begin(f, name, 1 + more);
	feed_bytes(f, e->key, e->key_len);
}

void feed_subcommand(struct feed *f, const struct effect *e, const char *name, const char *sub,
		     uint64_t more)
{
	feed_select(f, e->db);
	feed_begin(f, name, 2 + more);
	feed_text(f, sub);
	feed_bytes(f, e->key, e->key_len);
}

/* ---- variadic commands ----
 *
 * One command can write millions of elements. A command for each would repeat the key, and a
 * replica would have to queue them all in its MULTI.
 */

/* The head is changed without undo. That is safe because a savepoint changes tx.id, so a rollback
 * discards either all of the command or nothing. */
static bool may_extend(const struct feed *f, const struct effect *e,
		       enum feed_optional_command name)
{
	const struct feed_variadic *v = &f->variadic;
	const struct feed_tail *tail = &feed_words(f)->tail;
	char key[VARIADIC_BYTES];
	if (v->tx != f->sh->tx.id || v->end != tail->end || v->end - v->head > VARIADIC_BYTES ||
	    v->name != name || v->key_len != e->key_len || tail->selected != e->db + 1u ||
	    !feed_is_on(f))
		return false;
	feed_ring_get(f->sh->page, v->key, v->key_len, key);
	return e->key_len == 0 || memcmp(key, e->key, e->key_len) == 0;
}

static void extend(struct feed *f, uint64_t more)
{
	struct feed_variadic *v = &f->variadic;
	char head[HEAD_MAX], body[VARIADIC_BYTES];
	v->argc += more;
	const size_t len = format_head(head, '*', v->argc);
	if (v->head + len > v->body) { /* the count has gained a digit */
		feed_append(f, " ", 1);
		feed_ring_get(f->sh->page, v->body, v->end - v->body, body);
		feed_ring_put(f->sh->page, v->body + 1, body, v->end - v->body);
		v->body++;
		v->key++;
	}
	feed_ring_put(f->sh->page, v->head, head, len);
}

void feed_element(struct feed *f, const struct effect *e, enum feed_optional_command name,
		  uint64_t more)
{
	const struct feed_tail *tail = &feed_words(f)->tail;
	const char *text = feed_optional(f, name);
	char head[HEAD_MAX];
	if (may_extend(f, e, name)) {
		extend(f, more);
		return;
	}
	feed_select(f, e->db);
	const uint64_t begin = tail->end;
	feed_command(f, e, text, more);
	f->variadic = (struct feed_variadic){ .tx = f->sh->tx.id,
					      .head = begin,
					      .body = begin + format_head(head, '*', 2 + more),
					      .key = tail->end - strlen("\r\n") - e->key_len,
					      .argc = 2 + more,
					      .key_len = e->key_len,
					      .name = name };
}

void feed_end_element(struct feed *f)
{
	f->variadic.end = feed_words(f)->tail.end;
}
