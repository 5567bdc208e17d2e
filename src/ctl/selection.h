/* The keys that the command line selects with --match and --exact. A process has one selection. */
#ifndef BULKHEAD_CTL_SELECTION_H
#define BULKHEAD_CTL_SELECTION_H

#include <stdbool.h>
#include <stddef.h>

#define SELECTION_USAGE \
	"  --match PATTERN select the keys that match this pattern, as in KEYS\n" \
	"  --exact KEY     select this key; both options may be repeated\n" \
	"  --dry-run       list the selected keys that would be restored, and change nothing\n"

/* Both keep the pointer, and exit with a usage error if they cannot take the text. */
void selection_add_pattern(const char *pattern);
void selection_add_key(const char *key);

/* Returns true if either has been called. */
bool selection_is_given(void);
/* Returns true if one of the patterns or keys is for this name. */
bool selection_has(const char *name, size_t len);

#endif
