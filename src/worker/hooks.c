#include "hooks.h"

#include "attach.h"
#include "checkpoint/saver.h"
#include "stop.h"

void hooks_install(struct worker *w)
{
	w->hooks = (struct worker_hooks){
		.read_control = worker_read_control,
		.read_control_while_loading = worker_read_control_while_loading,
		.glance_at_control = worker_glance_at_control,
		.stop = worker_stop,
		.checkpoint_answer = saver_told,
	};
}
