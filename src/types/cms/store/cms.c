#include "types/cms/store/cms.h"

#include "bulkhead/base/murmur.h"

struct cms_header cms_header(const struct filter *f)
{
	struct cms_header h;
	filter_read(f, FILTER_HEADER, 0, sizeof(h), &h);
	return (struct cms_header){ filter_clamp(h.width, FILTER_TABLE_BYTES_MAX),
				    filter_clamp(h.depth, CMS_DEPTH_MAX) };
}

uint64_t cms_total(const struct filter *f)
{
	uint64_t total;
	filter_read(f, CMS_TOTAL, 0, sizeof(total), &total);
	return total;
}

uint64_t cms_plan_bytes(const struct cms_header *h)
{
	if (h->width > FILTER_TABLE_BYTES_MAX || h->depth > CMS_DEPTH_MAX)
		return 0;
	const uint64_t bytes = h->width * h->depth * sizeof(uint32_t);
	return bytes <= FILTER_TABLE_BYTES_MAX ? bytes : 0;
}

void cms_create(struct filter_editor *ed, const struct cms_header *h, uint64_t total)
{
	filter_clear(ed, TYPE_CMS);
	filter_grow(ed, FILTER_HEADER, sizeof(*h));
	filter_write(ed, FILTER_HEADER, 0, h, sizeof(*h));
	filter_grow(ed, CMS_TOTAL, sizeof(total));
	filter_write(ed, CMS_TOTAL, 0, &total, sizeof(total));
	filter_grow(ed, CMS_COUNTERS, cms_plan_bytes(h));
}

static uint64_t counter_offset(const struct cms_header *h, uint32_t row, const uint8_t *item,
			       size_t len)
{
	return (row * h->width + murmur32(item, len, row) % h->width) * sizeof(uint32_t);
}

uint32_t cms_estimate(const struct filter *f, const uint8_t *item, size_t len)
{
	const struct cms_header h = cms_header(f);
	uint32_t least = UINT32_MAX, count;
	for (uint32_t row = 0; row < h.depth; row++) {
		filter_read(f, CMS_COUNTERS, counter_offset(&h, row, item, len), sizeof(count),
			    &count);
		least = count < least ? count : least;
	}
	return least;
}

uint32_t cms_add(struct filter_editor *ed, const uint8_t *item, size_t len, uint64_t amount)
{
	const struct cms_header h = cms_header(ed->value);
	uint32_t least = UINT32_MAX, count;
	for (uint32_t row = 0; row < h.depth; row++) {
		const uint64_t offset = counter_offset(&h, row, item, len);
		filter_read(ed->value, CMS_COUNTERS, offset, sizeof(count), &count);
		/* Replication relies on the edit being exactly what was added. */
		const uint32_t room = UINT32_MAX - count,
			       added = amount < room ? (uint32_t)amount : room;
		filter_write(ed, CMS_COUNTERS, offset, &added, sizeof(added));
		least = count + added < least ? count + added : least;
	}
	filter_write(ed, CMS_TOTAL, 0, &amount, sizeof(amount));
	return least;
}
