# Unit and model tests: one program per file, run by `make check`; make's own naming rule finds the
# source, so a new test needs one line here.
UNIT_TESTS = \
	tests/unit/test_archive \
	tests/unit/test_base_bits \
	tests/unit/test_base_buf \
	tests/unit/test_base_clock \
	tests/unit/test_base_fault \
	tests/unit/test_base_colocate \
	tests/unit/test_base_glob \
	tests/unit/test_base_hash \
	tests/unit/test_base_input \
	tests/unit/test_base_io \
	tests/unit/test_base_json \
	tests/unit/test_base_list \
	tests/unit/test_base_log \
	tests/unit/test_base_mem \
	tests/unit/test_base_num \
	tests/unit/test_base_panic \
	tests/unit/test_base_proctitle \
	tests/unit/test_base_rand \
	tests/unit/test_command_acl \
	tests/unit/test_command_lazyfree \
	tests/unit/test_command_replies \
	tests/unit/test_command_room \
	tests/unit/test_command_table \
	tests/unit/test_effect \
	tests/unit/test_ipc_clockpage \
	tests/unit/test_ipc_control \
	tests/unit/test_ipc_crashpage \
	tests/unit/test_ipc_doorbell \
	tests/unit/test_ipc_fence \
	tests/unit/test_ipc_layout \
	tests/unit/test_ipc_link \
	tests/unit/test_ipc_proxypage \
	tests/unit/test_ipc_region \
	tests/unit/test_ipc_threads \
	tests/unit/test_log \
	tests/unit/test_log_checkpoint \
	tests/unit/test_log_mirror \
	tests/unit/test_cluster \
	tests/unit/test_cluster_mode \
	tests/unit/test_metrics_snapshot \
	tests/unit/test_proxy_figures \
	tests/unit/test_proxy_group \
	tests/unit/test_proxy_monitor \
	tests/unit/test_proxy_table \
	tests/unit/test_proxy_output \
	tests/unit/test_proxy_relay \
	tests/unit/test_proxy_slowlog \
	tests/unit/test_net_spinner \
	tests/unit/test_rdb_file \
	tests/unit/test_rdb_ziplist \
	tests/unit/test_replica \
	tests/unit/test_replica_filter \
	tests/unit/test_replica_json \
	tests/unit/test_replica_list \
	tests/unit/test_replica_list_cost \
	tests/unit/test_replica_memory \
	tests/unit/test_replica_stream \
	tests/unit/test_resp_parser \
	tests/unit/test_resp_writer \
	tests/unit/test_sandbox \
	tests/unit/test_script_cases \
	tests/unit/test_script_reach \
	tests/unit/test_script_sandbox \
	tests/unit/test_settings \
	tests/unit/test_settings_files \
	tests/unit/test_store_arena \
	tests/unit/test_store_dict \
	tests/unit/test_store_dots \
	tests/unit/test_store_entry \
	tests/unit/test_store_channels \
	tests/unit/test_store_tracking \
	tests/unit/test_store_evict \
	tests/unit/test_store_expire \
	tests/unit/test_store_keyspace \
	tests/unit/test_store_mutate \
	tests/unit/test_store_reader \
	tests/unit/test_store_tx \
	tests/unit/test_supervisor_advice \
	tests/unit/test_supervisor_conflicts \
	tests/unit/test_supervisor_crashes \
	tests/unit/test_supervisor_nodepage \
	tests/unit/test_supervisor_merge \
	tests/unit/test_supervisor_packing \
	tests/unit/test_supervisor_policy \
	tests/unit/test_supervisor_resolve \
	tests/unit/test_supervisor_users \
	tests/unit/test_tls \
	tests/unit/test_worker_eviction \
	tests/unit/test_worker_links \
	tests/unit/test_worker_scheduling

MODEL_TESTS = \
	tests/model/test_base_buf \
	tests/model/test_base_glob \
	tests/model/test_base_hash \
	tests/model/test_base_num \
	tests/model/test_store_defrag \
	tests/model/test_command_effects \
	tests/model/test_command_redo \
	tests/model/test_ipc_ring \
	tests/model/test_log_checkpoint \
	tests/model/test_replica_fold \
	tests/model/test_replica_laws \
	tests/model/test_resp_parser_split \
	tests/model/test_store_alloc \
	tests/model/test_store_dict \
	tests/model/test_store_dot_array \
	tests/model/test_store_dots \
	tests/model/test_store_hash \
	tests/model/test_store_id_pack \
	tests/model/test_store_intset \
	tests/model/test_store_json \
	tests/model/test_store_damage \
	tests/model/test_store_keyspace \
	tests/model/test_store_list \
	tests/model/test_store_otree \
	tests/model/test_store_pack \
	tests/model/test_store_stream \
	tests/model/test_store_zset \
	tests/model/test_store_set

if WITH_SEARCH
UNIT_TESTS += tests/unit/test_search_query tests/unit/test_search_index
MODEL_TESTS += tests/model/test_search_text tests/model/test_search_engine
endif

# What a test links unless it says otherwise. Roles are not among it: a test of a role names that role,
# because two roles may use the same name for different things.
LDADD = $(COMMAND_LIBS) $(CHECK_LIBS)
# Alone, so that the ThreadSanitizer stage need not build the rest.
tests_unit_test_command_replies_CPPFLAGS = $(STORE_CPPFLAGS)
tests_unit_test_store_arena_CPPFLAGS = $(STORE_CPPFLAGS)
tests_model_test_store_dot_array_CPPFLAGS = $(STORE_CPPFLAGS)
tests_model_test_store_intset_CPPFLAGS = $(STORE_CPPFLAGS)
tests_unit_test_ipc_threads_LDADD = $(IPC_LIBS) $(CHECK_LIBS)
if WITH_SEARCH
UNIT_TESTS += tests/unit/test_vector_exact tests/unit/test_vector_graph tests/unit/test_vector_threads
endif
EXTRA_DIST += tests/unit/vector_model.h
tests_unit_test_vector_exact_CPPFLAGS = $(VECTOR_CPPFLAGS)
tests_unit_test_vector_exact_LDADD = $(VECTOR_LIBS) $(CHECK_LIBS)
tests_unit_test_vector_graph_CPPFLAGS = $(VECTOR_CPPFLAGS)
tests_unit_test_vector_graph_LDADD = $(VECTOR_LIBS) $(CHECK_LIBS)
tests_unit_test_vector_threads_CPPFLAGS = $(VECTOR_CPPFLAGS)
tests_unit_test_vector_threads_LDADD = $(VECTOR_LIBS) $(CHECK_LIBS)
tests_unit_test_archive_LDADD = $(ARCHIVER_LIBS) $(CHECK_LIBS)
tests_unit_test_cluster_LDADD = $(REDIS_CLUSTER_LIBS) $(COMMAND_LIBS) $(LDADD)
tests_unit_test_metrics_snapshot_LDADD = src/metrics/libmetrics.a $(LDADD)
tests_unit_test_proxy_figures_CPPFLAGS = $(PROXY_CPPFLAGS)
tests_unit_test_proxy_figures_LDADD = $(PROXY_LIBS) $(LDADD)
tests_unit_test_proxy_group_CPPFLAGS = $(PROXY_CPPFLAGS)
tests_unit_test_proxy_group_LDADD = $(PROXY_LIBS) $(LDADD)
tests_unit_test_proxy_monitor_CPPFLAGS = $(PROXY_CPPFLAGS)
tests_unit_test_proxy_monitor_LDADD = $(PROXY_LIBS) $(LDADD)
tests_unit_test_proxy_table_CPPFLAGS = $(PROXY_CPPFLAGS)
tests_unit_test_proxy_table_LDADD = $(PROXY_LIBS) $(LDADD)
tests_unit_test_proxy_output_CPPFLAGS = $(PROXY_CPPFLAGS)
tests_unit_test_proxy_output_LDADD = $(PROXY_LIBS) $(LDADD)
tests_unit_test_proxy_relay_CPPFLAGS = $(PROXY_CPPFLAGS)
tests_unit_test_proxy_relay_LDADD = $(PROXY_LIBS) $(LDADD)
tests_unit_test_net_spinner_LDADD = src/net/libnet.a $(LDADD)
tests_unit_test_proxy_slowlog_CPPFLAGS = $(PROXY_CPPFLAGS)
tests_unit_test_proxy_slowlog_LDADD = $(PROXY_LIBS) $(LDADD)
tests_unit_test_supervisor_advice_CPPFLAGS = $(SUPERVISOR_CPPFLAGS)
tests_unit_test_supervisor_advice_LDADD = $(SUPERVISOR_LIBS) $(LDADD)
tests_unit_test_supervisor_conflicts_CPPFLAGS = $(SUPERVISOR_CPPFLAGS)
tests_unit_test_supervisor_conflicts_LDADD = $(SUPERVISOR_LIBS) $(LDADD)
tests_unit_test_supervisor_crashes_CPPFLAGS = $(SUPERVISOR_CPPFLAGS)
tests_unit_test_supervisor_crashes_LDADD = $(SUPERVISOR_LIBS) $(LDADD)
tests_unit_test_supervisor_nodepage_CPPFLAGS = $(SUPERVISOR_CPPFLAGS)
tests_unit_test_supervisor_nodepage_LDADD = $(SUPERVISOR_LIBS) $(LDADD)
tests_unit_test_script_cases_LDADD = $(SCRIPT_LIBS) $(CHECK_LIBS)
tests_unit_test_script_cases_CPPFLAGS = $(AM_CPPFLAGS) $(LUA_CFLAGS)
tests_unit_test_script_reach_LDADD = $(SCRIPT_LIBS) $(CHECK_LIBS)
tests_unit_test_script_reach_CPPFLAGS = $(AM_CPPFLAGS) $(LUA_CFLAGS)
tests_unit_test_script_sandbox_LDADD = $(SCRIPT_LIBS) $(CHECK_LIBS)
tests_unit_test_script_sandbox_CPPFLAGS = $(AM_CPPFLAGS) $(LUA_CFLAGS)
tests_unit_test_log_SOURCES = tests/unit/test_log.c tests/model/commands.c tests/unit/harness.c
tests_unit_test_log_LDADD = $(LOG_LIBS) $(LDADD)
REPLICA_NET = tests/unit/replica_net.c tests/unit/replica_net.h tests/unit/harness.c
tests_unit_test_replica_SOURCES = tests/unit/test_replica.c $(REPLICA_NET)
tests_unit_test_replica_LDADD = $(CRDT_LIBS) $(CHECK_LIBS)
REPLICA_SCRIPT = tests/unit/replica_script.c tests/unit/replica_script.h $(REPLICA_NET)
tests_unit_test_replica_list_SOURCES = tests/unit/test_replica_list.c $(REPLICA_SCRIPT)
tests_unit_test_replica_list_LDADD = $(CRDT_LIBS) $(CHECK_LIBS)
tests_unit_test_replica_list_cost_SOURCES = tests/unit/test_replica_list_cost.c $(REPLICA_SCRIPT)
tests_unit_test_replica_list_cost_LDADD = $(CRDT_LIBS) $(CHECK_LIBS)
tests_unit_test_replica_filter_SOURCES = tests/unit/test_replica_filter.c $(REPLICA_SCRIPT)
tests_unit_test_replica_filter_LDADD = $(CRDT_LIBS) $(CHECK_LIBS)
tests_unit_test_replica_json_SOURCES = tests/unit/test_replica_json.c $(REPLICA_SCRIPT)
tests_unit_test_replica_json_LDADD = $(CRDT_LIBS) $(CHECK_LIBS)
tests_unit_test_replica_stream_SOURCES = tests/unit/test_replica_stream.c $(REPLICA_SCRIPT)
tests_unit_test_replica_stream_LDADD = $(CRDT_LIBS) $(CHECK_LIBS)
tests_unit_test_replica_memory_SOURCES = tests/unit/test_replica_memory.c $(REPLICA_NET)
tests_unit_test_replica_memory_LDADD = $(CRDT_LIBS) $(CHECK_LIBS)
tests_model_test_replica_fold_SOURCES = tests/model/test_replica_fold.c $(REPLICA_NET)
tests_model_test_replica_fold_LDADD = $(CRDT_LIBS) $(CHECK_LIBS)
tests_model_test_replica_laws_SOURCES = tests/model/test_replica_laws.c tests/model/commands.c \
	$(REPLICA_NET)
tests_model_test_replica_laws_LDADD = $(CRDT_LIBS) $(CHECK_LIBS)
tests_unit_test_settings_files_SOURCES = tests/unit/test_settings_files.c \
	tests/unit/settings_pages.c tests/unit/settings_pages.h
tests_unit_test_search_query_SOURCES = tests/unit/test_search_query.c tests/unit/search_schema.h
tests_unit_test_search_query_CPPFLAGS = $(SEARCH_CPPFLAGS)
tests_unit_test_search_query_LDADD = $(SEARCH_LIBS) $(CHECK_LIBS)
tests_unit_test_search_index_SOURCES = tests/unit/test_search_index.c tests/unit/search_host.h
tests_unit_test_search_index_CPPFLAGS = $(SEARCH_CPPFLAGS)
tests_unit_test_search_index_LDADD = $(SEARCH_LIBS) $(CHECK_LIBS)
tests_model_test_search_engine_LDADD = $(SEARCH_LIBS) $(CHECK_LIBS)
tests_model_test_search_text_CPPFLAGS = $(SEARCH_CPPFLAGS)
tests_model_test_search_text_LDADD = $(SEARCH_LIBS) $(CHECK_LIBS)
tests_unit_test_sandbox_LDADD = $(SANDBOX_LIBS) $(CHECK_LIBS)
tests_unit_test_tls_LDADD = $(TLS_LIBS) $(SANDBOX_LIBS) $(CHECK_LIBS)
tests_unit_test_tls_CPPFLAGS = $(AM_CPPFLAGS) $(OPENSSL_CFLAGS)
tests_unit_test_supervisor_packing_CPPFLAGS = $(SUPERVISOR_CPPFLAGS)
tests_unit_test_supervisor_packing_LDADD = $(SUPERVISOR_LIBS) $(LDADD)
tests_unit_test_supervisor_policy_CPPFLAGS = $(SUPERVISOR_CPPFLAGS)
tests_unit_test_supervisor_policy_LDADD = $(SUPERVISOR_LIBS) $(LDADD)
tests_unit_test_supervisor_merge_CPPFLAGS = $(SUPERVISOR_CPPFLAGS)
tests_unit_test_supervisor_merge_LDADD = $(SUPERVISOR_LIBS) $(LDADD)
tests_unit_test_supervisor_resolve_CPPFLAGS = $(SUPERVISOR_CPPFLAGS)
tests_unit_test_supervisor_resolve_LDADD = $(SUPERVISOR_LIBS) $(LDADD)
tests_unit_test_supervisor_users_CPPFLAGS = $(SUPERVISOR_CPPFLAGS)
tests_unit_test_supervisor_users_LDADD = $(SUPERVISOR_LIBS) $(LDADD)
tests_unit_test_worker_scheduling_CPPFLAGS = $(WORKER_CPPFLAGS)
tests_unit_test_worker_scheduling_LDADD = $(WORKER_LIBS) $(LDADD)
tests_unit_test_worker_eviction_CPPFLAGS = $(WORKER_CPPFLAGS)
tests_unit_test_worker_eviction_LDADD = $(WORKER_LIBS) $(LDADD)
tests_unit_test_worker_links_CPPFLAGS = $(WORKER_CPPFLAGS)
tests_unit_test_worker_links_LDADD = $(WORKER_LIBS) $(LDADD)
tests_unit_test_command_replies_SOURCES = tests/unit/test_command_replies.c tests/unit/harness.c
tests_unit_test_command_lazyfree_SOURCES = tests/unit/test_command_lazyfree.c tests/unit/harness.c
tests_unit_test_command_room_SOURCES = tests/unit/test_command_room.c tests/unit/harness.c
tests_unit_test_effect_SOURCES = tests/unit/test_effect.c tests/unit/harness.c
tests_model_test_command_effects_SOURCES = tests/model/test_command_effects.c \
	tests/model/commands.c tests/unit/harness.c

tests_model_test_store_damage_SOURCES = tests/model/test_store_damage.c tests/unit/harness.c

tests_model_test_store_defrag_SOURCES = tests/model/test_store_defrag.c \
	tests/model/commands.c tests/unit/harness.c

tests_model_test_command_redo_SOURCES = tests/model/test_command_redo.c \
	tests/model/commands.c tests/unit/harness.c

tests_model_test_log_checkpoint_SOURCES = tests/model/test_log_checkpoint.c \
	tests/model/commands.c tests/unit/harness.c
tests_model_test_store_json_SOURCES = tests/model/test_store_json.c tests/unit/harness.c
tests_model_test_store_json_LDADD = $(LOG_LIBS) $(LDADD)
tests_unit_test_log_checkpoint_SOURCES = tests/unit/test_log_checkpoint.c tests/unit/harness.c
tests_unit_test_log_checkpoint_LDADD = $(LOG_LIBS) $(LDADD)
tests_unit_test_log_mirror_SOURCES = tests/unit/test_log_mirror.c tests/unit/harness.c
tests_unit_test_log_mirror_LDADD = $(LOG_LIBS) $(LDADD)
tests_model_test_log_checkpoint_LDADD = $(LOG_LIBS) $(LDADD)
tests_unit_test_store_dots_SOURCES = tests/unit/test_store_dots.c tests/unit/harness.c
tests_model_test_store_dots_SOURCES = tests/model/test_store_dots.c \
	tests/model/commands.c tests/unit/harness.c
tests_model_test_store_dots_LDADD = $(LOG_LIBS) $(LDADD)

# Tests let processes die of SIGSEGV on purpose, so AddressSanitizer must leave the signal alone. A
# check's time limit is there to end a hang, and sanitizers are slow.
AM_TESTS_ENVIRONMENT = \
	ASAN_OPTIONS="$${ASAN_OPTIONS-handle_segv=0:detect_stack_use_after_return=1:strict_string_checks=1}"; \
	UBSAN_OPTIONS="$${UBSAN_OPTIONS-print_stacktrace=1}"; \
	CK_DEFAULT_TIMEOUT="$${CK_DEFAULT_TIMEOUT-120}"; \
	export ASAN_OPTIONS UBSAN_OPTIONS CK_DEFAULT_TIMEOUT;

# The cluster simulator; see tests/sim/sim.h.
MODEL_TESTS += tests/sim/test_mesh tests/sim/test_sim
MODEL_TESTS += tests/sim/test_moves
MODEL_TESTS += tests/sim/test_crash
MODEL_TESTS += tests/sim/test_primary tests/sim/test_elections
MODEL_TESTS += tests/sim/test_preferences
MODEL_TESTS += tests/sim/test_strong
MODEL_TESTS += tests/sim/test_limits tests/sim/test_links tests/sim/test_unmerged tests/sim/test_prefix
MODEL_TESTS += tests/sim/test_causal
MODEL_TESTS += tests/sim/test_catch_up
MODEL_TESTS += tests/sim/test_copy tests/sim/test_diff
MODEL_TESTS += tests/sim/test_json
MODEL_TESTS += tests/sim/test_audit
MODEL_TESTS += tests/sim/test_absence
MODEL_TESTS += tests/sim/test_epochs
MODEL_TESTS += tests/sim/test_members tests/sim/test_scale
SIMULATOR = \
	tests/sim/causal.c \
	tests/sim/causal.h \
	tests/sim/checks.c \
	tests/sim/disk.c \
	tests/sim/divergence.c \
	tests/sim/faults.c \
	tests/sim/file.c \
	tests/sim/file.h \
	tests/sim/hello.h \
	tests/sim/liveness.c \
	tests/sim/memory.c \
	tests/sim/moves.c \
	tests/sim/moves.h \
	tests/sim/membership.c \
	tests/sim/network.c \
	tests/sim/node.c \
	tests/sim/primary.c \
	tests/sim/primary.h \
	tests/sim/primary_cases.h \
	tests/sim/seeds.h \
	tests/sim/sim.c \
	tests/sim/sim.h \
	tests/sim/strong.c \
	tests/sim/strong.h \
	tests/sim/suite.h \
	tests/sim/workload.c \
	tests/model/commands.c $(REPLICA_NET)
tests_sim_test_absence_SOURCES = tests/sim/test_absence.c $(SIMULATOR)
tests_sim_test_absence_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_audit_SOURCES = tests/sim/test_audit.c $(SIMULATOR)
tests_sim_test_audit_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_epochs_SOURCES = tests/sim/test_epochs.c $(SIMULATOR)
tests_sim_test_epochs_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_limits_SOURCES = tests/sim/test_limits.c $(SIMULATOR)
tests_sim_test_limits_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_links_SOURCES = tests/sim/test_links.c $(SIMULATOR)
tests_sim_test_links_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_members_SOURCES = tests/sim/test_members.c $(SIMULATOR)
tests_sim_test_members_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_scale_SOURCES = tests/sim/test_scale.c $(SIMULATOR)
tests_sim_test_scale_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_mesh_SOURCES = tests/sim/test_mesh.c $(SIMULATOR)
tests_sim_test_mesh_LDADD = tests/sim/libinvariants.a $(LOG_LIBS) $(MESH_LIBS) $(CHECK_LIBS)
tests_sim_test_copy_SOURCES = tests/sim/test_copy.c $(SIMULATOR)
tests_sim_test_copy_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_diff_SOURCES = tests/sim/test_diff.c $(SIMULATOR)
tests_sim_test_diff_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_json_SOURCES = tests/sim/test_json.c $(SIMULATOR)
tests_sim_test_json_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_catch_up_SOURCES = tests/sim/test_catch_up.c $(SIMULATOR)
tests_sim_test_catch_up_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_causal_SOURCES = tests/sim/test_causal.c $(SIMULATOR)
tests_sim_test_causal_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_moves_SOURCES = tests/sim/test_moves.c $(SIMULATOR)
tests_sim_test_moves_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_preferences_SOURCES = tests/sim/test_preferences.c $(SIMULATOR)
tests_sim_test_preferences_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_crash_SOURCES = tests/sim/test_crash.c $(SIMULATOR)
tests_sim_test_crash_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_primary_SOURCES = tests/sim/test_primary.c $(SIMULATOR)
tests_sim_test_primary_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_elections_SOURCES = tests/sim/test_elections.c $(SIMULATOR)
tests_sim_test_elections_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_strong_SOURCES = tests/sim/test_strong.c $(SIMULATOR)
tests_sim_test_strong_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_unmerged_SOURCES = tests/sim/test_unmerged.c $(SIMULATOR)
tests_sim_test_unmerged_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_prefix_SOURCES = tests/sim/test_prefix.c $(SIMULATOR)
tests_sim_test_prefix_LDADD = $(tests_sim_test_mesh_LDADD)
tests_sim_test_sim_SOURCES = tests/sim/test_sim.c $(SIMULATOR)
tests_sim_test_sim_LDADD = $(tests_sim_test_mesh_LDADD)

if HAVE_CHECK
check_PROGRAMS += $(UNIT_TESTS) $(MODEL_TESTS)
TESTS += $(check_PROGRAMS)
else
EXTRA_PROGRAMS += $(UNIT_TESTS) $(MODEL_TESTS)
check-local:
	@echo "libcheck was not found by configure: no test ran (./scripts/deps --test installs it)" >&2; exit 1
endif

# Fuzz targets, built by `make fuzz`. With --enable-fuzz libFuzzer brings main(), and otherwise replay.c does.
FUZZ_TARGETS = \
	tests/fuzz/fuzz_filter \
	tests/fuzz/fuzz_json \
	tests/fuzz/fuzz_link \
	tests/fuzz/fuzz_peer \
	tests/fuzz/fuzz_rdb \
	tests/fuzz/fuzz_resp \
	tests/fuzz/fuzz_restore \
	tests/fuzz/fuzz_script
if WITH_SEARCH
FUZZ_TARGETS += tests/fuzz/fuzz_aggregate tests/fuzz/fuzz_query
endif
tests_fuzz_fuzz_aggregate_LDADD = $(FUZZ_MAIN) $(SEARCH_LIBS)
tests_fuzz_fuzz_query_CPPFLAGS = $(SEARCH_CPPFLAGS)
tests_fuzz_fuzz_query_LDADD = $(FUZZ_MAIN) $(SEARCH_LIBS)
tests_fuzz_fuzz_json_LDADD = $(FUZZ_MAIN) $(LDADD)
tests_fuzz_fuzz_link_LDADD = $(FUZZ_MAIN) $(LDADD)
tests_fuzz_fuzz_rdb_LDADD = $(FUZZ_MAIN) $(LDADD)
tests_fuzz_fuzz_resp_LDADD = $(FUZZ_MAIN) $(LDADD)
tests_fuzz_fuzz_restore_LDADD = $(FUZZ_MAIN) $(LDADD)
tests_fuzz_fuzz_script_LDADD = $(FUZZ_MAIN) $(SCRIPT_LIBS)
tests_fuzz_fuzz_script_CPPFLAGS = $(AM_CPPFLAGS) $(LUA_CFLAGS)
tests_fuzz_fuzz_restore_SOURCES = tests/fuzz/fuzz_restore.c tests/unit/harness.c
tests_fuzz_fuzz_filter_SOURCES = tests/fuzz/fuzz_filter.c tests/unit/harness.c
tests_fuzz_fuzz_filter_LDADD = $(FUZZ_MAIN) $(LDADD)
tests_fuzz_fuzz_peer_SOURCES = tests/fuzz/fuzz_peer.c tests/fuzz/peer.h $(REPLICA_NET)
tests_fuzz_fuzz_peer_LDADD = $(FUZZ_MAIN) tests/sim/libinvariants.a $(MESH_LIBS)
tests_fuzz_peer_seeds_SOURCES = tests/fuzz/peer_seeds.c $(REPLICA_NET)
tests_fuzz_peer_seeds_LDADD = $(CRDT_LIBS)
EXTRA_PROGRAMS += $(FUZZ_TARGETS) tests/fuzz/peer_seeds
EXTRA_LIBRARIES = tests/fuzz/libreplay.a
tests_fuzz_libreplay_a_SOURCES = tests/fuzz/replay.c
CLEANFILES += tests/fuzz/libreplay.a
# The checks of the mesh's private state, for the simulator and fuzz_peer.
EXTRA_LIBRARIES += tests/sim/libinvariants.a
tests_sim_libinvariants_a_SOURCES = \
	tests/sim/describe.c tests/sim/destroy.c tests/sim/invariants.c tests/sim/invariants.h
tests_sim_libinvariants_a_CPPFLAGS = $(src_mesh_libmesh_a_CPPFLAGS)
CLEANFILES += tests/sim/libinvariants.a
if ENABLE_FUZZ
FUZZ_MAIN = $(FUZZ_LIBS)
else
FUZZ_MAIN = tests/fuzz/libreplay.a
endif
fuzz: $(FUZZ_TARGETS)
.PHONY: fuzz

# Micro-benchmarks, for a person to run: `make bench`.
BENCHMARKS = \
	tests/bench/bench_checkpoint \
	tests/bench/bench_client \
	tests/bench/bench_link \
	tests/bench/bench_noop \
	tests/bench/bench_open_loop \
	tests/bench/bench_pack \
	tests/bench/bench_resp \
	tests/bench/bench_sandbox \
	tests/bench/bench_store \
	tests/bench/bench_store_tx
tests_bench_bench_checkpoint_SOURCES = tests/bench/bench_checkpoint.c tests/unit/harness.c
tests_bench_bench_checkpoint_LDADD = $(LOG_LIBS) $(LDADD)
tests_bench_bench_client_LDADD = $(TLS_LIBS) $(RESP_LIBS)
tests_bench_bench_sandbox_LDADD = $(SANDBOX_LIBS)
EXTRA_PROGRAMS += $(BENCHMARKS)
bench: $(BENCHMARKS) tests/process/cpu_count.so
.PHONY: bench

include tests/process/local.mk
include tests/simulator/local.mk

EXTRA_DIST += \
	tests/fixtures/config/README.md \
	tests/fixtures/config/sites.json.gz \
	tests/fixtures/programs/README.md \
	tests/fixtures/programs/redis-8.10.aof.gz \
	tests/fixtures/programs/redis-8.10.payloads.gz \
	tests/fixtures/programs/redis-8.10.psync.gz \
	tests/fixtures/programs/redis-8.10.rdb.gz \
	tests/fixtures/programs/redis-8.10.replies.gz \
	tests/fixtures/programs/redisbloom-8.10.aof.gz \
	tests/fixtures/programs/redisbloom-8.10.psync.gz \
	tests/fixtures/programs/redisbloom-8.10.replies.gz \
	tests/fixtures/programs/rejson-1.0.payloads.gz \
	tests/fixtures/programs/rejson-1.0.rdb.gz \
	tests/fixtures/programs/rejson-1.0.replies.gz \
	tests/fixtures/programs/valkey-9.2-lz4.rdb.gz \
	tests/fixtures/programs/valkey-9.2.payloads.gz \
	tests/fixtures/programs/valkey-9.2.rdb.gz \
	tests/fixtures/programs/valkey-9.2.replies.gz \
	tests/fixtures/redis8/README.md \
	tests/fixtures/redis8/after.txt \
	tests/fixtures/redis8/appendonlydir/appendonly.aof.2.base.rdb \
	tests/fixtures/redis8/appendonlydir/appendonly.aof.2.incr.aof \
	tests/fixtures/redis8/appendonlydir/appendonly.aof.manifest \
	tests/fixtures/redis8/before.txt \
	tests/fixtures/redis8/dump.rdb \
	tests/fixtures/redis8/psync.bin \
	tests/fixtures/redis8/queries.txt \
	tests/fixtures/redis8/replies.txt \
	tests/fixtures/v1/README.md \
	tests/fixtures/v1/archive.tar.gz \
	tests/fixtures/v1/escrow.tar.gz \
	tests/fixtures/v1/wal.json.gz \
	tests/fixtures/v1/wal.tar.gz \
	tests/fixtures/v2/README.md \
	tests/fixtures/v2/members.tar.gz \
	tests/fixtures/v3/README.md \
	tests/fixtures/v3/colocated.tar.gz \
	tests/fixtures/v4/README.md \
	tests/fixtures/v4/contents.json.gz \
	tests/fixtures/v4/member.tar.gz \
	tests/fixtures/v4/standalone.tar.gz \
	tests/fixtures/v5/README.md \
	tests/fixtures/v5/sections.tar.gz \
	tests/fixtures/v6/README.md \
	tests/fixtures/v6/compressed.tar.gz \
	tests/fuzz/filter_seeds.py \
	tests/fuzz/rdb_seeds.py \
	tests/fuzz/restore_seeds.py \
	tests/integration/command_table.py \
	tests/integration/conftest.py \
	tests/bench/complexity.py \
	tests/bench/disturbance.py \
	tests/bench/disturbance_plot.py \
	tests/bench/documents.py \
	tests/bench/documents_filters.py \
	tests/bench/documents_json.py \
	tests/bench/failover.py \
	tests/bench/floor.py \
	tests/bench/growth.py \
	tests/bench/compressed_values.py \
	tests/bench/hit_rate.py \
	tests/bench/job_queue.js \
	tests/bench/resharding_time.py \
	tests/bench/crash_pause.py \
	tests/bench/kill_pause.py \
	tests/bench/feed.py \
	tests/bench/import_time.py \
	tests/bench/memory_use.py \
	tests/bench/scaling.py \
	tests/bench/search.py \
	tests/bench/search_vectors.py \
	tests/bench/synced_writes.py \
	tests/bench/joins.py \
	tests/bench/stalls.py \
	tests/bench/replication.py \
	tests/bench/scripting.py \
	tests/bench/search_tags.py \
	tests/bench/search_text.py \
	tests/bench/shapes.py \
	tests/bench/strong.py \
	tests/bench/sweep.py \
	tests/bench/sweep_commands.py \
	tests/bench/workloads/__init__.py \
	tests/bench/workloads/bullmq_app.js \
	tests/bench/workloads/celery_app.py \
	tests/bench/workloads/drivers.py \
	tests/bench/workloads/loads.py \
	tests/bench/workloads/nodes.py \
	tests/bench/workloads/report.py \
	tests/bench/workloads/sidekiq_app.rb \
	tests/bench/workloads/traffic.py \
	tests/integration/members.py \
	tests/integration/test_member.py \
	tests/redis-tcl-member.skip \
	tests/redis-tcl-timed.skip \
	tests/extremes/client.py \
	tests/extremes/faults.py \
	tests/extremes/limits.py \
	tests/extremes/rounds.py \
	tests/extremes/run.py \
	tests/extremes/work.py \
	tests/integration/differential.py \
	tests/integration/differential_new.py \
	tests/integration/differential_old.py \
	tests/integration/differential_streams.py \
	tests/integration/grammar.py \
	tests/integration/grammar_blocking.py \
	tests/integration/grammar_newer.py \
	tests/integration/grammar_script.py \
	tests/integration/grammar_sort.py \
	tests/integration/grammar_zset.py \
	tests/integration/grammar_streams.py \
	tests/integration/filter_model.py \
	tests/integration/rdb.py \
	tests/integration/rdb_indexes.py \
	tests/integration/reply_cases.py \
	tests/integration/reply_cases_acl.py \
	tests/integration/reply_cases_blocking.py \
	tests/integration/reply_cases_list.py \
	tests/integration/reply_cases_pubsub.py \
	tests/integration/reply_cases_script.py \
	tests/integration/reply_cases_set.py \
	tests/integration/reply_cases_sort.py \
	tests/integration/reply_cases_transaction.py \
	tests/integration/reply_cases_zset.py \
	tests/integration/servers.py \
	tests/integration/test_big.py \
	tests/integration/test_coalesce.py \
	tests/integration/test_commands_access.py \
	tests/integration/test_commands_acl.py \
	tests/integration/test_commands_blocking.py \
	tests/integration/test_commands_client.py \
	tests/integration/test_commands_command.py \
	tests/integration/test_commands_config.py \
	tests/integration/test_commands_dump.py \
	tests/integration/test_commands_expiry.py \
	tests/integration/test_commands_hash.py \
	tests/integration/test_commands_hyperloglog.py \
	tests/integration/test_commands_json.py \
	tests/integration/test_commands_keys.py \
	tests/integration/test_commands_list.py \
	tests/integration/test_commands_memory.py \
	tests/integration/test_commands_latest.py \
	tests/integration/test_commands_filters.py \
	tests/integration/test_commands_newer.py \
	tests/integration/test_commands_scan.py \
	tests/integration/test_commands_script.py \
	tests/integration/test_commands_server.py \
	tests/integration/test_commands_set.py \
	tests/integration/test_commands_sort.py \
	tests/integration/test_commands_stream.py \
	tests/integration/test_commands_strings.py \
	tests/integration/test_commands_pubsub.py \
	tests/integration/test_commands_save.py \
	tests/integration/test_commands_tracking.py \
	tests/integration/test_commands_transaction.py \
	tests/integration/test_export.py \
	tests/integration/test_feed.py \
	tests/integration/test_migrate.py \
	tests/integration/test_import.py \
	tests/integration/test_import_tls.py \
	tests/integration/test_import_formats.py \
	tests/integration/test_import_recorded.py \
	tests/integration/test_import_safety.py \
	tests/integration/test_info_fields.py \
	tests/integration/test_keyspace_events.py \
	tests/integration/test_commands_zset.py \
	tests/integration/test_cve.py \
	tests/integration/test_debug_populate.py \
	tests/integration/test_differential.py \
	tests/integration/test_direct_reads.py \
	tests/integration/test_lazyfree.py \
	tests/integration/test_protocol.py \
	tests/integration/test_redis_py.py \
	tests/integration/test_redis_sentinel.py \
	tests/integration/test_replicaof.py \
	tests/integration/test_replicaof_failover.py \
	tests/integration/test_replies.py \
	tests/integration/test_search_aggregate.py \
	tests/integration/test_search_explain.py \
	tests/integration/test_search_highlight.py \
	tests/integration/test_search_hybrid.py \
	tests/integration/test_search_migration.py \
	tests/integration/test_search_probes.py \
	tests/integration/test_search_replies.py \
	tests/integration/test_search_text.py \
	tests/integration/test_several_shards.py \
	tests/integration/test_shadow.py \
	tests/integration/test_startup_load.py \
	tests/integration/test_turns.py \
	tests/integration/test_undo_limit.py \
	tests/integration/test_watch_noop.py \
	tests/integration/test_words.py \
	tests/integration/wire.py \
	tests/model/absent.pml \
	tests/model/arrival.pml \
	tests/model/close.pml \
	tests/model/psync.pml \
	tests/model/commit.pml \
	tests/model/doorbell.pml \
	tests/model/block.pml \
	tests/model/diverged.pml \
	tests/model/yield.pml \
	tests/model/torn.pml \
	tests/model/delegation.pml \
	tests/model/prefix.pml \
	tests/model/hold.pml \
	tests/model/log.pml \
	tests/model/cut.pml \
	tests/model/escrow.pml \
	tests/model/fence.pml \
	tests/model/order.pml \
	tests/model/primary.pml \
	tests/model/failover.pml \
	tests/model/consensus.pml \
	tests/model/copy.pml \
	tests/model/release.pml \
	tests/model/replica.pml \
	tests/model/backlog.pml \
	tests/model/reshard.pml \
	tests/model/flush.pml \
	tests/model/resize.pml \
	tests/model/bits.pml \
	tests/model/counter.pml \
	tests/model/causal.pml \
	tests/model/spool.pml \
	tests/model/round.pml \
	tests/model/group.pml \
	tests/model/passing.pml \
	tests/model/peek.pml \
	tests/model/watch.pml \
	tests/model/pipeline.pml \
	tests/model/search.pml \
	tests/model/searchd.pml \
	tests/model/barrier.pml \
	tests/model/ledger.pml \
	tests/model/snapshot.pml \
	tests/model/undo.pml \
	tests/model/transfer.pml \
	tests/model/run-spin \
	tests/process/applications/celery_app.py \
	tests/process/applications/counter.go \
	tests/process/applications/history.py \
	tests/process/applications/hosts.py \
	tests/process/applications/node_apps.js \
	tests/process/applications/package-lock.json \
	tests/process/applications/package.json \
	tests/process/applications/sidekiq_app.rb \
	tests/process/applications/migration.py \
	tests/process/applications/stores.py \
	tests/process/applications/trial.py \
	tests/process/cluster.py \
	tests/process/conftest.py \
	tests/process/consistency/clients.py \
	tests/process/consistency/connection.py \
	tests/process/consistency/faults.py \
	tests/process/consistency/nodes.py \
	tests/process/consistency/objects.py \
	tests/process/consistency/outcomes.py \
	tests/process/consistency/trial.py \
	tests/process/disk_trace.c \
	tests/process/fake_role.c \
	tests/process/frameworks/checkpoints.test.mjs \
	tests/process/frameworks/package-lock.json \
	tests/process/frameworks/package.json \
	tests/process/frameworks/stores.test.mjs \
	tests/process/handover_client.js \
	tests/process/harness.py \
	tests/process/inject.c \
	tests/process/installation.py \
	tests/process/job_queue.js \
	tests/process/linearizability.py \
	tests/process/load.c \
	tests/process/load.h \
	tests/process/load_check.c \
	tests/process/load_final.c \
	tests/process/load_keys.c \
	tests/process/load_ops.c \
	tests/process/load_report.c \
	tests/process/load_wire.c \
	tests/process/maelstrom.py \
	tests/process/manager.py \
	tests/process/manual.py \
	tests/process/slow_link.py \
	tests/process/test_arrival_order.py \
	tests/process/test_holds.py \
	tests/process/test_leaks.py \
	tests/process/test_peer_subscribers.py \
	tests/process/test_promoted_master.py \
	tests/process/test_protective_settings.py \
	tests/process/test_shard_repair.py \
	tests/process/test_shared_reads.py \
	tests/process/test_strain.py \
	tests/process/test_strong_applications.py \
	tests/process/test_strong_histories.py \
	tests/process/tutorial.py \
	tests/process/memory_watch.py \
	tests/process/mixed_data.py \
	tests/process/modes.py \
	tests/process/monitoring.py \
	tests/process/power.py \
	tests/process/plain_client.py \
	tests/process/prefetching_queue.py \
	tests/process/prerequisites.py \
	tests/process/reader_stress.c \
	tests/process/ring_stress.c \
	tests/process/s3_store.py \
	tests/process/step.h \
	tests/process/step_cases.c \
	tests/process/step_image.c \
	tests/process/step_kill.c \
	tests/process/step_shard.c \
	tests/process/test_admin_port.py \
	tests/process/test_applications.py \
	tests/process/test_archive.py \
	tests/process/test_archive_faults.py \
	tests/process/test_archive_stop.py \
	tests/process/test_audit.py \
	tests/process/test_audit_log.py \
	tests/process/test_cgroup.py \
	tests/process/test_checker.py \
	tests/process/test_history_checkers.py \
	tests/process/test_compression.py \
	tests/process/test_config_files.py \
	tests/process/test_config_releases.py \
	tests/process/test_config_show.py \
	tests/process/test_state_sync.py \
	tests/process/test_lagging_replicas.py \
	tests/process/test_large_elements.py \
	tests/process/test_large_family.py \
	tests/process/test_dropped_copy.py \
	tests/process/test_convergence.py \
	tests/process/test_conversion.py \
	tests/process/test_core.py \
	tests/process/test_costs.py \
	tests/process/test_costs_member.py \
	tests/process/test_crash.py \
	tests/process/test_cross_shard_cost.py \
	tests/process/test_delegation.py \
	tests/process/test_databases.py \
	tests/process/test_definition_acks.py \
	tests/process/test_defrag.py \
	tests/process/test_destructive.py \
	tests/process/test_discovery.py \
	tests/process/test_sentinel_clients.py \
	tests/process/test_sentinel_config.py \
	tests/process/resharding.py \
	tests/process/test_reservations.py \
	tests/process/test_reshard.py \
	tests/process/test_reshard_faults.py \
	tests/process/test_reshard_members.py \
	tests/process/test_divide.py \
	tests/process/test_ending.py \
	tests/process/test_environment.py \
	tests/process/test_escrow.py \
	tests/process/test_export_memory.py \
	tests/process/test_ctl_options.py \
	tests/process/test_failing_disk.py \
	tests/process/test_fdstore.py \
	tests/process/test_admission.py \
	tests/process/test_one_instant.py \
	tests/process/test_blocked_first.py \
	tests/process/test_blocking.py \
	tests/process/test_checkpoint.py \
	tests/process/test_clock_steps.py \
	tests/process/test_busy.py \
	tests/process/test_connection_limits.py \
	tests/process/test_long_patterns.py \
	tests/process/test_many_arguments.py \
	tests/process/histories.py \
	tests/process/test_fence.py \
	tests/process/test_format_v1.py \
	tests/process/test_format_v4.py \
	tests/process/test_filters.py \
	tests/process/test_handover.py \
	tests/process/test_failover.py \
	tests/process/test_strong_voters.py \
	tests/process/test_health.py \
	tests/process/test_diverged.py \
	tests/process/test_huge_pages.py \
	tests/process/test_replica_prefix.py \
	tests/process/test_health_cluster.py \
	tests/process/test_maelstrom.py \
	tests/process/test_pubsub.py \
	tests/process/test_large_transactions.py \
	tests/process/test_cluster_restore.py \
	tests/process/test_colocate.py \
	tests/process/test_colocate_cluster.py \
	tests/process/test_colocate_online.py \
	tests/process/test_command_numbers.py \
	tests/process/test_remedies.py \
	tests/process/test_remedies_cluster.py \
	tests/process/test_remedies_config.py \
	tests/process/test_remedies_node.py \
	tests/process/test_remedies_requests.py \
	tests/process/test_rename.py \
	tests/process/test_replica_prefix.py \
	tests/process/test_replicated_users.py \
	tests/process/test_request_memory.py \
	tests/process/test_role_changes.py \
	tests/process/test_script_cache.py \
	tests/process/test_script_memory.py \
	tests/process/test_script_pipeline.py \
	tests/process/test_script_remote.py \
	tests/process/test_scripts.py \
	tests/process/test_search_alter.py \
	tests/process/test_search_changes.py \
	tests/process/test_search_cursors.py \
	tests/process/test_search_definitions.py \
	tests/process/test_search_drop.py \
	tests/process/test_search_memory.py \
	tests/process/test_search_multi.py \
	tests/process/test_search_multi_large.py \
	tests/process/test_search_multi_random.py \
	tests/process/test_search_pipeline.py \
	tests/process/test_search_process.py \
	tests/process/test_search_restart.py \
	tests/process/test_search_skip.py \
	tests/process/test_secret_files.py \
	tests/process/test_serializable.py \
	tests/process/counting_client.js \
	tests/process/counting_client.py \
	tests/process/slots.py \
	tests/process/test_cluster_clients.py \
	tests/process/test_cluster_commands.py \
	tests/process/test_cluster_import.py \
	tests/process/test_cluster_protocol.py \
	tests/process/test_frameworks.py \
	tests/process/test_gossip.py \
	tests/process/test_membership.py \
	tests/process/test_hostile_proxy.py \
	tests/process/test_isolation.py \
	tests/process/test_job_queue.py \
	tests/process/test_kill.py \
	tests/process/test_large_values.py \
	tests/process/test_large_removals.py \
	tests/process/test_large_writes.py \
	tests/process/test_last_release.py \
	tests/process/test_member_defaults.py \
	tests/process/test_compact_limits.py \
	tests/process/test_limits.py \
	tests/process/search_model.py \
	tests/process/test_search_model.py \
	tests/process/json_model.py \
	tests/process/test_json.py \
	tests/process/test_log.py \
	tests/process/test_logswitch.py \
	tests/process/test_manual.py \
	tests/process/test_loans.py \
	tests/process/test_message_order.py \
	tests/process/test_durable_messages.py \
	tests/process/test_member_down.py \
	tests/process/test_min_replicas.py \
	tests/process/test_mirror.py \
	tests/process/test_monitoring.py \
	tests/process/test_narrowed_pops.py \
	tests/process/test_consumer_wakeups.py \
	tests/process/test_net_change.py \
	tests/process/test_node_memory.py \
	tests/process/test_node_eviction.py \
	tests/process/test_backup_tools.py \
	tests/process/test_containers.py \
	tests/process/test_import_waits.py \
	tests/process/test_object_store.py \
	tests/process/test_operations.py \
	tests/process/test_otlp.py \
	tests/process/test_oom.py \
	tests/process/test_overrides.py \
	tests/process/test_packing.py \
	tests/process/test_peer_input.py \
	tests/process/test_placement.py \
	tests/process/test_plain.py \
	tests/process/test_groups.py \
	tests/process/test_many_users.py \
	tests/process/test_pipelined_waits.py \
	tests/process/test_passing_reads.py \
	tests/process/test_pipeline_order.py \
	tests/process/test_power.py \
	tests/process/test_prefix.py \
	tests/process/test_prefix_report.py \
	tests/process/test_prerequisites.py \
	tests/process/test_procedures.py \
	tests/process/production.py \
	tests/process/test_production.py \
	tests/process/test_programs.py \
	tests/process/test_proxy_death.py \
	tests/process/test_catch_up.py \
	tests/process/test_causal.py \
	tests/process/test_replicated_functions.py \
	tests/process/test_replicated_queues.py \
	tests/process/test_redis_conf.py \
	tests/process/test_redis_settings.py \
	tests/process/test_rename_command.py \
	tests/process/redis_settings.txt \
	tests/process/test_settings_variables.py \
	tests/process/test_redis_files.py \
	tests/process/test_restart.py \
	tests/process/test_restore_keys.py \
	tests/process/test_early_watch.py \
	tests/process/test_runs.py \
	tests/process/test_s3_credentials.py \
	tests/process/test_sandbox.py \
	tests/process/test_saved_data.py \
	tests/process/test_saved_passwords.py \
	tests/process/test_shutdown.py \
	tests/process/test_signals.py \
	tests/process/test_snapshot.py \
	tests/process/test_switched_links.py \
	tests/process/test_step_kill.py \
	tests/process/test_stress.py \
	tests/process/test_strong_memory.py \
	tests/process/test_strong_replies.py \
	tests/process/test_tracking.py \
	tests/process/test_supervisor.py \
	tests/process/test_sweep_recipes.py \
	tests/process/certificates.py \
	tests/process/test_tls.py \
	tests/process/test_top.py \
	tests/process/test_types.py \
	tests/process/test_unixsocket.py \
	tests/process/test_unsent_definitions.py \
	tests/process/test_upgrade.py \
	tests/process/test_virtual_clock.py \
	tests/process/test_wait_causes.py \
	tests/process/test_wait_history.py \
	tests/process/test_waitaof.py \
	tests/process/test_slow_reads.py \
	tests/process/test_wakeups.py \
	tests/process/tx_kill.c \
	tests/process/virtual_clock.py \
	tests/quick.list \
	tests/runner/cpu_report.py \
	tests/runner/selection.py \
	tests/support/__init__.py \
	tests/support/applications.py \
	tests/support/archives.py \
	tests/support/arena.py \
	tests/support/pages.py \
	tests/support/blocking.py \
	tests/support/cgroups.py \
	tests/support/cluster_archives.py \
	tests/support/colocation.py \
	tests/support/command_info.py \
	tests/support/cross_shard.py \
	tests/support/discovery.py \
	tests/support/disks.py \
	tests/support/exports.py \
	tests/support/failover.py \
	tests/support/feed.py \
	tests/support/functions.py \
	tests/support/health.py \
	tests/support/imports.py \
	tests/support/lag.py \
	tests/support/lanes.py \
	tests/support/large_values.py \
	tests/support/listeners.py \
	tests/support/long_commands.py \
	tests/support/membership.py \
	tests/support/memory.py \
	tests/support/object_stores.py \
	tests/support/operations.py \
	tests/support/placement.py \
	tests/support/processes.py \
	tests/support/programs.py \
	tests/support/random_writes.py \
	tests/support/releases.py \
	tests/support/remedies.py \
	tests/support/replies.py \
	tests/support/reshard_steps.py \
	tests/support/search.py \
	tests/support/search_commands.py \
	tests/support/search_process.py \
	tests/support/service_manager.py \
	tests/support/shard_damage.py \
	tests/support/shared_memory.py \
	tests/support/state_sync.py \
	tests/support/stored_formats.py \
	tests/support/streams.py \
	tests/support/strong.py \
	tests/support/tracing.py \
	tests/support/traffic.py \
	tests/support/transactions.py \
	tests/support/type_samples.py \
	tests/support/unsent_writes.py \
	tests/support/users.py \
	tests/support/wakeups.py \
	tests/support/wal.py \
	tests/support/wall_clock.py \
	tests/support/wires.py \
	tests/systemd/agent \
	tests/systemd/conftest.py \
	tests/systemd/test_package.py \
	tests/systemd/test_unit.py \
	tests/tools/conftest.py \
	tests/tools/test_build.py \
	tests/tools/test_calls.py \
	tests/tools/test_deps.py \
	tests/tools/test_layers.py \
	tests/tools/test_lint.py \
	tests/tools/test_packaging.py \
	tests/tools/test_runner.py \
	tests/tools/test_sweep.py \
	tests/redis-tcl.skip tests/redis-tcl-7.skip tests/redis-tcl-8.skip \
	tests/unit/harness.c \
	tests/model/commands.h \
	tests/model/examples.def \
	tests/model/examples.h \
	tests/unit/harness.h \
	tests/unit/redis_session.def \
	tests/unit/script_cases.inc \
	tests/unit/script_cases.lua \
	tests/unit/script_cases.py \
	tests/unit/script_different.inc \
	tests/unit/test_base.h \
	tests/unit/test_child.h \
	tests/unit/test_ipc_link.h \
	tests/unit/read_collection.h \
	tests/unit/read_string.h \
	tests/unit/test_keyspace.h \
	tests/unit/test_log.h \
	tests/unit/test_log_node.h \
	tests/unit/test_script.h \
	tests/unit/test_store.h

include tests/fuzz/corpus.mk
