/* Clients that have closed their end of a connection that the proxy is not reading. */
#ifndef BULKHEAD_PROXY_CLIENT_HANGUPS_H
#define BULKHEAD_PROXY_CLIENT_HANGUPS_H

/* Passes them to client_note_hangup(), which may close clients. It looks at every client, so it
 * does nothing if it has just run. */
void hangups_find(void);

#endif
