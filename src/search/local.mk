# search: four libraries and a program. Only that program links the engine and the vector indexes.
#
#   schema    index definitions                  every program that reads them
#   changes   from the shards to the indexes     its source in workers, its reader in searchd
#   vector    vector indexes                     searchd
#   engine    the other indexes, and queries     searchd
#   searchd   the program bulkhead-search
include src/search/schema/local.mk
include src/search/schema/expr/local.mk
include src/search/changes/local.mk
include src/search/vector/local.mk
include src/search/engine/local.mk
include src/search/searchd/local.mk
