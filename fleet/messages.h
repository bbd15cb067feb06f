// The messages and tags that connect cells. Integers are big-endian, and a text is a varint length
// and its bytes. Pure functions; decoded views point into the input.
//
//   endpoint:   address text, port u16
//   contacts:   kind u8, then for each contact: directory u8, name text, gossip and backbone
//   endpoint row:        RowKind::row, name text, status u8; unless the status is `none`: endpoint,
//               7 versions u8, tags text
//   event:      StampKind::fleet, sender u64, run u64, number varint, age and interval in
//               milliseconds u32. On a channel, the name text and the payload follow.
//   request for missing events:  run u64, last delivered number u64, first held number u64
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "member/mirror/mirror.h"
#include "wire/base/bytes.h"

namespace starling::fleet {

// Names the cell of a member that can be a bridge, both in its cell and on the backbone.
inline constexpr const char* cell_tag = "cell";

// Returns the value of `key` in MemberView::tags.
std::optional<std::string_view> find_tag(std::string_view tags, std::string_view key);

// A member of the backbone.
struct Contact {
  std::string name;
  Endpoint gossip;    // its address in its cell, which receives fleet messages
  Endpoint backbone;  // its address on the backbone
  bool directory = false;
  friend bool operator==(const Contact&, const Contact&) = default;
};
// Returns the backbone tags from which contact_of() reads the gossip address and the role.
member::Tags contact_tags(const Endpoint& gossip, bool directory);
std::optional<Contact> contact_of(const member::MemberView& row);

// Encodes as many of the first contacts as fit in a direct message.
std::string encode_contacts(const std::vector<Contact>& contacts);
Decoded<std::vector<Contact>> decode_contacts(Bytes message);

// The first byte of a message on a feed.
enum class RowKind : std::uint8_t { row = 1, end_of_snapshot = 2 };
// A row with the status `none` removes the member.
std::string encode_row(const member::MemberView& row);
Decoded<member::MemberView> decode_row(Bytes message);

// Identifies a fleet-wide event in every cluster that it crosses. Durations saturate at 49 days.
struct EventStamp {
  std::uint64_t sender = 0;  // hash_name() of the original sender
  std::uint64_t run = 0;     // random; identifies one run of its process
  std::uint64_t number = 0;  // counts the run's events from 1
  Duration age{};            // the time for which agents have held the event
  Duration interval{};       // the time between the previous event and this one
};
std::string encode_event_stamp(const EventStamp& stamp);
// Records an error in `in`.
EventStamp read_event_stamp(Reader& in);

// Appends a text, which read_sized() reads.
void append_text(std::string& out, std::string_view text);

}  // namespace starling::fleet
