# A Prometheus configuration for Chronik: prometheus --config.file=prometheus.yml
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: chronik
    # One entry for each cluster, with the http ports of all its nodes. Rules and dashboard tell clusters apart by chronik_cluster.
    static_configs:
      - targets: ['10.0.0.1:6092', '10.0.0.2:6092', '10.0.0.3:6092']
        labels:
          chronik_cluster: main

# To be notified, name an Alertmanager:
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ['localhost:9093']
