/* bulkhead-dialer PEERS: resolves names and opens TCP connections for the gossip process, whose
 * sandbox allows neither. It has no secret and no shared memory, and never reads from a peer.
 *
 * Standard input is a SOCK_SEQPACKET socket. A request is the text of an address, and is ignored
 * unless PEERS lists it. The answer is CONTROL_DIALED or CONTROL_DIAL_FAILED. Every attempt
 * resolves the name again; one thread per address keeps a slow lookup from delaying the others.
 */
#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/net.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/peers.h"
#include "bulkhead/ipc/control.h"

enum { CONNECT_TIMEOUT_MS = 2000 }; /* for each IP address of a name */

struct target {
	const struct peer_address *address;
	atomic_bool is_busy;
	sem_t requested;
};

static void dial(struct target *t)
{
	struct control_dial result = { 0 };
	char error[2 * PEER_TEXT_SIZE];
	_Static_assert(sizeof(result.address) == PEER_TEXT_SIZE, "holds any address");
	memcpy(result.address, t->address->text, PEER_TEXT_SIZE);
	int fd = net_connect(t->address->host, t->address->port, CONNECT_TIMEOUT_MS, error,
			     sizeof(error));
	if (fd >= 0)
		io_set_nonblock(fd, true);
	else
		snprintf(result.error, sizeof(result.error), "cannot %s%.100s",
			 errno == 0 ? "resolve the name" : "connect", strrchr(error, ':'));
	atomic_store(&t->is_busy, false);
	(void)control_send(STDIN_FILENO, 0, fd >= 0 ? CONTROL_DIALED : CONTROL_DIAL_FAILED, &result,
			   sizeof(result), NULL, 0, fd);
	if (fd >= 0)
		close(fd);
}

static void *serve_target(void *arg)
{
	struct target *t = arg;
	while (TEMP_FAILURE_RETRY(sem_wait(&t->requested)) == 0)
		dial(t);
	return NULL;
}

int main(int argc, char **argv)
{
	static struct peer_address peers[PEERS_MAX];
	static struct target targets[PEERS_MAX];
	char reason[SETTINGS_REASON_MAX], request[PEER_TEXT_SIZE];
	log_open("dialer", -1);
	logfile_follow();
	int count = argc == 2 ? peers_parse(argv[1], peers, reason) : -1;
	if (count < 0)
		fatal(EX_USAGE, "usage: bulkhead-dialer PEERS (started by bulkheadd)");
	for (int i = 0; i < count; i++) {
		pthread_t thread;
		targets[i].address = &peers[i];
		sem_init(&targets[i].requested, 0, 0);
		int err = pthread_create(&thread, NULL, serve_target, &targets[i]);
		if (err != 0)
			fatal(EX_OSERR, "cannot create a thread: %s", strerror(err));
	}
	for (ssize_t n; (n = read(STDIN_FILENO, request, sizeof(request) - 1)) > 0;) {
		int i = 0;
		request[n] = '\0';
		while (i < count && strcmp(peers[i].text, request) != 0)
			i++;
		if (i < count && !atomic_exchange(&targets[i].is_busy, true))
			sem_post(&targets[i].requested);
	}
	_exit(EX_OK);
}
