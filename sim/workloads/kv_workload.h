// Clients that write to the KV store and watch it on every starling node, and their checks.
//
//  - A replica holds only entries that were written.
//  - After the faults, the replicas are equal, and have each acknowledged write or a later one.
//    The timestamps decide between simultaneous writes, and if a writer has a wrong clock.
//  - A write may be lost only with its last copy: by a crash within a second of its arrival, or
//    with a disk. A successful leave never loses a copy, nor does a stop lose the node's own
//    writes.
//  - A replica that is ready has the writes that all replicas had before its start.
//
// Create it before the nodes start. Single-threaded.
#pragma once

#include <map>
#include <set>

#include "node/kv/lww_map.h"
#include "sim/world/world.h"

namespace starling::sim {

class KvWorkload final : private Client {
 public:
  // A replica counts a TTL from its receipt, so the time in transit adds to it.
  static constexpr Duration expiry_delay_max = std::chrono::minutes(2);

  KvWorkload(World& world, Random random) : Client(world), random_(random) {}

  // Sets or deletes a key, sometimes with a TTL, if the node has a store. Returns any refusal,
  // except that of deleting an absent key.
  Error write(NodeId node);
  // Schedules writes at random times within the next `length`.
  void schedule_for(Duration length);
  // Checks a node that has started at `started` and has now become ready.
  void expect_loaded(NodeId node, Instant started);
  // Checks that no entry of a node outlives its TTL by more than `delay_max` of its write's time.
  void expect_expired(NodeId node, const std::function<Duration(Instant)>& delay_max);
  // Checks that every replica has the writes of the instant `at`, or later ones.
  void expect_spread(Instant at);
  // Runs the world until the replicas are correct, or reports why they are not.
  void expect_equal();

  // If set, returns the signed value of a request.
  std::function<std::string(NodeId, const kv::LwwMap::Write&)> sign;

 private:
  struct Written {
    std::string key, value;
    bool deletes = false;
    Duration ttl{};
    ProcessId writer;
    Instant at{};
    bool wrong_clock = false;
    kv::Timestamp timestamp{};               // 0 while the write is in progress
    bool wrong_timestamp = false;            // it is not the true time, so it may change
    std::map<NodeId, Instant> copies = {};   // the machines that have it, and since when
    bool shared = false;                     // a second machine has had it
    bool lost = false;                       // with its last copy
    Instant everywhere_at = Instant::max();  // when all running replicas first had it
    Instant online_at = Instant::min();  // when a replica had it again, after only Serf peers ran

    // Under the precondition of Durable writes, it may reach the peers only at its signed time.
    bool waits = false, replaces_waiting = false;

    // Returns true if real time decides which of the two writes must win.
    bool is_ordered_with(const Written& other) const {
      return !wrong_clock && !other.wrong_clock && (at != other.at || writer == other.writer);
    }
  };
  void configure(NodeId node, NodeSetup& setup) override;
  void on_start(NodeId node, NodeHost& host) override;
  void on_exit(NodeId node, Exit how) override;
  void on_disk_lost(NodeId node) override;
  void on_entry(NodeId node, const kv::MapEntry& entry);
  // Returns the write that has produced `entry`, or nullptr.
  Written* origin_of(const kv::MapEntry& entry);
  bool is_in_future(kv::Timestamp timestamp) const;
  bool is_waiting(const std::optional<kv::MapEntry>& entry);
  std::vector<NodeId> replicas() const;
  std::optional<kv::MapEntry> read(NodeId node, const std::string& key);
  std::optional<Violation> check(NodeId node, const Written& write);
  std::vector<Violation> check_all();

  Random random_;
  std::vector<Written> written_;                                   // in chronological order
  std::map<std::pair<ProcessId, std::string>, std::size_t> held_;  // the write that a key has
  std::map<ProcessId, Duration> started_fast_;                     // and by how much
};

}  // namespace starling::sim
