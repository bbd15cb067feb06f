#include "agent/host/snapshot/rejoin.h"

#include "agent/base/dns/addresses.h"
#include "tests/agent/engine_fixture.h"

namespace starling::agent {
namespace {

struct RejoinFixture : EngineFixture {
  SnapshotRejoin rejoin{*engine, log};
  std::optional<bool> reached;

  explicit RejoinFixture(std::string name) : EngineFixture(std::move(name)) {}
  void start(std::vector<SnapshotNode> nodes) {
    const SnapshotNode own{"a", format_endpoint(engine->transport().bound())};
    rejoin.start(std::move(nodes), own, [this](bool answer) { reached = answer; });
  }
  std::string logged() const {
    std::string all;
    for (const LogLine& line : log.ring()) all += line.text + "\n";
    return all;
  }
};

TEST(SnapshotRejoin, TriesUntilOneAnswers) {
  EngineFixture other("b");
  RejoinFixture f("a");
  const std::string address = format_endpoint(other.engine->transport().bound());
  f.start({{"a", "127.0.0.1:1"},  // the local member
           {"hosted", format_endpoint(f.engine->transport().bound())},
           {"odd", "127.0.0.1:7946\r"},  // not an address
           {"gone", "127.0.0.1:1"},      // no listener
           {"b", address},
           {"never tried", "127.0.0.1:2"}});
  EXPECT_TRUE(f.run_until([&] { return f.reached && f.joined.size() == 2; }));
  EXPECT_EQ(f.reached, true);
  const std::string logged = f.logged();
  EXPECT_NE(logged.find("serf: Attempting re-join to previously known node: gone: 127.0.0.1:1"),
            std::string::npos);
  EXPECT_NE(logged.find("serf: Re-joined to previously known node: b: " + address),
            std::string::npos);
  EXPECT_EQ(logged.find("never tried"), std::string::npos);
  EXPECT_EQ(logged.find("node: a:"), std::string::npos);
  EXPECT_EQ(logged.find("hosted"), std::string::npos);
}

TEST(SnapshotRejoin, LogsFailureIfNoMemberResponds) {
  RejoinFixture f("a");
  f.start({{"gone", "127.0.0.1:1"}, {"odd", "nonsense"}});
  EXPECT_TRUE(f.run_until([&] { return f.reached.has_value(); }));
  EXPECT_EQ(f.reached, false);
  EXPECT_NE(f.logged().find("serf: Failed to re-join any previously known node"),
            std::string::npos);
}

// A corrupt file may contain any number of them; skipping must not grow the stack.
TEST(SnapshotRejoin, SkipsManyInvalidAddresses) {
  RejoinFixture f("a");
  f.start(std::vector<SnapshotNode>(300'000, {"odd", "nonsense"}));
  EXPECT_EQ(f.reached, false);
}

TEST(SnapshotRejoin, DoesNothingWithoutCandidates) {
  RejoinFixture f("a");
  f.start({{"a", "127.0.0.1:1"}});
  EXPECT_FALSE(f.reached);
  EXPECT_TRUE(f.log.ring().empty());
}

}  // namespace
}  // namespace starling::agent
