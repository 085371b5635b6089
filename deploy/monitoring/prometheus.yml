# prometheus --config.file=deploy/monitoring/prometheus.yml
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  # One job per cluster, listing all its nodes. The alert rules match jobs whose names start with "millrace".
  - job_name: millrace
    # Secured nodes report topics, groups and lag only for the value of their MILLRACE_METRICS_TOKEN.
    # authorization: { credentials_file: /etc/prometheus/millrace.token }
    static_configs:
      - targets: ["127.0.0.1:9644"]
