/* Makes text from peers safe for logs and status pages. */
#include "util/util.h"

void printable_copy(char *to, size_t size, struct slice text)
{
	size_t len = num_min(text.len, size - 1);
	for (size_t i = 0; i < len; i++)
		to[i] = (char)(text.ptr[i] >= ' ' && text.ptr[i] <= '~' ? text.ptr[i] : '?');
	to[len] = '\0';
}

void printable_copy_string(char *to, size_t size, const char *text)
{
	printable_copy(to, size, slice_of_string(text));
}

void printable_copy_host(char *to, size_t size, const char *address)
{
	const char *colon = strrchr(address, ':');
	struct slice text = { (const uint8_t *)address,
			      colon != NULL ? (uint64_t)(colon - address) : strlen(address) };
	if (text.len >= 2 && address[0] == '[')
		text = (struct slice){ text.ptr + 1, text.len - 2 };
	printable_copy(to, size, text);
}
