// RollCall: finds out which of some agents of a cell respond on their gossip ports.
//
// The backbone knows only a cell's bridges, so their failure is no evidence about the other
// members. A roll call counts rounds instead of time, so that a pause of the caller is not taken
// for silence. Control thread only.
#pragma once

#include "node/fleet/topology.h"

namespace starling::fleet {

class RollCall;

// Acks the roll calls of other agents, and passes acks to this agent's.
class RollCalls {
 public:
  // `topology` must outlive this object, and this object its roll calls.
  explicit RollCalls(Topology& topology);
  ~RollCalls();
  RollCalls(const RollCalls&) = delete;
  RollCalls& operator=(const RollCalls&) = delete;

 private:
  friend class RollCall;
  Topology& topology_;
  Rng rng_;
  std::map<std::uint64_t, RollCall*> open_;
};

// Destroying it cancels the roll call.
class RollCall {
 public:
  // Each round sends twice as many pings as the one before, and the last only waits.
  static constexpr unsigned rounds = 6;
  static constexpr std::size_t agents_max = 31;
  static constexpr Duration fast_interval = std::chrono::milliseconds(200),
                            slow_interval = std::chrono::seconds(1);
  // Returns the interval that outlasts the pauses that a member with these tags may have.
  static Duration interval_for(std::string_view tags);
  // As Options::cell, also selects the members that have moved out of a cell in their present run.
  static std::string ever_in(std::string_view cell) { return std::string(cell) + " ever"; }
  // Returns the Options::cell to which only the cell's members on the backbone respond.
  static std::string bridges_of(const std::string& cell) { return cell + "/bridges"; }
  // Returns the Options::cell to which only the sequencer with this name responds.
  static std::string sequencer(std::string_view name) { return "/sequencer/" + std::string(name); }

  struct Options {
    std::string cell;  // empty: any cell
    // Gossip addresses. The first `preferred` are called first, and the others in random order, up
    // to `called_max` in all. A value above agents_max needs an `enough` of at least a 32nd of it.
    std::vector<Endpoint> agents;
    std::size_t preferred = 0;
    std::uint16_t called_max = agents_max;
    std::size_t enough = 1;  // acks that end the roll call early
    Duration interval = fast_interval;
    // Called once, never during the constructor. It may destroy the roll call.
    std::function<void(const std::vector<Endpoint>& present)> done;
  };
  RollCall(RollCalls& calls, Options options);
  ~RollCall() { calls_.open_.erase(id_); }

  std::size_t size() const { return options_.agents.size(); }
  bool has_ended() const { return !options_.done; }  // Options::done has been called
  bool is_fast() const { return options_.interval == fast_interval; }
  // Continues with fast_interval.
  void hurry() { timer_.after(options_.interval = fast_interval); }

 private:
  friend class RollCalls;
  void on_ack(std::size_t index);
  void next_round();

  RollCalls& calls_;
  Options options_;
  const std::uint64_t id_;
  std::vector<Endpoint> present_;
  unsigned round_ = 0;
  std::size_t pings_ = 0;
  member::Timer timer_;
};

}  // namespace starling::fleet
