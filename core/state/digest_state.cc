#include "core/state/digest_state.h"

#include <algorithm>
#include <bit>

#include "core/digest/responder.h"
#include "wire/sync_records.h"

namespace starling {

namespace {

// Shards read each other's sums, which requires the dense layout.
BucketLayout digest_layout(const EngineOptions& options) {
  return options.shards > 1 ? BucketLayout::dense : bucket_layout_for(options.capacity.members_max);
}

}  // namespace

// N symbols can decode a difference of about N/3
// rows. A small table needs few, because sending the whole table is fast. The symbols of all shards
// are summed, so each shard keeps as many as the whole node needs.
std::uint32_t DigestState::coded_symbols_for(const EngineOptions& options) {
  const std::uint64_t rows = std::uint64_t{options.capacity.members_max} * options.shards / 32;
  return static_cast<std::uint32_t>(std::bit_ceil(std::clamp<std::uint64_t>(rows, 1024u, 32'768u)));
}

DigestState::DigestState(Arena& arena, const EngineOptions& options)
    : digest(arena,
             DigestKey(options.keyring.empty() ? Bytes{} : options.keyring.primary().bytes()),
             coded_symbols_for(options), fastest_digest_kernels(), digest_layout(options)) {
  // A single shard builds the symbols of a small table in the poll that needs them. Several shards
  // take longer, so they start with symbols to avoid delaying the first exchange.
  if (options.shards > 1) return;
  digest.drop_coded_symbols();
  encoded_end = 0;
}

std::size_t DigestState::footprint(const EngineOptions& options) {
  return DigestTable::footprint(coded_symbols_for(options), digest_layout(options));
}

bool DigestState::possible(const EngineOptions& options) {
  return options.swim.digests && options.capacity.name_bytes_max <= sync_name_bytes_max &&
         options.swim.udp_buffer_bytes >=
             sync_buffer_bytes_min + envelope_overhead_bytes + options.label.size();
}

}  // namespace starling
