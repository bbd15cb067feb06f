// Direct messages: best-effort unicast messages between the applications of two starling peers. The
// engines only carry them, in datagrams that may be lost, duplicated or reordered
// (wire/extension.h).
//
// The first byte of a direct message is its kind. The layout of each kind is defined in order/,
// except for the path kinds (agent/cluster/path_query.h) and the bench kinds
// (agent/bench/messages.h).
#pragma once

#include <cstddef>
#include <cstdint>

namespace starling {

// Append only: the values are part of the wire protocol.
enum class DirectMessageKind : std::uint8_t {
  // Total order.
  submit = 1,         // asks the sequencer to sequence events
  accepted = 2,       // the sequencer has sequenced them
  refused = 3,        // the sequencer has rejected them, with a reason
  fetch_request = 4,  // requests the events after a given id
  events = 5,         // sequenced events
  heads_request = 6,  // requests the peer's topic heads
  heads = 7,
  optimistic = 8,       // a tentative event, not yet sequenced
  withdrawn = 9,        // a tentative event that will not be sequenced
  failed_request = 10,  // a sequencer candidate asks which sequencers have failed
  failed = 11,
  // The KV store.
  kv_checksums = 16,  // checksums of the store
  key_versions = 17,  // the key versions in a part of the store
  kv_entries = 18,    // key-value entries
  key_request = 19,   // requests entries
  // Path states, for `explain`.
  path_request = 32,  // asks an observer for the state of its path to a member
  path_report = 33,
  // `starling bench`.
  bench_call = 34,
  bench_reply = 35,
};

// Maximum size of a direct message. Leaves space in a packet for a label and encryption.
inline constexpr std::size_t direct_message_bytes_max = 1'200;

}  // namespace starling
