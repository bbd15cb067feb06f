// Checks the guarantees of user events from what applications send and receive. It uses no state of
// an engine.
//
//  - No process delivers an event twice, an altered event, or an event that was rejected.
//  - A starling member delivers the log events of each sender in order, also across the sender's
//    restarts. Exempt are replayed events, which were sent before the member joined, and Serf
//    copies that it has received only from Serf peers.
//  - The gaps between two deliveries count exactly the events that were skipped.
//  - A running starling member has each log event that was acknowledged after it joined, or a gap
//    for it. Exempt are the last events of a stopped process that no running member has delivered.
//  - A running member has each gossiped event of a running process, or a gap for it, unless Serf's
//    buffer has reused the event's slot. For a Serf peer, log events count as gossiped unless their
//    completion reported that Serf members do not receive them.
//
// Event names must be unique. Auxiliary events and the Serf copies of ordered events are ignored.
// Single-threaded.
#pragma once

#include <map>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "core/api/commands.h"
#include "core/api/events.h"
#include "sim/world/violation.h"

namespace starling::sim {

class BroadcastChecker {
 public:
  // `serf_peers` has one entry per node. `event_slots` is SerfOptions::event_slots.
  BroadcastChecker(std::vector<bool> serf_peers, std::size_t event_slots);

  // Only the first call for a process has an effect.
  void on_founded(Instant at, ProcessId process);
  void on_submitted(Instant at, ProcessId sender, std::uint64_t request_id,
                    const commands::UserEvent& event);
  // `knows_serf_member`: the sender lists a live Serf member, so Done::number is meaningful.
  void on_done(Instant at, const events::Done& done, bool knows_serf_member);
  void on_user(Instant at, ProcessId consumer, const events::User& event);
  void on_gap(Instant at, ProcessId consumer, const events::Gap& gap);

  struct Verdict {
    std::vector<Violation> wrong;    // permanent
    std::vector<Violation> missing;  // later deliveries may resolve these
  };
  // Judges the history so far. `running` lists the processes that must have all events by now.
  Verdict judge(Instant now, std::span<const ProcessId> running, bool gaps_allowed) const;

  // Returns true if a gap, or the reuse of its slot, may explain why `consumer` lacks the event.
  // judge() checks the counts.
  bool may_lack(ProcessId consumer, const std::string& name) const;

 private:
  struct Sent {
    std::string name;
    ProcessId sender;
    std::uint64_t digest = 0;
    bool logged = false;
    bool stamped = false;
    bool many_packets = false;
    std::uint32_t place = 0;  // index into the sender's entry of `logs_`
    Instant submitted{};
    std::optional<Instant> acknowledged;
    bool rejected = false;
    bool for_serf = false;
    std::optional<std::uint64_t> time;  // Lamport time; known from the first delivery
  };
  // One delivery of a log event, and the total count of the gaps directly before it.
  struct Delivery {
    std::uint32_t place = 0;
    std::uint64_t gaps = 0;
  };
  struct Stream {
    std::vector<Delivery> deliveries;
    std::uint64_t open_gaps = 0;  // since the last delivery
    std::uint64_t all_gaps = 0;
  };
  struct Consumer {
    Instant joined = Instant::max();
    std::vector<bool> delivered;           // by index into `sent_`
    std::set<std::uint32_t> through_serf;  // those that may have come only from Serf peers
    std::vector<Stream> streams;           // by sender
    std::uint64_t gossip_gaps = 0;
    bool has(std::uint32_t event) const { return event < delivered.size() && delivered[event]; }
  };
  class StreamJudge;

  Consumer& consumer_of(ProcessId process);
  bool slot_reused(const Sent& sent) const;
  void judge_gossip(Instant now, ProcessId process, std::span<const ProcessId> running,
                    Verdict& verdict) const;

  std::vector<bool> serf_peers_;
  std::size_t event_slots_;
  std::vector<std::uint64_t> name_hashes_;  // by node
  std::vector<Sent> sent_;
  std::vector<std::vector<std::uint32_t>> logs_;  // by node: its log events of all generations
  std::unordered_map<std::string, std::uint32_t> by_name_;
  std::unordered_map<std::uint64_t, std::uint32_t> by_request_;
  std::map<ProcessId, Consumer> consumers_;
  std::uint64_t newest_time_ = 0;
  Violations wrong_;
};

}  // namespace starling::sim
