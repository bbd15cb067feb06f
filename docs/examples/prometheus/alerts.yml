# Alerting rules for starling, each with a recommended action. To test them: promtool test rules alerts_test.yml
groups:
  - name: starling
    rules:
      # All agents report the same incident, except for their own limits.
      - alert: StarlingIncident
        expr: max by (job, kind, subject, severity) (starling_incident{kind!="limit"}) or starling_incident{kind="limit"}
        for: 1m
        annotations:
          summary: "{{ $labels.kind }}: {{ $labels.subject }}"
          action: Run starling status for the evidence and the affected members.

      # The members of a flat cluster, or of each cell.
      - record: starling:alive_members
        expr: >
          starling_members{status="alive"} * on (job, instance) group_left (cell) starling_cell_info
          or on (job, instance) starling_members{status="alive"}

      - alert: StarlingGossipBacklog
        expr: max by (instance) (starling_queue_age_seconds) > 5
        for: 2m
        annotations:
          summary: "{{ $labels.instance }} has a gossip message that has been queued for {{ $value | humanizeDuration }}"
          action: Messages are queued faster than gossip sends them. Run starling top on this agent, and look for event floods or flapping members.

      - alert: StarlingViewsDiffer
        expr: >
          max by (cell) (starling:alive_members) - min by (cell) (starling:alive_members)
          > clamp_min(0.01 * max by (cell) (starling:alive_members), 2)
        for: 5m
        annotations:
          summary: "the number of alive members differs between agents by {{ $value }}"
          action: Some agents are not receiving updates. Compare starling members on the agents with the highest and the lowest count.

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

      - alert: StarlingKvFull
        expr: >
          starling_kv_keys > 0.9 * starling_kv_keys_max or starling_kv_bytes > 0.9 * starling_kv_bytes_max
          or increase(starling_kv_entries_refused_total[5m]) > 0
        annotations:
          summary: "{{ $labels.instance }} has a full or nearly full KV store"
          action: Delete keys, give them a TTL, or raise kv_keys_max and kv_bytes_max on all agents.

      - alert: StarlingMembersFlap
        expr: >
          increase(starling_member_flaps_total[1h])
          > on (instance) clamp_min(0.01 * sum by (instance) (starling_members{status="alive"}), 2)
        annotations:
          summary: "{{ $value | humanize }} members failed and recovered within the last hour, as seen by {{ $labels.instance }}"
          action: Check for overloaded hosts and packet loss. Run starling explain NAME to see the history of a flapping member.

      - alert: StarlingDiscoveryStale
        expr: starling_discovery_stale == 1
        for: 2m
        annotations:
          summary: "{{ $labels.instance }} lost contact with most peers and serves stale instances"
          action: Check this agent's network. If the failed members are gone, remove them with starling force-leave.

      - alert: StarlingNoDirectory
        expr: count by (job) (starling_directories == 0)
        for: 2m
        annotations:
          summary: "{{ $value }} agents have no directory"
          action: Lookups of members and services in other cells fail. Start an agent with -view all, or check the backbone with starling cells.

      - alert: StarlingJournalFailing
        expr: starling_sequencer_state{state="failing"} == 1
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} cannot use its journal"
          action: Read the error from /readyz on this agent. Repair the disk or etcd, or the credentials for etcd.

      - alert: StarlingNoSequencer
        expr: starling_order_leader_known == 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} has no leader for the topics {{ $labels.group }}"
          action: Total order is paused at this agent. Run starling info on the sequencers, and check their journal and their network.

      - alert: StarlingPublishingFails
        expr: rate(starling_order_publish_failures_total[5m]) > 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} fails to publish ordered events"
          action: Run starling topics on this agent to check that the topics have a sequencer. The publishers receive the exact error.

      - alert: StarlingOrderedEventsMissed
        expr: increase(starling_order_gaps_total[10m]) > 0
        annotations:
          summary: "{{ $labels.instance }} has reported a gap in ordered events"
          action: A consumer has missed events. Resynchronize its state. If it was behind, increase -journal-retention.

      - alert: StarlingConsumerLags
        expr: max by (instance) (starling_order_consumer_lag_events) > 10000
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} has a consumer that is {{ $value }} events behind"
          action: A stream or handler is slow or blocked; starling_handler_lag_events identifies a handler. It gets a gap once the journal deletes its events.

      - alert: StarlingConsumerWaits
        expr: max by (instance) (starling_order_consumers_waiting) > 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} has a consumer that waits for a journal"
          action: Restore the sequencer. If its journal is lost or its topic list has changed, run starling topics -skip TOPIC.

      - alert: StarlingNamedConsumerLags
        expr: max by (consumer) (starling_named_consumer_lag_events) > 10000
        for: 5m
        annotations:
          summary: "the consumer {{ $labels.consumer }} has not committed the last {{ $value }} events"
          action: Restart the consumer before the journal deletes its events, or delete its name if it is no longer used.
