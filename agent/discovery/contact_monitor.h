// ContactMonitor: detects that the agent has lost contact with most peers, and selects the failed
// members that discovery then retains. docs/guides/service-discovery.md states the rules.
//
// Fed by engine traces and member events. Traces may be dropped, so each observation expires. Holds
// at most one entry per member in each table. Owned by Discovery; control thread only.
#pragma once

#include <map>
#include <set>

#include "agent/base/member_names.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent {

class ContactMonitor {
 public:
  using Row = std::uint32_t;  // of the MembersMirror

  // Times, in probe intervals.
  static constexpr int recent_probes = 120;    // lifetime of a suspicion or an unconfirmed failure
  static constexpr int no_quorum_probes = 30;  // lifetime of a quorum probe without a majority
  static constexpr int recovery_probes = 90;   // for members to return: three reconnect intervals
  // After this long in contact with only a minority, the monitor releases the retained members.
  static constexpr int minority_probes = 900;
  // Failed probes of this many addresses in a row indicate isolation, long before most peers are
  // suspected.
  static constexpr int failed_probes_min = 5;

  // `members` must outlive the monitor. Members at the address `own` are not peers. If
  // `cell` is set, only its members are peers, and `retains_remote` selects those of other cells.
  ContactMonitor(MembersMirror& members, const Endpoint& own, Duration probe_interval,
                 const MembersMirror* cell = nullptr, std::function<bool(Row)> retains_remote = {});
  ContactMonitor(const ContactMonitor&) = delete;
  ContactMonitor& operator=(const ContactMonitor&) = delete;

  // Call for each engine event, after the mirror has applied it.
  void apply(const Event& event);
  // Records that a majority or a process exit has confirmed a failure, which may yet be reported.
  void confirm_failure(Instant now, Row row);
  // Call about once per second. `hosted` counts the live members of this agent, including itself.
  void tick(Instant now, std::size_t hosted);

  // Whether contact is lost, or failed members are still retained.
  bool stale() const { return contact_lost_ || !retained_.empty(); }
  bool retains(Row row) const {
    return retained_.contains(row) || (retains_remote_ && retains_remote_(row));
  }
  std::size_t retained() const { return retained_.size(); }
  // Notified when retains() changes for a failed member.
  CallbackList<Row>& changes() { return changes_; }

 private:
  void on_trace(Instant now, const events::Trace& trace);
  void evaluate(Instant now, bool periodic);
  bool most_addresses_are_silent() const;
  void release_all();

  const MembersMirror& members_;
  const MembersMirror& peers_;
  const Endpoint own_;
  const Duration interval_;
  const std::function<bool(Row)> retains_remote_;
  std::size_t hosted_ = 1;
  // Each value is the time of the observation.
  std::map<Row, Instant> suspected_;
  std::map<Row, Instant> unreachable_;  // observed members with that PathState
  std::map<Row, Instant> confirmed_;    // by a majority or a process exit; the member event follows
  std::map<Row, Instant> unconfirmed_;  // recently failed, and not retained
  std::set<Row> retained_;
  bool contact_lost_ = false;
  std::set<Endpoint> failed_probes_;  // since the last ack
  Instant no_quorum_until_{}, last_ack_{}, last_lost_{}, minority_since_{};
  CallbackList<Row> changes_;
  CallbackHandle subscription_;
};

}  // namespace starling::agent
