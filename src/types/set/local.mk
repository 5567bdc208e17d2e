src_store_libstore_a_SOURCES += \
	src/types/set/store/intset.c \
	src/types/set/store/mutate_set.c \
	src/types/set/store/reader_set.c \
	src/types/set/store/set.c \
	src/types/set/store/set_table.c \
	src/types/set/store/value_set.c
src_effect_libeffect_a_SOURCES += \
	src/types/set/effect/apply_set.c
src_log_liblog_a_SOURCES += \
	src/types/set/log/piecemeal_set.c
src_rdb_librdb_a_SOURCES += \
	src/types/set/rdb/set.c
src_feed_libfeed_a_SOURCES += \
	src/types/set/feed/feed_set.c
src_crdt_libcrdt_a_SOURCES += \
	src/types/set/crdt/set.c
src_command_libcommand_a_SOURCES += \
	src/types/set/command/set_algebra.c \
	src/types/set/command/set_bag.c \
	src/types/set/command/set_change.c \
	src/types/set/command/set_get.c
