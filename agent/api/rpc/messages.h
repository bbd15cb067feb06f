// The messages of Serf's msgpack RPC, in both directions. See protocol/serf section 17.
//
// A request is a header and, for most commands, a body. A response is a header and, for some
// commands, a body. A stream sends records: each is a header with the stream's Seq, and a body.
// Server and client both use the forms declared here, through decode_into, decode_as and append
// (fields.h). Decoders take exactly one complete value, which the caller delimits with
// ValueScanner, and are as lenient as Go's. Member lists can be long, so they are encoded one
// member at a time and decoded by MembersDecoder (members_decoder.h).
//
// The form of a request has the name of its command. agent/api/operation_table.cc lists the
// commands.
//
// A stream of type "kv:PREFIX" receives a KvChange for each current key under the prefix, then one
// with "Live" once the replica is ready, and one for each later change.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/api/rpc/fields.h"
#include "agent/host/requests.h"
#include "node/error.h"
#include "node/member/mirror/info.h"
#include "wire/base/types.h"
#include "wire/ping_payload.h"

namespace starling::agent {

// --- requests --------------------------------------------------------------------------------

struct RequestHeader {
  std::string command;
  std::uint64_t sequence = 0;
};
template <>
inline constexpr auto form_of<RequestHeader> = form("rpc header",
                                                    field("Command", &RequestHeader::command),
                                                    field("Seq", &RequestHeader::sequence));

// A RequestHeader that does not own its bytes.
struct RequestHeaderView {
  std::string_view command;
  std::uint64_t sequence = 0;
};
template <>
inline constexpr auto form_of<RequestHeaderView> = form("rpc header",
                                                        field("Command",
                                                              &RequestHeaderView::command),
                                                        field("Seq", &RequestHeaderView::sequence));

struct HandshakeRequest {
  std::int32_t version = 0;
};
template <>
inline constexpr auto form_of<HandshakeRequest> =
    form("handshake", field("Version", &HandshakeRequest::version));

struct AuthRequest {
  std::string key;
};
template <>
inline constexpr auto form_of<AuthRequest> = form("auth", field("AuthKey", &AuthRequest::key));

template <class Request>
inline constexpr auto form_of_event =
    form("event", field("Name", &Request::name).json("name", "Name of the event.").required(),
         field("Payload", &Request::payload, AsBytes{}).json("payload", "Payload."),
         field("Coalesce", &Request::coalesce)
             .json("coalesce", "Receivers may skip to a newer event of this name."),
         // Serf agents ignore the remaining fields.
         field("Gossip", &Request::gossip, LeftOutWhenEmpty{}).json("gossip", "Stop rule."),
         field("StarlingOnly", &Request::starling_only, LeftOutWhenZero{})
             .json("starling_only", "Accept a payload too large for Serf members."),
         field("Benchmark", &Request::benchmark, LeftOutWhenZero{}),
         field("CellOnly", &Request::cell_only, LeftOutWhenZero{})
             .json("scope", "'fleet' (the default) or 'cell'."));
template <>
inline constexpr auto form_of<EventRequest> = form_of_event<EventRequest>;
template <>
inline constexpr auto form_of<EventView> = form_of_event<EventView>;

template <>
inline constexpr auto form_of<ForceLeaveRequest> =
    form("force-leave",
         field("Node", &ForceLeaveRequest::node)
             .json("node", "Name of the member. It may be unknown.")
             .required(),
         field("Prune", &ForceLeaveRequest::prune).json("prune", "Also remove it from the lists."));

template <>
inline constexpr auto form_of<JoinRequest> = form(
    "join", field("Existing", &JoinRequest::existing).json("addresses", "Addresses of members."),
    field("Replay", &JoinRequest::replay).json("replay", "Also deliver earlier events."));

template <>
inline constexpr auto form_of<LeaveRequest> = form("leave");
template <>
inline constexpr auto form_of<CellsRequest> = form("cells");
template <>
inline constexpr auto form_of<IncidentsRequest> = form("incidents");

template <>
inline constexpr auto form_of<MembersFilteredRequest> = form(
    "members-filtered", field("Tags", &MembersFilteredRequest::tags, BoundedMap<4'096>{}),
    field("Status", &MembersFilteredRequest::status), field("Name", &MembersFilteredRequest::name),
    field("CellOnly", &MembersFilteredRequest::cell_only, LeftOutWhenZero{}));

template <>
inline constexpr auto form_of<CellStatus> = form("cell", field("Name", &CellStatus::name),
                                                 field("Zone", &CellStatus::zone),
                                                 field("Alive", &CellStatus::alive),
                                                 field("Failed", &CellStatus::failed),
                                                 field("Bridges", &CellStatus::bridges));
template <>
inline constexpr auto form_of<CellsResponse> = form("cells", field("Cell", &CellsResponse::cell),
                                                    field("Cells", &CellsResponse::cells));

template <>
inline constexpr auto form_of<TagsRequest> =
    form("tags", field("Tags", &TagsRequest::tags).json("set", "Tags to set."),
         field("DeleteTags", &TagsRequest::delete_tags, NilWhenEmpty{})
             .json("delete", "Keys to delete."));

template <>
inline constexpr auto form_of<HostMemberRequest> =
    form("host-member", field("Name", &HostMemberRequest::name),
         field("Tags", &HostMemberRequest::tags), field("Advertise", &HostMemberRequest::advertise),
         field("Pid", &HostMemberRequest::pid, LeftOutWhenZero{}));

template <>
inline constexpr auto form_of<UnhostMemberRequest> =
    form("unhost-member", field("Name", &UnhostMemberRequest::name));

template <>
inline constexpr auto form_of<CheckUpdateRequest> = form(
    "check-update",
    field("ID", &CheckUpdateRequest::id).json("id", "Id of the check or its instance.").required(),
    field("Status", &CheckUpdateRequest::status)
        .json("status", "'passing', 'warning' or 'critical'.")
        .required(),
    field("Output", &CheckUpdateRequest::output).json("output", "Text for the log."));

template <>
inline constexpr auto form_of<MemberTagsRequest> = form(
    "member-tags", field("Member", &MemberTagsRequest::member),
    field("Tags", &MemberTagsRequest::tags), field("DeleteTags", &MemberTagsRequest::delete_tags));

template <>
inline constexpr auto form_of<MaintenanceRequest> = form(
    "maintenance",
    field("Service", &MaintenanceRequest::service).json("service", "An id or name. Default: all."),
    field("Enable", &MaintenanceRequest::enable).json("enable", "Start, or else end.").required(),
    field("Reason", &MaintenanceRequest::reason).json("reason", "Text that peers see."));
template <>
inline constexpr auto form_of<MaintenanceResponse> = form(
    "maintenance response",
    field("Instances", &MaintenanceResponse::instances).json("instances", "The selected ids."),
    field("Remaining", &MaintenanceResponse::remaining)
        .json("remaining", "The ids that another maintenance covers."),
    field("Stored", &MaintenanceResponse::stored).json("stored", "A restart keeps the decision."));

template <>
inline constexpr auto form_of<JoinTokenRequest> = form("join-token",
                                                       field("Seeds", &JoinTokenRequest::seeds));
template <>
inline constexpr auto form_of<JoinTokenResponse> = form("join-token response",
                                                        field("Token", &JoinTokenResponse::token));

// The body of install-key, use-key and remove-key. list-keys has no body.
struct KeyRequestBody {
  std::string key;  // base64
};
template <>
inline constexpr auto form_of<KeyRequestBody> = form("key request",
                                                     field("Key", &KeyRequestBody::key));

template <>
inline constexpr auto form_of<QueryRequest> = form(
    "query request",
    field("FilterNodes", &QueryRequest::nodes, NilWhenEmpty{}).json("nodes", "Only these members."),
    field("FilterTags", &QueryRequest::tags).json("tags", "Only members whose tags match."),
    field("RequestAck", &QueryRequest::want_acks),
    field("RelayFactor", &QueryRequest::relay_factor),
    field("Timeout", &QueryRequest::timeout_ns).json("timeout", "A duration such as 5s."),
    field("Name", &QueryRequest::name).json("name", "Name of the query.").required(),
    field("Payload", &QueryRequest::payload, AsBytes{}).json("payload", "Payload."),
    field("CellOnly", &QueryRequest::cell_only, LeftOutWhenZero{})
        .json("scope", "'fleet' (the default) or 'cell'."));

struct RespondRequest {
  std::uint64_t id = 0;
  std::optional<std::string> payload;
};
template <>
inline constexpr auto form_of<RespondRequest> = form("respond request",
                                                     field("ID", &RespondRequest::id),
                                                     field("Payload", &RespondRequest::payload,
                                                           AsBytes{}));

struct StreamRequest {
  std::string type;
};
template <>
inline constexpr auto form_of<StreamRequest> = form("stream", field("Type", &StreamRequest::type));

struct MonitorRequest {
  std::string log_level;
};
template <>
inline constexpr auto form_of<MonitorRequest> = form("monitor",
                                                     field("LogLevel", &MonitorRequest::log_level));

struct StopRequest {
  std::uint64_t stop = 0;
};
template <>
inline constexpr auto form_of<StopRequest> = form("stop", field("Stop", &StopRequest::stop));

template <>
inline constexpr auto form_of<CoordinateRequest> = form("get-coordinate",
                                                        field("Node", &CoordinateRequest::node));

template <>
inline constexpr auto form_of<ExplainRequest> = form("explain",
                                                     field("Node", &ExplainRequest::node));

template <>
inline constexpr auto form_of<TraceEventRequest> = form("trace-event",
                                                        field("Name", &TraceEventRequest::name),
                                                        field("Sample",
                                                              &TraceEventRequest::sample));

template <>
inline constexpr auto form_of<KvRequest> = form("kv", field("Op", &KvRequest::operation),
                                                field("Key", &KvRequest::key),
                                                field("Value", &KvRequest::value, AsBytes{}),
                                                field("TTL", &KvRequest::ttl_ns),
                                                field("Stale", &KvRequest::stale));

// --- members ---------------------------------------------------------------------------------

// Accessors that work on both MemberInfo and MemberView.
struct AddressOfMember {
  constexpr auto& operator()(auto& member) const {
    if constexpr (requires { member.endpoint; }) {
      return member.endpoint.address;
    } else {
      return member.address;
    }
  }
};
struct PortOfMember {
  constexpr auto& operator()(auto& member) const {
    if constexpr (requires { member.endpoint; }) {
      return member.endpoint.port;
    } else {
      return member.port;
    }
  }
};
template <std::uint8_t Versions::*which>
struct VersionOfMember {
  constexpr auto& operator()(auto& member) const { return member.versions.*which; }
};
struct StatusWord : ByType {
  using ByType::write;
  static void write(RpcWriter& out, MemberStatus status) { out.text(to_text(status)); }
};
struct MaybeEncodedTags : ByType {
  using ByType::write;
  static void write(RpcWriter& out, std::string_view encoded) { out.encoded(encoded); }
};

template <class Member>
inline constexpr auto form_of_member =
    form("member", field("Name", &Member::name), field("Addr", AddressOfMember{}),
         field("Port", PortOfMember{}), field("Tags", &Member::tags, MaybeEncodedTags{}),
         field("Status", &Member::status, StatusWord{}),
         field("ProtocolMin", VersionOfMember<&Versions::protocol_min>{}),
         field("ProtocolMax", VersionOfMember<&Versions::protocol_max>{}),
         field("ProtocolCur", VersionOfMember<&Versions::protocol_current>{}),
         field("DelegateMin", VersionOfMember<&Versions::delegate_min>{}),
         field("DelegateMax", VersionOfMember<&Versions::delegate_max>{}),
         field("DelegateCur", VersionOfMember<&Versions::delegate_current>{}));
template <>
inline constexpr auto form_of<MemberInfo> = form_of_member<MemberInfo>;
template <>
inline constexpr auto form_of<MemberView> = form_of_member<MemberView>;

// --- responses -------------------------------------------------------------------------------

struct ResponseHeader {
  std::string error;  // empty: success
  std::uint64_t sequence = 0;
  std::string warning = {};  // `event` and `publish`: some members will not receive the event
  std::int32_t code = 0;     // `event` and member lists: an ErrorCode above `failed`, or 0
};
template <>
inline constexpr auto form_of<ResponseHeader> = form(
    "rpc response", field("Seq", &ResponseHeader::sequence), field("Error", &ResponseHeader::error),
    field("Warning", &ResponseHeader::warning, LeftOutWhenEmpty{}),
    field("Code", &ResponseHeader::code, LeftOutWhenZero{}));
// Appends the same bytes as append(out, ResponseHeader{...}), but faster.
void append_response(std::string& out, std::uint64_t sequence, std::string_view error,
                     std::string_view warning, ErrorCode code = ErrorCode::failed);

template <>
inline constexpr auto form_of<JoinResponseBody> = form(
    "join response", field("Num", &JoinResponseBody::count).json("reached", "Addresses reached."));

template <>
inline constexpr auto form_of<KeyOutcome> = form("key outcome",
                                                 field("Messages", &KeyOutcome::messages),
                                                 field("Keys", &KeyOutcome::keys),
                                                 field("NumNodes", &KeyOutcome::num_nodes),
                                                 field("NumErr", &KeyOutcome::num_err),
                                                 field("NumResp", &KeyOutcome::num_resp));

template <>
inline constexpr auto form_of<MemberDelivery> =
    form("member delivery", field("Member", &MemberDelivery::member),
         field("Received", &MemberDelivery::received), field("AgeUs", &MemberDelivery::age_us),
         field("UncertaintyUs", &MemberDelivery::within_us),
         field("Source", &MemberDelivery::source), field("Hops", &MemberDelivery::hops),
         field("Copies", &MemberDelivery::copies), field("Ids", &MemberDelivery::ids),
         field("Served", &MemberDelivery::served), field("Sent", &MemberDelivery::sent));
template <>
inline constexpr auto form_of<TracedEvent> = form("traced event", field("Name", &TracedEvent::name),
                                                  field("LTime", &TracedEvent::time),
                                                  field("Bytes", &TracedEvent::payload_bytes),
                                                  field("Gossip", &TracedEvent::gossip),
                                                  field("Local", &TracedEvent::own));
template <>
inline constexpr auto form_of<EventTrace> = form("event trace",
                                                 field("Events", &EventTrace::events),
                                                 field("Members", &EventTrace::members),
                                                 field("Asked", &EventTrace::asked),
                                                 field("Reports", &EventTrace::reports));

template <>
inline constexpr auto form_of<KvEntry> = form("kv entry", field("Key", &KvEntry::key),
                                              field("Value", &KvEntry::value, AsBytes{}),
                                              field("Writer", &KvEntry::writer),
                                              field("Id", &KvEntry::id),
                                              field("TTL", &KvEntry::ttl_ns));
template <>
inline constexpr auto form_of<KvResponse> = form("kv response",
                                                 field("Entries", &KvResponse::entries),
                                                 field("Total", &KvResponse::total),
                                                 field("Numbers", &KvResponse::numbers),
                                                 field("Others", &KvResponse::others),
                                                 field("Ready", &KvResponse::ready));

// Starts the body of a member list. Exactly `count` MemberViews must follow.
void append_members_header(std::string& out, std::size_t count);

Decoded<Stats> decode_stats(Bytes value);
void append_stats(std::string& out, const Stats& stats);

// Returns nullopt if the agent has no coordinate for the member.
Decoded<std::optional<Coordinate>> decode_coordinate(Bytes value);
void append_coordinate(std::string& out, const std::optional<Coordinate>& known);

// --- records ---------------------------------------------------------------------------------

// A field with a constant value.
struct AlwaysText {
  std::string_view text;
  constexpr std::string_view operator()(const auto&) const { return text; }
};
// A field that decoders skip.
struct OnlyWritten : ByType {
  static void read(Reader& in, std::string_view) { msgpack::skip_value(in); }
};

struct UserEventRecord {
  std::uint64_t time = 0;
  std::string name;
  std::string payload;
  bool coalesce = false;
};
template <>
inline constexpr auto form_of<UserEventRecord> = form(
    "user event", field("Event", AlwaysText{"user"}), field("LTime", &UserEventRecord::time),
    field("Name", &UserEventRecord::name), field("Payload", &UserEventRecord::payload, AsBytes{}),
    field("Coalesce", &UserEventRecord::coalesce));

struct UserEventView {
  std::uint64_t time = 0;
  std::string_view name, payload;
  bool coalesce = false;
};
// Appends the same bytes as a ResponseHeader and a UserEventRecord, but faster. The events of a
// burst differ only in their payloads, so it reuses the rest of the previous record.
class UserEventEncoder {
 public:
  void append(std::string& out, std::uint64_t stream, const UserEventView& event);

 private:
  void encode_prefix(std::uint64_t stream, const UserEventView& event);

  std::string prefix_, name_;
  std::uint64_t stream_ = 0, time_ = 0;
  bool coalesce_ = false;
};

// Takes the place of user events that a stream will never receive.
struct MissedRecord {
  std::string sender;  // empty if unknown, or if the client was too slow
  std::uint64_t count = 0;
  std::string type = "user";  // see HandlerEvent::missed_kind_text()
};
template <>
inline constexpr auto form_of<MissedRecord> = form("missed events",
                                                   field("Event", AlwaysText{"gap"}, OnlyWritten{}),
                                                   field("Sender", &MissedRecord::sender),
                                                   field("Count", &MissedRecord::count),
                                                   field("Type", &MissedRecord::type));

// A query delivered on a stream. The client passes `id` to the `respond` command.
struct QueryEventRecord {
  std::uint64_t id = 0;
  std::uint64_t time = 0;
  std::string name;
  std::string payload;
};
template <>
inline constexpr auto form_of<QueryEventRecord> =
    form("query event", field("Event", AlwaysText{"query"}), field("ID", &QueryEventRecord::id),
         field("LTime", &QueryEventRecord::time), field("Name", &QueryEventRecord::name),
         field("Payload", &QueryEventRecord::payload, AsBytes{}));

struct MemberEventRecord {
  std::string event;
  std::vector<MemberInfo> members;
};
template <>
inline constexpr auto form_of<MemberEventRecord> = form("member event",
                                                        field("Event", &MemberEventRecord::event),
                                                        field("Members",
                                                              &MemberEventRecord::members));

// Progress of a client's query: "ack", "response", and finally "done".
struct QueryRecord {
  std::string from;
  std::string payload;
  std::string type;
};
template <>
inline constexpr auto form_of<QueryRecord> = form("query record", field("Type", &QueryRecord::type),
                                                  field("From", &QueryRecord::from),
                                                  field("Payload", &QueryRecord::payload,
                                                        AsBytes{}));

template <>
inline constexpr auto form_of<KvChange> =
    form("kv change", field("Event", AlwaysText{"kv"}, OnlyWritten{}), field("Key", &KvChange::key),
         field("Value", &KvChange::value, AsBytes{}), field("Writer", &KvChange::writer),
         field("Id", &KvChange::id), field("Deleted", &KvChange::deleted),
         field("TTL", &KvChange::ttl_ns), field("Live", &KvChange::live));

struct LogRecord {
  std::string line;
};
template <>
inline constexpr auto form_of<LogRecord> = form("log record", field("Log", &LogRecord::line));

}  // namespace starling::agent
