# Alerting rules for starling, each with a recommended action. To test them: promtool test rules alerts_test.yml
groups:
  - name: starling
    rules:
      - alert: StarlingGossipBacklog
        expr: max by (instance) (starling_queue_age_seconds) > 5
        for: 2m
        annotations:
          summary: "{{ $labels.instance }} has a gossip message that has been queued for {{ $value | humanizeDuration }}"
          action: Messages are queued faster than gossip sends them. Run starling top on this agent, and look for event floods or flapping members.

      - alert: StarlingViewsDiffer
        expr: >
          max(starling_members{status="alive"}) - min(starling_members{status="alive"})
          > clamp_min(0.01 * max(starling_members{status="alive"}), 2)
        for: 5m
        annotations:
          summary: "the number of alive members differs between agents by {{ $value }}"
          action: Some agents are not receiving updates. Compare starling members on the agents with the highest and the lowest count.

      - alert: StarlingPartition
        expr: >
          sum by (instance) (delta(starling_members{status="failed"}[5m]))
          > 0.2 * sum by (instance) (starling_members{status=~"alive|failed"})
        annotations:
          summary: "{{ $labels.instance }} has lost {{ $value }} members, more than a fifth, within five minutes"
          action: A network or site is down, or this agent is partitioned. Check an agent on each side before you restart anything.

      - alert: StarlingNodeUnhealthy
        expr: starling_health_score >= 2
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} is not receiving probe acks in time"
          action: Check this host for CPU starvation and packet loss. Its peers are likely to suspect it.

      - alert: StarlingNodeOftenSuspected
        expr: increase(starling_refutations_total[10m]) > 5
        annotations:
          summary: "{{ $labels.instance }} refuted {{ $value | humanize }} suspicions within ten minutes"
          action: The agent acks too slowly, or packets to it are lost. Run starling explain NAME to see which members suspect it.

      - alert: StarlingKeysDiffer
        expr: rate(starling_packets_decrypt_failed_total[5m]) > 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} receives packets that it cannot decrypt"
          action: A member uses a different key, or an untrusted sender reaches the port. Find the source addresses in the log, and check starling keys -list.

      - alert: StarlingTableIsFull
        expr: >
          sum by (instance) (starling_members) > on (instance) 0.9 * starling_members_max
          or increase(starling_members_refused_total[5m]) > 0
        annotations:
          summary: "{{ $labels.instance }} has a full or nearly full member table"
          action: Restart the agent with a larger -members-max. While the table is full, the agent does not see new members.

      - alert: StarlingMembersFlap
        expr: >
          increase(starling_member_flaps_total[1h])
          > on (instance) clamp_min(0.01 * sum by (instance) (starling_members{status="alive"}), 2)
        annotations:
          summary: "{{ $value | humanize }} members failed and recovered within the last hour, as seen by {{ $labels.instance }}"
          action: Check for overloaded hosts and packet loss. Run starling explain NAME to see the history of a flapping member.

      - alert: StarlingPathDegraded
        expr: starling_paths_degraded > 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} observes {{ $value }} members over degraded paths"
          action: The members stay alive, but their failure may be detected late. Run starling top on this agent to list them, and starling explain NAME for the cause.
