/* Which changes of settings reload the certificates. */
#include "settings-local.h"

#include <string.h>

static bool has_tls_prefix(const char *text, size_t len)
{
	return (len >= 4 && memcmp(text, "tls-", 4) == 0) ||
	       (len >= 14 && memcmp(text, "cluster-secret", 14) == 0);
}

void settings_encode_tls_reload(const struct settings *old, const struct settings *next,
				const struct settings_text *args, size_t n_args, struct buf *out)
{
	for (size_t i = 0; i < n_args; i += 2) {
		int id = settings_find(args[i].data, args[i].len);
		const char *name = id >= 0 ? settings_rows[id].name : "";

		if (has_tls_prefix(name, strlen(name)) &&
		    settings_equal(old, next, (enum settings_id)id)) {
			settings_format_line(next, (enum settings_id)id, out);
			buf_append(out, "\n", 1);
		}
	}
}

bool settings_changes_name_tls(const char *text, size_t len)
{
	return has_tls_prefix(text, len) || memmem(text, len, "\ntls-", 5) != NULL ||
	       memmem(text, len, "\ncluster-secret", 15) != NULL;
}
