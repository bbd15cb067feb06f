#include "tests/lib/c/cluster.h"
#include "tests/node/member/policy/signing.h"

namespace starling::test {
namespace {

TEST_F(Cluster, LeaveWaitsForEventsAndCompletesEachRequest) {
  Program &a = start("a", 1), &b = start("b", 2);
  join(b, 1);
  run(1000);
  ASSERT_GT(broadcast(b, "last", std::string(1u << 20, 'x')), 0);
  const starling_request first = starling_leave(b.node), second = starling_leave(b.node);
  EXPECT_EQ(broadcast(b, "late"), STARLING_ESTOPPED);
  EXPECT_EQ(finish(b, second).result, STARLING_OK);
  EXPECT_EQ(finish(b, first).result, STARLING_OK);
  EXPECT_EQ(names(a, STARLING_USER_EVENT), std::set<std::string>{"last"});
}

TEST_F(Cluster, RetryJoinFindsASeedThatStartsLater) {
  Program& b = start("b", 2, {{"retry_join", "10.0.0.1:1"}, {"retry_interval", "1s"}});
  run(5000);
  EXPECT_FALSE(all(b, STARLING_LOG).empty());
  start("a", 1);
  run(5000);
  EXPECT_TRUE(names(b, STARLING_MEMBER_JOIN).contains("a"));
}

TEST_F(Cluster, NewcomerLosesATakenNameAndStops) {
  Program& owner = start("a", 1);
  join(start("b", 2), 1);
  join(start("c", 3), 1);
  run(3000);
  Program& newcomer = start("a", 4);
  join(newcomer, 2);
  run(15'000);
  EXPECT_EQ(all(newcomer, STARLING_NAME_CONFLICT).at(0).address.port, 1);
  EXPECT_EQ(all(newcomer, STARLING_NAME_LOST).size(), 1u);
  EXPECT_EQ(join(newcomer, 2), STARLING_ESTOPPED);
  EXPECT_TRUE(all(owner, STARLING_NAME_LOST).empty());
}

TEST_F(Cluster, PolicyAdmitsOnlyTheCommandsOfANodeWithTheSigningKey) {
  const std::string policy = member::test_policy_text(
      "domain d\nallow ci event *\nallow ci query *\nallow ci kv *\nallow ci topic *\nallow ci "
      "keys *");
  const auto with_services = [&](const char* name, std::uint16_t port,
                                 Options options) -> Program& {
    options.emplace_back("encrypt_key", first_key);
    const Config settings = config(name, port, options);
    starling_config_enable_kv(settings.get());
    starling_config_enable_ordering(settings.get());
    return start(port, settings);
  };
  Program& a = with_services("a", 1, {{"policy", policy}});
  Program& signer = with_services(
      "signer", 2,
      {{"sign_key", member::base64_encode(std::string(32, 'a'))}, {"sign_domain", "d"}});
  Program& thief = with_services("thief", 3, {});
  Program& plain = start("plain", 4, {{"policy", policy}, {"encrypt_key", first_key}});
  for (Program* each : {&signer, &thief, &plain}) join(*each, 1);
  run(3000);
  EXPECT_EQ(broadcast(a, "local"), STARLING_EFAILED);
  EXPECT_EQ(starling_kv_set(a.node, "local", "", 0, 0), STARLING_EFAILED);
  const char* const target = "a";
  const starling_query_options only_a{.size = sizeof only_a, .members = &target, .member_count = 1};
  const starling_publish_options fifo{
      .size = sizeof fifo, .topic = "t", .order = STARLING_ORDER_FIFO};
  for (const auto& [sender, name] : {std::pair(&thief, "forged"), {&signer, "signed"}}) {
    EXPECT_TRUE(all(a, STARLING_KEYS_CHANGED).empty());
    broadcast(*sender, name, "v");
    starling_publish(sender->node, name, "v", 1, &fifo);
    starling_query(sender->node, name, "v", 1, &only_a);
    starling_kv_set(sender->node, name, "v", 1, 1000);
    starling_keys(sender->node, STARLING_KEYS_INSTALL, second_key);
    run(3000);
  }
  for (const auto kind :
       {STARLING_USER_EVENT, STARLING_QUERY, STARLING_KV_SET, STARLING_KV_DELETED}) {
    EXPECT_EQ(names(a, kind), std::set<std::string>{"signed"}) << kind;
  }
  for (const auto kind : {STARLING_USER_EVENT, STARLING_QUERY}) {
    for (ReportedEvent& event : all(a, kind)) EXPECT_EQ(event.pairs["signer"] + event.text, "civ");
  }
  EXPECT_EQ(all(a, STARLING_USER_EVENT).size(), 2u);
  EXPECT_EQ(all(plain, STARLING_USER_EVENT).size(), 1u);
  EXPECT_EQ(all(a, STARLING_KEYS_CHANGED).size(), 1u);
}

TEST_F(Cluster, ReadinessIsReportedOnceAfterTheJoin) {
  Program& b = start("b", 2, {{"retry_join", "10.0.0.1:1"}});
  run(500);
  EXPECT_EQ(all(b, STARLING_READY).size(), 0u);
  Program& a = start("a", 1);
  run(40'000);
  EXPECT_EQ(all(a, STARLING_READY).size(), 1u);
  EXPECT_EQ(all(b, STARLING_READY).size(), 1u);
}

}  // namespace
}  // namespace starling::test
