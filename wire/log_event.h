// The encoding of user events in a sender log. The log is a byte stream of these records:
//
//   size varint, then `size` bytes: flags u8, Lamport time varint, name size varint,
//   [stamp size varint], [sender size varint], sender, stamp, name, payload
//
// A record may span any number of packets (wire/log_messages.h). Decoding returns views into the
// input and does not allocate. Usable from any thread.
#pragma once

#include <array>
#include <optional>

#include "wire/base/bytes.h"
#include "wire/varint.h"

namespace starling {

// Upper bounds on an event's name, on its stamp, and on its stamp, name and payload together. The
// last leaves room for a name beside a payload of 16 MiB.
inline constexpr std::size_t event_name_bytes_max = 9'216;
inline constexpr std::size_t event_stamp_bytes_max = 64u << 10;
inline constexpr std::size_t event_bytes_upper = (16u << 20) + event_name_bytes_max;
inline constexpr std::size_t event_sender_bytes_max = 1'024;  // in addition

struct LogEvent {
  LamportTime time{};
  bool coalesce = false;
  bool benchmark = false;
  bool serf_copy = false;  // members also keep the event in Serf's buffer, for gossip and push/pull
  bool auxiliary = false;  // not a user event, so log positions do not count it
  std::string_view name;
  Bytes payload;
  Bytes stamp;                   // see commands::UserEvent::stamp
  std::string_view sender = {};  // see events::User::sender_name
  std::size_t bytes() const { return sender.size() + stamp.size() + name.size() + payload.size(); }
};

// The bytes of a record that precede the sender, the stamp and the name.
using LogEventPrefix = std::array<std::byte, 1 + 5 * varint_bytes_max>;
// Encodes the prefix of `event` into `buffer` and returns it.
Bytes encode_log_event_prefix(const LogEvent& event, LogEventPrefix& buffer);

// Returns the length of the record at the front of `stream`, which may exceed that of `stream`.
// Fails with `truncated` if the size field is incomplete, and with `too_large` above the bounds.
Decoded<std::size_t> log_event_length(Bytes stream);
// Decodes exactly one record.
Decoded<LogEvent> decode_log_event(Bytes record);

}  // namespace starling
