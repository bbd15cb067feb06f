// Asks the observers of a member for the state of their paths to it.
// node/member/direct/path_responder.h defines the messages. Each observer receives its own random
// id, which identifies its report. Owned by AgentBackend; control thread only.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "agent/host/engine_runner.h"
#include "agent/status/explain.h"
#include "node/member/direct/direct_dispatcher.h"

namespace starling::agent {

class PathQuery {
 public:
  using Done = std::function<void(std::vector<ObserverPath> paths)>;
  // Open calls of ask(). Each belongs to an RPC or HTTP request, and lasts at most the timeout.
  static constexpr std::size_t open_max = 256;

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
  void on_report(Bytes message);

  EngineRunner& engine_;
  DirectDispatcher& dispatcher_;
  const Duration timeout_;
  std::list<Open> open_;
};

}  // namespace starling::agent
