/*
 * Defaults, and the values that are computed from the machine and from other values.
 *
 * A setting whose text is "auto" is marked is_auto and computed by settings_resolve(), which the
 * supervisor calls once everything that an operator wrote has been applied. So a computed value
 * follows the written ones: a lower maxmemory needs fewer shards.
 */
#include "settings-local.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/colocate.h"
#include "bulkhead/base/machine.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/pools.h"

#define GIB (1ull << 30)
#define MIB (1ull << 20)
#define SPIN_USEC 50    /* above the time in which a sleeping worker or local client responds */
#define SPIN_CPUS_MIN 2 /* on one CPU, a wake-up needs no interrupt and is cheap */
#define BYTES_PER_CPU (16 * MIB)   /* so that idle roles take at most a quarter of node-memory */
#define BYTES_PER_SHARD (64 * GIB) /* fit the largest arena, whatever the sizes of the values */

void settings_init_fixed(struct settings *s)
{
	char reason[SETTINGS_REASON_MAX];

	memset(s, 0, sizeof(*s));
	for (int id = 0; id < SETTINGS_COUNT; id++)
		if (!settings_set_row(s, (enum settings_id)id, settings_rows[id].default_text,
				      reason))
			panic("default of setting %s: %s", settings_rows[id].name, reason);
}

static int clamp(int v, int min, int max)
{
	return v < min ? min : v > max ? max : v;
}

/* Without a limit on the data, the machine's memory is the limit. Rounds up. Eight times, because a
 * value just too long for a small block takes that much address space, though not memory. */
static int auto_arena_gib(const struct settings *s, const struct settings_machine *m)
{
	uint64_t bytes = s->maxmemory != 0 ? s->maxmemory : m->memory_bytes;
	uint64_t gib = bytes / GIB + (bytes % GIB != 0);

	return gib >= 64 ? 512 : clamp((int)gib * 8, 64, 512);
}

/* Each further shard makes requests with several keys dearer, so CPUs add none. Two isolate faults,
 * and more are needed only to hold the data. */
static int auto_shards(const struct settings *s, const struct settings_machine *m)
{
	uint64_t bytes = m->memory_bytes;

	if (s->node_memory != 0 && s->node_memory < bytes)
		bytes = s->node_memory;
	if (s->maxmemory != 0 && s->maxmemory < bytes)
		bytes = s->maxmemory;
	return clamp((int)(bytes / BYTES_PER_SHARD) + (bytes % BYTES_PER_SHARD != 0), 2, 64);
}

/* A small container without a CPU limit sees all CPUs of its host. */
static int usable_cpus(const struct settings *s, const struct settings_machine *m)
{
	uint64_t affordable = s->node_memory / BYTES_PER_CPU;

	return s->node_memory != 0 && affordable < (uint64_t)m->cpus ? (int)affordable : m->cpus;
}

static uint64_t auto_backlog_bytes(const struct settings *s)
{
	uint64_t bytes = pool_limit(POOL_BACKLOG, s->node_memory) / MIB * MIB;

	return bytes > MIB ? bytes : MIB;
}

bool settings_follow_memory(struct settings *s, uint64_t memory_bytes)
{
	const uint64_t node_memory = s->node_memory, maxmemory = s->maxmemory;

	if (s->is_auto[SETTING_ID_node_memory])
		s->node_memory = memory_bytes / MIB * MIB;
	if (s->is_auto[SETTING_ID_maxmemory])
		s->maxmemory = memory_bytes / MIB * 3 / 4 * MIB;
	return s->node_memory != node_memory || s->maxmemory != maxmemory;
}

void settings_resolve_for(struct settings *s, const struct settings_machine *m)
{
	const bool *is_auto = s->is_auto;

	(void)settings_follow_memory(s, m->memory_bytes);
	if (is_auto[SETTING_ID_proxies])
		s->proxies = clamp(usable_cpus(s, m) / 2, 1, 16);
	if (is_auto[SETTING_ID_spin_usec])
		s->spin_usec = m->cpus >= SPIN_CPUS_MIN ? SPIN_USEC : 0;
	if (is_auto[SETTING_ID_shards])
		s->shards = auto_shards(s, m);
	if (is_auto[SETTING_ID_peer_backlog_size])
		s->peer_backlog_size = auto_backlog_bytes(s);
	if (is_auto[SETTING_ID_colocate])
		strcpy(s->colocate,
		       cluster_mode(s).has_cluster_protocol ? COLOCATE_NONE : COLOCATE_OF_NEW_DATA);
	if (is_auto[SETTING_ID_replicate_users]) /* an existing cluster may differ */
		s->replicate_users = cluster_mode(s).is_member;
	if (is_auto[SETTING_ID_arena_gib])
		s->arena_gib = auto_arena_gib(s, m);
}

void settings_resolve(struct settings *s)
{
	struct settings_machine m;

	settings_machine_read("", &m);
	if (s->is_auto[SETTING_ID_node_id]) {
		char host_name[HOST_NAME_MAX + 1] = "";

		(void)gethostname(host_name, sizeof(host_name));
		s->node_id = settings_node_id_of_host(host_name);
	}
	settings_resolve_for(s, &m);
}

void settings_init_defaults(struct settings *s)
{
	settings_init_fixed(s);
	settings_resolve(s);
}

bool settings_accept_reload(const struct settings *old, struct settings *next, struct buf *errors)
{
	size_t errors_before = errors->len;

	for (int id = 0; id < SETTINGS_COUNT; id++) {
		const struct settings_row *row = &settings_rows[id];
		char from[SETTINGS_VALUE_MAX], to[SETTINGS_VALUE_MAX];

		if (!(row->flags & SETTING_IMMUTABLE))
			continue;
		if (old->is_auto[id] && next->is_auto[id])
			memcpy(settings_field(next, row), settings_field_const(old, row),
			       row->size);
		settings_get(old, (enum settings_id)id, from);
		settings_get(next, (enum settings_id)id, to);
		if (strcmp(from, to) == 0)
			continue;
		if (row->flags & SETTING_SENSITIVE)
			buf_printf(errors, "%s cannot change while the server runs\n", row->name);
		else
			buf_printf(errors,
				   "%s cannot change from '%s' to '%s' while the server runs\n",
				   row->name, from, to);
	}
	return errors->len == errors_before;
}
