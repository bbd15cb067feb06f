// The state that a node keeps across restarts, and its encoding. Values and pure functions.
//
//   version u8, incarnation u32, three clocks u64, key count u8, keys, peer count u8, peers,
//   cursors, cell, hash u64
//
// A key is a length byte and its bytes. A peer is an address in that form, and a port u16. The
// cursors are a field::List, which version 1 lacks. The cell is a string field, which only a member
// of a cell has.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/state/recovery.h"
#include "wire/keyring.h"

namespace starling::capi {

struct SavedState {
  static constexpr std::size_t peers_max = 64;

  std::uint32_t incarnation = 0;
  std::uint64_t member_time = 0, event_time = 0, query_time = 0;  // the highest seen
  Keyring keyring;
  std::vector<Endpoint> peers;  // at most peers_max
  node::Cursors cursors;        // see node::Checkpoints
  std::string cell;
};

std::string encode_state(const SavedState& state);
// Returns nullopt for damaged bytes or another version.
std::optional<SavedState> decode_state(Bytes bytes);

}  // namespace starling::capi
