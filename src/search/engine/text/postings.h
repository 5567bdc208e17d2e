/*
 * The documents that contain a term, in ascending order, each with a payload.
 *
 * A posting is the distance from the previous document and the payload's length, both as varints,
 * and then the payload. Postings are packed in small blocks that each count from document 0. So a
 * change anywhere rewrites one block, and a seek decodes one.
 */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_POSTINGS_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_POSTINGS_H

#include "eval/iterator.h"

struct stream;

struct posting_block {
	uint32_t last_doc;
	uint32_t len;
	union {
		uint8_t *bytes;
		uint8_t embedded[8]; /* if they fit: about half of all terms occur once */
	};
};

/* A zeroed list is empty. */
struct postings {
	uint32_t count;
	uint32_t last_block;
	union {
		struct posting_block only;    /* while last_block is 0 */
		struct posting_block *blocks; /* none of them is empty */
	};
};

/* Adds or replaces a document's posting, or removes it if the payload is empty. Adds the change of
 * the list's size to `bytes`. */
void postings_set(struct postings *list, uint32_t doc, struct arg payload, size_t *bytes);
void postings_fini(struct postings *list);
/* The blocks, for an image. The second fills a list that has none. */
void postings_save(const struct postings *list, struct stream *s);
void postings_load(struct postings *list, struct stream *s, size_t *bytes);

/* It is valid until the list changes. */
struct posting_cursor {
	uint32_t doc; /* 0 before the first seek */
	const uint8_t *payload, *payload_end;
	const struct posting_block *block, *last_block;
};

struct posting_cursor postings_open(const struct postings *list);

/* The slow half of postings_seek(). Returns false at the end of the list. */
bool postings_skip_blocks(struct posting_cursor *c, uint32_t target);

static inline uint64_t postings_read_varint(const uint8_t **at)
{
	uint64_t byte = *(*at)++, value = byte & 127;
	for (unsigned shift = 7; byte > 127; shift += 7) {
		byte = *(*at)++;
		value |= (byte & 127) << shift;
	}
	return value;
}

/* Returns the first document from `target` on, or DOC_END. The target must be above c->doc. */
static inline uint32_t postings_seek(struct posting_cursor *c, uint32_t target)
{
	if (c->block->last_doc < target && !postings_skip_blocks(c, target))
		return c->doc = DOC_END;
	const uint8_t *at = c->payload_end;
	uint32_t doc = c->doc;
	size_t len = 0;
	do {
		at += len;
		doc += (uint32_t)postings_read_varint(&at);
		len = postings_read_varint(&at);
	} while (doc < target);
	c->payload = at;
	c->payload_end = at + len;
	return c->doc = doc;
}

#endif
