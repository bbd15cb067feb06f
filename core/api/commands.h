// Commands: requests from the application to the engine, serialized through a byte ring.
//
// One application thread sends commands with the CommandWriter, and shard 0 reads them in poll(). A
// command is a request id and one struct from namespace `commands`. A struct's `views` member lists
// its string_view and Bytes fields. Sending a command copies the data that they point to.
//
// Every command with a nonzero request id produces exactly one completion event with that id,
// either immediately or when the work ends: events::Stats for commands::Stats, and events::Done
// otherwise. The errors named below are values of events::Done::result. With several shards, a
// command that is forwarded to another shard can also fail with no_capacity.
//
// With ClusterProtocol::memberlist, these commands fail with wrong_protocol: Announce, ForceLeave,
// UserEvent, Coordinate, Query, Respond, Acknowledge, EndQuery, OfferQuery, TraceEvent and
// DirectMessage.
#pragma once

#include <array>
#include <variant>
#include <vector>

#include "core/base/record.h"
#include "core/base/ring.h"
#include "core/base/time.h"
#include "core/serf/stop_rule.h"
#include "wire/base/types.h"
#include "wire/digest_summary.h"
#include "wire/direct_message.h"

namespace starling {

namespace commands {

// Joins the cluster by exchanging state with the member at `at`. Errors: not_alive, no_capacity,
// refused, timed_out, peer_error, bad_response, versions, not_admitted.
struct Join {
  Endpoint at;
  bool announce = false;    // broadcast a join intent on success
  bool ignore_old = false;  // skip user events older than this join
};
// Broadcasts a join intent, as Serf does after a successful join. Error: not_alive.
struct Announce {};
// Declares that this node has found or founded its cluster. From then on, only its own Join can
// make its table incomplete (JoinEvidence::table_loading), and not a larger peer that arrives.
struct Establish {};
// Makes all hosted members leave gracefully. Completes when the last of them has left and
// SerfOptions::leave_propagate_delay has passed. Error: leave_in_progress.
struct Leave {};
// Marks the failed member `name` as left by broadcasting a leave intent on its behalf. Completes
// when the broadcast has been sent. Errors: too_large, no_capacity, broadcast_timeout.
struct ForceLeave {
  std::string_view name;
  bool prune = false;  // also remove the member from the member list
  // The caller knows that the process has left. Also applies to a live member, and sends nothing.
  // With `prune`, a failed member is reaped without a leave.
  bool ended = false;
  static constexpr auto views = std::tuple(&ForceLeave::name);
};
// Replaces the metadata (encoded tags, at most 512 bytes) of the hosted member `name`, or of the
// first hosted member if `name` is empty. Completes when the update has been broadcast. Errors:
// not_hosted, too_large, no_capacity, broadcast_timeout.
struct SetMeta {
  std::string_view name;
  Bytes meta;
  static constexpr auto views = std::tuple(&SetMeta::name, &SetMeta::meta);
};
// Broadcasts a user event and delivers it locally.
//
// An event with the default stop rule or with a stamp goes into this node's sender log
// (core/events/sender_logs.h). The command completes when the whole event is in the log. Any other
// event spreads by gossip, and completes when it is queued. Under overload the command waits, and
// so do later UserEvent commands. They have a ring of their own, so other commands never wait for
// them.
//
// With `ok`, Done::number is the number of live Serf members that will not receive the event, and
// Done::text gives the reason if that number is not 0.
//
// Errors: not_alive after FinishEvents, refused for a stamp on a node without sender logs, and
// too_large. The limit is EventOptions::event_bytes_max for an event in the log, including its
// stamp. It is SerfOptions::user_event_bytes_max for a gossiped event, and while the cluster has
// Serf members unless `starling_only` is set. An auxiliary event's only limit is event_bytes_upper.
struct UserEvent {
  std::string_view name;  // at most event_name_bytes_max bytes
  Bytes payload;
  bool coalesce = false;  // receivers may coalesce events with the same name
  StopRule gossip;        // stop rule for gossip among starling peers
  // Metadata for the layers above the engine (wire/stamp.h), at most 64 KiB. A stamped event always
  // goes into the log, and its Serf copy has no stamp.
  Bytes stamp;
  // Replaces `payload` if not empty. The ring does not copy these bytes, so they may exceed its
  // size. They must stay valid and unchanged until the command completes.
  Bytes borrowed_payload;
  bool starling_only = false;  // accept an event that is too large for Serf members
  // Marks the event as test load. Serf members receive it only if it has a stop rule. It must then
  // have events::benchmark_name and fit a datagram.
  bool benchmark = false;
  // Marks a stamped message of a protocol that repairs its own losses. It is not a user event, so
  // no events::Gap counts it. It gets a Serf copy only if `for_serf` is set.
  bool auxiliary = false;
  bool for_serf = false;
  bool bypass_log = false;  // gossips an event without a stamp even under the default stop rule
  bool fleet = false;  // for all cells, by a log of its own; requires EngineOptions::fleet_label
  Bytes content() const { return borrowed_payload.empty() ? payload : borrowed_payload; }
  static constexpr auto views =
      std::tuple(&UserEvent::name, &UserEvent::payload, &UserEvent::stamp);
};

// Prepares for the engine's destruction. Further UserEvent commands fail with not_alive. Completes
// when a peer has acked this node's whole sender log, and its other children in the tree have done
// so too or have stopped responding. Without a live starling peer, it completes at once.
// Done::number is the number of packets without an ack. Errors: broadcast_timeout, and
// leave_in_progress while an earlier such command is waiting.
struct FinishEvents {};
// Asks a peer once to take custody of this node's sender log, and of the logs in this node's
// custody (core/events/custody.h). From then on, the node takes no custody itself. Completes at
// once, and Done::number is the number of logs without a receipt. Repeat it until that is 0.
// Done::event counts the fleet logs among them.
struct OfferLogs {};
// Replaces the candidates of one branch of the tree of cells (core/events/cells.h). Errors: refused
// without EngineOptions::fleet_label, and for a branch that does not exist.
struct SetCellBranch {
  std::uint8_t level = 0, digit = 0;     // see core/swim/tree_position.h
  std::array<Endpoint, 4> bridges = {};  // gossip addresses; unused entries have no port
};
// Makes members of other cells vote on the cluster time (core/cluster_time/remote_voters.h).
// Errors: refused without EngineOptions::fleet_label, and for an invalid list.
struct SetTimeVoters {
  Bytes list;  // encoded TimeVoters; if empty, the engine requests them from the cell's bridges
  static constexpr auto views = std::tuple(&SetTimeVoters::list);
};

// Adds a hosted member. Errors: name_taken, hosting_full, no_capacity, and too_large for any field
// that validate(HostedView) rejects.
struct Host {
  Endpoint advertise;
  std::string_view name;
  Bytes meta;
  static constexpr auto views = std::tuple(&Host::name, &Host::meta);
};
// Makes a hosted member leave gracefully, then stops hosting it. Completes when the member has
// left. Errors: not_hosted, leave_in_progress.
struct Unhost {
  std::string_view name;
  static constexpr auto views = std::tuple(&Unhost::name);
};
// Stops hosting a member without notifying peers, as if its machine had crashed. Error: not_hosted.
struct Abandon {
  std::string_view name;
  static constexpr auto views = std::tuple(&Abandon::name);
};
// Stops hosting a member and broadcasts that it has failed. Errors: not_hosted, leave_in_progress.
struct Fail {
  std::string_view name;
  static constexpr auto views = std::tuple(&Fail::name);
};
// Declares `name` failed, because a majority outside this cluster cannot reach it either. Has no
// effect unless this node observes the member, and its last quorum probe has found it unreachable.
struct ConfirmFailure {
  std::string_view name;
  bool unobserved = false;  // instead, checks the member as for a peer's partial verdict
  static constexpr auto views = std::tuple(&ConfirmFailure::name);
};

// Requests the statistics of the whole node. Completes with events::Stats.
struct Stats {};
// Requests the network coordinate of member `name`. Done::payload is encoded as in an ack, and is
// empty if the coordinate is unknown.
struct Coordinate {
  std::string_view name;
  static constexpr auto views = std::tuple(&Coordinate::name);
};
// Requests the engine's state for member `name`. Decode Done::payload with decode_explanation().
struct Explain {
  std::string_view name;
  static constexpr auto views = std::tuple(&Explain::name);
};

// Changes this node's keyring at run time; see core/keys/keys.h. Completes when all shards use
// the new keyring. Errors: key_refused, and no_capacity while another change is in progress.
struct ChangeKeys {
  enum class Change : std::uint8_t {
    install,  // accept the key for decryption
    use,      // make an installed key the primary key, which encrypts
    remove,   // stop accepting the key; the primary key cannot be removed
    replace,  // replace the whole keyring in one step
  };
  Change change{};
  // 16, 24 or 32 bytes. For `replace`, all keys, primary first, each preceded by a length byte.
  Bytes key;
  static constexpr auto views = std::tuple(&ChangeKeys::key);
};

// Moves the node to another cell, by replacing EngineOptions::label with one of the same size. The
// node stops offering the events and queries of its former cell, and skips the earlier events of
// the new cell, and the queries that it has already reported. Fleet logs continue. The caller
// removes the former peers before it joins. Completes when all shards use the label. Errors:
// refused for another size, and no_capacity while a change of keys or of the label is in progress.
struct SetLabel {
  std::string_view label;
  static constexpr auto views = std::tuple(&SetLabel::label);
};

// Starts a query. Completes when the query is queued for gossip. On success, events::QueryAck and
// events::QueryResponse follow, and finally one events::QueryDone, all with the same request id.
// Errors: not_alive, too_large (SerfOptions::query_bytes_max), no_capacity.
struct Query {
  std::string_view name;
  Bytes payload;
  Bytes filters;  // `filter_count` filters, encoded by write_filters()
  std::uint32_t filter_count = 0;
  Duration timeout{};             // zero or negative selects Serf's default; capped at one year
  bool want_acks = false;         // request an ack from each matching member
  std::uint8_t relay_factor = 0;  // members that relay an extra copy of each ack and response
  std::uint32_t flags = 0;        // additional starling::Query::flag_* bits
  std::string_view sender = {};   // the member of another cell for which this bridge sends it
  std::uint32_t id = 0;           // the same in all cells, and below 2^31; zero draws a random one
  static constexpr auto views =
      std::tuple(&Query::name, &Query::payload, &Query::filters, &Query::sender);
};
// Responds to an events::Query as the hosted member `name`, or as the first hosted member if `name`
// is empty. Only the first hosted member may respond to a query that has filters. Errors: too_late,
// not_hosted, refused, too_large, already_responded.
struct Respond {
  std::uint64_t query = 0;  // events::Query::number
  std::string_view name;
  Bytes payload;
  static constexpr auto views = std::tuple(&Respond::name, &Respond::payload);
};
// Acks an events::Query as the hosted member `name`, after the application has matched the query's
// tag filters against that member. Errors: too_late, not_hosted.
struct Acknowledge {
  std::uint64_t query = 0;  // events::Query::number
  std::string_view name;
  static constexpr auto views = std::tuple(&Acknowledge::name);
};
// Ends a query early, for example because all members have responded. Its events::QueryDone follows
// at once. Succeeds even if the query is not open.
struct EndQuery {
  std::uint64_t query_request_id = 0;  // request id of the commands::Query
};
// Offers an open query to the starling peer at `at`, which fetches it unless it has seen it. Best
// effort; succeeds even if the query is not open.
struct OfferQuery {
  std::uint64_t query_request_id = 0;
  Endpoint at;
};

// Traces how the newest user event named `name` spread through the cluster. Asks `sample` random
// starling peers, and produces one events::DeliveryReport for this node and one for each peer that
// responds. Done::number is the number of peers asked.
//
// If `name` is empty, no peer is asked: the command produces this node's own reports for the
// `sample` newest events. If no event matches, the only result is Done. Error: no_capacity, while
// another trace is in progress.
struct TraceEvent {
  std::string_view name;
  std::uint32_t sample = 0;  // capped at delivery_reports_max
  static constexpr auto views = std::tuple(&TraceEvent::name);
};
// Upper bound on TraceEvent::sample.
inline constexpr std::uint32_t delivery_reports_max = 250;

// Sends a best-effort datagram to the application of a starling peer. The recipient is the member
// named `to`. If `to` is empty, it is the node at `at`. If `to` is empty and `at` has no port, it
// is a random starling peer that has the service of the message's kind (ServiceOptions). Requires
// SwimOptions::digests. Errors: no_recipient, too_large.
struct DirectMessage {
  std::string_view to;
  Endpoint at;
  SyncCookie echoed_cookie{};  // events::DirectMessage::cookie from the recipient, if known
  Bytes content;               // at most direct_message_bytes_max bytes
  bool fleet = false;     // use EngineOptions::fleet_label, so that a node of any cell accepts it
  bool narrow = false;    // the path drops large datagrams, so send fragments
  bool progress = false;  // a transfer with the recipient has just advanced, so it is alive
  static constexpr auto views = std::tuple(&DirectMessage::to, &DirectMessage::content);
};

// Sends an application message to the live member `to`, which receives an events::Message. With
// ClusterProtocol::serf the member must be a starling peer. Messages are not ordered.
//
// A best-effort message is one datagram, and completes when it is sent. A reliable message uses a
// stream, and completes with `ok` when the recipient has queued it for its application. memberlist
// has no such ack, so with that protocol `ok` means that the recipient closed the stream without an
// error after the whole message was written. After timed_out, refused or bad_response, the message
// may or may not have arrived.
//
// Errors: no_recipient, too_large, refused if the options disable the message, and no_capacity,
// such as when half of CapacityOptions::streams_max carry messages. If reliable, also refused,
// timed_out, bad_response, and peer_error if the recipient rejected the message.
struct SendMessage {
  std::string_view to;
  Bytes payload;
  Bytes borrowed_payload;  // as in UserEvent
  bool reliable = false;   // requires SwimOptions::streams
  Bytes content() const { return borrowed_payload.empty() ? payload : borrowed_payload; }
  static constexpr auto views = std::tuple(&SendMessage::to, &SendMessage::payload);
};
// Queues `payload` for gossip, like memberlist's TransmitLimitedQueue. Recipients get an
// events::Message, possibly more than once, and do not forward it unless their application queues
// it too. Completes when it is queued. Errors: wrong_protocol without ClusterProtocol::memberlist,
// too_large if it does not fit a datagram, no_capacity.
struct Broadcast {
  std::string_view key;  // if not empty, replaces the queued broadcast with the same key
  Bytes payload;
  static constexpr auto views = std::tuple(&Broadcast::key, &Broadcast::payload);
};
// Replaces the application's state, which every later push/pull carries; the engine copies it.
// Errors: wrong_protocol without ClusterProtocol::memberlist, too_large.
struct SetLocalState {
  Bytes payload;
  Bytes borrowed_payload;  // as in UserEvent
  Bytes content() const { return borrowed_payload.empty() ? payload : borrowed_payload; }
  static constexpr auto views = std::tuple(&SetLocalState::payload);
};

// Pings the member `name` at `at` over a stream, whatever the member table contains. Completes with
// ok on an ack, and with no_capacity if streams are disabled or all in use. Any other result means
// that no such member responded in time.
struct PingMember {
  Endpoint at;
  std::string_view name;
  Duration timeout = Duration::max();  // at most SwimOptions::stream_timeout applies
  // Send one datagram instead, and wait for SwimOptions::probe_timeout. Neither side then needs
  // streams, but a lost datagram looks like a silent member.
  bool datagram = false;
  static constexpr auto views = std::tuple(&PingMember::name);
};

// Any one command.
using Any = std::variant<Join, Announce, Leave, ForceLeave, SetMeta, UserEvent, Host, Unhost,
                         Abandon, Fail, Stats, Coordinate, Explain, ChangeKeys, Query, Respond,
                         Acknowledge, EndQuery, TraceEvent, DirectMessage, FinishEvents,
                         SendMessage, Broadcast, SetLocalState, PingMember, SetLabel, OfferLogs,
                         Establish, OfferQuery, SetCellBranch, SetTimeVoters, ConfirmFailure>;

}  // namespace commands

// A command and its request id. The views in `what` do not own their data.
struct Command {
  std::uint64_t request_id = 0;  // chosen by the application; 0 suppresses the completion event
  commands::Any what{};
};

// The application's end of the command rings: one for commands::UserEvent and one for all other
// commands. Commands keep their order within a ring. Move-only, and used by one thread at a time.
class CommandWriter {
 public:
  CommandWriter(RingWriter commands, RingWriter user_events)
      : commands_(std::move(commands)), user_events_(std::move(user_events)) {}
  // Copies `command` into its ring without blocking. The caller must then poll or wake shard 0.
  // Returns false and sends nothing if the ring is full; retry after shard 0 has been polled. A
  // command never fits if its size is at least half of CapacityOptions::command_ring_bytes.
  bool send(const Command& command);
  // Like send(), but takes a command that record_of() has serialized.
  bool send_record(Bytes record);

 private:
  RingWriter& ring_for(const Command& command);

  RingWriter commands_, user_events_;
};

// Serializes `command` into a buffer that owns all of its data, for example to hold it while the
// ring is full.
std::vector<std::byte> record_of(const Command& command);
// Decodes a record made by record_of() or CommandWriter, without validating it. The views in the
// result point into `record`.
Command decode_command(Bytes record);

}  // namespace starling
