# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - interval: 1m
    name: KV alerts fire only for the affected agent
    input_series:
      - {series: 'starling_kv_keys{instance="a"}', values: "95x20"}
      - {series: 'starling_kv_keys{instance="b"}', values: "50x20"}
      - {series: 'starling_kv_keys_max{instance="a"}', values: "100x20"}
      - {series: 'starling_kv_keys_max{instance="b"}', values: "100x20"}
    alert_rule_test:
      - eval_time: 10m
        alertname: StarlingKvFull
        exp_alerts:
          - exp_labels: {instance: a}
            exp_annotations:
              summary: a has a full or nearly full KV store
              action: Delete keys, give them a TTL, or raise kv_keys_max and kv_bytes_max on all agents.

  - interval: 1m
    name: a healthy cluster fires no alerts
    input_series:
      - {series: 'starling_members{job="starling", instance="a", status="alive"}', values: "1000x60"}
      - {series: 'starling_members{job="starling", instance="b", status="alive"}', values: "1000 1005x59"}
      - {series: 'starling_members{job="starling", instance="a", status="failed"}', values: "3+1x60"}
      - {series: 'starling_members_max{job="starling", instance="a"}', values: "16384x60"}
      - {series: 'starling_queue_age_seconds{job="starling", instance="a", queue="event"}', values: "0.2x60"}
      - {series: 'starling_health_score{job="starling", instance="a"}', values: "0 1 0 1 0 1 0x54"}
      - {series: 'starling_refutations_total{job="starling", instance="a"}', values: "0 0 1 1 1x56"}
      - {series: 'starling_packets_decrypt_failed_total{job="starling", instance="a"}', values: "7x60"}
      - {series: 'starling_member_flaps_total{job="starling", instance="a"}', values: "0 1 2 3x57"}
      - {series: 'starling_members_refused_total{job="starling", instance="a"}', values: "0x60"}
    alert_rule_test:
      - {eval_time: 50m, alertname: StarlingGossipBacklog, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingViewsDiffer, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingNodeUnhealthy, exp_alerts: []}
      - {eval_time: 10m, alertname: StarlingNodeOftenSuspected, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingKeysDiffer, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingTableIsFull, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingMembersFlap, exp_alerts: []}

  - interval: 1m
    name: an unhealthy cluster fires every alert
    input_series:
      - {series: 'starling_members{job="starling", instance="a", status="alive"}', values: "1000x10 700x50"}
      - {series: 'starling_members{job="starling", instance="b", status="alive"}', values: "1000x60"}
      - {series: 'starling_members{job="starling", instance="a", status="failed"}', values: "0x10 300x50"}
      - {series: 'starling_members_max{job="starling", instance="a"}', values: "1024x60"}
      - {series: 'starling_queue_age_seconds{job="starling", instance="a", queue="event"}', values: "0x10 9x50"}
      - {series: 'starling_queue_age_seconds{job="starling", instance="a", queue="intent"}', values: "0x60"}
      - {series: 'starling_health_score{job="starling", instance="a"}', values: "0x10 3x50"}
      - {series: 'starling_refutations_total{job="starling", instance="a"}', values: "0+1x60"}
      - {series: 'starling_packets_decrypt_failed_total{job="starling", instance="a"}', values: "0+5x60"}
      - {series: 'starling_member_flaps_total{job="starling", instance="a"}', values: "0+2x60"}
    alert_rule_test:
      - eval_time: 20m
        alertname: StarlingGossipBacklog
        exp_alerts:
          - exp_labels: {instance: a}
            exp_annotations:
              summary: a has a gossip message that has been queued for 9s
              action: Messages are queued faster than gossip sends them. Run starling top on this agent, and look for event floods or flapping members.
      - eval_time: 20m
        alertname: StarlingViewsDiffer
        exp_alerts:
          - exp_annotations:
              summary: "the number of alive members differs between agents by 300"
              action: Some agents are not receiving updates. Compare starling members on the agents with the highest and the lowest count.
      - eval_time: 20m
        alertname: StarlingNodeUnhealthy
        exp_alerts:
          - exp_labels: {job: starling, instance: a}
            exp_annotations:
              summary: a is not receiving probe acks in time
              action: Check this host for CPU starvation and packet loss. Its peers are likely to suspect it.
      - eval_time: 20m
        alertname: StarlingNodeOftenSuspected
        exp_alerts:
          - exp_labels: {job: starling, instance: a}
            exp_annotations:
              summary: a refuted 10 suspicions within ten minutes
              action: The agent acks too slowly, or packets to it are lost. Run starling explain NAME to see which members suspect it.
      - eval_time: 20m
        alertname: StarlingKeysDiffer
        exp_alerts:
          - exp_labels: {job: starling, instance: a}
            exp_annotations:
              summary: a receives packets that it cannot decrypt
              action: A member uses a different key, or an untrusted sender reaches the port. Find the source addresses in the log, and check starling keys -list.
      - eval_time: 20m
        alertname: StarlingTableIsFull
        exp_alerts:
          - exp_labels: {instance: a}
            exp_annotations:
              summary: a has a full or nearly full member table
              action: Restart the agent with a larger -members-max. While the table is full, the agent does not see new members.
      - eval_time: 50m
        alertname: StarlingMembersFlap
        exp_alerts:
          - exp_labels: {instance: a}
            exp_annotations:
              summary: 100 members failed and recovered within the last hour, as seen by a
              action: Check for overloaded hosts and packet loss. Run starling explain NAME to see the history of a flapping member.

  - interval: 1m
    name: a failover and a short backlog fire no ordering alerts
    input_series:
      - {series: 'starling_sequencer_state{job="starling", instance="a", state="failing"}', values: "0x48 1 0x10"}
      - {series: 'starling_order_leader_known{job="starling", instance="a", group="all"}', values: "1x49 0 1x9"}
      - {series: 'starling_order_publish_failures_total{job="starling", instance="a"}', values: "3x60"}
      - {series: 'starling_order_gaps_total{job="starling", instance="a"}', values: "1x60"}
      - {series: 'starling_order_consumer_lag_events{job="starling", instance="a"}', values: "50x47 20000 20000 20000 0x10"}
      - {series: 'starling_named_consumer_lag_events{job="starling", instance="a", consumer="billing"}', values: "900x60"}
    alert_rule_test:
      - {eval_time: 50m, alertname: StarlingJournalFailing, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingNoSequencer, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingPublishingFails, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingOrderedEventsMissed, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingConsumerLags, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingNamedConsumerLags, exp_alerts: []}

  - interval: 1m
    name: an agent that is cut off fires the discovery alert
    input_series:
      - {series: 'starling_discovery_stale{job="starling", instance="a"}', values: "0x10 1x50"}
    alert_rule_test:
      - eval_time: 20m
        alertname: StarlingDiscoveryStale
        exp_alerts:
          - exp_labels: {job: starling, instance: a}
            exp_annotations:
              summary: a lost contact with most peers and serves stale instances
              action: Check this agent's network. If the failed members are gone, remove them with starling force-leave.

  - interval: 1m
    name: agents without a directory fire one alert
    input_series:
      - {series: 'starling_directories{job="starling", instance="a"}', values: "1x10 0x50"}
      - {series: 'starling_directories{job="starling", instance="b"}', values: "1x10 0x50"}
    alert_rule_test:
      - {eval_time: 10m, alertname: StarlingNoDirectory, exp_alerts: []}
      - eval_time: 20m
        alertname: StarlingNoDirectory
        exp_alerts:
          - exp_labels: {job: starling}
            exp_annotations:
              summary: 2 agents have no directory
              action: Lookups of members and services in other cells fail. Start an agent with -view all, or check the backbone with starling cells.

  - interval: 1m
    name: a dead journal and slow consumers fire every ordering alert
    input_series:
      - {series: 'starling_sequencer_state{job="starling", instance="a", state="failing"}', values: "0x10 1x50"}
      - {series: 'starling_order_leader_known{job="starling", instance="a", group="all"}', values: "1x10 0x50"}
      - {series: 'starling_order_publish_failures_total{job="starling", instance="a"}', values: "0+5x60"}
      - {series: 'starling_order_gaps_total{job="starling", instance="a"}', values: "0x15 1x45"}
      - {series: 'starling_order_consumers_waiting{job="starling", instance="a"}', values: "0x10 1x50"}
      - {series: 'starling_order_consumer_lag_events{job="starling", instance="a"}', values: "0x10 20000x50"}
      - {series: 'starling_named_consumer_lag_events{job="starling", instance="a", consumer="billing"}', values: "0x10 20000x50"}
    alert_rule_test:
      - eval_time: 20m
        alertname: StarlingJournalFailing
        exp_alerts:
          - exp_labels: {job: starling, instance: a, state: failing}
            exp_annotations:
              summary: a cannot use its journal
              action: Read the error from /readyz on this agent. Repair the disk or etcd, or the credentials for etcd.
      - eval_time: 20m
        alertname: StarlingNoSequencer
        exp_alerts:
          - exp_labels: {job: starling, instance: a, group: all}
            exp_annotations:
              summary: a has no leader for the topics all
              action: Total order is paused at this agent. Run starling info on the sequencers, and check their journal and their network.
      - eval_time: 20m
        alertname: StarlingPublishingFails
        exp_alerts:
          - exp_labels: {job: starling, instance: a}
            exp_annotations:
              summary: a fails to publish ordered events
              action: Run starling topics on this agent to check that the topics have a sequencer. The publishers receive the exact error.
      - eval_time: 20m
        alertname: StarlingOrderedEventsMissed
        exp_alerts:
          - exp_labels: {job: starling, instance: a}
            exp_annotations:
              summary: a has reported a gap in ordered events
              action: A consumer has missed events. Resynchronize its state. If it was behind, increase -journal-retention.
      - eval_time: 20m
        alertname: StarlingConsumerWaits
        exp_alerts:
          - exp_labels: {instance: a}
            exp_annotations:
              summary: a has a consumer that waits for a journal
              action: Restore the sequencer. If its journal is lost or its topic list has changed, run starling topics -skip TOPIC.
      - eval_time: 20m
        alertname: StarlingConsumerLags
        exp_alerts:
          - exp_labels: {instance: a}
            exp_annotations:
              summary: a has a consumer that is 20000 events behind
              action: A stream or handler is slow or blocked; starling_handler_lag_events identifies a handler. It gets a gap once the journal deletes its events.
      - eval_time: 20m
        alertname: StarlingNamedConsumerLags
        exp_alerts:
          - exp_labels: {consumer: billing}
            exp_annotations:
              summary: the consumer billing has not committed the last 20000 events
              action: Restart the consumer before the journal deletes its events, or delete its name if it is no longer used.
