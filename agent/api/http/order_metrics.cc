#include "agent/api/http/order_metrics.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

namespace starling::agent {
namespace {

void append_order_counters(MetricSink& sink, const order::OrderCounters& counters) {
  sink.add("starling_order_published_total", counters.published,
           "Ordered events acknowledged to this agent's publishers.");
  sink.add("starling_order_publish_failures_total", counters.publish_failures,
           "Ordered events of this agent's publishers that a sequencer refused or that timed out.");
  sink.add("starling_order_fallbacks_total", counters.fallbacks,
           "Total order events sent in FIFO order because no sequencer responded.");
  sink.add("starling_order_delivered_total", counters.delivered,
           "Ordered events delivered to this agent.");
  sink.add("starling_order_gaps_total", counters.gaps,
           "Gaps in ordered events reported to this agent or to one of its consumers.");
  sink.add("starling_order_fetches_total", counters.fetches,
           "Reads by this agent from a sequencer's journal.");
  sink.add("starling_order_rejected_total", counters.rejected,
           "Received ordering messages that were malformed or not authentic.");
  sink.add("starling_sequencer_events_total", counters.sequenced,
           "Events that this agent has sequenced.");
  sink.add("starling_sequencer_duplicates_total", counters.duplicates,
           "Submitted events that this sequencer recognized as already sequenced.");
  sink.add("starling_sequencer_elections_total", counters.elections,
           "Times that this agent became the leader of its sequencer group.");
  sink.add("starling_journal_errors_total", counters.journal_errors,
           "Errors of this sequencer's journal.");
  sink.summary("starling_journal_append_seconds",
               static_cast<double>(counters.append_nanoseconds) / 1e9, counters.appends,
               "Duration of this sequencer's appends to its journal.");
}

// A map, because Prometheus rejects two samples with the same labels.
using GaugeValues = std::map<std::string, std::uint64_t>;

void append_gauges(MetricSink& sink, std::string_view name, std::string_view label,
                   const GaugeValues& values, std::string_view help) {
  sink.family(name, help);
  for (const auto& [text, value] : values) sink.sample({{label, text}}, value);
}

}  // namespace

void collect_ordering(MetricSink& sink, const order::OrderStatus& status,
                      const HandlerLags& handlers) {
  using enum order::SequencerState;
  GaugeValues states, leaders, epochs, heads, named;
  for (const order::SequencerState state : {none, starting, standby, serving, failing}) {
    states[std::string(to_text(state))] = state == status.sequencer ? 1 : 0;
  }
  for (const order::OrderStatus::Group& group : status.groups) {
    leaders[group.topics] = group.leader.empty() ? 0 : 1;
    epochs[group.topics] = group.head.epoch;
    heads[group.topics] = group.head.counter;
  }
  for (const auto& consumer : status.named_consumers) named[consumer.name] = consumer.lag;

  append_gauges(sink, "starling_sequencer_state", "state", states,
                "1 for this agent's state as a sequencer: none, starting, standby, serving or "
                "failing.");
  append_gauges(sink, "starling_order_leader_known", "group", leaders,
                "1 if the leader of a sequencer group, identified by its topic list, has "
                "sent a heartbeat in the last three seconds.");
  append_gauges(sink, "starling_order_head_epoch", "group", epochs,
                "Epoch of the newest known position in each sequencer group's log.");
  append_gauges(sink, "starling_order_head_position", "group", heads,
                "Counter of the newest known position in each sequencer group's log.");
  append_gauges(sink, "starling_handler_lag_events", "filter", handlers,
                "Events of all topics that the slowest ordered handler of each filter has not "
                "passed.");
  append_gauges(sink, "starling_named_consumer_lag_events", "consumer", named,
                "Events of all topics after each named consumer's committed position. Only the "
                "leader reports it.");
  sink.add("starling_order_held_events", status.held_back,
           "Causal and time order events that this agent holds back.");
  sink.add("starling_order_pending_events", status.pending,
           "Ordered events of this agent's publishers that have no outcome yet.");
  sink.add("starling_order_consumers", status.consumers,
           "Streams and handlers that consume ordered events at this agent.");
  sink.add("starling_order_consumer_lag_events", status.consumer_lag,
           "Events of all topics that this agent's slowest consumer has not read.");
  sink.add(
      "starling_order_consumers_waiting", status.waiting,
      "Consumers, including the agent itself, that wait for events from a sequencer's journal.");
  sink.add("starling_journal_bytes", status.journal_bytes,
           "Bytes that the journal retains. 0 unless this agent is the leader.");
  sink.add("starling_journal_events", status.journal_events,
           "Events that the journal retains. 0 unless this agent is the leader.");
  append_order_counters(sink, status.counters);
}

}  // namespace starling::agent
