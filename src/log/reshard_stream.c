#include "bulkhead/log/reshard_stream.h"

#include <string.h>

#include "bulkhead/store/arena.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/scripts.h"
#include "bulkhead/store/tx.h"

/* The text follows. */
struct script_head {
	uint8_t sha[HASH_SHA1_SIZE];
	uint32_t len;
	uint16_t is_kept, is_called;
};

void reshard_stream_put_head(const struct shard *sh, struct buf *out)
{
	const struct reshard_head head = { sh->limits, sh->policy, sh->lfu_log_factor,
					   sh->lfu_decay_minutes };
	buf_append(out, &head, sizeof(head));
}

void reshard_stream_apply_head(struct shard *sh, const struct reshard_head *head)
{
	sh->limits = head->limits;
	sh->policy = (enum evict_policy)head->policy;
	sh->lfu_log_factor = head->lfu_log_factor;
	sh->lfu_decay_minutes = head->lfu_decay_minutes;
}

static void put_script(const struct script_text *t, struct buf *out)
{
	struct script_head head = { .len = t->len,
				    .is_kept = t->is_kept,
				    .is_called = t->is_called };
	memcpy(head.sha, t->sha, sizeof(head.sha));
	buf_append(out, &head, sizeof(head));
	buf_append(out, t->bytes, t->len);
}

static void put_if_kept(void *item, void *out)
{
	if (((const struct script_text *)item)->is_kept)
		put_script(item, out);
}

/* In the order of scripts_copy(), which drops none. */
static void put_scripts(const struct scripts *s, struct buf *out)
{
	for (const struct script_text *t = s->lists[true].oldest; t != NULL; t = t->next)
		put_script(t, out);
	for (const struct script_text *t = s->lists[false].oldest; t != NULL; t = t->next)
		put_script(t, out);
	dict_each(&s->texts, put_if_kept, out);
}

void reshard_stream_put_tail(const struct shard *sh, struct buf *out)
{
	struct reshard_tail tail = { 0 };
	const size_t at = out->len;
	buf_append(out, &tail, sizeof(tail));
	put_scripts(scripts_of(sh), out);
	tail.script_bytes = out->len - at - sizeof(tail);
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		tail.epoch_start_ms[p] = replicated_epoch_start_ms(sh, p);
	memcpy(out->data + at, &tail, sizeof(tail));
}

static bool apply_scripts(struct shard *sh, const char *at, uint64_t left)
{
	for (struct script_head head; left >= sizeof(head);) {
		memcpy(&head, at, sizeof(head));
		if (head.len > left - sizeof(head))
			return false;
		(void)scripts_put(sh, head.sha, at + sizeof(head), head.len, head.is_kept != 0);
		if (head.is_called)
			scripts_use(sh, scripts_find(sh, head.sha));
		at += sizeof(head) + head.len;
		left -= sizeof(head) + head.len;
	}
	return left == 0;
}

/* No write was lost, so the partition continues its epoch, and peers see no recovery. The shard's
 * own epoch is a lower bound for those of its partitions. */
static void continue_epoch(struct shard *sh, unsigned partition, uint64_t start_ms)
{
	uint64_t *earliest_ms = &sh->arena->root->member.epoch_start_ms;
	mut_partition_epoch(sh, partition, start_ms);
	tx_touch(sh, earliest_ms, sizeof(*earliest_ms));
	if (*earliest_ms == 0 || start_ms < *earliest_ms)
		*earliest_ms = start_ms;
}

bool reshard_stream_apply_tail(struct shard *sh, const struct reshard_tail *tail,
			       const char *scripts, unsigned first, unsigned end)
{
	tx_begin(sh);
	for (unsigned p = first; p < end && replicated_membership(sh) != 0; p++)
		continue_epoch(sh, p, tail->epoch_start_ms[p]);
	const bool is_valid = apply_scripts(sh, scripts, tail->script_bytes);
	tx_commit(sh);
	return is_valid;
}
