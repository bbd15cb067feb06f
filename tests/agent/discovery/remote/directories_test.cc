#include "agent/discovery/remote/directories.h"

#include "tests/agent/cells_fixture.h"

namespace starling::agent {
namespace {

TEST_F(LookupTest, DirectorySendsALongBodyOnlyAsFastAsItIsRead) {
  std::list<std::string> chunks(30, std::string(100'000, 'x'));
  serve({.kind = fleet::ChannelKind{99}, .handler = [&](Bytes, const auto& reply) {
           send_body(directory(), *reply,
                     {"head", "x", std::make_unique<ListedChunks>(chunks, ChunkSource::Then::end)});
         }});
  RemoteBody body(client(), fleet::ChannelKind{99}, "");
  run_for(1s);
  EXPECT_EQ(body.head(), "head");
  EXPECT_EQ(chunks.size(), 25u);  // the others fill the receive window and the buffers at both ends
  EXPECT_TRUE(read_all(body) == std::string(3'000'001, 'x'));
}

TEST_F(LookupTest, DirectoryThatWasCutOffIsTheLastChoice) {
  std::list<fleet::CallServer> servers;
  for (const std::size_t agent : {0, 10}) {
    const auto serve = [agent](Bytes, const auto& reply) {
      reply->send(std::to_string(agent));
      reply->finish();
    };
    fleet::Node& node = cluster.fleet_node(agent);
    servers.emplace_back(node.channels, yield_if_cut_off(node.view, {.kind = fleet::ChannelKind{99},
                                                                     .handler = serve}));
  }
  cut([](std::size_t one, std::size_t other) { return one == 0 && other != 0; });
  run_for(1min);
  cluster.world().links().heal_all();
  RemoteBody body(client(), fleet::ChannelKind{99}, "", {address_of(0), address_of(10)}),
      only(client(), fleet::ChannelKind{99}, "", {address_of(0)});
  run_for(100ms);
  EXPECT_EQ(body.head(), "10");
  EXPECT_EQ(only.head(), "0");
}

TEST_F(LookupTest, SilenceOfAllDirectoriesNamesUdp) {
  cut([](std::size_t, std::size_t) { return true; });
  RemoteBody body(client(), fleet::ChannelKind{99}, "");
  EXPECT_TRUE(read_all(body).contains("allow UDP"));
}

TEST_F(LookupTest, BodyFailsIfTheDirectoryStopsInTheMiddle) {
  std::list<std::string> chunks{"part"};
  serve({.kind = fleet::ChannelKind{99}, .handler = [&](Bytes, const auto& reply) {
           send_body(directory(), *reply,
                     {.rest = std::make_unique<ListedChunks>(chunks, ChunkSource::Then::wait)});
         }});
  RemoteBody body(client(), fleet::ChannelKind{99}, "", {}, RemoteBody::Length::endless);
  run_for(1s);
  server.reset();
  EXPECT_TRUE(read_all(body).contains("the connection was lost"));
}

TEST_F(LookupTest, DirectoryThatStallsAfterItsHeadIsOvertaken) {
  std::list<fleet::CallServer> servers;
  for (const std::size_t agent : {0, 10}) {
    const auto serve = [agent](Bytes, const auto& reply) {
      reply->send(std::to_string(agent));
      reply->send("rows");
      if (agent != 0) reply->finish();
    };
    servers.emplace_back(
        cluster.fleet_node(agent).channels,
        fleet::CallServer::Options{.kind = fleet::ChannelKind{99}, .handler = serve});
  }
  RemoteBody body(client(), fleet::ChannelKind{99}, "", {address_of(0), address_of(10)});
  run_for(600ms);
  EXPECT_EQ(body.head(), "10");
  EXPECT_EQ(body.server(), address_of(10));
  EXPECT_EQ(read_all(body), "rows");
  EXPECT_FALSE(servers.front().has_calls());
}

}  // namespace
}  // namespace starling::agent
