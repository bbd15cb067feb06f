#include "sim/scenarios/operators/features.h"

#include <algorithm>

#include "node/member/base/go_text.h"

namespace starling::sim {
namespace {

struct FeatureRow {
  std::string_view name;
  double probability;
};
constexpr std::array<FeatureRow, feature_count> feature_rows{{
    {"cells", 0.45},
    {"serf_peers", 0.25},
    {"data_dir", 0.7},
    {"rejoin", 0.5},
    {"detect", 0.5},
    {"shards", 0.2},
    {"large_packets", 0.2},
    {"policy", 0.1},
    {"early_reaping", 0.25},
    {"simultaneous_starts", 0.6},
    {"steps_in_faults", 0.85},
    {"events", 0.8},
    {"large_events", 0.2},
    {"event_stream", 0.15},
    {"many_senders", 0.15},
    {"handlers", 0.2},
    {"subscriptions", 0.5},
    {"lookups", 0.6},
    {"queries", 0.6},
    {"kv", 0.7},
    {"order", 0.25},
    {"tags", 0.5},
    {"loss", 0.2},
    {"jitter", 0.2},
    {"competing_traffic", 0.2},
    {"small_mtu", 0.15},
    {"partition", 0.25},
    {"udp_blocked", 0.15},
    {"backbone_blocked", 0.2},
    {"pause", 0.2},
    {"slow_consumer", 0.1},
    {"rolling_restart", 0.4},
    {"rack_restart", 0.25},
    {"parallel_restart", 0.25},
    {"power_cut", 0.25},
    {"reinstall_seed", 0.25},
    {"scale", 0.25},
    {"forced_leave", 0.2},
    {"unseeded_start", 0.2},
    {"empty_zone", 0.25},
    {"repeated_join", 0.25},
    {"key_rotation", 0.25},
    {"leave_in_outage", 0.25},
    {"split_without_seeds", 0.25},
    {"flapping_link", 0.25},
    {"new_address", 0.25},
    {"disk_fault", 0.25},
    {"crash", 0.25},
    {"rack_loss", 0.25},
    {"crash_loop", 0.25},
    {"wrong_clock", 0.25},
    {"restored_disk", 0.25},
    {"reverted_vm", 0.25},
}};

}  // namespace

Features Features::between(Feature first, Feature last) {
  return Features(2 * Features{last}.bits_ - Features{first}.bits_);
}

std::optional<Features> Features::from(std::string_view text) {
  Features features;
  for (const std::string& name : member::split(text, ',')) {
    const auto row = std::ranges::find(feature_rows, name, &FeatureRow::name);
    if (row == feature_rows.end()) return std::nullopt;
    features = features | Features{static_cast<Feature>(row - feature_rows.begin())};
  }
  return features;
}

std::vector<Feature> Features::list() const {
  std::vector<Feature> features;
  for (std::size_t i = 0; i < feature_count; ++i) {
    if (has(static_cast<Feature>(i))) features.push_back(static_cast<Feature>(i));
  }
  return features;
}

Feature Features::pick(Random& random) const {
  const Random draw(random.next());
  return std::ranges::max(list(), {}, [&](Feature each) {
    return draw.fork(feature_rows[std::to_underlying(each)].name).next();
  });
}

std::string Features::text() const {
  std::string names;
  for (const Feature feature : list())
    names.append(names.empty() ? "" : ",").append(feature_rows[std::to_underlying(feature)].name);
  return names;
}

Features sample_features(std::uint64_t seed) {
  Random random = Random(seed).fork("features");
  Features features;
  for (std::size_t i = 0; i < feature_count; ++i) {
    if (random.fork(feature_rows[i].name).chance(feature_rows[i].probability))
      features = features | Features{static_cast<Feature>(i)};
  }
  features = features - Features{features.has(Feature::cells) ? Feature::serf_peers
                                                              : Feature::backbone_blocked};
  if (features.has(Feature::serf_peers)) features = features - Features{Feature::policy};
  return features;
}

}  // namespace starling::sim
