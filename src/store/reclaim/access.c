/* When and how often a key was used: three bytes in each entry. Worker only.
 *
 *   LRU policies (and noeviction)   24 bits: seconds, wraps after 194 days as in Redis
 *   LRM policies                    the same, of the last write
 *   LFU policies                    16 bits: minutes of the last access | 8 bits: log. counter
 *
 * The word is no part of the dataset's meaning: no effect is emitted, no stamp is given, and direct
 * readers do not look at it, so seq is left alone. After a change of the policy's kind the old
 * words are read the other way, which is as good as random until the keys are used again. */
#include "keyspace/mutate-local.h"

#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"

enum {
	LFU_INIT = 5, /* counter of a new key: it must live long enough to be used again */
	LFU_MAX = 255,
};

static uint32_t lru_clock(const struct shard *sh)
{
	return (uint32_t)(sh->now_ms / 1000) & ENTRY_LRU_MASK;
}

static uint16_t lfu_clock(const struct shard *sh)
{
	return (uint16_t)(sh->now_ms / 60000);
}

static void store_lru(uint8_t word[3], uint32_t seconds)
{
	word[0] = (uint8_t)seconds;
	word[1] = (uint8_t)(seconds >> 8);
	word[2] = (uint8_t)(seconds >> 16);
}

static void store_lfu(uint8_t word[3], uint16_t minutes, unsigned counter)
{
	word[0] = (uint8_t)minutes;
	word[1] = (uint8_t)(minutes >> 8);
	word[2] = (uint8_t)counter;
}

static unsigned lfu_decayed(const struct shard *sh, const uint8_t word[3])
{
	uint16_t minutes = (uint16_t)(word[0] | word[1] << 8);
	uint16_t elapsed = (uint16_t)(lfu_clock(sh) - minutes);
	unsigned periods = sh->lfu_decay_minutes != 0 ? elapsed / sh->lfu_decay_minutes : 0;
	return periods >= word[2] ? 0 : word[2] - periods;
}

/* One more use raises the counter with a probability that falls with its height. */
static unsigned lfu_raised(struct shard *sh, unsigned counter)
{
	if (counter == LFU_MAX)
		return counter;
	uint64_t height = counter > LFU_INIT ? counter - LFU_INIT : 0;
	uint64_t odds = height * sh->lfu_log_factor + 1;
	return counter + (shard_random(sh) % odds == 0);
}

void access_word(struct shard *sh, const uint8_t *old, uint8_t out[3])
{
	if (!evict_policy_is_lfu(sh->policy))
		store_lru(out, lru_clock(sh));
	else if (old == NULL)
		store_lfu(out, lfu_clock(sh), LFU_INIT);
	else
		store_lfu(out, lfu_clock(sh), lfu_raised(sh, lfu_decayed(sh, old)));
}

/* LFU knows only the minute. A key that was never read has its first counter. */
bool access_is_recent(const struct shard *sh, const struct entry *e, uint32_t seconds)
{
	if (!evict_policy_is_lfu(sh->policy))
		return entry_idle_seconds(e, sh->now_ms) < seconds;
	const uint16_t minutes = (uint16_t)(lfu_clock(sh) - (e->lru[0] | e->lru[1] << 8));
	return seconds > 0 && e->lru[2] > LFU_INIT + 1 && minutes <= seconds / 60 + 1;
}

static void store_word(struct shard *sh, struct entry *e, const uint8_t word[3])
{
	if (memcmp(e->lru, word, sizeof(e->lru)) == 0)
		return;
	tx_touch_quiet(sh, e->lru, sizeof(e->lru));
	memcpy(e->lru, word, sizeof(e->lru));
}

void mut_touch_access(struct shard *sh, struct entry *e)
{
	uint8_t word[3];
	if (evict_policy_is_lrm(sh->policy))
		return;
	access_word(sh, e->lru, word);
	store_word(sh, e, word);
}

void mut_note_read(struct shard *sh, unsigned db, const struct key *k, struct entry *e)
{
	uint8_t old[sizeof(e->lru)];
	memcpy(old, e->lru, sizeof(old));
	mut_touch_access(sh, e);
	if (value_has_compressed(e))
		compress_note_read(sh, db, k);
	if (replicated_is_recording(sh) && memcmp(old, e->lru, sizeof(old)) != 0)
		sh->recording.recorder->accessed(sh, db, k, e);
}

uint64_t entry_idle_ms(const struct shard *sh, const struct entry *e)
{
	return (uint64_t)entry_idle_seconds(e, sh->now_ms) * 1000;
}

unsigned entry_lfu(const struct shard *sh, const struct entry *e)
{
	return lfu_decayed(sh, e->lru);
}

void mut_set_idle(struct shard *sh, struct entry *e, uint64_t idle_seconds)
{
	uint8_t word[3];
	uint32_t idle = idle_seconds < ENTRY_LRU_MASK ? (uint32_t)idle_seconds : ENTRY_LRU_MASK;
	store_lru(word, (lru_clock(sh) - idle) & ENTRY_LRU_MASK);
	store_word(sh, e, word);
}

void mut_set_lfu(struct shard *sh, struct entry *e, unsigned freq)
{
	uint8_t word[3];
	store_lfu(word, lfu_clock(sh), freq < LFU_MAX ? freq : LFU_MAX);
	store_word(sh, e, word);
}
