// Tests keyring changes in a running engine, with one shard and with several.
#include "core/keys/keys.h"

#include <gtest/gtest.h>

#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"

namespace starling::test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

ByteVector raw_key(std::uint8_t fill, std::size_t size = 16) {
  return ByteVector(size, std::byte{fill});
}
Keyring ring_of(std::initializer_list<AesKey> keys) {
  Keyring ring;
  for (const AesKey& key : keys) EXPECT_TRUE(ring.add(key).has_value());
  return ring;
}
const ByteVector key_one = raw_key(1), key_two = raw_key(2, 24), key_three = raw_key(3, 32);

EngineOptions keyed_options(std::string name = "me") {
  EngineOptions options = LoneNode::options_named(std::move(name));
  options.keyring = ring_of({*AesKey::from(key_one), *AesKey::from(key_two)});
  return options;
}

// Returns a ping encrypted with `key`.
ByteVector sealed_ping(const ByteVector& key, std::uint32_t sequence) {
  std::array<std::byte, 512> plain;
  Writer out(plain);
  encode(Ping{.sequence = SequenceNumber{sequence}, .node = {}, .source = {}, .digest_summary = {}},
         out);
  Cipher cipher(ring_of({*AesKey::from(key)}));
  ByteVector sealed(600);
  sealed.resize(cipher.seal(1, Nonce{}, {}, out.written(), sealed));
  return sealed;
}
bool opens(const ByteVector& key, const ByteVector& sealed) {
  Cipher cipher(ring_of({*AesKey::from(key)}));
  ByteVector plain(sealed.size());
  return cipher.open(sealed, {}, plain).has_value();
}

using Change = commands::ChangeKeys::Change;

template <class AnyNode>
Done do_command(AnyNode& node, Change change, const ByteVector& key) {
  static_cast<void>(node.take_events());
  node.command({.request_id = 9, .what = commands::ChangeKeys{.change = change, .key = key}});
  Done done{};
  std::size_t count = 0;
  for (const CapturedEvent& kept : node.take_events()) {
    if (!kept.is<events::Done>()) continue;
    done = {kept.request_id(), kept.result(), kept.text()};
    ++count;
  }
  EXPECT_EQ(count, 1u);
  return done;
}
Done done_ok() {
  return {9, CommandResult::ok, ""};
}
Done refused(std::string text) {
  return {9, CommandResult::key_refused, std::move(text)};
}

TEST(Rekey, FailsWithoutKeyring) {
  LoneNode node = quiet_node();
  EXPECT_EQ(do_command(node, Change::install, key_one),
            refused("No keyring to modify (encryption not enabled)"));
}

TEST(Rekey, RejectedChangesLeaveKeyringUnchanged) {
  LoneNode node(keyed_options());
  EXPECT_EQ(do_command(node, Change::install, raw_key(1, 15)),
            refused("key size must be 16, 24 or 32 bytes"));
  EXPECT_EQ(do_command(node, Change::use, key_three),
            refused("Requested key is not in the keyring"));
  EXPECT_EQ(do_command(node, Change::remove, key_one),
            refused("Removing the primary key is not allowed"));
  EXPECT_EQ(do_command(node, Change::remove, key_three), done_ok())
      << "removing an absent key succeeds";
  EXPECT_EQ(do_command(node, Change::install, key_two), done_ok())
      << "installing a present key succeeds";
  for (std::uint8_t i = 10; i < 10 + Keyring::keys_max - 2; ++i) {
    EXPECT_EQ(do_command(node, Change::install, raw_key(i)), done_ok());
  }
  EXPECT_EQ(do_command(node, Change::install, key_three), refused("keyring is full"));
  node.receive(sealed_ping(key_one, 5));
  EXPECT_EQ(node.take_packets().size(), 1u);
}

TEST(Rekey, InstallUseRemove) {
  LoneNode node(keyed_options());
  const auto answers = [&](const ByteVector& key) {
    node.take_packets();
    node.receive(sealed_ping(key, 5));
    return node.take_packets();
  };
  EXPECT_EQ(answers(key_three).size(), 0u);
  EXPECT_EQ(do_command(node, Change::install, key_three), done_ok());
  ASSERT_EQ(answers(key_three).size(), 1u);
  EXPECT_TRUE(opens(key_one, answers(key_three).front().bytes))
      << "an installed key decrypts but does not encrypt";

  EXPECT_EQ(do_command(node, Change::use, key_two), done_ok());
  ASSERT_EQ(answers(key_one).size(), 1u) << "the old key decrypts until it is removed";
  EXPECT_TRUE(opens(key_two, answers(key_one).front().bytes));

  EXPECT_EQ(do_command(node, Change::remove, key_one), done_ok());
  EXPECT_EQ(answers(key_one).size(), 0u);
  EXPECT_EQ(answers(key_three).size(), 1u);
  EXPECT_EQ(answers(key_two).size(), 1u);
}

TEST(Rekey, AllShardsSwitchBeforeCommandCompletes) {
  for (const std::uint32_t shards : {2u, 3u, 8u}) {
    ShardedNode node(keyed_options(), shards);
    const auto answers = [&](std::size_t shard, const ByteVector& key) {
      static_cast<void>(node.take_packets());
      node.receive(shard, sealed_ping(key, 5));
      return node.take_packets();
    };
    EXPECT_EQ(do_command(node, Change::remove, key_one),
              refused("Removing the primary key is not allowed"));
    EXPECT_EQ(do_command(node, Change::install, key_three), done_ok());
    EXPECT_EQ(do_command(node, Change::use, key_two), done_ok());
    EXPECT_EQ(do_command(node, Change::remove, key_one), done_ok());
    for (std::size_t shard = 0; shard < shards; ++shard) {
      EXPECT_EQ(answers(shard, key_one).size(), 0u) << shard;
      ASSERT_EQ(answers(shard, key_three).size(), 1u) << shard;
      EXPECT_TRUE(opens(key_two, answers(shard, key_three).front().bytes)) << shard;
    }
  }
}

// A key rotation therefore does not disturb a pull.
TEST(Rekey, DigestIsIndependentOfThePrimaryKey) {
  EngineOptions options = keyed_options();
  options.capacity.members_max = 8'192;
  EngineOptions other = options;
  other.keyring = ring_of({*AesKey::from(key_two), *AesKey::from(key_one)});
  const auto filled = [](const EngineOptions& from) {
    EngineOptions still = from;
    still.swim.gossip_interval = Duration::zero();
    still.swim.probe_interval = Duration::zero();
    still.swim.push_pull_interval = Duration::zero();
    still.verify_incoming = false;
    return LoneNode(still);
  };
  const auto add_members = [](LoneNode& node, std::size_t first, std::size_t end,
                              std::uint32_t inc) {
    for (std::size_t i = first; i < end; ++i) {
      const std::string name = "member-" + std::to_string(i);
      node.receive_message(Peer{.name = name, .host = 7}.alive(inc));
    }
    node.take_events();
  };
  LoneNode changing = filled(options), fixed = filled(other);
  add_members(changing, 0, 5'000, 1);
  add_members(fixed, 0, 5'000, 1);
  const std::uint64_t before = changing.stats().digest_root;
  EXPECT_EQ(before, fixed.stats().digest_root);
  EXPECT_EQ(do_command(changing, Change::use, key_two), done_ok());
  EXPECT_EQ(changing.stats().digest_root, before);
}

}  // namespace
}  // namespace starling::test
