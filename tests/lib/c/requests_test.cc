#include "lib/c/node.h"
#include "tests/lib/c/cluster.h"

namespace starling::test {
namespace {

TEST_F(Cluster, FilteredQueryReachesTheMatchingMembers) {
  Program &a = start("a", 1), &b = start("b", 2, {{"tags", "role=web"}});
  const Config any = config("c", 3);
  starling_config_set_tag_matcher(
      any.get(), [](void*, const char*, const char*) { return 1; }, nullptr);
  join(start(3, any), 1);
  join(b, 1);
  run(2000);
  const char* const tags[] = {"role", "^we.$"};
  const starling_query_options options{
      .size = sizeof options, .tags = tags, .tag_count = 1, .want_acks = 1};
  const starling_request query = starling_query(a.node, "load", "?", 1, &options);
  run(1000);
  const ReportedEvent asked = all(b, STARLING_QUERY).at(0);
  EXPECT_EQ(asked.sender + asked.name + asked.text, "aload?");
  EXPECT_EQ(finish(b, starling_respond(b.node, asked.query_id, "7", 1)).result, STARLING_OK);
  EXPECT_EQ(finish(b, starling_respond(b.node, asked.query_id, "8", 1)).result, STARLING_EFAILED);
  EXPECT_EQ(finish(a, query).count, 1u);
  EXPECT_EQ(all(a, STARLING_QUERY_ACK).size(), 2u);
  EXPECT_EQ(all(a, STARLING_QUERY_ACK).at(0).count, 1u);
  EXPECT_EQ(all(a, STARLING_QUERY_RESPONSE).at(0).text, "7");
  EXPECT_TRUE(all(a, STARLING_QUERY).empty());
}

struct FleetThatCountsAcks final : node::Fleet {
  member::QueryTicket send_query(const member::QueryParams&, node::Scope,
                                 member::QueryCallbacks callbacks, node::Done) override {
    callbacks.on_counted_acks("east", 507);
    callbacks.on_done();
    return 1;
  }
  bool is_expected() const override { return false; }
  bool is_joined() override { return true; }
  bool rules_out(std::vector<Endpoint>) override { return true; }
  bool lacks_subscribed_members() const override { return false; }
  node::ViewStatus view() override { return {}; }
  bool announce_leave(bool) override { return true; }
  bool finish_leave() override { return true; }
  bool is_collecting() const override { return false; }
  void shut_down() override {}
  bool force_leave(const std::string&, bool, const node::Done&) override { return false; }
  void fetch_incidents(node::ReportDone) override {}
  void forget_query(member::QueryTicket) override {}
  void request_keys(std::optional<member::KeyChange>, const std::string&,
                    member::KeyManager::Done) override {}
  bool is_new_cell() const override { return false; }
};

TEST_F(Cluster, QueryReportsTheCountedAcksOfACell) {
  static FleetThatCountsAcks fleet;  // outlives the node
  Program& a = start("a", 1);
  a.node->inner().set_fleet(fleet);
  EXPECT_EQ(finish(a, starling_query(a.node, "q", "", 0, nullptr)).result, STARLING_OK);
  const ReportedEvent acks = all(a, STARLING_QUERY_ACK).at(0);
  EXPECT_EQ(std::tie(acks.sender, acks.name, acks.count), std::tuple("", "east", 507u));
}

TEST_F(Cluster, KeysRotateOnAllMembers) {
  const Options encrypted{{"encrypt_key", first_key}};
  Program &a = start("a", 1, encrypted), &b = start("b", 2, encrypted);
  join(b, 1);
  run(2000);
  const auto keys = [&](int operation, const char* key) {
    return finish(a, starling_keys(a.node, operation, key));
  };
  EXPECT_EQ(keys(STARLING_KEYS_USE, second_key).result, STARLING_EFAILED);
  keys(STARLING_KEYS_INSTALL | STARLING_KEYS_LOCAL, second_key);
  EXPECT_EQ(keys(STARLING_KEYS_LIST, nullptr).pairs[second_key], "1");
  keys(STARLING_KEYS_INSTALL, second_key);
  keys(STARLING_KEYS_USE, second_key);
  EXPECT_EQ(keys(STARLING_KEYS_REMOVE, first_key).count, 2u);
  EXPECT_EQ(all(b, STARLING_KEYS_CHANGED).back().pairs,
            (std::map<std::string, std::string>{{second_key, "primary"}}));
}

TEST_F(Cluster, MessagesReachOneMemberByDatagramAndByStream) {
  Program &a = start("a", 1, with_streams), &b = start("b", 2, with_streams);
  join(b, 1);
  run(2000);
  for (const std::string& text : {std::string("hello"), std::string(1u << 20, 'x')}) {
    const bool large = text.size() > 5;
    EXPECT_EQ(finish(a, starling_send(a.node, "b", text.data(), text.size(), large)).name, "");
    ASSERT_EQ(all(b, STARLING_MESSAGE).size(), large ? 2u : 1u);
    EXPECT_TRUE(all(b, STARLING_MESSAGE).back().text == text);
    EXPECT_EQ(all(b, STARLING_MESSAGE).back().sender, "a");
  }
  EXPECT_EQ(finish(a, starling_send(a.node, "c", "x", 1, 0)).result, STARLING_ENOTFOUND);
}

TEST_F(Cluster, OversizedAndInvalidRequestsFail) {
  Program& a = start("a", 1);
  const std::string huge(200'000, 'x');
  const char* const tags[] = {"role", huge.c_str(), "zone", nullptr};
  EXPECT_EQ(starling_set_tags(a.node, tags, 1), STARLING_ETOOLARGE);
  EXPECT_EQ(starling_set_tags(a.node, tags, 2), STARLING_EINVAL);
  EXPECT_EQ(starling_query(a.node, "_serf_use-key", "", 0, nullptr), STARLING_EINVAL);
  EXPECT_EQ(starling_keys(a.node, STARLING_KEYS_USE, "x"), STARLING_EINVAL);
  for (const starling_request request :
       {broadcast(a, huge), starling_force_leave(a.node, huge.c_str(), 0),
        starling_query(a.node, huge.c_str(), "", 0, nullptr),
        starling_query(a.node, "q", huge.data(), 1024, nullptr)}) {
    EXPECT_EQ(finish(a, request).result, STARLING_ETOOLARGE) << request;
  }
  EXPECT_EQ(finish(a, starling_join(a.node, "seeds.example")).sender, "seeds.example");
}

TEST_F(Cluster, QueryToAnEmptyListOfMembersIsRefused) {
  const char* const names[] = {"a"};
  const starling_query_options options{.size = sizeof options, .members = names, .member_count = 0};
  EXPECT_EQ(starling_query(start("a", 1).node, "q", nullptr, 0, &options), STARLING_EINVAL);
}

TEST_F(Cluster, QueryToOneMemberEndsWithItsResponse) {
  Program &a = start("a", 1), &b = start("b", 2);
  finish(b, join(b, 1));
  run(2'000);
  const char* const member = "b";
  const starling_query_options options{
      .size = sizeof options, .members = &member, .member_count = 1};
  for (long round = 1; round <= 20; ++round) {
    ASSERT_GT(starling_query(a.node, "q", nullptr, 0, &options), 0);
    run(60);
    ASSERT_EQ(std::ssize(all(b, STARLING_QUERY)), round);
    starling_respond(b.node, all(b, STARLING_QUERY).back().query_id, nullptr, 0);
    run(60);
    ASSERT_EQ(completed(a), round);
  }
}

}  // namespace
}  // namespace starling::test
