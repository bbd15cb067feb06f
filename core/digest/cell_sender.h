// Estimates how many coded symbols a difference needs, and sends them.
//
// Used by both sides of an exchange. All functions except the sending ones are pure.
#pragma once

#include "core/digest/rateless.h"
#include "core/digest/record_sender.h"
#include "wire/sync.h"

namespace starling {

inline SyncCell wire_cell(const CodedSymbol& cell) {
  return {cell.sum, cell.check, static_cast<std::uint8_t>(cell.count & 0xff)};
}
inline CodedSymbol cell_of(const SyncCell& cell) {
  return {cell.sum, cell.check, cell.count};
}

// Returns true if so many groups differ that their count no longer estimates the differing rows.
bool is_saturated(std::uint32_t differing, std::uint32_t groups);

// Returns the number of coded symbols that very likely suffices to decode `rows` differing rows
// between tables of `count` and `other_count` rows. That is 1.5 per source symbol (less for large
// differences) plus a constant. A changed row is two source symbols; a row missing on one side is
// one. The number of missing rows is at least the difference in table size.
std::uint32_t cells_for(double rows, std::uint32_t count, std::uint32_t other_count);

// Returns the maximum number of coded symbols in response to one request: about eight datagrams.
std::uint32_t cells_of_a_request(std::size_t space);
inline constexpr std::uint32_t request_messages = 8;
inline constexpr std::uint32_t request_cells_max =
    request_messages * (sync_message_bytes_max / sync_cell_bytes);

// Sends coded symbols in as many messages as needed. `first` is the index of the first one, and
// `root` identifies the table they were computed from.
void send_cells(const SyncHeader& header, std::uint64_t root, std::uint32_t first,
                std::span<const CodedSymbol> cells, SyncOutbox& out);
// Sends the local coded symbols [first, first + count), limited to those that exist and to
// request_cells_max.
void send_cells(const SyncHeader& header, std::uint32_t first, std::uint32_t count,
                SyncOutbox& out);

}  // namespace starling
