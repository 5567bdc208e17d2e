/*
 * A restart asked for by an operator. The work is done by the policy; a job watches one slot after
 * the other, says what happens when, and goes on to the next slot only when the present one is up.
 * A running process is stopped only after a trial run of the program that is to replace it.
 * When one does not come up, the job ends there: a rolling restart must not spread a bad binary.
 */
#include "process/restart.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"

#include "admin/admin.h"
#include "gossip/sole_primary.h"
#include "process/handover.h"
#include "process/probe.h"
#include "process/roles.h"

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

static void ask(struct restart_job *job)
{
	struct slot *slot = job->slots[job->at];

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
	if (!job->is_now) {
		sole_primary_begin_pause(slot->sup);
		handover_ask(slot, (uint32_t)slot->sup->settings.restart_deadline_ms);
	}
	slot_event(slot, job->is_now ? SLOT_RESTART_NOW : SLOT_RESTART);
}

static void on_probed(struct supervisor *sup, uint64_t client_id, const char *error,
		      const char *output)
{
	struct admin_client *client = admin_find(sup, client_id);
	struct restart_job *job = client ? client->job : NULL;

	(void)output;
	if (!job)
		return;
	if (is_shutting_down(sup))
		error = "the node is stopping";
	if (!error) {
		ask(job);
		return;
	}
	log_warn("%s: restart refused: %s", slot_label(job->slots[job->at]), error);
	admin_err(client, "%s: not restarted: %s\n", slot_name(job->slots[job->at]), error);
	end_job(job, 1);
}

static void begin_slot(struct restart_job *job)
{
	struct slot *slot = job->slots[job->at];

	job->asked_ns = 0;
	if (slot->pid == 0)
		ask(job);
	else
		probe_role(slot->sup, slot->role, on_probed, job->client->id);
}

static void advance(struct restart_job *job)
{
	job->at++;
	if (job->at < job->n)
		begin_slot(job);
	else
		end_job(job, 0);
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
	struct admin *admin = slot->sup->admin;

	list_each_safe (it, &admin->clients) {
		struct admin_client *client = list_container(it, struct admin_client, link);

		if (client->job && client->job->asked_ns != 0 &&
		    client->job->slots[client->job->at] == slot)
			observe(client->job, slot, step);
	}
}

void restart_begin(struct admin_client *client, struct slot *const *slots, uint32_t n, bool is_now)
{
	struct restart_job *job = mem_calloc(1, sizeof(*job));

	BH_ASSERT(n > 0 && n <= SLOTS_MAX && !client->job);
	job->client = client;
	job->n = n;
	job->is_now = is_now;
	for (uint32_t i = 0; i < n; i++)
		job->slots[i] = slots[i];
	client->job = job;
	begin_slot(job);
}
