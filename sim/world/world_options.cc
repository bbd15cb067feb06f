#include "sim/world/world_options.h"

#include <array>
#include <vector>

#include "core/swim/tree_position.h"
#include "sim/world/frozen_labels.h"
#include "wire/tags.h"

namespace starling::sim {

namespace {

std::string encode_with_detect_tag(const WorldOptions& options, std::vector<Tag> tags) {
  if (!options.detect_tag.empty()) tags.push_back({detect_tag, options.detect_tag});
  std::array<std::byte, meta_bytes_max> buffer;
  Writer out(buffer);
  encode_meta(tags, out);
  CHECK(out.ok());
  return std::string(as_text(out.written()));
}

}  // namespace

bool is_serf_peer(const WorldOptions& options, NodeId node) {
  return Random(options.seed).fork(serf_peer_label, index_of(node)).chance(options.serf_share);
}

bool is_streamless(const WorldOptions& options, NodeId node) {
  return !is_serf_peer(options, node) &&
         Random(options.seed).fork("streamless", index_of(node)).chance(options.streamless);
}

std::string zone_of(const WorldOptions& options, NodeId node) {
  return options.zones == 0 ? "" : "z" + std::to_string(index_of(node) % options.zones);
}

CapacityOptions small_capacity(const WorldOptions& options) {
  CapacityOptions capacity;
  const std::size_t members = options.nodes + options.hosted_members;
  capacity.members_max = static_cast<std::uint32_t>(std::max<std::size_t>(2 * members, 64));
  capacity.hosted_max = static_cast<std::uint32_t>(1 + options.hosted_members);
  capacity.streams_max = 32;
  capacity.relays_max = 256;
  capacity.event_slab_bytes = 1u << 20;
  capacity.queue_slab_bytes = 1u << 20;
  capacity.command_ring_bytes = 1u << 16;
  capacity.stream_compress_bytes_max = 1u << 17;
  capacity.event_ring_bytes = options.event_ring_bytes;
  capacity.log_store_bytes = options.log_store_bytes;
  capacity.log_ring_bytes = options.log_ring_bytes;
  capacity.logs_max = 2 * capacity.members_max;
  return capacity;
}

std::string node_meta(const WorldOptions& options, std::string_view version, std::string_view zone,
                      const ExtraTags& extra) {
  // Fills the 512 bytes that metadata may have.
  std::size_t other_bytes = zone.empty() ? 0 : 2 + zone_tag.size() + zone.size();
  std::vector<Tag> tags{{"role", "sim"}, {"v", version}};
  for (const auto& [key, value] : extra) {
    tags.push_back({key, value});
    other_bytes += 2 + key.size() + value.size();
  }
  const std::string filler(493 - version.size() - other_bytes, 'm');
  if (options.largest_meta) tags.push_back({"m", filler});
  if (!zone.empty()) tags.push_back({zone_tag, zone});
  return encode_with_detect_tag(options, std::move(tags));
}

std::string hosted_meta(const WorldOptions& options) {
  return encode_with_detect_tag(options, {{"role", "guest"}});
}

std::uint64_t simulated_wall_us(void* error, Instant now) {
  const Duration ahead = error == nullptr ? Duration::zero() : *static_cast<Duration*>(error);
  return static_cast<std::uint64_t>((simulated_epoch + now.time_since_epoch() + ahead) /
                                    std::chrono::microseconds(1));
}

}  // namespace starling::sim
