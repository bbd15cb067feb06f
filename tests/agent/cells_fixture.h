// A simulated fleet in which agent 5 sends its lookups to the directory, agent 0.
#pragma once

#include "agent/discovery/remote/directories.h"
#include "tests/node/fleet/fixture.h"

namespace starling::agent {

using namespace std::chrono_literals;

struct LookupTest : fleet::FleetTest {
  Context& directory() { return cluster.host(0).member().context(); }
  Directories& client() { return client_ ? *client_ : client_.emplace(cluster.fleet_node(5)); }
  // Returns the whole body, or its error.
  std::string read_all(ChunkSource& body) {
    std::string all;
    EXPECT_TRUE(within(20s, [&] {
      std::string chunk;
      const ChunkSource::Then then = body.read(chunk);
      if (then == ChunkSource::Then::failed) all.clear();
      all += chunk;
      return then == ChunkSource::Then::end || then == ChunkSource::Then::failed;
    }));
    return all;
  }
  void serve(fleet::CallServer::Options options) {
    server.emplace(cluster.fleet_node(0).channels, std::move(options));
  }

  void serve_body(fleet::CallServer::Options options) {
    serve(yield_if_cut_off(cluster.fleet_node(0).view, std::move(options)));
  }

  std::optional<fleet::CallServer> server;

 private:
  std::optional<Directories> client_;
};

// Removes and returns one of `chunks` per read, and then returns `last`.
struct ListedChunks final : ChunkSource {
  ListedChunks(std::list<std::string>& all, Then after) : chunks(all), last(after) {}
  Then read(std::string& out) override {
    if (chunks.empty()) return last;
    out = chunks.front();
    chunks.pop_front();
    return Then::more;
  }
  std::list<std::string>& chunks;
  const Then last;
};

}  // namespace starling::agent
