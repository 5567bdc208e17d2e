#include "text/text.h"

#include <utf8proc.h>

enum { UTF8_BYTES_MAX = 4 };

void text_fold(struct arg text, struct buf *out)
{
	buf_reserve(out, text.len);
	for (uint32_t i = 0; i < text.len;) {
		uint8_t c = text.ptr[i];
		utf8proc_int32_t point = 0;
		utf8proc_ssize_t len =
			c < 0x80 ? 0 : utf8proc_iterate(text.ptr + i, text.len - i, &point);
		if (len <= 0) {
			out->data[out->len++] = (char)(c >= 'A' && c <= 'Z' ? c | 0x20 : c);
			i++;
			continue;
		}
		/* A small letter can be longer than its capital. */
		buf_reserve(out, (size_t)text.len - i + UTF8_BYTES_MAX);
		out->len += utf8proc_encode_char(utf8proc_tolower(point),
						 (uint8_t *)out->data + out->len);
		i += (uint32_t)len;
	}
}
