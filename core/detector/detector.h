// Detector: the failure detector of one shard. This is the only header that other directories use.
//
// It has four sources of evidence, and each ends in a suspect or dead message:
// - SWIM probes of random members (probe.h) and their suspicions (suspicion_timeout.h);
// - heartbeats to the ring successors that have a detection time (heartbeat.h);
// - liveness connections, which close when a process exits (liveness_dial.h);
// - the failure of another member at the same address (host_failure.h).
// A quorum probe (quorum_probe.h) precedes every broadcast verdict, and urgent.h and deaths.h
// spread it.
//
// The detector owns its state (state.h), a range of timers, and its messages between shards
// (messages.h). Its decisions are the pure functions of rules.h. It reads and changes the member
// table through core/membership, and learns of changes as the shard's ShardListener. Owned by
// ShardImpl; every function runs on the shard's thread.
#pragma once

#include "core/api/explanation.h"
#include "core/detector/probe.h"
#include "core/detector/state.h"
#include "wire/extension.h"

namespace starling {

class Detector final : private ShardListener {
 public:
  // Returns the number of timers, and of arena bytes, that a detector needs.
  static std::uint32_t timer_count(const CapacityOptions& capacity);
  static std::size_t footprint(const EngineOptions& options);

  // Becomes the listener of `shard`, which must outlive the detector. Uses timer_count() timer ids
  // from `first_timer` on.
  Detector(Arena& arena, ShardState& shard, const DetectorDependencies& uses,
           std::uint32_t first_timer);
  Detector(const Detector&) = delete;
  Detector& operator=(const Detector&) = delete;

  // Arms the periodic timers. Call once, after the first member is hosted.
  void start(Instant now);
  // Handles one of the detector's timers. At least packets_per_timer() tx buffers must be free.
  void on_timer(Instant now, TimerId id);
  std::size_t packets_per_timer() const { return probe_packets_max(state_.shard); }
  // Call at the end of each poll. Sends the updates that became urgent during the poll.
  void end_poll(Instant now);

  // Executes a commands::PingMember that has `datagram` set.
  void ping(Instant now, std::uint64_t request_id, const commands::PingMember& command);
  // Executes a commands::ConfirmFailure for a member that this shard owns.
  void confirm_failure(Instant now, const commands::ConfirmFailure& command);

  // Handlers for memberlist's probe messages. `from` is the source of the datagram.
  void on_ping(Instant now, const Ping& ping, const PingOrigin& origin);
  void on_indirect_ping(Instant now, const IndirectPing& ping, const PingOrigin& origin);
  void on_ack(Instant now, const Ack& ack, const Endpoint& from);
  void on_nack(const Nack& nack);
  // Handles a peer's dead message about a member that this shard owns.
  void on_dead(Instant now, const Dead& dead);
  // Shard 0 only.
  void on_progress(Instant now, const ProgressReport& report);
  // Returns false if the stream is not a liveness connection.
  bool on_stream(Instant now, const StreamEvent& event);
  // Handles the record of a shard_messages::Detector or DetectorBulk.
  void on_shard_message(Instant now, ShardId from, Bytes record);

  // Fills in the detection time and the heartbeat fields for the member in `slot`.
  void explain(Slot slot, Explanation& explanation) const;

 private:
  void on_member_alive(Instant now, Slot slot, const AliveChange& change) override;
  void on_versions_changed(Slot slot) override;
  void on_member_gone(Instant now, Slot slot, bool confirmed) override;
  void on_suspicion_deadline(Instant now, Slot slot, Instant ends) override;
  void on_suspicion_end(Instant now, Slot slot) override;
  void on_unhost(Hosted& member) override;
  void on_stream_ping_acked(Instant now, SequenceNumber sequence) override;
  bool on_liveness_hello(const LivenessStream& stream) override;
  void on_key_removed() override;

  void on_fixed_timer(Instant now, DetectorTimer id);

  DetectorState state_;
};

}  // namespace starling
