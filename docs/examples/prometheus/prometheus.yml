# Scrapes starling agents. Usage: promtool check config prometheus.yml; prometheus --config.file=prometheus.yml
#
# Start each agent with -http-addr. Health checks and metrics need no token. Every agent sees the whole cluster, so three
# targets are enough for member counts. For per-agent metrics, a sample of a few hundred agents is enough.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: starling
    static_configs:
      # Add two more agents. StarlingViewsDiffer compares agents, so it cannot fire with one target.
      - targets: ["127.0.0.1:7380"]
