#include "agent/inspect/response.h"

#include <gtest/gtest.h>

#include "tests/agent/inspect/fixtures.h"
#include "wire/serf_state.h"

namespace starling::agent::inspect {
namespace {

struct InspectResponse : testing::Test {
  std::string diagnose(std::string_view bytes) {
    ResponseReader reader(policy, cipher, std::nullopt);
    reader.feed(as_bytes(bytes));
    return reader.error().substr(0, reader.error().find(':'));
  }
  EnvelopePolicy policy;
  Cipher cipher{Keyring()};
};

TEST_F(InspectResponse, FailuresAreDistinguished) {
  EXPECT_EQ(diagnose(""), "closed without a response");
  EXPECT_EQ(diagnose("SSH-2.0"), "not a gossip port");
  EXPECT_EQ(diagnose("\x0a"), "key required");
  EXPECT_EQ(diagnose("\x06\x83"), "incomplete response");
  EXPECT_EQ(diagnose("\x06\xc1"), "invalid response");
  EXPECT_EQ(diagnose("\x02\x80"), "invalid response");
  EXPECT_EQ(diagnose("\x0d\x80"), "request rejected");
}

TEST_F(InspectResponse, SerfStateAddsFailedAndLeftMembers) {
  std::array<std::byte, 256> state_buffer, buffer;
  Writer state(state_buffer), out(buffer);
  SerfStateWriter serf(state);
  serf.begin({}, 0);
  serf.left_members({}, 1);
  serf.left_member("retired");
  serf.statuses({}, 2);
  serf.status("retired", {});
  serf.status("crashed", {});
  encode(PushPullHeader{.user_state_bytes = std::ssize(state.written())}, out,
         SignedStyle::unsigned_form);
  out.put(state.written());
  ResponseReader reader(policy, cipher, std::nullopt);
  for (std::size_t i = 0; i < out.size(); ++i)
    ASSERT_EQ(reader.feed(out.written().subspan(i, 1)), i + 1 == out.size());
  EXPECT_EQ(reader.take_view().table, (Table{{"crashed", Record{MemberState::dead}},
                                             {"retired", Record{MemberState::left}}}));
}

}  // namespace
}  // namespace starling::agent::inspect
