/*
 * Hashes and checksums. None of them allocates, blocks or fails; all but hash_set_seed() may be
 * called from any thread.
 */
#ifndef BULKHEAD_BASE_HASH_H
#define BULKHEAD_BASE_HASH_H

#include <stddef.h>
#include <stdint.h>

#define HASH_SEED_SIZE 16
#define HASH_SHA1_SIZE 20
#define HASH_SHA256_SIZE 32

/*
 * Sets the key of hash_bytes() for this process. Once, before the first hash: the dicts in an arena
 * are laid out by it, so the seed is stored with the data and equal in every process that reads it.
 */
void hash_set_seed(const uint8_t seed[HASH_SEED_SIZE]);

/*
 * SipHash-1-3 (Aumasson and Bernstein 2012) of the `n` bytes at `p` under the seed, so that clients
 * cannot choose keys that collide. Without a seed the key is all zeros. p may be NULL if n is 0.
 */
uint64_t hash_bytes(const void *p, size_t n) __attribute__((pure));

/* CRC-16/XMODEM (polynomial 0x1021, start 0): the hash slot function of Redis Cluster. */
uint16_t crc16_xmodem(const void *p, size_t n) __attribute__((pure));

/*
 * CRC-64 with Jones' polynomial 0xad93d23594c935a9, reflected, as at the end of DUMP values and RDB
 * files. Start with crc = 0; to continue over the next piece pass the result back in.
 */
uint64_t crc64_jones(uint64_t crc, const void *p, size_t n) __attribute__((pure));

/*
 * CRC-32C (Castagnoli), which the files of the log carry. Start with crc = 0; to continue over the
 * next piece pass the result back in. The second does without the processor's instruction for it.
 */
uint32_t crc32c(uint32_t crc, const void *p, size_t n) __attribute__((pure));
uint32_t crc32c_plain(uint32_t crc, const void *p, size_t n) __attribute__((pure));

/* XXH3 with 64 bits and no seed, as DIGEST answers it. p may be NULL if n is 0. */
uint64_t hash_xxh3(const void *p, size_t n) __attribute__((pure));
/* Its 128-bit form, low word first, of `a`, its length in 8 bytes, and `b`. */
void hash_xxh3_pair(const void *a, uint64_t a_len, const void *b, uint64_t b_len, uint64_t out[2]);

/*
 * SHA-1 (FIPS 180-4). It names scripts and digests datasets as Redis does; it protects nothing.
 * Both SHA functions use libmd, because the worker and the supervisor must not link OpenSSL.
 */
void hash_sha1(const void *p, size_t n, uint8_t out[HASH_SHA1_SIZE]);

/* SHA-256 (FIPS 180-4), in which Redis keeps passwords. */
void hash_sha256(const void *p, size_t n, uint8_t out[HASH_SHA256_SIZE]);

#endif
