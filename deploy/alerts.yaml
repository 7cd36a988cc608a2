# Alert rules for Prometheus. They work with any job name. With the job `ursula` of docs/metrics.md,
# they also name the target that is down.
#
# `page` needs someone at once, `ticket` can wait until the morning. The runbook of each alert is the
# heading with its name in docs/alerts.md.
groups:
  - name: ursula-nodes
    rules:
      - alert: UrsulaMajorityLost
        # A node that is cut off says it, too, so all nodes have to. If none runs, none says it.
        expr: >-
          min by (job) (sum by (job, instance) (ursula_health{code=~"majority_down|majority_lost"})) > 0
          or sum by (job) (up{job="ursula"}) == 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: Some or all streams have no quorum and reject writes, because too many nodes are down or have lost their data. Run `ursulactl status`.
          runbook: docs/alerts.md#ursulamajoritylost
      - alert: UrsulaNodeDown
        # If all members respond and miss nobody, the target is a node that has been removed.
        expr: >-
          up{job="ursula"} == 0 unless on (job)
          count by (job) (sum by (job, instance) (ursula_health{code=~"node_down|spare_down"}) == 0)
          > max by (job) (ursula_peers)
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is down. The cluster may not survive losing another node."
          runbook: docs/alerts.md#ursulanodedown
      - alert: UrsulaNodeMissing
        # A pod that is gone is no target, so only the other nodes can tell. The wait outlasts a
        # rolling restart, in which one node after the other is down.
        expr: >-
          max by (job, namespace) (ursula_health{code="node_down"}) > 0
          unless on (job) up{job="ursula"} == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: A node is down or cut off. The cluster may not survive losing another node. Run `ursulactl status`.
          runbook: docs/alerts.md#ursulanodemissing
      - alert: UrsulaClusterMissing
        # The first part finds one cluster among several, and the second one never expires.
        expr: >-
          (count by (job, namespace, cluster_id) (max_over_time(ursula_node_info[6h]))
          unless count by (job, namespace, cluster_id) (ursula_node_info))
          or on () absent(ursula_health)
        for: 2m
        labels: { severity: page }
        annotations:
          summary: No node of a cluster reports metrics.
          runbook: docs/alerts.md#ursulaclustermissing
      - alert: UrsulaUnhealthy
        # The codes of the severity `page` that no other rule selects.
        expr: >-
          max by (job, namespace, code) (ursula_health{code=~"confirmed_lost|not_formed|no_leader|disks_full|directory_gone|disk_full|stalled|memory_full|unknown"}) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "The health of the cluster is {{ $labels.code }}. Run `ursulactl status`."
          runbook: docs/alerts.md#ursulaunhealthy
      - alert: UrsulaNodeNotReady
        expr: ursula_ready == 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has been unable to serve requests for 10 minutes."
          runbook: docs/alerts.md#ursulanodenotready
      - alert: UrsulaNodeImpaired
        expr: max by (job) (ursula_health{code="node_impaired"}) > 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: A node is out of file descriptors, or can't use cold storage although others can.
          runbook: docs/alerts.md#ursulanodeimpaired
      - alert: UrsulaNodeEmpty
        expr: max by (job) (ursula_health{code="data_lost"}) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: A node runs without its data. Run `ursulactl status`.
          runbook: docs/alerts.md#ursulanodeempty
      - alert: UrsulaNodeDrained
        expr: ursula_draining > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has been drained for an hour."
          runbook: docs/alerts.md#ursulanodedrained
      - alert: UrsulaNodeRestarts
        expr: resets(ursula_uptime_seconds[1h]) > 3
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times within an hour."
          runbook: docs/alerts.md#ursulanoderestarts
      - alert: UrsulaVersionsDiffer
        expr: count(count by (version) (ursula_node_info)) > 1
        for: 6h
        labels: { severity: ticket }
        annotations:
          summary: The nodes have been running {{ $value }} different versions for 6 hours.
          runbook: docs/alerts.md#ursulaversionsdiffer
      - alert: UrsulaCertificateExpires
        expr: ursula_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: { severity: ticket }
        annotations:
          summary: "The certificate for {{ $labels.certificate }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          runbook: docs/alerts.md#ursulacertificateexpires
      - alert: UrsulaCertificateExpired
        expr: ursula_certificate_expiry_timestamp_seconds - time() < 86400
        labels: { severity: page }
        annotations:
          summary: "The certificate for {{ $labels.certificate }} of {{ $labels.instance }} has expired, or will within a day."
          runbook: docs/alerts.md#ursulacertificateexpired
      - alert: UrsulaFileRejected
        expr: ursula_files_rejected > 0
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} uses an old version of its tokens or certificates, because the new one has an error."
          runbook: docs/alerts.md#ursulafilerejected
      - alert: UrsulaClockOff
        expr: abs(ursula_clock_ahead_seconds) > 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off."
          runbook: docs/alerts.md#ursulaclockoff
      - alert: UrsulaPeersMismatched
        expr: ursula_peers_mismatched > 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} and {{ $value }} other nodes can't work together."
          runbook: docs/alerts.md#ursulapeersmismatched
      - alert: UrsulaNodeCopied
        expr: max by (job) (ursula_peers_copied) > 0
        labels: { severity: page }
        annotations:
          summary: A clone was started from the data of a running node.
          runbook: docs/alerts.md#ursulanodecopied
  - name: ursula-groups
    rules:
      - alert: UrsulaGroupsWithoutLeader
        expr: max by (job) (ursula_groups_without_leader) > 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: A node finds no leader for {{ $value }} groups. Requests to them fail.
          runbook: docs/alerts.md#ursulagroupswithoutleader
      - alert: UrsulaGroupsWithoutVote
        expr: ursula_groups_without_vote > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} does not vote in {{ $value }} groups."
          runbook: docs/alerts.md#ursulagroupswithoutvote
      - alert: UrsulaGroupHalted
        expr: ursula_group_halted > 0
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has stopped its replica of group {{ $labels.group }}, because acknowledged data was lost. Run `ursulactl status` before you restart or change anything."
          runbook: docs/alerts.md#ursulagrouphalted
      - alert: UrsulaTableDamaged
        expr: ursula_groups_damaged > 0
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} can't read parked streams of {{ $value }} groups."
          runbook: docs/alerts.md#ursulatabledamaged
      - alert: UrsulaGroupsShort
        expr: sum by (job) (ursula_groups_short_of_replicas) > 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} groups have lacked a replica for 30 minutes."
          runbook: docs/alerts.md#ursulagroupsshort
      - alert: UrsulaNodeLags
        expr: ursula_raft_unapplied_entries > 10000 or ursula_groups_not_caught_up > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has been behind the other nodes for 10 minutes."
          runbook: docs/alerts.md#ursulanodelags
      - alert: UrsulaNodeStalls
        expr: sum by (job, node_id) (ursula_raft_stalled_entries) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: Node {{ $labels.node_id }} lacks {{ $value }} log entries, and doesn't catch up. The next failure may stop writes.
          runbook: docs/alerts.md#ursulanodestalls
      - alert: UrsulaElections
        expr: increase(ursula_raft_terms_total[15m]) > 3 * ursula_groups
        labels: { severity: ticket }
        annotations:
          summary: 'There were {{ $value | printf "%.0f" }} leader elections within 15 minutes.'
          runbook: docs/alerts.md#ursulaelections
  - name: ursula-bounds
    rules:
      - alert: UrsulaDiskFull
        expr: ursula_bound_value{bound="disk_free_bytes"} < ursula_bound_limit{bound="disk_free_bytes"}
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} rejects writes because its disk is almost full."
          runbook: docs/alerts.md#ursuladiskfull
      - alert: UrsulaDiskFills
        expr: >-
          predict_linear(ursula_bound_value{bound="disk_free_bytes"}[6h], 24 * 3600)
          < ursula_bound_limit{bound="disk_free_bytes"}
          and ursula_bound_value{bound="disk_free_bytes"}
          < 40 * ursula_bound_limit{bound="disk_free_bytes"}
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day."
          runbook: docs/alerts.md#ursuladiskfills
      - alert: UrsulaGroupsWithoutRoom
        expr: ursula_groups_without_room > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} rejects writes for {{ $value }} groups: its disk or memory is full."
          runbook: docs/alerts.md#ursulagroupswithoutroom
      - alert: UrsulaOverloaded
        expr: sum by (instance, bound) (rate(ursula_bound_refused_total[5m])) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} rejects requests: it has reached the limit {{ $labels.bound }}."
          runbook: docs/alerts.md#ursulaoverloaded
      - alert: UrsulaMemoryFills
        expr: ursula_bound_value{bound="hot_bytes"} > 0.8 * ursula_bound_limit{bound="hot_bytes"}
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} will soon reject writes: recent data fills its memory."
          runbook: docs/alerts.md#ursulamemoryfills
      - alert: UrsulaStateFull
        expr: ursula_bound_value{bound="state_bytes"} >= ursula_bound_limit{bound="state_bytes"}
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "New streams are rejected, because the memory of {{ $labels.instance }} is full."
          runbook: docs/alerts.md#ursulastatefull
      - alert: UrsulaStateFills
        expr: >-
          ursula_bound_value{bound="state_bytes"} > 0.8 * ursula_bound_limit{bound="state_bytes"}
          or predict_linear(ursula_bound_value{bound="state_bytes"}[6h], 3 * 24 * 3600)
          > ursula_bound_limit{bound="state_bytes"}
          and ursula_bound_value{bound="state_bytes"} > 0.3 * ursula_bound_limit{bound="state_bytes"}
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The memory of {{ $labels.instance }} is 80 % full, or will be full within three days."
          runbook: docs/alerts.md#ursulastatefills
      - alert: UrsulaHandlesScarce
        expr: process_open_fds / process_max_fds > 0.85 and on (job, instance) ursula_node_info
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is running out of file descriptors."
          runbook: docs/alerts.md#ursulahandlesscarce
  - name: ursula-storage
    rules:
      - alert: UrsulaColdStoreFails
        expr: >-
          max by (job) (ursula_health{code="cold_failing"}) > 0
          or max by (job) (increase(ursula_cold_upload_failures_total[10m])) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: Requests to cold storage keep failing. Run `ursulactl status`.
          runbook: docs/alerts.md#ursulacoldstorefails
      - alert: UrsulaColdReadsFail
        expr: rate(ursula_cold_read_failures_total[5m]) > 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "Clients of {{ $labels.instance }} can't read older data from cold storage."
          runbook: docs/alerts.md#ursulacoldreadsfail
      - alert: UrsulaColdBackpressure
        expr: rate(ursula_cold_backpressure_total[5m]) > 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} rejects writes: cold storage fails or is too slow."
          runbook: docs/alerts.md#ursulacoldbackpressure
      - alert: UrsulaObjectsLacking
        expr: ursula_objects_lacking > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has been missing cold storage objects for an hour."
          runbook: docs/alerts.md#ursulaobjectslacking
      - alert: UrsulaBackupOld
        expr: >-
          time() - max by (job) (ursula_backup_due_timestamp_seconds)
          > 2 * max by (job) (ursula_backup_interval_seconds)
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: The next backup of the cluster has been due for {{ $value | humanizeDuration }}.
          runbook: docs/alerts.md#ursulabackupold
      - alert: UrsulaSyncSlow
        expr: >-
          histogram_quantile(0.99, sum by (instance, le)
          (rate(ursula_journal_fsync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value | humanizeDuration }} to fsync a write (p99)."
          runbook: docs/alerts.md#ursulasyncslow
  - name: ursula-requests
    rules:
      - alert: UrsulaRequestsFail
        expr: max by (job) (ursula_health{code="requests_failing"}) > 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: Requests keep failing with server errors.
          runbook: docs/alerts.md#ursularequestsfail
      - alert: UrsulaErrors
        expr: sum by (instance) (rate(ursula_http_responses_total{status="500"}[5m])) > 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} responds with status 500."
          runbook: docs/alerts.md#ursulaerrors
      - alert: UrsulaNearCapacity
        # The event loop's delay also covers swapping, and systems that don't report CPU time.
        expr: >-
          max by (instance) (avg_over_time(ursula_near_capacity[5m]) > 0.5 or
          histogram_quantile(0.99, sum by (instance, core, le)
          (rate(ursula_event_loop_delay_seconds_bucket[5m]))) > 0.2)
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is near its capacity. ursulactl status says what helps."
          runbook: docs/alerts.md#ursulanearcapacity
  - name: ursula-subscriptions
    rules:
      - alert: UrsulaEventsWait
        expr: max by (job) (ursula_subscription_oldest_event_seconds) > 900
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "Consumer lag is high: an event has waited {{ $value | humanizeDuration }} for a worker."
          runbook: docs/alerts.md#ursulaeventswait
      - alert: UrsulaEventsLost
        expr: sum by (job) (ursula_subscriptions_losing) > 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} subscriptions have lost events that no worker had processed."
          runbook: docs/alerts.md#ursulaeventslost
      - alert: UrsulaMessagesLate
        expr: max by (job) (ursula_later_overdue_seconds) > 60 or sum by (job) (ursula_later_messages_held) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "Scheduled messages are overdue or held."
          runbook: docs/alerts.md#ursulamessageslate
      - alert: UrsulaDeliveriesFail
        expr: sum by (job, type) (ursula_subscriptions_failing) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The workers of {{ $value }} subscriptions ({{ $labels.type }}) can't be woken."
          runbook: docs/alerts.md#ursuladeliveriesfail
  - name: ursula-folds
    rules:
      - alert: UrsulaFoldsFail
        expr: sum by (job) (ursula_folds_failed) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} streams have a message that can't be folded."
          runbook: docs/alerts.md#ursulafoldsfail
      - alert: UrsulaFoldsBehind
        expr: max by (job) (ursula_fold_due_seconds) > 900
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The state of a stream has not caught up for {{ $value | humanizeDuration }}."
          runbook: docs/alerts.md#ursulafoldsbehind
