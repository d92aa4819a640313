# Scrapes one cluster. Replace the addresses with those of your schedulers.
global:
  scrape_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: etcd-mesos-scheduler
    metrics_path: /v1/metrics/prometheus
    static_configs:
      - targets: ['127.0.0.1:23400']

  - job_name: etcd-mesos-members
    http_sd_configs:
      - url: http://127.0.0.1:23400/v1/metrics/targets
        refresh_interval: 15s
