# Alert rules for Prometheus: see docs/operate/monitoring.md.
groups:
  - name: millrace
    rules:
      - alert: MillraceNodeDown
        expr: up{job=~"millrace.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is down"
          description: Check that the process is running, and read the end of its log.
      # The supervisor of a machine with several brokers keeps serving the metrics while one of them is down.
      # These two go by slot, because a broker that has not served yet has no broker_id.
      - alert: MillraceBrokerDown
        expr: max without (broker_id) (millrace_machine_broker_up{job=~"millrace.*"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "the broker in slot {{ $labels.slot }} of {{ $labels.instance }} is down"
          description: GET /health on the machine shows its state, and the machine's log the reason.
      - alert: MillraceBrokerRestarts
        expr: sum without (broker_id) (increase(millrace_machine_broker_restarts_total{job=~"millrace.*"}[15m])) > 2
        labels: { severity: warning }
        annotations:
          summary: "the broker in slot {{ $labels.slot }} of {{ $labels.instance }} keeps restarting"
          description: The machine's log shows why it exits. If it was killed, look for a lack of memory.
      - alert: MillraceNoActiveController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount{job=~"millrace.*"}) != 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} active controllers"
          description: A majority of the controllers must be running and connected. Until then, no leader can be elected.
      - alert: MillraceOfflinePartitions
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount{job=~"millrace.*"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions in {{ $labels.job }} are offline"
          description: Start the brokers that host them. `millrace cluster` shows which brokers are down.
      - alert: MillraceUnderMinIsr
        expr: kafka_server_replicamanager_underminisrpartitioncount{job=~"millrace.*"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ $value }} partitions led by {{ $labels.instance }}{{ with $labels.broker_id }} (broker {{ . }}){{ end }}
            reject acks=all
          description: The ISR is smaller than min.insync.replicas. Restore the brokers that host the missing replicas.
      - alert: MillraceUnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions{job=~"millrace.*"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $value }} partitions led by {{ $labels.instance }}{{ with $labels.broker_id }} (broker {{ . }}){{ end }}
            are under-replicated
          description: A broker is down or slow. The log shows which one left the ISR.
      - alert: MillraceSickBroker
        expr: max by (job, broker, symptom) (millrace_sick_broker{job=~"millrace.*"}) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "broker {{ $labels.broker }} of {{ $labels.job }} is sick: {{ $labels.symptom }}"
          description: The other brokers work without it, on fewer replicas. Check its disk, CPU and network.
      - alert: MillraceUncleanElection
        expr: increase(kafka_controller_controllerstats_uncleanleaderelections_total{job=~"millrace.*"}[15m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "unclean leader election in {{ $labels.job }}"
          description: Acknowledged records may have been lost. The log lists the partitions.
      - alert: MillraceDiskFailed
        expr: millrace_disk_failed{job=~"millrace.*"} == 1
        labels: { severity: critical }
        annotations:
          summary: >-
            a write or fsync failed on {{ $labels.instance }}{{ with $labels.broker_id }} (broker {{ . }}){{ end }}
          description: Repair or replace the disk, then restart the node.
      - alert: MillraceDiskFillsUp
        expr: predict_linear(millrace_disk_free_bytes{job=~"millrace.*"}[1h], 4 * 3600) < 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.dir }} on {{ $labels.instance }}{{ with $labels.broker_id }} (broker {{ . }}){{ end }} will be
            full within four hours
          description: Lower retention.ms or retention.bytes, or add disk space.
      - alert: MillraceProblem
        expr: millrace_problems{job=~"millrace.*", kind!="disk_failed"} > 0
        for: 2m
        labels: { severity: '{{ if eq $labels.level "error" }}critical{{ else }}warning{{ end }}' }
        annotations:
          summary: "{{ $labels.kind }} on {{ $labels.instance }}{{ with $labels.broker_id }} (broker {{ . }}){{ end }}"
          description: GET /health on the node shows the reason.
      - alert: MillraceSlowSyncs
        expr: millrace_sync_seconds{job=~"millrace.*", quantile="0.99"} > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            fsyncs in {{ $labels.dir }} on {{ $labels.instance }}{{ with $labels.broker_id }} (broker {{ . }}){{ end }}
            take {{ $value | humanizeDuration }}
          description: With flush.mode=commit, this adds to produce latency. The disk is overloaded or failing.
      # A volume that is bound by latency is merely never idle, and still takes more records in larger writes.
      - alert: MillraceVolumeAtLimit
        expr: avg_over_time(millrace_volume_bound{job=~"millrace.*", by!="latency"}[10m]) > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            the volume of {{ $labels.dir }} on {{ $labels.instance }}{{ with $labels.broker_id }} (broker
            {{ . }}){{ end }} is at its limit of {{ $labels.by }}
          description: Provision more throughput (bytes) or IOPS (requests), or add brokers (docs/operate/sizing.md).
      - alert: MillraceEventLoopLate
        expr: millrace_event_loop_delay_seconds{job=~"millrace.*", quantile="0.99"} > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            the event loop delay on {{ $labels.instance }}{{ with $labels.broker_id }} (broker {{ . }}){{ end }} is
            {{ $value | humanizeDuration }}
          description: The node is short of CPU. Give it more, or move partitions to other brokers.
      - alert: MillraceEventLoopBusy
        expr: rate(millrace_event_loop_cpu_seconds_total{job=~"millrace.*"}[5m]) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            the event loop on {{ $labels.instance }}{{ with $labels.broker_id }} (broker {{ . }}){{ end }} uses
            {{ $value | humanizePercentage }} of a core
          description: Use larger batches, or more brokers. --brokers uses idle cores (docs/operate/sizing.md).
      - alert: MillraceRecordsRefused
        expr: rate(kafka_server_brokertopicmetrics_failedproducerequests_total{job=~"millrace.*", topic!=""}[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.instance }}{{ with $labels.broker_id }} (broker {{ . }}){{ end }} keeps rejecting produce
            requests for {{ $labels.topic }}
          description: The log shows the client and the reason.
      - alert: MillraceCompactionBehind
        expr: min_over_time(millrace_compaction_backlog_bytes{job=~"millrace.*"}[1h]) > 1e9
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: >-
            compaction on {{ $labels.instance }}{{ with $labels.broker_id }} (broker {{ . }}){{ end }} is
            {{ $value | humanize }}B behind
          description: Raise log.cleaner.threads or log.cleaner.io.max.bytes.per.second.
      - alert: MillraceConsumerLagGrows
        expr: kafka_consumergroup_lag_sum{job=~"millrace.*"} > 1000
          and deriv(kafka_consumergroup_lag_sum{job=~"millrace.*"}[10m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "group {{ $labels.consumergroup }} lags by {{ $value }} records on {{ $labels.topic }}"
          description: The group has too few consumers, or they are slow or have stopped.
      - alert: MillraceDescriptorsRunOut
        expr: process_open_fds{job=~"millrace.*"} / process_max_fds > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.instance }}{{ with $labels.broker_id }} (broker {{ . }}){{ end }} is near its open file limit
          description: Raise LimitNOFILE or `ulimit -n`, or look for a client that leaks connections.
      - alert: MillraceMetricsLeftOut
        expr: millrace_metrics_left_out{job=~"millrace.*"} > 0
        for: 15m
        labels: { severity: info }
        annotations:
          summary: >-
            {{ $value }} {{ $labels.kind }} on {{ $labels.instance }}{{ with $labels.broker_id }} (broker
            {{ . }}){{ end }} are omitted from the metrics
          description: Alerts do not cover them. Delete unused topics or groups, or add brokers.
