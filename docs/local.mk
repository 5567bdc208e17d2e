# docs: texts, and the manual pages, whose version configure fills in.
EXTRA_DIST += \
	docs/ARCHITECTURE.md \
	docs/PEER-PROTOCOL.md \
	docs/BACKUP.md \
	docs/BENCHMARKS.md \
	docs/CHECKPOINTS.md \
	docs/COMPATIBILITY.md \
	docs/DURABILITY.md \
	docs/GLOSSARY.md \
	docs/MIGRATION.md \
	docs/OPERATIONS.md \
	docs/PROTOCOLS.md \
	docs/RECOVERY.md \
	docs/REPLICATION.md \
	docs/SCRIPTS.md \
	docs/SECURITY.md \
	docs/SERVICE.md \
	docs/SHM-LAYOUT.md \
	docs/TLS.md \
	docs/WAL.md \
	docs/adr/0001-supervisor-hands-out-links.md \
	docs/adr/0002-reply-room.md \
	docs/adr/0003-frees-inside-the-transaction.md \
	docs/adr/0004-kills-restart-at-once.md \
	docs/adr/0005-no-malloc-store.md \
	docs/adr/0006-supervisor-is-replaceable.md \
	docs/adr/0007-node-memory-from-our-own-books.md \
	docs/adr/0008-huge-pages-are-asked-for-by-name.md \
	docs/adr/0009-requests-in-batches.md \
	docs/adr/0010-long-replies-on-loan.md \
	docs/adr/0011-packs-tables-trees.md \
	docs/adr/0012-commands-are-shipped.md \
	docs/adr/0013-a-transaction-is-one-request.md \
	docs/adr/0014-a-script-is-a-transaction-of-its-home.md \
	docs/adr/0015-subscriptions-in-the-arena.md \
	docs/adr/0016-who-waits-is-known-twice.md \
	docs/adr/0017-caches-are-told-by-the-shard.md \
	docs/adr/0018-a-log-of-effects-per-shard.md \
	docs/adr/0019-checkpoints-follow.md \
	docs/adr/0020-users-travel-like-settings.md \
	docs/adr/0021-a-checkpoint-shortens-the-log.md \
	docs/adr/0022-an-export-is-a-cold-start.md \
	docs/adr/0023-shards-are-divided-at-a-start.md \
	docs/adr/0024-an-archive-is-the-log-somewhere-else.md \
	docs/adr/0025-migrate-compares-before-it-removes.md \
	docs/adr/0026-a-log-begins-behind-checkpoints.md \
	docs/adr/0027-a-sync-writes-frames-only.md \
	docs/adr/0028-an-escrow-for-who-stands-still.md \
	docs/adr/0030-load-redis-files-at-startup.md \
	docs/adr/0031-run-time-settings-survive-a-crash.md \
	docs/adr/0032-tls-keys-travel-in-a-validated-bundle.md \
	docs/adr/0033-replication-by-dots-in-hidden-databases.md \
	docs/adr/0035-shards-share-maxmemory.md \
	docs/adr/0034-connection-order-across-shards.md \
	docs/adr/0036-defragmentation-by-keyspace-walk.md \
	docs/adr/0039-proxy-layers.md \
	docs/adr/0037-saving-without-a-wal.md \
	docs/adr/0046-read-newer-formats-write-the-oldest.md \
	docs/adr/0044-a-failed-start-exits-and-is-retried.md \
	docs/man/bulkheadctl.1 \
	docs/man/bulkheadd.8 \
	docs/models.md

man_MANS = \
	docs/man/bulkhead.conf.5 \
	docs/man/bulkheadctl.1 \
	docs/man/bulkheadd.8
