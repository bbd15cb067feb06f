#include "node/fleet/messages.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

TEST(FleetMessages, ContactsFitAMessageAndNeedAPort) {
  Contact contact{"name", "cell", {IpAddress::v4(10, 0, 0, 1), 1}, {IpAddress::v4(10, 0, 0, 2), 2}};
  const std::string encoded = encode_contacts(std::vector(100, contact));
  EXPECT_LE(encoded.size(), direct_message_bytes_max);
  EXPECT_EQ(decode_contacts(as_bytes(encoded)).value().back(), contact);
  contact.gossip.port = 0;
  EXPECT_FALSE(decode_contacts(as_bytes(encode_contacts({contact}))));
}

TEST(FleetMessages, RowWithMalformedTagsIsAnError) {
  EXPECT_FALSE(decode_row(
      as_bytes(encode_row({.name = "n", .status = MemberStatus::alive, .tags = "\x81"}))));
}

TEST(FleetMessages, StampHasTheSizeThatOtherMembersSkip) {
  EXPECT_EQ(encode_event_stamp({}).size(), fleet_header_bytes);
}

TEST(FleetMessages, TruncatedRowIsAnError) {
  const std::string tags = member::encode_tags({{"a", "b"}});
  const std::string encoded =
      encode_row({.name = "n", .status = MemberStatus::failed, .tags = tags});
  EXPECT_EQ(find_tag(decode_row(as_bytes(encoded)).value().tags, "a"), "b");
  for (std::size_t size = 0; size < encoded.size(); ++size)
    EXPECT_FALSE(decode_row(as_bytes(encoded).first(size)));
}

}  // namespace
}  // namespace starling::fleet
