// Estimates how many coded symbols a difference needs, and sends them.
//
// Used by both sides of an exchange. All functions except the sending ones are pure.
#pragma once

#include "core/digest/rateless.h"
#include "core/digest/record_sender.h"
#include "wire/sync.h"

namespace starling {

inline SyncCodedSymbol coded_symbol_to_wire(const CodedSymbol& coded) {
  return {coded.sum, coded.check, static_cast<std::uint8_t>(coded.count & 0xff)};
}
inline CodedSymbol coded_symbol_from_wire(const SyncCodedSymbol& coded) {
  return {coded.sum, coded.check, coded.count};
}

// Returns true if more than 97% of the bucket groups differ. The number of differing rows can then
// no longer be estimated from the number of differing groups.
bool is_saturated(std::uint32_t differing, std::uint32_t groups);

// Returns the number of coded symbols that very likely suffices to decode `rows` differing rows
// between tables of `count` and `other_count` rows. That is 1.5 per source symbol (less for large
// differences) plus a constant. A changed row counts as two source symbols, one per version. A row
// that one side lacks counts as one, and the difference in table size is taken as the number of
// such rows.
std::uint32_t coded_symbols_for(double rows, std::uint32_t count, std::uint32_t other_count);

// Returns the maximum number of coded symbols in response to one request: about eight datagrams.
std::uint32_t coded_symbols_per_request(std::size_t space);
inline constexpr std::uint32_t request_messages = 8;
inline constexpr std::uint32_t request_coded_symbols_max =
    request_messages * (sync_message_bytes_max / sync_coded_symbol_bytes);

// Sends coded symbols in as many messages as needed. `first` is the index of the first one, and
// `root` identifies the table they were computed from.
void send_coded_symbols(const SyncHeader& header, std::uint64_t root, std::uint32_t first,
                        std::span<const CodedSymbol> coded_symbols, SyncOutbox& out);
// Sends the local coded symbols [first, first + count), limited to those that exist and to
// request_coded_symbols_max.
void send_coded_symbols(const SyncHeader& header, std::uint32_t first, std::uint32_t count,
                        SyncOutbox& out);

}  // namespace starling
