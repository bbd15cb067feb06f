#include "node/member/policy/signed_entry.h"

#include <gtest/gtest.h>

#include "tests/node/member/policy/signing.h"

namespace starling::member {
namespace {

struct SignedEntry : testing::Test {
  kv::MapEntry make(std::string_view value, std::uint64_t ttl_us = 0,
                    std::uint64_t replaced_us = 0) {
    const auto kind = value.empty() ? CommandKind::kv_delete : CommandKind::kv_set;
    request = CommandSigner{test_signing_key(), "", 1000, 1}.sign_kv({kind, "k", "", value},
                                                                     {ttl_us, replaced_us});
    return signed_entry({.key = "k", .value = request, .deletes = value.empty()}, 1000, writer)
        .value();
  }
  bool admits(kv::MapEntry entry, void (*change)(kv::MapEntry&)) {
    change(entry);
    return !verify_entry(verifier, 1000, entry);
  }
  Verifier verifier{test_policy("allow ci kv k*\nallow unsigned kv open"), {}};
  std::string request, writer;
};

TEST_F(SignedEntry, AChangedEntryIsDenied) {
  const kv::MapEntry entry = make("v");
  EXPECT_TRUE(admits(entry, [](auto&) {}));
  EXPECT_FALSE(admits(entry, [](auto& e) { e.timestamp = kv::Timestamp{1001}; }));
  EXPECT_FALSE(admits(entry, [](auto& e) { e.value = "w"; }));
  EXPECT_FALSE(admits(entry, [](auto& e) { e.key = "k2"; }));
  EXPECT_FALSE(admits(entry, [](auto& e) { e.deleted = true; }));
  EXPECT_FALSE(admits(entry, [](auto& e) { e.writer = "a"; }));
  EXPECT_FALSE(admits(make(""), [](auto& e) { e.deleted = false; }));
  EXPECT_FALSE(admits(make("v", 500), [](auto& e) { e.deleted = true; }));
  EXPECT_TRUE(admits({.key = "open", .writer = "a"}, [](auto&) {}));
}

TEST_F(SignedEntry, AWriteFollowsTheEntryOfAFastClockAndKeepsItsTtl) {
  kv::MapEntry entry = make("v", 500, 20'000'000);
  EXPECT_FALSE(verify_entry(verifier, 1000, entry));
  EXPECT_EQ(entry.timestamp, kv::Timestamp{20'000'001});
  EXPECT_EQ(entry.lifetime, std::chrono::microseconds(500));
}

TEST_F(SignedEntry, AnAgentCannotObtainASignatureForTheFarFuture) {
  for (const std::uint64_t replaced_us : {1000 + Verifier::skew_us_max, UINT64_MAX})
    EXPECT_EQ(make("v", 0, replaced_us).timestamp, kv::Timestamp{1000});
}

TEST_F(SignedEntry, AForgedLifetimeIsReplaced) {
  for (const char* value : {"v", ""}) {
    kv::MapEntry entry = make(value);
    entry.lifetime = std::chrono::microseconds(1);
    EXPECT_FALSE(verify_entry(verifier, UINT64_MAX / 2, entry));
    EXPECT_EQ(entry.lifetime, entry.deleted ? kv::lifetime_max : Duration{});
  }
}

TEST_F(SignedEntry, AnExpiredValueBecomesAVerifiableTombstone) {
  kv::MapEntry entry = make("v", 500);
  EXPECT_FALSE(verify_entry(verifier, 1400, entry));
  EXPECT_EQ(entry.lifetime, std::chrono::microseconds(100));
  EXPECT_FALSE(verify_entry(verifier, 1500, entry));
  EXPECT_TRUE(entry.deleted && entry.value.empty());
  entry.timestamp = kv::Timestamp{999};  // as after expiry in a file
  EXPECT_FALSE(verify_entry(verifier, 1500, entry));
  EXPECT_EQ(entry.timestamp, kv::Timestamp{1000});
}

}  // namespace
}  // namespace starling::member
