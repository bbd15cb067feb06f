// The messages and tags that connect cells. Pure functions; decoded views point into the input.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/channel/frame.h"
#include "node/member/mirror/mirror.h"
#include "node/member/mirror/tag_text.h"
#include "wire/digest_summary.h"
#include "wire/direct_message.h"
#include "wire/log_event.h"
#include "wire/stamp.h"

namespace starling::fleet {

// Names the cell of a member that can be a bridge, both in its cell and on the backbone.
inline constexpr const char* cell_tag = "cell";
// A member with this tag is a bridge only if its cell has no other.
inline constexpr const char* bridge_tag = "cell-bridge";
inline constexpr const char* bridge_last = "no";
inline constexpr const char* bridge_resigned = "isolated";  // it has lost the backbone or its cell
inline constexpr const char* bridge_never = "never";        // not even if the cell has no other

using member::find_tag;

// A member of the backbone.
struct Contact {
  std::string name, cell;
  Endpoint gossip;    // its address in its cell, which receives fleet messages
  Endpoint backbone;  // its address on the backbone
  friend bool operator==(const Contact&, const Contact&) = default;

  static constexpr const char* label = "contact";
  static void fields(auto& self, auto&& field) {
    field("name", self.name);
    field("cell", self.cell);
    field("gossip", self.gossip);
    field("backbone", self.backbone);
  }
};
// Further tags on the backbone.
inline constexpr const char* gossip_tag = "at";        // encode_fields() of Contact::gossip
inline constexpr const char* directory_tag = "view";   // present on a directory
inline constexpr const char* summary_tag = "summary";  // encode_fields() of a CellSummary
// On a member without its cell's majority: encode_fields() of the u32 of agents that it reaches.
inline constexpr const char* minority_tag = "min";
std::optional<Contact> contact_of(const member::MemberView& row);

struct CellSummary {
  bool serf = false;  // see FleetOptions::serf
  std::uint64_t alive = 0, failed = 0;
  std::uint64_t hosts = 0;  // `alive` without hosted members; the cell's weight in a majority
  // The gossip addresses of the agents that are next in line to become bridges. If those are all,
  // the other bridges follow, so that each row names the whole cell.
  std::vector<Endpoint> successors = {};
  bool has_decliners = false;  // a live member has bridge_never, so it may move to another cell
  bool deserted = false;  // see Topology::is_deserting(); in a CellInfo, true of all live bridges

  static constexpr const char* label = "cell_summary";
  static void fields(auto& self, auto&& field) {
    field("serf|has_decliners|deserted", std::tie(self.serf, self.has_decliners, self.deserted),
          field::Flags{});
    field("alive", self.alive, field::Varint{});
    field("failed", self.failed, field::Varint{});
    field("hosts", self.hosts, field::Varint{});
    field("successors", self.successors);
  }
};
// Returns the summary in a row of the backbone, or an empty one.
CellSummary summary_of(const member::MemberView& row);

struct CellInfo {
  std::string name, zone;
  CellSummary summary;
  std::vector<Endpoint> bridges;  // gossip addresses, by rank
  // Without bridges, the agents to ask whether the cell has failed.
  std::vector<Endpoint> candidates = {};
  bool abandoned = false;  // no member has replaced its bridges within Topology::succession_time

  static constexpr const char* label = "cell_info";
  static void fields(auto& self, auto&& field) {
    field("name", self.name);
    field("zone", self.zone);
    field("summary", self.summary);
    field("bridges", self.bridges);
    field("candidates", self.candidates);
    field("abandoned", self.abandoned);
  }
};

// A directory's error for ChannelKind::cell_failure if it has never listed the cell's members.
inline constexpr std::string_view cell_unknown = "unknown";
// Its response while some of them may still respond to its roll calls.
inline constexpr std::string_view cell_responds = "live";

struct Contacts {
  Packed<Contact> contacts;

  static constexpr const char* label = "contacts";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::contacts, field::Constant{});
    field("contacts", self.contacts, field::Records{});
  }
};

// Tells an agent that a bridge of its cell has failed on the backbone. It forwards this to its
// bridges. It also sends them one if they know no other cell, but one of its seeds is in one.
struct BridgeSought {
  Endpoint seeker;  // the gossip address in another cell that reaches the agent

  static constexpr const char* label = "bridge_sought";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::bridge_sought, field::Constant{});
    field("seeker", self.seeker);
  }
};

// Only an agent of the named cell acks it, with the same fields.
template <DirectMessageKind Kind>
struct RollCallMessage {
  std::uint64_t id = 0;     // random
  std::uint16_t index = 0;  // of the recipient in the caller's list
  std::uint64_t cell = 0;   // hash_name()

  static constexpr const char* label =
      Kind == DirectMessageKind::roll_call ? "roll_call" : "roll_call_ack";
  static void fields(auto& self, auto&& field) {
    field("kind", Kind, field::Constant{});
    field("id", self.id);
    field("index", self.index);
    field("cell", self.cell);
  }
};
using RollCallPing = RollCallMessage<DirectMessageKind::roll_call>;
using RollCallAck = RollCallMessage<DirectMessageKind::roll_call_ack>;

// A frame of a channel on its way through a third agent. That relay keeps no state: the ends carry
// the cookies that they have exchanged with it.
struct RelayedFrame {
  bool forwarded = false;  // it comes from the relay
  bool proven = false;     // if forwarded: its sender has proved its address to the relay
  bool narrow = false;     // see ReplyTo
  Endpoint end;            // the recipient; if forwarded, the sender
  SyncCookie cookie{};     // that `end` has issued to the relay
  channel::Frame frame;

  static constexpr const char* label = "relayed_frame";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::relayed_frame, field::Constant{});
    field("forwarded|proven|narrow", std::tie(self.forwarded, self.proven, self.narrow),
          field::Flags{});
    field("end", self.end);
    field("cookie", self.cookie);
    field("frame", self.frame);
  }
};

// The first byte of a message on a feed. A name follows the kinds 3 to 5.
enum class RowKind : std::uint8_t {
  row = 1,
  end_of_snapshot = 2,
  unknown = 3,
  cut_off = 4,
  left = 5,
  leave_relay = 6,
};
// Re-encoding can lengthen the 512 bytes of a member's tags.
inline constexpr std::size_t row_tags_bytes_max = 1024;
// A row with the status `none` removes the member.
struct FeedRow : member::MemberView {
  bool retained = false;  // see View::retains()
  // The time since the server last heard from the source of the row.
  static constexpr std::uint16_t age_unknown = UINT16_MAX;
  std::uint16_t age_ms = 0;

  static constexpr const char* label = "row";
  static void fields(auto& self, auto&& field) {
    field("kind", RowKind::row, field::Constant{});
    field("name", self.name, field::Sized{.max = 1024});
    field("status", self.status);
    field("retained", self.retained);
    field("age_ms", self.age_ms);
    field("endpoint", self.endpoint, field::Address{.required = false});
    field("protocol_min", self.versions.protocol_min);
    field("protocol_max", self.versions.protocol_max);
    field("protocol_current", self.versions.protocol_current);
    field("delegate_min", self.versions.delegate_min);
    field("delegate_max", self.versions.delegate_max);
    field("delegate_current", self.versions.delegate_current);
    field("abilities", self.versions.abilities);
    field("tags", self.tags, field::Sized{.max = row_tags_bytes_max});
  }
  bool valid() const;
};
// A member that has left, or whose failure is confirmed.
struct DepartedRow {
  FeedRow row;
  std::uint32_t age_s = 0;  // since the server has listed the departure

  static constexpr const char* label = "departed_row";
  static void fields(auto& self, auto&& field) {
    field("row", self.row);
    field("age_s", self.age_s);
  }
  bool valid() const {
    return row.valid() && !row.retained &&
           (row.status == MemberStatus::failed || row.status == MemberStatus::left);
  }
};
inline std::string encode_row(const member::MemberView& row) {
  return encode_fields(FeedRow{row});
}
inline std::string encode_name(RowKind kind, std::string_view name) {
  return encode_fields(kind).append(name);
}

// A subscriber's request for a row that a snapshot has omitted, or whose evidence was too old.
struct MissingRow {
  std::string_view name, cell;
  bool retained = false;
  bool repeated = false;  // the member has departed, and this feed has been asked for it before
  bool hosted = false;
  Endpoint process = {};
  std::uint32_t live_age_s = 0;  // since the last live row of it has arrived

  static constexpr const char* label = "missing_row";
  static void fields(auto& self, auto&& field) {
    field("name", self.name, field::Sized{.max = 1024});
    field("cell", self.cell);
    field("retained", self.retained);
    field("repeated", self.repeated);
    field("hosted", self.hosted);
    field("process", self.process, field::Address{.required = false});
    field("live_age_s", self.live_age_s);
  }
};

// See RelayedLeaves.
struct RelayedLeave {
  Endpoint process;           // the gossip address of a member, and of those that it hosts
  std::uint64_t name = 0;     // its hash
  std::uint64_t version = 0;  // cluster time in microseconds; a member's highest one counts
  bool returned = false;      // it revokes the leave
  std::uint32_t age_ms = 0;

  static constexpr const char* label = "relayed_leave";
  static void fields(auto& self, auto&& field) {
    field("process", self.process);
    field("name", self.name);
    field("version", self.version);
    field("returned", self.returned);
    field("age_ms", self.age_ms);
  }
};
// Travels in calls and on feeds. A call without leaves receives all of the server's.
struct LeaveRelay {
  // The step that the leaves have just taken. `origin` is not sent.
  enum class Path : std::uint8_t { origin, from_member, from_other_cell, copy };
  Path path = Path::copy;
  std::vector<RelayedLeave> leaves = {};

  static constexpr const char* label = "leave_relay";
  static void fields(auto& self, auto&& field) {
    field("kind", RowKind::leave_relay, field::Constant{});
    field("path", self.path);
    field("leaves", self.leaves);
  }
  bool valid() const { return path > Path::origin && path <= Path::copy; }
};

// Returns an event that carries `row`. It refers to the row's name and to `meta`, which it sets.
events::Member event_of(const member::MemberView& row, std::optional<MemberEventKind> change,
                        std::string& meta);

}  // namespace starling::fleet
