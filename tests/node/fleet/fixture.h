// Four cells of ten production agents. In cells 0 to 2, agent 0 is a directory and 1 a subscriber.
#pragma once

#include <gtest/gtest.h>

#include "node/member/mirror/tag_text.h"
#include "sim/scenarios/fleet/cluster.h"

namespace starling::fleet {

using namespace std::chrono_literals;

struct FleetTest : testing::Test {
  void SetUp() override {
    ASSERT_TRUE(cluster.form());
    run_for(3s);
  }
  void run_for(Duration time) { cluster.world().run_until(cluster.world().now() + time); }
  bool within(Duration limit, const std::function<bool()>& done) {
    return cluster.await(limit, 10ms, done).has_value();
  }
  // Returns the running agents of the last cell that have this role.
  std::vector<std::size_t> in_last_cell(sim::FleetRole role) {
    std::vector<std::size_t> agents;
    for (std::size_t agent = 30; agent < 40; ++agent) {
      if (cluster.running(agent) && cluster.role(agent) == role) agents.push_back(agent);
    }
    return agents;
  }
  Endpoint address_of(std::size_t agent) {
    return cluster.fleet_node(agent).topology.options().advertise;
  }
  MemberStatus status_at(std::size_t observer, std::size_t subject) {
    return cluster.fleet_node(observer)
        .view.members()
        .find(layout.name_of(subject))
        .value_or(member::MemberView{})
        .status;
  }
  void power_off_last_cell() {
    for (std::size_t agent = 30; agent < 40; ++agent) cluster.power_off(agent);
  }
  // Drops the packets between the agents for which `blocks` is true, in both directions.
  void cut(const std::function<bool(std::size_t, std::size_t)>& blocks) {
    cluster.world().links().add_rule(
        1, {.action = [=, this](sim::NodeId from, sim::NodeId to, sim::LinkProtocol) {
          const std::size_t one = index_of(from) % layout.agents(),
                            other = index_of(to) % layout.agents();
          return blocks(one, other) || blocks(other, one) ? sim::LinkAction::drop
                                                          : sim::LinkAction::pass;
        }});
  }
  struct CallResult {
    std::vector<std::string> responses;
    std::optional<std::string> error;
  };
  // Calls the servers from agent 5, and waits for the end.
  CallResult call(ChannelKind kind, std::vector<Endpoint> servers, std::string request) {
    CallResult result;
    const Call open(
        cluster.fleet_node(5).channels,
        {.kind = kind,
         .servers = std::move(servers),
         .request = std::move(request),
         .on_response = [&](Bytes response) { result.responses.emplace_back(as_text(response)); },
         .on_end = [&](std::string_view error) { result.error = error; }});
    EXPECT_TRUE(within(30s, [&] { return result.error.has_value(); }));
    return result;
  }
  void set_tags(std::size_t agent, member::Tags tags) {
    tags[cell_tag] = layout.cell_name(layout.cell_of(agent));
    cluster.host(agent).member().commands().send(
        commands::SetMeta{.meta = as_bytes(*member::metadata_of(tags, 5))}, {});
  }

  const sim::FleetLayout layout{.cells = 4, .cell_size = 10};
  sim::FleetCluster cluster{layout, 1};
};

}  // namespace starling::fleet
