/* Interrupting a script from time to time.
 *
 * Lua 5.3 pays for a count hook at every instruction: a loop that computes takes nearly twice as
 * long. So there is no hook while a script runs; a timer's signal sets one, which is called at the
 * next instruction and takes itself away. lua_sethook() is made for being called by a signal.
 *
 * The timer goes once and starts itself again only while a script runs, so that short scripts
 * cost no system call each. It counts CPU time, so it never wakes a sleeping worker. */
#include "interrupt.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sysexits.h>
#include <time.h>

#include "bulkhead/base/panic.h"
#include "script-local.h"

enum { PERIOD_NS = 5000000 };

static timer_t timer;
static volatile sig_atomic_t is_ticking;
static lua_Hook hook;

/* Calls only what a signal handler may. */
static void start_timer(void)
{
	static const struct itimerspec once = { .it_value.tv_nsec = PERIOD_NS };
	is_ticking = 1;
	(void)timer_settime(timer, 0, &once, NULL);
}

static void on_signal(int signal)
{
	int saved = errno;
	(void)signal;
	is_ticking = 0;
	if (script_thread != NULL) {
		lua_sethook(script_thread, hook, LUA_MASKCOUNT, 1);
		start_timer();
	}
	errno = saved;
}

void interrupt_start(lua_Hook fn)
{
	struct sigaction action = { .sa_handler = on_signal, .sa_flags = SA_RESTART };
	struct sigevent event = { .sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGALRM };
	hook = fn;
	if (sigaction(SIGALRM, &action, NULL) != 0 ||
	    timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &timer) != 0)
		fatal(EX_OSERR, "cannot create the script timer: %s", strerror(errno));
}

void interrupt_begin(lua_State *L)
{
	script_thread = L;
	if (!is_ticking)
		start_timer();
}

void interrupt_end(lua_State *L)
{
	script_thread = NULL;
	lua_sethook(L, NULL, 0, 0);
}
