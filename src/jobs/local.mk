# jobs: background work on the data and its files. Part of bulkheadd.
src_supervisor_libsupervisor_a_SOURCES += \
	src/jobs/archiver.c \
	src/jobs/balance/balancer.c \
	src/jobs/balance/packing.c \
	src/jobs/cluster/former_names.c \
	src/jobs/cluster/import_lease.c \
	src/jobs/cluster/member_file.c \
	src/jobs/cluster/registers.c \
	src/jobs/cluster/rollback_file.c \
	src/jobs/cluster/sole_primary.c \
	src/jobs/cluster/unsent_files.c \
	src/jobs/cluster/unsent_links.c \
	src/jobs/escrow.c \
	src/jobs/exports.c \
	src/jobs/follower.c \
	src/jobs/follower_file.c \
	src/jobs/loader.c \
	src/jobs/loader_wal.c \
	src/jobs/migrators.c \
	src/jobs/trainers.c \
	src/jobs/operations.c \
	src/jobs/relay.c \
	src/jobs/reshard/builder.c \
	src/jobs/reshard/checks.c \
	src/jobs/reshard/reshard.c \
	src/jobs/reshard/switch.c \
	src/jobs/snapshot_files.c \
	src/jobs/snapshots.c \
	src/jobs/wal/damaged.c \
	src/jobs/wal/kept_spills.c \
	src/jobs/wal/logfiles.c \
	src/jobs/wal/logswitch.c \
	src/jobs/wal/logswitch_state.c \
	src/jobs/wal/restore.c
