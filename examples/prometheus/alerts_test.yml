# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - interval: 1m
    name: quiet clusters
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
      - {eval_time: 50m, alertname: StarlingNewsIsOld, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingViewsDiffer, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingPartition, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingNodeIsUnwell, exp_alerts: []}
      - {eval_time: 10m, alertname: StarlingNodeIsAccused, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingKeysDiffer, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingTableIsFull, exp_alerts: []}
      - {eval_time: 50m, alertname: StarlingMembersFlap, exp_alerts: []}

  - interval: 1m
    name: clusters in trouble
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
        alertname: StarlingNewsIsOld
        exp_alerts:
          - exp_labels: {instance: a}
            exp_annotations:
              summary: a has news that has waited for 9s
              action: More is happening than gossip carries. Look at starling top there; find out who sends so many events or flaps.
      - eval_time: 20m
        alertname: StarlingViewsDiffer
        exp_alerts:
          - exp_annotations:
              summary: "agents do not agree on who is alive: their counts differ by 300"
              action: Part of the cluster does not hear the rest. Compare starling members on the agents with the most and the fewest.
      - eval_time: 13m
        alertname: StarlingPartition
        exp_alerts:
          - exp_labels: {instance: a}
            exp_annotations:
              summary: a has lost 300 members, more than a fifth, within five minutes
              action: A network or a site is down, or this agent is cut off. Look from an agent on each side before anything is restarted.
      - eval_time: 20m
        alertname: StarlingNodeIsUnwell
        exp_alerts:
          - exp_labels: {job: starling, instance: a}
            exp_annotations:
              summary: a does not get its probes answered in time
              action: Its machine is short of processor time or loses packets. Others are right to suspect it.
      - eval_time: 20m
        alertname: StarlingNodeIsAccused
        exp_alerts:
          - exp_labels: {job: starling, instance: a}
            exp_annotations:
              summary: a was accused 10 times within ten minutes
              action: It answers too slowly, or packets to it get lost. starling explain NAME says who accuses it.
      - eval_time: 20m
        alertname: StarlingKeysDiffer
        exp_alerts:
          - exp_labels: {job: starling, instance: a}
            exp_annotations:
              summary: a gets packets that none of its keys opens
              action: A member has another key, or a stranger writes to the port. The log names the addresses; compare starling keys -list.
      - eval_time: 20m
        alertname: StarlingTableIsFull
        exp_alerts:
          - exp_labels: {instance: a}
            exp_annotations:
              summary: a has hardly any room for members left
              action: Start it with a greater -members-max. Until then newcomers are not seen there.
      - eval_time: 50m
        alertname: StarlingMembersFlap
        exp_alerts:
          - exp_labels: {instance: a}
            exp_annotations:
              summary: 100 members failed and came back within the last hour, as a sees it
              action: Machines that are too busy, or a network that loses packets. starling explain NAME shows the history of one of them.
