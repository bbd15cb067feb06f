// LateFailures: keeps a subscriber from reporting a failure that it has missed, and that has ended.
//
// After a partition, a directory lists the subscriber's side as failed until each cell has seen its
// members return. In a flat cluster, such a verdict from the other side is only a suspicion. The
// subscriber likewise holds the row while the member acks a roll call. A directory does so for a
// member that may be moving to another cell. Control thread only.
#pragma once

#include "node/fleet/roll_call.h"

namespace starling::fleet {

class LateFailures {
 public:
  static constexpr std::size_t rows_max = 8192;
  // Then the directory's verdict applies, although the member responds.
  static constexpr Duration hold_time = Topology::succession_time;
  // Receives a row that is no longer held. The row is valid during the call.
  using Release = std::function<void(const FeedRow&)>;

  // `context` and `roll_calls` must outlive this object.
  LateFailures(member::Context& context, RollCalls& roll_calls, Release release);

  // Holds a failed row, in place of an earlier one. Returns false, and logs a warning, at rows_max.
  bool hold(const FeedRow& row);
  bool holds(std::string_view name) const { return rows_.contains(name); }
  // Returns the cells of the held rows.
  std::set<std::string> cells() const;
  // Discards a row without a release.
  void drop(std::string_view name);

 private:
  struct Row {
    std::string encoded, cell;
    Endpoint at;
    Instant until;
  };
  void call_rolls();
  void finish(const std::vector<std::string>& called, const std::set<Endpoint>& present);

  member::Context& context_;
  RollCalls& roll_calls_;
  const Release release_;
  std::map<std::string, Row, std::less<>> rows_;  // by name
  std::map<std::string, RollCall> calls_;         // by cell
  member::Timer call_;
};

}  // namespace starling::fleet
