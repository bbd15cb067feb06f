// A node::Node with real files on a real engine, connected as in the agent.
#pragma once

#include "agent/host/engine_settings.h"
#include "io/storage/file_storage.h"
#include "node/node.h"
#include "tests/agent/engine_fixture.h"

namespace starling::agent {

struct NodeFixture : EngineFixture {
  using Change = std::function<void(Config& config)>;
  explicit NodeFixture(const std::string& name, const Change& change = {},
                       const EngineFixtureOptions& options = {})
      : EngineFixture(name, options), config(named(name, change)) {}

  Config config;
  io::FileStorage storage{state_paths(config),
                          [this] { loop.post([this] { storage.complete(); }); }};
  node::Node node{{.member = engine->member(),
                   .options = config,
                   .advertise = engine->transport().bound(),
                   .storage = &storage}};

 private:
  static Config named(const std::string& name, const Change& change) {
    Config config;
    config.node_name = name;
    if (change) change(config);
    return config;
  }
};

}  // namespace starling::agent
