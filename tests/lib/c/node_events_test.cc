// User events of sender logs through the C API: bursts, large events, gaps and Serf members.
#include "tests/lib/c/cluster.h"
#include "tests/support/peer_messages.h"
#include "wire/log_event.h"
#include "wire/log_messages.h"
#include "wire/order_batch.h"

namespace starling::test {
namespace {

class UserEvents : public Cluster {
 protected:
  // Sends events named by their number, and polls while the queue is full.
  void send_numbered(Program& from, std::size_t count, std::size_t bytes) {
    const std::string payload(bytes, 'p');
    for (std::size_t i = 0, waits = 0; i < count;) {
      const std::string name = std::to_string(i);
      if (broadcast(from, name, payload) > 0) {
        ++i;
        continue;
      }
      ASSERT_LT(++waits, 60'000u);
      run(1);
    }
  }
  // Returns the number of events and gap entries, and checks that each event is in its place.
  static std::uint64_t accounted(const Program& program) {
    std::uint64_t next = 0;
    for (const ReportedEvent& each : program.reported) {
      if (each.kind == STARLING_USER_EVENT_GAP) next += each.count;
      if (each.kind == STARLING_USER_EVENT && each.name != std::to_string(next++)) return 0;
    }
    return next;
  }
  // Passes `event` to the node at port 1 as the next packets of a log.
  void receive_in_log(const LogEvent& event) {
    LogEventPrefix prefix;
    const std::string record = std::string(as_text(encode_log_event_prefix(event, prefix)))
                                   .append(as_text(event.stamp))
                                   .append(event.name)
                                   .append(as_text(event.payload));
    for (std::size_t at = 0; at < record.size(); at += 1'000) {
      const std::string part = record.substr(at, 1'000);
      std::array<std::byte, 1'400> buffer;
      Writer out(buffer);
      encode_log_message(
          LogData{.log = {.sender = 77, .run = 1},
                  .epoch = 1,
                  .position = next_,
                  .starts = at == 0 && !event.auxiliary,
                  .first_start = static_cast<std::uint16_t>(at == 0 ? 0 : part.size()),
                  .bytes = as_bytes(part)},
          out);
      wire_[1].push_back({9, std::string(as_text(out.written()))});
      next_ = {.packet = next_.packet + 1, .event = next_.event + (at == 0 && !event.auxiliary)};
      if (next_.packet % 32 == 0) run(1);
    }
    run(100);
  }

  // Returns the completions of the events that Serf members will miss.
  static std::vector<ReportedEvent> not_for_serf(const Program& program) {
    std::vector<ReportedEvent> found = all(program, STARLING_COMPLETE);
    std::erase_if(found, [](const ReportedEvent& each) { return each.name.empty(); });
    return found;
  }

 private:
  LogPosition next_;
};

TEST_F(UserEvents, BurstArrivesCompleteAndInOrder) {
  Program& a = start("a", 1);
  Program& b = start("b", 2);
  join(b, 1);
  run(3000);
  send_numbered(a, 5'000, 64);
  run(3000);
  for (const Program* program : {&a, &b}) {
    EXPECT_EQ(accounted(*program), 5'000u);
    EXPECT_TRUE(names(*program, STARLING_USER_EVENT_GAP).empty());
    EXPECT_TRUE(not_for_serf(*program).empty());
  }
}

TEST_F(UserEvents, EventsThatNoPeerRetainsAreReportedAsGap) {
  Program& a = start("a", 1);
  Program& b = start("b", 2);
  join(b, 1);
  run(3000);
  b.reached = false;
  send_numbered(a, 10'000, 400);  // twice the log store
  run(3000);
  b.reached = true;
  join(b, 1);
  run(40'000);
  EXPECT_EQ(all(b, STARLING_USER_EVENT_GAP).at(0).sender, "a");
  EXPECT_EQ(accounted(b), 10'000u);
}

TEST_F(UserEvents, LargestEventIsReportedWholeAndTestLoadIsNot) {
  Program& a = start("a", 1);
  run(1000);
  std::string payload(16u << 20, 0);
  for (std::size_t i = 0; i < payload.size(); ++i) payload[i] = static_cast<char>(i % 251);
  receive_in_log({.benchmark = true, .name = "load"});
  receive_in_log({.name = "0", .payload = as_bytes(payload)});
  ASSERT_EQ(accounted(a), 1u);
  EXPECT_TRUE(a.reported.back().text == payload);
}

TEST_F(UserEvents, WithoutOrderingEventsAreMarkedAndOtherAuxiliaryEventsAreHidden) {
  Program& a = start("a", 1);
  run(1000);
  const std::string large(20'000, 'p');
  std::vector<std::byte> buffer(30'000);
  Writer batch(buffer);
  put_batch_header({.epoch = 1, .count = 2}, batch);
  put_entry({.run = 1, .number = 1, .sender = "b", .topic = "t", .name = "1"}, batch);
  put_entry(
      {.run = 1, .number = 2, .sender = "b", .topic = "t", .name = "2", .payload = as_bytes(large)},
      batch);
  const auto receive = [&](StampKind kind, std::string_view name) {
    std::array<std::byte, stamp_bytes_max> space;
    Writer stamp(space);
    write_fields(BatchStamp{.leader = "b", .topics = "all", .token = as_bytes("token")}, stamp);
    space[0] = std::byte{std::to_underlying(kind)};
    receive_in_log({.auxiliary = kind > StampKind::time,
                    .name = name,
                    .payload = batch.written(),
                    .stamp = stamp.written()});
  };
  receive(StampKind::fifo, "0");
  for (const StampKind kind : {StampKind::tentative, StampKind::batch, StampKind::repeated_batch,
                               StampKind::serf_copy, StampKind::kv}) {
    receive(kind, "hidden");
  }
  ASSERT_EQ(accounted(a), 3u);
  EXPECT_TRUE(a.reported.back().text == large);
  EXPECT_EQ(a.reported.back().id + a.reported.back().topic, "1-2t");
  EXPECT_EQ(a.reported.back().flags, STARLING_EVENT_UNORDERED);
}

TEST_F(UserEvents, SenderLearnsThatSerfMemberMissesEventsAboveTheRate) {
  Program& a = start("a", 1);
  std::array<std::byte, 256> buffer;
  Writer out(buffer);
  encode(Peer{.name = "serf"}.alive(1), out);
  wire_[1].push_back({9, std::string(as_text(out.written()))});
  run(10);
  send_numbered(a, 10, 8);
  run(10);
  EXPECT_TRUE(not_for_serf(a).empty());
  send_numbered(a, 1'000, 8);
  run(100);
  EXPECT_EQ(not_for_serf(a).at(0).count, 1u);
  EXPECT_EQ(completed(a), 1'010);
}

}  // namespace
}  // namespace starling::test
