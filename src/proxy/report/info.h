/* The parts of INFO that only a proxy can write. */
#ifndef BULKHEAD_PROXY_REPORT_INFO_H
#define BULKHEAD_PROXY_REPORT_INFO_H

#include "bulkhead/info/info.h"

void info_bulkhead(const struct info *info);

/* Part of the stats section; nothing without tls-port. */
void info_tls(const struct info *info);

/* Part of the replication section; nothing on a standalone node. */
void info_peers(const struct info *info);

#endif
