// Asks the observers of a member for the state of their paths to it, and responds to such requests.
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
// amplification. Each observer receives its own random id, which identifies its report. Owned by
// AgentBackend; control thread only.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "agent/cluster/direct_dispatcher.h"
#include "agent/members/explain.h"

namespace starling::agent {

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

class PathQuery {
 public:
  using Done = std::function<void(std::vector<ObserverPath> paths)>;
  // Open calls of ask(). Each belongs to an RPC or HTTP request, and lasts at most the timeout.
  static constexpr std::size_t open_max = 256;
  // Requests of peers that wait for the engine. Further ones are dropped, and the peer retries.
  static constexpr std::size_t lookups_max = 16;

  // `engine` and `dispatcher` must outlive this object.
  PathQuery(EngineRunner& engine, DirectDispatcher& dispatcher,
            Duration timeout = std::chrono::seconds(1));
  ~PathQuery();
  PathQuery(const PathQuery&) = delete;
  PathQuery& operator=(const PathQuery&) = delete;

  // Requests the report of each entry of `paths` that has none. `member` has at most 255 bytes.
  // Calls `done` once, when every entry has a report or the timeout has passed. Calls it at once
  // if no report is missing or open_max calls are open.
  void ask(std::string member, std::vector<ObserverPath> paths, Done done);

 private:
  struct Open {
    std::string member;
    std::vector<ObserverPath> paths;
    std::vector<std::uint64_t> ids;  // parallel to `paths`
    Done done;
    Instant deadline{};
    EventLoop::TimerId timer = 0;
  };
  void send_requests(std::list<Open>::iterator query);
  void finish(std::list<Open>::iterator query);
  void on_request(const ReplyTo& from, Bytes message);
  void on_report(Bytes message);

  EngineRunner& engine_;
  DirectDispatcher& dispatcher_;
  const Duration timeout_;
  std::list<Open> open_;
  std::size_t lookups_ = 0;
};

}  // namespace starling::agent
