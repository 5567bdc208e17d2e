#include "relay-local.h"

#include <errno.h>
#include <netdb.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/relay.h"

struct request {
	enum { RESOLVE, WARN } kind;
	char text[512];
};

static int channel;

static struct resolution look_up(const char *host)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct addrinfo *found = NULL;
	struct resolution r = { .error = getaddrinfo(host, NULL, &hints, &found) };
	for (const struct addrinfo *a = found; a && r.count < RESOLVER_ADDRESSES_MAX;
	     a = a->ai_next) {
		if (a->ai_addrlen <= sizeof(union address))
			memcpy(&r.address[r.count++], a->ai_addr, a->ai_addrlen);
	}
	if (found != NULL)
		freeaddrinfo(found);
	return r;
}

static _Noreturn void serve(int fd)
{
	struct request request;
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	signal(SIGTERM, SIG_IGN); /* the relay may need it while it stops */
	close(STDIN_FILENO);
	close(STDOUT_FILENO);
	close(RELAY_PAGE_FD);
	logfile_follow();
	while (recv(fd, &request, sizeof(request), 0) == sizeof(request)) {
		request.text[sizeof(request.text) - 1] = '\0';
		if (request.kind == WARN) {
			log_warn("%s", request.text);
			continue;
		}
		const struct resolution r = look_up(request.text);
		(void)send(fd, &r, sizeof(r), MSG_NOSIGNAL);
	}
	_exit(EX_OK);
}

void resolver_start(void)
{
	int pair[2];
	if (socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair) != 0)
		fatal(EX_OSERR, "cannot create a socket for the resolver: %m");
	const pid_t pid = fork();
	if (pid < 0)
		fatal(EX_OSERR, "cannot start the resolver: %m");
	close(pair[pid == 0 ? 0 : 1]);
	if (pid == 0)
		serve(pair[1]);
	channel = pair[0];
}

void resolver_resolve(const char *host, struct resolution *ret)
{
	struct request request = { .kind = RESOLVE };
	snprintf(request.text, sizeof(request.text), "%s", host);
	(void)TEMP_FAILURE_RETRY(send(channel, &request, sizeof(request), MSG_NOSIGNAL));
	if (TEMP_FAILURE_RETRY(recv(channel, ret, sizeof(*ret), 0)) != sizeof(*ret))
		fatal(EX_OSERR, "the relay's resolver has died");
}

void resolver_warn(const char *format, ...)
{
	struct request request = { .kind = WARN };
	va_list args;
	va_start(args, format);
	vsnprintf(request.text, sizeof(request.text), format, args);
	va_end(args);
	(void)send(channel, &request, sizeof(request), MSG_NOSIGNAL | MSG_DONTWAIT);
}
