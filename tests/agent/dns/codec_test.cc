#include "agent/dns/codec.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(DnsCodec, NamesRoundTrip) {
  DnsWriter out;
  out.name("Web.example");
  const std::size_t second = out.bytes.size();
  out.name("a", 4);
  out.name({});
  ASSERT_TRUE(out.ok);
  DnsReader in(out.bytes);
  EXPECT_EQ(in.name_as_written(), "Web.example");
  EXPECT_EQ(in.at(), second);
  EXPECT_EQ(in.name(), "a.example");
  EXPECT_EQ(in.name(), "");
  EXPECT_TRUE(in.ok());
  EXPECT_EQ(in.at(), out.bytes.size());
}

TEST(DnsCodec, RejectsOversizedNamesAndEmptyLabels) {
  for (const std::string& name : {std::string(64, 'a'), std::string("a..b"),
                                  std::string(200, 'a') + "." + std::string(60, 'b')}) {
    DnsWriter out;
    out.name(name);
    EXPECT_FALSE(out.ok) << name;
  }
}

TEST(DnsCodec, RejectsPointerLoopsAndForwardPointers) {
  for (const std::string_view packet : {std::string_view("\xc0\x00", 2),
                                        std::string_view("\x01"
                                                         "a\xc0\x00",
                                                         4),
                                        std::string_view("\xc0\x05\x00\x00\x00\x00", 6),
                                        std::string_view("\x05"
                                                         "ab",
                                                         3)}) {
    DnsReader in(as_bytes(packet));
    EXPECT_EQ(in.name(), "");
    EXPECT_FALSE(in.ok());
  }
}

TEST(DnsCodec, FillsInTheLengthOfARecord) {
  DnsWriter out;
  out.begin_data(DnsType::txt, 7);
  out.text("four");
  out.end_data();
  DnsReader in(out.bytes);
  EXPECT_EQ(in.u16(), 16);
  EXPECT_EQ(in.u16(), dns_class_in);
  in.skip(4);
  EXPECT_EQ(in.u16(), 4);
  EXPECT_EQ(as_text(in.bytes(4)), "four");
  EXPECT_TRUE(in.ok());
  in.skip(1);
  EXPECT_FALSE(in.ok());
}

}  // namespace
}  // namespace starling::agent
