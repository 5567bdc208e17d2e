/* What commands would do to a connection (multi/forecast.h). None of these has any other effect. */
#ifndef BULKHEAD_PROXY_COMMANDS_FORECAST_H
#define BULKHEAD_PROXY_COMMANDS_FORECAST_H

#include "multi/forecast.h"

/* Moves f past the command. Returns false if the rights at its place refuse it. */
bool forecast_pass(struct forecast *f, const struct command *cmd, uint32_t argc,
		   const struct arg *argv);
void forecast_free(struct forecast *f);
/* Returns NULL if there would be no user of that name. */
const struct user *forecast_find_user(const struct forecast *f, const struct arg *name);

/* These stand beside the handlers, whose checks they share. */
void forecast_auth(struct forecast *f, uint32_t argc, const struct arg *argv);
void forecast_hello(struct forecast *f, uint32_t argc, const struct arg *argv);
void forecast_tracking(struct forecast *f, uint32_t argc, const struct arg *argv);

#endif
