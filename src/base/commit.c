/* The linker takes this file only for programs without the generated COMMIT_SOURCE. */
#include "bulkhead/base/commit.h"

const char build_commit[] = "unknown";
