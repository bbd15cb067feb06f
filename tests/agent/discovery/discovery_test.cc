#include "agent/discovery/discovery.h"

#include <gtest/gtest.h>

#include "tests/agent/small_backend.h"

namespace starling::agent {
namespace {

struct TaggedBackend : FakeBackend {
  Tags tags;
  void change_tags(const TagsRequest& request, Done done) override {
    for (const auto& [key, value] : request.tags) tags[key] = value;
    for (const std::string& key : request.delete_tags) tags.erase(key);
    done("");
  }
};

TEST(Discovery, StartsDnsServerOnlyIfConfigured) {
  EventLoop loop;
  TaggedBackend backend;
  Config config;
  const auto quiet = Discovery::open({.config = config, .loop = loop, .backend = backend});
  ASSERT_TRUE(quiet);
  EXPECT_EQ((*quiet)->dns(), nullptr);

  config.dns_addr = "127.0.0.1:0";
  const auto open = Discovery::open({.config = config, .loop = loop, .backend = backend});
  ASSERT_TRUE(open);
  config.dns_addr = "127.0.0.1:" + std::to_string((*open)->dns()->bound().port);
  const auto again = Discovery::open({.config = config, .loop = loop, .backend = backend});
  ASSERT_FALSE(again);
  EXPECT_TRUE(again.error().starts_with("Error starting DNS listener: listen ")) << again.error();
}

TEST(Discovery, RunsConfiguredChecks) {
  EventLoop loop;
  TaggedBackend backend;
  Config config;
  config.services = {R"({"name": "a", "port": 1, "check": {"script": "true", "rise": 1}})", "b:2"};
  const auto discovery = Discovery::open({.config = config, .loop = loop, .backend = backend});
  ASSERT_TRUE(discovery);
  const Instant until = EventLoop::now() + std::chrono::seconds(60);
  while (backend.tags.empty() && EventLoop::now() < until)
    loop.run_once(std::chrono::milliseconds(10));
  EXPECT_EQ(backend.tags, (Tags{{"svc.a", "1"}}));
  config.services = {"b:2"};
  (*discovery)->reload();
  EXPECT_EQ(backend.tags, Tags());
}

TEST(Discovery, ConfiguredTagSurvivesRemovalOfCheck) {
  EventLoop loop;
  TaggedBackend backend;
  Config config;
  backend.tags = config.tags = {{"svc.a", "1"}};
  config.services = {R"({"name": "a", "port": 1, "check": {"script": "false"}})"};
  EXPECT_EQ(own_tags(config), (Tags{{"svc.a", "1 down"}}));
  const auto discovery = Discovery::open({.config = config, .loop = loop, .backend = backend});
  ASSERT_TRUE(discovery);
  config.services = {};
  (*discovery)->reload();
  EXPECT_EQ(backend.tags, config.tags);
}

}  // namespace
}  // namespace starling::agent
