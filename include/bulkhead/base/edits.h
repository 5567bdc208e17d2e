/* Edit scripts: the difference between two short, similar byte strings. Part of files. Any process.
 *
 *   script:  edit …, after which the rest of the old string is kept
 *   edit:    old bytes to keep u16 | old bytes to skip u8 | new bytes u8 | those bytes
 *
 * Numbers are little endian.
 */
#ifndef BULKHEAD_BASE_EDITS_H
#define BULKHEAD_BASE_EDITS_H

#include <stdbool.h>

#include "bulkhead/base/arg.h"

enum { EDITS_STRING_MAX = UINT16_MAX }; /* of both strings */

/* Returns how many of the `len` bytes at the start, or at the end, are equal. */
uint32_t edits_common_prefix(const uint8_t *a, const uint8_t *b, uint32_t len);
uint32_t edits_common_suffix(const uint8_t *a, const uint8_t *b, uint32_t len);

/* Writes a script that turns `from` into `to`, and returns its length. Returns 0 if they are equal
 * or it needs more than `cap` bytes. Takes linear time; the script need not be the shortest. */
uint32_t edits_find(struct arg from, struct arg to, uint8_t *script, uint32_t cap);

/* Returns false unless the script fits `from` and gives exactly `len` bytes. Trusts nothing. */
bool edits_apply(struct arg from, struct arg script, uint8_t *out, uint32_t len);

#endif
