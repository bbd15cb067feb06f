// Size limits of user events, checked before sending.
//
// protocol/serf section 9. Pure functions; any thread. The encoded size is computed without
// encoding, so an event can be rejected before any buffer is touched.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "wire/base/types.h"

namespace starling {

// Upper bound for the configured limit. Serf calls it the "sane limit".
inline constexpr std::size_t user_event_bytes_sane = 9216;

struct UserEventSize {
  std::size_t name_bytes = 0;
  std::size_t payload_bytes = 0;
  LamportTime time{};  // the event's Lamport time; larger values take more bytes
};

// Listed in the order in which they are checked.
enum class UserEventSizeError : std::uint8_t {
  configured_before_encoding,
  sane_before_encoding,
  configured_after_encoding,
  sane_after_encoding,
};

// Returns the exact size of the encoded message, including its type byte.
std::size_t encoded_bytes(UserEventSize size);

// Returns the first limit that the event exceeds, if any. `limit` is the configured limit.
std::optional<UserEventSizeError> check_size(UserEventSize size, std::size_t limit);

// An error message in three parts: `before`, the number `limit`, and `after`.
struct LimitText {
  std::string_view before;
  std::size_t limit = 0;
  std::string_view after;
};
LimitText to_text(UserEventSizeError error, std::size_t limit_configured);

// The startup error for a configured limit above user_event_bytes_sane.
inline constexpr std::string_view user_event_limit_error =
    "user event size limit exceeds limit of 9216 bytes";

}  // namespace starling
