/* Changes to filters, for Redis replicas. Redis has no command for an edit, but the client's own
 * command sets the same bytes there. Any other change sends the whole value. */
#include "type.h"
#include "types/filter/store/mutate_filter.h"

static void translate(struct feed *f, const struct effect *e)
{
	const struct filter_cause *cause = e->context;
	if (cause == NULL || cause->name == NULL) {
		feed_resend(f, e);
	} else if (cause->is_complete) {
		feed_command(f, e, cause->name, cause->count);
		for (uint32_t i = 0; i < cause->count; i++)
			feed_bytes(f, cause->args[i].ptr, cause->args[i].len);
	}
}

const struct feed_type bloom_feed = { FEED_METHODS(translate), .probe = "BF.INFO" };
const struct feed_type cuckoo_feed = { FEED_METHODS(translate), .probe = "CF.INFO" };
const struct feed_type cms_feed = { FEED_METHODS(translate), .probe = "CMS.INFO" };
/* Its commands draw random numbers. */
const struct feed_type topk_feed = { FEED_METHODS(feed_resend), .probe = "TOPK.INFO" };
