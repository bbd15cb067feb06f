#include "tests/lib/c/cluster.h"

namespace starling::test {
namespace {

TEST_F(Cluster, KvWritesReplicateAndExpire) {
  EXPECT_EQ(starling_kv_delete(start("c", 3).node, "k"), STARLING_EUNSUPPORTED);
  const Config first = config("a", 1), second = config("b", 2, {{"retry_join", "10.0.0.1:1"}});
  for (const Config& each : {first, second}) starling_config_enable_kv(each.get());
  Program &a = start(1, first), &b = start(2, second);
  char value[3];
  EXPECT_EQ(starling_kv_get(b.node, "k/1", value, sizeof value), STARLING_ENOTREADY);
  ASSERT_EQ(starling_kv_set(a.node, "k/1", "long", 4, 0), STARLING_OK);
  run(7000);
  EXPECT_EQ(starling_kv_get(b.node, "k/1", value, sizeof value), 4);
  EXPECT_STREQ(value, "lo");
  starling_kv_set(b.node, "k/2", "a\0b", 3, 1000);
  run(100);
  starling_pair* entries = nullptr;
  ASSERT_EQ(starling_kv_list(a.node, "k/", &entries), 2);
  EXPECT_EQ(entries[1].value_bytes, 3u);
  starling_free(entries);
  starling_kv_delete(b.node, "k/1");
  run(2000);
  EXPECT_EQ(names(a, STARLING_KV_DELETED), (std::set<std::string>{"k/1", "k/2"}));
  EXPECT_EQ(starling_kv_get(a.node, "k/1", nullptr, 0), STARLING_ENOTFOUND);
}

TEST_F(Cluster, FullKvStoreIsAnIncident) {
  const Config small = config("a", 1, {{"kv_keys_max", "1"}});
  starling_config_enable_kv(small.get());
  Program& a = start(1, small);
  ASSERT_EQ(starling_kv_set(a.node, "1", "v", 1, 0), STARLING_OK);
  ASSERT_NE(starling_kv_set(a.node, "2", "v", 1, 0), STARLING_OK);
  run(3000);
  EXPECT_EQ(names(a, STARLING_INCIDENT_STARTED), std::set<std::string>{"limit"});
}

}  // namespace
}  // namespace starling::test
