/* The locking rules of index-local.h. */
#include "index-local.h"

void vindex_lock(struct vector_index *ix)
{
	pthread_rwlock_wrlock(&ix->lock);
	pthread_mutex_lock(&ix->mutex);
}

void vindex_unlock(struct vector_index *ix)
{
	pthread_mutex_unlock(&ix->mutex);
	pthread_rwlock_unlock(&ix->lock);
}

void vindex_pause(struct vector_index *ix)
{
	ix->work.pauses++;
	while (ix->work.steps)
		pthread_cond_wait(&ix->work.changed, &ix->mutex);
	if (--ix->work.pauses == 0)
		pthread_cond_broadcast(&ix->work.changed);
}

void vindex_lock_for_step(struct vector_index *ix)
{
	pthread_mutex_lock(&ix->mutex);
	while (ix->work.pauses)
		pthread_cond_wait(&ix->work.changed, &ix->mutex);
}

void vindex_begin_step(struct vector_index *ix)
{
	ix->work.steps++;
	pthread_mutex_unlock(&ix->mutex);
}

void vindex_end_step(struct vector_index *ix)
{
	pthread_mutex_lock(&ix->mutex);
	if (--ix->work.steps == 0)
		pthread_cond_broadcast(&ix->work.changed);
}
