// Responds to requests for the state of this node's path to a member that it observes.
//
//
// Uses direct messages, which only starling peers receive. A Serf query would be gossiped to every
// member, and each Serf agent that it targets would log it as unhandled. Integers are big-endian,
// and a reader ignores trailing bytes:
//
//   path_request  kind, id (8), name length (1), member name, zero padding
//   path_report   kind, id (8), observed (1), PathState (1), detection time in effect in ns (8),
//                 round trip in ns (8), heartbeat loss in percent (1), relay address length (1),
//                 relay address, relay port (2)
//
// A request is padded to the size of the largest report, so a spoofed request gains no
// amplification. Owned by Member; control thread only.
#pragma once

#include <optional>
#include <string>

#include "core/api/explanation.h"
#include "node/member/direct/direct_dispatcher.h"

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
};
std::string encode_path_request(const PathRequestMessage& request);
// Returns nullopt if `message` is truncated or not padded. The result refers to `message`.
std::optional<PathRequestMessage> decode_path_request(Bytes message);

struct PathReportMessage {
  std::uint64_t id = 0;
  PathReport report;
};
std::string encode_path_report(const PathReportMessage& message);
// Returns nullopt if `message` is truncated or has a value out of range.
std::optional<PathReportMessage> decode_path_report(Bytes message);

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
