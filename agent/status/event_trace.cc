#include "agent/status/event_trace.h"

#include <algorithm>
#include <map>
#include <memory>

#include "core/serf/event_limits.h"
#include "node/member/base/go_text.h"
#include "node/member/commands/command_error.h"

namespace starling::agent {
namespace {

constexpr std::size_t trace_rows_per_batch = 4'096;  // takes a fraction of a millisecond

std::string_view source_name(EventSource source) {
  switch (source) {
    case EventSource::gossip:
      return "push";
    case EventSource::local:
      return "sent";
    case EventSource::requested:
      return "asked";
    case EventSource::push_pull:
      return "push/pull";
    case EventSource::tree:
      return "tree";
    case EventSource::repaired:
      return "repair";
  }
  return "otherwise";  // a value from a newer version
}

std::string rule_name(const events::DeliveryReport& delivery_report) {
  return delivery_report.in_log ? "tree" : to_text(delivery_report.gossip);
}

std::int64_t whole_microseconds(Duration time) {
  return std::chrono::duration_cast<std::chrono::microseconds>(time).count();
}

// The delivery reports received so far.
struct Gathered {
  EventTrace trace;
  std::map<Endpoint, std::size_t> delivery_report_of;  // index into trace.reports
  Instant asked = EventLoop::now();

  void add(const events::DeliveryReport& delivery_report, const std::string& own_name) {
    const bool own = delivery_report.at.address.empty();
    const DeliveryStats& delivery_stats = delivery_report.delivery_stats;
    MemberDelivery delivery{
        .member = own ? own_name : "",
        .received = delivery_report.received,
        .age_us =
            delivery_report.received ? whole_microseconds(asked - delivery_report.received_at) : 0,
        .within_us = static_cast<std::uint64_t>(whole_microseconds(delivery_report.uncertainty)),
        .source = delivery_report.received ? std::string(source_name(delivery_stats.source)) : "",
        .hops = delivery_stats.hops,
        .copies = delivery_stats.copies,
        .ids = delivery_stats.ids,
        .served = delivery_stats.served,
        .sent = delivery_stats.sent};
    if (!own) {
      delivery_report_of.emplace(delivery_report.at, trace.reports.size());
      return trace.reports.push_back(std::move(delivery));
    }
    trace.members = delivery_report.members;
    trace.events.push_back({.name = std::string(delivery_report.name),
                            .time = to_number(delivery_report.time),
                            .payload_bytes = delivery_report.payload_bytes,
                            .gossip = rule_name(delivery_report),
                            .own = std::move(delivery)});
  }

  // Assigns the member's name to the report from its endpoint. If several members share the
  // endpoint, the first live one is used.
  void name_member(const MemberView& member) {
    const auto at = delivery_report_of.find(member.endpoint);
    if (at == delivery_report_of.end() || !is_live_status(member.status)) return;
    trace.reports[at->second].member = member.name;
    delivery_report_of.erase(at);
  }
};

using TraceDone = std::function<void(const EventTrace& trace, const std::string& error)>;

// Resolves the addresses to member names, scanning one batch of members per loop iteration.
void name_members(EventLoop& loop, const MembersMirror& members,
                  const std::shared_ptr<Gathered>& gathered, MembersMirror::Walk walk,
                  const TraceDone& done) {
  const bool more = members.visit_more(
      walk, trace_rows_per_batch, [&](const MemberView& member) { gathered->name_member(member); });
  if (!more || gathered->delivery_report_of.empty()) return done(gathered->trace, "");
  loop.post([&loop, &members, gathered, walk, done] {
    name_members(loop, members, gathered, walk, done);
  });
}

}  // namespace

void trace_event(EngineRunner& engine, TraceParts parts, const TraceEventRequest& request,
                 std::function<void(const EventTrace& trace, const std::string& error)> done) {
  const std::string unknown = "no recent event has the name " + go_quote(request.name);
  // No event name is longer than this, so reject it before it takes space in the command ring.
  if (request.name.size() > user_event_bytes_sane) return done({}, unknown);
  const auto gathered = std::make_shared<Gathered>();
  const auto sample = static_cast<std::uint32_t>(
      std::min<std::uint64_t>(request.sample, commands::delivery_reports_max));
  engine.commands().send(
      commands::TraceEvent{.name = request.name, .sample = sample},
      [gathered, &loop = engine.loop(), &members = parts.members, named = !request.name.empty(),
       unknown, done = std::move(done)](const events::Done& answer) {
        const std::string error = command_error(answer, "the engine did not respond");
        if (!error.empty()) return done({}, error);
        if (named && gathered->trace.events.empty()) return done({}, unknown);
        gathered->trace.asked = answer.number;
        name_members(loop, members, gathered, {}, done);
      },
      [gathered, own_name = parts.own_name](const events::DeliveryReport& delivery_report) {
        gathered->add(delivery_report, own_name);
      });
}

}  // namespace starling::agent
