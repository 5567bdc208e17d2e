# Prometheus alert rules for Bulkhead. Add this file to rule_files, and scrape admin-port in a job
# named bulkhead. Each runbook annotation is a link relative to docs/.
groups:
  - name: bulkhead
    rules:
      - alert: BulkheadDown
        expr: up{job="bulkhead"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes"
          runbook: operate/RUNBOOK.md#bulkheaddown

      # These two cover the conditions of bulkheadctl health that have no rule of their own.
      - alert: BulkheadDegraded
        expr: >-
          bulkhead_health_condition_info{severity="error",
          condition!~"process_down|wal_failed|wal_stalled|shard_busy|out_of_memory|partitions_unavailable"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.text }}"
          runbook: operate/RUNBOOK.md#bulkheaddegraded

      - alert: BulkheadWarning
        expr: >-
          bulkhead_health_condition_info{severity="warning",
          condition!~"checkpoint_failed|archive_failed|archive_behind|peer_down|peer_lagging|data_diverged"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.text }}"
          runbook: operate/RUNBOOK.md#bulkheadwarning

      - alert: BulkheadProcessDown
        expr: bulkhead_process_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.role }} {{ $labels.slot }} on {{ $labels.instance }} is not up"
          runbook: operate/RUNBOOK.md#bulkheadprocessdown

      - alert: BulkheadProcessDied
        expr: increase(bulkhead_process_deaths_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.role }} {{ $labels.slot }} on {{ $labels.instance }} exited unexpectedly"
          runbook: operate/RUNBOOK.md#bulkheadprocessdied

      - alert: BulkheadWALFailing
        expr: bulkhead_shard_wal_failed == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} on {{ $labels.instance }} rejects writes: a WAL cannot be written"
          runbook: operate/RUNBOOK.md#bulkheadwalfailing

      - alert: BulkheadWALStalled
        expr: bulkhead_health_condition_info{condition="wal_stalled"}
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.text }}"
          runbook: operate/RUNBOOK.md#bulkheadwalstalled

      - alert: BulkheadShardBusy
        expr: bulkhead_health_condition_info{condition="shard_busy"}
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.text }}"
          runbook: operate/RUNBOOK.md#bulkheadshardbusy

      - alert: BulkheadCheckpointFailing
        expr: bulkhead_shard_checkpoint_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} on {{ $labels.instance }} cannot write checkpoints"
          runbook: operate/RUNBOOK.md#bulkheadcheckpointfailing

      - alert: BulkheadArchiveFailing
        expr: bulkhead_health_condition_info{condition="archive_failed"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.text }}"
          runbook: operate/RUNBOOK.md#bulkheadarchivefailing

      - alert: BulkheadArchiveBehind
        expr: time() - bulkhead_archive_reached_timestamp_seconds > 900
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The archive of {{ $labels.instance }} is more than 15 minutes behind"
          runbook: operate/RUNBOOK.md#bulkheadarchivebehind

      - alert: BulkheadMemoryHigh
        expr: bulkhead_node_memory_used_bytes / (bulkhead_node_memory_limit_bytes > 0) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of node-memory"
          runbook: operate/RUNBOOK.md#bulkheadmemoryhigh

      - alert: BulkheadOutOfMemory
        expr: bulkhead_shard_out_of_memory == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} on {{ $labels.instance }} rejects writes with OOM"
          runbook: operate/RUNBOOK.md#bulkheadoutofmemory

      - alert: BulkheadSlowCommands
        expr: histogram_quantile(0.99, rate(bulkhead_process_command_duration_seconds_bucket[5m])) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "p99 of {{ $labels.role }} {{ $labels.slot }} on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          runbook: operate/RUNBOOK.md#bulkheadslowcommands

      - alert: BulkheadSlowRequests
        expr: histogram_quantile(0.99, rate(bulkhead_request_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "p99 of requests on {{ $labels.instance }}, with their waits, is {{ $value | humanizeDuration }}"
          runbook: operate/RUNBOOK.md#bulkheadslowrequests

      - alert: BulkheadProcessSaturated
        expr: rate(bulkhead_process_cpu_seconds_total[5m]) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.role }} {{ $labels.slot }} on {{ $labels.instance }} uses a whole core"
          runbook: operate/RUNBOOK.md#bulkheadprocesssaturated

      - alert: BulkheadTooManyClients
        expr: bulkhead_connected_clients / bulkhead_max_clients > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is at {{ $value | humanizePercentage }} of maxclients"
          runbook: operate/RUNBOOK.md#bulkheadtoomanyclients

      - alert: BulkheadCertificateExpiring
        expr: bulkhead_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} expires in less than 14 days"
          runbook: operate/RUNBOOK.md#bulkheadcertificateexpiring

      - alert: BulkheadPeerDown
        expr: bulkhead_peer_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not replicate with {{ $labels.peer }}"
          runbook: operate/RUNBOOK.md#bulkheadpeerdown

      - alert: BulkheadPeerLagging
        expr: bulkhead_peer_lag_seconds > 10 and bulkhead_peer_up == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} is {{ $value | humanizeDuration }} behind {{ $labels.instance }}"
          runbook: operate/RUNBOOK.md#bulkheadpeerlagging

      - alert: BulkheadPartitionsUnavailable
        expr: bulkhead_cluster_unavailable_partitions > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sees no node that serves {{ $value }} partitions"
          runbook: operate/RUNBOOK.md#bulkheadpartitionsunavailable

      - alert: BulkheadDataDiverged
        expr: increase(bulkhead_audit_divergences_total[1h]) > 0 or bulkhead_audit_unrepaired_keys > 0
        labels: {severity: warning}
        annotations:
          summary: "An audit found keys on which {{ $labels.instance }} and its peers disagree"
          runbook: operate/RUNBOOK.md#bulkheaddatadiverged
