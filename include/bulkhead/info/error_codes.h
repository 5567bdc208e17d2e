/* Tells the server's own error codes from those that scripts make up. Any process. */
#ifndef BULKHEAD_INFO_ERROR_CODES_H
#define BULKHEAD_INFO_ERROR_CODES_H

#include <stdbool.h>
#include <stddef.h>

/* Returns true if the `n` bytes are the first word of an error that the server itself sends. Any
 * other code is a script's text, which often begins with the name of a key. */
bool error_code_is_builtin(const char *code, size_t n);

#endif
