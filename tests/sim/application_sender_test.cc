#include "sim/application_sender.h"

#include <gtest/gtest.h>

#include "sim/probe.h"

namespace starling::sim {
namespace {

using std::chrono::seconds;

TEST(ApplicationSender, ResponseValidatesAddress) {
  World world(probed_world({.nodes = 3}, 1));
  Random random(1);
  settle(world, random);
  ApplicationSender asking(world, NodeId{0}, {}), asked(world, NodeId{1}, {});
  std::vector<bool> proven;
  world.add_listener([&](Instant, NodeId node, const Event& event) {
    const auto* const note = event.as<events::DirectMessage>();
    if (note == nullptr) return;
    proven.push_back(note->proven);
    if (node == NodeId{1}) asked.answer(asker_of(*note), note->content);
  });
  asking.send("n001", as_bytes("hello"));
  asking.send("", as_bytes("no recipient"));
  world.run_until(world.now() + seconds(1));
  EXPECT_EQ(proven, (std::vector{false, true}));
}

TEST(ApplicationSender, WakesOnceAndOnlyWhileProcessRuns) {
  World world(probed_world({.nodes = 3}, 1));
  const NodeId node{0};
  world.start(node);
  int turns = 0;
  ApplicationSender post(world, node, [&] { ++turns; });
  post.wake_at(world.now() + seconds(2));
  post.wake_at(world.now() + seconds(1));
  world.run_until(world.now() + seconds(3));
  EXPECT_EQ(turns, 1);

  world.pause(node);
  post.wake_at(world.now());
  world.run_until(world.now() + seconds(1));
  EXPECT_EQ(turns, 1);
  world.resume(node);
  world.run_until(world.now() + seconds(1));
  EXPECT_EQ(turns, 2);

  post.wake_at(world.now());
  world.stop(node, false);
  world.start(node);
  world.run_until(world.now() + seconds(1));
  EXPECT_EQ(turns, 2);
}

}  // namespace
}  // namespace starling::sim
