/* The HTTP server of admin-port, on libmicrohttpd. */
#ifndef BULKHEAD_LIBEXEC_MONITOR_HTTP_H
#define BULKHEAD_LIBEXEC_MONITOR_HTTP_H

/* Takes the listeners from standard input. Before the sandbox; fatal on failure. */
void http_open(void);

_Noreturn void http_serve(void);

#endif
