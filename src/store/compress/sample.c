/* Takes every nth value of a pass. Whenever the sample is full, every other record is dropped and n
 * doubles, so the sample is spread over the whole pass, however long that turns out to be. */
#include "compress/compress-local.h"

#include <sys/param.h>

#include "bulkhead/ipc/trainer.h"

bool sample_is_due(struct compress_sample *s)
{
	return s->bytes_max != 0 && s->seen++ % (1ull << s->halvings) == 0;
}

static void halve(struct compress_sample *s)
{
	size_t kept = 0;
	bool keeps = true;
	for (size_t at = 0, len; at < s->records.len; at += len, keeps = !keeps) {
		struct trainer_record record;
		memcpy(&record, s->records.data + at, sizeof(record));
		len = sizeof(record) + record.key_len + record.value_len;
		if (keeps) {
			memmove(s->records.data + kept, s->records.data + at, len);
			kept += len;
		}
	}
	s->records.len = kept;
	s->halvings++;
}

void sample_add(const struct revision *r, const uint8_t *plain, uint64_t len)
{
	struct compress_sample *s = &r->pass->sample;
	const struct key *k = &r->key;
	if (k->len > TRAINER_KEY_MAX)
		return;
	const struct trainer_record record = { r->is_of_fields ? TRAINER_FIELD : TRAINER_STRING,
					       (uint16_t)k->len,
					       (uint16_t)MIN(len, TRAINER_VALUE_MAX) };
	while (s->records.len + sizeof(record) + record.key_len + record.value_len > s->bytes_max)
		halve(s);
	buf_append(&s->records, &record, sizeof(record));
	buf_append(&s->records, k->ptr, record.key_len);
	buf_append(&s->records, plain, record.value_len);
}
