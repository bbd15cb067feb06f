// Sends one sender's share of a benchmark load as pipelined RPC `event` or `publish` requests.
//
// Runs on its own thread, so that polling for reports never delays an event. All methods are for
// the thread that owns the object.
#pragma once

#include <atomic>
#include <cstdint>
#include <stop_token>
#include <string>
#include <thread>

#include "agent/bench/schedule.h"

namespace starling::agent {

class RpcLoad {
 public:
  // Unsent requests in this object. The socket's buffers bound the rest.
  static constexpr std::size_t output_bytes_max = 64U << 10;

  struct Result {
    std::uint64_t accepted = 0;
    std::uint64_t refused = 0;
    std::string refusal;  // the agent's error for the first refused event
    std::string error;    // why the connection failed; empty if it did not
    Duration cpu_time{};  // of the sending thread
  };

  // Starts sending. `socket` is a non-blocking RPC connection after its handshake. It must stay
  // open, and must not be used otherwise, until finished() is true. The load fails if requests are
  // pending and the agent sends no response for `timeout`.
  RpcLoad(int socket, const BenchSchedule& schedule, Duration timeout);

  // Sends no further events. Pending ones still complete.
  void stop() { thread_.request_stop(); }
  // Pairs with the release store at the end of the thread.
  bool finished() const { return finished_.load(std::memory_order_acquire); }
  // Only for progress output; pairs with the relaxed store in read_responses().
  std::uint64_t accepted_so_far() const { return accepted_.load(std::memory_order_relaxed); }
  // Waits for the thread.
  Result finish();

 private:
  void run(const std::stop_token& stop);
  void add_requests(std::uint64_t due);
  void write_requests();
  void read_responses();
  std::uint64_t completed() const { return result_.accepted + result_.refused; }

  const int socket_;
  const BenchSchedule schedule_;
  const Duration timeout_;
  std::string request_;  // encoded once; add_requests() patches Seq and the payload's header
  std::size_t sequence_at_ = 0, payload_at_ = 0;
  std::string output_, input_;
  std::size_t output_sent_ = 0;
  std::uint64_t requested_ = 0;
  Result result_;
  std::atomic<std::uint64_t> accepted_ = 0;
  std::atomic<bool> finished_ = false;
  std::jthread thread_;  // last, so that it ends before the other members are destroyed
};

}  // namespace starling::agent
