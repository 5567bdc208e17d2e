/* What the files of the checkpoint share. */
#ifndef BULKHEAD_LOG_CHECKPOINT_LOCAL_H
#define BULKHEAD_LOG_CHECKPOINT_LOCAL_H

#include "bulkhead/base/buf.h"
#include "bulkhead/log/checkpoint.h"
#include "bulkhead/store/compact.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/replicated.h"

/* ---- the file ---- */

/* A key and a value as long as they can be, and their numbers. */
#define BLOCK_BYTES_MAX (3 * EFFECT_BYTES_MAX + CHECKPOINT_BLOCK_BYTES)

struct block_head {
	uint32_t bytes; /* of records */
	uint32_t crc;
};
_Static_assert(sizeof(struct block_head) == 8, "part of files");

/* A record is an effect, or this with its bytes. No effect begins with 0. */
struct note {
	uint8_t zero;
	uint8_t kind; /* enum note_kind */
	uint8_t pad[2];
	uint32_t bytes;
};
_Static_assert(sizeof(struct note) == 8, "part of files");

enum note_kind {
	NOTE_BEGIN,           /* struct note_begin and the text of the placement rule */
	NOTE_END,             /* struct note_end */
	NOTE_NO_LIBRARIES,    /* what was told of libraries is void */
	NOTE_LIBRARY,         /* struct note_library and its data */
	NOTE_LIBRARY_VERSION, /* struct note_library_version and the name */
	NOTE_RANGE,      /* struct note_range, and a FLUSH or SWAPDB of only those partitions */
	NOTE_DICTIONARY, /* struct note_dictionary and its bytes */
	NOTE_COMPRESSED, /* a dictionary's id, and an IMAGE_SET or HASH_SET of such a value */
};

#define UNKNOWN_RECORD \
	"is unknown to this release; if a newer one wrote it, the file is intact, so start that"

#define CHECKPOINT_MAGIC 0x3174706b63484275ull
/* Version 2 has added replication metadata, 3 the placement rule, and 4 compressed values. */
enum { CHECKPOINT_VERSION = 4 };

struct note_begin {
	uint64_t magic;
	uint32_t version, shard, shards, rule_crc;
	uint64_t begun_ms;
};
_Static_assert(sizeof(struct note_begin) == 32, "part of files");

/* How every file begins. */
struct checkpoint_head {
	struct block_head head;
	struct note note;
	struct note_begin begin;
};

struct note_end {
	uint64_t cut, keys, hlc;
	uint64_t operation; /* key of the last one over several shards before the cut */
};

struct note_range {
	uint32_t first, last;
};

struct note_library_version {
	uint64_t version, removed_ms;
};

struct note_library {
	uint32_t name_len, code_len, functions;
};

struct note_dictionary {
	struct dictionary_origin origin;
	uint64_t is_current;
};

/* These take the bytes of a note, and return false if they are invalid. The first runs in the open
 * transaction. The last returns the plain effect and the value as `sh` is to store it, which both
 * last until its next call. */
bool checkpoint_load_dictionary(struct shard *sh, const uint8_t *p, uint32_t n);
bool checkpoint_decode_compressed(const uint8_t *p, uint32_t n, uint64_t *ret_id,
				  struct effect *ret);
bool checkpoint_expand(const struct shard *sh, const uint8_t *p, uint32_t n, struct effect *ret,
		       struct compressed *ret_stored);

/* Returns the number of visible keys in the partitions `first` to `last`. */
uint64_t checkpoint_count_keys(const struct shard *sh, unsigned first, unsigned last);

/* ---- writing ---- */

/* A key whose entry may change or go between two steps. */
struct named_key {
	uint16_t db, partition;
	struct buf name;
};

/* Returns its entry or NULL, and the key in *ret. */
const struct entry *named_key_find(const struct shard *sh, const struct named_key *k,
				   struct key *ret);
/* Returns true if the effect is about this key alone. */
bool named_key_is_changed(const struct named_key *k, const struct effect *e);
void named_key_follow_swap(struct named_key *k, const struct effect *swap);

/* A value of many blocks that is written in pieces. What has been written of it follows, like all
 * that was written; the rest is passed over until it is reached. */
struct piecemeal {
	bool is_active;
	/* It was replaced, or has gone: nothing is left to be written, all of it follows. */
	bool is_followed;
	struct named_key key;
	enum value_type type;
	/* How far it was written: an element's dict_position(), index, offset; entries of a
	 * stream. */
	uint64_t at;
	struct buf state; /* the type's own: piece_ops.state_bytes, at first zeros */
	struct buf name;  /* likewise, for a position of any length; at first empty */
};

struct found {
	uint64_t position;
	const struct entry *entry;
	bool is_folded; /* the entry is the visible key's, and may hold that of this table */
};

enum { POSTPONED_MAX = 32 };

struct checkpoint {
	struct effect_tap tap;
	struct tx_log log;
	struct shard *sh;
	unsigned shard, shards; /* that the file is for; of the node */
	/* It is the copy of one partition, `first`. Else it has all, and their staged databases. */
	bool is_partition;
	bool omits_metadata; /* that copy has neither hidden databases nor dots */
	unsigned first, end;
	uint64_t *followed, followed_max; /* the [tx] word, and the limit of `heard` */
	/* Effects on what had been written when they came. The first `told` bytes are in the
	 * file. */
	struct buf heard;
	size_t told;
	uint64_t heard_at; /* *followed when the first byte behind these came */
	bool has_begun, is_lost, has_too_long, is_copied, is_end_deferred, is_done;
	bool lacks_room; /* for a large record, on disk and in memory */
	bool is_rewound; /* what is left in `heard` of the cursor's partition is void */
	/* The cursor. Keys are written by partition, row of the keyspace's root, which SWAPDB does
	 * not change, dict_position(), and, should two be in one place, by their bytes: there all
	 * up to `last` have been written. */
	unsigned row, partition;
	uint64_t position;
	bool has_last;
	struct buf last;
	uint64_t keys; /* written so far */
	struct piecemeal value;
	struct named_key postponed[POSTPONED_MAX];
	unsigned postponed_count, markers;
	uint64_t libraries_seen; /* scripts.library_changes when they were begun */
	unsigned passes;
	struct buf libraries;    /* pointers to those that are still to be written */
	struct buf dictionaries; /* the ids of those that have been written */
	/* the running step */
	struct buf *out;
	size_t block, begin; /* where in `out` the block begins; where what is not heard does */
	uint64_t budget;
	unsigned looks;
	bool has_pieces; /* the bucket has a value that is to be written in pieces */
	uint32_t crc;
	struct effect_sink teller; /* takes effects as records */
	struct buf scratch, found;
};

/* Appends a record. */
void checkpoint_tell(struct checkpoint *c, const struct effect *e);
/* The same for an effect that lacks its value, which is compressed. */
void checkpoint_tell_compressed(struct checkpoint *c, struct effect e, struct compressed value);
/* Replaces the buffer's contents by the name. A long one goes to the spill file. */
void checkpoint_keep_name(struct buf *b, const void *name, size_t len);
void checkpoint_note(struct checkpoint *c, enum note_kind kind, const void *a, size_t a_len,
		     const void *b, size_t b_len);
/* Has the step done its part? */
bool checkpoint_has_enough(const struct checkpoint *c);

/* An effect on the key, without what belongs to a kind. */
struct effect checkpoint_effect(unsigned db, const struct key *k, const struct entry *e);
/* Returns false if dots are to be left out: a plain value may have some that nothing maintains. */
bool checkpoint_keeps_dots(const struct checkpoint *c);

/* Returns false, with nothing written, if the value has to be written in pieces. */
bool checkpoint_write_whole(struct checkpoint *c, unsigned db, unsigned partition,
			    const struct entry *e);

/* Returns true, and the effect to hear in *ret, if the target of a KEY_MOVE is to be postponed. */
bool postponed_make_marker(struct checkpoint *c, const struct effect *move, struct effect *ret);
/* Takes each heard effect in turn. Returns true if it must not be written. */
bool postponed_follow(struct checkpoint *c, const struct effect *e);
/* Writes a postponed key, or begins its pieces. */
void postponed_begin_next(struct checkpoint *c);
void postponed_free(struct checkpoint *c);

/* The value is to be written in pieces. */
void piecemeal_begin(struct checkpoint *c, unsigned db, unsigned partition, const struct entry *e);
/* Writes some of it. True: all of it. */
bool piecemeal_go_on(struct checkpoint *c);
/* Tells of the effect what concerns what has been written, while a value is written in pieces. */
void piecemeal_follow(struct checkpoint *c, struct effect *e);

/* How a type writes a value of several blocks, which may change between two pieces. */
struct piece_ops {
	/* Passes effects to checkpoint_tell() from c->value on, until checkpoint_has_enough().
	 * `base` lacks only the kind and its fields. Returns true after the last piece. */
	bool (*write)(struct checkpoint *c, const struct effect *base, const struct entry *e);
	/* Returns true if an effect on the value changes the part that has been written. May narrow
	 * the effect to that part, and adjust the position. */
	bool (*has)(struct piecemeal *v, struct effect *e);
	size_t state_bytes;
};

/* A table starts with this, so that a missing or NULL method does not compile. */
#define PIECE_METHODS(write_, has_) .write = &(write_), .has = &(has_)

#define TYPE(number, id, folder, ...) extern const struct piece_ops folder##_pieces;
#include "types/types.def"
#undef TYPE

/* The methods for elements with dots (store/dots.h). An effect of `kind` adds one. */
bool piecemeal_write_elements(struct checkpoint *c, const struct effect *base,
			      const struct entry *e, enum effect_kind kind);
bool piecemeal_has_element(struct piecemeal *v, struct effect *e);

/* Writes some of the libraries. True: all of them. */
bool checkpoint_libraries_go_on(struct checkpoint *c);

#endif
