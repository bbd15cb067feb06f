# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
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
      - {series: 'starling_paths_degraded{job="starling", instance="a"}', values: "0x47 1 1 1 0x10"}
      - {series: 'starling_members_refused_total{job="starling", instance="a"}', values: "0x60"}
    alert_rule_test:
      - {eval_time: 50m, alertname: StarlingGossipBacklog, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingViewsDiffer, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingPartition, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingNodeUnhealthy, exp_alerts: []}
      - {eval_time: 10m, alertname: StarlingNodeOftenSuspected, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingKeysDiffer, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingTableIsFull, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingMembersFlap, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingPathDegraded, exp_alerts: []}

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
      - {series: 'starling_paths_degraded{job="starling", instance="a"}', values: "0x10 2x50"}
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
      - eval_time: 13m
        alertname: StarlingPartition
        exp_alerts:
          - exp_labels: {instance: a}
            exp_annotations:
              summary: a has lost 300 members, more than a fifth, within five minutes
              action: A network or site is down, or this agent is partitioned. Check an agent on each side before you restart anything.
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
      - eval_time: 20m
        alertname: StarlingPathDegraded
        exp_alerts:
          - exp_labels: {job: starling, instance: a}
            exp_annotations:
              summary: a observes 2 members over degraded paths
              action: The members stay alive, but their failure may be detected late. Run starling top on this agent to list them, and starling explain NAME for the cause.
