import { counter, gauge, histogram, type Metric, type Section } from "./metric.ts";

/** All metrics, in the order of the Prometheus text and of `docs/metrics.md`. */
export const SECTIONS: readonly Section[] = [
  {
    title: "The node",
    metrics: [
      gauge(
        "ursula_node_info",
        "",
        "Always 1. The labels have the node's ID, cluster, version, git commit and peer protocol.",
        "node_id",
        "cluster_id",
        "version",
        "commit",
        "peer_protocol",
      ),
      gauge("ursula_uptime_seconds", "uptime_ms", "Time since the node started."),
      gauge("ursula_ready", "ready", "1 if the node is ready: /readyz returns 200."),
      gauge(
        "ursula_health",
        "health.*",
        "1 for the [code](operations.md#health) that says how the cluster is, as this node sees it.",
        "code",
      ),
      gauge(
        "ursula_draining",
        "draining",
        "1 while an operator drains the node, so that it leads no groups that others can lead.",
      ),
      gauge("ursula_stopping", "stopping", "1 while the node shuts down."),
      gauge(
        "ursula_certificate_expiry_timestamp_seconds",
        "certificates.*.expires_at_ms",
        "When the certificate expires, in Unix time.",
        "certificate",
      ),
      gauge(
        "ursula_files_rejected",
        "files_rejected",
        "Auth files and pairs of certificate and key whose newest version has an error, so that the node uses the one before.",
      ),
      gauge("ursula_peers", "peers.count", "Other nodes in the cluster."),
      gauge("ursula_peers_reached", "peers.reached", "Other nodes that are connected to this one."),
      gauge(
        "ursula_peers_mismatched",
        "peers.mismatched",
        "Other nodes that can't work with this one, because of their version or settings.",
      ),
      gauge(
        "ursula_peers_copied",
        "peers.copied",
        "Other nodes that run twice, because somebody has started a copy of their data.",
      ),
      gauge(
        "ursula_clock_ahead_seconds",
        "clock.ahead_ms",
        "How far the node's clock is ahead of the other nodes; negative if it is behind.",
      ),
      gauge("process_resident_memory_bytes", "process.resident_bytes", "Memory of the process."),
      counter("process_cpu_seconds_total", "process.cpu_seconds", "CPU time of the process."),
      gauge(
        "process_open_fds",
        "process.open_handles",
        "Open file descriptors: files and connections. Missing on some systems.",
      ),
      gauge(
        "process_max_fds",
        "process.max_handles",
        "Most file descriptors that the process can open (`ulimit -n`).",
      ),
    ],
  },
  {
    title: "Requests",
    metrics: [
      counter(
        "ursula_http_responses_total",
        "http.responses.*.*",
        "Responses. Route other: no known route, or refused unread by an overloaded node. " +
          "Status 0: any unusual status. Statuses below 500 are missing until their first response.",
        "route",
        "status",
      ),
      histogram(
        "ursula_http_response_duration_seconds",
        "http.latency.*",
        "Time from a request's headers to the start of its response, including the wait of long-polls.",
        "route",
      ),
    ],
  },
  {
    title: "Cores",
    metrics: [
      counter(
        "ursula_appends_total",
        "cores[].appends",
        "Appends to groups that this node leads. A batch or a JSON array counts as one.",
        "core",
      ),
      counter(
        "ursula_appended_bytes_total",
        "cores[].append_bytes",
        "Bytes that these appends stored.",
        "core",
      ),
      counter(
        "ursula_reads_total",
        "cores[].reads",
        "Reads of streams, including those of live readers.",
        "core",
      ),
      gauge(
        "ursula_live_readers",
        "cores[].live_readers",
        "Connected live readers (SSE and long-poll).",
        "core",
      ),
      gauge(
        "ursula_mailbox_depth",
        "cores[].mailbox_depth",
        "Calls from the node's other cores that wait for this one.",
        "core",
      ),
      histogram(
        "ursula_event_loop_delay_seconds",
        "cores[].event_loop_delay",
        "How late a timer fires that is due every 20 ms: how long work waits for the core.",
        "core",
      ),
      gauge(
        "ursula_write_gap_seconds",
        "cores[].write_gap_ms",
        "Pause between journal writes. Above 0, other processes compete for a busy core.",
        "core",
      ),
      gauge(
        "ursula_disk_slow",
        "cores[].disk_slow",
        "1 if a journal write took a second or more in the last 30 s. Other nodes then take over groups.",
        "core",
      ),
    ],
  },
  {
    title: "Groups",
    metrics: [
      // The label `group` multiplies the number of samples, so only metrics for alerts about single
      // groups have it.
      gauge(
        "ursula_group_leader_id",
        "raft_groups[].leader_id",
        "ID of the node that leads the group, or 0 if this node knows no leader.",
        "group",
      ),
      gauge(
        "ursula_group_hot_bytes",
        "raft_groups[].hot_bytes",
        "Bytes of the group's streams that are not in cold storage yet.",
        "group",
      ),
      gauge("ursula_groups", "groups.count", "Groups that this node has a replica of."),
      gauge("ursula_groups_led", "groups.led", "Groups that this node leads."),
      gauge(
        "ursula_groups_without_leader",
        "groups.without_leader",
        "Groups without a leader, as far as this node knows.",
      ),
      gauge(
        "ursula_groups_without_room",
        "groups.without_room",
        "Groups that can't take writes on this node, because its disk or memory is full.",
      ),
      gauge(
        "ursula_groups_without_vote",
        "groups.without_vote",
        "Groups that this node has no vote in.",
      ),
      gauge(
        "ursula_groups_short_of_replicas",
        "groups.short_of_replicas",
        "Groups that this node leads while one of their voters is down.",
      ),
      gauge(
        "ursula_raft_stalled_entries",
        "groups.stalled_entries.*",
        "Log entries that another node lacks in groups that this node leads; 0 if it catches up.",
        "node_id",
      ),
      gauge(
        "ursula_group_halted",
        "groups.halted.*.*",
        "1 for a group whose replica here has stopped, because confirmed data was lost.",
        "reason",
        "group",
      ),
      gauge(
        "ursula_groups_not_caught_up",
        "groups.not_caught_up",
        "Groups that this node has not caught up with since it started.",
      ),
      gauge(
        "ursula_raft_unapplied_entries",
        "groups.unapplied_entries",
        "Committed log entries that this node has not applied yet.",
      ),
      counter(
        "ursula_raft_committed_entries_total",
        "groups.committed_entries",
        "Committed log entries since the cluster was created.",
      ),
      counter(
        "ursula_raft_terms_total",
        "groups.terms",
        "Raft terms of the groups when the node started, and one more for each election since.",
      ),
      gauge(
        "ursula_hot_bytes",
        "groups.hot_bytes",
        "Bytes of streams that are not in cold storage yet.",
      ),
      gauge("ursula_streams", "groups.streams", "Streams on this node."),
      gauge(
        "ursula_bucket_bytes",
        "buckets.*",
        "Size of the 100 largest buckets in the groups that this node leads. Add up all nodes.",
        "bucket",
      ),
      gauge(
        "ursula_objects_lacking",
        "groups.objects_lacking",
        "Objects that this node must still copy from others to its own store.",
      ),
    ],
  },
  {
    title: "Bounds",
    metrics: [
      gauge("ursula_bound_value", "bounds.*.now", "Current value of a limited resource.", "bound"),
      gauge(
        "ursula_bound_limit",
        "bounds.*.max",
        "The limit: a minimum for disk_free_bytes, a maximum for all others.",
        "bound",
      ),
      counter(
        "ursula_bound_refused_total",
        "bounds.*.refused",
        "Requests that got 503 because of this limit.",
        "bound",
      ),
      counter(
        "ursula_sender_refused_total",
        "limits.*.refused",
        "Requests that were refused because their sender had used too much.",
        "limit",
      ),
    ],
    notes: [
      "The label `bound` is one of these:",
      "",
      "- `hot_bytes`: memory for data that is not in cold storage yet",
      "- `writes_in_flight`: writes being processed (`--max-append-wait`)",
      "- `body_bytes_in_flight`: memory for request bodies (`--max-body-bytes-in-flight`)",
      "- `live_readers`: SSE and long-poll readers (`--max-live-readers`)",
      "- `bootstrap_kept_bytes`: deleted data that running bootstraps still need",
      "- `proposals_in_flight`, `proposal_bytes_in_flight`: writes that wait for a majority, in the " +
      "group that has the most",
      "- `disk_free_bytes`: free disk space",
    ],
  },
  {
    title: "Journal",
    metrics: [
      gauge("ursula_journal_bytes", "journal.bytes", "Size of the journal on disk."),
      gauge("ursula_journal_segments", "journal.segments", "Files of the journal."),
      counter(
        "ursula_journal_written_bytes_total",
        "journal.written_bytes",
        "Bytes written to the journal.",
      ),
      counter(
        "ursula_journal_copied_bytes_total",
        "journal.copied_bytes",
        "Bytes that were copied to a new file so that an old one could be deleted.",
      ),
      counter(
        "ursula_journal_batches_total",
        "journal.batches",
        "Writes to the journal. Each can contain entries of many groups.",
      ),
      counter("ursula_journal_fsyncs_total", "journal.fsyncs", "Syncs of the journal to disk."),
      histogram(
        "ursula_journal_fsync_duration_seconds",
        "journal.fsync_latency",
        "Duration of a journal sync.",
      ),
    ],
  },
  {
    title: "Cold storage",
    metrics: [
      gauge(
        "ursula_cold_objects",
        "cold.objects",
        "Objects of this node's groups. With `s3`, all nodes count the same objects.",
      ),
      gauge("ursula_cold_bytes", "cold.bytes", "Bytes of streams in these objects."),
      gauge(
        "ursula_cold_hot_bytes",
        "cold.hot_bytes",
        "Bytes of streams that are not in cold storage yet.",
      ),
      gauge(
        "ursula_cold_pinned_bytes",
        "cold.pinned_bytes",
        "Bytes in memory until this node has stored its own copy of their object.",
      ),
      counter("ursula_cold_flushes_total", "cold.flushes", "Objects written with new data."),
      counter("ursula_cold_flushed_bytes_total", "cold.flushed_bytes", "Size of these objects."),
      counter(
        "ursula_cold_upload_failures_total",
        "cold.upload_failures",
        "Failed attempts to write an object.",
      ),
      counter(
        "ursula_cold_read_failures_total",
        "cold.read_failures",
        "Reads that failed because of the store.",
      ),
      counter(
        "ursula_cold_backpressure_total",
        "cold.backpressure_events",
        "Writes that got 503 because a group had too much data outside cold storage.",
      ),
      counter(
        "ursula_cold_deleted_objects_total",
        "cold.deleted_objects",
        "Objects deleted from the store.",
      ),
      counter(
        "ursula_cold_merges_total",
        "cold.merges",
        "Objects written to replace several smaller ones.",
      ),
      counter(
        "ursula_cold_merged_bytes_total",
        "cold.merged_bytes",
        "Bytes of messages in these objects.",
      ),
      gauge("ursula_cold_cache_bytes", "cold.cache_bytes", "Size of the read cache."),
      counter("ursula_cold_fetches_total", "cold.fetches", "Requests to the store for reads."),
      counter("ursula_cold_blocks_found_total", "cold.blocks_found", "Blocks read from the cache."),
      counter(
        "ursula_cold_blocks_missed_total",
        "cold.blocks_missed",
        "Blocks that had to be fetched from the store.",
      ),
      gauge(
        "ursula_cold_backlog_bytes",
        "cold.backlog_bytes",
        "Bytes still to be stored in objects. If it keeps growing, the store is too slow.",
      ),
    ],
  },
  {
    title: "Backups",
    metrics: [
      gauge(
        "ursula_last_backup_timestamp_seconds",
        "backups.last_ms",
        "When the last backup was complete, in Unix time. Only on the node that makes backups, and only if there is one.",
      ),
      gauge(
        "ursula_backup_due_timestamp_seconds",
        "backups.due_ms",
        "When the next backup is due, in Unix time. Only on the node that makes backups. In the past while none is completed.",
      ),
      gauge(
        "ursula_backup_interval_seconds",
        "backups.interval_ms",
        "Time between backups; 0 if the node only makes them when asked to.",
      ),
      counter("ursula_backups_total", "backups.completed", "Backups that the node has completed."),
      counter(
        "ursula_backup_failures_total",
        "backups.failed",
        "Backups that the node has given up.",
      ),
      counter(
        "ursula_backup_stored_bytes_total",
        "backups.stored_bytes",
        "Bytes that the node has stored for backups, without objects.",
      ),
    ],
  },
  {
    title: "Subscriptions",
    metrics: [
      gauge("ursula_subscriptions", "subscriptions.count.*", "Subscriptions.", "type"),
      gauge(
        "ursula_subscriptions_failing",
        "subscriptions.failing.*",
        "Subscriptions whose last wake failed, and will be sent again.",
        "type",
      ),
      gauge(
        "ursula_subscriptions_paused",
        "subscriptions.paused",
        "Subscriptions whose webhooks wait for `ursulactl subscriptions resume`.",
      ),
      gauge(
        "ursula_subscription_streams_pending",
        "subscriptions.streams_pending",
        "Streams with new events. A stream counts once for each of its subscriptions.",
      ),
      gauge(
        "ursula_subscription_streams_failing",
        "subscriptions.streams_failing",
        "Those whose next event has failed, and will be tried again. Only with `concurrency`.",
      ),
      gauge(
        "ursula_subscription_oldest_event_seconds",
        "subscriptions.oldest_event_ms",
        "How long the oldest new event has waited for a worker to acknowledge it.",
      ),
      counter(
        "ursula_subscription_events_given_up_total",
        "subscriptions.given_up",
        "Events that failed too often. They are in the `dead_letter_stream` of their subscription.",
      ),
      counter(
        "ursula_subscription_wakes_total",
        "subscriptions.wakes",
        "Wakes: webhooks and events in wake streams, including those that failed.",
      ),
      counter(
        "ursula_subscription_deliveries_total",
        "subscriptions.deliveries.*",
        "What came of the wakes: `delivered` or `failed`.",
        "result",
      ),
    ],
    notes: [
      "Each node counts the subscriptions and streams whose groups it leads, so the sum over all nodes is " +
      "that of the cluster.",
    ],
  },
  {
    title: "Folds",
    metrics: [
      gauge(
        "ursula_folds",
        "folds.count.*",
        "Folds that are bound to a `stream` or a `bucket`.",
        "of",
      ),
      gauge(
        "ursula_folds_failed",
        "folds.failed",
        "Streams with a message that can't be folded.",
      ),
      gauge(
        "ursula_folds_due",
        "folds.due",
        "Streams with enough new messages that their state has to be stored.",
      ),
      gauge(
        "ursula_fold_due_seconds",
        "folds.due_ms",
        "How long the slowest of these streams has not caught up.",
      ),
      gauge(
        "ursula_fold_lag_bytes",
        "folds.lag_bytes",
        "Bytes of their messages that no stored state contains.",
      ),
      gauge("ursula_fold_state_bytes", "folds.state_bytes", "Bytes of states in memory."),
      counter(
        "ursula_fold_messages_total",
        "folds.messages",
        "Messages that were folded, including skipped ones.",
      ),
      counter(
        "ursula_fold_messages_skipped_total",
        "folds.skipped",
        "Messages that a built-in fold skipped, because it can't use them.",
      ),
      counter("ursula_fold_states_stored_total", "folds.stored", "States that were stored."),
    ],
    notes: ["Each node counts the folds and streams whose groups it leads."],
  },
];

/** The metrics of all sections. */
export const METRICS: readonly Metric[] = SECTIONS.flatMap(({ metrics }) => metrics);
