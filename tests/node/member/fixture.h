// A Member on a real engine in virtual time. All fixtures that exist at once share one network.
#pragma once

#include <gtest/gtest.h>

#include "node/member/mirror/tag_text.h"
#include "sim/world/member_host.h"

namespace starling::member {

using namespace std::chrono_literals;

struct SharedNetwork {
  static std::shared_ptr<SharedNetwork> current(
      double short_polls = sim::WorldOptions().short_polls) {
    static std::weak_ptr<SharedNetwork> existing;
    const auto network =
        existing.expired() ? std::make_shared<SharedNetwork>(short_polls) : existing.lock();
    existing = network;
    return network;
  }
  // No process runs on "n007" to "n009" in any test, so they refuse connections.
  static sim::WorldOptions options(double short_polls) {
    sim::WorldOptions options{
        .nodes = 10, .swim = SwimOptions::of(Profile::local), .checked = false};
    options.short_polls = short_polls;
    return options;
  }
  explicit SharedNetwork(double short_polls) : world(options(short_polls)) {}

  sim::World world;
  std::uint16_t nodes_used = 0;
};

// A base class, so that the network outlives the MemberHost.
struct NetworkNode {
  const std::shared_ptr<SharedNetwork> network = SharedNetwork::current();
  sim::World& world = network->world;
  const sim::NodeId node{network->nodes_used++};
};

struct MemberFixture : NetworkNode, sim::MemberHost {
  using Adjust = std::function<void(EngineOptions&)>;
  explicit MemberFixture(const std::string& name, const Adjust& adjust = {},
                         MemberOptions options = {})
      : MemberHost(world, node, options_of(*this, name, adjust), options) {}

  std::string address() const { return sim::name_of(node); }
  Endpoint endpoint() const { return world.links().endpoint(node); }
  // Runs all members until `done()` returns true. Returns false if `time` passes first.
  bool run_until(const std::function<bool()>& done, Duration time = 1min) {
    return world.run_until(now() + time, done);
  }
  void run_for(Duration time) { world.run_until(now() + time); }
  // Adds departed members to the mirror, so that a walk reaches later ones only in its third step.
  void pad_mirror() {
    for (std::size_t i = 0; i < 2 * MembersMirror::rows_per_poll; ++i) {
      const std::string name = "left" + std::to_string(i);
      mirror.apply({.status = MemberStatus::left, .name = name});
    }
  }
  // Returns the error of a join through `seed`.
  std::string join(const MemberFixture& seed) {
    std::optional<std::string> result;
    member().joiner().join({seed.address()}, false,
                           [&](std::size_t, const std::string& error) { result = error; });
    EXPECT_TRUE(run_until([&] { return result.has_value(); }));
    return result.value_or("no result");
  }

 private:
  static EngineOptions options_of(const NetworkNode& at, const std::string& name,
                                  const Adjust& adjust) {
    EngineOptions options = at.world.engine_options(at.node);
    options.name = name;
    options.meta = *metadata_of({}, 5);
    if (adjust) adjust(options);
    return options;
  }
};

inline MemberFixture::Adjust with_keyring(const Keyring& keyring) {
  return [keyring](EngineOptions& options) { options.keyring = keyring; };
}

}  // namespace starling::member
