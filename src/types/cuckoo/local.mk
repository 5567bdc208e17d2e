src_store_libstore_a_SOURCES += \
	src/types/cuckoo/store/cuckoo.c
src_rdb_librdb_a_SOURCES += \
	src/types/cuckoo/rdb/cuckoo.c
src_command_libcommand_a_SOURCES += \
	src/types/cuckoo/command/cuckoo.c
