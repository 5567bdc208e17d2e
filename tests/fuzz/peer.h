/* What fuzz_peer shares with the program that makes its seeds. */
#ifndef BULKHEAD_TESTS_FUZZ_PEER_H
#define BULKHEAD_TESTS_FUZZ_PEER_H

/* An input is one of these, the index of a script, and the bytes. */
enum peer_input {
	INPUT_CONNECTION, /* everything that a peer sends */
	INPUT_MESSAGES,   /* the same after the handshake */
	INPUT_BATCH,      /* the fields of one PEER_BATCH */
	INPUT_STATE,      /* a state that the node has asked for */
	INPUT__COUNT
};

/* The seeds carry these writes, and the node makes them too, so that the two conflict. */
static const char *const peer_scripts[][8] = {
	{ "SET k v EX 100", "APPEND k w", "SETRANGE k 4 x", "PERSIST k", "PUBLISH k m" },
	{ "INCR k", "DEL k", "INCRBY k 5", "INCRBYFLOAT k 0.1" },
	{ "SETBIT k 9 1", "BITFIELD k SET u8 16 7", "BITCOUNT k" },
	{ "PFADD k a b", "PFADD k c", "PFCOUNT k" },
	{ "HSET k f 1 g 2", "HINCRBY k f 2", "HEXPIRE k 100 FIELDS 1 f", "HDEL k g", "HGETALL k" },
	{ "SADD k 1 2", "SADD k m", "SREM k 1", "EXPIRE k 100", "SMEMBERS k" },
	{ "ZADD k 1 a 2 b", "ZINCRBY k 0.5 a", "ZREM k b", "ZRANGE k 0 -1 WITHSCORES" },
	{ "RPUSH k a b c", "LINSERT k AFTER a x", "LSET k 2 y", "LPOP k", "LPUSH k z" },
	{ "XADD k * f v", "XADD k * f w", "XGROUP CREATE k g 0",
	  "XREADGROUP GROUP g c NOACK STREAMS k >", "XTRIM k MAXLEN 1", "XINFO STREAM k FULL" },
};
enum { PEER_SCRIPTS = sizeof(peer_scripts) / sizeof(peer_scripts[0]) };

#endif
