#include "config/deleted_users.h"

enum { BYTES_MAX = 256 << 10 };

static struct buf notices; /* sections, oldest first */

void deleted_users_add(const struct definition_notice *last)
{
	if (!last || !last->state.is_present)
		return;
	if (notices.len > BYTES_MAX)
		buf_clear(&notices);
	definition_put_section(&notices, last);
}

bool deleted_users_find(struct slice name, struct definition_notice *ret)
{
	struct wire in = wire_of(slice_of_buf(&notices));
	bool is_found = false;

	for (struct definition_notice n; definition_batch_next(&in, &n);) {
		if (slice_equals(n.name, name)) {
			*ret = n;
			is_found = true;
		}
	}
	return is_found;
}
