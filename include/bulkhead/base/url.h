/* The "USER:PASSWORD@" part of a URL, which must not reach logs or clients. Any process. */
#ifndef BULKHEAD_BASE_URL_H
#define BULKHEAD_BASE_URL_H

#include <stdbool.h>

/*
 * Both change `url` in place and never make it longer. The part is taken to end at the last '@',
 * because secret keys contain unescaped '/'.
 */

/* Leaves at most "***@" of it. */
void url_mask_userinfo(char *url);
/* Removes it. False if there was none. */
bool url_strip_userinfo(char *url);

#endif
