#include "bulkhead/base/hash.h"

#include <stdio.h>
#include <string.h>

#include "../../src/base/siphash.h"
#include "test_base.h"

/*
 * SipHash of the messages empty, 00, 00 01, ... by their length, under the key 00 01 ... 0f. Those
 * for 2-4 are the vectors of the paper's authors; those for 1-3 come from OpenSSL's SIPHASH MAC.
 */
static const uint64_t siphash_2_4[64] = {
	UINT64_C(0x726fdb47dd0e0e31), UINT64_C(0x74f839c593dc67fd), UINT64_C(0x0d6c8009d9a94f5a),
	UINT64_C(0x85676696d7fb7e2d), UINT64_C(0xcf2794e0277187b7), UINT64_C(0x18765564cd99a68d),
	UINT64_C(0xcbc9466e58fee3ce), UINT64_C(0xab0200f58b01d137), UINT64_C(0x93f5f5799a932462),
	UINT64_C(0x9e0082df0ba9e4b0), UINT64_C(0x7a5dbbc594ddb9f3), UINT64_C(0xf4b32f46226bada7),
	UINT64_C(0x751e8fbc860ee5fb), UINT64_C(0x14ea5627c0843d90), UINT64_C(0xf723ca908e7af2ee),
	UINT64_C(0xa129ca6149be45e5), UINT64_C(0x3f2acc7f57c29bdb), UINT64_C(0x699ae9f52cbe4794),
	UINT64_C(0x4bc1b3f0968dd39c), UINT64_C(0xbb6dc91da77961bd), UINT64_C(0xbed65cf21aa2ee98),
	UINT64_C(0xd0f2cbb02e3b67c7), UINT64_C(0x93536795e3a33e88), UINT64_C(0xa80c038ccd5ccec8),
	UINT64_C(0xb8ad50c6f649af94), UINT64_C(0xbce192de8a85b8ea), UINT64_C(0x17d835b85bbb15f3),
	UINT64_C(0x2f2e6163076bcfad), UINT64_C(0xde4daaaca71dc9a5), UINT64_C(0xa6a2506687956571),
	UINT64_C(0xad87a3535c49ef28), UINT64_C(0x32d892fad841c342), UINT64_C(0x7127512f72f27cce),
	UINT64_C(0xa7f32346f95978e3), UINT64_C(0x12e0b01abb051238), UINT64_C(0x15e034d40fa197ae),
	UINT64_C(0x314dffbe0815a3b4), UINT64_C(0x027990f029623981), UINT64_C(0xcadcd4e59ef40c4d),
	UINT64_C(0x9abfd8766a33735c), UINT64_C(0x0e3ea96b5304a7d0), UINT64_C(0xad0c42d6fc585992),
	UINT64_C(0x187306c89bc215a9), UINT64_C(0xd4a60abcf3792b95), UINT64_C(0xf935451de4f21df2),
	UINT64_C(0xa9538f0419755787), UINT64_C(0xdb9acddff56ca510), UINT64_C(0xd06c98cd5c0975eb),
	UINT64_C(0xe612a3cb9ecba951), UINT64_C(0xc766e62cfcadaf96), UINT64_C(0xee64435a9752fe72),
	UINT64_C(0xa192d576b245165a), UINT64_C(0x0a8787bf8ecb74b2), UINT64_C(0x81b3e73d20b49b6f),
	UINT64_C(0x7fa8220ba3b2ecea), UINT64_C(0x245731c13ca42499), UINT64_C(0xb78dbfaf3a8d83bd),
	UINT64_C(0xea1ad565322a1a0b), UINT64_C(0x60e61c23a3795013), UINT64_C(0x6606d7e446282b93),
	UINT64_C(0x6ca4ecb15c5f91e1), UINT64_C(0x9f626da15c9625f3), UINT64_C(0xe51b38608ef25f57),
	UINT64_C(0x958a324ceb064572),
};

static const uint64_t siphash_1_3[64] = {
	UINT64_C(0xabac0158050fc4dc), UINT64_C(0xc9f49bf37d57ca93), UINT64_C(0x82cb9b024dc7d44d),
	UINT64_C(0x8bf80ab8e7ddf7fb), UINT64_C(0xcf75576088d38328), UINT64_C(0xdef9d52f49533b67),
	UINT64_C(0xc50d2b50c59f22a7), UINT64_C(0xd3927d989bb11140), UINT64_C(0x369095118d299a8e),
	UINT64_C(0x25a48eb36c063de4), UINT64_C(0x79de85ee92ff097f), UINT64_C(0x70c118c1f94dc352),
	UINT64_C(0x78a384b157b4d9a2), UINT64_C(0x306f760c1229ffa7), UINT64_C(0x605aa111c0f95d34),
	UINT64_C(0xd320d86d2a519956), UINT64_C(0xcc4fdd1a7d908b66), UINT64_C(0x9cf2689063dbd80c),
	UINT64_C(0x8ffc389cb473e63e), UINT64_C(0xf21f9de58d297d1c), UINT64_C(0xc0dc2f46a6cce040),
	UINT64_C(0xb992abfe2b45f844), UINT64_C(0x7ffe7b9ba320872e), UINT64_C(0x525a0e7fdae6c123),
	UINT64_C(0xf464aeb267349c8c), UINT64_C(0x45cd5928705b0979), UINT64_C(0x3a3e35e3ca9913a5),
	UINT64_C(0xa91dc74e4ade3b35), UINT64_C(0xfb0bed02ef6cd00d), UINT64_C(0x88d93cb44ab1e1f4),
	UINT64_C(0x540f11d643c5e663), UINT64_C(0x2370dd1f8c21d1bc), UINT64_C(0x81157b6c16a7b60d),
	UINT64_C(0x4d54b9e57a8ff9bf), UINT64_C(0x759f12781f2a753e), UINT64_C(0xcea1a3bebf186b91),
	UINT64_C(0x2cf508d3ada26206), UINT64_C(0xb6101c2da3c33057), UINT64_C(0xb3f47496ae3a36a1),
	UINT64_C(0x626b57547b108392), UINT64_C(0xc1d2363299e41531), UINT64_C(0x667cc1923f1ad944),
	UINT64_C(0x65704ffec8138825), UINT64_C(0x24f280d1c28949a6), UINT64_C(0xc2ca1cedfaf8876b),
	UINT64_C(0xc2164bfc9f042196), UINT64_C(0xa16e9c9368b1d623), UINT64_C(0x49fb169c8b5114fd),
	UINT64_C(0x9f3143f8df074c46), UINT64_C(0xc6fdaf2412cc86b3), UINT64_C(0x7eaf49d10a52098f),
	UINT64_C(0x1cf313559d292f9a), UINT64_C(0xc44a30dda2f41f12), UINT64_C(0x36fae98943a71ed0),
	UINT64_C(0x318fb34c73f0bce6), UINT64_C(0xa27abf3670a7e980), UINT64_C(0xb4bcc0db243c6d75),
	UINT64_C(0x23f8d852fdb71513), UINT64_C(0x8f035f4da67d8a08), UINT64_C(0xd89cd0e5b7e8f148),
	UINT64_C(0xf6f4e6bcf7a644ee), UINT64_C(0xaec59ad80f1837f2), UINT64_C(0xc3b2f6154b6694e0),
	UINT64_C(0x9d199062b7bbb3a8),
};

static const uint8_t vector_key[HASH_SEED_SIZE] = { 0, 1, 2,  3,  4,  5,  6,  7,
						    8, 9, 10, 11, 12, 13, 14, 15 };

START_TEST(test_siphash_vectors)
{
	uint64_t k0 = siphash_load64(vector_key);
	uint64_t k1 = siphash_load64(vector_key + 8);
	unsigned char message[64];

	for (size_t n = 0; n < 64; n++) {
		message[n] = (unsigned char)n;
		ck_assert_uint_eq(siphash(k0, k1, message, n, 2, 4), siphash_2_4[n]);
		ck_assert_uint_eq(siphash(k0, k1, message, n, 1, 3), siphash_1_3[n]);
	}
}
END_TEST

START_TEST(test_hash_bytes_is_siphash_1_3_under_the_seed)
{
	/* Exact-size heap blocks at every alignment: a sanitizer sees a read too far. */
	for (size_t shift = 0; shift < 8; shift++) {
		for (size_t n = 0; n < 64; n++) {
			unsigned char *block = malloc(shift + n + (shift + n == 0));

			for (size_t i = 0; i < n; i++)
				block[shift + i] = (unsigned char)i;
			hash_set_seed(vector_key);
			ck_assert_uint_eq(hash_bytes(block + shift, n), siphash_1_3[n]);
			free(block);
		}
	}
	ck_assert_uint_eq(hash_bytes(NULL, 0), siphash_1_3[0]);
	ck_assert_uint_ne(hash_bytes("a", 1), hash_bytes("a\0", 2));
}
END_TEST

START_TEST(test_seed_changes_the_hash)
{
	uint8_t seed[HASH_SEED_SIZE] = { 0 };
	uint64_t unseeded = hash_bytes("key", 3);

	hash_set_seed(seed);
	ck_assert_uint_eq(hash_bytes("key", 3), unseeded);
	for (size_t i = 0; i < sizeof(seed); i++) {
		seed[i] = 1;
		hash_set_seed(seed);
		ck_assert_uint_ne(hash_bytes("key", 3), unseeded);
		seed[i] = 0;
	}
}
END_TEST

START_TEST(test_crc16)
{
	ck_assert_uint_eq(crc16_xmodem("", 0), 0);
	ck_assert_uint_eq(crc16_xmodem(NULL, 0), 0);
	ck_assert_uint_eq(crc16_xmodem("123456789", 9), 0x31c3);
	/* Slots as Redis Cluster's CLUSTER KEYSLOT tells them. */
	ck_assert_uint_eq(crc16_xmodem("foo", 3) & 16383, 12182);
	ck_assert_uint_eq(crc16_xmodem("bar", 3) & 16383, 5061);
	ck_assert_uint_eq(crc16_xmodem("\xff\x00\x80", 3), 0x5eeb);
}
END_TEST

START_TEST(test_crc32c)
{
	static const char check[] = "123456789"; /* RFC 3720, B.4 and the usual check value */
	unsigned char bytes[300] = { 0 };
	ck_assert_uint_eq(crc32c(0, check, 9), 0xe3069283u);
	ck_assert_uint_eq(crc32c(0, bytes, 32), 0x8a9136aau);
	for (size_t i = 0; i < sizeof(bytes); i++)
		bytes[i] = (unsigned char)(i * 7 + i / 13);
	for (size_t n = 0; n < sizeof(bytes); n++) {
		uint32_t all = crc32c(0, bytes, sizeof(bytes));
		ck_assert_uint_eq(crc32c(0, bytes, n), crc32c_plain(0, bytes, n));
		ck_assert_uint_eq(crc32c(crc32c(0, bytes, n), bytes + n, sizeof(bytes) - n), all);
	}
}
END_TEST

START_TEST(test_crc32c_of_long_input_equals_that_by_table)
{
	static unsigned char bytes[10000];

	for (size_t i = 0; i < sizeof(bytes); i++)
		bytes[i] = (unsigned char)(i * 0x9e3779b1u >> 13);
	for (size_t n = 0; n + 8 < sizeof(bytes); n++)
		ck_assert_uint_eq(crc32c((uint32_t)n, bytes + n % 7, n),
				  crc32c_plain((uint32_t)n, bytes + n % 7, n));
}
END_TEST

START_TEST(test_crc64)
{
	static const char check[] = "123456789";
	static const char text[] = "This is a test of the emergency broadcast system.";

	ck_assert_uint_eq(crc64_jones(0, "", 0), 0);
	ck_assert_uint_eq(crc64_jones(0, check, 9), UINT64_C(0xe9c6d914c4b8d9ca));
	for (size_t n = 0; n <= sizeof(text); n++) {
		uint64_t head = crc64_jones(0, text, n);

		ck_assert_uint_eq(crc64_jones(head, text + n, sizeof(text) - n),
				  crc64_jones(0, text, sizeof(text)));
	}
}
END_TEST

START_TEST(test_crc64_of_long_input_equals_that_of_its_bytes)
{
	unsigned char bytes[400];

	for (size_t i = 0; i < sizeof(bytes); i++)
		bytes[i] = (unsigned char)(i * 151 + i / 13);
	for (size_t from = 0; from < 16; from++) {
		const uint64_t before = crc64_jones(0, bytes, from);
		uint64_t crc = before;

		for (size_t end = from; end < sizeof(bytes); end++) {
			ck_assert_uint_eq(crc64_jones(before, bytes + from, end - from), crc);
			crc = crc64_jones(crc, bytes + end, 1);
		}
	}
}
END_TEST

static const char *sha1_hex(const void *p, size_t n)
{
	static char text[2 * HASH_SHA1_SIZE + 1];
	uint8_t digest[HASH_SHA1_SIZE];

	hash_sha1(p, n, digest);
	for (size_t i = 0; i < sizeof(digest); i++)
		snprintf(text + 2 * i, 3, "%02x", digest[i]);
	return text;
}

START_TEST(test_sha1_examples_of_the_standard)
{
	static char a[1000000];

	memset(a, 'a', sizeof(a));
	ck_assert_str_eq(sha1_hex(NULL, 0), "da39a3ee5e6b4b0d3255bfef95601890afd80709");
	ck_assert_str_eq(sha1_hex("abc", 3), "a9993e364706816aba3e25717850c26c9cd0d89d");
	ck_assert_str_eq(sha1_hex("abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq", 56),
			 "84983e441c3bd26ebaae4aa1f95129e5e54670f1");
	ck_assert_str_eq(sha1_hex(a, sizeof(a)), "34aa973cd4c4daa4f61eeb2bdbad27316534016f");
}
END_TEST

/* The two-block example of the standard, and every place of the end in its block: the digest over
 * those of 0 to 129 times 'a', as Python's hashlib has it. */
START_TEST(test_sha256)
{
	static const char two_blocks[] = "abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq";
	uint8_t digest[HASH_SHA256_SIZE], all[130 * HASH_SHA256_SIZE];
	char a[129];

	hash_sha256(two_blocks, strlen(two_blocks), digest);
	ck_assert_mem_eq(digest,
			 "\x24\x8d\x6a\x61\xd2\x06\x38\xb8\xe5\xc0\x26\x93\x0c\x3e\x60\x39"
			 "\xa3\x3c\xe4\x59\x64\xff\x21\x67\xf6\xec\xed\xd4\x19\xdb\x06\xc1",
			 sizeof(digest));
	memset(a, 'a', sizeof(a));
	for (size_t n = 0; n < 130; n++)
		hash_sha256(a, n, all + n * HASH_SHA256_SIZE);
	hash_sha256(all, sizeof(all), digest);
	ck_assert_mem_eq(digest,
			 "\x39\xa4\x82\x25\xae\x60\x69\xc6\x8f\x7c\x9f\x86\x7b\xf4\x7f\x4a"
			 "\x2e\x18\x8c\x39\x03\xdd\x91\x99\x26\xb8\x25\x9a\x73\xec\xad\xa5",
			 sizeof(digest));
}
END_TEST

START_TEST(test_sha1_around_block_borders)
{
	/* Message byte i is i * 31 mod 256; digests by Python's hashlib. */
	static const struct {
		size_t n;
		const char *digest;
	} cases[] = {
		{ 1, "5ba93c9db0cff93f52b521d7420e43f6eda2784f" },
		{ 55, "c14fc85e7dea8d19b9aa3026a1ae3701c3ec8b28" },
		{ 56, "b0ffb6351257ebfa01897b52e995c9cc5411876a" },
		{ 57, "65eeb849b2553b0b09bb7147ef4ad5146152636a" },
		{ 63, "0679db1bbcd13962c6f0c8dd85604a1b092837de" },
		{ 64, "ac7197d7596adad1f0b03720203b2c1077e3d2c7" },
		{ 65, "55f48dd0859ae90519776676f30138e466c9316b" },
		{ 119, "843343293bd76c83452a900c9071f22831823d70" },
		{ 120, "f24a724971c69fb626d08bc0cd627cdaa7a8a700" },
		{ 128, "066ffd63a8a4ebb1b219ea7c69546bd32f9dc47f" },
		{ 1000, "6d8e2f33dbd4328b794d66be4d1abbec1c6f0fbb" },
	};
	unsigned char message[1000];

	for (size_t i = 0; i < sizeof(message); i++)
		message[i] = (unsigned char)(i * 31);
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		ck_assert_str_eq(sha1_hex(message, cases[i].n), cases[i].digest);
}
END_TEST

START_TEST(test_xxh3_of_every_shape)
{
	/* Message byte i is i * 31 mod 256; hashes by libxxhash 0.8.1. */
	static const struct {
		size_t n;
		uint64_t hash;
	} cases[] = {
		{ 0, UINT64_C(0x2d06800538d394c2) },    { 1, UINT64_C(0xc44bdff4074eecdb) },
		{ 2, UINT64_C(0x50a0dc43c774eb84) },    { 3, UINT64_C(0x3698b80191e625f9) },
		{ 4, UINT64_C(0x2e4ac2f1c52157fc) },    { 7, UINT64_C(0xd02b16c5070846f4) },
		{ 8, UINT64_C(0x60e1baa91347a1f2) },    { 9, UINT64_C(0x9c88fc32c37b56cb) },
		{ 16, UINT64_C(0xf9fbd0260ba978df) },   { 17, UINT64_C(0xc56f339d36cc73d7) },
		{ 32, UINT64_C(0x7418fd090e5a8159) },   { 33, UINT64_C(0xd80a3226002e02f8) },
		{ 64, UINT64_C(0xef5426b31747db78) },   { 65, UINT64_C(0xb98e2a2698771ec0) },
		{ 96, UINT64_C(0x59d3b91aa4416fb9) },   { 97, UINT64_C(0x3fea7cc420f592c0) },
		{ 128, UINT64_C(0x31ccf8dec850d035) },  { 129, UINT64_C(0xc72af4c6ac4dea94) },
		{ 144, UINT64_C(0x83db3050f78b59eb) },  { 240, UINT64_C(0xe315d53d5129eede) },
		{ 241, UINT64_C(0x18773c512b008a63) },  { 256, UINT64_C(0xcdd3578b9df45e59) },
		{ 512, UINT64_C(0x0b1844eecde6b4d7) },  { 1024, UINT64_C(0x4986ea1c273817c6) },
		{ 1025, UINT64_C(0x7775793e9ae60f68) }, { 1088, UINT64_C(0xe32bfdd4fed93970) },
		{ 2048, UINT64_C(0xae9fe389b636a6c4) }, { 2049, UINT64_C(0x526a9f0de1d7fb32) },
		{ 5000, UINT64_C(0x60b1c0ae31e84fef) },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		/* Exact-size heap blocks: a sanitizer sees a read too far. */
		unsigned char *message = malloc(cases[i].n + (cases[i].n == 0));

		for (size_t k = 0; k < cases[i].n; k++)
			message[k] = (unsigned char)(k * 31);
		ck_assert_uint_eq(hash_xxh3(message, cases[i].n), cases[i].hash);
		free(message);
	}
	ck_assert_uint_eq(hash_xxh3(NULL, 0), cases[0].hash);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_siphash_vectors),
		TEST(test_hash_bytes_is_siphash_1_3_under_the_seed),
		TEST(test_seed_changes_the_hash),
		TEST(test_crc16),
		TEST(test_crc32c),
		TEST(test_crc32c_of_long_input_equals_that_by_table),
		TEST(test_crc64),
		TEST(test_crc64_of_long_input_equals_that_of_its_bytes),
		TEST(test_sha1_examples_of_the_standard),
		TEST(test_sha1_around_block_borders),
		TEST(test_sha256),
		TEST(test_xxh3_of_every_shape),
	};

	return RUN_TESTS("base/hash", tests);
}
