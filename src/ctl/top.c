/* Polls the control socket for metrics and draws the difference between two readings. On a terminal
 * it redraws the screen until q is pressed; otherwise it prints one frame after another. */
#include "ctl-local.h"

#include <math.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sysexits.h>
#include <termios.h>
#include <unistd.h>

#include "bulkhead/ipc/admin.h"

#define ENTER_SCREEN "\033[?1049h\033[?25l"
#define LEAVE_SCREEN "\033[?25h\033[?1049l"
#define CURSOR_HOME "\033[H"
#define CLEAR_LINE "\033[K"
#define CLEAR_BELOW "\033[J"

static const char usage[] =
	"usage: bulkheadctl top [--interval SECONDS] [--count N]\n"
	"\n"
	"Shows load and latency, what clients wait for, each process, the top commands,\n"
	"and peers. q quits.\n"
	"\n"
	"  --interval SECONDS  time between updates, 0.1 to 3600; default: 1\n"
	"  --count N           print N updates and exit; default without a terminal: 1\n";

struct options {
	int interval_ms;
	uint64_t count; /* 0: live */
};

static struct termios saved_terminal;

static bool parse_options(int argc, char **argv, struct options *ret)
{
	const char *interval = "1";
	const struct cmdline_option options[] = {
		{ "interval", .text = &interval },
		{ "count", .number = &ret->count, .min = 1, .max = UINT64_MAX },
		{ 0 },
	};
	char *end;

	ret->count = !isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO);
	if (cmdline_parse(argc, argv, options, NULL))
		return false;
	const double seconds = strtod(interval, &end);

	ret->interval_ms = (int)lround(seconds * 1000);
	return !*end && seconds >= 0.1 && seconds <= 3600;
}

/* Takes over the connection `fd`. Returns an exit code. */
static int fetch(int fd, struct snapshot *ret)
{
	char *text = NULL;
	size_t len = 0;
	const int code = control_fetch(fd, ADMIN_SAMPLES, &text, &len);

	if (code == 0)
		snapshot_load(ret, text, len);
	free(text);
	return code;
}

/* Fetches a reading, appends its frame to `frame`, and makes it the previous one. */
static int update(int fd, struct snapshot *previous, struct buf *frame)
{
	static struct summary summary;
	struct snapshot now = { 0 };
	int code = fetch(fd, &now);

	if (code != 0)
		return code;
	summary_make(&now, previous, &summary);
	top_frame_write(&summary, frame);
	snapshot_fini(previous);
	*previous = now;
	return 0;
}

static int run_batch(const struct control_place *place, const struct options *o,
		     struct snapshot *previous)
{
	struct buf frame = { 0 };
	int code = 0;

	for (uint64_t i = 0; i < o->count && code == 0; i++) {
		(void)poll(NULL, 0, o->interval_ms);
		buf_clear(&frame);
		code = update(control_connect_or_die(place), previous, &frame);
		if (code == 0)
			printf("%s%.*s", i > 0 ? "\n" : "", (int)frame.len, frame.data);
		fflush(stdout);
	}
	buf_free(&frame);
	return code;
}

/* ---- the terminal ---- */

/* Async-signal-safe. */
static void leave_screen(void)
{
	tcsetattr(STDIN_FILENO, TCSANOW, &saved_terminal);
	if (write(STDOUT_FILENO, LEAVE_SCREEN, sizeof(LEAVE_SCREEN) - 1) < 0)
		return; /* the terminal is gone */
}

static void on_fatal_signal(int sig)
{
	leave_screen();
	signal(sig, SIG_DFL);
	raise(sig);
}

/* Only interrupts the wait, so that the screen is redrawn. */
static void on_resize(int sig)
{
	(void)sig;
}

static void enter_screen(void)
{
	static const int fatal_signals[] = { SIGHUP, SIGINT, SIGQUIT, SIGTERM };
	struct termios raw;

	tcgetattr(STDIN_FILENO, &saved_terminal);
	for (size_t i = 0; i < sizeof(fatal_signals) / sizeof(fatal_signals[0]); i++)
		signal(fatal_signals[i], on_fatal_signal);
	signal(SIGWINCH, on_resize);
	raw = saved_terminal;
	raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
	raw.c_cc[VMIN] = 1;
	raw.c_cc[VSUSP] = _POSIX_VDISABLE;
	tcsetattr(STDIN_FILENO, TCSANOW, &raw);
	fputs(ENTER_SCREEN, stdout);
}

/* Cuts the frame, which ends with a newline, to the terminal's size. */
static void draw(const struct buf *frame)
{
	struct winsize size = { 0 };
	const char *at = frame->data, *end = at + frame->len;

	if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0 || size.ws_col == 0)
		size = (struct winsize){ .ws_row = 24, .ws_col = 80 };
	fputs(CURSOR_HOME, stdout);
	for (unsigned row = 1; at < end && row < size.ws_row; row++) {
		int len = (int)((const char *)memchr(at, '\n', (size_t)(end - at)) - at);

		printf("%.*s" CLEAR_LINE "\n", len < size.ws_col ? len : size.ws_col - 1, at);
		at += len + 1;
	}
	printf("%s" CLEAR_BELOW, at < end ? "(enlarge the window for more)" : "");
	fflush(stdout);
}

static bool wait_for_quit(int timeout_ms)
{
	struct pollfd input = { .fd = STDIN_FILENO, .events = POLLIN };
	char key;

	return poll(&input, 1, timeout_ms) == 1 && (read(STDIN_FILENO, &key, 1) != 1 || key == 'q');
}

/* Keeps running while the server restarts. */
static void run_live(const struct control_place *place, const struct options *o,
		     struct snapshot *previous)
{
	struct buf frame = { 0 };

	snapshot_fini(previous); /* too recent for rates */
	enter_screen();
	do {
		int fd = control_connect(place);

		buf_clear(&frame);
		if (fd < 0 || update(fd, previous, &frame) != 0)
			buf_append_str(&frame, "no server answers; retrying (q quits)\n");
		draw(&frame);
	} while (!wait_for_quit(o->interval_ms));
	leave_screen();
	buf_free(&frame);
}

static int top_run(const struct control_place *place, int argc, char **argv)
{
	struct snapshot previous = { 0 };
	struct options o;
	int code;

	if (!parse_options(argc, argv, &o)) {
		fputs(usage, stderr);
		return EX_USAGE;
	}
	code = fetch(control_connect_or_die(place), &previous);
	if (code == 0 && o.count > 0)
		code = run_batch(place, &o, &previous);
	else if (code == 0)
		run_live(place, &o, &previous);
	snapshot_fini(&previous);
	return code;
}

const struct ctl_command top_command = { "top", usage, top_run };
