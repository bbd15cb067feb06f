#include "agent/discovery/remote/dns_lookup.h"

#include "tests/agent/cells_fixture.h"
#include "tests/agent/discovery/ask.h"
#include "tests/node/fleet/whole_fleet.h"

namespace starling::agent {
namespace {

struct AnswersFrom {
  MembersMirror& members;
  ServiceIndex services{members, {}};
  DnsAnswers answers{members, services, {}};
};

TEST_F(LookupTest, CachedDnsAnswersOutliveTheDirectoryOnlyIfTheyHaveRecords) {
  AnswersFrom all{cluster.fleet_node(0).view.members()}, cell{cluster.host(5).mirror};
  serve(dns_lookups(directory(), all.answers, all.members, cluster.fleet_node(0).view));
  const Config config;
  DnsForwarder forwarder(client(), config);
  const auto outcome = [&](const std::string& member) {
    std::vector<std::byte> answer;
    forwarder.answer(cell.answers, question_of({.name = member + ".node.starling"}), {},
                     [&](auto given) { answer = std::move(given); });
    within(5s, [&] { return !answer.empty(); });
    return static_cast<DnsOutcome>(answer.at(3) & std::byte{0xf});
  };
  EXPECT_EQ(outcome(layout.name_of(35)), DnsOutcome::fine);
  EXPECT_EQ(outcome("unknown"), DnsOutcome::no_such_name);
  server.reset();
  EXPECT_EQ(outcome("unknown"), DnsOutcome::no_such_name);
  run_for(config.dns_ttl);
  EXPECT_EQ(outcome("unknown"), DnsOutcome::server_failure);
  EXPECT_EQ(outcome(layout.name_of(35)), DnsOutcome::fine);
  EXPECT_EQ(outcome(layout.name_of(36)), DnsOutcome::server_failure);
  EXPECT_EQ(outcome(layout.name_of(6)), DnsOutcome::fine);
  EXPECT_GT(cluster.host(5).logged("No directory has answered"), 0U);
}

TEST_F(LookupTest, ServiceWithoutADirectoryIsNotAnsweredFromTheCell) {
  set_tags(6, {{"svc.db", "5432"}});
  run_for(2s);
  AnswersFrom cell{cluster.host(5).mirror};
  const auto question = question_of({.name = "db.service.starling"});
  ASSERT_NE(cell.answers.answer(question, {}).at(7), std::byte{0});  // the number of records
  const Config config;
  DnsForwarder forwarder(client(), config);
  std::vector<std::byte> answer;
  forwarder.answer(cell.answers, question, {}, [&](auto given) { answer = std::move(given); });
  ASSERT_TRUE(within(5s, [&] { return !answer.empty(); }));
  EXPECT_EQ(static_cast<DnsOutcome>(answer[3] & std::byte{0xf}), DnsOutcome::server_failure);
}

struct DnsLeaseTest : LookupTest {
  void start() {
    for (const std::size_t agent : {35uz, 36uz}) set_tags(agent, {{"svc.pg", "5432"}});
    run_for(2s);
    all.emplace(cluster.fleet_node(0).view.members());
    cell.emplace(cluster.host(5).mirror);
    serve(dns_lookups(directory(), all->answers, all->members, cluster.fleet_node(0).view));
    forwarder.emplace(client(), config);
  }
  // Returns whether the cache has answered.
  bool ask() {
    const std::size_t before = records.size();
    forwarder->answer(cell->answers, question_of({.name = "pg.service.starling"}), {},
                      [this](auto given) { records.push_back(std::to_integer<int>(given.at(7))); });
    return records.size() > before;
  }

  Config config;
  std::optional<AnswersFrom> all, cell;
  std::optional<DnsForwarder> forwarder;
  std::vector<int> records;  // in each answer
};

TEST_F(DnsLeaseTest, OnlyAChangeOfAListedMemberEndsTheCaching) {
  start();
  EXPECT_FALSE(ask());
  set_tags(37, {{"svc.web", "80"}});
  run_for(800ms);
  EXPECT_TRUE(ask());
  set_tags(35, {{"svc.pg", "5432 down process"}});
  run_for(80ms);
  EXPECT_FALSE(ask());
  run_for(20ms);
  EXPECT_EQ(records, (std::vector{2, 2, 1}));
}

TEST_F(DnsLeaseTest, AnswerOutlivesItsLeaseWithALongerTtl) {
  config.dns_ttl = 1min;
  start();
  ask();
  run_for(10s);
  EXPECT_TRUE(ask());
}

TEST_F(DnsLeaseTest, LookupBeyondTheLimitFailsAtOnceWithAWarning) {
  start();
  std::vector<DnsOutcome> outcomes;
  for (std::size_t i = 0; i <= DnsForwarder::lookups_max; ++i) {
    forwarder->answer(cell->answers, question_of({.name = "pg.service.starling"}),
                      {.bytes_max = 512 + i}, [&](auto given) {
                        outcomes.push_back(static_cast<DnsOutcome>(given.at(3) & std::byte{0xf}));
                      });
  }
  EXPECT_EQ(outcomes, std::vector{DnsOutcome::server_failure});
  EXPECT_EQ(cluster.host(5).logged("Too many lookups in progress"), 1U);
  run_for(5s);
  EXPECT_EQ(std::ranges::count(outcomes, DnsOutcome::fine), std::ssize(outcomes) - 1);
  EXPECT_EQ(outcomes.size(), DnsForwarder::lookups_max + 1);
}

TEST_F(DnsLeaseTest, DirectoryAnswersBeyondItsLeasesAndRecovers) {
  start();
  std::list<Directories> clients;
  std::list<DnsForwarder> forwarders;
  for (std::size_t agent = 4; agent < 12; ++agent) {
    clients.emplace_back(cluster.fleet_node(agent));
    for (int i = 0; i < 2; ++i) forwarders.emplace_back(clients.back(), config);
  }
  std::size_t answered = 0;
  for (std::size_t i = 0; i < DnsForwarder::lookups_max + 10; ++i) {
    for (DnsForwarder& each : forwarders)
      each.answer(cell->answers, question_of({.name = "pg.service.starling"}),
                  {.bytes_max = 512 + i},
                  [&](auto given) { answered += given.at(7) == std::byte{2}; });
    run_for(2ms);
  }
  run_for(3s);
  EXPECT_EQ(answered, forwarders.size() * (DnsForwarder::lookups_max + 10));
  EXPECT_GT(cluster.host(5).logged("Too many leases"), 0U);
  const auto warnings = cluster.host(0).logged("Too many leases");
  EXPECT_GT(warnings, 0U);
  ask();
  run_for(1s);
  EXPECT_EQ(cluster.host(0).logged("Too many leases"), warnings);
}

using RestartedDirectory = fleet::WholeFleetTest;

TEST_F(RestartedDirectory, DeniesNoNameInAMinority) {
  ASSERT_TRUE(form("Aabbcc"));
  Directories directories(fleet_at(1));
  const Config config;
  DnsForwarder forwarder(directories, config);
  const auto outcome = [&](const std::string& member) {
    AnswersFrom all{fleet_at(0).view.members()}, cell{host(1)->mirror};
    const fleet::CallServer server(
        fleet_at(0).channels,
        dns_lookups(fleet_at(0).channels.context(), all.answers, all.members, fleet_at(0).view));
    std::vector<std::byte> answer;
    forwarder.answer(cell.answers, question_of({.name = member + ".node.starling"}), {},
                     [&](auto given) { answer = std::move(given); });
    run_for(5s);
    return static_cast<DnsOutcome>(answer.at(3) & std::byte{0xf});
  };
  EXPECT_EQ(outcome("n004"), DnsOutcome::fine);
  cut_off(2);
  run_for(1min);
  boot(0);
  run_for(1min);
  EXPECT_EQ(outcome("n004"), DnsOutcome::fine);
  EXPECT_EQ(outcome("n005"), DnsOutcome::server_failure);
  world.links().heal_all();
  run_for(1min);
  EXPECT_EQ(outcome("unknown"), DnsOutcome::no_such_name);
}

}  // namespace
}  // namespace starling::agent
