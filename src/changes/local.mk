# changes: how search indexes follow the shards. The source runs in workers, the reader in the search process.
EXTRA_DIST += include/bulkhead/changes/projection.h include/bulkhead/changes/reader.h include/bulkhead/ipc/changes.h src/worker/request/search_host.h
