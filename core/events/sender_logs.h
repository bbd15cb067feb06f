// SenderLogs: reliable broadcast of user events between starling peers, for one shard. This is the
// only header that other directories use.
//
// Each node appends its events to a numbered log (append.h). A tree that is computed from the
// member list carries the log's packets (relay.h). Members request the packets that they miss
// (repair.h), and compare log heads to find those that they do not know of (heads.h). A member
// delivers each sender's events once and in order, or delivers a gap with their number (deliver.h).
// Flow control holds the sender back for slow members (flow_control.h), and congestion control for
// slow links (core/transport). Serf members receive copies by gossip (serf_copies.h). A node that
// ends passes its log to a peer that stays (custody.h). Restarts and reverts begin a new log
// (runs.h). Fleet logs also reach other cells (cells.h).
//
// A log belongs to the shard that owns its sender's row. The component owns its state (state.h), a
// range of timers and its messages between shards (messages.h). It sends data only at the end of a
// poll, with the tx buffers that the other protocols have left. Owned by ShardImpl; every function
// runs on the shard's thread.
#pragma once

#include "core/api/commands.h"
#include "core/events/state.h"

namespace starling {

class SenderLogs final : private LogListener {
 public:
  // Returns the number of timers, and of arena bytes, that the component needs.
  static std::uint32_t timer_count(const CapacityOptions& capacity);
  static std::size_t footprint(const EngineOptions& options);

  // Becomes the log listener of `shard`, which must outlive this object. Delivers through
  // `log_ring`, and uses timer_count() timer ids from `first_timer` on.
  SenderLogs(Arena& arena, ShardState& shard, EventGossipState& event_gossip, RingWriter log_ring,
             std::uint32_t first_timer, Instant start);
  SenderLogs(const SenderLogs&) = delete;
  SenderLogs& operator=(const SenderLogs&) = delete;

  // False if digests are disabled. The node is then a Serf peer to all others.
  bool enabled() const { return state_.shard.digests.has_value(); }

  // Appends an event whose size has been checked, and completes its command. Returns false if a
  // limit or the size of a batch was reached; the caller must then pass the same command first in
  // the next batch. Shard 0 only.
  bool append(Instant now, std::uint64_t request_id, const commands::UserEvent& command);
  // Ends a batch of append() calls. Returns true if its last event is waiting for a limit.
  bool end_batch(Instant now);
  // Executes commands::FinishEvents. The caller must append no further event once finishing() is
  // true. Shard 0 only.
  void finish(Instant now, std::uint64_t request_id);
  bool finishing() const { return finishing_; }
  // Execute commands::OfferLogs and SetCellBranch. Shard 0 only.
  void offer(Instant now, std::uint64_t request_id);
  void set_branch(Instant now, std::uint64_t request_id, const commands::SetCellBranch& command);
  // Call before a join. A node that has never had a peer will not deliver events before `now`.
  void on_join(Instant now);

  // Handles a message of wire/log_messages.h, including its type byte, or forwards it to its shard.
  // `fleet` is true if it had the fleet's label.
  void on_message(Instant now, Bytes message, const Endpoint& from, bool fleet = false);
  // Receives the messages about the log heads.
  Comparison& comparison() { return state_.comparison; }
  const TreeTable& tree() const { return state_.tree; }
  const TreeTable& cells() const { return state_.cells; }
  // Handles the record of a shard_messages::Logs.
  void on_shard_message(Instant now, ShardId from, Bytes record);
  void on_timer(Instant now, TimerId id);

  struct PollEnd {
    Instant next_due = Instant::max();  // for work that has no timer
    bool delivered = false;             // the log ring has new records
  };
  // Call at the end of each poll. Delivers, relays, repairs and reports.
  PollEnd end_poll(Instant now);

 private:
  void on_row_changed(Slot slot) override;
  void on_serf_copy(Instant now, Bytes position) override;
  void on_peer_event_clock() override;
  void on_cell_changed(Instant now) override;
  std::optional<Endpoint> peer_after(std::uint32_t& cursor) const override;

  void apply(Instant now, Bytes message, const Endpoint& from, bool fleet);
  Instant continue_finish(Instant now);
  Instant serve(Instant now, SenderLog& log);

  LogState state_;
  OwnLog* batch_ = nullptr;
  bool finishing_ = false;
  std::uint64_t finish_request_id_ = 0;  // of the waiting command; 0 if none
  Instant finish_until_{}, finish_retry_at_{};
  std::uint32_t known_peers_ = 0;  // log peers at the end of the previous poll
};

}  // namespace starling
