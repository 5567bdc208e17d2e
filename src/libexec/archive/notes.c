/* What a server remembers of its archive, in a file of its own directory. Two things are known from
 * it alone:
 *
 *   - That the archive was there. Where there is none now, something is not mounted, or an empty
 *     bucket has taken its place, and a new archive would only hide that.
 *   - Which objects no manifest will ever name, because the archiver that wrote them was killed.
 *     Each life of one notes its session and where its copies begin before it writes the first;
 *     its successor removes what the manifest does not know of.
 *
 * The file is the name of the archive in one line, and then a text like the manifest's. Each
 * history in that is a session: the last one this process', the others still to be tidied up. One
 * that reached anything has seen the archive.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "archive-local.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/newfile.h"
#include "bulkhead/base/url.h"

#define NOTES_NAME "archive-notes"
enum { NOTES_BYTES_MAX = 64 << 20, SESSIONS_MAX = 16 };

int notes_store(struct archiver *a, const char *name, const struct manifest *m)
{
	static struct newfile file;
	struct buf text = { 0 };
	char path[PATH_MAX];
	int err;

	snprintf(path, sizeof(path), "%s/%s", a->dir, name);
	if (m->histories == 0 && (unlink(path) == 0 || errno == ENOENT))
		return 0;
	buf_printf(&text, "%s\n", a->name);
	manifest_write(m, &text);
	err = newfile_open(&file, path, "new");
	if (err == 0) {
		err = io_write_all(file.fd, text.data, text.len);
		if (err == 0)
			err = newfile_keep(&file);
		else
			newfile_drop(&file);
	}
	buf_free(&text);
	if (err != 0)
		snprintf(a->why, sizeof(a->why), "%.300s cannot be written: %s", path,
			 strerror(-err));
	return err;
}

void notes_load(const struct archiver *a, const char *file, struct manifest *ret)
{
	struct buf text = { 0 };
	char path[PATH_MAX], *end = NULL, *endpoint;

	snprintf(path, sizeof(path), "%s/%s", a->dir, file);
	if (io_read_file(path, NOTES_BYTES_MAX, &text) == 0 && text.len > 0)
		end = memchr(text.data, '\n', text.len);
	if (end) {
		*end++ = '\0';
		/* Earlier releases kept a password in the endpoint. */
		endpoint = strncmp(text.data, "s3://", 5) == 0 ? strstr(text.data, " at ") : NULL;
		if (endpoint)
			url_strip_userinfo(endpoint + strlen(" at "));
	}
	/* Those of another archive say nothing, and neither do damaged ones. */
	if (end && strcmp(text.data, a->name) == 0)
		(void)manifest_read(ret, end, (size_t)(text.data + text.len - end));
	buf_free(&text);
}

static int save(struct archiver *a)
{
	return notes_store(a, NOTES_NAME, &a->notes);
}

void notes_read(struct archiver *a)
{
	notes_load(a, NOTES_NAME, &a->notes);
}

int notes_miss_archive(struct archiver *a)
{
	bool was_there = false;

	if (faccessat(a->dir_fd, NOTES_NAME, F_OK, 0) != 0 && errno == ENOENT)
		manifest_fini(&a->notes); /* the operator has followed the advice below */
	for (size_t i = 0; i < a->notes.histories; i++)
		was_there |= a->notes.history[i].reached_ms != 0;
	if (!was_there)
		return 0;
	snprintf(a->why, sizeof(a->why),
		 "the archive at %.200s is missing: is it mounted? To start a new one, remove "
		 "%.200s/" NOTES_NAME,
		 a->name, a->dir);
	return -ENOENT;
}

/* ---- sessions ------------------------------------------------------------------------------- */

static void forget(struct manifest *notes, size_t number)
{
	struct history *h = &notes->history[number];

	history_fini(h);
	notes->histories--;
	memmove(h, h + 1, (notes->histories - number) * sizeof(*h));
}

/* Where the copies of a shard's log end that the manifest knows of this session. */
static uint64_t end_of_known(const struct archiver *a, const struct archived_log *log)
{
	uint64_t end = log->from;

	for (size_t i = 0; i < a->manifest.histories; i++) {
		const struct history *h = &a->manifest.history[i];

		for (size_t j = 0; j < h->logs; j++) {
			if (h->log[j].shard == log->shard && h->log[j].to > end &&
			    strcmp(h->log[j].session, log->session) == 0)
				end = h->log[j].to;
		}
	}
	return end;
}

/* Hands to the garbage whatever the session may have written beyond the manifest. */
static void tidy_up(struct archiver *a, const struct history *session)
{
	for (size_t i = 0; i < session->checkpoints; i++)
		garbage_add_checkpoint(a, &session->checkpoint[i]);
	for (size_t i = 0; i < session->logs; i++) {
		struct archived_log rest = session->log[i];

		rest.from = end_of_known(a, &rest);
		rest.to = UINT64_MAX;
		garbage_add_log(a, &rest);
	}
}

/* Whoever has read the manifest, such as an archiver that was given up but still lives, cannot
 * replace it from here on, so no manifest will name what is removed next. */
static int take_over(struct archiver *a)
{
	struct history *h = archiver_history(a);

	if (h->reached_ms > 1)
		h->reached_ms--; /* is true too, and makes it another one */
	return archiver_write_manifest(a);
}

int notes_begin_session(struct archiver *a)
{
	const struct history *h = archiver_history(a);
	struct manifest *notes = &a->notes;
	struct history *session;
	int err;

	while (notes->histories >= SESSIONS_MAX)
		forget(notes, 0);
	session = manifest_add(notes, a->shards, clock_real_ms());
	for (unsigned i = 0; i < a->shards; i++)
		history_add_log(session, i, history_end(h, i), history_end(h, i), a->session);
	err = save(a);
	if (err == 0)
		err = take_over(a);
	if (err != 0) {
		forget(notes, notes->histories - 1); /* it has copied nothing */
		return err;
	}
	notes->history[notes->histories - 1].reached_ms = clock_real_ms();
	for (size_t i = 0; i + 1 < notes->histories; i++)
		tidy_up(a, &notes->history[i]);
	err = garbage_save(a);
	while (notes->histories > 1 && err == 0)
		forget(notes, 0);
	if (err == 0)
		err = garbage_collect(a);
	if (err != 0)
		log_warn("cannot remove the leftover files of a previous archiver: %s", a->why);
	a->has_changed = true; /* the next manifest says how far the copy reaches */
	err = save(a);
	return err == 0 && !a->is_joined ? -EAGAIN : err;
}

int notes_begin_checkpoint(struct archiver *a, const struct archived_checkpoint *c)
{
	struct history *session = &a->notes.history[a->notes.histories - 1];

	if (a->is_joined && !a->has_changed)
		session->checkpoints = 0; /* the ones before are in the stored manifest */
	history_add_checkpoint(session, c);
	return save(a);
}
