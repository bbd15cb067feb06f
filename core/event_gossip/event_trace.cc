#include "core/event_gossip/event_trace.h"

#include <algorithm>

#include "core/state/cookie.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/state/starling_peers.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

using std::chrono::microseconds;

constexpr std::uint32_t trace_rounds_max = 3;
// Maximum rows that a shard scans for starling peers. The scan takes a few milliseconds.
constexpr std::uint32_t trace_scan_rows_max = 65'536;
// Upper bound on the event age that a peer can report: ten years.
constexpr std::uint64_t age_us_max = 1'000'000ull * 60 * 60 * 24 * 3'650;

DeliveryStats delivery_stats_of(const DeliveryRecord& delivery) {
  return {.source = delivery.source,
          .hops = delivery.progress.hop,
          .copies = delivery.copies,
          .ids = delivery.ids,
          .served = delivery.served,
          .sent = delivery.progress.sent};
}

void report_local_delivery(ShardState& shard, Instant now, std::uint64_t request_id,
                           const EventBuffer::Held& event) {
  const std::uint32_t others =
      shard.alone() ? shard.live_starling_peers : shard.view->live_starling_peers();
  shard.report.offer(now,
                     events::DeliveryReport{
                         .request_id = request_id,
                         .at = {},
                         .received = true,
                         .received_at = event.delivery->received_at,
                         .uncertainty = {},
                         .delivery_stats = delivery_stats_of(*event.delivery),
                         .time = event.time,
                         .payload_bytes = static_cast<std::uint32_t>(event.event.payload.size()),
                         .gossip = event.delivery->rule,
                         .in_log = !find_event_part(event.parts, EventPart::log).empty(),
                         .members = others + 1,
                         .name = event.event.name});
}

// Fills `chosen` with the distinct endpoints of random live starling peers. Returns their number.
std::size_t sample_trace_peers(ShardState& shard, std::span<Endpoint> chosen) {
  const StarlingPeers peers(shard);
  const auto members = static_cast<std::uint32_t>(peers.candidates().size());
  if (members == 0) return 0;
  // The list is shuffled, so the entries after a random index are a random sample.
  const std::uint32_t first = shard.rng.below(members);
  std::size_t count = 0;
  for (std::uint32_t look = 0; look < std::min(members, trace_scan_rows_max); ++look) {
    if (count == chosen.size()) break;
    const Slot slot = peers.candidates()[(first + look) % members];
    if (shard.is_self(slot) || !is_exposed(shard.members.state(slot)) ||
        !speaks_extensions(shard.members.versions(slot))) {
      continue;
    }
    const Endpoint at = shard.members.endpoint(slot);
    const std::span<const Endpoint> before = chosen.first(count);
    if (std::ranges::find(before, at) == before.end()) chosen[count++] = at;
  }
  return count;
}

void add_trace_peer(EventTracing& trace, const Endpoint& at) {
  if (trace.count < trace.asked.size()) trace.asked[trace.count++] = {.at = at};
}

void end_trace(EventGossipState& event_gossip, Instant now) {
  EventTracing& trace = event_gossip.tracing;
  event_gossip.shard.wheel.cancel(event_gossip.timer(EventGossipTimer::event_trace));
  event_gossip.shard.report.done(now, std::exchange(trace.request_id, 0), CommandResult::ok,
                                 trace.count);
}

// Returns the value that a response must echo: the peer's index, and the send time in microseconds
// since the start of the trace.
std::uint64_t echo_of(std::uint32_t peer, Duration sent) {
  return std::uint64_t{peer} << 32 |
         static_cast<std::uint32_t>(std::chrono::duration_cast<microseconds>(sent).count());
}

void request_report(EventGossipState& event_gossip, Instant now, std::uint32_t peer) {
  const EventTracing& trace = event_gossip.tracing;
  const Endpoint& at = trace.asked[peer].at;
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  encode(cookie_for(event_gossip.shard, at.address),
         TraceRequest{.id = trace.event, .echo = echo_of(peer, now - trace.began)}, out);
  send_uncompressed(event_gossip.shard, at, out.written());
}

}  // namespace

void trace_event(EventGossipState& event_gossip, Instant now, std::uint64_t request_id,
                 const commands::TraceEvent& command) {
  ShardState& shard = event_gossip.shard;
  constexpr LamportTime any_time{UINT64_MAX};
  std::uint32_t sample = std::min(command.sample, commands::delivery_reports_max);
  if (command.name.empty()) {
    shard.events.newest_first(any_time, [&](const EventBuffer::Held& event) {
      if (sample == 0) return false;
      report_local_delivery(shard, now, request_id, event);
      return --sample > 0;
    });
    return shard.report.done(now, request_id, CommandResult::ok);
  }
  std::optional<EventBuffer::Held> found;
  shard.events.newest_first(any_time, [&](const EventBuffer::Held& event) {
    if (event.event.name == command.name) found = event;
    return !found;
  });
  if (!found) return shard.report.done(now, request_id, CommandResult::ok);
  EventTracing& trace = event_gossip.tracing;
  if (trace.request_id != 0) {
    return shard.report.done(now, request_id, CommandResult::no_capacity, 0,
                             "another event is being traced");
  }
  report_local_delivery(shard, now, request_id, *found);
  // With digests disabled, extension messages are dropped, so no response would be accepted.
  if (!shard.digests || request_id == 0)
    return shard.report.done(now, request_id, CommandResult::ok);

  trace = {.asked = trace.asked,
           .rounds = 1,
           .number = trace.number + 1,
           .request_id = request_id,
           .event = found->id,
           .began = now,
           .next_round = now + shard.options.swim.probe_timeout};
  std::array<std::uint8_t, shards_max> share{};
  const auto own = static_cast<std::size_t>(shard.id);
  share[own] = static_cast<std::uint8_t>(sample);
  if (!shard.alone())
    share = shard.view->distribute(&ShardView::live_starling_peers, shard.rng, sample);
  for (std::size_t shard_id = 0; shard_id < shard.shards; ++shard_id) {
    if (shard_id == own || share[shard_id] == 0) continue;
    trace.awaited += share[shard_id];
    post(shard, ShardId{static_cast<std::uint8_t>(shard_id)},
         event_gossip_messages::TracePeersRequest{.trace = trace.number,
                                                  .members = share[shard_id]});
  }
  std::array<Endpoint, commands::delivery_reports_max> peers;
  const std::size_t count = sample_trace_peers(shard, std::span(peers).first(share[own]));
  for (const Endpoint& at : std::span(peers).first(count)) add_trace_peer(trace, at);
  trace.awaited += trace.count;
  if (trace.awaited == 0) return end_trace(event_gossip, now);
  event_trace_due(event_gossip, now);
}

void event_trace_due(EventGossipState& event_gossip, Instant now) {
  ShardState& shard = event_gossip.shard;
  EventTracing& trace = event_gossip.tracing;
  if (trace.request_id == 0) return;
  if (trace.next == trace.count && now >= trace.next_round) {
    // By now the other shards have reported their peers.
    if (trace.answered == trace.count || trace.rounds == trace_rounds_max) {
      return end_trace(event_gossip, now);
    }
    ++trace.rounds;
    trace.next = 0;
    trace.next_round = now + shard.options.swim.probe_timeout;
  }
  for (; trace.next < trace.count && shard.out.packets_left() > 0; ++trace.next) {
    if (!trace.asked[trace.next].answered) request_report(event_gossip, now, trace.next);
  }
  shard.wheel.arm(event_gossip.timer(EventGossipTimer::event_trace),
                  trace.next < trace.count ? now : trace.next_round);
}

void report_trace_peers(ShardState& shard, ShardId from,
                        const event_gossip_messages::TracePeersRequest& message) {
  std::array<Endpoint, commands::delivery_reports_max> peers;
  const std::size_t requested = std::min<std::size_t>(message.members, peers.size());
  const std::size_t count = sample_trace_peers(shard, std::span(peers).first(requested));
  for (const Endpoint& at : std::span(peers).first(count)) {
    post(shard, from, event_gossip_messages::TracePeer{.trace = message.trace, .at = at});
  }
}

void on_trace_peer(EventGossipState& event_gossip, Instant now,
                   const event_gossip_messages::TracePeer& message) {
  EventTracing& trace = event_gossip.tracing;
  if (trace.request_id == 0 || message.trace != trace.number) return;
  const auto asked = std::span(trace.asked).first(trace.count);
  if (std::ranges::find(asked, message.at, &EventTracing::Asked::at) != asked.end()) {
    // A node that hosts members owned by several shards is asked only once.
    --trace.awaited;
    if (trace.answered == trace.awaited) end_trace(event_gossip, now);
    return;
  }
  add_trace_peer(trace, message.at);
  event_gossip.shard.wheel.arm(event_gossip.timer(EventGossipTimer::event_trace), now);
}

void send_trace_response(ShardState& shard, Instant now, const Endpoint& from, SyncCookie cookie,
                         const TraceRequest& message) {
  TraceResponse delivery_report{.id = message.id, .echo = message.echo};
  if (const auto event = shard.events.find(message.id)) {
    const auto age = std::chrono::duration_cast<microseconds>(now - event->delivery->received_at);
    delivery_report.age = static_cast<std::uint64_t>(std::max<std::int64_t>(age.count(), 0));
    delivery_report.received = true;
    delivery_report.delivery_stats = delivery_stats_of(*event->delivery);
  }
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  encode(cookie, delivery_report, out);
  send_uncompressed(shard, from, out.written());
}

void apply_trace_response(EventGossipState& event_gossip, Instant now, SyncCookie cookie,
                          const TraceResponse& message) {
  EventTracing& trace = event_gossip.tracing;
  const std::uint64_t peer = message.echo >> 32;
  if (trace.request_id == 0 || message.id != trace.event || peer >= trace.count) return;
  EventTracing::Asked& asked = trace.asked[peer];
  const Instant sent = trace.began + microseconds(static_cast<std::uint32_t>(message.echo));
  if (asked.answered || sent > now || cookie != cookie_for(event_gossip.shard, asked.at.address))
    return;
  asked.answered = true;
  ++trace.answered;
  // The peer measured the age at some point between the request and the response.
  const Duration uncertainty = (now - sent) / 2;
  const Duration age = microseconds(std::min(message.age, age_us_max));
  event_gossip.shard.report.offer(now,
                                  events::DeliveryReport{.request_id = trace.request_id,
                                                         .at = asked.at,
                                                         .received = message.received,
                                                         .received_at = sent + uncertainty - age,
                                                         .uncertainty = uncertainty,
                                                         .delivery_stats = message.delivery_stats});
  if (trace.answered == trace.awaited) end_trace(event_gossip, now);
}

}  // namespace starling
