// Roster: the directories and sequencers of the fleet, as every agent knows them.
//
// A member of the backbone reads them from its table. The first bridge broadcasts each change in
// its cell. Any other agent also calls a bridge at its start, every few minutes, and when another
// sender disagrees. The roster reports sequencers to the member's services. Control thread only.
#pragma once

#include <set>

#include "node/fleet/calls.h"
#include "node/fleet/roll_call.h"

namespace starling::fleet {

class Roster final : member::Service {
 public:
  static constexpr Duration refresh_interval = std::chrono::minutes(5);

  // The arguments must outlive the roster.
  Roster(Topology& topology, Channels& channels, RollCalls& roll_calls);
  ~Roster() override { topology_.cell().detach(*this); }

  // Returns the gossip addresses of the live directories, those of the agent's zone first. Each
  // agent has its own order, which spreads the load. Without any, returns those that have lost only
  // the backbone.
  const std::vector<Endpoint>& directories() const { return directories_; }
  // Returns true if there is no live directory, but this run has listed one.
  bool has_lost_directories() const { return has_had_directory_ && directories_.empty(); }
  // Returns the gossip address of a listed member of another cell.
  std::optional<Endpoint> address_of(std::string_view name) const;
  bool lists(std::string_view name) const { return rows_.contains(name); }
  // On the backbone, returns the listed members that it has reaped although they respond, as failed
  // rows from encode_row().
  std::vector<std::string> reaped_rows() const;
  // See member::FleetLink.
  bool overrules(const events::Member& event) const;

 private:
  using Rows = std::map<std::string, std::string, std::less<>>;  // encode_row() by name

  void on_member(const events::Member& event) override {
    if (topology_.connected()) release_topics(std::string(event.name));
  }
  bool take(const events::User& event) override;
  std::string loading() const override;
  void on_backbone_member(const events::Member& event);
  // Calls a member that the backbone has failed, for as long as it responds. A sequencer has its
  // events::Member::number.
  void call_roll(const Contact& member, std::optional<std::uint32_t> sequencer, Duration interval);
  // With `responds`, a failed row is still a directory, and a failed sequencer is alive.
  void list(member::MemberView row, bool responds);
  void notify_sequencer(const events::Member& event);
  // Returns the address of a live member of the cell that has failed on the backbone as a
  // sequencer, and does not claim to be one.
  std::optional<Endpoint> former_sequencer(std::string_view name) const;
  // Forces the leave of such a member from the backbone, so that a standby need not wait for it.
  void release_topics(const std::string& name);
  void publish();
  bool follows_first_bridge() const;
  void fetch();
  void receive(Bytes encoded);
  void apply(Rows rows);
  void report(const std::string& encoded_row, MemberEventKind change);
  void sort_directories();

  Topology& topology_;
  Channels& channels_;
  RollCalls& roll_calls_;
  std::map<std::string, RollCall> doubted_;    // see call_roll()
  std::map<std::string, RollCall> releasing_;  // see release_topics()
  Rows rows_, on_backbone_;
  std::vector<Endpoint> directories_;
  std::optional<Endpoint> source_;  // the bridge that has last sent its roster
  Instant refresh_at_{};
  bool loaded_ = false, has_had_directory_ = false;
  bool announced_ = false;  // this agent is the first bridge, and has broadcast rows_
  CallServer server_;
  std::unique_ptr<Call> call_;
  member::Timer fetch_, publish_;
  member::CallbackHandle roles_, bridges_, backbone_, backbone_rows_;
};

}  // namespace starling::fleet
