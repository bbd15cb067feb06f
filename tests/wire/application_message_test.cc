#include "wire/application_message.h"

#include <gtest/gtest.h>

#include "tests/support/field_table.h"

namespace starling::test {
namespace {

TEST(ApplicationMessage, MatchesItsSpecification) {
  EXPECT_EQ(missing_field_table<ApplicationMessage>(), "");
}

TEST(ApplicationMessage, HeaderHasItsStatedSizeAndABoundedSender) {
  for (const std::size_t size : {0U, 1U, 127U, 128U, 1'024U, 1'025U}) {
    const std::string name(size, 'a');
    const std::string header = encode_fields(ApplicationMessage{.from = name, .payload = {}});
    EXPECT_EQ(header.size(), application_header_bytes(size));
    EXPECT_EQ(read_message<ApplicationMessage>(as_bytes(header)).has_value(),
              size > 0 && size <= 1'024);
  }
}

}  // namespace
}  // namespace starling::test
