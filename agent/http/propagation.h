// Measures gossip propagation latency, using only the local clock.
//
// Periodically sends a query addressed to a few random members and records the time until each ack
// arrives. That time covers the gossip path out and one datagram back. Serf agents also ack, so no
// protocol extension is needed. A member that does not ack before the query times out counts as
// missed. Every query is broadcast, so enable this on only a few agents. Owned by Servers; control
// thread only.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "agent/cluster/backend.h"
#include "agent/loop/event_loop.h"
#include "core/base/rng.h"

namespace starling::agent {

class Propagation {
 public:
  static constexpr std::size_t members_queried_max = 32;
  static constexpr std::string_view query_name = "starling-propagation";
  // Upper bounds of the cumulative histogram buckets, in seconds.
  static constexpr std::array<double, 10> bounds{0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10};

  struct Options {
    Duration interval{};  // zero disables the measurement
    std::string own_name;
    std::size_t query_bytes_max = 1024;
    std::uint64_t seed = 0;
  };
  // `loop` and `backend` must outlive this object.
  Propagation(EventLoop& loop, Backend& backend, Options options);
  ~Propagation() { loop_.cancel(timer_); }
  Propagation(const Propagation&) = delete;
  Propagation& operator=(const Propagation&) = delete;

  // Returns the series for GET /metrics, or "" if the measurement is disabled.
  std::string metrics() const;

 private:
  struct Results {
    std::array<std::uint64_t, bounds.size()> within{};
    std::uint64_t acked = 0, missed = 0;
    double seconds = 0;  // sum of all latencies
  };
  void measure();
  std::vector<std::string> sample_members();

  EventLoop& loop_;
  Backend& backend_;
  const Options options_;
  Rng rng_;
  EventLoop::TimerId timer_ = 0;
  // shared with query callbacks, which may outlive this object
  std::shared_ptr<Results> results_ = std::make_shared<Results>();
};

}  // namespace starling::agent
