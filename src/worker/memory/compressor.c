/* Scheduling of compression.
 *
 * Writes count the bytes that they store plain. Once those are worth a walk over the keyspace, and
 * have had time to become idle, a pass runs in short slices. If the shard needs a dictionary, the
 * pass also takes a sample, a trainer makes one of it, and a second pass moves all values to it.
 * So a shard normally has one dictionary, and for a while two. A full shard may have to keep more.
 */

#include <sys/param.h>
#include <time.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/tx.h"
#include "worker.h"

enum {
	SLICE_NS = 100000,
	SLICE_PERIODS = 2,        /* a pass takes at most 1/n of the worker's time */
	CATCH_UP_NS = 2000000,    /* slices that are later than this are dropped */
	SCAN_PERIODS = 32,        /* and looking at keys at most 1/n, over many passes */
	PASS_SHARE = 128,         /* of the data: less plain bytes are not worth a pass */
	LAST_RESORT_SHARE = 1024, /* the same if writes would be refused */
	LOAD_SHARE = 32,          /* and during recovery */
	DEFRAG_SHARE = 16,        /* of the data: a pass that saves more is followed by a defrag */
	/* The bytes of so many values of compression-min-size are worth a dictionary: 1 MiB. */
	TRAINING_VALUES = 16384,
	TRAINING_BYTES_MIN = 2048,
	PASSES_PER_TRAINING = 16, /* with a dictionary, 1/n of those bytes are worth a pass */
	SAMPLE_SHARE = 32,        /* of the shard's part of node-memory */
	SAMPLE_BYTES_MIN = 64 << 10,
	SAMPLE_BYTES_MAX = 3 << 19,
	BETTER_SHARE = 20, /* a new dictionary must save 1/n more to be worth compressing again */
	DRIFT_SHARE = 8,   /* values that take 1/n more than after the training call for another */
	/* Of the data: growth that a full shard accepts to get rid of an old dictionary. */
	CREDIT_SHARE = 32,
	FUTILE_MAX = 6,       /* each futile training doubles the writes before the next */
	DICTIONARIES_MAX = 3, /* trained ones; more wait until a pass has freed one */
	/* Deleted values leave a dictionary at the latest when it is replaced for its age. */
	DICTIONARY_AGE_MS = 24 * 60 * 60 * 1000,
	LOAD_STEP_BYTES = 64 << 10,
	TRAINER_POLL_NS = 1000000,
};
#define WAKEUP_S 0.001
_Static_assert((int)SAMPLE_BYTES_MAX <= (int)TRAINER_RECORDS_MAX, "the trainer takes it");

static bool is_on(const struct worker *w)
{
	return w->shard.compression.is_on || w->shard.compression.is_loading_short;
}

static bool is_busy(const struct compressor *c)
{
	return c->is_passing || c->training.state != TRAINING_NONE;
}

static const struct dictionary *current(const struct worker *w)
{
	return dictionaries_of(&w->shard)->current;
}

/* ---- what is due ---- */

static uint64_t training_bytes(const struct worker *w)
{
	const uint64_t bytes = (uint64_t)w->shard.compression.min_bytes * TRAINING_VALUES;
	return MIN(MAX(bytes, TRAINING_BYTES_MIN), SAMPLE_BYTES_MAX);
}

static bool may_move_values(const struct worker *w)
{
	return current(w) == NULL || current(w)->id != w->compressor.crowded_id ||
	       compress_has_room_to_expand(&w->shard);
}

/* Values that await lazy freeing are out of a pass's reach. A checkpoint that is being loaded keeps
 * bringing values with its own dictionaries, so those wait until the end. */
static bool has_outdated_values(const struct worker *w)
{
	const struct dictionary *d = current(w);
	return w->was_started && dictionaries_of(&w->shard)->count > (d != NULL) &&
	       lazyfree_pending(&w->shard) == 0 && may_move_values(w) &&
	       dictionaries_sum(&w->shard).values > (d != NULL ? d->use.values : 0);
}

static bool is_too_old(const struct worker *w, const struct dictionary *d)
{
	return w->was_started && d->len > 0 &&
	       w->shard.now_ms > d->origin.trained_ms + DICTIONARY_AGE_MS;
}

static double ratio_of(const struct dictionary *d)
{
	return d != NULL && d->use.values > 0
		       ? (double)d->use.stored_bytes / (double)d->use.plain_bytes
		       : 0;
}

static bool has_drifted(const struct worker *w)
{
	const double before = w->compressor.trained_ratio;
	return before > 0 && ratio_of(current(w)) > before + before / DRIFT_SHARE &&
	       w->page->stats.compress_written_bytes >= training_bytes(w);
}

/* The data may also have changed once as much has been written as the dictionary serves. */
static bool needs_training(const struct worker *w)
{
	const struct shard_stats *st = &w->page->stats;
	const struct dictionary *d = current(w);
	if (d == NULL)
		return st->compress_pending_bytes >= training_bytes(w) || has_outdated_values(w);
	const uint64_t served = MAX(d->use.plain_bytes / 2, training_bytes(w));
	return is_too_old(w, d) || has_drifted(w) ||
	       st->compress_written_bytes >> w->compressor.futile >= served;
}

/* Training takes a moment, in which fast writers could fill what is left. So a shard that is
 * filling up gets a dictionary before it has idle values, and keeps it without any. */
static bool prepares_for_shortage(const struct worker *w)
{
	return is_on(w) && compress_is_filling(&w->shard);
}

static bool has_plain_share(const struct worker *w, uint64_t share)
{
	return w->page->stats.compress_pending_bytes >=
	       MAX(memory_data_bytes(&w->shard) / share,
		   training_bytes(w) / (current(w) != NULL ? PASSES_PER_TRAINING : 1));
}

/* Returns true if the next pass should not wait for values to become idle. */
static bool is_hurried(const struct worker *w)
{
	if (current(w) == NULL)
		return prepares_for_shortage(w) && !w->compressor.found_too_little;
	return is_on(w) && compress_is_short(&w->shard) && needs_training(w);
}

static bool has_work(const struct worker *w)
{
	if (!is_on(w))
		return dictionaries_of(&w->shard)->count > 0 &&
		       compress_has_room_to_expand(&w->shard);
	return has_plain_share(w, PASS_SHARE) || has_outdated_values(w) ||
	       (current(w) != NULL && needs_training(w));
}

/* A better dictionary may save nothing, so only an import waits for one: its data has fitted
 * elsewhere. A cache keeps its hot values plain. */
bool compressor_can_make_room(const struct worker *w)
{
	if (!is_on(w) || !compress_is_short(&w->shard))
		return false;
	if (w->shard.takes_stored_data && (is_busy(&w->compressor) || has_drifted(w)))
		return true;
	return has_plain_share(w, w->was_started ? LAST_RESORT_SHARE : LOAD_SHARE) &&
	       w->page->stats.compress_pending_bytes >= 2 * compress_hot_allowance(&w->shard);
}

/* ---- passes ---- */

static uint64_t codec_ns(void)
{
	return codec_stats.compress_ns + codec_stats.expand_ns;
}

static uint64_t sample_bytes(const struct worker *w)
{
	const uint64_t part = w->shard.node_part_bytes / SAMPLE_SHARE;
	if (!is_on(w) || !needs_training(w))
		return 0;
	return part == 0 ? SAMPLE_BYTES_MAX : MIN(MAX(part, SAMPLE_BYTES_MIN), SAMPLE_BYTES_MAX);
}

static void begin_pass(struct worker *w)
{
	struct compressor *c = &w->compressor;
	compress_pass_init(&c->pass, &w->shard, sample_bytes(w));
	c->pass.moves_values = may_move_values(w);
	c->is_passing = true;
	c->begun_ms = clock_mono_ms();
	c->pending_bytes = w->page->stats.compress_pending_bytes;
	c->data_bytes = memory_data_bytes(&w->shard);
	c->retirements = dictionaries_of(&w->shard)->retirements;
	c->pass_ns = c->codec_ns = 0;
	if (ev_is_active(&c->wakeup))
		return;
	ev_timer_init(&c->wakeup, worker_on_wakeup, WAKEUP_S, WAKEUP_S);
	ev_timer_start(w->loop, &c->wakeup);
}

static void stop(struct worker *w)
{
	struct compressor *c = &w->compressor;
	compress_pass_fini(&c->pass);
	training_end(&c->training);
	c->is_passing = false;
	if (c->trained_ratio == 0)
		c->trained_ratio = ratio_of(current(w));
	ev_timer_stop(w->loop, &c->wakeup);
}

static void use_empty_dictionary(struct worker *w)
{
	tx_begin(&w->shard);
	dictionaries_use_empty(&w->shard);
	tx_commit(&w->shard);
}

/* A checkpoint that is being loaded names dictionaries before their values. */
static void free_unused(struct worker *w)
{
	if (!w->was_started || dictionaries_of(&w->shard)->count == 0)
		return;
	tx_begin(&w->shard);
	dictionaries_free_unused(&w->shard, prepares_for_shortage(w));
	tx_commit(&w->shard);
}

static unsigned trained_in_use(const struct worker *w)
{
	unsigned count = 0;
	for (unsigned slot = 0; slot < DICTIONARY_SLOTS; slot++) {
		const struct dictionary *d = dictionaries_of(&w->shard)->slot[slot];
		count += d != NULL && d->len > 0 && d->use.values > 0;
	}
	return count;
}

static void end_pass(struct worker *w)
{
	struct compressor *c = &w->compressor;
	struct shard_stats *st = &w->page->stats;
	const uint64_t data = memory_data_bytes(&w->shard);
	const uint64_t pause_ms =
		(c->pass_ns - MIN(c->codec_ns, c->pass_ns)) * SCAN_PERIODS / 1000000;
	const bool is_ample = c->pass.sample.records.len >= c->pass.sample.bytes_max / 4;
	const bool trains = is_on(w) && c->pass.sample.bytes_max != 0 &&
			    (current(w) != NULL || c->pass.idle_bytes >= training_bytes(w) ||
			     has_outdated_values(w) || (prepares_for_shortage(w) && is_ample));
	c->rested_ms = clock_mono_ms() + pause_ms;
	c->not_before_ms = clock_mono_ms() + w->shard.compression.idle_s * 1000ull;
	if (c->pass.has_kept_values && current(w) != NULL) {
		c->crowded_id = current(w)->id;
		c->crowded_lsn = w->page->log.committed;
	}
	c->found_too_little = prepares_for_shortage(w) && !trains;
	/* Without a dictionary the pass has left the idle values as they were. */
	if (is_on(w) && (current(w) != NULL || !trains))
		st->compress_pending_bytes += c->pass.hot_bytes - c->pending_bytes;
	if (c->data_bytes > data + data / DEFRAG_SHARE)
		defragger_hurry(w);
	if (trains) {
		st->compress_written_bytes = 0;
		c->trained_ratio = 0;
	}
	if (trains && trained_in_use(w) < DICTIONARIES_MAX) {
		training_begin(&c->training, w->generation, current(w), &c->pass.sample.records);
		compress_pass_fini(&c->pass);
		c->is_passing = false;
		return;
	}
	stop(w);
	if (trains && current(w) == NULL) {
		use_empty_dictionary(w);
		begin_pass(w);
	}
}

/* Returns the time at which the slice ended. */
static uint64_t run_slice(struct worker *w, uint64_t begun_ns)
{
	enum { STEPS_PER_LOOK = 16 }; /* at the clock, unless a step has used zstd */
	struct compressor *c = &w->compressor;
	const uint64_t begun_codec_ns = codec_ns();
	uint64_t now_ns = begun_ns;
	bool has_more = true;
	for (unsigned n = 1; has_more && now_ns < begun_ns + SLICE_NS; n++) {
		const uint64_t before = codec_ns();
		has_more = compress_pass_step(&c->pass);
		if (n % STEPS_PER_LOOK == 0 || codec_ns() != before || !has_more)
			now_ns = clock_mono_ns();
	}
	const uint64_t in_codec_ns = MIN(codec_ns() - begun_codec_ns, now_ns - begun_ns);
	c->pass_ns += now_ns - begun_ns;
	c->codec_ns += in_codec_ns;
	codec_stats.compress_ns += now_ns - begun_ns - in_codec_ns; /* the walk counts too */
	/* The freed blocks leave gaps in many chunks, and the new ones may need others. */
	if (w->was_started)
		defragger_pay_for_growth(w);
	if (!has_more)
		end_pass(w);
	return now_ns;
}

/* ---- dictionaries ---- */

static bool is_worth_adopting(const struct worker *w, const struct trainer_result *r)
{
	if (r->audience != w->clock->dictionary_audience)
		return false;
	return current(w) == NULL || is_too_old(w, current(w)) ||
	       r->new_bytes < r->current_bytes - r->current_bytes / BETTER_SHARE;
}

static bool adopt(struct worker *w, const struct training *t)
{
	struct shard *sh = &w->shard;
	const struct dictionary_origin origin = { sh->now_ms, t->result.audience };
	if (t->state != TRAINING_DONE || !is_worth_adopting(w, &t->result) ||
	    !arena_has_room_for_block(sh, sizeof(struct dictionary) + TRAINER_DICTIONARY_MAX))
		return false;
	tx_begin(sh);
	const int slot =
		dictionaries_add(sh, training_dictionary(t), t->result.dictionary_len, origin);
	if (slot >= 0)
		dictionaries_make_current(sh, (unsigned)slot);
	tx_commit(sh);
	return slot >= 0;
}

/* Without a trainer, values are compressed with the empty dictionary. */
static void follow_training(struct worker *w)
{
	struct compressor *c = &w->compressor;
	training_go_on(&c->training);
	if (c->training.state != TRAINING_DONE && c->training.state != TRAINING_FAILED)
		return;
	w->page->stats.trainings++;
	if (c->training.state == TRAINING_DONE)
		w->page->stats.compress_us += c->training.result.cpu_us;
	else
		log_warn("shard %u: no compression dictionary could be trained", w->index);
	const bool is_adopted = adopt(w, &c->training);
	const bool lacks_one = current(w) == NULL || is_too_old(w, current(w));
	c->futile = is_adopted ? 0 : MIN(c->futile + 1, FUTILE_MAX);
	stop(w);
	if (lacks_one)
		use_empty_dictionary(w);
	if (!is_adopted && !lacks_one)
		return;
	begin_pass(w);
	/* Only this pass gets the credit, or the data would grow again after each restart. */
	if (w->shard.compression.is_cache || !memory_is_over(&w->shard))
		c->pass.credit_bytes = memory_data_bytes(&w->shard) / CREDIT_SHARE;
}

/* A flush, or a change of the users, voids the sample as well as the dictionary. */
static void follow_retirement(struct worker *w)
{
	struct shard *sh = &w->shard;
	const struct dictionary *d = current(w);
	if (d != NULL && d->len > 0 && d->origin.audience != w->clock->dictionary_audience) {
		tx_begin(sh);
		dictionaries_retire(sh);
		tx_commit(sh);
	}
	if (is_busy(&w->compressor) &&
	    w->compressor.retirements != dictionaries_of(sh)->retirements)
		stop(w);
}

/* ---- the worker's calls ---- */

void compressor_apply_settings(struct worker *w)
{
	struct compression *c = &w->shard.compression;
	if (c->is_on != w->settings.compression && is_busy(&w->compressor))
		stop(w);
	if (w->was_started && (uint32_t)w->settings.compression_min_size < c->min_bytes)
		w->page->stats.compress_pending_bytes += memory_data_bytes(&w->shard);
	c->is_on = w->settings.compression;
	c->min_bytes = (uint32_t)w->settings.compression_min_size;
	c->idle_s = (uint32_t)w->settings.compression_idle_seconds;
	c->is_cache = settings_is_cache(&w->settings);
	w->compressor.not_before_ms =
		MIN(w->compressor.not_before_ms, clock_mono_ms() + c->idle_s * 1000ull);
}

static void publish(struct worker *w)
{
	struct codec_stats *told = &w->compressor.published;
	struct shard_stats *st = &w->page->stats;
	const struct dictionary_use use = dictionaries_sum(&w->shard);
	st->compressed_values = use.values;
	st->compressed_plain_bytes = use.plain_bytes;
	st->compressed_stored_bytes = use.stored_bytes;
	st->dictionaries = dictionaries_of(&w->shard)->count;
	st->compress_us += codec_stats.compress_ns / 1000 - told->compress_ns / 1000;
	st->expand_us += codec_stats.expand_ns / 1000 - told->expand_ns / 1000;
	st->expansions += codec_stats.expansions - told->expansions;
	*told = codec_stats;
}

void compressor_tick(struct worker *w)
{
	struct compressor *c = &w->compressor;
	const uint64_t now_ms = clock_mono_ms();
	w->shard.compression.is_loading_short = false;
	follow_retirement(w);
	if (!is_busy(c)) {
		free_unused(w);
		if (!has_work(w))
			c->not_before_ms = MAX(c->not_before_ms,
					       now_ms + w->shard.compression.idle_s * 1000ull);
		else if (now_ms >= c->rested_ms && (now_ms >= c->not_before_ms || is_hurried(w)))
			begin_pass(w);
	}
	if (compressor_can_make_room(w) && !is_busy(c))
		begin_pass(w);
	codec_tick(now_ms);
	publish(w);
}

bool compressor_step(struct worker *w)
{
	struct compressor *c = &w->compressor;
	if (!is_busy(c))
		return false;
	const uint64_t now_ns = clock_mono_ns();
	follow_retirement(w);
	if (now_ns < c->next_slice_ns || !is_busy(c))
		return false;
	shard_set_clock(&w->shard, clock_real_ms());
	if (!c->is_passing) {
		c->next_slice_ns = now_ns + TRAINER_POLL_NS / 2;
		follow_training(w);
		return false;
	}
	c->next_slice_ns = MAX(c->next_slice_ns, now_ns - CATCH_UP_NS);
	/* A very long slice was preempted, and has not used that time. */
	const uint64_t took_ns = run_slice(w, now_ns) - now_ns;
	c->next_slice_ns += MIN(took_ns, CATCH_UP_NS) * SLICE_PERIODS;
	return true;
}

void compressor_make_room(struct worker *w)
{
	struct compressor *c = &w->compressor;
	crashpage_beat(w->crash);
	follow_retirement(w);
	if (!is_busy(c))
		begin_pass(w);
	if (c->is_passing) {
		(void)run_slice(w, clock_mono_ns());
		return;
	}
	nanosleep(&(struct timespec){ .tv_nsec = TRAINER_POLL_NS }, NULL);
	training_take_link(&c->training);
	follow_training(w);
}

/* Returns true if writes must wait for the first dictionary. A client's do if the data has grown
 * much while it is being made. An import stops at its first refused write, and can fill a small
 * node between two ticks. So it waits from half of the limit, where the trainer still has room. */
static bool outruns_training(const struct worker *w)
{
	enum { GROWTH_SHARE = 16 };
	const struct compressor *c = &w->compressor;
	const struct compress_sample *s = &c->pass.sample;
	if (current(w) != NULL || !is_on(w))
		return false;
	if (w->shard.takes_stored_data && is_hurried(w) && (is_busy(c) || has_work(w)))
		return true;
	return is_busy(c) && compress_is_short(&w->shard) &&
	       (!c->is_passing || s->records.len > s->bytes_max / 4) &&
	       memory_data_bytes(&w->shard) > c->data_bytes + c->data_bytes / GROWTH_SHARE;
}

void compressor_await_dictionary(struct worker *w)
{
	enum { REQUEST_MS = 100, TRAINING_MS = 3000 }; /* the trainer may hang */
	if (!outruns_training(w))
		return;
	if (!is_busy(&w->compressor))
		begin_pass(w);
	const uint64_t end_ms =
		MIN(clock_mono_ms() + REQUEST_MS, w->compressor.begun_ms + TRAINING_MS);
	while (outruns_training(w) && clock_mono_ms() < end_ms)
		compressor_make_room(w);
}

/* Half of node-memory leaves room for the other processes, and for the gaps of freed values. With
 * compression off and no sign that it was on, it is the last resort against a start that fails. */
static bool is_load_near_limit(const struct worker *w)
{
	const bool is_wanted = w->settings.compression || dictionaries_of(&w->shard)->count > 0;
	const uint64_t maxmemory = w->settings.maxmemory, node_memory = w->clock->memory.limit;
	uint64_t data = memory_data_bytes(&w->shard);
	for (unsigned s = 0; s < w->shards; s++)
		data += s == w->index ? 0 : w->peers[s].page->usage.data_bytes;
	return (maxmemory != 0 && data > maxmemory / 8 * (is_wanted ? 6 : 9)) ||
	       (node_memory != 0 && data > node_memory / 8 * (is_wanted ? 4 : 7));
}

void compressor_follow_load(struct worker *w)
{
	struct compressor *c = &w->compressor;
	const uint64_t data = memory_data_bytes(&w->shard);
	if (w->shard.tx.is_open ||
	    data / LOAD_STEP_BYTES == c->load_checked_bytes / LOAD_STEP_BYTES)
		return;
	if (data > w->page->usage.data_bytes)
		store_if_changed(&w->page->usage.data_bytes, data);
	w->shard.compression.is_loading_short |= is_load_near_limit(w);
	while (w->shard.compression.is_loading_short && !w->is_stopping &&
	       (compressor_can_make_room(w) || is_busy(c) ||
		(current(w) != NULL && needs_training(w)))) {
		compressor_make_room(w);
		w->hooks.read_control_while_loading(w);
	}
	c->load_checked_bytes = memory_data_bytes(&w->shard);
	if (c->load_checked_bytes < data)
		store_if_changed(&w->page->usage.data_bytes, c->load_checked_bytes);
}
