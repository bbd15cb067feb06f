#include "agent/host/journal_factory.h"

#include <gtest/gtest.h>

#include "tests/io/journal/some_records.h"

namespace starling::agent {
namespace {

TEST(JournalFactory, KeysDependOnTheTopicSetAndTheClusterId) {
  EXPECT_EQ(journal_group_key({.sequencer = "all"}), "all");
  EXPECT_EQ(journal_group_key({.sequencer = "web/,db.%,web/"}), "db%2E%25,web.");
  EXPECT_EQ(journal_cluster_key({}), "default");
  EXPECT_EQ(journal_cluster_key({{.label = "eu/1"}}), "eu.1");
  Config config{{.label = "eu"}};
  config.journal_cluster_id = "prod";
  EXPECT_EQ(journal_cluster_key(config), "prod");
}

TEST(JournalFactory, SelectsTheStoreAndWarnsOfAnUnprotectedEtcd) {
  EventLoop loop;
  Log log(LogLevel::info, [](std::string_view) {});
  const auto make = [&](std::string journal, const Keyring& keyring) {
    return make_journal({.sequencer = "all", .journal = journal}, keyring, loop, log, [] {});
  };
  EXPECT_EQ(make_journal({}, {}, loop, log, [] {}), nullptr);
  EXPECT_FALSE(make("directory", {})->shared());
  EXPECT_TRUE(make("etcd:https://a:1", test::keyring_of_letters("a"))->shared());
  EXPECT_TRUE(log.ring().empty());
  make("etcd:https://a:1", {});
  EXPECT_TRUE(log.ring().at(0).text.contains("The etcd journal is unprotected"));
}

}  // namespace
}  // namespace starling::agent
