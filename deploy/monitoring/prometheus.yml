# prometheus --config.file=deploy/monitoring/prometheus.yml
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  # One job per cluster, listing all its nodes. The alert rules match jobs whose names start with "millrace".
  - job_name: millrace
    static_configs:
      - targets: ["127.0.0.1:9644"]
