/* Decides which unsent transactions fall with one that conflicts.
 *
 * A state has only the result of all writes to a key, so the key keeps either all of them or none.
 * A rejected transaction therefore rejects its keys, and a rejected key the transactions that wrote
 * it. A push is the exception, because it can be repeated on the restored list. And a write
 * that the merge discards anyway, a *void* one, does not reject its key.
 *
 * A case can end after it has saved a transaction, and before the merge. So each file begins with
 * a *tag* for each of its writes, by which a later case rejects them without saving them again.
 * A rejected write whose commands are missing has a tag too, so that its transaction stays whole.
 *
 * Invariant: every write of an accepted transaction is a push, or is to a key on which all rejected
 * writes are void. Keys are compared by a hash, and a collision only rejects more.
 */
#include "sync/late/transactions.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/mesh/unsent.h"

struct listed_write {
	uint64_t order, sequence;
	uint32_t at; /* in `encoded` */
	uint32_t transaction;
	uint32_t key; /* the place of its key's first write in `by_key` */
	uint16_t flags;
	uint8_t partition;
	bool was_accepted : 1; /* when its partition was last fed */
	bool is_void : 1;
	bool is_recalled : 1; /* an earlier case has saved it */
};

struct listed_transaction {
	uint32_t first, end; /* its writes */
	bool is_rejected, is_saved;
	bool has_parts; /* it writes several partitions */
};

struct keyed_write {
	uint64_t hash;
	uint32_t write;
	bool is_rejected; /* the key; only in its first */
};

static struct unsent_write decode(const struct unsent_list *list, uint32_t write)
{
	struct wire in = wire_of(slice_of_buf(&list->encoded));
	struct unsent_write w = { 0 };
	(void)wire_take(&in, list->write[write].at);
	(void)unsent_write_next(&in, &w);
	return w;
}

/* What a file has of a write, in the lowest bits of its tag. A value says more than commands. */
enum saving { SAVED_NOTHING, SAVED_COMMANDS, SAVED_VALUE, SAVING_MASK };

static enum saving saving_of(const struct unsent_write *w)
{
	return w->flags & WRITE_BY_VALUE ? SAVED_VALUE : SAVED_COMMANDS;
}

static uint64_t tag_of(const struct unsent_write *w, enum saving saving)
{
	const uint64_t fields[] = { w->identity, hash_xxh3(w->key.ptr, w->key.len), w->db };
	return (hash_xxh3(fields, sizeof(fields)) & ~(UNSENT_TAG_OF_TERM | SAVING_MASK)) | saving;
}

static int by_transaction(const void *a, const void *b)
{
	const struct listed_write *x = a, *y = b;
	if (x->order != y->order)
		return x->order < y->order ? -1 : 1;
	if (x->sequence != y->sequence)
		return x->sequence < y->sequence ? -1 : 1;
	return x->at < y->at ? -1 : 1;
}

static int by_hash(const void *a, const void *b)
{
	const struct keyed_write *x = a, *y = b;
	return x->hash < y->hash ? -1 : x->hash > y->hash;
}

static void index_keys(struct unsent_list *list)
{
	list->by_key = mem_calloc(list->writes, sizeof(*list->by_key));
	for (uint32_t i = 0; i < list->writes; i++) {
		const struct unsent_write w = decode(list, i);
		list->by_key[i] =
			(struct keyed_write){ hash_xxh3(w.key.ptr, w.key.len) + w.db, i, false };
	}
	qsort(list->by_key, list->writes, sizeof(*list->by_key), by_hash);
	for (uint32_t i = 0, first = 0; i < list->writes; i++) {
		first = list->by_key[i].hash == list->by_key[first].hash ? first : i;
		list->write[list->by_key[i].write].key = first;
	}
}

static void find_moves(struct unsent_list *list, const struct listed_transaction *t)
{
	bool puts = false;
	for (uint32_t i = t->first; i < t->end && !puts; i++)
		puts = decode(list, i).action != ACTION_REMOVE;
	for (uint32_t i = t->first; i < t->end && puts; i++) {
		if (list->write[i].flags & WRITE_TAKES)
			list->write[i].flags |= WRITE_MOVES;
	}
}

static void index_transactions(struct unsent_list *list)
{
	list->transaction = mem_calloc(list->writes, sizeof(*list->transaction));
	for (uint32_t i = 0; i < list->writes; i++) {
		struct listed_write *w = &list->write[i];
		if (i == 0 || w->order != w[-1].order || w->sequence != w[-1].sequence)
			list->transaction[list->transactions++].first = i;
		w->transaction = list->transactions - 1;
		list->transaction[w->transaction].end = i + 1;
		if (i > 0 && w->transaction == w[-1].transaction &&
		    w->partition != w[-1].partition) {
			list->transaction[w->transaction].has_parts = true;
			partset_add(&list->spanned, w[-1].partition);
			partset_add(&list->spanned, w->partition);
		}
	}
	for (uint32_t i = 0; i < list->transactions; i++)
		find_moves(list, &list->transaction[i]);
}

bool transactions_read(struct unsent_list *list, struct slice writes)
{
	struct wire in = wire_of(writes);
	struct unsent_write w;
	uint32_t count = 0;
	while (unsent_write_next(&in, &w))
		count++;
	if (in.is_bad || count == 0)
		return !in.is_bad;
	buf_append(&list->encoded, writes.ptr, writes.len);
	list->write = mem_calloc(count, sizeof(*list->write));
	for (in = wire_of(writes); list->writes < count; list->writes++) {
		const uint32_t at = (uint32_t)(writes.len - in.left);
		(void)unsent_write_next(&in, &w);
		list->write[list->writes] =
			(struct listed_write){ w.order, w.sequence, at,
					       .partition = (uint8_t)w.partition,
					       .flags = (uint16_t)(w.flags & (WRITE_MOVES - 1)) };
	}
	qsort(list->write, count, sizeof(*list->write), by_transaction);
	index_keys(list);
	index_transactions(list);
	list->wanted = list->transactions;
	return true;
}

void transactions_put_page(struct unsent_list *list, struct buf *out)
{
	const struct listed_write *first =
		list->transactions > 0 ? &list->write[list->transaction[list->wanted].first] : NULL;
	wire_put_varint(out, first != NULL ? first->order : 0);
	wire_put_varint(out, first != NULL ? first->sequence : 0);
	list->page = list->wanted;
	list->wanted = list->transactions;
}

bool transactions_read_page(struct unsent_list *list, struct slice writes)
{
	struct unsent_list page = { 0 };
	bool is_same = transactions_read(&page, writes) && page.writes == list->writes;
	for (uint32_t i = 0; is_same && i < list->writes; i++) {
		struct listed_write *w = &list->write[i];
		is_same = w->order == page.write[i].order && w->sequence == page.write[i].sequence;
		w->at = page.write[i].at;
		if (!list->transaction[w->transaction].is_saved)
			w->flags = page.write[i].flags;
		if (w->is_recalled)
			w->flags &= (uint16_t)~WRITE_LACKS_COMMANDS;
	}
	buf_free(&list->encoded);
	list->encoded = page.encoded;
	page.encoded = (struct buf){ 0 };
	transactions_free(&page);
	return is_same;
}

void transactions_free(struct unsent_list *list)
{
	buf_free(&list->encoded);
	mem_free(list->write);
	mem_free(list->transaction);
	mem_free(list->by_key);
	*list = (struct unsent_list){ 0 };
}

static void reject_transaction(struct unsent_list *list, uint32_t number, struct buf *due)
{
	if (!list->transaction[number].is_rejected)
		buf_append(due, &number, sizeof(number));
	list->transaction[number].is_rejected = true;
}

static void reject_key(struct unsent_list *list, uint32_t key, struct buf *due)
{
	if (list->by_key[key].is_rejected)
		return;
	list->by_key[key].is_rejected = true;
	for (uint32_t i = key; i < list->writes && list->by_key[i].hash == list->by_key[key].hash;
	     i++) {
		const struct listed_write *w = &list->write[list->by_key[i].write];
		if (!(w->flags & WRITE_PUSHES))
			reject_transaction(list, w->transaction, due);
	}
}

void transactions_reject(struct unsent_list *list, uint64_t number, struct partset *changed)
{
	struct buf due = { 0 };
	if (number < list->transactions)
		reject_transaction(list, (uint32_t)number, &due);
	while (due.len > 0) {
		uint32_t next;
		due.len -= sizeof(next);
		memcpy(&next, due.data + due.len, sizeof(next));
		for (uint32_t i = list->transaction[next].first; i < list->transaction[next].end;
		     i++) {
			partset_add(changed, list->write[i].partition);
			if (list->write[i].is_void)
				continue;
			partset_add(&list->rejected, list->write[i].partition);
			reject_key(list, list->write[i].key, &due);
		}
	}
	buf_free(&due);
}

void transactions_reject_conflicts(struct unsent_list *list, struct slice conflicts,
				   bool is_complete, struct partset *changed)
{
	for (struct wire in = wire_of(conflicts); in.left > 0;) {
		const uint64_t number = wire_varint(&in);
		if (wire_u8(&in) == 0 || number >= list->writes || !is_complete)
			continue;
		struct listed_write *w = &list->write[number];
		w->is_void = !list->transaction[w->transaction].is_rejected &&
			     !(w->flags & (WRITE_LACKS_COMMANDS | WRITE_BY_VALUE));
	}
	for (struct wire in = wire_of(conflicts); in.left > 0; (void)wire_u8(&in)) {
		const uint64_t number = wire_varint(&in);
		if (number < list->writes)
			transactions_reject(list, list->write[number].transaction, changed);
	}
}

void transactions_reject_partition(struct unsent_list *list, unsigned partition,
				   struct partset *changed)
{
	for (uint32_t i = 0; i < list->writes; i++) {
		if (list->write[i].partition == partition)
			transactions_reject(list, list->write[i].transaction, changed);
	}
}

static bool has_merged_part(const struct unsent_list *list, const struct listed_transaction *t)
{
	for (const struct listed_write *w = &list->write[t->first]; w < &list->write[t->end]; w++) {
		if (w->was_accepted && partset_has(&list->merged, w->partition))
			return true;
	}
	return false;
}

void transactions_reject_between(struct unsent_list *list, const struct partset *some,
				 const struct partset *others, struct partset *changed)
{
	for (uint32_t i = 0; i < list->transactions; i++) {
		const struct listed_transaction *t = &list->transaction[i];
		bool writes_some = false, writes_others = false;
		for (uint32_t at = t->first; at < t->end; at++) {
			writes_some |= partset_has(some, list->write[at].partition);
			writes_others |= partset_has(others, list->write[at].partition);
		}
		if (writes_some && writes_others && !has_merged_part(list, t))
			transactions_reject(list, i, changed);
	}
}

static int by_value(const void *a, const void *b)
{
	const uint64_t *x = a, *y = b;
	return *x < *y ? -1 : *x > *y;
}

static void note_recalled(struct listed_write *w)
{
	w->is_recalled = true;
	w->flags &= (uint16_t)~WRITE_LACKS_COMMANDS;
}

void transactions_recall_partition(struct unsent_list *list, unsigned partition)
{
	for (uint32_t i = 0; i < list->writes; i++) {
		if (list->write[i].partition == partition)
			note_recalled(&list->write[i]);
	}
}

bool transactions_recall(struct unsent_list *list, struct slice tags, struct partset *changed)
{
	const size_t count = tags.len / sizeof(uint64_t);
	bool has_any = false;
	if (count == 0)
		return false;
	uint64_t *sorted = mem_calloc(count, sizeof(*sorted));
	memcpy(sorted, tags.ptr, count * sizeof(*sorted));
	qsort(sorted, count, sizeof(*sorted), by_value);
	for (uint32_t i = 0; i < list->writes; i++) {
		const struct unsent_write w = decode(list, i);
		const uint64_t first = tag_of(&w, SAVED_NOTHING);
		for (uint64_t tag = first; tag < first + SAVING_MASK; tag++) {
			if (bsearch(&tag, sorted, count, sizeof(*sorted), by_value) == NULL)
				continue;
			has_any = true;
			if (tag - first == saving_of(&w))
				note_recalled(&list->write[i]);
			transactions_reject(list, list->write[i].transaction, changed);
		}
	}
	mem_free(sorted);
	return has_any;
}

void transactions_note_fed(struct unsent_list *list, const struct partset *partitions)
{
	for (uint32_t i = 0; i < list->writes; i++) {
		struct listed_write *w = &list->write[i];
		if (partset_has(partitions, w->partition))
			w->was_accepted = !list->transaction[w->transaction].is_rejected;
	}
}

/* A merge from disk is not fed. */
void transactions_note_merged(struct unsent_list *list, unsigned partition)
{
	partset_add(&list->merged, partition);
	for (uint32_t i = 0; i < list->writes && partset_has(&list->spanned, partition); i++) {
		struct listed_write *w = &list->write[i];
		if (w->partition == partition)
			w->was_accepted |= !list->transaction[w->transaction].is_rejected;
	}
}

void transactions_put_writes(const struct unsent_list *list, struct buf *const out[BH_PARTITIONS])
{
	for (uint32_t i = 0; i < list->writes; i++) {
		const struct listed_write *listed = &list->write[i];
		if (out[listed->partition] == NULL || listed->is_void)
			continue;
		struct unsent_write w = decode(list, i);
		w.order = i;
		w.sequence = listed->transaction;
		w.flags = listed->flags;
		if (list->transaction[listed->transaction].is_rejected)
			w.flags |= WRITE_IS_REJECTED;
		if (list->transaction[listed->transaction].has_parts)
			w.flags |= WRITE_IS_PART;
		w.commands = (struct slice){ 0 };
		unsent_write_put(out[listed->partition], &w);
	}
}

/* ---- the file ---- */

struct text {
	struct buf *out;
	struct buf tags;
	unsigned db;
	bool is_in_transaction;
	uint64_t transactions;
};

static void put_commands(struct text *t, const struct unsent_write *w)
{
	if (w->commands.len == 0)
		return;
	if (w->db != t->db)
		buf_printf(t->out, "*2\r\n$6\r\nSELECT\r\n$%d\r\n%u\r\n", w->db < 10 ? 1 : 2,
			   w->db);
	if (!t->is_in_transaction)
		buf_append_str(t->out, "*1\r\n$5\r\nMULTI\r\n");
	buf_append(t->out, w->commands.ptr, w->commands.len);
	t->db = w->db;
	t->is_in_transaction = true;
}

static void end_transaction(struct text *t)
{
	if (t->is_in_transaction)
		buf_append_str(t->out, "*1\r\n$4\r\nEXEC\r\n");
	t->transactions += t->is_in_transaction;
	t->is_in_transaction = false;
}

/* The merge shows what a write has added to a queue, but not a value that loses. */
static void put_listed(struct text *t, struct unsent_list *list, uint32_t write)
{
	const struct unsent_write w = decode(list, write);
	if (list->write[write].is_recalled)
		return;
	put_commands(t, &w);
	const bool is_saved = !(w.flags & WRITE_LACKS_COMMANDS);
	buf_printf(&t->tags, "%0*" PRIx64, UNSENT_TAG_DIGITS,
		   tag_of(&w, is_saved ? saving_of(&w) : SAVED_NOTHING));
	if (!is_saved && !(w.flags & (WRITE_PUSHES | WRITE_APPENDS)))
		partset_add(&list->unsaved, w.partition);
}

static void prepend_tags(struct text *t, struct slice terms)
{
	struct buf head = { 0 };
	if (t->tags.len > 0 || t->out->len > 0) {
		buf_printf(&head, "*2\r\n$4\r\nECHO\r\n$%zu\r\n" UNSENT_TAGS_PREFIX,
			   strlen(UNSENT_TAGS_PREFIX) + terms.len + t->tags.len);
		buf_append(&head, terms.ptr, terms.len);
		buf_append(&head, slice_of_buf(&t->tags).ptr, t->tags.len);
		buf_append_str(&head, "\r\n");
		buf_reserve(t->out, head.len);
		memmove(t->out->data + head.len, t->out->data, t->out->len);
		memcpy(t->out->data, head.data, head.len);
		t->out->len += head.len;
	}
	buf_free(&head);
	buf_free(&t->tags);
}

static bool lacks_commands(const struct unsent_list *list, const struct listed_transaction *t)
{
	unsigned flags = 0;
	for (uint32_t i = t->first; i < t->end; i++)
		flags |= list->write[i].flags;
	return (flags & WRITE_LACKS_COMMANDS) != 0;
}

bool transactions_are_saved(const struct unsent_list *list, unsigned partition)
{
	for (uint32_t i = 0; i < list->writes; i++) {
		const struct listed_write *w = &list->write[i];
		if (w->partition == partition && (!list->transaction[w->transaction].is_saved ||
						  (w->flags & WRITE_LACKS_COMMANDS)))
			return false;
	}
	return true;
}

uint64_t transactions_put_commands(struct unsent_list *list, bool has_pages, struct slice strays,
				   struct slice terms, struct buf *out)
{
	struct text text = { .out = out, .db = BH_MEMBER_DBS };
	struct unsent_write w;
	for (uint32_t i = 0; i < list->transactions; i++) {
		struct listed_transaction *t = &list->transaction[i];
		/* If it begins the page, it is too large for any. */
		if (has_pages && t->is_rejected && !t->is_saved && i != list->page &&
		    lacks_commands(list, t)) {
			list->wanted = i;
			break;
		}
		for (uint32_t at = t->first; at < t->end && t->is_rejected && !t->is_saved; at++)
			put_listed(&text, list, at);
		list->divided += t->is_rejected && !t->is_saved && has_merged_part(list, t);
		t->is_saved = t->is_rejected;
		end_transaction(&text);
	}
	for (struct wire in = wire_of(strays); unsent_write_next(&in, &w); end_transaction(&text))
		put_commands(&text, &w);
	prepend_tags(&text, terms);
	return text.transactions;
}
