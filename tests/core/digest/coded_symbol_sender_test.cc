#include "core/digest/coded_symbol_sender.h"

#include <gtest/gtest.h>

#include "tests/support/member_bag.h"

namespace starling {
namespace {

TEST(CodedSymbolSender, EstimatesCountForChangedAndMissingRows) {
  EXPECT_EQ(coded_symbols_for(0, 10, 10), 12U);
  EXPECT_EQ(coded_symbols_for(100, 1000, 1000), 312U);  // changed rows: two source symbols each
  EXPECT_EQ(coded_symbols_for(100, 1000, 1100), 162U);  // missing rows: one source symbol each
  EXPECT_EQ(coded_symbols_for(100, 1100, 1000), 162U);
  EXPECT_EQ(coded_symbols_for(0, 0, 100), 162U);  // the size difference is a lower bound
  EXPECT_EQ(coded_symbols_for(10'000, 1'000'000, 1'000'000), 28'012U);
  EXPECT_EQ(coded_symbols_for(1e12, 0, 0), 4'000'000'000U);
}

TEST(CodedSymbolSender, SaturatesAbove97Percent) {
  EXPECT_FALSE(is_saturated(0, 512));
  EXPECT_FALSE(is_saturated(496, 512));
  EXPECT_TRUE(is_saturated(497, 512));
  EXPECT_TRUE(is_saturated(512, 512));
}

TEST(CodedSymbolSender, SendsInOrderUpToRequestLimit) {
  test::MemberBag bag({.coded_symbols = 1000});
  std::string name;
  for (std::uint32_t i = 0; i < 300; ++i) bag.put(test::synthetic_record(i, true, name));
  for (const std::size_t space : {std::size_t{900}, std::size_t{1400}}) {
    for (const auto& [first, count] : {std::pair{0U, 1000U},
                                       {0U, 0U},
                                       {5U, 1U},
                                       {900U, 500U},
                                       {1000U, 1U},
                                       {4'000'000'000U, 4'000'000'000U}}) {
      std::uint32_t next = first;
      bag.on_send([&](const Endpoint&, Bytes bytes) {
        EXPECT_LE(bytes.size(), space);
        const auto message = decode_sync(bytes.subspan(1));
        const auto& part = std::get<SyncCodedSymbolsPart>(message->body);
        EXPECT_EQ(part.root, bag.digest().root().sum);
        EXPECT_EQ(part.first, next);
        for (std::size_t i = 0; i < part.coded_symbols.size(); ++i, ++next) {
          EXPECT_EQ(part.coded_symbols[i], coded_symbol_to_wire(bag.coded_symbols()[next]));
        }
      });
      SyncOutbox out(bag, {}, space);
      send_coded_symbols({}, first, count, out);
      const std::uint32_t end =
          first >= 1000 ? first
                        : first + std::min({count, 1000U - first, request_coded_symbols_max});
      EXPECT_EQ(next, end);
      EXPECT_LE(out.traffic().messages, 1000 / (space / sync_coded_symbol_bytes - 2) + 1);
    }
    EXPECT_LE(coded_symbols_per_request(space), 8 * space / sync_coded_symbol_bytes);
    EXPECT_LE(coded_symbols_per_request(space), request_coded_symbols_max)
        << "a full request must fit in one response";
  }
}

TEST(CodedSymbolSender, WireRoundTripTruncatesCountToEightBits) {
  const CodedSymbol coded{.sum = 7, .check = 8, .count = -1};
  EXPECT_EQ(coded_symbol_from_wire(coded_symbol_to_wire(coded)),
            (CodedSymbol{.sum = 7, .check = 8, .count = 255}));
}

}  // namespace
}  // namespace starling
