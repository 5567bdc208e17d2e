/* The commit that this program was built from. */
#ifndef BULKHEAD_BASE_COMMIT_H
#define BULKHEAD_BASE_COMMIT_H

/* Twelve hexadecimal digits, with "-dirty" if files were changed; or "unknown". Only programs that
 * name COMMIT_SOURCE in their local.mk know it, so that a new commit links no others again. */
extern const char build_commit[];

#endif
