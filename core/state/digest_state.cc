#include "core/state/digest_state.h"

#include "wire/sync_records.h"

namespace starling {

namespace {

// Shards read each other's sums, which requires the dense layout.
BucketLayout digest_layout(const EngineOptions& options) {
  return options.shards > 1 ? BucketLayout::dense : bucket_layout_for(options.capacity.members_max);
}

}  // namespace

DigestState::DigestState(Arena& arena, const EngineOptions& options)
    : digest(arena, digest_layout(options)) {}

std::size_t DigestState::footprint(const EngineOptions& options) {
  return DigestTable::footprint(digest_layout(options));
}

bool DigestState::possible(const EngineOptions& options) {
  return options.swim.digests && options.capacity.name_bytes_max <= sync_name_bytes_max &&
         options.swim.udp_buffer_bytes >=
             sync_message_bytes_min + envelope_overhead_bytes + options.label.size();
}

}  // namespace starling
