// Applies a stream message to the shard while the message is being read.
//
// protocol/memberlist sections 7.2 and 10.6, protocol/serf section 7. Entries are merged as they
// arrive, in bounded memory. Each entry is an update that gossip could also have delivered, so a
// truncated stream does no harm. Merging stops at the first entry whose protocol versions are
// incompatible with the cluster. The request still gets a response, as in memberlist.
#pragma once

#include "core/stream/inbound.h"
#include "core/sync/state.h"

namespace starling {

// Exists for one step of one session. State that spans steps is stored in the Session.
class MergeSink final : public InboundSink {
 public:
  MergeSink(SyncState& sync, Instant now, Session& session)
      : sync_(sync), shard_(sync.shard), now_(now), session_(session) {}

  bool on_push_pull_header(const PushPullHeader& header) override;
  bool on_node(const NodeState& state) override;
  bool on_user_state(Bytes part) override;
  bool on_user_message_header(const UserHeader& header) override;
  bool on_user_bytes(Bytes part) override;
  bool on_ping(const Ping& ping) override;
  bool on_ack(const Ack& ack) override;
  bool on_error_message(const ErrorMessage& message) override;
  bool on_liveness_hello(const LivenessHello& message) override;
  void expect_nodes(std::span<const NodeState> nodes) override;

  // Callbacks of the Serf state reader (see SerfStateSink).
  void on_member_clock(LamportTime time);
  void on_event_clock(LamportTime time);
  void on_query_clock(LamportTime time);
  void on_left_member(std::string_view name);
  void on_status(std::string_view name, LamportTime time);
  void on_event(const UserEvent& event);

 private:
  bool admits(const NodeState& state);
  void pass_on(const NodeState& state);

  SyncState& sync_;
  ShardState& shard_;
  Instant now_;
  Session& session_;
};

// Records that a received push/pull state lists the member as left. `epoch` identifies that state
// (Session::epoch).
void list_as_left(SyncState& sync, std::uint32_t epoch, std::string_view name, NameHash hash);
// A member's status time, as listed in a state.
struct ListedStatus {
  std::string_view name;
  NameHash hash;
  LamportTime time;
};
void apply_listed_status(SyncState& sync, Instant now, std::uint32_t epoch,
                         const ListedStatus& status);
// Applies the status time of a member that a peer does not list as left.
void apply_listed_join(SyncState& sync, Instant now, const ListedStatus& status);
// Applies the status time of a member that a peer lists as left.
void apply_listed_leave(SyncState& sync, Instant now, const ListedStatus& status);

}  // namespace starling
