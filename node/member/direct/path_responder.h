// Responds to requests for the state of this node's path to a member that it observes.
//
// Uses direct messages, which only starling peers receive. A Serf query would be gossiped to every
// member, and each Serf agent that it targets would log it as unhandled.
//
// A request is padded to the size of the largest report, so a spoofed request gains no
// amplification. Owned by Member; control thread only.
#pragma once

#include <optional>
#include <string>

#include "core/api/explanation.h"
#include "node/member/direct/direct_dispatcher.h"
#include "wire/fields.h"

namespace starling::member {

// An observer's measurements of its path to a member; see Explanation.
struct PathReport {
  bool observed = false;  // if false, the other fields are unset
  PathState state = PathState::healthy;
  Duration detect_in_effect{};
  Duration round_trip{};
  std::uint32_t heartbeat_loss_percent = 0;
  Endpoint relay;  // set only if the path is indirect
  friend bool operator==(const PathReport&, const PathReport&) = default;
};
PathReport path_report_of(const Explanation& explanation);

struct PathRequestMessage {
  std::uint64_t id = 0;
  std::string_view member;  // 1 to 255 bytes

  static constexpr const char* label = "path_request";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::path_request, field::Constant{});
    field("id", self.id);
    field("member", self.member, field::Sized{.min = 1, .max = 255});
    field("padding", 36U, field::Padding{});
  }
};

struct PathReportMessage {
  // No engine reports a longer time. The bound keeps arithmetic on it from overflowing.
  static constexpr field::Number time{.max = Duration(std::chrono::hours(24)).count()};
  std::uint64_t id = 0;
  PathReport report;

  static constexpr const char* label = "path_report";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::path_report, field::Constant{});
    field("id", self.id);
    field("observed", self.report.observed);
    field("state", self.report.state,
          field::Number{.max = std::to_underlying(PathState::unreachable)});
    field("detect_ns", self.report.detect_in_effect, time);
    field("round_trip_ns", self.report.round_trip, time);
    field("heartbeat_loss_percent", self.report.heartbeat_loss_percent,
          field::Number{.max = 100, .bytes = 1});
    field("relay", self.report.relay, field::Address{.required = false});
  }
};

class PathResponder {
 public:
  // Requests of peers that wait for the engine. Further ones are dropped, and the peer retries.
  static constexpr std::size_t lookups_max = 16;

  // Registers with `dispatcher`. Both references must outlive this object.
  PathResponder(Context& context, DirectDispatcher& dispatcher);
  PathResponder(const PathResponder&) = delete;
  PathResponder& operator=(const PathResponder&) = delete;

 private:
  void on_request(const ReplyTo& from, Bytes message);

  Context& context_;
  DirectDispatcher& dispatcher_;
  std::size_t lookups_ = 0;
};

}  // namespace starling::member
