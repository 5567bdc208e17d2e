/* The fields of INFO replication about Redis replicas. */
#ifndef BULKHEAD_PROXY_REPORT_INFO_FEED_H
#define BULKHEAD_PROXY_REPORT_INFO_FEED_H

#include "bulkhead/info/info.h"

void info_feed(const struct info *i);

#endif
