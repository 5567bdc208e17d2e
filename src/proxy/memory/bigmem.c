#include "memory/memory.h"

#include <stdint.h>
#include <sys/mman.h>

#include "bulkhead/base/list.h"
#include "bulkhead/base/mem.h"

enum { SLICE_BYTES = 8 << 20 };

struct leaving {
	struct list link;
	uint8_t *memory;
	size_t bytes;
};

static struct list leaving = { &leaving, &leaving };

void *bigmem_take(size_t bytes)
{
	void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE,
			    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	return memory == MAP_FAILED ? NULL : memory;
}

void bigmem_give(void *memory, size_t bytes)
{
	if (bytes <= SLICE_BYTES) {
		munmap(memory, bytes);
		return;
	}
	struct leaving *l = mem_alloc(sizeof(*l));
	l->memory = memory;
	l->bytes = bytes;
	list_append(&leaving, &l->link);
}

bool bigmem_step(void)
{
	if (list_empty(&leaving))
		return false;
	struct leaving *l = list_container(leaving.next, struct leaving, link);
	size_t n = l->bytes < SLICE_BYTES ? l->bytes : SLICE_BYTES;
	munmap(l->memory, n);
	l->memory += n;
	l->bytes -= n;
	if (l->bytes == 0) {
		list_remove(&l->link);
		mem_free(l);
	}
	return !list_empty(&leaving);
}
