// SwarmEngine: one engine of a swarm, with its memory, transport and EventTally.
//
// One thread polls the engine, and no other thread accesses it. Other threads submit commands and
// read snapshots under a mutex that is held only for the copy. A stopped engine closes its
// transport, so packets sent to it are lost, as after a machine crash.
#pragma once

#include <algorithm>
#include <deque>
#include <expected>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "core/engine/engine.h"
#include "io/mapped_memory.h"
#include "io/transport.h"
#include "tools/swarm/event_tally.h"

namespace starling::agent::swarm {

struct SwarmCommand {
  enum class Kind : std::uint8_t {
    join,      // push/pull with the engine at `to`
    host,      // start or restart `member` with `meta`
    abandon,   // `member` crashes
    leave,     // `member` leaves
    set_meta,  // set the metadata of `member` to `meta`
    event,     // `member` sends a user event named after itself
    track,     // record later events in `tracker`
    end,       // stop the whole engine
  };
  Kind kind{};
  std::uint32_t member = 0;
  Endpoint to;
  std::string meta;
  StopRule gossip = {};
  std::shared_ptr<StepTracker> tracker = {};
};

// An engine's state at time `at`, published for other threads.
struct Snapshot {
  Instant at{};
  bool ended = false;
  Stats stats;
  EventCounts event_counts;
  std::uint64_t joins_done = 0;  // successful joins
  std::uint64_t joins_failed = 0;
  std::uint64_t commands_rejected = 0;
  std::string last_error;  // the error of the most recent failed command
  bool populated = false;  // the engine has added all its hosted members
};

class SwarmEngine {
 public:
  // Returns the interval between snapshots. A snapshot can be that old, plus the duration of one
  // poll. Taking one costs up to 0.2 us per hosted member, so the interval grows with the swarm.
  // Otherwise snapshots could saturate a thread that runs all engines.
  static constexpr Duration snapshot_interval(std::uint32_t members) {
    return std::max<Duration>(std::chrono::milliseconds(200), std::chrono::microseconds(members));
  }

  // `options` describes the first hosted member. The engine adds the others while it is polled.
  static std::expected<std::unique_ptr<SwarmEngine>, std::string> create(
      const EngineOptions& options, std::unique_ptr<io::Transport> transport,
      const Population& population, std::uint32_t index, Instant start);

  // Any thread. Commands run in submission order, a limited number per poll.
  void submit(SwarmCommand command);
  Snapshot snapshot() const;

  // The result of one poll, which runs on the engine's thread. `busy`: more work is ready, so the
  // caller must not sleep.
  struct PollStatus {
    bool busy = false;
    Instant next_due{};
  };
  PollStatus poll(Instant now);

 private:
  SwarmEngine(const Population& population, std::uint32_t index)
      : population_(&population), index_(index), event_tally_(population, index) {}

  void process_commands(Instant now);
  bool execute(Instant now, SwarmCommand& command);
  // Sends commands that add the remaining hosted members. Returns true if more remain.
  bool populate();
  void drain_events();
  void on_done(const events::Done& event);
  void publish(Instant at, const Stats& stats);
  void end(Instant now);

  const Population* population_;
  const std::uint32_t index_;
  EventTally event_tally_;
  io::MappedMemory memory_;
  std::unique_ptr<io::Transport> transport_;
  std::unique_ptr<Engine> engine_;

  std::array<RxPacket, Shard::rx_burst_preferred> rx_;
  std::array<TxPacket, 2 * Shard::tx_buffers_preferred> tx_;
  std::size_t held_ = 0;  // packets received but not yet consumed by the shard
  std::size_t lent_ = 0;  // tx buffers borrowed but not yet used

  std::uint32_t next_to_host_ = 0;
  Instant stats_due_{};
  std::deque<SwarmCommand> waiting_;
  unsigned pending_broadcasts_ = 0;  // commands that are waiting for their broadcast to finish
  Snapshot draft_;

  mutable std::mutex mutex_;  // guards the members below
  std::vector<SwarmCommand> submitted_;
  Snapshot published_;
};

}  // namespace starling::agent::swarm
