#include "core/digest/coded_symbol_sender.h"

#include <algorithm>

namespace starling {

namespace {

// Header of a coded-symbols message: type, kind, exchange, cookie, root, first.
constexpr std::size_t coded_symbols_header_bytes = 1 + 1 + 4 + 4 + 8 + 4;

// Coded symbols needed per source symbol. The rateless IBLT paper reports 1.45 for 100 source
// symbols, falling to 1.35 for many. These factors are slightly higher, because both the actual
// ratio and the estimated difference vary.
constexpr double few_factor = 1.5;
constexpr double many_factor = 1.4;
constexpr double many_symbols = 1000;
constexpr double extra_coded_symbols = 12;

}  // namespace

bool is_saturated(std::uint32_t differing, std::uint32_t groups) {
  return differing * 100ULL > groups * 97ULL;
}

std::uint32_t coded_symbols_for(double rows, std::uint32_t count, std::uint32_t other_count) {
  const std::uint32_t lacking = count > other_count ? count - other_count : other_count - count;
  const double differing = std::max(rows, static_cast<double>(lacking));
  const double symbols = 2 * differing - lacking;
  const double factor = symbols < many_symbols ? few_factor : many_factor;
  // Counts are below 2^32, so the product is below 2^34. Clamping it to 32 bits is safe, because no
  // table stores that many coded symbols.
  return static_cast<std::uint32_t>(std::min(factor * symbols + extra_coded_symbols, 4e9));
}

std::uint32_t coded_symbols_per_request(std::size_t space) {
  const std::size_t bytes = std::min(space, sync_message_bytes_max) - coded_symbols_header_bytes;
  return static_cast<std::uint32_t>(request_messages * (bytes / sync_coded_symbol_bytes));
}

void send_coded_symbols(const SyncHeader& header, std::uint64_t root, std::uint32_t first,
                        std::span<const CodedSymbol> coded_symbols, SyncOutbox& out) {
  while (!coded_symbols.empty()) {
    Writer message = out.message_writer();
    encode(header, SyncCodedSymbolsPart{.root = root, .first = first}, message);
    while (!coded_symbols.empty() && message.space() >= sync_coded_symbol_bytes) {
      put_coded_symbol(coded_symbol_to_wire(coded_symbols.front()), message);
      coded_symbols = coded_symbols.subspan(1);
      ++first;
    }
    out.send(message.written());
  }
}

void send_coded_symbols(const SyncHeader& header, std::uint32_t first, std::uint32_t count,
                        SyncOutbox& out) {
  const DigestSum& digest = out.source().digest();
  // Read once: another shard may drop its coded symbols concurrently.
  const std::uint32_t held = digest.coded_symbols();
  if (first >= held) return;
  std::array<CodedSymbol, request_coded_symbols_max> buffer;
  const std::span<CodedSymbol> coded_symbols =
      std::span(buffer).first(std::min({count, held - first, request_coded_symbols_max}));
  const Root root = digest.copy_coded_symbols(first, coded_symbols);
  send_coded_symbols(header, root.sum, first, coded_symbols, out);
}

}  // namespace starling
