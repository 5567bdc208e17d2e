src_store_libstore_a_SOURCES += \
	src/types/cms/store/cms.c
src_rdb_librdb_a_SOURCES += \
	src/types/cms/rdb/cms.c
src_command_libcommand_a_SOURCES += \
	src/types/cms/command/cms.c
