/* Taking requests in batches when many clients are at work.
 *
 * Waking a process is the dearest part of a short request: whoever wakes pays for it, the client
 * with its send, the proxy with its doorbell, the worker with its own. A proxy that sleeps until
 * the next byte comes is woken for nearly every request that 50 clients send one at a time, and
 * wakes a worker for each. So, as network cards do with their interrupts, it naps for a fixed
 * moment and then takes all that has come: requests and replies, which need no doorbell while it
 * only naps.
 *
 * A nap must not become what clients wait for. It is taken only while COALESCE_CLIENTS different
 * ones send something within a millisecond: if each waits for its answer before it sends again,
 * that many do not run dry in one nap. A few clients never see a nap, whatever their rate. Clients
 * that pipeline spread the cost of a wake-up over many commands anyway: they see one only while
 * workers have their requests. And if nothing comes in one, the proxy sleeps as usual next time.
 *
 * Nor must it keep a proxy from its work that has hardly the time for it: where clients ask faster
 * than it answers, nobody has to wake it anyway.
 */
#include "client/client.h"

#include <sys/prctl.h>
#include <time.h>

#include "bulkhead/base/clock.h"
#include "routing/routing.h"

enum {
	COALESCE_CLIENTS = 16,
	PIPELINE_COMMANDS = 4, /* per read, on average: these clients take batches themselves */
	SLACK_NS = 1000,
	LOOK_MS = 64, /* how often the proxy's own load is looked at */
	BUSY_PERCENT = 60,
};

/* Counts the clients that sent something in the current and in the last full window. */
struct window {
	unsigned shift; /* its length is 2^shift ms */
	uint64_t number;
	unsigned clients_now, clients_before;
};

static struct window short_window = { .shift = 0 }, long_window = { .shift = 4 };

void coalesce_start(void)
{
	(void)prctl(PR_SET_TIMERSLACK, SLACK_NS);
}

static void turn_window(struct window *w)
{
	const uint64_t number = proxy.mono_ms >> w->shift;
	if (number == w->number)
		return;
	w->clients_before = number == w->number + 1 ? w->clients_now : 0;
	w->clients_now = 0;
	w->number = number;
}

static void count_client(struct window *w, const struct client *c)
{
	turn_window(w);
	w->clients_now += c->active_ms >> w->shift != w->number;
}

static bool has_many_clients(struct window *w)
{
	turn_window(w);
	return w->clients_before >= COALESCE_CLIENTS || w->clients_now >= COALESCE_CLIENTS;
}

/* Stored only when it changes, because workers read its cache line. */
void coalesce_publish(void)
{
	_Atomic bool *word = &proxy.page->has_several_clients;
	turn_window(&long_window);
	const bool has_several = long_window.clients_before > 1 || long_window.clients_now > 1;
	if (atomic_load_explicit(word, memory_order_relaxed) != has_several)
		atomic_store_explicit(word, has_several, memory_order_relaxed);
}

void coalesce_note(const struct client *c)
{
	count_client(&short_window, c);
	count_client(&long_window, c);
	coalesce_publish();
}

/* Has the proxy worked for most of the time lately? */
static bool is_busy(void)
{
	static uint64_t looked_ns, cpu_ns;
	static bool is_busy;
	uint64_t now_ns = clock_mono_ns(), elapsed_ns = now_ns - looked_ns;
	if (elapsed_ns < LOOK_MS * 1000000ull)
		return is_busy;
	uint64_t cpu_now_ns = clock_thread_cpu_ns();
	is_busy = (cpu_now_ns - cpu_ns) * 100 > elapsed_ns * BUSY_PERCENT;
	looked_ns = now_ns;
	cpu_ns = cpu_now_ns;
	return is_busy;
}

/* Since this was asked last: has anything come, and is it worth gathering more of it? */
static bool is_worth_gathering(void)
{
	static uint64_t reads_before, commands_before;
	const struct proxy_stats *st = proxy_stats();
	uint64_t reads = st->reads - reads_before;
	uint64_t commands = st->commands_processed - commands_before;

	reads_before = st->reads;
	commands_before = st->commands_processed;
	return reads > 0 && (commands < reads * PIPELINE_COMMANDS || shards_in_flight() > 0);
}

bool coalesce_has_many_clients(void)
{
	return has_many_clients(&long_window);
}

bool coalesce_nap(void)
{
	if (!is_worth_gathering() || proxy.settings.coalesce_usec == 0 ||
	    !has_many_clients(&short_window) || is_busy())
		return false;
	proxy_stats()->naps++;
	nanosleep(&(struct timespec){ .tv_nsec = proxy.settings.coalesce_usec * 1000L }, NULL);
	return true;
}
