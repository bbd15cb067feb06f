// Locator: finds the incidents of one cluster, cell or backbone. It only reads the failure
// detector's results, so it never changes a verdict.
//
// It does nothing until a member fails or a path is degraded. After each change it then reads the
// member list in batches, and calls localize(). Control thread only.
#pragma once

#include "node/incidents/list.h"
#include "node/incidents/path_gossip.h"

namespace starling::incidents {

class Locator final : member::Service {
 public:
  struct Options {
    // On the backbone, cells take the place of racks, and report their hosts themselves.
    Source source = Source::cluster;
    std::uint64_t seed = 0;
    Duration hold_min{};  // of any finding
    // On the backbone, returns the members of a cell according to one of its bridges.
    std::function<std::uint64_t(const member::MemberView&)> cell_size = {};
  };
  // The references must outlive the locator. Create it before the first poll of the member.
  Locator(member::Member& member, List& list, Options options);
  ~Locator() override { member_.detach(*this); }

  // Returns the traces that the engine must report.
  static TraceSet traces();
  // Returns true if a suspect other than the member explains its degraded path from `observer`.
  bool explains(std::string_view observer, std::string_view member) const;
  // Returns the factor for the hold time of a failed host, whose neighbors may fail a little later.
  int patience_for(const member::MemberView& row) const;
  // Returns true while this member is isolated, and has yet to declare its silent peers failed.
  bool lacks_majority() const { return isolated_ && context_.host.now() < no_majority_until_; }
  // On the backbone, returns the cells that are not `cell-down` although they may have no bridge.
  const std::set<std::string, std::less<>>& left_cells() const { return left_cells_; }
  // Tells the cell whether this bridge is cut off from the backbone, as a path to itself. Repeat
  // `true` at each path_report_interval.
  void share_cut_off(bool cut_off) {
    gossip_.report(member_.name(), cut_off ? PathState::unreachable : PathState::healthy, false);
  }
  // Reports that a result of Options::cell_size may have changed.
  void on_cell_size() { has_findings_ ? schedule() : void(); }
  // Examines the member's rows again soon. Call it for rows that its engine has not reported.
  void schedule();
  // Reports that a silent peer has responded, or that a majority or its own kernel has confirmed
  // its failure.
  void on_response(std::string_view name);

  // After each evaluation, reports the addresses of the members that share `true`.
  std::function<void(std::span<const Endpoint>)> on_cut_off = [](auto) {};
  // Returns true if a majority outside the cluster is on this member's side of a peer's silence.
  std::function<bool(std::string_view silent)> is_supported = [](auto) { return false; };

 private:
  struct Census;

  void on_member(const events::Member& event) override;
  void on_trace(const events::Trace& trace) override;
  bool take(const events::User&) override { return false; }
  void track_left_cells(const events::Member& event);
  void on_no_majority(std::string_view silent);
  void on_plain_probe(std::string_view name, bool acked);
  void on_verdict(const events::Trace& trace);
  void evaluate();
  void conclude(const Census& census);
  void describe(const Census& census, const Finding& finding, std::vector<Incident>& out) const;
  Incident isolation(std::string_view evidence) const;
  std::string_view own_cell() const;
  member::MemberView row_of(const Census& census, std::size_t host) const;

  member::Member& member_;
  member::Context& context_ = member_.context();
  List& list_;
  const Options options_;
  PathGossip gossip_{member_, options_.seed, [this] { schedule(); }};
  // The peers that this member has lost without a majority. It is isolated while they are half of
  // all hosts, or until the time below, which each failed probe extends.
  std::set<std::string, std::less<>> silent_;
  Instant no_majority_until_ = Instant::min();
  Instant majority_at_ = Instant::min();  // the last verdict of this member that had one
  std::set<std::string> unanswered_;      // in memberlist mode, the peers probed since the last ack
  bool isolated_ = false;
  // The cells whose latest departure was a leave. Their failed bridges were replaced before that.
  std::set<std::string, std::less<>> left_cells_;
  std::map<std::string, std::string, std::less<>> causes_;  // of failures whose event follows
  std::set<std::uint64_t> explained_;                       // by sample_key()
  std::shared_ptr<Census> census_;                          // while the list is read
  bool has_findings_ = false, changed_ = false;             // since that reading began
  Instant next_evaluation_{};
  member::Timer evaluate_{context_, [this] { evaluate(); }};
};

}  // namespace starling::incidents
