// Commands: what the owner of an engine asks of it. Values that travel through a byte ring.
//
// The control thread (or the embedder, or the simulator) holds the CommandWriter and the shard
// drains the other end in poll(). A command is a token and one of the structs of namespace
// commands. Every command with a nonzero token is answered by exactly one event with that token, at
// once or when the work has ended: events::Done, or events::Stats where that was asked for.
#pragma once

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

// Exchanges states with a member, as a join.
struct Join {
  Endpoint at;
  bool announce = false;    // broadcast a join intent on success
  bool ignore_old = false;  // skip user events older than this join
};
// Broadcasts a join intent. Serf does so after a join that reached somebody.
struct Announce {};
// Every hosted member leaves; done after the propagate delay.
struct Leave {};
// A failed member has left.
struct ForceLeave {
  std::string_view name;
  bool prune = false;  // and is forgotten
  static constexpr auto views = std::tuple(&ForceLeave::name);
};
// Metadata of a hosted member; without a name that of the engine's first.
struct SetMeta {
  std::string_view name;
  Bytes meta;
  static constexpr auto views = std::tuple(&SetMeta::name, &SetMeta::meta);
};
struct UserEvent {
  std::string_view name;
  Bytes payload;
  bool coalesce = false;
  StopRule gossip;  // by which rule it travels among members of our kind
  Bytes stamp;      // its place among others: wire/stamp.h. Then all must fit into a datagram
  static constexpr auto views =
      std::tuple(&UserEvent::name, &UserEvent::payload, &UserEvent::stamp);
};

// Takes a member in.
struct Host {
  Endpoint advertise;
  std::string_view name;
  Bytes meta;
  static constexpr auto views = std::tuple(&Host::name, &Host::meta);
};
// A hosted member leaves; done when it has left, then its place is free.
struct Unhost {
  std::string_view name;
  static constexpr auto views = std::tuple(&Unhost::name);
};
// A hosted member ends without a word, as if its machine had died.
struct Abandon {
  std::string_view name;
  static constexpr auto views = std::tuple(&Abandon::name);
};
// A hosted member has died, as its host knows, and everybody is told: it has failed. It is not
// hosted any more.
struct Fail {
  std::string_view name;
  static constexpr auto views = std::tuple(&Fail::name);
};

struct Stats {};
// Where a member is in the network. Done with a payload as acks carry it, or none if unknown.
struct Coordinate {
  std::string_view name;
  static constexpr auto views = std::tuple(&Coordinate::name);
};
// Why a member is what it is. Done with a payload, see explanation.h.
struct Explain {
  std::string_view name;
  static constexpr auto views = std::tuple(&Explain::name);
};

// Changes the keyring while everything runs, see core/shard/rekey.h.
struct ChangeKeys {
  enum class Change : std::uint8_t {
    install,  // the key is understood from now on
    use,      // a known key: to encrypt with
    remove,   // not understood any more
  };
  Change change{};
  Bytes key;  // 16, 24 or 32 bytes
  static constexpr auto views = std::tuple(&ChangeKeys::key);
};

// Asks the cluster. Done when it is on its way, then events::QueryAck, QueryResponse and at last
// QueryDone with this token.
struct Query {
  std::string_view name;
  Bytes payload;
  Bytes filters;  // encoded elements, as write_filters makes them
  std::uint32_t filter_count = 0;
  Duration timeout{};  // zero or less: by Serf's formula
  bool want_acks = false;
  std::uint8_t relay_factor = 0;
  std::uint32_t flags = 0;  // further starling::Query::flag_* bits
  static constexpr auto views = std::tuple(&Query::name, &Query::payload, &Query::filters);
};
// Answers the query of an events::Query, for a hosted member (a query without filters only), or
// without a name for the engine's first.
struct Respond {
  std::uint64_t query = 0;  // events::Query::number
  std::string_view name;
  Bytes payload;
  static constexpr auto views = std::tuple(&Respond::name, &Respond::payload);
};
// A hosted member acks a seen query: its filters let it.
struct Acknowledge {
  std::uint64_t query = 0;  // events::Query::number
  std::string_view name;
  static constexpr auto views = std::tuple(&Acknowledge::name);
};
// Everybody has answered what a command asked: its QueryDone comes soon.
struct EndQuery {
  std::uint64_t asked_by = 0;  // the token of that command
};

// How the newest event of this name has travelled: events::DeliveryReport of our own, then one for
// each of `sample` random members of our kind that answers, then Done with how many were asked.
// Without a name our own tales of the `sample` newest events. Nothing but Done when there is no
// such event.
struct TraceEvent {
  std::string_view name;
  std::uint32_t sample = 0;  // at most delivery_reports_max count
  static constexpr auto views = std::tuple(&TraceEvent::name);
};
inline constexpr std::uint32_t delivery_reports_max = 250;

// Says something to the owner of another node of our kind: to the member of this name; or to
// whoever has sent us a note from `at`; or else to a random member.
struct DirectMessage {
  std::string_view to;
  Endpoint at;
  SyncCookie shown{};  // that came from there
  Bytes content;       // at most direct_message_bytes_max
  static constexpr auto views = std::tuple(&DirectMessage::to, &DirectMessage::content);
};

using Any = std::variant<Join, Announce, Leave, ForceLeave, SetMeta, UserEvent, Host, Unhost,
                         Abandon, Fail, Stats, Coordinate, Explain, ChangeKeys, Query, Respond,
                         Acknowledge, EndQuery, TraceEvent, DirectMessage>;

}  // namespace commands

struct Command {
  std::uint64_t request_id = 0;  // 0: nobody waits for the answer
  commands::Any what{};
};

// The control side's end. Move-only; one thread holds it.
class CommandWriter {
 public:
  explicit CommandWriter(RingWriter ring) : ring_(std::move(ring)) {}
  // False when the ring is full: nothing was sent, try again after the shard has turned. A command
  // of half the ring's length (CapacityOptions::command_ring_bytes) or more is never taken.
  bool send(const Command& command);
  // The same with what record_of() has made.
  bool send_record(Bytes record) { return ring_.write(record); }

 private:
  RingWriter ring_;
};

// A command that owns what it names: to be kept until the ring takes it.
std::vector<std::byte> record_of(const Command& command);
// The views point into the record.
Command decode_command(Bytes record);

}  // namespace starling
