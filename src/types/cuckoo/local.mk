EXTRA_DIST += src/types/cuckoo/commands.def src/types/cuckoo/docs.def
src_store_libstore_a_SOURCES += \
	src/types/cuckoo/store/cuckoo.c \
	src/types/cuckoo/store/cuckoo.h
src_rdb_librdb_a_SOURCES += \
	src/types/cuckoo/rdb/cuckoo.c \
	src/types/cuckoo/rdb/scandump.h
src_command_libcommand_a_SOURCES += \
	src/types/cuckoo/command/cuckoo.c
