#include "core/messaging/messaging.h"

#include <gtest/gtest.h>

#include "tests/support/message_pair.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

std::vector<MemberEventKind> changes_of_a(const std::vector<CapturedEvent>& events) {
  std::vector<MemberEventKind> changes;
  for (const CapturedEvent& event : events) {
    if (event.change() && event.name() == "a") changes.push_back(*event.change());
  }
  return changes;
}

TEST(MemberlistProtocol, JoinUpdateAndLeaveUseOnlyMemberlistMessages) {
  MessagePair pair(ClusterProtocol::memberlist);
  ASSERT_EQ(pair.join(), CommandResult::ok);
  EXPECT_EQ(pair.execute(commands::SetMeta{.meta = as_bytes("\xff raw")}), CommandResult::ok);
  pair.run(5s);
  EXPECT_EQ(pair.execute(commands::Leave{}), CommandResult::ok);
  EXPECT_EQ(pair.execute(commands::FinishEvents{}), CommandResult::ok);
  pair.run(50s);
  using enum MemberEventKind;
  EXPECT_EQ(changes_of_a(pair.at_b), (std::vector{join, update, leave, reap}));
  EXPECT_EQ(all_of_kind<events::Member>(pair.at_b).back().versions.abilities, 0);
  EXPECT_TRUE(all_of_kind<events::PeerState>(pair.at_b).empty());
  for (const ByteVector& message : pair.messages) {
    const auto type = static_cast<MessageType>(message[0]);
    EXPECT_LE(type, MessageType::dead);
    if (type != MessageType::ack) continue;
    Scratch scratch;
    const Ack ack = decode_ack(body_of(message), scratch).value();
    EXPECT_TRUE(ack.payload.empty() && ack.digest_summary.empty());
  }
}

TEST(MemberlistProtocol, UnresponsiveMemberFailsAndIsReaped) {
  MessagePair pair(ClusterProtocol::memberlist);
  ASSERT_EQ(pair.join(), CommandResult::ok);
  pair.b.advance(90s);
  EXPECT_EQ(changes_of_a(pair.b.take_events()),
            (std::vector{MemberEventKind::failed, MemberEventKind::reap}));
}

TEST(MemberlistProtocol, CommandsOfTheOtherProtocolFail) {
  MessagePair plain(ClusterProtocol::memberlist), serf(ClusterProtocol::serf);
  EXPECT_EQ(plain.execute(commands::UserEvent{.name = "e"}), CommandResult::wrong_protocol);
  EXPECT_EQ(plain.execute(commands::Query{.name = "q"}), CommandResult::wrong_protocol);
  EXPECT_EQ(plain.execute(commands::ForceLeave{.name = "b"}), CommandResult::wrong_protocol);
  EXPECT_EQ(serf.execute(commands::Broadcast{}), CommandResult::wrong_protocol);
  EXPECT_EQ(serf.execute(commands::SetLocalState{}), CommandResult::wrong_protocol);
}

TEST(MemberlistProtocol, DisjointDelegateVersionsFailTheJoin) {
  MessagePair pair(ClusterProtocol::memberlist, [](EngineOptions& options) {
    if (options.name == "b")
      options.memberlist = {.delegate_min = 1, .delegate_max = 2, .delegate_current = 1};
  });
  EXPECT_EQ(pair.join(), CommandResult::versions);
}

TEST(MemberlistProtocol, AdmissionCallbackFiltersJoinsAndGossip) {
  std::string required = "other";
  MessagePair pair(ClusterProtocol::memberlist, [&](EngineOptions& options) {
    options.meta = "ours";
    if (options.name == "b") return;
    options.memberlist.admit_context = &required;
    options.memberlist.admit = [](void* context, const Applicant& applicant) {
      return as_text(applicant.meta) == *static_cast<std::string*>(context);
    };
  });
  pair.b.command({.what = commands::SetLocalState{.payload = as_bytes("state")}});
  EXPECT_EQ(pair.join(), CommandResult::not_admitted);
  pair.run(2s);
  EXPECT_EQ(pair.a.stats().members, 1u);
  EXPECT_GT(pair.a.stats().counters.members_not_admitted, 1u);
  EXPECT_TRUE(all_of_kind<events::PeerState>(pair.at_a).empty());
  required = "ours";
  EXPECT_EQ(pair.join(), CommandResult::ok);
  EXPECT_EQ(pair.a.stats().members, 2u);
}

TEST(MemberlistProtocol, InvalidOptionsAreRejected) {
  const MessagePair::Configure changes[] = {
      [](auto& options) { options.swim.streams = false; },
      [](auto& options) { options.messages.bytes_max = 0; },
      [](auto& options) { options.messages.bytes_max = application_bytes_upper + 1; },
      [](auto& options) { options.messages.inbox_bytes = 1; },
      [](auto& options) { options.memberlist.delegate_current = 1; },
      [](auto& options) { options.memberlist.broadcasts_max = 0; },
      [](auto& options) { options.memberlist.state_bytes_max = application_bytes_upper + 1; }};
  const MessagePair valid(ClusterProtocol::memberlist);
  for (const auto& change : changes) {
    EngineOptions options = valid.a.options();
    change(options);
    EXPECT_TRUE(validate(options));
  }
}

}  // namespace
}  // namespace starling::test
