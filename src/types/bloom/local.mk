src_store_libstore_a_SOURCES += \
	src/types/bloom/store/bloom.c
src_rdb_librdb_a_SOURCES += \
	src/types/bloom/rdb/bloom.c
src_command_libcommand_a_SOURCES += \
	src/types/bloom/command/bloom.c
