src_store_libstore_a_SOURCES += \
	src/types/hash/store/expire_fields.c \
	src/types/hash/store/hash.c \
	src/types/hash/store/hash_pack.c \
	src/types/hash/store/hash_table.c \
	src/types/hash/store/mutate_hash.c \
	src/types/hash/store/reader_hash.c \
	src/types/hash/store/value_hash.c
src_effect_libeffect_a_SOURCES += \
	src/types/hash/effect/apply_hash.c
src_log_liblog_a_SOURCES += \
	src/types/hash/log/piecemeal_hash.c
src_rdb_librdb_a_SOURCES += \
	src/types/hash/rdb/hash.c
src_feed_libfeed_a_SOURCES += \
	src/types/hash/feed/feed_hash.c
src_crdt_libcrdt_a_SOURCES += \
	src/types/hash/crdt/hash.c
src_command_libcommand_a_SOURCES += \
	src/types/hash/command/hash.c \
	src/types/hash/command/hash_ex.c \
	src/types/hash/command/hash_expire.c \
	src/types/hash/command/hash_random.c
