/* Quoted words, and the lines of MONITOR, which are made of them. */
#include "util/quote.h"

#include <stdint.h>

void quote_append(struct buf *out, const void *p, size_t n)
{
	static const char hex[] = "0123456789abcdef";
	static const char names[UINT8_MAX + 1] = {
		['\n'] = 'n', ['\r'] = 'r',  ['\t'] = 't', ['\a'] = 'a',
		['\b'] = 'b', ['\\'] = '\\', ['"'] = '"',
	};
	const uint8_t *s = p;
	buf_reserve(out, n + 2);
	buf_append(out, "\"", 1);
	for (size_t i = 0; i < n; i++) {
		const size_t begin = i;
		while (i < n && s[i] >= 0x20 && s[i] <= 0x7e && !names[s[i]])
			i++;
		if (i > begin)
			buf_append(out, s + begin, i - begin);
		if (i == n)
			break;
		if (names[s[i]]) {
			const char pair[2] = { '\\', names[s[i]] };
			buf_append(out, pair, 2);
		} else {
			const char code[4] = { '\\', 'x', hex[s[i] >> 4], hex[s[i] & 15] };
			buf_append(out, code, 4);
		}
	}
	buf_append(out, "\"", 1);
}

void monitor_line(struct buf *out, uint64_t now_us, unsigned db, const char *peer, uint32_t argc,
		  const struct arg *argv)
{
	buf_printf(out, "+%llu.%06llu [%u %s]", (unsigned long long)(now_us / 1000000),
		   (unsigned long long)(now_us % 1000000), db, peer);
	for (uint32_t i = 0; i < argc; i++) {
		/* An escaped byte takes at most four. */
		size_t room =
			out->len < MONITOR_LINE_BYTES ? (MONITOR_LINE_BYTES - out->len) / 4 : 0;
		buf_append(out, " ", 1);
		quote_append(out, argv[i].ptr, argv[i].len < room ? argv[i].len : room);
		if (argv[i].len > room) {
			buf_printf(out, " \"... (%zu more bytes, %u more arguments)\"",
				   argv[i].len - room, argc - i - 1);
			break;
		}
	}
	buf_append(out, "\r\n", 2);
}
