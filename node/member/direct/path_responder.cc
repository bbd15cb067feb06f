#include "node/member/direct/path_responder.h"

#include <algorithm>
#include <array>
#include <utility>

#include "wire/base/bytes.h"

namespace starling::member {

namespace {

// The size of a report whose relay has an IPv6 address.
constexpr std::size_t path_report_bytes_max = 47;
// No engine reports a longer time. The bound keeps arithmetic on reported times from overflowing.
constexpr std::uint64_t reported_nanoseconds_max = Duration(std::chrono::hours(24)).count();

}  // namespace

PathReport path_report_of(const Explanation& explanation) {
  if (!explanation.observed) return {};
  return {.observed = true,
          .state = explanation.path,
          .detect_in_effect = explanation.detect_in_effect,
          .round_trip = explanation.round_trip,
          .heartbeat_loss_percent = explanation.heartbeat_loss_percent,
          .relay = explanation.path == PathState::indirect ? explanation.relay : Endpoint{}};
}

std::string encode_path_request(const PathRequestMessage& request) {
  std::array<std::byte, direct_message_bytes_max> buffer{};
  Writer out(buffer);
  out.u8(std::to_underlying(DirectMessageKind::path_request));
  out.u64(request.id);
  out.u8(static_cast<std::uint8_t>(request.member.size()));
  out.put(as_bytes(request.member));
  return std::string(as_text(Bytes(buffer).first(std::max(out.size(), path_report_bytes_max))));
}

std::optional<PathRequestMessage> decode_path_request(Bytes message) {
  Reader in(message);
  in.skip(1);
  const std::uint64_t id = in.u64();
  const std::string_view member = as_text(in.take(in.u8()));
  if (!in.ok() || member.empty() || message.size() < path_report_bytes_max) return std::nullopt;
  return PathRequestMessage{.id = id, .member = member};
}

std::string encode_path_report(const PathReportMessage& message) {
  const PathReport& report = message.report;
  std::array<std::byte, path_report_bytes_max> buffer{};
  Writer out(buffer);
  out.u8(std::to_underlying(DirectMessageKind::path_report));
  out.u64(message.id);
  out.u8(report.observed ? 1 : 0);
  out.u8(std::to_underlying(report.state));
  out.u64(static_cast<std::uint64_t>(report.detect_in_effect.count()));
  out.u64(static_cast<std::uint64_t>(report.round_trip.count()));
  out.u8(static_cast<std::uint8_t>(report.heartbeat_loss_percent));
  out.u8(static_cast<std::uint8_t>(report.relay.address.bytes().size()));
  out.put(report.relay.address.bytes());
  out.u16(report.relay.port);
  return std::string(as_text(out.written()));
}

std::optional<PathReportMessage> decode_path_report(Bytes message) {
  Reader in(message);
  in.skip(1);
  const std::uint64_t id = in.u64();
  const std::uint8_t observed = in.u8();
  const PathState state{in.u8()};
  const std::uint64_t detect_ns = in.u64();
  const std::uint64_t round_trip_ns = in.u64();
  const std::uint8_t loss_percent = in.u8();
  const Bytes address = in.take(in.u8());
  const Endpoint relay{IpAddress(address), in.u16()};
  if (!in.ok() || observed > 1 || to_text(state).empty() || loss_percent > 100 ||
      std::max(detect_ns, round_trip_ns) > reported_nanoseconds_max ||
      relay.address.empty() != address.empty()) {
    return std::nullopt;
  }
  return PathReportMessage{
      .id = id,
      .report = {.observed = observed == 1,
                 .state = state,
                 .detect_in_effect = Duration(static_cast<std::int64_t>(detect_ns)),
                 .round_trip = Duration(static_cast<std::int64_t>(round_trip_ns)),
                 .heartbeat_loss_percent = loss_percent,
                 .relay = relay}};
}

PathResponder::PathResponder(Context& context, DirectDispatcher& dispatcher)
    : context_(context), dispatcher_(dispatcher) {
  dispatcher_.read({DirectMessageKind::path_request},
                   [this](const ReplyTo& from, Bytes message) { on_request(from, message); });
}

void PathResponder::on_request(const ReplyTo& from, Bytes message) {
  const std::optional<PathRequestMessage> request = decode_path_request(message);
  if (!request) return;
  if (lookups_ == lookups_max) {
    return context_.log.refused("limit:path_requests")
        .warn("agent: Too many path requests at once");
  }
  ++lookups_;
  context_.commands.send(
      commands::Explain{.name = request->member},
      [this, from, id = request->id](const events::Done& answer) {
        --lookups_;
        const std::optional<Explanation> explanation = decode_explanation(answer.payload);
        if (!explanation) return;
        const std::string report =
            encode_path_report({.id = id, .report = path_report_of(*explanation)});
        dispatcher_.reply(from, as_bytes(report));
      });
}

}  // namespace starling::member
