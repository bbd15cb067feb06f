#include "sim/workloads/application_sender.h"

#include <gtest/gtest.h>

#include "sim/world/probe.h"

namespace starling::sim {
namespace {

using std::chrono::seconds;

TEST(ApplicationSender, ResponseValidatesAddress) {
  World world(probed_world({.nodes = 3}, 1));
  Random random(1);
  settle(world, random);
  ApplicationSender requester(world, NodeId{0}, {}), responder(world, NodeId{1}, {});
  std::vector<bool> proven;
  world.add_listener([&](Instant, NodeId node, const Event& event) {
    const auto* const message = event.as<events::DirectMessage>();
    if (message == nullptr) return;
    proven.push_back(message->proven);
    if (node == NodeId{1}) responder.reply(reply_to_of(*message), message->content);
  });
  requester.send("n001", as_bytes("hello"));
  requester.send("", as_bytes("no recipient"));
  world.run_until(world.now() + seconds(1));
  EXPECT_EQ(proven, (std::vector{false, true}));
}

TEST(ApplicationSender, WakesOnceAndOnlyWhileProcessRuns) {
  World world(probed_world({.nodes = 3}, 1));
  const NodeId node{0};
  world.start(node);
  int wakeups = 0;
  ApplicationSender sender(world, node, [&] { ++wakeups; });
  sender.wake_at(world.now() + seconds(2));
  sender.wake_at(world.now() + seconds(1));
  world.run_until(world.now() + seconds(3));
  EXPECT_EQ(wakeups, 1);

  world.pause(node);
  sender.wake_at(world.now());
  world.run_until(world.now() + seconds(1));
  EXPECT_EQ(wakeups, 1);
  world.resume(node);
  world.run_until(world.now() + seconds(1));
  EXPECT_EQ(wakeups, 2);

  sender.wake_at(world.now());
  world.stop(node, false);
  world.start(node);
  world.run_until(world.now() + seconds(1));
  EXPECT_EQ(wakeups, 2);
}

}  // namespace
}  // namespace starling::sim
