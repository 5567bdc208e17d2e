src_store_libstore_a_SOURCES += \
	src/types/zset/store/mutate_zset.c \
	src/types/zset/store/range.c \
	src/types/zset/store/reader_zset.c \
	src/types/zset/store/value_zset.c \
	src/types/zset/store/zset.c
src_effect_libeffect_a_SOURCES += \
	src/types/zset/effect/apply_zset.c
src_log_liblog_a_SOURCES += \
	src/types/zset/log/piecemeal_zset.c
src_rdb_librdb_a_SOURCES += \
	src/types/zset/rdb/zset.c
src_feed_libfeed_a_SOURCES += \
	src/types/zset/feed/feed_zset.c
src_crdt_libcrdt_a_SOURCES += \
	src/types/zset/crdt/zset.c
src_command_libcommand_a_SOURCES += \
	src/types/zset/command/geo.c \
	src/types/zset/command/geo_math.c \
	src/types/zset/command/geo_search.c \
	src/types/zset/command/zset_args.c \
	src/types/zset/command/zset_combine.c \
	src/types/zset/command/zset_member.c \
	src/types/zset/command/zset_pop.c \
	src/types/zset/command/zset_range.c \
	src/types/zset/command/zset_table.c
