/*
 * A restart asked for by an operator. The work is done by the policy; a job watches one slot after
 * the other, says what happens when, and goes on to the next slot only when the present one is up.
 * Each slot is one request of operations.h, whose check is a trial run of the new program.
 * When one does not come up, the job ends there: a rolling restart must not spread a bad binary.
 *
 * A newly installed program is used by the restarted slot alone, until its process is ready. Then
 * it becomes the node's program for that role. If the slot fails, it returns to the node's program.
 */
#include "process/process-local.h"

#include <stdio.h>
#include <sysexits.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/jobs/cluster.h"

#include "admin/admin-local.h"
#include "search/search-local.h"

#define REPLACED "its program cannot be opened or has just been replaced; try again"

static double ms_since(uint64_t then_ns)
{
	return (double)(clock_mono_ns() - then_ns) / 1e6;
}

static void end_job(struct restart_job *job, int code)
{
	struct admin_client *client = job->client;

	client->job = NULL;
	mem_free(job);
	admin_end(client, code);
}

/* Makes the slot start the probed program next. Returns false if that is no longer installed. */
static bool begin_trial(struct slot *slot, struct program_id probed)
{
	struct program *installed = program_open(spawn_program_name(slot->role));

	if (!installed || !program_id_equals(installed->id, probed)) {
		program_close(installed);
		return false;
	}
	program_close(slot->trial);
	slot->trial = installed;
	return true;
}

static void end_trial(struct slot *slot, bool is_ready)
{
	if (is_ready)
		programs_adopt(slot->trial);
	else
		program_close(slot->trial);
	slot->trial = NULL;
}

static void ask(struct admin_client *client)
{
	struct restart_job *job = client->job;
	struct slot *slot = job->slots[job->at];

	if (job->has_probed && !begin_trial(slot, job->probed)) {
		if (slot->pid != 0) {
			operation_refuse(client, 1, REPLACED, "");
			return;
		}
		admin_out(client, "%s: keeps the running version: " REPLACED "\n", slot_name(slot));
	}
	job->asked_ns = clock_mono_ns();
	if (slot->pid == 0)
		admin_out(job->client, "%s: is %s (%s); starting it\n", slot_name(slot),
			  slot_state_name(slot->policy.state), slot->reason);
	else if (slot->policy.state == SLOT_STOPPING)
		admin_out(job->client, "%s: is already stopping\n", slot_name(slot));
	else
		admin_out(job->client, "%s: %s (pid %d, generation %u)\n", slot_name(slot),
			  job->is_now ? "killed" : "asked to stop", (int)slot->pid,
			  slot->generation);
	log_info("%s: restart%s requested by an operator", slot_label(slot),
		 job->is_now ? " without waiting" : "");
	(void)handover_report_dropped(slot, NULL); /* of a restart that nobody has watched */
	if (!job->is_now) {
		sole_primary_begin_pause(&slot->sup->node);
		handover_ask(slot, (uint32_t)slot->sup->node.settings.restart_deadline_ms);
		if (slot->role == ROLE_SEARCH)
			saved_indexes_ask(slot->sup, SAVE_FOR_RESTART);
	}
	slot_event(slot, job->is_now ? SLOT_RESTART_NOW : SLOT_RESTART);
}

static enum operation kind_of(const struct restart_job *job, const struct slot *slot)
{
	if (job->is_now || slot->pid == 0 || !role_is_essential(slot->role))
		return OPERATION_RESTART_OTHER;
	return slot->role == ROLE_WORKER ? OPERATION_RESTART_WORKER : OPERATION_RESTART_PROXY;
}

static void on_probed(struct supervisor *sup, uint64_t client_id, const char *error,
		      const char *output)
{
	struct admin_client *client = operation_find_checking(client_id);
	char why[HANDOVER_WHY_MAX];

	(void)output;
	if (!client)
		return;
	const struct slot *slot = client->job->slots[client->job->at];

	if (error && slot->pid != 0) {
		operation_refuse(client, 1, error, "");
	} else if (client->operation.kind == OPERATION_RESTART_PROXY &&
		   !handover_has_room(sup, slot, why)) {
		operation_refuse(client, 1, why, "Or disconnect its clients with --now.\n");
	} else {
		if (error)
			admin_out(client, "%s: keeps the running version: %s\n", slot_name(slot),
				  error);
		client->job->has_probed = !error;
		operation_passed(client);
	}
}

/* Workers first: a proxy of the next version may expect more of them, never the reverse. */
static void choose_all_slots(struct restart_job *job, struct supervisor *sup)
{
	job->n = 0;
	job->shards = sup->node.shards;
	for (uint32_t i = 0; i < sup->node.shards; i++)
		job->slots[job->n++] = &sup->worker[i];
	for (uint32_t i = 0; i < sup->node.proxies; i++)
		job->slots[job->n++] = &sup->proxy[i];
	if (sup->node.has_gossip)
		job->slots[job->n++] = &sup->gossip;
	if (search_is_open(sup))
		job->slots[job->n++] = &sup->search;
}

static void check_slot(struct admin_client *client)
{
	struct restart_job *job = client->job;
	struct slot *slot = job->slots[job->at];

	/* A reshard may have ended during the wait. */
	if (job->is_rolling && job->at == 0)
		choose_all_slots(job, client->sup);
	if (slot->role == ROLE_WORKER && job->shards != client->sup->node.shards) {
		operation_refuse(client, EX_TEMPFAIL, "a reshard has replaced the workers", "");
		return;
	}
	const char *name = spawn_program_name(slot->role);
	const struct program *own = programs_get(name);

	job->has_probed = false;
	job->probed = program_identify(name);
	if (slot->pid == 0 && own && program_id_equals(own->id, job->probed))
		operation_passed(client);
	else
		probe_role(slot->sup, slot->role, on_probed, client->id);
}

static void begin_slot(struct restart_job *job)
{
	const struct slot *slot = job->slots[job->at];
	struct operation_request request = { .kind = kind_of(job, slot),
					     .check = check_slot,
					     .run = ask,
					     .is_continued = job->at > 0 };

	job->asked_ns = 0;
	snprintf(request.refusal, sizeof(request.refusal), "%s: not restarted", slot_name(slot));
	operation_begin(job->client, &request);
}

static void advance(struct restart_job *job)
{
	job->at++;
	if (job->at < job->n)
		begin_slot(job);
	else
		end_job(job, job->has_dropped_clients);
}

static void observe(struct restart_job *job, struct slot *slot, enum restart_step step)
{
	switch (step) {
	case RESTART_STOPPED:
		admin_out(job->client, "%s: stopped after %.1f ms: %s\n", slot_name(slot),
			  ms_since(job->asked_ns), slot->reason);
		break;
	case RESTART_STARTED:
		admin_out(job->client, "%s: started pid %d, generation %u, after %.1f ms\n",
			  slot_name(slot), (int)slot->pid, slot->generation,
			  ms_since(job->asked_ns));
		job->has_dropped_clients |= handover_report_dropped(slot, job->client);
		if (handover_connections(slot) > 0)
			admin_out(job->client, "%s: connections handed over: %u\n", slot_name(slot),
				  handover_connections(slot));
		break;
	case RESTART_READY:
		admin_out(job->client, "%s: ready after %.1f ms; pause %.1f ms\n", slot_name(slot),
			  ms_since(job->asked_ns),
			  slot->paused_ns != 0 ? ms_since(slot->paused_ns) : 0.0);
		advance(job);
		break;
	case RESTART_TROUBLE:
		admin_err(job->client, "%s: %s: %s\n", slot_name(slot),
			  slot_state_name(slot->policy.state), slot->reason);
		end_job(job, 1);
		break;
	}
}

void restart_observe(struct slot *slot, enum restart_step step)
{
	if (slot->trial && (step == RESTART_READY || step == RESTART_TROUBLE))
		end_trial(slot, step == RESTART_READY);
	for (struct admin_client *client = admin_next(NULL); client; client = admin_next(client)) {
		if (client->job && client->job->asked_ns != 0 &&
		    client->job->slots[client->job->at] == slot)
			observe(client->job, slot, step);
	}
}

void restart_begin(struct admin_client *client, struct slot *slot, bool is_now)
{
	const struct restart_job job = { .client = client,
					 .slots = { slot },
					 .n = 1,
					 .shards = client->sup->node.shards,
					 .is_now = is_now };

	BH_ASSERT(!client->job);
	client->job = mem_memdup(&job, sizeof(job));
	begin_slot(client->job);
}

void restart_begin_rolling(struct admin_client *client)
{
	BH_ASSERT(!client->job);
	client->job = mem_calloc(1, sizeof(*client->job));
	client->job->client = client;
	client->job->is_rolling = true;
	choose_all_slots(client->job, client->sup);
	begin_slot(client->job);
}
