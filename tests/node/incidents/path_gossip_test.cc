#include "node/incidents/path_gossip.h"

#include "tests/node/incidents/site.h"

namespace starling::incidents {
namespace {

TEST(PathGossip, ForgedPathsCostABoundedRateAndExpire) {
  RackedSite site(2);
  member::Member& sender = site.host(0)->node.member();
  std::size_t received = 0;
  sender.direct().read({DirectMessageKind::shared_paths},
                       [&](const ReplyTo&, Bytes) { ++received; });
  site.run_for(1min);
  EXPECT_EQ(received, 0u);
  for (HostId id = 0; id < 1000; ++id) {
    const SharedPath path{.target = id, .state = PathState::lossy, .ticks_left = 300};
    sender.direct().send("n001", as_bytes(encode_fields(SharedPaths{}) + encode_fields(path)));
    site.run_for(10ms);
  }
  EXPECT_GT(received, 30u);
  EXPECT_LE(received, 153u);
  site.run_for(31s);
  received = 0;
  site.run_for(1min);
  EXPECT_EQ(received, 0u);
  EXPECT_EQ(site.anywhere(true), Titles{});
}

TEST(PathGossip, NarrowPathIsListedEverywhere) {
  RackedSite site(5);
  const events::Trace trace{.kind = TraceKind::path_narrow,
                            .endpoint = sim::endpoint_of(sim::node_id(1))};
  site.host(0)->node.member().route({site.world.now(), trace});
  site.run_for(3s);
  ASSERT_EQ(site.open_at(4), Titles{"large-packets cluster"});
  EXPECT_EQ(site.list_at(4).report().open[0].evidence, "1 in total: n000 -> n001 narrow");
}

}  // namespace
}  // namespace starling::incidents
