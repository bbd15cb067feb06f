// Checks what consumers of ordered events received against what publishers were told.
//
// Total order, for each group of sequencers:
//  - A position has one event, and an event has one position, also if its client retried it.
//  - Positions agree with real time and with the order of each publisher's calls.
//  - A consumer receives each event after its start once and in order, or a gap that covers it.
//  - A gap covers only events that the journal no longer has.
//  - A refused event is never delivered.
//
// A group's history has forked once its journal was restored or lost, or two file journals have
// been written. Its epochs are then independent, so these rules apply only within each epoch.
//
// For each run of a member, FIFO, causal and time order hold unless an event is flagged as late. A
// missing event requires a gap, and each tentative event is confirmed or voided.
// Single-threaded.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "node/order/api.h"
#include "sim/world/node_id.h"

namespace starling::sim {

class OrderChecker {
 public:
  using Problems = std::vector<std::string>;
  enum class ReaderId : std::size_t {};

  // One call of Ordering::publish().
  struct Call {
    std::string name;     // unique
    std::string payload;  // unique, except that a retry with the same client id repeats it
    std::string topic;
    Order order = Order::total;
    ProcessId publisher;
    Instant began{};
    std::optional<ReaderId> causes = {};  // the reader whose deliveries precede a causal event
  };
  // What has happened to a group's journals.
  struct History {
    bool forked = false;
    bool trimmed = false;
    std::string retained = {};  // all records that are still stored
  };
  using Histories = std::map<order::GroupId, History>;

  bool checks_time_order = true;  // time order needs correct clocks

  void on_call(Call call);
  void on_outcome(Instant now, const std::string& name, const order::Outcome& outcome);
  // The process has exited, so its last FIFO, causal and time order events may be lost.
  void on_exit(ProcessId process) { exited_.insert(process); }

  // Adds a reader of `topic`, or of all topics if that is empty. It starts at the oldest retained
  // event, or else where its first cursor or event shows.
  ReaderId add_reader(std::string name, std::string topic, bool from_oldest);
  void on_delivery(ReaderId id, const order::Delivery& delivery, const order::Cursor& cursor);
  // The reader must receive the events of other orders that are published after this call.
  void on_listening(ReaderId id);
  // The reader resumes at its cursor. Only the same process can resume the events of other orders.
  void on_resume(ReaderId id, bool same_local_log);
  // A named reader resumes between its last acknowledged commit and its last attempted one. Its
  // start counts as a commit.
  void on_resume_named(ReaderId id, const order::Cursor& acknowledged,
                       const order::Cursor& attempted);
  // No further delivery is expected.
  void retire(ReaderId id) { reader(id).retired = true; }
  // Returns true if each reader of the event's topic has received it, or a gap that covers it.
  bool all_passed(const std::string& name) const;
  // Returns the readers of `group` whose position is before an acknowledged event of their topic.
  Problems behind(order::GroupId group) const;
  // Every reader must receive the events that are published from now on, and no total order gap.
  void on_faults_ended() { first_clean_call_ = calls_.size(); }

  // Returns the deliveries that are still due.
  Problems missing() const;
  // Returns the violations that no further delivery can repair.
  Problems violations(const Histories& histories) const;

 private:
  using Place = std::pair<order::GroupId, Position>;
  using Calls = std::set<std::size_t>;
  struct Published : Call {
    Calls predecessors = {};
    std::optional<Instant> acknowledged = {};
    bool refused = false;
    std::optional<Place> place = {};  // if this call itself was sequenced
  };
  // A reader's move to its next event, or to the end of a gap.
  struct Step {
    order::GroupId group{};
    Position floor, from;  // the event must follow `floor`, and skip none after `from`
    Position to;
    bool from_oldest = false, from_commit = false, gap = false;
  };
  struct Reader {
    std::string name, topic;
    bool from_oldest = false, retired = false;
    std::map<order::GroupId, Step> next = {};
    std::vector<Step> steps = {};
    Calls sequenced = {};
    // The state of the other orders, which belongs to one process.
    struct Local {
      Calls received, overtaken;
      std::size_t first_due_call = SIZE_MAX;
      std::map<std::string, std::uint64_t> timestamps;  // of the last time order event, by topic
      bool has_gap = false;
    } local = {};
    std::set<std::string> tentative = {};  // names

    bool reads(std::string_view other) const { return topic.empty() || topic == other; }
  };

  Reader& reader(ReaderId id) { return readers_[std::to_underlying(id)]; }
  void place(std::size_t call, Place at);
  void step(Reader& reader, const order::Delivery& delivery);
  void on_local_event(Reader& reader, std::size_t call, const order::Delivery& delivery);
  void check_step(const Reader& reader, const Step& step, const History& history,
                  Problems& out) const;
  void check_pair(const Published& first, const Published& second, const History& history,
                  Problems& out) const;

  std::vector<Published> calls_;
  std::map<std::string, std::size_t, std::less<>> by_name_;
  std::map<Place, std::size_t> by_place_;
  std::vector<Reader> readers_;
  std::set<ProcessId> exited_;
  std::size_t first_clean_call_ = SIZE_MAX;
  Problems problems_;
};

}  // namespace starling::sim
