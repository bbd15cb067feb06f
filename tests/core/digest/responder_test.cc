#include "core/digest/responder.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "core/digest/coded_symbol_sender.h"
#include "core/digest/range_window.h"
#include "tests/support/alloc_counter.h"
#include "tests/support/member_bag.h"

namespace starling {
namespace {

const Endpoint initiator{IpAddress::v4(1, 2, 3, 4), 7946};
constexpr SyncHeader request_header{.exchange = ExchangeId{77}};

// Copies of the responses that a MemberBag sent. They are decoded on access.
struct Responses {
  std::vector<std::vector<std::byte>> bytes;

  std::size_t size() const { return bytes.size(); }
  SyncMessage operator[](std::size_t i) const {
    const auto message = decode_sync(Bytes(bytes[i]).subspan(1));
    CHECK(message.has_value());
    EXPECT_TRUE(message->header.from_responder);
    EXPECT_EQ(message->header.exchange, request_header.exchange);
    return *message;
  }
  template <class Message>
  Message as(std::size_t i) const {
    return std::get<Message>((*this)[i].body);
  }
  std::vector<std::string> names() const {
    std::vector<std::string> names;
    for (std::size_t i = 0; i < size(); ++i) {
      const SyncMessage message = (*this)[i];
      const auto* const records = std::get_if<SyncRecords>(&message.body);
      if (records == nullptr) continue;
      SyncRecordReader reader(records->records);
      for (SyncRecord record; reader.next(record);) names.emplace_back(record.name);
    }
    return names;
  }
};

Responses ask(test::MemberBag& bag, const SyncBody& body,
              std::size_t space = sync_message_bytes_max) {
  Responses responses;
  bag.on_send([&](const Endpoint& to, Bytes message) {
    EXPECT_EQ(to, initiator);
    EXPECT_LE(message.size(), space);
    responses.bytes.emplace_back(message.begin(), message.end());
  });
  respond(initiator, {request_header, body}, space, bag);
  return responses;
}

struct Opening {
  std::array<std::uint8_t, 512> sums;
  std::vector<std::byte> coded_symbols;
  SyncDigest message;
  Opening(const test::MemberBag& bag, std::size_t coded_symbol_count)
      : coded_symbols(coded_symbol_count * sync_coded_symbol_bytes) {
    bag.digest().fold(9, 0, 0, sums);
    Writer out(coded_symbols);
    for (std::size_t i = 0; i < coded_symbol_count; ++i)
      put_coded_symbol(coded_symbol_to_wire(bag.coded_symbols()[i]), out);
    message = {.root = bag.digest().root().sum,
               .count = bag.digest().count(),
               .fold_log2 = 9,
               .sums = std::as_bytes(std::span(sums)),
               .coded_symbols = SyncCodedSymbols(coded_symbols)};
  }
};

void put_members(test::MemberBag& bag, std::uint32_t first, std::uint32_t end,
                 std::uint32_t incarnation = 0) {
  for (std::uint32_t i = first; i < end; ++i) {
    std::string name;
    MemberRecord record = test::synthetic_record(i, true, name);
    if (incarnation > 0) record.incarnation = Incarnation{incarnation};
    bag.put(record);
  }
}

TEST(Responder, SendsFinishedForEqualTables) {
  test::MemberBag ours({}), theirs({});
  put_members(ours, 0, 100);
  put_members(theirs, 0, 100);
  const Responses responses = ask(ours, Opening(theirs, 16).message);
  ASSERT_EQ(responses.size(), 1U);
  const auto finished = responses.as<SyncFinished>(0);
  EXPECT_EQ(finished.serial, 0);
  EXPECT_EQ(finished.root, ours.digest().root().sum);
  EXPECT_EQ(finished.count, 100U);
}

TEST(Responder, DecodesSmallDifferenceFromOpening) {
  test::MemberBag ours({}), theirs({});
  put_members(ours, 0, 103);  // three rows that the initiator lacks
  put_members(theirs, 0, 100);
  put_members(theirs, 200, 202);   // two rows that the responder lacks
  put_members(theirs, 50, 51, 9);  // one row that is newer at the initiator
  const Responses responses = ask(ours, Opening(theirs, 16).message);
  ASSERT_EQ(responses.size(), 2U);
  EXPECT_FALSE(responses.as<SyncRecords>(0).last());
  const auto names = responses.names();
  EXPECT_EQ(std::set<std::string>(names.begin(), names.end()),
            (std::set<std::string>{"node-00000000100", "node-00000000101", "node-00000000102",
                                   "node-00000000050"}));
  const auto want = responses.as<SyncWant>(1);
  EXPECT_TRUE(want.last);
  EXPECT_EQ(want.symbols.size(), 2U);
  // The initiator responds with the requested rows.
  const Responses sent = ask(theirs, want);
  EXPECT_EQ(sent.names().size(), 2U);
}

TEST(Responder, FlagsRecordsAsLastWhenNoRowsAreRequested) {
  test::MemberBag ours({}), theirs({});
  put_members(ours, 0, 2);
  put_members(theirs, 0, 1);
  const Responses responses = ask(ours, Opening(theirs, 16).message);
  ASSERT_EQ(responses.size(), 1U);
  EXPECT_TRUE(responses.as<SyncRecords>(0).last());
}

TEST(Responder, SendsBitmapAndCodedSymbolsForLargerDifference) {
  test::MemberBag ours({}), theirs({});
  put_members(ours, 0, 10'000);
  put_members(theirs, 0, 10'000);
  put_members(theirs, 0, 100, 9);
  const Opening opening(theirs, 16);
  const Responses responses = ask(ours, opening.message);
  ASSERT_GT(responses.size(), 1U);
  const auto differing = responses.as<SyncDiffering>(0);
  EXPECT_EQ(differing.root, ours.digest().root().sum);
  EXPECT_EQ(differing.coded_symbols_held, 4096U);
  std::uint32_t count = 0;
  std::array<std::uint8_t, 512> sums;
  ours.digest().fold(9, 0, 0, sums);
  for (std::size_t i = 0; i < 512; ++i) {
    EXPECT_EQ(differing.differs(i), sums[i] != opening.sums[i]);
    count += differing.differs(i);
  }
  const std::uint32_t expected = coded_symbols_for(estimate_difference(count, 512), 10'000, 10'000);
  std::size_t coded_symbols = differing.coded_symbols.size();
  for (std::size_t i = 1; i < responses.size(); ++i)
    coded_symbols += responses.as<SyncCodedSymbolsPart>(i).coded_symbols.size();
  EXPECT_EQ(coded_symbols, std::min(expected, coded_symbols_per_request(sync_message_bytes_max)));
}

TEST(Responder, OmitsCodedSymbolsWhenTheyCannotBeDecoded) {
  test::MemberBag ours({}), theirs({}), none({.coded_symbols = 0});
  put_members(ours, 0, 10'000);
  put_members(theirs, 10'000, 20'000);
  Responses responses = ask(ours, Opening(theirs, 16).message);  // everything differs
  ASSERT_EQ(responses.size(), 1U);
  EXPECT_EQ(responses.as<SyncDiffering>(0).coded_symbols.size(), 0U);
  responses = ask(none, Opening(theirs, 16).message);
  EXPECT_EQ(responses.as<SyncDiffering>(0).coded_symbols_held, 0U);
  EXPECT_EQ(responses.as<SyncDiffering>(0).coded_symbols.size(), 0U);
  const std::vector<std::byte> sums(512);  // one part of the refining phase
  responses = ask(ours, SyncDigest{.fold_log2 = 12, .first_bucket = 512, .sums = sums});
  ASSERT_EQ(responses.size(), 1U);
  EXPECT_EQ(responses.as<SyncDiffering>(0).first_bucket, 512);
  EXPECT_EQ(responses.as<SyncDiffering>(0).buckets, 512);
}

TEST(Responder, RespondsOnceToEmptyDigest) {
  test::MemberBag bag({});
  put_members(bag, 0, 10);
  EXPECT_EQ(ask(bag, SyncDigest{}).size(), 1U);
  EXPECT_EQ(ask(bag, SyncDigest{.fold_log2 = 12}).size(), 1U);
}

TEST(Responder, PagesContainEachRowOnce) {
  test::MemberBag bag({});
  put_members(bag, 0, 1500);
  for (const std::size_t space : {std::size_t{900}, std::size_t{1400}}) {
    std::map<std::string, int> seen;
    std::uint32_t pages = 1;
    for (std::uint16_t page = 0; page < pages; ++page) {
      const Responses responses = ask(bag, SyncRangeRequest{.buckets = 2000, .page = page}, space);
      ASSERT_EQ(responses.size(), 1U);
      const auto records = responses.as<SyncRecords>(0);
      ASSERT_TRUE(records.of_range());
      EXPECT_EQ(records.range.page, page);
      EXPECT_EQ(records.range.sum, bag.digest().sum(Bucket{0}, 2000));
      pages = records.range.last_page + 1U;
      for (const std::string& name : responses.names()) ++seen[name];
    }
    EXPECT_GT(pages, 5U);
    std::size_t expected = 0;
    auto visit = [&](const MemberRecord& record) {
      ++expected;
      EXPECT_EQ(seen[std::string(record.name)], 1);
      return true;
    };
    bag.for_each_in_buckets(Bucket{0}, 2000, RecordVisitor(visit));
    EXPECT_EQ(seen.size(), expected);
    const Responses beyond = ask(
        bag, SyncRangeRequest{.buckets = 2000, .page = static_cast<std::uint16_t>(pages)}, space);
    EXPECT_TRUE(beyond.names().empty());
  }
}

TEST(Responder, LimitsPagesPerRange) {
  test::MemberBag bag({.coded_symbols = 0});
  for (std::uint32_t i = 0; i < 900; ++i) {
    std::string name;
    MemberRecord record = test::synthetic_record(i, true, name);
    const std::string meta = std::string(500, 'm') + std::to_string(i);
    record.meta = as_bytes(meta);
    bag.put(record);
  }
  const Responses responses = ask(bag, SyncRangeRequest{.buckets = 4096, .page = 0});
  EXPECT_EQ(responses.as<SyncRecords>(0).range.last_page, range_pages_max - 1);
}

// An exchange requests about 240 rows at a time. A request for all rows would cost as much as many
// normal requests.
TEST(Responder, IgnoresOversizedRangeRequest) {
  test::MemberBag bag({.coded_symbols = 0});
  put_members(bag, 0, 20'000);
  EXPECT_EQ(ask(bag, SyncRangeRequest{.buckets = 4096, .page = 0}).size(), 0U);
  EXPECT_EQ(ask(bag, SyncRangeRequest{.buckets = 100, .page = 0}).size(), 1U);
}

TEST(Responder, SendsNoRowsForEqualRange) {
  test::MemberBag bag({});
  put_members(bag, 0, 1000);
  const std::uint64_t sum = bag.digest().sum(Bucket{7}, 100);
  const Responses responses =
      ask(bag, SyncRangeRequest{.first_bucket = 7, .buckets = 100, .sum = sum});
  EXPECT_TRUE(responses.names().empty());
  EXPECT_EQ(responses.as<SyncRecords>(0).range.sum, sum);
}

TEST(Responder, RepliesToAliveRecordOfDeadMember) {
  test::MemberBag bag({});
  std::string name;
  MemberRecord record = test::synthetic_record(1, true, name);
  record.state = MemberState::dead;
  bag.put(record);
  record.state = MemberState::alive;
  std::array<std::byte, 200> buffer;
  Writer out(buffer);
  SyncRecordWriter(out).add(to_wire(record));
  const Responses responses = ask(bag, SyncRecords{.records = out.written()});
  ASSERT_EQ(responses.size(), 1U);
  EXPECT_TRUE(responses.as<SyncRecords>(0).reply());
  EXPECT_EQ(
      ask(bag, SyncRecords{.flags = SyncRecords::flag_reply, .records = out.written()}).size(), 0U);
}

TEST(Responder, EchoesSerialOfFinishedMessage) {
  test::MemberBag bag({});
  put_members(bag, 0, 10);
  EXPECT_EQ(ask(bag, SyncFinished{.serial = 200}).as<SyncFinished>(0).serial, 200);
}

TEST(Responder, IgnoresResponderMessages) {
  test::MemberBag bag({});
  put_members(bag, 0, 10);
  EXPECT_EQ(ask(bag, SyncDiffering{}).size(), 0U);
  EXPECT_EQ(ask(bag, SyncCodedSymbolsPart{}).size(), 0U);
  EXPECT_EQ(ask(bag, SyncRecords{.flags = SyncRecords::flag_range}).size(), 0U);
  bool sent = false;
  bag.on_send([&](const Endpoint&, Bytes) { sent = true; });
  respond(initiator, {{.from_responder = true}, SyncFinished{}}, 1400, bag);
  EXPECT_FALSE(sent);
}

TEST(Responder, DoesNotAllocate) {
  test::MemberBag bag({});
  put_members(bag, 0, 5000);
  test::MemberBag other({});
  put_members(other, 0, 5005);
  const Opening opening(other, 16);
  std::uint32_t sent = 0;
  bag.on_send([&](const Endpoint&, Bytes) { ++sent; });
  const test::AllocationCounter allocations;
  respond(initiator, {request_header, opening.message}, 1400, bag);
  respond(initiator, {request_header, SyncRangeRequest{.buckets = 100}}, 1400, bag);
  respond(initiator, {request_header, SyncCodedSymbolsRequest{.count = 500}}, 1400, bag);
  EXPECT_EQ(allocations.count(), 0U);
  EXPECT_GT(sent, 3U);
}

}  // namespace
}  // namespace starling
