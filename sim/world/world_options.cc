#include "sim/world/world_options.h"

#include <array>

#include "core/swim/tree_position.h"
#include "node/member/mirror/tag_text.h"
#include "node/options.h"
#include "sim/world/frozen_labels.h"
#include "wire/tags.h"

namespace starling::sim {

bool is_serf_peer(const WorldOptions& options, NodeId node) {
  return index_of(node) >= options.starling_nodes &&
         Random(options.seed).fork(serf_peer_label, index_of(node)).chance(options.serf_share);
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

std::string meta_of_tags(const member::Tags& tags) {
  return member::metadata_of(tags, node::serf_protocol_max).value();
}

member::Tags node_tags(const WorldOptions& options, NodeId node, std::string_view version,
                       std::size_t spare_bytes) {
  member::Tags tags{{"node", name_of(node)}, {"v", std::string(version)}};
  if (options.zones > 0) tags.emplace(zone_tag, zone_of(options, node));
  if (!options.detect_tag.empty()) tags.emplace(detect_tag, options.detect_tag);
  if (!options.largest_meta) return tags;
  constexpr std::size_t filler_header_bytes = 5;
  const std::size_t used = meta_of_tags(tags).size() + filler_header_bytes + spare_bytes;
  tags["m"] = std::string(meta_bytes_max - used, 'm');
  return tags;
}

std::string hosted_meta(const WorldOptions& options) {
  member::Tags tags{{"role", "guest"}};
  if (!options.detect_tag.empty()) tags.emplace(detect_tag, options.detect_tag);
  return meta_of_tags(tags);
}

AesKey random_key(Random& random) {
  std::array<std::byte, 16> octets;
  for (std::byte& octet : octets) octet = static_cast<std::byte>(random.next() & 0xff);
  return *AesKey::from(octets);
}

std::uint64_t simulated_wall_us(void* error, Instant now) {
  const Duration ahead = error == nullptr ? Duration::zero() : *static_cast<Duration*>(error);
  return static_cast<std::uint64_t>((simulated_epoch + now.time_since_epoch() + ahead) /
                                    std::chrono::microseconds(1));
}

}  // namespace starling::sim
