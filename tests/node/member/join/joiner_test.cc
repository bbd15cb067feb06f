#include "node/member/join/joiner.h"

#include "tests/node/member/fixture.h"

namespace starling::member {
namespace {

TEST(Joiner, FormatsErrorsLikeGoMultierror) {
  EXPECT_EQ(join_errors({}), "");
  EXPECT_EQ(join_errors({"x"}), "1 error occurred:\n\t* x\n\n");
  EXPECT_EQ(join_errors({"x", "y"}), "2 errors occurred:\n\t* x\n\t* y\n\n");
}

TEST(Joiner, SucceedsIfAnyTargetIsReached) {
  MemberFixture other("b");
  MemberFixture f("a");
  std::optional<std::size_t> count;
  std::string join_result = "not called";
  f.member().joiner().join({"n009", other.address()}, false,
                           [&](std::size_t reached, const std::string& error) {
                             count = reached;
                             join_result = error;
                           });
  EXPECT_FALSE(count);
  EXPECT_TRUE(f.run_until([&] { return count && f.mirror.size() == 2; }));
  EXPECT_EQ(count, 1U);
  EXPECT_EQ(join_result, "");
}

AesKey key_of(int octet) {
  return *AesKey::from(std::vector<std::byte>(16, static_cast<std::byte>(octet)));
}

std::string join_error(const Keyring& own, const Keyring& theirs) {
  MemberFixture other("b", with_keyring(theirs)), f("a", with_keyring(own));
  return f.join(other);
}

// Clients match on these memberlist messages.
TEST(Joiner, EncryptionMismatchReturnsMemberlistErrors) {
  Keyring one, other;
  ASSERT_TRUE(one.add(key_of(1)));
  ASSERT_TRUE(other.add(key_of(2)));
  const auto failed = [](std::string_view why) {
    return "1 error occurred:\n\t* Failed to join 10.0.0.0: " + std::string(why) + "\n\n";
  };
  EXPECT_EQ(join_error(one, {}),
            failed("Encryption is configured but remote state is not encrypted"));
  EXPECT_EQ(join_error({}, one),
            failed("Remote state is encrypted and encryption is not configured"));
  EXPECT_EQ(join_error(one, other), failed("No installed keys could decrypt the message"));
}

// An RPC client that pipelines two joins starts the second from the first one's callback.
TEST(Joiner, CallbackCanStartAnotherJoin) {
  MemberFixture f("a");
  std::size_t ends = 0;
  const std::vector<std::string> nowhere{"n009"};
  const std::function<void(std::size_t, const std::string&)> again = [&](std::size_t,
                                                                         const std::string&) {
    if (++ends < 4) f.member().joiner().join(nowhere, false, again);
  };
  f.member().joiner().join(nowhere, false, again);
  f.member().joiner().join(nowhere, false, again);
  EXPECT_TRUE(f.run_until([&] { return ends == 5; }));
  f.run_for(1s);
  EXPECT_EQ(ends, 5U);
}

}  // namespace
}  // namespace starling::member
