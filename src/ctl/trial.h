/* A restore of an archive into a temporary directory, for commands that only read its data. */
#ifndef BULKHEAD_CTL_TRIAL_H
#define BULKHEAD_CTL_TRIAL_H

/* The options of `bulkheadctl restore` that choose the data. NULL: not given. */
struct trial {
	const char *from, *to_time, *history, *endpoint, *region, *credentials, *jobs, *retries;
};

/* Their rows in a table of base/cmdline.h. */
#define TRIAL_OPTION(name, member) { name, .text = &(member) }
#define TRIAL_OPTIONS(t) \
	TRIAL_OPTION("from", (t).from), TRIAL_OPTION("to-time", (t).to_time), \
		TRIAL_OPTION("history", (t).history), TRIAL_OPTION("endpoint", (t).endpoint), \
		TRIAL_OPTION("region", (t).region), TRIAL_OPTION("credentials", (t).credentials), \
		TRIAL_OPTION("jobs", (t).jobs), TRIAL_OPTION("retries", (t).retries)

/* Restores into a new directory in $TMPDIR or /var/tmp, calls use() if that succeeds, and removes
 * the directory, also after an interrupt. Prints errors. Returns an exit code, as use() does. */
int trial_run(struct trial t, int (*use)(char *dir));

#endif
