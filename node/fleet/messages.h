// The messages and tags that connect cells. Integers are big-endian, and a text is a varint length
// and its bytes. Pure functions; decoded views point into the input.
//
//   endpoint:  address text, port u16
//   contacts:  kind u8; for each contact, its fields
//   row:       RowKind::row, name text, status u8;
//              unless the status is `none`: endpoint, 7 versions u8, tags text
//   stamp:     StampKind::fleet, flags u8, sender u64, run u64, number u64,
//              age and interval in milliseconds u32
//
// The other messages are lists of fields in the order of their struct; see encode_fields().
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/fleet/fields.h"
#include "node/member/mirror/mirror.h"
#include "wire/stamp.h"

namespace starling::fleet {

// Names the cell of a member that can be a bridge, both in its cell and on the backbone.
inline constexpr const char* cell_tag = "cell";

// Returns the value of `key` in MemberView::tags.
std::optional<std::string_view> find_tag(std::string_view tags, std::string_view key);

// A member of the backbone.
struct Contact {
  std::string name, cell;
  Endpoint gossip;    // its address in its cell, which receives fleet messages
  Endpoint backbone;  // its address on the backbone
  static auto fields(auto& self) {
    return std::tie(self.name, self.cell, self.gossip, self.backbone);
  }
  friend bool operator==(const Contact&, const Contact&) = default;
};
// Further tags on the backbone.
inline constexpr const char* gossip_tag = "at";        // encode_fields() of Contact::gossip
inline constexpr const char* directory_tag = "view";   // present on a directory
inline constexpr const char* summary_tag = "summary";  // encode_fields() of a CellSummary
std::optional<Contact> contact_of(const member::MemberView& row);

struct CellSummary {
  bool serf = false;  // see FleetOptions::serf
  std::uint64_t alive = 0, failed = 0;
  static auto fields(auto& self) { return std::tie(self.serf, self.alive, self.failed); }
};

struct CellInfo {
  std::string name, zone;
  CellSummary summary;
  std::vector<Endpoint> bridges;  // gossip addresses, by rank; empty if the cell is unreachable
  static auto fields(auto& self) {
    return std::tie(self.name, self.zone, self.summary, self.bridges);
  }
};

// Encodes as many of the first contacts as fit in a direct message.
std::string encode_contacts(const std::vector<Contact>& contacts);
Decoded<std::vector<Contact>> decode_contacts(Bytes message);

// The first byte of a message on a feed.
enum class RowKind : std::uint8_t { row = 1, end_of_snapshot = 2 };
// Re-encoding can lengthen the 512 bytes of a member's tags.
inline constexpr std::size_t row_tags_bytes_max = 1024;
// A row with the status `none` removes the member.
std::string encode_row(const member::MemberView& row);
Decoded<member::MemberView> decode_row(Bytes message);

// Returns an event that carries `row`. It refers to the row's name and to `meta`, which it sets.
events::Member event_of(const member::MemberView& row, std::optional<MemberEventKind> change,
                        std::string& meta);

// Identifies a fleet-wide event in every cluster that it crosses. Durations saturate at 49 days.
struct EventStamp {
  std::uint8_t flags = 0;    // fleet_flag_*
  std::uint64_t sender = 0;  // hash_name() of the original sender
  std::uint64_t run = 0;     // random; identifies one run of its process
  std::uint64_t number = 0;  // counts the run's events from 1
  Duration age{};            // the time for which agents have held the event
  Duration interval{};       // the time between the previous event and this one
};
std::string encode_event_stamp(const EventStamp& stamp);
// Records an error in `in`.
EventStamp read_event_stamp(Reader& in);

}  // namespace starling::fleet
