#include "node/member/services/kv_service.h"

#include "tests/node/member/fixture.h"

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

}  // namespace
}  // namespace starling::member
