#include "node/member/log/trace_log.h"

#include "core/base/errno_text.h"
#include "node/member/base/address_text.h"
#include "node/member/base/durations.h"
#include "node/member/base/format.h"
#include "node/member/base/go_text.h"
#include "node/member/log/limiter.h"
#include "wire/aead.h"

namespace starling::member {
namespace {

std::string error_text(const WireError& error) {
  if (const std::string_view known = encryption_error_text(error); !known.empty()) {
    return std::string(known);
  }
  std::string text = error.layer;
  if (error.field[0] != '\0') text += std::string(text.empty() ? "" : ", ") + error.field;
  return text + (text.empty() ? "" : ": ") + std::string(to_text(error.fault));
}

// Formats with three decimals.
std::string milliseconds_text(std::uint64_t nanoseconds) {
  const std::uint64_t microseconds = (nanoseconds + 500) / 1000;
  return format_text("{}.{}", microseconds / 1000,
                     std::to_string(1000 + microseconds % 1000).substr(1));
}

bool is_of_layer(const events::Trace& trace, std::string_view layer) {
  return layer == trace.error.layer;
}

// Uses memberlist's wording for packets with the wrong label or encryption.
std::string rejected_packet_text(const events::Trace& trace, const std::string& remote) {
  if (is_of_layer(trace, "label")) {
    return format_text("memberlist: discarding packet with unacceptable label {}: from={}",
                       go_quote(trace.name), remote);
  }
  if (is_of_layer(trace, "encryption")) {
    const bool plain =
        trace.error.fault != WireFault::mismatch && trace.error.fault != WireFault::wrong_type;
    return format_text("memberlist: Decrypt packet failed: {}{} from={}", error_text(trace.error),
                       plain ? " (packet appears to be unencrypted)" : "", remote);
  }
  return format_text("memberlist: Packet rejected: {} from={}", error_text(trace.error), remote);
}

TraceLine rejected_message_line(const events::Trace& trace, const std::string& remote) {
  const bool for_another = is_of_layer(trace, "ping") && trace.error.fault == WireFault::mismatch;
  if (!for_another) {
    return {LogLevel::err, format_text("memberlist: Message rejected: {} from={}",
                                       error_text(trace.error), remote)};
  }
  return {
      LogLevel::warn,
      format_text(
          "memberlist: Got ping for unexpected node '{}' from={}: peers expect that member at this "
          "address; check for a duplicate or reused address",
          trace.name, remote)};
}

std::string failed_stream_text(const events::Trace& trace, const std::string& remote,
                               const std::string& error) {
  if (is_of_layer(trace, "label")) {
    return format_text("memberlist: discarding stream with unacceptable label {}: from={}",
                       go_quote(trace.name), remote);
  }
  if (is_of_layer(trace, "encryption")) {
    return format_text("memberlist: failed to receive: {} from={}", error_text(trace.error),
                       remote);
  }
  return format_text("memberlist: Stream with {} failed: {}", remote, error);
}

// Returns the errno or decoding error of a failed stream.
std::string stream_error(const events::Trace& trace) {
  if (trace.number != 0) return errno_text(static_cast<int>(trace.number));
  const std::string error = trace.error.layer[0] == '\0' ? "" : error_text(trace.error);
  if (trace.text.empty()) return error_text(trace.error);
  return std::string(trace.text) + (error.empty() ? "" : " (" + error + ")");
}

std::string_view path_advice(PathState state) {
  switch (state) {
    case PathState::lossy:
      return "check both hosts and the network between them for packet loss";
    case PathState::slow:
      return "check the member for pauses and latency, or raise its -detect";
    case PathState::indirect:
      return "check the routes and firewall rules between the two hosts";
    case PathState::tcp_only:
      return "allow UDP on the gossip port between the two hosts";
    case PathState::unreachable:
      return "check for a network partition";
    case PathState::healthy:
      break;
  }
  return "run starling explain";
}

std::string degraded_path_text(const events::Trace& trace, const std::string& relay) {
  const PathState state = path_state_from(trace.text).value_or(PathState::healthy);
  const bool has_relay = state == PathState::indirect && !trace.endpoint.address.empty();
  return format_text("memberlist: Path degraded: member={} state={} detection_time={}{}; {}",
                     trace.name, trace.text,
                     detection_text(Duration(static_cast<std::int64_t>(trace.number))),
                     has_relay ? " relay=" + relay : "", path_advice(state));
}

bool is_rejected_input(TraceKind kind) {
  return kind == TraceKind::packet_dropped || kind == TraceKind::message_dropped ||
         kind == TraceKind::stale_envelope || kind == TraceKind::stream_failed ||
         kind == TraceKind::alive_ignored || kind == TraceKind::push_pull_refused ||
         kind == TraceKind::conflict || kind == TraceKind::reply_unmatched ||
         kind == TraceKind::event_dropped || kind == TraceKind::queue_warning ||
         kind == TraceKind::member_refused || kind == TraceKind::payload_dropped ||
         kind == TraceKind::transfer_stalled || kind == TraceKind::path_narrow ||
         kind == TraceKind::backfill_incomplete;
}

}  // namespace

std::string transfer_warning(std::string_view transfer, const Endpoint& peer,
                             std::string_view stall_cause) {
  const bool narrow = stall_cause.empty();
  return format_text(
      "{}: transfer={}{}; {}", narrow ? "Path drops large packets" : "Transfer stalled", transfer,
      peer.port == 0 ? "" : " address=" + format_endpoint(peer),
      narrow ? "sending fragments; check the path's MTU, or lower packet_size" : stall_cause);
}

TraceLine trace_line(const events::Trace& trace, std::string_view own_name) {
  constexpr LogLevel debug = LogLevel::debug;
  constexpr LogLevel info = LogLevel::info;
  constexpr LogLevel warn = LogLevel::warn;
  constexpr LogLevel err = LogLevel::err;
  const std::string remote = format_endpoint(trace.endpoint);
  switch (trace.kind) {
    case TraceKind::probe:
      return {LogLevel::trace, format_text("memberlist: Ping {}", trace.name)};
    case TraceKind::probe_acked:
      return {LogLevel::trace, format_text("memberlist: Ack from {}, {} ms", trace.name,
                                           milliseconds_text(trace.number))};
    case TraceKind::probe_indirect:
      return {debug, format_text("memberlist: Failed ping: {} (timeout reached)", trace.name)};
    case TraceKind::probe_stream_acked:
      return {warn, format_text("memberlist: Was able to connect to {} over TCP but UDP probes "
                                "failed, network may be misconfigured",
                                trace.name)};
    case TraceKind::probe_failed:
      return {info, format_text("memberlist: Suspect {} has failed, no acks received", trace.name)};
    case TraceKind::suspect_started:
      return {LogLevel::trace,
              format_text("memberlist: {} is suspected (from: {})", trace.name, trace.from)};
    case TraceKind::suspect_confirmed:
      return {LogLevel::trace,
              format_text("memberlist: {} is also suspected (from: {})", trace.name, trace.from)};
    case TraceKind::suspect_timed_out:
      return {info,
              format_text("memberlist: Marking {} as failed, suspect timeout reached ({} peer "
                          "confirmations)",
                          trace.name, trace.number)};
    case TraceKind::quorum_result:
      return {debug, format_text("memberlist: Quorum probe: responded={} member={} result={}",
                                 trace.number, trace.name, trace.text)};
    case TraceKind::quorum_short:
      return {debug,
              format_text("memberlist: Quorum probe lacks a majority: member={}", trace.name)};
    case TraceKind::heartbeat_failed:
      return {info,
              format_text(
                  "memberlist: Marking {} as failed: heartbeat timeout, unreachable from {} peers",
                  trace.name, trace.number)};
    case TraceKind::host_failed:
      return {info, format_text("memberlist: Marking {} as failed: host unreachable", trace.name)};
    case TraceKind::process_ended:
      return {info, format_text("memberlist: Marking {} as failed: process exited", trace.name)};
    case TraceKind::heartbeat_resumed:
      return {debug,
              format_text("memberlist: Heartbeats resumed: member={} gap={}", trace.name,
                          format_duration(Duration(static_cast<std::int64_t>(trace.number))))};
    case TraceKind::dry_run_failure:
      return {info,
              format_text("memberlist: Dry run: would mark {} as failed, no heartbeat ack for {}",
                          trace.name,
                          format_duration(Duration(static_cast<std::int64_t>(trace.number))))};
    case TraceKind::path_degraded:
      return {debug, degraded_path_text(trace, remote)};
    case TraceKind::path_recovered:
      return {debug, format_text("memberlist: Path no longer degraded: member={}", trace.name)};
    case TraceKind::refuted:
      if (!trace.text.empty()) {
        return {warn, format_text("memberlist: Refuting a {} message (from: {})", trace.text,
                                  trace.from)};
      }
      return {warn,
              format_text("memberlist: Refuting a message about the local member: incarnation={}",
                          trace.number)};
    case TraceKind::member_alive:
      return {LogLevel::trace,
              format_text("memberlist: {} is alive, incarnation {}", trace.name, trace.number)};
    case TraceKind::member_dead:
      return {LogLevel::trace,
              format_text("memberlist: {} is dead (from: {})", trace.name, trace.from)};
    case TraceKind::member_left:
      return {LogLevel::trace, format_text("memberlist: {} has left", trace.name)};
    case TraceKind::member_reaped:
      return {LogLevel::trace, format_text("memberlist: Reaped member: {}", trace.name)};
    case TraceKind::conflict:
      if (trace.name == own_name) {
        return {err, format_text("serf: Node name conflicts with another node at {}. Names must be "
                                 "unique!",
                                 remote)};
      }
      return {warn, format_text("serf: Name conflict for '{}', also claimed at {}{}{}", trace.name,
                                remote, trace.text.empty() ? "" : ": ", trace.text)};
    case TraceKind::transfer_stalled:
    case TraceKind::path_narrow:
      return {warn, "memberlist: " + transfer_warning("events", trace.endpoint, trace.text)};
    case TraceKind::backfill_incomplete:
      return {warn,
              format_text("memberlist: Custodian lacks older events: peer={} packets={}; members "
                          "that missed them may receive a gap; raise broadcast_timeout, or that "
                          "peer's event_retention",
                          remote, trace.number)};
    case TraceKind::run_reverted:
      return {warn, format_text("memberlist: Starting a new run, because a peer is ahead of this "
                                "member: peer={} events_resent={}; its memory was restored from a "
                                "snapshot, or a clone of it runs",
                                trace.endpoint.port == 0 ? "unknown" : remote, trace.number)};
    case TraceKind::payload_dropped:
      return {warn, format_text("memberlist: Dropped an application message: from={} reason=\"{}\"",
                                remote, trace.text)};
    case TraceKind::member_refused:
      return {warn, format_text("memberlist: Member table is full: refused={}; raise members_max",
                                trace.name)};
    case TraceKind::alive_ignored:
      if (trace.number != 0) {
        return {
            warn,
            format_text(
                "memberlist: Rejected an incarnation above the limit: member={} "
                "incarnation={}; look for a peer that forges updates, and check this host's clock",
                trace.name, trace.number)};
      }
      return {warn, format_text("memberlist: Ignoring an alive message for '{}': {}", trace.name,
                                trace.text)};
    case TraceKind::packet_dropped:
      return {err, rejected_packet_text(trace, remote)};
    case TraceKind::message_dropped:
      return rejected_message_line(trace, remote);
    case TraceKind::stream_failed:
      return {warn, failed_stream_text(trace, remote, stream_error(trace))};
    case TraceKind::sync_ended:
      return {debug, format_text("memberlist: Digest sync with {}: {}", remote, trace.text)};
    case TraceKind::push_pull_sent:
      return {debug,
              format_text("memberlist: Push/pull sync with: {}, {} nodes", remote, trace.number)};
    case TraceKind::push_pull_served:
      return {debug,
              format_text("memberlist: Push/pull served from={}, {} nodes", remote, trace.number)};
    case TraceKind::stale_envelope:
      return {warn, format_text("memberlist: Dropped a stale message: from={} age={}s; it was "
                                "replayed or delayed, or the clocks differ",
                                remote, static_cast<std::int64_t>(trace.number))};
    case TraceKind::clock_disputed:
      return {warn, format_text("memberlist: Clocks disagree: peer={} peer_ahead={}s; {}; check "
                                "time synchronization here and at the peer",
                                remote, static_cast<std::int64_t>(trace.number), trace.text)};
    case TraceKind::clock_set_back:
      return {warn,
              format_text("memberlist: Cluster time was set back: by={}s; recorded messages can be "
                          "replayed when their time arrives again, so rotate the gossip key",
                          trace.number)};
    case TraceKind::clock_wrong:
      if (trace.number == 0)
        return {LogLevel::info, "memberlist: Local clock shows the cluster time again"};
      return {warn, format_text("memberlist: Local clock is wrong, using the cluster time: "
                                "ahead={}s; check time synchronization on this host",
                                static_cast<std::int64_t>(trace.number))};
    case TraceKind::push_pull_refused:
      return {err, format_text("memberlist: Push/pull with {} rejected: {}", remote,
                               stream_error(trace))};
    case TraceKind::health_changed:
      return {debug, format_text("memberlist: Health score is now {}", trace.number)};
    case TraceKind::queue_warning:
      return {warn, format_text("serf: {} queue depth: {}", trace.text, trace.number)};
    case TraceKind::intent_refuted:
      return {debug, "serf: Refuting an older leave intent"};
    case TraceKind::event_dropped:
      return {warn,
              format_text("serf: received old event {} from time {}", trace.name, trace.number)};
    case TraceKind::query_seen:
      return {debug, format_text("serf: messageQueryType: {}", trace.name)};
    case TraceKind::reply_received:
      return {debug, format_text("serf: messageQueryResponseType: {}", trace.from)};
    case TraceKind::reply_unmatched:
      return {warn,
              format_text("serf: {} (LTime: {}, From: {})", trace.text, trace.number, trace.from)};
    case TraceKind::reply_relayed:
      return {debug, format_text("serf: Relaying response to addr: {}", remote)};
    case TraceKind::flap:
      return {debug,
              format_text("serf: Member flapped (rejoined shortly after failing): {}", trace.name)};
    case TraceKind::reconnect:
      return {info, format_text("serf: attempting reconnect to {} {}", trace.name, remote)};
    case TraceKind::query_for_others:
      break;
  }
  return {debug, std::string(to_text(trace.kind))};
}

std::optional<TraceLine> member_line(const events::Member& event, bool was_failed) {
  if (!event.change) return std::nullopt;
  const std::string remote = format_address(event.endpoint.address);
  switch (*event.change) {
    case MemberEventKind::join:
      return TraceLine{LogLevel::info,
                       format_text("serf: EventMemberJoin: {} {}", event.name, remote)};
    case MemberEventKind::leave:
      return TraceLine{LogLevel::info,
                       format_text("serf: EventMemberLeave{}: {} {}", was_failed ? " (forced)" : "",
                                   event.name, remote)};
    case MemberEventKind::failed:
      return TraceLine{LogLevel::info,
                       format_text("serf: EventMemberFailed: {} {}", event.name, remote)};
    case MemberEventKind::update:
      return TraceLine{LogLevel::info, format_text("serf: EventMemberUpdate: {}", event.name)};
    case MemberEventKind::reap:
      return TraceLine{LogLevel::info, format_text("serf: EventMemberReap: {}", event.name)};
  }
  return std::nullopt;
}

unsigned lines_per_second(TraceKind kind) {
  return is_rejected_input(kind) ? LogLimiter::refused_lines_max : LogLimiter::routine_lines_max;
}

std::optional<PathState> path_state_from(std::string_view text) {
  for (const PathState state : {PathState::healthy, PathState::lossy, PathState::slow,
                                PathState::indirect, PathState::tcp_only, PathState::unreachable}) {
    if (to_text(state) == text) return state;
  }
  return std::nullopt;
}

std::string detection_text(Duration detect_in_effect) {
  if (detect_in_effect == Duration::zero()) return "SWIM";
  return format_duration(std::chrono::ceil<std::chrono::milliseconds>(detect_in_effect));
}

}  // namespace starling::member
