// Fuzzes snapshot recovery. The result must not depend on read sizes, and the recovered state must
// round-trip. The first byte selects the options and the read size.
#include <algorithm>
#include <string>

#include "node/state/recovery.h"
#include "tests/fuzz/fuzz.h"

namespace starling {
namespace {

using node::Recovered;
using node::SnapshotNode;

// Formats the recovered state as a snapshot, with the nodes sorted by name.
std::string summary(Recovered recovered) {
  std::ranges::sort(recovered.nodes, {}, &SnapshotNode::name);
  std::string text;
  for (const SnapshotNode& node : recovered.nodes) {
    text += "alive: " + node.name + " " + node.address + "\n";
  }
  text += "clock: " + std::to_string(recovered.clock) + "\n";
  text += "event-clock: " + std::to_string(recovered.event_clock) + "\n";
  text += "query-clock: " + std::to_string(recovered.query_clock) + "\n";
  text += std::string(node::incarnation_prefix) + std::to_string(recovered.incarnation) + "\n";
  return text;
}

Recovered read_text(std::string_view text, std::size_t piece_max, bool rejoin) {
  const node::ReadAt read_at =
      [&](std::uint64_t offset, std::span<char> buffer) -> std::expected<std::size_t, std::string> {
    if (offset >= text.size()) return 0;
    // Only bulk reads are shortened. A read of a single line is always complete.
    const bool line = buffer.size() <= node::snapshot_line_bytes_max + 1;
    const std::size_t count = line ? buffer.size() : std::min(buffer.size(), piece_max);
    const std::string_view part = text.substr(static_cast<std::size_t>(offset), count);
    std::ranges::copy(part, buffer.begin());
    return part.size();
  };
  auto recovered = node::recover(
      read_at, {.rejoin_after_leave = rejoin, .nodes_max = 1u << 16, .names_max = 1u << 16});
  CHECK(recovered.has_value());
  CHECK(recovered->alive == recovered->nodes.size());
  return std::move(*recovered);
}

void check_snapshot(Bytes input) {
  const std::uint8_t choice = fuzz::take_byte(input);
  const bool rejoin = (choice & 1) != 0;
  const std::string_view text = as_text(input);
  const std::string whole = summary(read_text(text, text.size() + 1, rejoin));
  CHECK(whole == summary(read_text(text, 1 + choice / 2, rejoin)));
  EngineOptions resumed{.name = "n"};
  node::restore(read_text(text, text.size() + 1, rejoin), resumed);
  for (const LogPlace& place : resumed.events.places) CHECK(place.appended_at <= Instant{});
  const Recovered again = read_text(whole, whole.size(), false);
  CHECK(summary(again) == whole);
  CHECK(again.warnings.empty());
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(snapshot, starling::check_snapshot)
