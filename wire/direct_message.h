// Notes: what the owners of two nodes of this kind say to each other. The nodes only carry them, as
// datagrams that may be lost, repeated or swapped (wire/extension.h).
//
// The first byte of a note is its kind. Whoever understands a kind has its layout, in order/.
#pragma once

#include <cstddef>
#include <cstdint>

namespace starling {

// Only append: the numbers are the protocol.
enum class DirectMessageKind : std::uint8_t {
  // Total order.
  submit = 1,        // to the sequencer: mark these events
  accepted = 2,      // it has
  refused = 3,       // it has not, and why
  after = 4,         // what follows this mark?
  events = 5,        // marked events
  heads_wanted = 6,  // how far have you come?
  heads = 7,
  early = 8,           // an event that the sequencer has not marked yet
  withdrawn = 9,       // and will not
  failed_wanted = 10,  // from who would be a sequencer: which have failed?
  failed = 11,
  // The map.
  map_sums = 16,      // what a map adds up to
  key_versions = 17,  // what a part of it consists of
  map_entries = 18,   // entries
  map_wanted = 19,    // send these entries
};

// Fits into a packet beside a label and encryption.
inline constexpr std::size_t direct_message_bytes_max = 1'200;

}  // namespace starling
