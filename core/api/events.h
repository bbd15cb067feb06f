// Events: everything that a shard reports to the application, serialized through a byte ring.
//
// The application reads events with the EventReader. An event struct's `views` member lists the
// fields that point into the ring. While the ring is full:
//
// - Done, Stats and QueryDone are never lost. They are queued, and the engine executes no further
//   command until they are delivered.
// - Member is never lost. Each event carries the member's full row, so the application can mirror
//   the member list from these events alone. Delayed events about one member are merged into one
//   with the newest content; a join followed by an update is reported as a join.
// - JoinProgress is delayed, and then has the newest content.
// - QueryAck, QueryResponse and DeliveryReport are dropped once many of them are queued.
// - User is never lost without a Gap. Events from sender logs have a ring of their own. While it is
//   full they stay in their logs, and flow control slows their senders down.
// - Query, DirectMessage, Message, PeerState and Trace are dropped and counted. The sender of a
//   reliable Message receives an error.
// - Conflict is dropped, and is reported again on the next conflicting claim.
#pragma once

#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "core/api/counters.h"
#include "core/base/record.h"
#include "core/base/ring.h"
#include "core/base/time.h"
#include "core/serf/member_event.h"
#include "core/serf/stop_rule.h"
#include "wire/base/types.h"
#include "wire/digest_summary.h"
#include "wire/extension.h"

namespace starling {

// The outcome of a command. `number`, `text` and `error` refer to the fields of events::Done.
enum class CommandResult : std::uint8_t {
  ok,
  refused,       // connection failed (`number` is the errno), or response not allowed (see `text`)
  timed_out,     // the peer did not respond before the deadline
  peer_error,    // the peer returned the error in `text`
  bad_response,  // the peer's response could not be decoded: see `error` and `text`
  versions,      // protocol versions do not overlap
  not_alive,     // the node is leaving or has left
  leave_in_progress,  // a leave has already started
  broadcast_timeout,  // the broadcast was not sent within SerfOptions::broadcast_timeout
  too_large,          // `text` is the error message; `number`, if not 0, the limit in bytes
  not_hosted,         // no hosted member has this name
  name_taken,         // a live member already has this name
  no_capacity,        // a capacity limit was reached; `text` names it
  key_refused,        // the keyring is unchanged; `text` gives the reason
  already_responded,  // Respond: this member has already responded to the query
  too_late,           // Respond: the query has expired or was evicted by newer ones
  hosting_full,       // Host: CapacityOptions::hosted_max is reached
  no_recipient,       // DirectMessage, SendMessage: no matching live peer
  wrong_protocol,     // the command is not available with EngineOptions::protocol
  not_admitted,       // Join: MemberlistOptions::admit refused all members of the peer's cluster
};
// Returns a static error message for `result`.
std::string_view to_text(CommandResult result);

// The kinds of diagnostic events, for logs and traces. Quoted names are fields of events::Trace.
enum class TraceKind : std::uint8_t {
  probe,               // a ping was sent to `name`
  probe_acked,         // `number`: round-trip time in ns
  probe_indirect,      // no direct ack from `name`; `number`: relays asked
  probe_stream_acked,  // `name` acked only the TCP fallback ping
  probe_failed,        // `name` acked no ping
  suspect_started,     // `from` suspects `name`; `number`: incarnation
  suspect_confirmed,   // `from` also suspects `name`; `number`: confirmations
  suspect_timed_out,   // this node declared `name` dead; `number`: confirmations
  refuted,             // this node sent a refutation; `number`: the new incarnation
  member_alive,        // SWIM state of `name` became alive; `number`: incarnation
  member_dead,         // `from` declared `name` dead; `number`: incarnation
  member_left,         // `name` left; `number`: incarnation
  member_reaped,       // `name` was removed from the node list
  conflict,            // `endpoint` also claims `name`; `number`: 1 if hosted here
  alive_ignored,       // alive message for `name` was not fully applied; `text`: reason
  packet_dropped,      // `error` in a packet from `endpoint`; `name`: the packet's label
  message_dropped,     // `error` from `endpoint`, or a ping to `name`, which is not hosted here
  stream_failed,       // `error` or errno `number` with `endpoint`; `name`: wrong label
  stale_envelope,      // input from `endpoint` was dropped; `number`: its age in seconds, signed
  clock_disputed,      // `endpoint` is `number` seconds ahead, signed; `text`: the consequence
  clock_wrong,         // the wall clock is `number` seconds ahead of the cluster time, signed
  clock_set_back,    // the cluster time went back by `number` seconds, so envelopes can be replayed
  push_pull_sent,    // push/pull to `endpoint` finished; `number`: nodes received
  push_pull_served,  // `endpoint` requested a push/pull; `number`: nodes received
  push_pull_refused,  // the remote state was not merged; `text`: reason
  sync_ended,         // a pull from `endpoint` ended; `text`: its outcome
  health_changed,     // `number`: the new health score
  queue_warning,      // `text`: queue name; `number`: queue depth
  intent_refuted,     // a join intent refuted a stale leave intent for a hosted member
  event_dropped,      // a user event was too old; `number`: its Lamport time
  query_seen,         // the new query `name` was seen
  reply_received,     // a query ack or response was received from `from`
  reply_unmatched,    // a reply matched no query; `text`: reason; `number`: Lamport time
  reply_relayed,      // a query ack or response was relayed to `endpoint`
  flap,               // `name` rejoined shortly after failing
  reconnect,          // reconnecting to the failed member `name` at `endpoint`
  query_for_others,   // the query `name` was seen, but matches no hosted member
  quorum_result,      // quorum probe of `name`; `text`: result; `number`: voters responding
  heartbeat_failed,   // `name` failed by heartbeat timeout; `number`: voters responding
  host_failed,        // `name` failed because its host is unreachable
  heartbeat_resumed,  // `name` acks heartbeats again; `number`: the gap in ns
  // like heartbeat_resumed, but without dry-run mode `name` would have been marked failed
  dry_run_failure,
  // The path to `name` is degraded (core/api/detection.h). `text`: its PathState; `number`: the
  // detection time in effect in ns, or 0 if only SWIM applies; `endpoint`: the relay, if indirect
  path_degraded,
  process_ended,     // `name` failed because its machine refuses connections to it
  path_recovered,    // the path to `name` is healthy again, or this node no longer observes `name`
  member_refused,    // no space for the new member `name` at `endpoint`; `number`: refusals so far
  payload_dropped,   // message or state of `number` bytes from `endpoint`; `text`: reason
  transfer_stalled,  // a sender log makes no progress towards `endpoint`; `text`: the likely cause
  path_narrow,       // the path to `endpoint` carries fragments, but not whole packets
  run_reverted,      // `endpoint` knows a later state of this run; `number`: events sent again
  backfill_incomplete,  // the custodian at `endpoint` lacks `number` packets of a log
  quorum_short,         // a round of the quorum probe of `name` had no majority; `number`: its ns
};
// Returns the static, hyphenated name of `kind`.
std::string_view to_text(TraceKind kind);
// Returns the bit for `kind` in a TraceSet.
constexpr std::uint64_t trace_bit(TraceKind kind) {
  return std::uint64_t{1} << static_cast<unsigned>(kind);
}

// A payload that stays in the engine's memory instead of being copied into the ring. Applications
// ignore it: EventReader sets the event's `payload` to `bytes`, and ends the loan after the
// callback.
struct PayloadLoan {
  Bytes bytes;
  std::uint32_t* active = nullptr;  // accessed atomically; nullptr if the payload is in the ring
};

namespace events {

// A change to a member, with the member's full row. Also reported for hosted members.
struct Member {
  // The Serf event type. nullopt if only `status` or `time` changed, such as from alive to leaving:
  // Serf shows such a change in its member list but raises no event.
  std::optional<MemberEventKind> change;
  MemberStatus status = MemberStatus::none;
  // The member's index, below Engine::member_index_limit(). It does not change until the member is
  // reaped, so the application can index its own arrays with it.
  std::uint32_t number = 0;
  LamportTime time{};  // Lamport time of the last status change
  Endpoint endpoint;
  Versions versions;
  std::string_view name;
  Bytes meta;  // encoded tags
  static constexpr auto views = std::tuple(&Member::name, &Member::meta);
};

// The name of test load. It marks gossiped and ordered events, which have no flag for that.
inline constexpr std::string_view benchmark_name = "_starling_bench";

// A user event, from a peer or from this node.
struct User {
  LamportTime time{};
  bool coalesce = false;  // the sender allows coalescing with events of the same name
  bool repeated = false;  // an earlier copy without the stamp was already delivered
  std::string_view name;
  Bytes payload;
  Bytes stamp;             // ordering metadata (wire/stamp.h); empty for an unordered event
  bool benchmark = false;  // test load; see commands::UserEvent::benchmark
  // hash_name() of the sender's EngineOptions::name. 0 if the event arrived by gossip.
  std::uint64_t sender = 0;
  bool auxiliary = false;  // not a user event; see commands::UserEvent::auxiliary
  bool log_only = false;   // no copy of it can arrive by gossip or push/pull
  bool past = false;       // sent before this engine started; see EventOptions::joined_at
  bool fleet = false;      // see commands::UserEvent::fleet
  // Differs between equal events of sender logs, and is the same after a restart. Otherwise 0.
  std::uint64_t place = 0;
  // Set for a fleet event without a stamp, because other cells have no row of its sender.
  std::string_view sender_name = {};
  // When the sender appended it to its log, on this node's clock. It is late by the time in
  // transit. Instant::max() if the event arrived by gossip.
  Instant appended_at = Instant::max();
  static constexpr auto views =
      std::tuple(&User::name, &User::payload, &User::stamp, &User::sender_name);
};

// User events that this node will never deliver. The gap takes their place in the sender's order.
struct Gap {
  // Events of any sender may be missing, because CapacityOptions::logs_max is too small. `name` is
  // then "*", and `count` is 1 for an unknown number.
  static constexpr std::uint64_t any_sender = UINT64_MAX;

  std::uint64_t count = 0;   // number of missing events; at least 1
  std::uint64_t sender = 0;  // as in User::sender
  std::string_view name;     // the sender's name; empty if it is not known
  // The place of the first missing event in the sender's log, if it is known.
  struct Origin {
    std::uint32_t run = 0;    // see LogId::run
    std::uint64_t event = 0;  // see Done::event
    Endpoint at = {};  // the sender's address if the log is a peer's fleet log; otherwise no port
  };
  std::optional<Origin> origin = {};
  static constexpr auto views = std::tuple(&Gap::name);
};

// A query that matches, or may match, a member hosted here. The engine does not evaluate tag
// filters. If the query has any, `filter_count` is nonzero and `filters` holds the filters as
// received. The application must then evaluate them for each hosted member, and may respond only
// for members that match. If flag_ack is set, it must also send commands::Acknowledge for each of
// them.
struct Query {
  std::uint64_t number = 0;  // identifies the query in commands::Respond and Acknowledge
  LamportTime time{};
  std::uint32_t id = 0;     // random id chosen by the originator
  std::uint32_t flags = 0;  // starling::Query::flag_*
  Instant deadline{};       // responses are rejected after this time
  Endpoint requester;       // destination of acks and responses
  bool relayed = false;     // other members also forward the responses
  std::string_view from;    // name of the originating member
  std::string_view name;
  Bytes payload;
  std::uint32_t filter_count = 0;
  Bytes filters;
  static constexpr auto views =
      std::tuple(&Query::from, &Query::name, &Query::payload, &Query::filters);
};
// Member `from` acked the query that the command with `request_id` started.
struct QueryAck {
  std::uint64_t request_id = 0;
  std::string_view from;
  static constexpr auto views = std::tuple(&QueryAck::from);
};
// Member `from` responded to the query that the command with `request_id` started.
struct QueryResponse {
  std::uint64_t request_id = 0;
  std::string_view from;
  Bytes payload;
  static constexpr auto views = std::tuple(&QueryResponse::from, &QueryResponse::payload);
};
// The query has ended. No further event with `request_id` follows.
struct QueryDone {
  std::uint64_t request_id = 0;
};

// The node at `endpoint` claims the name of a member hosted here.
struct Conflict {
  Endpoint endpoint;
  std::string_view name;
  static constexpr auto views = std::tuple(&Conflict::name);
};

// A message from the application of another node; see wire/direct_message.h.
struct DirectMessage {
  Endpoint at;          // the source address, to which replies go
  SyncCookie cookie{};  // echo this value in a reply (commands::DirectMessage)
  // True if the sender echoed this node's cookie. `at` is then not spoofed, so a large reply cannot
  // be abused for amplification.
  bool proven = false;
  Bytes content;
  bool fleet = false;  // see commands::DirectMessage::fleet
  static constexpr auto views = std::tuple(&DirectMessage::content);
};

// An application message (commands::SendMessage), or a memberlist broadcast.
struct Message {
  Endpoint at;            // the source address; if `reliable`, its port is ephemeral
  bool reliable = false;  // arrived by stream
  std::string_view from;  // the name that the sender gave; empty with ClusterProtocol::memberlist
  Bytes payload;
  PayloadLoan loan{};
  static constexpr auto views = std::tuple(&Message::from, &Message::payload);
};
// The application state of a peer, from a push/pull with ClusterProtocol::memberlist. Never empty.
struct PeerState {
  Endpoint at;        // the peer's end of the stream
  bool join = false;  // the push/pull is part of a join
  Bytes payload;
  PayloadLoan loan{};
  static constexpr auto views = std::tuple(&PeerState::payload);
};

// The completion of a command. CommandResult describes `number` and `text` for each result.
struct Done {
  std::uint64_t request_id = 0;
  CommandResult result = CommandResult::ok;
  std::uint64_t number = 0;
  std::string_view text;
  WireError error;          // set with bad_response
  Bytes payload;            // result data of commands::Coordinate and commands::Explain
  std::uint64_t event = 0;  // for a user event: the earlier ones in its log, except auxiliary ones
  static constexpr auto views = std::tuple(&Done::text, &Done::payload);
};
// The completion of commands::Stats, with totals over all shards.
struct Stats {
  std::uint64_t request_id = 0;
  starling::Stats stats;
};

// A diagnostic event, reported if `kind` is in EngineOptions::traces. TraceKind describes the
// fields.
struct Trace {
  TraceKind kind{};
  std::string_view name;
  std::string_view from;
  Endpoint endpoint;
  std::uint64_t number = 0;
  std::string_view text;
  WireError error;  // its strings are static
  static constexpr auto views = std::tuple(&Trace::name, &Trace::from, &Trace::text);
};

// How one node received a user event. Produced by commands::TraceEvent.
struct DeliveryReport {
  std::uint64_t request_id = 0;
  Endpoint at;             // the reporting node; empty in this node's own report
  bool received = false;   // the node has the event; if false, the fields below are unset
  Instant received_at{};   // arrival time, on this node's clock
  Duration uncertainty{};  // maximum error of the arrival time
  DeliveryStats delivery_stats;
  // The remaining fields are set only in this node's own report.
  LamportTime time{};
  std::uint32_t payload_bytes = 0;
  StopRule gossip;
  bool in_log = false;        // the event is from a sender log, so `gossip` does not apply
  std::uint32_t members = 0;  // live starling members, including this node
  std::string_view name;
  static constexpr auto views = std::tuple(&DeliveryReport::name);
};

// A change in what one shard knows about the join. Only `evidence.listed` comes from all shards.
// The application has the whole table once each shard has reported the `evidence.loads` of shard 0.
struct JoinProgress {
  std::uint8_t shard = 0;
  JoinEvidence evidence = {};
  std::uint32_t loads_reported = 0;  // this shard's rows of so many loads precede the event
  friend bool operator==(const JoinProgress&, const JoinProgress&) = default;
};

// Any one event.
using Any =
    std::variant<Member, User, Query, QueryAck, QueryResponse, QueryDone, Conflict, Done, Stats,
                 Trace, DeliveryReport, DirectMessage, Gap, Message, PeerState, JoinProgress>;

}  // namespace events

// An event and the time at which the shard reported it. The views in `what` do not own their data.
struct Event {
  Instant at{};
  events::Any what{};

  // Returns the event as a `Kind`, or nullptr if it has another type.
  template <class Kind>
  const Kind* as() const {
    return std::get_if<Kind>(&what);
  }
};
// The serialization format of the event ring.
using EventRecords = Records<Instant, events::Any>;

// The shard's end of an event ring; used only by the shard's thread. send() fails if the ring is
// full, so that the shard can retry member events later.
class EventWriter {
 public:
  explicit EventWriter(RingWriter ring) : ring_(std::move(ring)) {}
  // Copies `event` into the ring. Returns false if the ring is full. A record of half the ring's
  // size or more never fits.
  template <class Kind>
  bool send(Instant at, const Kind& event) {
    const bool written = EventRecords::send(ring_, at, event);
    sent_ |= written;
    return written;
  }
  // Like send(), but takes a record that another EventWriter has serialized.
  bool send_record(Bytes record);
  // Returns whether `event` fits into an empty ring.
  template <class Kind>
  bool can_ever_fit(const Kind& event) const {
    return EventRecords::bytes(event) <= ring_.record_bytes_max();
  }
  // Returns whether any event was sent since the last call.
  bool take_sent() { return std::exchange(sent_, false); }
  // Returns true while at least about a quarter of the ring is free. The shard drops traces below
  // that level, which keeps the remaining space for member events.
  bool has_headroom() const;
  // Returns true while at least half of the ring is free.
  bool half_free() const { return ring_.space() == ring_.record_bytes_max(); }
  // See RingWriter::take_idle_memory().
  MutableBytes take_idle_memory() { return ring_.take_idle_memory(); }

 private:
  RingWriter ring_;
  bool sent_ = false;
};

// Decodes a record made by EventWriter, without validating it. The views in the result point into
// `record`.
Event decode_event(Bytes record);

}  // namespace starling
