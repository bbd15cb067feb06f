// Test fixture: a sequencer with a recording delegate and sender, and an in-memory journal.
#pragma once

#include <gtest/gtest.h>

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "order/sequencer.h"
#include "sim/memory_journal.h"

namespace starling::order {

using namespace std::chrono_literals;
using Result = Journal::Result;
using Numbers = std::vector<std::uint64_t>;

inline constexpr Instant start{1h};
inline constexpr Hlc clock_start{1'000'000};
inline const ReplyTo proven{.at = {IpAddress::v4(10, 0, 0, 1), 7946}, .proven = true};
inline const ReplyTo unproven{.at = {IpAddress::v4(10, 0, 0, 1), 7946}, .proven = false};

// A recording delegate and sender for a sequencer.
class SequencerFixture final : public DirectSender, public Sequencer::Delegate {
 public:
  using DirectMessage = std::vector<std::byte>;

  void send(std::string_view member, Bytes) override { sent_to.emplace_back(member); }
  void send_to_random_peer(Bytes message) override {
    asked.emplace_back(message.begin(), message.end());
  }
  void reply(const ReplyTo&, Bytes message) override {
    answers.emplace_back(message.begin(), message.end());
  }

  Duration spread_time() override { return 1s; }
  bool has(std::string_view, Hlc hlc) override {
    return everything_arrives || arrived.contains(to_number(hlc));
  }
  void gossip(const StampedEvent& event) override {
    gossiped.push_back(to_number(decode_stamp(event.stamp)->hlc));
  }
  void on_state(Sequencer::State state, std::string_view why) override {
    states.emplace_back(state, why);
  }

  // Returns the acknowledged events in order, and clears the recorded responses.
  std::vector<AcceptedEvent> accepted() {
    std::vector<AcceptedEvent> all;
    for (const DirectMessage& message : std::exchange(answers, {})) {
      const auto read = decode_order_message(message);
      if (const auto* const some = std::get_if<Accepted>(&*read)) {
        for (AcceptedEvent event : some->events) {
          event.token = {};  // a view of the message
          all.push_back(event);
        }
      }
    }
    return all;
  }
  std::vector<std::pair<Refusal, std::string>> refusals() {
    std::vector<std::pair<Refusal, std::string>> all;
    for (const DirectMessage& message : std::exchange(answers, {})) {
      const auto read = decode_order_message(message);
      if (const auto* const refused = std::get_if<Refused>(&*read)) {
        all.emplace_back(refused->why, refused->sequencer);
      }
    }
    return all;
  }

  bool everything_arrives = true;
  std::set<std::uint64_t> arrived;
  std::vector<DirectMessage> asked, answers;
  std::vector<std::string> sent_to;  // recipients of messages sent by name
  Numbers gossiped;
  std::vector<std::pair<Sequencer::State, std::string>> states;
};

inline std::vector<std::byte> submission(std::string_view topic, std::string_view sender,
                                         const Numbers& hlcs, std::string_view payload = "p") {
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  begin_submission(topic, sender, out);
  for (const std::uint64_t hlc : hlcs) {
    EXPECT_TRUE(
        put(SubmittedEvent{.hlc = Hlc{hlc}, .name = "go", .payload = as_bytes(payload)}, out));
  }
  pad_to(out.size() + hlcs.size() * accepted_bytes_max, out);
  EXPECT_TRUE(out.ok());
  return {out.written().begin(), out.written().end()};
}

class Sequencers : public testing::Test {
 protected:
  void poll(Duration after) { sequencer->poll(start + after, after_start(after)); }
  static Hlc after_start(Duration after) {
    return Hlc{to_number(clock_start) + static_cast<std::uint64_t>(after / 1us)};
  }
  // Opens the journal and lets recovery time out.
  void begin_serving() {
    poll(0s);
    poll(1s);
    ASSERT_EQ(sequencer->state(), Sequencer::State::serving);
    recorder.answers.clear();
  }
  void submit(const std::vector<std::byte>& message, const ReplyTo& from = proven) {
    ASSERT_TRUE(sequencer->on_direct_message(start + 1s, from, message));
    poll(1s);
  }
  void finish(Result result, Duration after = 1s) {
    handle.finish(result);
    poll(after);
  }
  void restart(Sequencer::Options options = {}) {
    sequencer.emplace(std::move(options), handle, recorder, recorder, keys, start);
  }

  SequencerFixture recorder;
  sim::MemoryJournal journal;
  sim::MemoryJournal::Handle handle{journal, "s0"};
  TokenKeys keys;
  std::optional<Sequencer> sequencer{
      std::in_place, Sequencer::Options{}, handle, recorder, recorder, keys, start};
};

}  // namespace starling::order
