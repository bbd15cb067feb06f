#include "node/member/services/kv_service.h"

#include "tests/node/member/fixture.h"
#include "tests/node/member/policy/signing.h"

namespace starling::member {
namespace {

TEST(KvService, WritesReachAPeerByAntiEntropyAndByBroadcast) {
  MemberFixture a("a"), b("b");
  std::string changes;
  KvService writer(a.member(), {.name = "a", .expects_join = false, .seed = 1}, {});
  KvService reader(b.member(), {.name = "b", .seed = 2},
                   {.on_change = [&](const kv::MapEntry& entry) { changes += entry.value; }});
  ASSERT_TRUE(writer.write({.key = "early", .value = "1"}));
  EXPECT_FALSE(reader.prepare_read());
  ASSERT_EQ(b.join(a), "");
  a.run_for(10s);
  EXPECT_TRUE(reader.prepare_read());
  EXPECT_EQ(changes, "1");
  b.member().direct().read({DirectMessageKind::kv_pull}, {});  // disables anti-entropy
  ASSERT_TRUE(writer.write({.key = "late", .value = "2"}));
  EXPECT_TRUE(a.run_until([&] { return changes == "12"; }));
}

TEST(KvService, PeerTakesCustodyOfAStoreWithEntriesThatANewPolicyDenies) {
  MemberFixture a("a"), b("b");
  a.member().set_policy(test_policy("allow unsigned kv *"));
  KvService leaver(a.member(), {.name = "a", .expects_join = false, .seed = 1}, {});
  ASSERT_TRUE(leaver.write({.key = "denied", .value = "1"}));
  ASSERT_TRUE(leaver.write({.key = "allowed", .value = "2"}));
  a.run_for(1s);
  for (MemberFixture* const each : {&a, &b})
    each->member().set_policy(test_policy("allow unsigned kv allowed"));
  KvService peer(b.member(), {.name = "b", .seed = 2}, {});
  ASSERT_EQ(b.join(a), "");
  a.run_for(10s);
  for (int i = 0; i < 100 && !leaver.replica().offer(a.now()); ++i) a.run_for(50ms);
  EXPECT_TRUE(leaver.replica().offer(a.now()));
  EXPECT_EQ(peer.replica().map().keys(), 1u);
}

}  // namespace
}  // namespace starling::member
