// Uses one real engine that queries itself in virtual time.
#include "node/member/keys/key_manager.h"

#include <gtest/gtest.h>

#include "node/member/base/go_text.h"
#include "tests/node/member/fixture.h"

namespace starling::member {
namespace {

std::string base64_key(char fill, std::size_t size = 16) {
  return base64_encode(std::string(size, fill));
}

struct Cluster : MemberFixture {
  KeyManager* manager = &member().keys();
  std::vector<std::string> stored;

  explicit Cluster(const Keyring& keyring) : MemberFixture("me", with_keyring(keyring)) {
    EXPECT_TRUE(run_until([&] { return mirror.size() == 1; }));
  }
  void on_keyring(const Keyring& keyring) override {
    stored.clear();
    for (const AesKey& key : keyring.keys()) stored.push_back(base64_encode(as_text(key.bytes())));
  }
  struct Answer {
    KeyOutcome outcome;
    std::string error = "no response";
  };
  Answer wait(const std::function<void(KeyManager::Done)>& ask) {
    Answer answer;
    bool done = false;
    ask([&](const KeyOutcome& outcome, const std::string& error) {
      answer = {outcome, error};
      done = true;
    });
    EXPECT_TRUE(run_until([&] { return done; }));
    return answer;
  }
  Answer change(KeyChange change, const std::string& key) {
    return wait([&](KeyManager::Done done) { manager->change(change, key, std::move(done)); });
  }
  Answer list() {
    return wait([&](KeyManager::Done done) { manager->list(std::move(done)); });
  }
};

Keyring ring_of(std::initializer_list<std::string> keys) {
  Keyring ring;
  for (const std::string& key : keys) EXPECT_TRUE(ring.add(*decode_key(key)).has_value());
  return ring;
}

TEST(KeyManager, RotationReportsEachKeyringToTheHost) {
  const std::string old = base64_key('a'), fresh = base64_key('b', 32);
  Cluster cluster(ring_of({old}));
  const auto installed = cluster.change(KeyChange::install, fresh);
  EXPECT_EQ(installed.error, "");
  EXPECT_EQ(installed.outcome.num_nodes, 1U);
  EXPECT_EQ(installed.outcome.num_resp, 1U);
  EXPECT_FALSE(installed.outcome.keys);
  EXPECT_EQ(cluster.stored, (std::vector{old, fresh}));

  const auto refused = cluster.change(KeyChange::remove, old);
  EXPECT_EQ(refused.error, "1/1 nodes reported failure");
  EXPECT_EQ(refused.outcome.messages, (Tags{{"me", "Removing the primary key is not allowed"}}));

  EXPECT_EQ(cluster.change(KeyChange::use, fresh).error, "");
  EXPECT_EQ(cluster.change(KeyChange::remove, old).error, "");
  EXPECT_EQ(cluster.stored, std::vector{fresh});
  const auto listed = cluster.list();
  EXPECT_EQ(listed.error, "");
  ASSERT_TRUE(listed.outcome.keys);
  EXPECT_EQ(*listed.outcome.keys, (std::map<std::string, std::uint64_t>{{fresh, 1}}));
}

TEST(KeyManager, ErrorsMatchSerf) {
  Cluster cluster(ring_of({base64_key('a')}));
  EXPECT_EQ(cluster.change(KeyChange::install, "zzz").error, "illegal base64 data at input byte 0");
  const auto text = [&](KeyChange change, const std::string& key) {
    return cluster.change(change, key).outcome.messages["me"];
  };
  EXPECT_EQ(text(KeyChange::install, "MTIz"), "key size must be 16, 24 or 32 bytes");
  EXPECT_EQ(text(KeyChange::use, base64_key('x')), "Requested key is not in the keyring");
  EXPECT_EQ(cluster.change(KeyChange::remove, base64_key('x')).error, "");
}

// Serf panics on the first of these payloads.
TEST(KeyManager, MalformedRequestsLeaveKeyringUnchanged) {
  const std::string key = base64_key('a');
  Cluster cluster(ring_of({key}));
  std::uint64_t number = 1000;
  for (const std::string_view name :
       {"_serf_install-key", "_serf_use-key", "_serf_remove-key", "_serf_list-keys"}) {
    for (const std::string& payload :
         {std::string(), std::string("\x06"), std::string("\x06\xc0"),
          std::string("\x06\x81\xa3Key"), std::string("\x06\x81\xa3Key\xc6\xff\xff\xff\xff"),
          std::string("\x07\x80"),
          std::string("\x06\x81\xa3Key\xa3"
                      "abc"),
          std::string(1000, '\x91')}) {
      events::Query event;
      event.name = name;
      event.from = "attacker";
      event.payload = as_bytes(payload);
      event.number = ++number;
      event.deadline = cluster.now() + std::chrono::seconds(5);
      cluster.member().queries().on_event(event);
    }
  }
  const auto refused = cluster.logged("Failed to decode key request");
  EXPECT_GE(refused, 15U) << "most payloads must be rejected for each of the three operations";
  const auto listed = cluster.list();
  EXPECT_EQ(listed.error, "");
  ASSERT_TRUE(listed.outcome.keys);
  EXPECT_EQ(*listed.outcome.keys, (std::map<std::string, std::uint64_t>{{key, 1}}));
}

TEST(KeyManager, OperationsFailWithoutEncryption) {
  Cluster cluster{Keyring()};
  EXPECT_EQ(cluster.list().outcome.messages,
            (Tags{{"me", "Keyring is empty (encryption not enabled)"}}));
  EXPECT_EQ(cluster.change(KeyChange::install, base64_key('b')).outcome.messages,
            (Tags{{"me", "No keyring to modify (encryption not enabled)"}}));
}

TEST(KeyManager, LongKeyListIsTruncated) {
  Cluster cluster(ring_of({base64_key('A', 32)}));
  for (char fill = 'B'; fill < 'A' + 30; ++fill) {
    ASSERT_EQ(cluster.change(KeyChange::install, base64_key(fill, 32)).error, "");
  }
  const auto listed = cluster.list();
  EXPECT_EQ(listed.error, "");
  EXPECT_EQ(listed.outcome.keys->size(), 17U);
  EXPECT_EQ(listed.outcome.messages,
            (Tags{{"me", "truncated key list response, showing first 17 of 30 keys"}}));
}

TEST(KeyManager, LocalChangesSendNoQueryAndAreBounded) {
  Cluster cluster(ring_of({base64_key('a')}));
  std::vector<std::string> errors;
  for (std::size_t i = 0; i <= KeyManager::changes_max; ++i) {
    cluster.manager->change_local(KeyChange::install, *decode_key(base64_key('b')),
                                  [&](const std::string& error) { errors.push_back(error); });
  }
  EXPECT_EQ(std::exchange(errors, {}),
            std::vector<std::string>{"too many key changes in progress"});
  cluster.run_for(1min);
  EXPECT_EQ(errors, std::vector<std::string>(KeyManager::changes_max));
  EXPECT_EQ(cluster.stored.size(), 2U);
  EXPECT_EQ(cluster.logged("query"), 0U);
}

TEST(KeyManager, ConcurrentRequestsRunInOrder) {
  Cluster cluster(ring_of({base64_key('a')}));
  std::vector<std::string> done;
  const auto record = [&](std::string what) {
    return [&done, what](const KeyOutcome&, const std::string& error) {
      done.push_back(what + error);
    };
  };
  cluster.manager->change(KeyChange::install, base64_key('b'), record("install"));
  cluster.manager->change(KeyChange::use, base64_key('b'), record("use"));
  cluster.manager->change(KeyChange::remove, base64_key('a'), record("remove"));
  ASSERT_TRUE(cluster.run_until([&] { return done.size() == 3; }));
  EXPECT_EQ(done, (std::vector<std::string>{"install", "use", "remove"}));
  EXPECT_EQ(cluster.manager->keyring().keys().size(), 1U);
}

TEST(KeyManager, ConfiguredKeyIsListedOnlyToItsHolders) {
  const std::string old = base64_key('a'), secret = base64_key('b');
  Cluster asker(ring_of({old}));
  MemberFixture peer("peer", with_keyring(ring_of({old, secret})));
  ASSERT_EQ(asker.join(peer), "");
  using Counts = std::map<std::string, std::uint64_t>;
  EXPECT_EQ(asker.list().outcome.keys,
            (Counts{{old, 2}, {key_fingerprint(*decode_key(secret)), 1}}));
  EXPECT_EQ(peer.logged("Received list-keys query: from=me address="), 1U);
  asker.manager->replace_local(ring_of({old, secret}), [](const std::string&) {});
  EXPECT_EQ(asker.list().outcome.keys, (Counts{{old, 2}, {secret, 2}}));
  EXPECT_TRUE(asker.stored.empty()) << "a replacement must not be written back";
}

TEST(KeyManager, RelayDoesNotDiscloseThePrimaryKey) {
  const auto network = SharedNetwork::current(0);  // a lack of tx buffers drops the relayed copy
  const std::string old = base64_key('a'), secret = base64_key('b');
  Cluster asker(ring_of({old}));
  MemberFixture relay("relay", with_keyring(ring_of({old, secret})));
  MemberFixture ahead("ahead", with_keyring(ring_of({secret, old})));
  ASSERT_EQ(ahead.join(relay), "");
  ASSERT_EQ(asker.join(relay), "");
  asker.run_for(1s);
  QueryParams params{.name = "_serf_list-keys"};
  params.relay_factor = 2;
  std::string response;
  asker.member().queries().send_query(
      params, {.on_response = [&](std::string_view from, std::string_view payload) {
        if (from == "ahead") response = payload;
      }});
  ASSERT_TRUE(asker.run_until([&] { return !response.empty(); }));
  EXPECT_FALSE(response.contains(secret));
}

TEST(KeyManager, DisabledQueriesAreRefusedAndNotSent) {
  const Keyring ring = ring_of({base64_key('a')});
  Cluster asker(ring);
  MemberFixture peer("peer", with_keyring(ring), {.key_queries = false});
  ASSERT_EQ(asker.join(peer), "");
  EXPECT_EQ(asker.list().error, "1/2 nodes reported failure");
  EXPECT_EQ(asker.change(KeyChange::install, base64_key('b')).error, "1/2 nodes reported failure");
  EXPECT_EQ(peer.member().keys().keyring().keys().size(), 1U);
  asker.manager->allow_queries(false);
  EXPECT_NE(asker.change(KeyChange::install, base64_key('c')).error, "");
  asker.run_for(5s);
  EXPECT_EQ(peer.member().keys().queries_refused(), 2U);
}

TEST(KeyManager, RequestIsRepeatedOnlyForMembersThatMissedIt) {
  const Keyring keyring = ring_of({base64_key('a')});
  Cluster asker(keyring);
  asker.pad_mirror();
  MemberFixture peer("peer", with_keyring(keyring));
  ASSERT_EQ(peer.join(asker), "");
  asker.run_for(5s);
  const auto installed = asker.wait([&](KeyManager::Done done) {
    asker.world.links().close(asker.node, peer.node);
    asker.manager->change(KeyChange::install, base64_key('b'), std::move(done));
    asker.run_for(600ms);
    asker.world.links().open_again(asker.node, peer.node);
  });
  EXPECT_EQ(installed.error, "");
  EXPECT_EQ(installed.outcome.num_resp, 2U);
  EXPECT_EQ(peer.member().keys().keyring().keys().size(), 2U);
  EXPECT_EQ(asker.logged("Received install-key"), 1U);

  asker.world.links().close(asker.node, peer.node);
  EXPECT_EQ(asker.list().error, "1/2 nodes reported success");
}

TEST(KeyManager, EmptyReplacementIsRefused) {
  Cluster cluster(ring_of({base64_key('a')}));
  std::string result;
  cluster.manager->replace_local({}, [&](const std::string& error) { result = error; });
  cluster.run_for(1s);
  EXPECT_EQ(result, "the new keyring is empty or malformed");
  EXPECT_EQ(cluster.manager->keyring().keys().size(), 1U);
}

}  // namespace
}  // namespace starling::member
