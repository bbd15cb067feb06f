// Tests flap damping (core/rounds/flap_damping.h).
#include "core/rounds/flap_damping.h"

#include <gtest/gtest.h>

#include "tests/support/node_helpers.h"
#include "wire/tags.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// A node with a detection time among twenty peers. Only some of their indirect pings reach it.
class FlappingNode {
 public:
  explicit FlappingNode(std::string_view time = "1s") : node_(options(time)) {
    for (int i = 0; i < 20; ++i) {
      const std::string name = "p" + std::to_string(i);
      node_.receive_message(Peer{.name = name, .host = static_cast<std::uint8_t>(10 + i)}.alive(1));
    }
    node_.advance(3s);
    node_.take_packets();
  }

  // Declares the node dead and runs for up to `time`. Returns the incarnation of the refutation, or
  // 0 if there is none. One in `reached` indirect pings succeeds; 0 means that all fail.
  std::uint32_t declare_dead(Duration time, unsigned reached) {
    node_.receive_message(dead("me", incarnation_, "p0"));
    return await_refutation(time, reached);
  }
  // Like declare_dead, but sends no dead message.
  std::uint32_t await_refutation(Duration time, unsigned reached) {
    std::uint32_t refuted = 0;
    for (const Instant end = node_.now() + time; node_.now() < end && refuted == 0;) {
      for (const SentPacket& packet : node_.take_packets()) {
        for (const ByteVector& message : packet.messages) {
          Scratch scratch;
          const auto type = static_cast<MessageType>(message.front());
          if (type == MessageType::alive) {
            const auto alive = decode_alive(body_of(message), scratch);
            const bool ours = alive->node == "me" && to_number(alive->incarnation) > incarnation_;
            if (ours) refuted = to_number(alive->incarnation);
          } else if (type == MessageType::ping) {
            answer(decode_ping(body_of(message), scratch)->sequence);
          } else if (type == MessageType::indirect_ping) {
            ++asked;
            if (reached == 0 || ++indirect_pings_ % reached != 0) continue;
            answer(decode_indirect_ping(body_of(message), scratch)->sequence);
          }
        }
      }
      node_.advance(1ms);
    }
    if (refuted != 0) incarnation_ = refuted;
    return refuted;
  }

  void wait(Duration time) { node_.advance(time); }
  void stall(Duration time) {
    node_.take_packets();
    node_.receive_burst({}, 0, time);
  }

  std::size_t asked = 0;

 private:
  static EngineOptions options(std::string_view time) {
    EngineOptions options = LoneNode::options_named("me");
    options.swim.push_pull_interval = Duration::zero();
    options.swim.stream_pings = false;
    if (time.empty()) return options;
    std::array<std::byte, 64> buffer;
    Writer out(buffer);
    const Tag tag{detect_tag, time};
    encode_meta({&tag, 1}, out);
    options.meta = as_text(out.written());
    return options;
  }
  void answer(SequenceNumber sequence) {
    node_.receive_message(Ack{.sequence = sequence, .payload = {}});
  }

  LoneNode node_;
  std::uint32_t incarnation_ = 1;
  unsigned indirect_pings_ = 0;
};

TEST(FlapDamping, RefutesFirstDeathImmediately) {
  FlappingNode member;
  EXPECT_NE(member.declare_dead(2ms, 0), 0U);
  EXPECT_EQ(member.asked, 0U);
}

TEST(FlapDamping, RefutesSecondDeathImmediatelyAndChecksReachability) {
  FlappingNode member;
  ASSERT_NE(member.declare_dead(2ms, 0), 0U);
  ASSERT_NE(member.declare_dead(2ms, 0), 0U);
  member.await_refutation(1s, 1);
  EXPECT_GE(member.asked, 16U);
  EXPECT_NE(member.declare_dead(2ms, 0), 0U) << "the node is reachable";
}

TEST(FlapDamping, ThirdRefutationWaitsForRunningCheck) {
  FlappingNode member;
  for (int i = 0; i < 2; ++i) ASSERT_NE(member.declare_dead(2ms, 1), 0U);
  EXPECT_EQ(member.declare_dead(50ms, 1), 0U);
  EXPECT_NE(member.await_refutation(1s, 1), 0U);
}

TEST(FlapDamping, DoesNotRefuteWhileMostlyUnreachable) {
  FlappingNode member;
  for (int i = 0; i < 2; ++i) ASSERT_NE(member.declare_dead(2ms, 0), 0U);
  member.await_refutation(1s, 5);
  EXPECT_EQ(member.declare_dead(10s, 5), 0U) << "1 in 5 pings succeeds";
  EXPECT_NE(member.declare_dead(10s, 3), 0U) << "1 in 3 pings succeeds";
}

TEST(FlapDamping, RefutesAfterOneMinuteEvenIfUnreachable) {
  FlappingNode member;
  for (int i = 0; i < 2; ++i) ASSERT_NE(member.declare_dead(2ms, 0), 0U);
  member.await_refutation(1s, 0);
  EXPECT_EQ(member.declare_dead(50s, 0), 0U);
  EXPECT_NE(member.declare_dead(20s, 0), 0U);
}

TEST(FlapDamping, ResetsAfterOneMinuteWithoutDeath) {
  FlappingNode member;
  ASSERT_NE(member.declare_dead(2ms, 0), 0U);
  member.wait(61s);
  EXPECT_NE(member.declare_dead(2ms, 0), 0U);
}

TEST(FlapDamping, RefutesWithinSecondsOfBecomingReachable) {
  FlappingNode member;
  for (int i = 0; i < 2; ++i) ASSERT_NE(member.declare_dead(2ms, 0), 0U);
  member.await_refutation(1s, 0);
  EXPECT_EQ(member.declare_dead(36s, 0), 0U);
  EXPECT_NE(member.await_refutation(6s, 1), 0U);
}

TEST(FlapDamping, RestartsCheckImmediatelyAfterStall) {
  FlappingNode member;
  for (int i = 0; i < 2; ++i) ASSERT_NE(member.declare_dead(2ms, 1), 0U);
  EXPECT_EQ(member.declare_dead(20ms, 1), 0U);
  member.stall(2s);
  EXPECT_NE(member.await_refutation(800ms, 1), 0U);
}

TEST(FlapDamping, AlwaysRefutesWithoutDetectionTimeOrInDryRun) {
  for (const std::string_view time : {"", "1s,dry-run"}) {
    FlappingNode member(time);
    for (int i = 0; i < 5; ++i) {
      EXPECT_NE(member.declare_dead(2ms, 0), 0U) << time;
      member.wait(1s);  // more frequent refutations wait for the next gossip round
    }
  }
}

}  // namespace
}  // namespace starling::test
