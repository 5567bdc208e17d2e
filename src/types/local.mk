# types: one folder per data type. Each of its subfolders is compiled into the module of that name, so a
# program links only the layers of a type that it uses.
include src/types/common/local.mk
include src/types/string/local.mk
include src/types/list/local.mk
include src/types/set/local.mk
include src/types/zset/local.mk
include src/types/hash/local.mk
include src/types/stream/local.mk
include src/types/filter/local.mk
include src/types/bloom/local.mk
include src/types/cuckoo/local.mk
include src/types/cms/local.mk
include src/types/topk/local.mk
include src/types/json/local.mk
