# Alert rules for Prometheus: see ../monitoring.md.
groups:
  - name: millrace
    rules:
      - alert: MillraceNodeDown
        expr: up{job=~"millrace.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: Look whether the process runs, and at the end of its log.
      - alert: MillraceNoActiveController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount{job=~"millrace.*"}) != 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} active controllers"
          description: Most controllers must run and reach each other. Until then no leader can change.
      - alert: MillraceOfflinePartitions
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount{job=~"millrace.*"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader"
          description: Start the brokers that hold them. `millrace cluster` shows which are away.
      - alert: MillraceUnderMinIsr
        expr: kafka_server_replicamanager_underminisrpartitioncount{job=~"millrace.*"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} refuse acks=all"
          description: Fewer replicas are in sync than min.insync.replicas. Bring back their brokers.
      - alert: MillraceUnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions{job=~"millrace.*"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} miss a replica"
          description: A broker is away or slow. The log says which one left the in-sync sets.
      - alert: MillraceUncleanElection
        expr: increase(kafka_controller_controllerstats_uncleanleaderelections_total{job=~"millrace.*"}[15m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "a replica that was not in sync became a leader in {{ $labels.job }}"
          description: Acknowledged records may be lost. The log names the partitions.
      - alert: MillraceDiskFailed
        expr: millrace_disk_failed{job=~"millrace.*"} == 1
        labels: { severity: critical }
        annotations:
          summary: "a write or sync failed on {{ $labels.instance }}"
          description: Mend the disk, then restart the node.
      - alert: MillraceDiskFillsUp
        expr: predict_linear(millrace_disk_free_bytes{job=~"millrace.*"}[1h], 4 * 3600) < 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.dir }} of {{ $labels.instance }} will be full within four hours"
          description: Lower retention.ms or retention.bytes, or add room.
      - alert: MillraceProblem
        expr: millrace_problems{job=~"millrace.*", kind!="disk_failed"} > 0
        for: 2m
        labels: { severity: '{{ if eq $labels.level "error" }}critical{{ else }}warning{{ end }}' }
        annotations:
          summary: "{{ $labels.kind }} on {{ $labels.instance }}"
          description: GET /health of the node tells the reason.
      - alert: MillraceSlowSyncs
        expr: millrace_sync_seconds{job=~"millrace.*", quantile="0.99"} > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "syncs in {{ $labels.dir }} of {{ $labels.instance }} take {{ $value | humanizeDuration }}"
          description: With flush.mode=commit producers wait as long. The disk is overloaded or failing.
      - alert: MillraceEventLoopLate
        expr: millrace_event_loop_delay_seconds{job=~"millrace.*", quantile="0.99"} > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "requests to {{ $labels.instance }} wait {{ $value | humanizeDuration }} for their turn"
          description: The node lacks processor time. Give it more, or move partitions to other brokers.
      - alert: MillraceRecordsRefused
        expr: rate(kafka_server_brokertopicmetrics_failedproducerequests_total{job=~"millrace.*", topic!=""}[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps refusing records for {{ $labels.topic }}"
          description: The log names the client and the reason.
      - alert: MillraceCompactionBehind
        expr: min_over_time(millrace_compaction_backlog_bytes{job=~"millrace.*"}[1h]) > 1e9
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "compaction on {{ $labels.instance }} is {{ $value | humanize }}B behind"
          description: Raise log.cleaner.threads or log.cleaner.io.max.bytes.per.second.
      - alert: MillraceConsumerLagGrows
        expr: kafka_consumergroup_lag_sum{job=~"millrace.*"} > 1000
          and deriv(kafka_consumergroup_lag_sum{job=~"millrace.*"}[10m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "group {{ $labels.consumergroup }} is {{ $value }} records behind in {{ $labels.topic }}"
          description: Its consumers are too few, too slow, or gone.
      - alert: MillraceDescriptorsRunOut
        expr: process_open_fds{job=~"millrace.*"} / process_max_fds > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is near its limit on open files"
          description: Raise LimitNOFILE or `ulimit -n`, or look for a client that leaks connections.
      - alert: MillraceMetricsLeftOut
        expr: millrace_metrics_left_out{job=~"millrace.*"} > 0
        for: 15m
        labels: { severity: info }
        annotations:
          summary: "{{ $value }} {{ $labels.kind }} of {{ $labels.instance }} have no metrics"
          description: Alerts do not see them. Delete what is not used, or add brokers.
