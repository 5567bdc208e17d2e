#include "health/saturation.h"

#include <stdbool.h>

enum { WINDOW_MS = 10000, BUSY_US_PER_MS = 850, WARNING_MS = 60000 };

void saturation_note(struct saturation *s, uint64_t cpu_us, uint32_t elapsed_ms)
{
	s->window_ms += elapsed_ms;
	if (s->window_ms < WINDOW_MS)
		return;
	const bool is_busy = cpu_us >= s->cpu_us + s->window_ms * BUSY_US_PER_MS;

	*s = (struct saturation){ .cpu_us = cpu_us,
				  .busy_ms = is_busy ? s->busy_ms + s->window_ms : 0 };
}

uint64_t saturation_ms(const struct saturation *s)
{
	return s->busy_ms >= WARNING_MS ? s->busy_ms : 0;
}
