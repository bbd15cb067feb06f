// Event gossip: the user events that spread without a sender log, and the Serf copies of the
// others. This is the only header that other directories use; see state/component.h.
//
// It deduplicates events (user_events.h), delivers them in Lamport order (lamport_order.h), and
// pushes them to starling peers (rounds.h). It requests the events that a peer announces
// (event_fetch.h) or that leave a gap (event_repair.h), and traces how an event spread
// (event_trace.h). Shard 0 holds the events; the other shards only send to the members that they
// own.
#pragma once

#include <variant>

#include "core/api/commands.h"
#include "core/state/component.h"
#include "wire/extension.h"
#include "wire/messages.h"
#include "wire/serf_messages.h"

namespace starling {

struct EventGossipState;

ComponentNeeds event_gossip_needs(const EngineOptions& options);
Component<EventGossipState> make_event_gossip(const ComponentSetup& setup);
void on_shard_message(EventGossipState& event_gossip, Instant now, ShardId from, Bytes record);
// The function of core/sync that the caller must now call: repair_events() or survey_events().
enum class EventSync : std::uint8_t { none, repair, survey };
[[nodiscard]] EventSync on_timer(EventGossipState& event_gossip, Instant now, TimerId id);

// ---- user_events.cc -----------------------------------------------------------------------------

// Returns true if the event is new and should be gossiped.
bool apply_user_event(EventGossipState& event_gossip, Instant now, const UserEvent& event,
                      EventSource source);
// Applies an event from a datagram, and passes it on if it is new. `message` is as for
// spread_event.
void receive_user_event(EventGossipState& event_gossip, Instant now, const UserEvent& event,
                        Bytes message, EventSource source);
// Returns a stored event's parts, copied into `buffer`, with the current age of a Serf copy.
using EventPartsBuffer = std::array<std::byte, event_parts_bytes_max>;
Bytes parts_to_send(Instant now, const EventBuffer::Event& event, EventPartsBuffer& buffer);
// Stores the Serf copy of an event from a sender log, without delivering it. Returns true if it is
// new. `hops` is for traces.
bool store_log_event(EventGossipState& event_gossip, Instant now, const UserEvent& event,
                     EventSource source, std::uint8_t hops);
// Whether `event` is the Serf copy of an event in a sender log, and this node receives such logs.
bool is_serf_copy(const ShardState& shard, const UserEvent& event);

// ---- lamport_order.cc ---------------------------------------------------------------------------

// Delivers the events that are not behind a gap. Called at the end of each poll.
void deliver_user_events(EventGossipState& event_gossip, Instant now);

// ---- rounds.cc ----------------------------------------------------------------------------------

// Starts forwarding a new event that apply_user_event has accepted. `message` is the event as
// received, without memberlist's type byte. `is_local` is true if this node originated the event.
void spread_event(EventGossipState& event_gossip, Instant now, const UserEvent& event,
                  Bytes message, bool is_local);
// Called at the end of a poll. Starts a round if a new event can be sent immediately.
void event_gossip_tick(EventGossipState& event_gossip, Instant now);
// gossip_part encodes the event part that carries `rule` into `buffer`. The result is empty for the
// default rule.
using GossipPartBuffer = std::array<std::byte, 2 + gossip_part_bytes>;
Bytes gossip_part(StopRule rule, GossipPartBuffer& buffer);
// Gossips an event whose size has been checked, and completes its command. Shard 0 only.
void gossip_user_event(EventGossipState& event_gossip, Instant now, std::uint64_t request_id,
                       const commands::UserEvent& command);

// ---- event_fetch.cc -----------------------------------------------------------------------------

// Returns the checksum of the recent events that pings and acks carry. Callable on any shard.
std::uint32_t recent_events_sum(const ShardState& shard);
// Handles the event checksum `sum` received from `peer`. Callable on any shard.
void on_peer_event_checksum(EventGossipState& event_gossip, const Endpoint& peer,
                            std::uint32_t sum);
// Reconciles the recent events with `peer`, in both directions.
void compare_events_with(EventGossipState& event_gossip, const Endpoint& peer);
// Records that this node can now distinguish events from before its join from later ones, because a
// push/pull has happened or was due. Until then the node compares no events: a
// new node lacks all past events, so it would fetch them and deliver them as new.
void set_past_known(EventGossipState& event_gossip);
// Drops the events of a former cell. The next join then ignores old events. Shard 0 only.
void forget_past(EventGossipState& event_gossip);
// Records the start of a join. With `ignore_old`, the first event clock received determines which
// events are old, even if it comes from a member other than the one being joined.
void on_join_started(EventGossipState& event_gossip, bool ignore_old);
// Returns whether a join with `ignore_old` is still waiting for that event clock.
bool is_ignoring_old_events(const EventGossipState& event_gossip);
// Returns the cluster's event clock at this node's first join, or 0 before that join.
LamportTime event_clock_at_join(const EventGossipState& event_gossip);
struct EventClockUse {
  bool enter_time = false;  // adopt the clock, because the application chose the peer
  bool ignore_old = false;  // deliver no event before it
};
// Applies a peer's event clock, which separates old events from new ones.
void apply_event_clock(EventGossipState& event_gossip, Instant now, LamportTime time,
                       EventClockUse use);
// Handles an extension message about events. Shard 0 only.
using EventMessage =
    std::variant<EventIHave, EventIWant, ComparisonMessage, TraceRequest, TraceResponse>;
void apply_event_message(EventGossipState& event_gossip, Instant now, const Endpoint& from,
                         SyncCookie cookie, const EventMessage& message);

// ---- event_repair.cc ----------------------------------------------------------------------------

// Makes one repair attempt with the member `name` at `peer`. Returns false if it needs a stream.
bool repair_without_stream(EventGossipState& event_gossip, std::string_view name,
                           const Endpoint& peer);

// ---- event_trace.cc -----------------------------------------------------------------------------

// Executes commands::TraceEvent. Shard 0 only.
void trace_event(EventGossipState& event_gossip, Instant now, std::uint64_t request_id,
                 const commands::TraceEvent& command);

}  // namespace starling
