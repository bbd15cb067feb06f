#include "agent/base/dns/codec.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

std::string dns_name_of_size(std::size_t bytes) {
  std::string name(bytes, 'a');
  for (std::size_t at = 63; at < bytes; at += 64) name[at] = '.';
  return name;
}

TEST(DnsCodec, NamesKeepCaseAndSpecialBytes) {
  const std::vector<std::string> names{"Web.example", "web.EXAMPLE",        "", "@", "a b.\\065\\",
                                       {"\0\xff", 2}, dns_name_of_size(253)};
  DnsWriter out;
  for (const std::string& name : names)
    ASSERT_TRUE(out.add(DnsSection::answer, {name, DnsType::ptr}, {name})) << name;
  const auto message = decode_dns(out.finish(0, 0), names.size());
  ASSERT_TRUE(message);
  for (std::size_t i = 0; i < names.size(); ++i) {
    EXPECT_EQ(message->records.at(i).name, names[i]);
    EXPECT_EQ(message->records.at(i).target, names[i]);
  }
}

TEST(DnsCodec, RejectsOversizedNamesAndEmptyLabels) {
  for (const std::string& name :
       {std::string(64, 'a'), std::string("a..b"), dns_name_of_size(254)}) {
    DnsWriter out;
    EXPECT_FALSE(out.add(DnsSection::question, {name, DnsType::a})) << name;
    EXPECT_FALSE(out.add(DnsSection::answer, {"a", DnsType::ptr}, {name})) << name;
    EXPECT_EQ(out.size(), 12U);
  }
}

TEST(DnsCodec, RejectsDataThatDoesNotMatchItsType) {
  for (const DnsType type : {DnsType::a, DnsType::aaaa, DnsType::ptr, DnsType::srv}) {
    DnsWriter out;
    out.add(DnsSection::answer, {"", type}, {std::uint16_t{0xc000 + 23}});  // points to itself
    EXPECT_FALSE(decode_dns(out.finish(0, 0), 1));
  }
}

TEST(DnsCodec, RejectsTooManyEntries) {
  DnsWriter out;
  out.add(DnsSection::question, {"a", DnsType::txt});
  out.add(DnsSection::authority, {"a", DnsType::txt});
  EXPECT_TRUE(decode_dns(out.finish(0, 0), 2));
  EXPECT_FALSE(decode_dns(out.finish(0, 0), 1));
}

TEST(DnsCodec, AddressRecordPointsToUncompressedSrvTarget) {
  const std::uint16_t number = 1;
  const std::string_view host = "host.example";
  DnsWriter out;
  out.add(DnsSection::answer, {"web.example", DnsType::srv}, {number, number, number, host});
  EXPECT_TRUE(as_text(out.finish(0, 0)).ends_with(dns_wire_name(host)));
  const std::size_t before = out.size();
  out.add_address(DnsSection::additional, host, 1, IpAddress::v4(10, 0, 0, 1));
  EXPECT_EQ(out.size() - before, 16U);
  EXPECT_EQ(decode_dns(out.finish(0, 0), 2).value().records.at(1).name, host);
}

}  // namespace
}  // namespace starling::agent
