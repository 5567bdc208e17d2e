/* bulkhead-dialer: resolves names and opens TCP connections for the gossip process, whose sandbox
 * allows neither. It has no secret and no shared memory, and never reads from a peer.
 *
 * Standard input is a SOCK_SEQPACKET socket. A request is the text of an address. The answer is
 * CONTROL_DIALED or CONTROL_DIAL_FAILED. Every attempt resolves the name again, in a thread of its
 * own, so that a slow lookup delays no other. A request is ignored while the same address is being
 * dialed, or if all threads are busy.
 */
#include <errno.h>
#include <pthread.h>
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
#include "bulkhead/mesh/mesh.h"

enum {
	CONNECT_TIMEOUT_MS = 2000, /* for each IP address of a name */
	ATTEMPTS_MAX = MESH_PEERS_MAX + MESH_SEEDS_MAX,
	STACK_BYTES = 512 << 10,
};

struct attempt {
	struct peer_address address;
	atomic_bool is_busy;
};

static void *dial(void *arg)
{
	struct attempt *a = arg;
	struct control_dial result = { 0 };
	char error[2 * PEER_TEXT_SIZE];
	unsigned count = 0;
	_Static_assert(sizeof(result.address) == PEER_TEXT_SIZE, "holds any address");
	memcpy(result.address, a->address.text, PEER_TEXT_SIZE);
	int fd = net_connect_any(a->address.host, a->address.port, CONNECT_TIMEOUT_MS, &count,
				 error, sizeof(error));
	if (fd >= 0)
		io_set_nonblock(fd, true);
	else
		snprintf(result.error, sizeof(result.error), "cannot %s%.100s",
			 errno == 0 ? "resolve the name" : "connect", strrchr(error, ':'));
	result.resolved = count;
	atomic_store(&a->is_busy, false);
	(void)control_send(STDIN_FILENO, 0, fd >= 0 ? CONTROL_DIALED : CONTROL_DIAL_FAILED, &result,
			   sizeof(result), NULL, 0, fd);
	if (fd >= 0)
		close(fd);
	return NULL;
}

static struct attempt *find_free(const struct peer_address *address)
{
	static struct attempt attempts[ATTEMPTS_MAX];
	struct attempt *found = NULL;
	for (struct attempt *a = attempts; a < attempts + ATTEMPTS_MAX; a++) {
		if (!atomic_load(&a->is_busy))
			found = found != NULL ? found : a;
		else if (strcmp(a->address.text, address->text) == 0)
			return NULL;
	}
	return found;
}

int main(int argc, char **argv)
{
	char request[PEER_TEXT_SIZE];
	pthread_attr_t attributes;
	(void)argv;
	log_open("dialer", -1);
	logfile_follow();
	if (argc != 1)
		fatal(EX_USAGE, "usage: bulkhead-dialer (started by bulkheadd)");
	pthread_attr_init(&attributes);
	pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
	pthread_attr_setstacksize(&attributes, STACK_BYTES);
	for (ssize_t n; (n = read(STDIN_FILENO, request, sizeof(request))) > 0;) {
		struct peer_address address;
		struct attempt *a = NULL;
		pthread_t thread;
		if (peers_parse_address(request, (size_t)n, &address))
			a = find_free(&address);
		if (a == NULL)
			continue;
		a->address = address;
		atomic_store(&a->is_busy, true);
		int err = pthread_create(&thread, &attributes, dial, a);
		if (err != 0)
			fatal(EX_OSERR, "cannot create a thread: %s", strerror(err));
	}
	_exit(EX_OK);
}
