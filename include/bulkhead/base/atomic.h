/* Words that one process or thread publishes and others read. */
#ifndef BULKHEAD_BASE_ATOMIC_H
#define BULKHEAD_BASE_ATOMIC_H

#include <stdatomic.h>
#include <stdint.h>

/* Whoever loads a value also sees what was written before its store_release(). */
static inline uint64_t load_acquire(const _Atomic uint64_t *word)
{
	return atomic_load_explicit(word, memory_order_acquire);
}

static inline void store_release(_Atomic uint64_t *word, uint64_t value)
{
	atomic_store_explicit(word, value, memory_order_release);
}

/* Stores only a changed value, so that the line stays in the readers' caches. */
static inline void store_if_changed(_Atomic uint64_t *word, uint64_t value)
{
	if (atomic_load_explicit(word, memory_order_relaxed) != value)
		store_release(word, value);
}

#endif
