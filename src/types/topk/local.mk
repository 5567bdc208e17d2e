src_store_libstore_a_SOURCES += \
	src/types/topk/store/topk.c
src_rdb_librdb_a_SOURCES += \
	src/types/topk/rdb/topk.c
src_command_libcommand_a_SOURCES += \
	src/types/topk/command/topk.c
