# Not a type: what bloom, cuckoo, cms and topk share.
src_store_libstore_a_SOURCES += \
	src/types/filter/store/edit.c \
	src/types/filter/store/filter.c \
	src/types/filter/store/mutate_filter.c \
	src/types/filter/store/value_filter.c
src_effect_libeffect_a_SOURCES += \
	src/types/filter/effect/apply_filter.c
src_log_liblog_a_SOURCES += \
	src/types/filter/log/piecemeal_filter.c
src_rdb_librdb_a_SOURCES += \
	src/types/filter/rdb/fields.c
src_crdt_libcrdt_a_SOURCES += \
	src/types/filter/crdt/filter_object.c \
	src/types/filter/crdt/versions.c
src_command_libcommand_a_SOURCES += \
	src/types/filter/command/filter_command.c
src_feed_libfeed_a_SOURCES += \
	src/types/filter/feed/feed_filter.c
