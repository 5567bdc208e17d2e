EXTRA_DIST += src/types/bloom/commands.def src/types/bloom/docs.def
src_store_libstore_a_SOURCES += \
	src/types/bloom/store/bloom.c \
	src/types/bloom/store/bloom.h
src_rdb_librdb_a_SOURCES += \
	src/types/bloom/rdb/bloom.c \
	src/types/bloom/rdb/scandump.h
src_command_libcommand_a_SOURCES += \
	src/types/bloom/command/bloom.c
