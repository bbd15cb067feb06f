# When somebody should look at a cluster, and what to do then. Tested by alerts_test.yml: promtool test rules alerts_test.yml
groups:
  - name: starling
    rules:
      - alert: StarlingNewsIsOld
        expr: max by (instance) (starling_queue_age_seconds) > 5
        for: 2m
        annotations:
          summary: "{{ $labels.instance }} has news that has waited for {{ $value | humanizeDuration }}"
          action: More is happening than gossip carries. Look at starling top there; find out who sends so many events or flaps.

      - alert: StarlingViewsDiffer
        expr: >
          max(starling_members{status="alive"}) - min(starling_members{status="alive"})
          > clamp_min(0.01 * max(starling_members{status="alive"}), 2)
        for: 5m
        annotations:
          summary: "agents do not agree on who is alive: their counts differ by {{ $value }}"
          action: Part of the cluster does not hear the rest. Compare starling members on the agents with the most and the fewest.

      - alert: StarlingPartition
        expr: >
          sum by (instance) (delta(starling_members{status="failed"}[5m]))
          > 0.2 * sum by (instance) (starling_members{status=~"alive|failed"})
        annotations:
          summary: "{{ $labels.instance }} has lost {{ $value }} members, more than a fifth, within five minutes"
          action: A network or a site is down, or this agent is cut off. Look from an agent on each side before anything is restarted.

      - alert: StarlingNodeIsUnwell
        expr: starling_health_score >= 2
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} does not get its probes answered in time"
          action: Its machine is short of processor time or loses packets. Others are right to suspect it.

      - alert: StarlingNodeIsAccused
        expr: increase(starling_refutations_total[10m]) > 5
        annotations:
          summary: "{{ $labels.instance }} was accused {{ $value | humanize }} times within ten minutes"
          action: It answers too slowly, or packets to it get lost. starling explain NAME says who accuses it.

      - alert: StarlingKeysDiffer
        expr: rate(starling_packets_decrypt_failed_total[5m]) > 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} gets packets that none of its keys opens"
          action: A member has another key, or a stranger writes to the port. The log names the addresses; compare starling keys -list.

      - alert: StarlingTableIsFull
        expr: >
          sum by (instance) (starling_members) > on (instance) 0.9 * starling_members_max
          or increase(starling_members_refused_total[5m]) > 0
        annotations:
          summary: "{{ $labels.instance }} has hardly any room for members left"
          action: Start it with a greater -members-max. Until then newcomers are not seen there.

      - alert: StarlingMembersFlap
        expr: >
          increase(starling_member_flaps_total[1h])
          > on (instance) clamp_min(0.01 * sum by (instance) (starling_members{status="alive"}), 2)
        annotations:
          summary: "{{ $value | humanize }} members failed and came back within the last hour, as {{ $labels.instance }} sees it"
          action: Machines that are too busy, or a network that loses packets. starling explain NAME shows the history of one of them.
