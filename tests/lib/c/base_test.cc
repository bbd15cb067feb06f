#include "tests/lib/c/cluster.h"
#include "wire/base/check.h"

namespace starling::test {
namespace {

TEST(CapiBase, AddressesRoundTripAndMalformedOnesFail) {
  starling_address address;
  for (const char* text : {"10.0.0.7:7946", "[::1]:5"}) {
    char again[STARLING_ADDRESS_TEXT_BYTES];
    ASSERT_EQ(starling_address_parse(text, &address), STARLING_OK);
    starling_address_format(&address, again, sizeof again);
    EXPECT_STREQ(again, text);
  }
  for (const char* text : {"", "a:1", "10.0.0.1", "10.0.0.1:70000", "::1:5", "[::1:5"}) {
    EXPECT_EQ(starling_address_parse(text, &address), STARLING_EINVAL) << text;
  }
}

TEST(CapiBase, EachCodeHasItsOwnText) {
  std::set<std::string> texts;
  for (int code = STARLING_ESTOPPED - 1; code <= 0; ++code) {
    EXPECT_TRUE(texts.insert(starling_strerror(code)).second);
  }
}

TEST(CapiBase, HeaderAndLibraryHaveOneVersion) {
  const std::string version = starling_version();
  EXPECT_EQ(version.substr(0, version.find('-')), std::to_string(STARLING_VERSION_MAJOR) + "." +
                                                      std::to_string(STARLING_VERSION_MINOR) + "." +
                                                      std::to_string(STARLING_VERSION_PATCH));
}

TEST(CapiBase, FailedAssertionCallsTheHook) {
  starling_set_abort_hook([](const char* text) { std::fprintf(stderr, "hook: %s\n", text); });
  EXPECT_DEATH(check_failed("file", 1, "false"), "hook: file:1: CHECK failed: false");
  starling_set_abort_hook(nullptr);
}

TEST_F(Cluster, FieldOfALaterHeaderIsRejectedOnlyIfSet) {
  Program& a = start("a", 1);
  struct {
    starling_broadcast_options known;
    std::uint64_t later;
  } options{};
  const auto send = [&] { return starling_broadcast(a.node, "x", nullptr, 0, &options.known); };
  EXPECT_EQ(send(), STARLING_EINVAL);
  options.known.size = sizeof options;
  EXPECT_GT(send(), 0);
  options.later = 1;
  EXPECT_EQ(send(), STARLING_EUNSUPPORTED);
}

}  // namespace
}  // namespace starling::test
