/* A removal finds a document's terms by analysing its record again. So an image is usable only by a
 * program that splits, folds and stems words in exactly the same way. */
#include <libstemmer.h>
#include <link.h>
#include <utf8proc.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/search/engine/image.h"

/* Raise it with any change to the image, or to what an index or a worker derives from a key.
 * tests/unit/test_search_index.c notices most of them. */
enum { IMAGE_FORMAT = 4 };

struct library {
	uintptr_t address; /* of some of its data */
	uint64_t hash;
};

static int hash_library(struct dl_phdr_info *info, size_t size, void *arg)
{
	struct library *library = arg;
	const ElfW(Phdr) *end = info->dlpi_phdr + info->dlpi_phnum;
	bool is_it = false;
	(void)size;
	for (const ElfW(Phdr) *p = info->dlpi_phdr; p < end; p++)
		is_it |= p->p_type == PT_LOAD &&
			 library->address - (info->dlpi_addr + p->p_vaddr) < p->p_memsz;
	for (const ElfW(Phdr) *p = info->dlpi_phdr; is_it && p < end; p++) {
		if (p->p_type == PT_LOAD && (p->p_flags & (PF_R | PF_W)) == PF_R)
			library->hash += hash_xxh3((const void *)(info->dlpi_addr + p->p_vaddr),
						   p->p_filesz);
	}
	return is_it;
}

/* libstemmer reports no version, so its code stands for one. */
uint64_t search_image_version(void)
{
	struct library stemmer = { .address = (uintptr_t)sb_stemmer_list() };
	const char *folder = utf8proc_version();
	dl_iterate_phdr(hash_library, &stemmer);
	const uint64_t parts[] = { IMAGE_FORMAT, stemmer.hash, hash_xxh3(folder, strlen(folder)) };
	return hash_xxh3(parts, sizeof(parts));
}
