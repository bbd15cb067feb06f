#include "node/state/command_history.h"

#include "node/member/base/go_text.h"
#include "tests/node/node_cluster.h"

namespace starling::node {
namespace {

using member::CommandKind;

// Machine 2 restarts.
class SignedRestarts : public testing::Test, protected NodeCluster, private sim::Client {
 protected:
  SignedRestarts() : Client(world) {
    EXPECT_TRUE(start_all());
    run_for(5s);
  }
  std::string sign(CommandKind kind, Duration ahead = {}) {
    const std::uint64_t us = host(0)->wall_us() + static_cast<std::uint64_t>(ahead / 1us);
    return member::CommandSigner{.key = key_, .now_us = us, .id = ++ids_}.sign({kind, "c", {}, {}});
  }
  bool admits(CommandKind kind, const std::string& command) {
    return host(2)->member().context().gate.admit({kind, "c", {}, command}).has_value();
  }

 private:
  void configure(sim::NodeId, NodeSetup& setup) final {
    setup.policy = "key k " + member::base64_encode(as_text(key_.public_key())) +
                   "\nallow k event *\nallow k query *\n";
  }
  const Ed25519Key key_ = Ed25519Key::from_secret(as_bytes(std::string(32, 'k'))).value();
  std::uint64_t ids_ = 0;
};

TEST_F(SignedRestarts, CommandOfAFastClientIsDeniedAfterACrash) {
  const std::string command = sign(CommandKind::query, 25s);
  ASSERT_TRUE(admits(CommandKind::query, command));
  for (std::uint64_t i = 0; i < saved_commands_max; ++i)
    ASSERT_TRUE(admits(CommandKind::query, sign(CommandKind::query)));
  run_for(1s);
  start(2);
  EXPECT_FALSE(admits(CommandKind::query, command));
  EXPECT_TRUE(admits(CommandKind::query, sign(CommandKind::query, 25s)));
}

TEST_F(SignedRestarts, ClocksThatAreSetBackDenyOnlyTheEarlierCommands) {
  const std::string command = sign(CommandKind::query);
  ASSERT_TRUE(admits(CommandKind::query, command));
  run_for(1s);
  start(2);
  for (const sim::NodeId node : world.running_nodes()) world.clock_error(node) = -2min;
  for (int step = 0; step < 8; ++step) {
    run_for(20s);
    EXPECT_TRUE(admits(CommandKind::query, sign(CommandKind::query)));
    EXPECT_FALSE(admits(CommandKind::query, command));
  }
}

TEST_F(SignedRestarts, ManyCommandsUnderASlowClockReopenNoReplay) {
  const auto restart_all = [this](Duration error) {
    run_for(1s);
    for (const sim::NodeId node : world.running_nodes()) {
      exit(index_of(node), Exit::stop);
      world.clock_error(node) = error;
    }
    ASSERT_TRUE(start_all());
    run_for(5s);
  };
  const std::string event = sign(CommandKind::event);
  ASSERT_TRUE(admits(CommandKind::event, event));
  ASSERT_TRUE(admits(CommandKind::event, sign(CommandKind::event, -1s)));
  restart_all(-8h);
  for (std::uint64_t i = 0; i < saved_commands_max + 8; ++i)
    ASSERT_TRUE(admits(CommandKind::event, sign(CommandKind::event)));
  restart_all({});
  EXPECT_FALSE(admits(CommandKind::event, event));
  EXPECT_TRUE(admits(CommandKind::event, sign(CommandKind::event)));
}

TEST_F(SignedRestarts, EventOfTheDowntimeRunsOnceDespiteAFullDiskAndACrash) {
  exit(2, Exit::stop);
  const std::string event = sign(CommandKind::event);
  for (const bool first : {true, false}) {
    run_for(1s);
    disk(2).full = first;
    start(2);
    EXPECT_EQ(admits(CommandKind::event, event), first);
  }
}

TEST_F(SignedRestarts, FastClientDoesNotBlockOthersAfterACrash) {
  ASSERT_TRUE(admits(CommandKind::query, sign(CommandKind::query, 25s)));
  run_for(1s);
  start(2);
  run_for(1s);
  EXPECT_TRUE(admits(CommandKind::query, sign(CommandKind::query)));
}

}  // namespace
}  // namespace starling::node
