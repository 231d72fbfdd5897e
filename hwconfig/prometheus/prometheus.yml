# Prometheus for a node and its `rialto metrics`. Add the other nodes to the targets; each must allow
# this host with --allow.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: rialto
    static_configs:
      - targets: ["127.0.0.1:9464"]
