#include "agent/api/http/order_metrics.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "agent/api/http/metrics_page.h"

namespace starling::agent {
namespace {

void append_order_counters(std::string& page, const order::OrderCounters& counters) {
  const auto counter = [&](std::string_view name, std::uint64_t value, std::string_view help) {
    append_scalar(page, fmt::format("starling_{}_total", name), "counter", help,
                  static_cast<double>(value));
  };
  counter("order_published", counters.published,
          "Ordered events acknowledged to this agent's publishers.");
  counter("order_publish_failures", counters.publish_failures,
          "Ordered events of this agent's publishers that a sequencer refused or that timed out.");
  counter("order_fallbacks", counters.fallbacks,
          "Total order events sent in FIFO order because no sequencer responded.");
  counter("order_delivered", counters.delivered, "Ordered events delivered to this agent.");
  counter("order_gaps", counters.gaps,
          "Gaps in ordered events reported to this agent or to one of its consumers.");
  counter("order_fetches", counters.fetches, "Reads by this agent from a sequencer's journal.");
  counter("order_rejected", counters.rejected,
          "Received ordering messages that were malformed or not authentic.");
  counter("sequencer_events", counters.sequenced, "Events that this agent has sequenced.");
  counter("sequencer_duplicates", counters.duplicates,
          "Submitted events that this sequencer recognized as already sequenced.");
  counter("sequencer_elections", counters.elections,
          "Times that this agent became the leader of its sequencer group.");
  counter("journal_errors", counters.journal_errors, "Errors of this sequencer's journal.");
  constexpr std::string_view appends = "starling_journal_append_seconds";
  append_series(page, appends, "summary", "Duration of this sequencer's appends to its journal.");
  fmt::format_to(std::back_inserter(page), "{0}_sum {1}\n{0}_count {2}\n", appends,
                 static_cast<double>(counters.append_nanoseconds) * 1e-9, counters.appends);
}

// A map, because Prometheus rejects two samples with the same labels.
using GaugeValues = std::map<std::string, std::uint64_t>;

void append_gauges(std::string& page, std::string_view name, std::string_view label,
                   const GaugeValues& values, std::string_view help) {
  append_series(page, name, "gauge", help);
  for (const auto& [text, value] : values) {
    fmt::format_to(std::back_inserter(page), "{}{{{}=\"{}\"}} {}\n", name, label,
                   untrusted_label_value(text), value);
  }
}

}  // namespace

std::string order_metrics(const order::OrderStatus& status, const HandlerLags& handlers) {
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

  std::string page;
  append_gauges(page, "starling_sequencer_state", "state", states,
                "1 for this agent's state as a sequencer: none, starting, standby, serving or "
                "failing.");
  append_gauges(page, "starling_order_leader_known", "group", leaders,
                "1 if the leader of a sequencer group, identified by its topic list, has "
                "sent a heartbeat in the last three seconds.");
  append_gauges(page, "starling_order_head_epoch", "group", epochs,
                "Epoch of the newest known position in each sequencer group's log.");
  append_gauges(page, "starling_order_head_position", "group", heads,
                "Counter of the newest known position in each sequencer group's log.");
  append_gauges(page, "starling_handler_lag_events", "filter", handlers,
                "Events of all topics that the slowest ordered handler of each filter has not "
                "passed.");
  append_gauges(page, "starling_named_consumer_lag_events", "consumer", named,
                "Events of all topics after each named consumer's committed position. Only the "
                "leader reports it.");
  const auto gauge = [&](std::string_view name, std::uint64_t value, std::string_view help) {
    append_scalar(page, name, "gauge", help, static_cast<double>(value));
  };
  gauge("starling_order_held_events", status.held_back,
        "Causal and time order events that this agent holds back.");
  gauge("starling_order_pending_events", status.pending,
        "Ordered events of this agent's publishers that have no outcome yet.");
  gauge("starling_order_consumers", status.consumers,
        "Streams and handlers that consume ordered events at this agent.");
  gauge("starling_order_consumer_lag_events", status.consumer_lag,
        "Events of all topics that this agent's slowest consumer has not read.");
  gauge("starling_order_consumers_waiting", status.waiting,
        "Consumers, including the agent itself, that wait for events from a sequencer's journal.");
  gauge("starling_journal_bytes", status.journal_bytes,
        "Bytes that the journal retains. 0 unless this agent is the leader.");
  gauge("starling_journal_events", status.journal_events,
        "Events that the journal retains. 0 unless this agent is the leader.");
  append_order_counters(page, status.counters);
  return page;
}

}  // namespace starling::agent
