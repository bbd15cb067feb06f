// Events: everything a shard reports to its owner. Values that travel through a byte ring.
//
// The owner of the engine holds the EventReader. What becomes of an event while the ring is full:
//
//   never lost     Done, Stats, QueryDone: whoever asked gets an answer; it waits for room, and no
//                  further command is taken meanwhile
//   never lost     Member: carries the whole row, so that a reader can keep a mirror of the member
//                  list from them alone; rows that had to wait come as one event with the newest
//                  content, a join with an update as a join
//   may be lost    QueryAck, QueryResponse, DeliveryReport (once many of them wait), User, Query,
//   Note:
//                  counted; Conflict: comes again with the next claim; Trace: counted, nothing
//                  depends on it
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

// How a command ended.
enum class CommandResult : std::uint8_t {
  ok,
  refused,     // connection refused, reset or unreachable: `number` is the errno
  timed_out,   // no answer within the deadline
  peer_error,  // the peer answered with an error: `text`
  bad_answer,  // the peer's answer could not be decoded: `error`
  versions,    // protocol versions do not overlap
  not_alive,   // join after leave or shutdown
  leave_in_progress,
  already_left,
  broadcast_timeout,  // the broadcast was not sent out in time
  too_large,          // `number` is the limit, `text` Serf's sentence
  not_hosted,         // no hosted member has this name
  name_taken,         // another member is alive under this name
  no_capacity,        // a bound of CapacityOptions is reached: `text` names it
  key_refused,        // the keyring stays as it is: `text` says why
  already_answered,   // respond: one answer for each query
  too_late,           // respond: past the query's deadline, or forgotten among newer ones
  hosting_full,       // host: CapacityOptions::hosted_max members are hosted
  no_reader,          // note: no living member of our kind has this name, or there is none at all
};
std::string_view to_text(CommandResult result);

// What happened inside, for logs and traces. Names are those of fields of events::Trace.
enum class TraceKind : std::uint8_t {
  probe,               // a ping was sent to `name`
  probe_acked,         // `number`: round trip in ns
  probe_indirect,      // no direct ack from `name`: `number` relays asked
  probe_stream_acked,  // only the stream ping of `name` was answered
  probe_failed,        // `name` answered nothing
  suspect_started,     // `name` suspected by `from`; `number` incarnation
  suspect_confirmed,   // a further accuser `from` of `name`; `number`: confirmations
  suspect_timed_out,   // declared dead here; `number`: confirmations
  refuted,             // we answered an accusation; `number`: our new incarnation
  member_alive,        // swim state of `name` became alive; `number` incarnation
  member_dead,         // ... dead, said by `from`; `number` incarnation
  member_left,         // ... left; the same
  member_reaped,       // `name` dropped from the node list
  conflict,            // `name` also claimed at `endpoint`; `number`: 1 if it is ours
  alive_ignored,       // versions out of order, address not allowed, capacity reached
  packet_dropped,      // `error`, from `endpoint`; `name`: the packet's label
  message_dropped,     // `error`, from `endpoint`; or a ping for `name`, who is not hosted here
  stream_failed,       // `error` or `number` (errno), with `endpoint`; `name`: a strange label
  push_pull_sent,      // an exchange with `endpoint` finished; `number`: nodes received
  push_pull_served,    // the same, begun by `endpoint`
  push_pull_refused,   // the merge was refused: `text` says why
  sync_ended,        // an exchange by digests with `endpoint` is over; `number`: rows that differed
  health_changed,    // `number`: the new health score
  queue_warning,     // `text`: which queue; `number`: its depth
  intent_refuted,    // an older leave intent about us was answered by a join intent
  event_dropped,     // a user event was too old; `number` its time
  query_seen,        // a query passed by (re-broadcast); `name`
  answer_seen,       // an ack or a response came from `from`
  answer_stray,      // ... to a query that we did not ask, or not so: `text`; `number`: its time
  answer_relayed,    // one for somebody else was passed on to `endpoint`
  flap,              // `name` came back shortly after failing
  reconnect,         // trying a failed member again
  query_for_others,  // the query that was seen last, `name`, is for nobody hosted here
  quorum_result,     // others were asked about `name`, `text`: what it is; `number`: who were there
  silence_failed,    // `name` was silent and nobody reaches it: failed; `number`: who were there
  host_failed,       // nobody answers any more where `name` lives: failed
  silence_ended,     // `name` answers again; `number`: it did not for so many ns
  dry_run_failure,   // the same; without `trial` it would have been called failed
  too_far,           // `name`'s round trips, `number` ns, are too long for its detection time
  process_ended,     // the machine of `name` says that nobody listens there any more: failed
};
std::string_view to_text(TraceKind kind);
// Its bit in a TraceSet.
constexpr std::uint64_t trace_bit(TraceKind kind) {
  return std::uint64_t{1} << static_cast<unsigned>(kind);
}

namespace events {

// What changed about a member, and its whole row.
struct Member {
  // nullopt when only the status or the clock moved (alive to leaving), which Serf reports to
  // nobody but shows in its member list.
  std::optional<MemberEventKind> change;
  MemberStatus status = MemberStatus::none;
  // The member's own until it is reaped, below Engine::numbers_end(): to index tables with.
  std::uint32_t number = 0;
  LamportTime time{};  // of the status
  Endpoint endpoint;
  Versions versions;
  std::string_view name;
  Bytes meta;
  static constexpr auto views = std::tuple(&Member::name, &Member::meta);
};

struct User {
  LamportTime time{};
  bool coalesce = false;
  bool repeated = false;  // it was told before, without its stamp
  std::string_view name;
  Bytes payload;
  Bytes stamp;  // of an ordered event: wire/stamp.h
  static constexpr auto views = std::tuple(&User::name, &User::payload, &User::stamp);
};

// A query has reached this engine and is for it, or may be. A filter by tags is not judged in the
// engine: then filter_count is not zero, `filters` are the query's as they came, and the owner must
// judge them for each hosted member, send the acks (flag_ack) that are due, and answer only if they
// let it.
struct Query {
  std::uint64_t number = 0;  // names it for commands::Respond and Acknowledge
  LamportTime time{};
  std::uint32_t id = 0;
  std::uint32_t flags = 0;  // starling::Query::flag_*
  Instant deadline{};
  Endpoint asker;  // where answers go
  std::string_view from;
  std::string_view name;
  Bytes payload;
  std::uint32_t filter_count = 0;
  Bytes filters;
  static constexpr auto views =
      std::tuple(&Query::from, &Query::name, &Query::payload, &Query::filters);
};
// `from` has received the query that command `token` asked.
struct QueryAck {
  std::uint64_t request_id = 0;
  std::string_view from;
  static constexpr auto views = std::tuple(&QueryAck::from);
};
// `from` answers it.
struct QueryResponse {
  std::uint64_t request_id = 0;
  std::string_view from;
  Bytes payload;
  static constexpr auto views = std::tuple(&QueryResponse::from, &QueryResponse::payload);
};
// Its deadline has passed: nothing more comes.
struct QueryDone {
  std::uint64_t request_id = 0;
};

// A member hosted here is claimed by another node.
struct Conflict {
  Endpoint endpoint;
  std::string_view name;
  static constexpr auto views = std::tuple(&Conflict::name);
};

// What another owner says, see wire/direct_message.h.
struct DirectMessage {
  Endpoint at;          // where answers go,
  SyncCookie cookie{};  // with this shown
  bool proven = false;  // it has shown ours: its address is true, and answers may be long
  Bytes content;
  static constexpr auto views = std::tuple(&DirectMessage::content);
};

// The end of a command.
struct Done {
  std::uint64_t request_id = 0;
  CommandResult result = CommandResult::ok;
  std::uint64_t number = 0;
  std::string_view text;
  WireError error;  // with bad_answer
  Bytes payload;    // what the command says
  static constexpr auto views = std::tuple(&Done::text, &Done::payload);
};
struct Stats {
  std::uint64_t request_id = 0;
  starling::Stats stats;
};

struct Trace {
  TraceKind kind{};
  std::string_view name;
  std::string_view from;
  Endpoint endpoint;
  std::uint64_t number = 0;
  std::string_view text;
  WireError error;  // its texts are static strings of this process
  static constexpr auto views = std::tuple(&Trace::name, &Trace::from, &Trace::text);
};

// What one node knows of an event, for commands::TraceEvent.
struct DeliveryReport {
  std::uint64_t request_id = 0;
  Endpoint at;        // who says so; no address: this node
  bool has = false;   // the event; otherwise nothing of what follows is known
  Instant came{};     // by our clock,
  Duration within{};  // which may be wrong by so much
  DeliveryStats account;
  // Only this node tells:
  LamportTime time{};
  std::uint32_t payload_bytes = 0;
  StopRule gossip;
  std::uint32_t members = 0;  // living ones of our kind, with this node
  std::string_view name;
  static constexpr auto views = std::tuple(&DeliveryReport::name);
};

using Any = std::variant<Member, User, Query, QueryAck, QueryResponse, QueryDone, Conflict, Done,
                         Stats, Trace, DeliveryReport, DirectMessage>;

}  // namespace events

struct Event {
  Instant at{};
  events::Any what{};

  // What it is, if it is one of these; otherwise nullptr.
  template <class Kind>
  const Kind* as() const {
    return std::get_if<Kind>(&what);
  }
};
using EventRecords = Records<Instant, events::Any>;

// The shard's end. Members must get through, so the shard learns when the ring is full.
class EventWriter {
 public:
  explicit EventWriter(RingWriter ring) : ring_(std::move(ring)) {}
  // False: the ring has no room now. A record of half its length or more never gets any.
  template <class Kind>
  bool send(Instant at, const Kind& event) {
    const bool written = EventRecords::send(ring_, at, event);
    sent_ |= written;
    return written;
  }
  // The same with a record that another EventWriter has made.
  bool send_record(Bytes record);
  template <class Kind>
  bool ever_takes(const Kind& event) const {
    return EventRecords::bytes(event) <= ring_.record_bytes_max();
  }
  // Whether anything was sent since the last call.
  bool take_sent() { return std::exchange(sent_, false); }
  // True while about a quarter of the ring is free: traces stop before members do.
  bool roomy() const;
  // True while at least half of the ring is free.
  bool half_free() const { return ring_.space() == ring_.record_bytes_max(); }

 private:
  RingWriter ring_;
  bool sent_ = false;
};

// Decodes a record made by EventWriter. The views point into the record.
Event decode_event(Bytes record);

// The owner's end.
class EventReader {
 public:
  explicit EventReader(RingReader ring) { rings_.push_back(std::move(ring)); }
  // One ring for each shard of the engine.
  explicit EventReader(std::vector<RingReader> rings) : rings_(std::move(rings)) {}

  // Calls on_event(const Event&) for at most `events_max` events; how many there were. Events about
  // one member come in order; those of different shards interleave as they like.
  template <class OnEvent>
  std::size_t drain(std::size_t events_max, OnEvent&& on_event) {
    std::size_t drained = 0;
    for (std::size_t i = 0; i < rings_.size() && drained < events_max; ++i) {
      RingReader& ring = rings_[(first_ + i) % rings_.size()];
      drained +=
          ring.drain(events_max - drained, [&](Bytes record) { on_event(decode_event(record)); });
    }
    first_ = (first_ + 1) % rings_.size();  // so that a busy shard does not hide the others
    return drained;
  }

 private:
  std::vector<RingReader> rings_;
  std::size_t first_ = 0;
};

}  // namespace starling
