// A flat cluster of whole nodes in three zones of equal racks, with `-detect 1s`.
#pragma once

#include "tests/node/node_cluster.h"

namespace starling::incidents {

using namespace std::chrono_literals;
using Machines = std::function<bool(std::size_t)>;
using Titles = std::set<std::string>;

inline std::string title_of(const Incident& incident) {
  return incident.kind + " " + incident.subject;
}
inline Titles titles_of(const std::vector<Incident>& all) {
  Titles titles;
  for (const Incident& incident : all) titles.insert(title_of(incident));
  return titles;
}

struct RackedSite : node::NodeCluster {
  explicit RackedSite(std::size_t count, std::uint64_t seed = 1, std::string time = "1s")
      : NodeCluster(sim::WorldOptions{.seed = seed,
                                      .nodes = count,
                                      .compress = false,
                                      .log_store_bytes = 256u << 10,
                                      .stats_interval = {},
                                      .checked = false}),
        members(count),
        detect(std::move(time)),
        random(seed) {
    const std::size_t racks = count <= 60 ? 6 : count <= 240 ? 12 : 24;
    for (std::size_t machine = 0; machine < members; ++machine) rack_of.push_back(machine % racks);
    random.shuffle(std::span(rack_of));
    for (std::size_t machine = 0; machine < members; ++machine) {
      boot(machine);
      run_for(5ms);
    }
    EXPECT_TRUE(all_ready());
    run_for(5s);
  }
  void boot(std::size_t machine) {
    node::NodeSetup setup{.options = {.retry_join = {"n000", "n001"}}, .kv = false};
    setup.options.tags = {{"rack", "r" + std::to_string(rack_of[machine])}};
    setup.options.zone = "z" + std::to_string(rack_of[machine] % 3);
    setup.options.detect = detect;
    world.start(sim::node_id(machine), std::move(setup));
  }
  static Machines only(std::size_t one) {
    return [=](std::size_t machine) { return machine == one; };
  }
  Machines rack(std::size_t number) const {
    return [=, this](std::size_t machine) { return rack_of[machine] == number; };
  }
  Machines zone(std::size_t number) const {
    return [=, this](std::size_t machine) { return rack_of[machine] % 3 == number; };
  }
  void drop_if(std::function<bool(std::size_t from, std::size_t to)> drops) {
    world.links().add_rule(++rules,
                           {.action = [=](sim::NodeId from, sim::NodeId to, sim::LinkProtocol) {
                             return drops(index_of(from), index_of(to)) ? sim::LinkAction::drop
                                                                        : sim::LinkAction::pass;
                           }});
  }
  void lose(double share, Machines senders, Machines receivers) {
    drop_if([=, this](std::size_t from, std::size_t to) {
      return senders(from) && receivers(to) && random.chance(share);
    });
  }
  void separate(Machines some, Machines others) {
    lose(1, some, others);
    lose(1, others, some);
  }
  void stop(Machines some, bool power) {
    for (std::size_t machine = 0; machine < members; ++machine) {
      if (some(machine)) world.stop(sim::node_id(machine), power);
    }
  }
  List& list_at(std::size_t machine) { return host(machine)->node.incident_list; }
  Titles open_at(std::size_t machine) { return titles_of(list_at(machine).report().open); }
  // Returns the incidents that any running member has, or with `ended` has had.
  Titles anywhere(bool ended = false) {
    Titles all;
    for (const sim::NodeId node : world.running_nodes()) {
      all.merge(open_at(index_of(node)));
      if (ended) all.merge(titles_of(list_at(index_of(node)).report().ended));
    }
    return all;
  }

  const std::size_t members;
  const std::string detect;
  sim::Random random;
  std::vector<std::size_t> rack_of;
  std::uint32_t rules = 0;
};

}  // namespace starling::incidents
