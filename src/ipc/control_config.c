/* A role's side of CONFIG: the settings lie as text in a sealed memfd. */
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sysexits.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/region.h"

void control_take_config(int socket, uint32_t generation, const struct control_message *msg,
			 struct settings *settings,
			 void (*apply)(void *arg, const char *users, size_t len), void *arg)
{
	const struct control_config *info = control_payload(msg, sizeof(*info));
	if (!info || msg->fd < 0)
		panic("CONFIG message without a file");
	int64_t bytes = region_bytes(msg->fd);
	char *text =
		bytes > 0 ? mmap(NULL, (size_t)bytes, PROT_READ, MAP_SHARED, msg->fd, 0) : NULL;
	if (!text || text == MAP_FAILED)
		fatal(EX_OSERR, "cannot map the settings: %s", strerror(errno));
	struct settings next;
	struct buf errors;
	buf_init(&errors);
	struct control_config_ack ack = { .config_generation = info->config_generation };
	size_t len = strnlen(text, (size_t)bytes);
	size_t rest = len < (size_t)bytes ? (size_t)bytes - len - 1 : 0;
	ack.accepted = settings_decode(&next, text, len, &errors);
	if (ack.accepted) {
		*settings = next;
		settings_apply_log_level(settings);
		colocate_use(settings->colocate);
		/* Who is told that they are set may count on it. */
		apply(arg, rest > 0 ? text + len + 1 : NULL, rest);
	}
	munmap(text, (size_t)bytes);
	(void)control_send(socket, generation, CONTROL_CONFIG_ACK, &ack, sizeof(ack), errors.data,
			   errors.len, -1);
	buf_free(&errors);
}
