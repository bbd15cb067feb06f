// The queries that were streamed to a client. The client may respond to each until its deadline.
//
// As in Serf, each stream assigns its own id to a query, and the client responds with that id.
// Owned by an RpcSession. Retains the newest answerable_max queries.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "core/base/time.h"

namespace starling::agent {

class ShownQueries {
 public:
  static constexpr std::size_t answerable_max = 1024;

  // Registers the agent's query id `query` and returns the id for the client.
  std::uint64_t add(std::uint64_t query, Instant deadline, Instant now) {
    std::erase_if(shown_, [&](const auto& entry) { return entry.second.deadline < now; });
    if (shown_.size() >= answerable_max) shown_.erase(shown_.begin());
    shown_[++last_] = {query, deadline};
    return last_;
  }
  // Returns the agent's query id for the client's id, or nullopt if unknown or expired.
  std::optional<std::uint64_t> find(std::uint64_t number, Instant now) const {
    const auto at = shown_.find(number);
    if (at == shown_.end() || at->second.deadline < now) return std::nullopt;
    return at->second.query;
  }

 private:
  struct Shown {
    std::uint64_t query;
    Instant deadline;
  };
  std::map<std::uint64_t, Shown> shown_;
  std::uint64_t last_ = 0;
};

}  // namespace starling::agent
