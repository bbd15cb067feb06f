#include "core/digest/exchange.h"

#include <gtest/gtest.h>

#include "core/digest/coded_symbol_sender.h"
#include "tests/support/alloc_counter.h"
#include "tests/support/sync_link.h"

namespace starling {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

void fill(test::MemberBag& bag, std::uint32_t first, std::uint32_t end,
          std::uint32_t incarnation = 1, bool plain_names = true) {
  bag.filling = true;
  std::string name;
  for (std::uint32_t i = first; i < end; ++i) {
    MemberRecord record = test::synthetic_record(i, plain_names, name);
    record.incarnation = Incarnation{incarnation};
    bag.put(record);
  }
  bag.filling = false;
  bag.rebuild();
}

void change(test::MemberBag& bag, std::uint32_t number, std::uint32_t incarnation,
            bool plain_names = true) {
  std::string name;
  MemberRecord record = test::synthetic_record(number, plain_names, name);
  record.incarnation = Incarnation{incarnation};
  bag.put(record);
}

void expect_equal(const test::MemberBag& a, const test::MemberBag& b) {
  EXPECT_EQ(a.digest().root(), b.digest().root());
}

TEST(Exchange, EqualTablesConvergeInOneRoundTrip) {
  test::MemberBag ours({}), theirs({});
  fill(ours, 0, 5000);
  fill(theirs, 0, 5000);
  test::SyncLink link(ours, theirs, {});
  EXPECT_FALSE(link.exchange().running());
  const ExchangeOutcome& outcome = link.run();
  EXPECT_EQ(outcome.end, ExchangeEnd::converged);
  EXPECT_EQ(outcome.messages_out, 1U);
  EXPECT_EQ(outcome.messages_in, 1U);
  EXPECT_EQ(outcome.round_trips, 1U);
  EXPECT_LE(link.bytes(), 800U);
  EXPECT_EQ(outcome.bytes_in + outcome.bytes_out, link.bytes());
}

TEST(Exchange, EmptyTablesConverge) {
  test::MemberBag ours({}), theirs({});
  EXPECT_TRUE(test::SyncLink(ours, theirs, {}).run().converged());
}

struct Mix {
  std::uint32_t newer_here, newer_there, only_here, only_there;
  std::uint32_t total() const { return newer_here + newer_there + only_here + only_there; }
};

// Fills two tables with `rows` rows each, then applies the differences in `mix`.
void differ(test::MemberBag& ours, test::MemberBag& theirs, std::uint32_t rows, const Mix& mix,
            bool plain_names) {
  fill(ours, 0, rows, 1, plain_names);
  fill(theirs, 0, rows, 1, plain_names);
  const std::uint32_t step = std::max(1U, rows / std::max(1U, mix.newer_here + mix.newer_there));
  for (std::uint32_t i = 0; i < mix.newer_here + mix.newer_there; ++i) {
    change(i < mix.newer_here ? ours : theirs, i * step, 5, plain_names);
  }
  for (std::uint32_t i = 0; i < mix.only_here; ++i) change(ours, rows + i, 1, plain_names);
  for (std::uint32_t i = 0; i < mix.only_there; ++i) {
    change(theirs, rows + mix.only_here + i, 1, plain_names);
  }
}

TEST(Exchange, ConvergesForAllKindsAndSizesOfDifference) {
  const std::vector<Mix> mixes{{1, 0, 0, 0},     {0, 1, 0, 0},         {0, 0, 1, 0},
                               {0, 0, 0, 1},     {1, 1, 1, 1},         {5, 5, 0, 0},
                               {10, 0, 20, 0},   {0, 10, 0, 20},       {25, 25, 25, 25},
                               {300, 300, 0, 0}, {100, 100, 500, 500}, {1500, 1500, 100, 100}};
  for (const Mix& mix : mixes) {
    for (const std::uint32_t coded_symbols : {0U, 16U, 4096U, 16'384U}) {
      for (const std::uint32_t rows : {3000U, 30'000U}) {
        test::MemberBag ours({.coded_symbols = coded_symbols}),
            theirs({.coded_symbols = coded_symbols});
        differ(ours, theirs, rows, mix, true);
        test::SyncLink link(ours, theirs, {.coded_symbols_max = coded_symbols});
        const ExchangeOutcome& outcome = link.run();
        EXPECT_EQ(outcome.end, ExchangeEnd::converged)
            << mix.total() << " of " << rows << " with " << coded_symbols << " coded symbols";
        expect_equal(ours, theirs);
        EXPECT_EQ(ours.digest().count(), rows + mix.only_here + mix.only_there);
        EXPECT_EQ(outcome.bytes_in + outcome.bytes_out, link.bytes());
        EXPECT_EQ(outcome.messages_in + outcome.messages_out, link.messages());
        EXPECT_EQ(outcome.retries, 0U);
      }
    }
  }
}

struct Goal {
  Mix mix;
  std::size_t bytes_max;            // with names that have a long common prefix
  std::size_t bytes_max_unrelated;  // with unrelated names
};

// Uses 100,000 rows; the benchmark uses a million.
TEST(Exchange, TrafficScalesWithDifference) {
  const std::vector<Goal> goals{
      {{0, 0, 0, 0}, 800, 800},       {{0, 1, 0, 0}, 1000, 1000},
      {{1, 0, 0, 0}, 1000, 1000},     {{5, 5, 0, 0}, 2500, 2500},
      {{25, 25, 25, 25}, 8000, 9000}, {{250, 250, 250, 250}, 65'000, 80'000}};
  for (const Goal& goal : goals) {
    for (const bool plain_names : {true, false}) {
      test::MemberBag ours({.coded_symbols = 16'384}), theirs({.coded_symbols = 16'384});
      differ(ours, theirs, 100'000, goal.mix, plain_names);
      test::SyncLink link(ours, theirs, {.coded_symbols_max = 16'384});
      const ExchangeOutcome& outcome = link.run();
      EXPECT_TRUE(outcome.converged());
      EXPECT_LE(link.bytes(), plain_names ? goal.bytes_max : goal.bytes_max_unrelated)
          << goal.mix.total();
      EXPECT_LE(outcome.round_trips, 5U);
    }
  }
}

TEST(Exchange, StreamsWhenEitherTableIsNearlyEmpty) {
  for (const bool here : {true, false}) {
    test::MemberBag ours({}), theirs({});
    fill(here ? ours : theirs, 0, 20'000);
    change(here ? theirs : ours, 5, 9);
    test::SyncLink link(ours, theirs, {});
    const ExchangeOutcome& outcome = link.run();
    EXPECT_TRUE(outcome.converged());
    EXPECT_GT(outcome.ranges, 0U);
    EXPECT_EQ(ours.digest().count(), 20'000U);
    // Traffic is only slightly larger than the rows.
    EXPECT_LE(link.bytes(), 20'000U * 25) << here;
    expect_equal(ours, theirs);
  }
}

TEST(Exchange, ConvergesWithDifferentPrefixLengths) {
  for (const auto& [here, there] :
       {std::pair{100U, 4096U}, {4096U, 100U}, {0U, 4096U}, {4096U, 0U}}) {
    test::MemberBag ours({.coded_symbols = here}), theirs({.coded_symbols = there});
    differ(ours, theirs, 5000, {60, 60, 60, 60}, true);
    EXPECT_TRUE(test::SyncLink(ours, theirs, {}).run().converged());
  }
}

TEST(Exchange, ConvergesWithMinimumBuffer) {
  test::MemberBag ours({}), theirs({});
  differ(ours, theirs, 20'000, {100, 100, 100, 100}, false);
  EXPECT_TRUE(test::SyncLink(ours, theirs, {.space = sync_buffer_bytes_min}).run().converged());
}

TEST(Exchange, ConvergesDespiteLossDuplicationAndReordering) {
  std::uint32_t retries = 0;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    const std::vector<Mix> mixes{
        {1, 0, 0, 0}, {10, 10, 10, 10}, {200, 200, 200, 200}, {0, 0, 4000, 4000}};
    test::MemberBag ours({}), theirs({});
    differ(ours, theirs, 6000, mixes[seed % mixes.size()], true);
    test::SyncLink link(ours, theirs, {}, {.loss = 0.05, .duplication = 0.1, .reordering = 0.2},
                        seed);
    const ExchangeOutcome& outcome = link.run();
    retries += outcome.retries;
    EXPECT_TRUE(outcome.converged()) << seed << " " << static_cast<int>(outcome.end);
    expect_equal(ours, theirs);
  }
  EXPECT_GT(retries, 0U);
}

// With 50% loss, convergence may take several exchanges. Each one must terminate.
TEST(Exchange, ConvergesEventuallyUnderHeavyLoss) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    test::MemberBag ours({}), theirs({});
    differ(ours, theirs, 3000, {50, 50, 50, 50}, true);
    test::SyncLink link(ours, theirs, {}, {.loss = 0.5}, seed);
    int exchanges = 0;
    while (!link.run().converged() && exchanges < 50) ++exchanges;
    EXPECT_LT(exchanges, 50) << seed;
    expect_equal(ours, theirs);
  }
}

// One side has members as dead or left that the other has as alive. The state propagates, and the
// exchange terminates.
TEST(Exchange, DeadMembersAreNotRevived) {
  for (const bool here : {true, false}) {
    test::MemberBag ours({}), theirs({});
    fill(ours, 0, 1000);
    fill(theirs, 0, 1000);
    test::MemberBag& informed = here ? ours : theirs;
    test::MemberBag& uninformed = here ? theirs : ours;
    std::string name;
    for (std::uint32_t i = 0; i < 20; ++i) {
      MemberRecord record = test::synthetic_record(i, true, name);
      record.incarnation = Incarnation{1};
      record.state = i % 2 == 0 ? MemberState::dead : MemberState::left;
      informed.put(record);
    }
    test::SyncLink link(ours, theirs, {});
    const ExchangeOutcome& outcome = link.run();
    EXPECT_EQ(outcome.end, ExchangeEnd::differing);  // suspect rows still count in the digest
    EXPECT_LE(link.bytes(), 30'000U);
    for (std::uint32_t i = 0; i < 20; ++i) {
      test::synthetic_record(i, true, name);
      EXPECT_EQ(informed.find(hash_name(name), name)->state,
                i % 2 == 0 ? MemberState::dead : MemberState::left);
      EXPECT_EQ(uninformed.find(hash_name(name), name)->state,
                i % 2 == 0 ? MemberState::suspect : MemberState::left);
    }
  }
}

TEST(Exchange, ConvergesAfterConcurrentRowChanges) {
  test::MemberBag ours({}), theirs({});
  differ(ours, theirs, 5000, {200, 200, 200, 200}, true);
  test::SyncLink link(ours, theirs, {});
  std::uint32_t number = 0;
  link.intercept([&](const SyncMessage&) {
    if (number < 40) change(number % 2 == 0 ? ours : theirs, 4000 + number, 7);
    ++number;
    return false;
  });
  link.run();
  link.intercept({});
  const ExchangeOutcome& outcome = link.run();
  EXPECT_TRUE(outcome.converged());
  expect_equal(ours, theirs);
}

TEST(Exchange, RefiningDigestsNameTheByteOfTheirRound) {
  test::MemberBag ours({.coded_symbols = 16'384}), theirs({.coded_symbols = 16'384});
  differ(ours, theirs, 100'000, {25, 25, 25, 25}, true);
  test::SyncLink link(ours, theirs, {.coded_symbols_max = 16'384});
  std::vector<int> bytes;
  link.intercept([&](const SyncMessage& message) {
    const auto* digest = std::get_if<SyncDigest>(&message.body);
    if (digest != nullptr && digest->fold_log2 == bucket_bits) bytes.push_back(digest->byte);
    if (digest == nullptr) {  // the second round finds a large difference
      for (std::uint32_t number = 0; number < 3000; ++number) change(theirs, 50'000 + number, 7);
    }
    return false;
  });
  EXPECT_TRUE(link.run().converged());
  ASSERT_FALSE(bytes.empty());
  EXPECT_EQ(bytes.front(), 1);
}

TEST(Exchange, GivesUpOnUnresponsivePeer) {
  test::MemberBag ours({}), theirs({});
  fill(ours, 0, 100);
  const ExchangeOptions options;
  test::SyncLink link(ours, theirs, options);
  link.intercept([](const SyncMessage&) { return true; });
  const ExchangeOutcome& outcome = link.run();
  EXPECT_EQ(outcome.end, ExchangeEnd::silent);
  EXPECT_EQ(outcome.messages_out, options.attempts_max);
  EXPECT_EQ(link.took(), options.response_timeout * options.attempts_max);
  EXPECT_FALSE(link.exchange().next_due().has_value());
}

// The peer stops responding after a varying number of responses.
TEST(Exchange, TerminatesWhenPeerStopsResponding) {
  for (std::uint32_t answers = 0; answers < 60; answers += 3) {
    for (const Mix& mix : {Mix{200, 200, 0, 0}, Mix{0, 0, 0, 3000}}) {
      test::MemberBag ours({}), theirs({});
      differ(ours, theirs, 3000, mix, true);
      test::SyncLink link(ours, theirs, {});
      std::uint32_t asked = 0;
      link.intercept([&](const SyncMessage&) { return asked++ >= answers; });
      const ExchangeOutcome& outcome = link.run();
      EXPECT_TRUE(outcome.end == ExchangeEnd::silent || outcome.converged());
      EXPECT_LE(link.took(), seconds(5));
    }
  }
}

TEST(Exchange, DifferentKeysNeverConverge) {
  test::MemberBag ours({.key = as_bytes("one")}), theirs({.key = as_bytes("other")});
  fill(ours, 0, 2000);
  fill(theirs, 0, 2000);
  test::SyncLink link(ours, theirs, {});
  const ExchangeOutcome& outcome = link.run();
  EXPECT_EQ(outcome.end, ExchangeEnd::differing);
  EXPECT_LE(outcome.rounds, 4U);
}

// The peer responds with random coded symbols, sums, row requests, pages and roots.
TEST(Exchange, MaliciousPeerCausesBoundedWork) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    test::MemberBag ours({}), theirs({});
    differ(ours, theirs, 2000, {50, 50, 50, 50}, true);
    const ExchangeOptions options{.deadline = seconds(20), .messages_max = 3000};
    test::SyncLink link(ours, theirs, options);
    Rng rng(seed);
    link.intercept([&](const SyncMessage& asked) {
      if (rng.chance(0.3)) return false;
      const SyncHeader header{.exchange = asked.header.exchange, .from_responder = true};
      for (std::uint32_t i = rng.below(8U); i > 0; --i) {
        std::array<std::byte, 1400> buffer;
        std::array<std::byte, 832> noise;
        rng.fill(noise);
        if (rng.chance(0.3)) noise.fill(std::byte{0xff});
        Writer out(buffer);
        switch (rng.below(7U)) {
          case 0:
            encode(header,
                   SyncDiffering{
                       .root = 1,
                       .count = rng.chance(0.5) ? 2000U : 4'000'000'000U,
                       .coded_symbols_held = 1U << rng.below(32U),
                       .fold_log2 = 9,
                       .buckets = 512,
                       .bitmap = Bytes(noise).first(64),
                       .coded_symbols = SyncCodedSymbols(Bytes(noise).first(13 * rng.below(64U)))},
                   out);
            break;
          case 1:
            encode(header,
                   SyncCodedSymbolsPart{.root = 1,
                                        .first = rng.below(5000U),
                                        .coded_symbols = SyncCodedSymbols(Bytes(noise))},
                   out);
            break;
          case 2:
            encode(
                header,
                SyncWant{.last = rng.chance(0.5), .symbols = SyncSymbols(Bytes(noise).first(512))},
                out);
            break;
          case 3:
            encode(header, SyncFinished{static_cast<std::uint8_t>(rng.below(4U)), rng.next(), 5},
                   out);
            break;
          case 4:
            encode(header, SyncRecords{.flags = SyncRecords::flag_last, .records = Bytes(noise)},
                   out);
            break;
          case 5:
            if (const auto* const range = std::get_if<SyncRangeRequest>(&asked.body)) {
              encode(header,
                     SyncRecords{.flags = SyncRecords::flag_range,
                                 .range = {range->first_bucket, range->buckets, range->page, 65535,
                                           rng.next()},
                                 .records = Bytes(noise).first(100)},
                     out);
            }
            break;
          default:
            encode(header,
                   SyncDiffering{.root = 1,
                                 .count = 2000,
                                 .coded_symbols_held = 65536,
                                 .fold_log2 = 12,
                                 .first_bucket = static_cast<std::uint16_t>(512 * rng.below(8U)),
                                 .buckets = 512,
                                 .bitmap = Bytes(noise).first(64)},
                   out);
        }
        if (out.size() > 0) link.send_to_initiator(out.written());
      }
      return true;
    });
    const ExchangeOutcome& outcome = link.run();
    EXPECT_NE(outcome.end, ExchangeEnd::running);
    EXPECT_LE(link.took(), options.deadline + options.response_timeout);
    EXPECT_LE(outcome.messages_out, 20'000U);
    // No state is left over: an exchange with a correct peer converges.
    link.intercept({});
    EXPECT_TRUE(link.run().converged()) << seed;
  }
}

TEST(Exchange, AbortsAtDeadline) {
  test::MemberBag ours({}), theirs({});
  differ(ours, theirs, 3000, {300, 300, 0, 0}, true);
  test::SyncLink link(ours, theirs, {.deadline = milliseconds(3)});
  EXPECT_EQ(link.run().end, ExchangeEnd::aborted);
  EXPECT_LE(link.took(), milliseconds(4));
}

TEST(Exchange, AcceptsOnlyResponsesOfCurrentRound) {
  test::MemberBag ours({}), theirs({});
  fill(ours, 0, 10);
  test::ArenaBlock block(Exchange::footprint({}) + cache_line_bytes);
  Exchange exchange(block.arena(), {});
  const Endpoint peer{IpAddress::v4(1, 1, 1, 1), 1};
  ours.on_send([](const Endpoint&, Bytes) {});
  exchange.begin(Instant{}, ExchangeId{9}, peer, SyncCookie{}, ours);
  const SyncFinished same{0, ours.digest().root().sum, 10};
  exchange.on_message(Instant{}, {{ExchangeId{8}, true}, same}, 10, ours);
  exchange.on_message(Instant{}, {{ExchangeId{9}, false}, same}, 10, ours);
  EXPECT_TRUE(exchange.running());
  EXPECT_EQ(exchange.outcome().messages_in, 0U);
  exchange.on_message(Instant{}, {{ExchangeId{9}, true}, same}, 10, ours);
  EXPECT_TRUE(exchange.outcome().converged());
}

TEST(Exchange, OutlastsItsLimitsWhileRowsArrive) {
  test::MemberBag ours({}), theirs({});
  fill(theirs, 0, 20'000);
  test::SyncLink link(ours, theirs, {.deadline = milliseconds(8), .messages_max = 50});
  EXPECT_TRUE(link.run().converged());
  EXPECT_GT(link.took(), milliseconds(8));
}

TEST(Exchange, StreamsRowsWithTheLargestTagsInOneRound) {
  test::MemberBag ours({}), theirs({});
  for (std::uint32_t i = 0; i < 600; ++i) {
    std::string name, tags = std::to_string(i);
    tags.resize(512, '.');
    MemberRecord record = test::synthetic_record(i, true, name);
    record.meta = as_bytes(tags);
    theirs.put(record);
  }
  test::SyncLink link(ours, theirs, {.rounds_max = 1});
  link.run();
  // A round compares one byte of each group's sum, so it misses one differing group in 256.
  EXPECT_GE(ours.size(), 590U);
  EXPECT_TRUE(test::SyncLink(ours, theirs, {}).run().converged());
}

}  // namespace
}  // namespace starling
