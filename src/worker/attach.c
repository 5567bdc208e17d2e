/* What the supervisor hands over, one message at a time. Segments may come in any order before GO;
 * later ones are new generations of proxies. A message that breaks the protocol is our own
 * supervisor's bug.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/scan.h"
#include "bulkhead/ipc/consumers.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/startup.h"
#include "worker-local.h"
#include "bulkhead/script/script.h"
#include "blocking/blocking.h"
#include "checkpoint/checkpoint.h"
#include "memory/memory.h"
#include "request/request.h"
#include "wal/wal.h"

/* Another shard's, which only its own worker writes. */
static void *map_of_shard(const struct control_message *msg, const struct control_segment *seg,
			  uint64_t base, uint64_t stride)
{
	BH_ASSERT(seg->index < BH_SHARDS_MAX);
	return startup_map(msg, seg, base + seg->index * stride, false);
}

static void take_segment(struct worker *w, const struct control_message *msg)
{
	const struct control_segment *seg = control_payload(msg, sizeof(*seg));
	if (!seg || msg->fd < 0)
		panic("SEGMENT message without a segment");
	switch (seg->kind) {
	case SEGMENT_CRASHPAGE:
		w->crash = startup_map(msg, seg, 0, true);
		crash_watch(w);
		break;
	case SEGMENT_CLOCK:
		w->clock = startup_map(msg, seg, 0, false);
		hash_set_seed(w->clock->hash_seed);
		bakery_limit = &w->clock->ticket_limit;
		scan_set_rule_changes(w->clock->rule_changes);
		break;
	case SEGMENT_ARENA:
		if (seg->index != w->index) {
			w->peers[seg->index].arena =
				map_of_shard(msg, seg, BH_ARENA_BASE, BH_ARENA_STRIDE);
			w->views[seg->index].bytes = seg->bytes;
			break;
		}
		w->arena_bytes = seg->bytes;
		w->arena_memory =
			startup_map(msg, seg, BH_ARENA_BASE + (uint64_t)w->index * BH_ARENA_STRIDE,
				    true);
		break;
	case SEGMENT_SHARDPAGE:
		if (seg->index != w->index) {
			w->peers[seg->index].index = seg->index;
			w->peers[seg->index].page =
				map_of_shard(msg, seg, BH_SHARDPAGE_BASE, BH_SHARDPAGE_STRIDE);
			break;
		}
		w->page = startup_map(msg, seg,
				      BH_SHARDPAGE_BASE + (uint64_t)w->index * BH_SHARDPAGE_STRIDE,
				      true);
		w->shard.page = w->page;
		break;
	case SEGMENT_REPLIES:
		w->replies = startup_map(msg, seg, 0, true);
		break;
	case SEGMENT_PROXYPAGE:
		BH_ASSERT(seg->index < BH_PROXIES_MAX);
		w->proxypages[seg->index] = startup_map(msg, seg, 0, false);
		if (seg->index >= w->proxy_count)
			w->proxy_count = seg->index + 1;
		break;
	case SEGMENT_GOSSIPPAGE:
		w->gossip = startup_map(msg, seg, 0, false);
		break;
	case SEGMENT_SEARCHPAGE:
		w->search_page = startup_map(msg, seg, 0, false);
		break;
	case SEGMENT_REQUESTS:
		BH_ASSERT(seg->index < BH_PROXIES_MAX);
		links_add(w, seg, startup_map(msg, seg, 0, false));
		break;
	default:
		panic("segment of unknown kind %u", seg->kind);
	}
}

static void take_bell(struct worker *w, struct control_message *msg)
{
	const struct control_bell *bell = control_payload(msg, sizeof(*bell));
	if (!bell || msg->fd < 0)
		panic("BELL message without a bell");
	if (bell->role == ROLE_SUPERVISOR) {
		exit_pipe_hold(msg->fd);
	} else if (bell->role == ROLE_WORKER && bell->index == w->index) {
		w->own_bell = msg->fd;
	} else if (bell->role == ROLE_WORKER) {
		BH_ASSERT(bell->index < BH_SHARDS_MAX);
		w->worker_bells[bell->index].fd = msg->fd;
	} else if (bell->index >= HANGUP_SET_INDEX) {
		departed_attach(bell->index - HANGUP_SET_INDEX, msg->fd);
	} else {
		if (w->proxy_bells[bell->index].fd > 0)
			close(w->proxy_bells[bell->index].fd);
		w->proxy_bells[bell->index].fd = msg->fd;
	}
	msg->fd = -1; /* kept */
}

static void apply_settings(void *arg, const char *users, size_t len)
{
	struct worker *w = arg;
	const struct settings *s = &w->settings;
	struct shard *sh = &w->shard;
	(void)users;
	(void)len;
	w->shards = (unsigned)s->shards;
	sh->databases = (unsigned)s->databases;
	placed_use_own_settings(w);
	sh->node_maxmemory = s->maxmemory;
	sh->maxmemory_samples = (unsigned)s->maxmemory_samples;
	w->usage.is_current = false;
	script_set_redis_version(s);
	log_apply_settings(w);
	compressor_apply_settings(w);
	if (w->was_started) {
		upkeep_look_at_pause(w);
		eviction_publish_rank(w);
		(void)upkeep_make_room(w); /* proxies go by what it tells */
	}
	if (w->ticker.loop)
		ticker_start(&w->ticker, (unsigned)w->settings.hz);
}

static void take_proxy_dead(struct worker *w, const struct control_message *msg, bool is_in_request)
{
	const struct control_proxy_dead *dead = control_payload(msg, sizeof(*dead));
	if (!dead)
		panic("short PROXY_DEAD");
	if (is_in_request)
		w->deaths[w->death_count++] = *dead;
	else
		links_proxy_dead(w, dead);
	(void)control_send(PROCFD_CONTROL, w->generation, CONTROL_PROXY_DEAD_ACK, dead,
			   sizeof(*dead), NULL, 0, -1);
}

static void take_go(struct worker *w, const struct control_message *msg)
{
	const struct control_go *go = control_payload(msg, sizeof(*go));
	if (!go || !w->crash || !w->clock || !w->page || !w->replies || !w->arena_memory ||
	    !w->shards)
		panic("GO before everything was handed over");
	w->go = *go;
	command_set_renames(w->settings.rename_command);
	command_hide_from(go->command_count);
	for (unsigned q = 0; q < w->proxy_count; q++) {
		if (!w->proxypages[q])
			panic("no bakery page of proxy %u", q);
		w->proxy_bells[q].sleeper = &w->proxypages[q]->sleep;
	}
	for (unsigned s = 0; s < w->shards; s++) {
		if (s == w->index)
			continue;
		if (!w->peers[s].page || !w->peers[s].arena)
			panic("no memory of shard %u", s);
		w->worker_bells[s].sleeper = &w->peers[s].page->sleep;
		w->views[s].arena = w->peers[s].arena;
		w->views[s].page = w->peers[s].page;
		w->shard.views = w->views;
	}
	claim_init(w);
	w->is_going = true;
}

static void dispatch(struct worker *w, struct control_message *msg)
{
	switch (msg->head.type) {
	case CONTROL_CONFIG:
		control_take_config(PROCFD_CONTROL, w->generation, msg, &w->settings,
				    apply_settings, w);
		break;
	case CONTROL_SEGMENT:
		take_segment(w, msg);
		break;
	case CONTROL_BELL:
		take_bell(w, msg);
		break;
	case CONTROL_PROXY_DEAD:
		take_proxy_dead(w, msg, false);
		break;
	case CONTROL_GO:
		take_go(w, msg);
		break;
	case CONTROL_LOG_FILE:
	case CONTROL_LOG_TOLD:
		if (!spill_file_told(w, msg))
			log_told(w, msg);
		break;
	case CONTROL_SNAPSHOT:
	case CONTROL_SNAPSHOT_END:
		snapshot_told(msg);
		break;
	case CONTROL_SEARCH_LINK:
		search_host_connect(msg->fd);
		msg->fd = -1; /* kept */
		break;
	case CONTROL_CHANNEL:
		replication_connect(w, msg->fd);
		msg->fd = -1; /* kept */
		break;
	case CONTROL_TRAIN:
	case CONTROL_TRAINER:
		training_link(&w->compressor.training, msg->fd);
		msg->fd = -1; /* kept */
		break;
	case CONTROL_STDERR:
		logfile_adopt(msg->fd);
		break;
	case CONTROL_RESHARD:
	case CONTROL_RESHARD_FD:
		reshard_told(msg);
		break;
	case CONTROL_UPGRADING:
		w->is_upgrading = true;
		break;
	case CONTROL_STOP:
		w->is_stopping = true;
		break;
	default:
		log_warn("unexpected control message %u", msg->head.type);
		break;
	}
}

void worker_read_control(struct worker *w)
{
	static struct control_message msg;
	for (;;) {
		int rc = control_recv(PROCFD_CONTROL, &msg);
		if (rc == -EAGAIN)
			return;
		if (rc == 0) {
			log_info("the supervisor has exited; stopping");
			w->is_stopping = true;
			w->is_orphan = true;
			return;
		}
		if (rc < 0)
			panic("control socket: %s", strerror(-rc));
		if (msg.head.generation != w->generation) {
			log_warn("dropped a control message for generation %u",
				 msg.head.generation);
		} else {
			dispatch(w, &msg);
		}
		if (msg.fd >= 0)
			close(msg.fd);
		if (w->is_going && !w->was_started)
			return; /* main() takes over before it reads on */
	}
}

/* Call regularly during a long start: new proxies and setting changes wait for every worker. */
static void worker_read_control_while_loading(struct worker *w)
{
	crashpage_beat(w->crash);
	while (!w->is_stopping && control_peek(PROCFD_CONTROL) != 0)
		worker_read_control(w);
}

static bool may_come_in_request(unsigned type)
{
	return type == CONTROL_SNAPSHOT || type == CONTROL_SNAPSHOT_END ||
	       type == CONTROL_SEGMENT || type == CONTROL_STDERR || type == CONTROL_LOG_FILE ||
	       type == CONTROL_LOG_TOLD || type == CONTROL_RESHARD_FD || type == CONTROL_TRAIN ||
	       type == CONTROL_TRAINER || type == CONTROL_CHANNEL;
}

/* In the middle of a request that takes long: takes the messages without which no proxy could be
 * replaced. True: the worker is to stop.
 * The next generation of a proxy waits for the acknowledgement because it clears the intent. That
 * is not looked at again before the request has ended. */
static bool worker_glance_at_control(struct worker *w)
{
	static struct control_message msg;
	for (;;) {
		unsigned type = control_peek(PROCFD_CONTROL);
		bool is_death = type == CONTROL_PROXY_DEAD && w->death_count < WORKER_LINKS_MAX;
		if (type == CONTROL_UPGRADING)
			return true; /* CONTROL_STOP follows */
		if ((!is_death && !may_come_in_request(type)) ||
		    control_recv(PROCFD_CONTROL, &msg) != 1)
			return type == CONTROL_STOP;
		if (is_death)
			take_proxy_dead(w, &msg, true);
		else
			dispatch(w, &msg);
		if (msg.fd >= 0)
			close(msg.fd);
	}
}

void worker_install_hooks(struct worker *w)
{
	w->hooks = (struct worker_hooks){
		.read_control = worker_read_control,
		.read_control_while_loading = worker_read_control_while_loading,
		.glance_at_control = worker_glance_at_control,
		.stop = worker_stop,
		.checkpoint_answer = saver_told,
	};
}
