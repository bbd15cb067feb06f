#include "wire/extension.h"

#include <gtest/gtest.h>

#include "tests/support/field_table.h"
#include "tests/support/vectors.h"

namespace starling::test {
namespace {

// Parses hex digits, ignoring the spaces between fields.
ByteVector hex(std::string digits) {
  std::erase(digits, ' ');
  return from_hex(digits);
}

template <class Message>
ByteVector encoded(const Message& message) {
  std::array<std::byte, 256> buffer;
  Writer out(buffer);
  encode(SyncCookie{0x01020304}, message, out);
  return to_vector(out.written());
}
template <class Message>
Message decoded(const ByteVector& bytes) {
  const auto message = decode_extension(Bytes(bytes).subspan(1));
  EXPECT_TRUE(message);
  EXPECT_EQ(message->cookie, SyncCookie{0x01020304});
  return std::get<Message>(message->body);
}

TEST(ExtensionMessages, EncodingMatchesDocumentedLayout) {
  const ByteVector ids = hex("1112131415161718 2122232425262728");
  EXPECT_EQ(encoded(EventIHave{EventIds(ids)}),
            hex("54 01020304 00 00 1112131415161718 2122232425262728"));
  EXPECT_EQ(encoded(EventIWant{EventIds(ids)}),
            hex("54 01020304 01 00 1112131415161718 2122232425262728"));
  EXPECT_EQ(encoded(ComparisonMessage{ComparisonMessage::Set::heads, SyncCookie{5}, 300,
                                      SetProbe{9, true}}),
            hex("54 01020304 02 01 00000005 ac02 00 00000009 01"));
}

TEST(ExtensionMessages, MemberIdIsNameHashAndVarintIncarnation) {
  const ByteVector ids = hex("1112131415161718 07 2122232425262728 ac02");
  const ByteVector members = encoded(MemberIHave{MemberIds(ids)});
  EXPECT_EQ(members, hex("54 01020304 06 1112131415161718 07 2122232425262728 ac02"));
  std::vector<MemberId> read;
  decoded<MemberIHave>(members).ids.for_each([&](const MemberId& id) { read.push_back(id); });
  EXPECT_EQ(read, (std::vector<MemberId>{{0x1112131415161718, Incarnation{7}},
                                         {0x2122232425262728, Incarnation{300}}}));
  const ByteVector iwant = encoded(MemberIWant{MemberIds(ids)});
  EXPECT_EQ(iwant[5], std::byte{7});
  EXPECT_TRUE(is_about_members(members) && is_about_members(iwant));
  EXPECT_FALSE(is_about_members(encoded(EventIHave{})));
  EXPECT_FALSE(decode_extension(hex("01020304 06 1112131415161718"))) << "no incarnation";
  EXPECT_FALSE(decode_extension(hex("01020304 06 1112131415161718 ffffffff7f"))) << "over 32 bits";
}

const DeliveryStats sample_stats{
    .source = EventSource::requested, .hops = 1, .copies = 2, .ids = 3, .served = 4, .sent = 5};

TEST(ExtensionMessages, TraceResponseIsSameSizeAsRequest) {
  const EventId id{0x1112131415161718};
  const ByteVector request = encoded(TraceRequest{.id = id, .echo = 7});
  const ByteVector response = encoded(TraceResponse{
      .id = id, .echo = 7, .age = 300, .received = true, .delivery_stats = sample_stats});
  EXPECT_EQ(request, hex("54 01020304 03 1112131415161718 0000000000000007"
                         "000000000000000000000000000000"));
  EXPECT_EQ(response, hex("54 01020304 04 1112131415161718 0000000000000007 000000000000012c"
                          "01 02 01 02 03 04 05"));
  EXPECT_EQ(response.size(), request.size());
  EXPECT_EQ(decoded<TraceRequest>(request).echo, 7u);
  const auto trace = decoded<TraceResponse>(response);
  EXPECT_EQ(trace.id, id);
  EXPECT_EQ(trace.age, 300u);
  EXPECT_TRUE(trace.received);
  EXPECT_EQ(trace.delivery_stats, sample_stats);
}

TEST(ExtensionMessages, AreSpecified) {
  EXPECT_EQ((missing_field_table<ExtensionMessage, MemberId, TimeNonce, TimeVoters>()), "");
}

TEST(ExtensionMessages, RoundTrip) {
  const ByteVector ids = hex("1112131415161718 2122232425262728");
  const ByteVector ihave = encoded(EventIHave{EventIds(ids)});
  const auto message = decoded<EventIHave>(ihave);
  ASSERT_EQ(message.ids.size(), 2u);
  EXPECT_EQ(message.ids[1], EventId{0x2122232425262728});
  const ByteVector frame =
      encoded(DirectMessageFrame{.echoed_cookie = SyncCookie{5}, .content = ids});
  EXPECT_EQ(frame, hex("54 01020304 05 00000005 1112131415161718 2122232425262728"));
  EXPECT_EQ(decoded<DirectMessageFrame>(frame).echoed_cookie, SyncCookie{5});
  EXPECT_TRUE(equal(decoded<DirectMessageFrame>(frame).content, ids));
}

// The part is long enough to need a multibyte varint length.
TEST(EventParts, LongPartRoundTrips) {
  const ByteVector part(300, std::byte{7});
  std::array<std::byte, 400> buffer;
  Writer out(buffer);
  put_event_part(EventPart{9}, as_bytes("later"), out);
  put_event_part(EventPart::log, part, out);
  EXPECT_TRUE(equal(find_event_part(out.written(), EventPart::log), part));
  EXPECT_TRUE(find_event_part(out.written(), EventPart::gossip).empty());
  EXPECT_TRUE(find_event_part(out.written().first(200), EventPart::log).empty());
}

TEST(ExtensionMessages, InvalidInputReportsSpecificFault) {
  const auto fault = [](const char* digits) { return decode_extension(hex(digits)).error(); };
  EXPECT_EQ(fault("").fault, WireFault::truncated);
  EXPECT_EQ(fault("0102").fault, WireFault::truncated);
  EXPECT_EQ(fault("01020304 00 00 11").fault, WireFault::truncated) << "half an id";
  EXPECT_EQ(fault("01020304 7f").fault, WireFault::unsupported);
  EXPECT_EQ(fault("01020304 02 03").fault, WireFault::out_of_range);
  EXPECT_EQ(fault("01020304 02 00 00000000 00 01 00").fault, WireFault::malformed);
  const std::string many(2 * event_id_bytes * (announced_ids_max + 1), '0');
  EXPECT_EQ(fault(("01020304 00 00" + many).c_str()).fault, WireFault::too_large);
  EXPECT_STREQ(fault("01020304 02 03").field, "set");
  const std::string short_request = "01020304 03 1112131415161718 0000000000000007";
  EXPECT_EQ(fault(short_request.c_str()).fault, WireFault::truncated);
  EXPECT_EQ(fault((short_request + "000000000000000000000000000001").c_str()).fault,
            WireFault::out_of_range);
}

TEST(EventParts, FindsPartAmongOtherKinds) {
  const ByteVector parts = hex("07 02 aabb 01 04 03050001 02 00");
  EXPECT_EQ(to_vector(find_event_part(parts, EventPart::gossip)), hex("03050001"));
  EXPECT_TRUE(find_event_part(hex("07 02 aabb"), EventPart::gossip).empty());
  EXPECT_TRUE(find_event_part(hex("07 09 aabb 01 01 00"), EventPart::gossip).empty());
  EXPECT_TRUE(find_event_part({}, EventPart::gossip).empty());
}

TEST(ExtensionMessages, ShortIdsTakeFourBytesUnlessMixedWithFullIds) {
  EventIds::Buffer buffer;
  std::vector ids{short_id(EventId{0x1112131415161718}), EventId{5}};
  const ByteVector ihave = encoded(EventIHave{EventIds(ids, buffer)});
  EXPECT_EQ(ihave, hex("54 01020304 00 15161718 00000005"));
  EXPECT_EQ(decoded<EventIHave>(ihave).ids.size(), 2u);
  EXPECT_EQ(decoded<EventIHave>(ihave).ids[1], EventId{5});
  EXPECT_FALSE(is_about_members(ihave));
  EXPECT_EQ(encoded(EventIWant{EventIds(ids, buffer)}), hex("54 01020304 01 15161718 00000005"));
  ids[1] = EventId{0x2122232425262728};
  EXPECT_EQ(encoded(EventIHave{EventIds(ids, buffer)}),
            hex("54 01020304 00 00 0000000015161718 2122232425262728"));
  EXPECT_FALSE(decode_extension(hex("01020304 00 111213")));
}

}  // namespace
}  // namespace starling::test
