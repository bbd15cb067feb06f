#include "wire/rumours.h"

#include <gtest/gtest.h>

#include "tests/support/vectors.h"

namespace starling::test {
namespace {

// With spaces between the fields.
ByteVector hex(std::string digits) {
  std::erase(digits, ' ');
  return from_hex(digits);
}

template <class Message>
ByteVector encoded(const Message& message) {
  std::array<std::byte, 256> room;
  Writer out(room);
  encode(SyncCookie{0x01020304}, message, out);
  return to_vector(out.written());
}
template <class Message>
Message decoded(const ByteVector& bytes) {
  const auto message = decode_rumour(Bytes(bytes).subspan(1));
  EXPECT_TRUE(message);
  EXPECT_EQ(message->cookie, SyncCookie{0x01020304});
  return std::get<Message>(message->body);
}

TEST(RumourMessages, AreLaidOutAsTheHeaderSays) {
  const ByteVector ids = hex("1112131415161718 2122232425262728");
  EXPECT_EQ(encoded(RumourKnown{EventIds(ids)}),
            hex("54 00 01020304 1112131415161718 2122232425262728"));
  EXPECT_EQ(encoded(RumourWanted{EventIds(ids)}),
            hex("54 01 01020304 1112131415161718 2122232425262728"));
  EXPECT_EQ(encoded(RumourSum{.sum = 0x0a0b0c0d}), hex("54 03 01020304 0a0b0c0d"));
  EXPECT_EQ(encoded(RumourAnswer{.equal = true}), hex("54 04 01020304 01"));
  const ByteVector marks = hex("0005 1112131415161718");
  EXPECT_EQ(encoded(RumourList{.from = LamportTime{7},
                               .to = LamportTime{300},
                               .oldest = LamportTime{3},
                               .older = 9,
                               .marks = EventMarks(marks)}),
            hex("54 02 01020304 0000000000000007 000000000000012c 0000000000000003 00000009 "
                "0005 1112131415161718"));
}

TEST(RumourMessages, MembersAreNamedInNineBytesAsARule) {
  const ByteVector ids = hex("1112131415161718 07 2122232425262728 ac02");
  const ByteVector members = encoded(RumourMembers{MemberIds(ids)});
  EXPECT_EQ(members, hex("54 08 01020304 1112131415161718 07 2122232425262728 ac02"));
  std::vector<MemberId> read;
  decoded<RumourMembers>(members).ids.for_each([&](const MemberId& id) { read.push_back(id); });
  EXPECT_EQ(read, (std::vector<MemberId>{{0x1112131415161718, Incarnation{7}},
                                         {0x2122232425262728, Incarnation{300}}}));
  const ByteVector wanted = encoded(RumourMembersWanted{MemberIds(ids)});
  EXPECT_EQ(wanted[1], std::byte{9});
  EXPECT_TRUE(is_about_members(members) && is_about_members(wanted));
  EXPECT_FALSE(is_about_members(encoded(RumourKnown{})));
  EXPECT_FALSE(decode_rumour(hex("08 01020304 1112131415161718"))) << "no incarnation";
  EXPECT_FALSE(decode_rumour(hex("08 01020304 1112131415161718 ffffffff7f"))) << "over 32 bits";
}

const EventAccount some_account{
    .source = EventSource::asked, .hops = 1, .copies = 2, .ids = 3, .answers = 4, .sent = 5};

TEST(RumourMessages, ATaleIsNoLongerThanTheQuestionForIt) {
  const EventId id{0x1112131415161718};
  const ByteVector question = encoded(RumourTaleWanted{.id = id, .echo = 7});
  const ByteVector answer =
      encoded(RumourTale{.id = id, .echo = 7, .age = 300, .has = true, .account = some_account});
  EXPECT_EQ(question, hex("54 05 01020304 1112131415161718 0000000000000007"
                          "000000000000000000000000000000"));
  EXPECT_EQ(answer, hex("54 06 01020304 1112131415161718 0000000000000007 000000000000012c"
                        "01 02 01 02 03 04 05"));
  EXPECT_EQ(answer.size(), question.size());
  EXPECT_EQ(decoded<RumourTaleWanted>(question).echo, 7u);
  const auto tale = decoded<RumourTale>(answer);
  EXPECT_EQ(tale.id, id);
  EXPECT_EQ(tale.age, 300u);
  EXPECT_TRUE(tale.has);
  EXPECT_EQ(tale.account, some_account);
}

TEST(RumourMessages, AreReadAsTheyWereWritten) {
  const ByteVector ids = hex("1112131415161718 2122232425262728");
  const ByteVector known = encoded(RumourKnown{EventIds(ids)});
  const auto message = decoded<RumourKnown>(known);
  ASSERT_EQ(message.ids.size(), 2u);
  EXPECT_EQ(message.ids[1], EventId{0x2122232425262728});
  const ByteVector marks = hex("0005 1112131415161718");
  const ByteVector list =
      encoded(RumourList{.from = LamportTime{7}, .to = LamportTime{9}, .marks = EventMarks(marks)});
  EXPECT_EQ(decoded<RumourList>(list).marks[0], (EventMark{5, EventId{0x1112131415161718}}));
  EXPECT_TRUE(decoded<RumourAnswer>(encoded(RumourAnswer{.equal = true})).equal);
  const ByteVector note = encoded(RumourNote{.shown = SyncCookie{5}, .content = ids});
  EXPECT_EQ(note, hex("54 07 01020304 00000005 1112131415161718 2122232425262728"));
  EXPECT_EQ(decoded<RumourNote>(note).shown, SyncCookie{5});
  EXPECT_TRUE(equal(decoded<RumourNote>(note).content, ids));
}

// A length of several bytes, too.
TEST(EventParts, MayBeLong) {
  const ByteVector stamp(300, std::byte{7});
  std::array<std::byte, 400> room;
  Writer out(room);
  put_event_part(EventPart{9}, as_bytes("later"), out);
  put_event_part(EventPart::stamp, stamp, out);
  EXPECT_TRUE(equal(find_event_part(out.written(), EventPart::stamp), stamp));
  EXPECT_TRUE(find_event_part(out.written(), EventPart::gossip).empty());
  EXPECT_TRUE(find_event_part(out.written().first(200), EventPart::stamp).empty());
}

TEST(RumourMessages, AreRefusedWithWhatIsWrong) {
  const auto fault = [](const char* digits) { return decode_rumour(hex(digits)).error(); };
  EXPECT_EQ(fault("").fault, WireFault::truncated);
  EXPECT_EQ(fault("00 0102").fault, WireFault::truncated);
  EXPECT_EQ(fault("00 01020304 11").fault, WireFault::truncated) << "half an id";
  EXPECT_EQ(fault("7f 01020304").fault, WireFault::unsupported);
  EXPECT_EQ(fault("04 01020304 02").fault, WireFault::out_of_range);
  EXPECT_EQ(fault("04 01020304 01 00").fault, WireFault::malformed);
  EXPECT_EQ(fault("02 01020304 0000000000000009 0000000000000007 0000000000000000 00000000").fault,
            WireFault::out_of_range);
  const std::string many(2 * event_id_bytes * (rumour_ids_max + 1), '0');
  EXPECT_EQ(fault(("00 01020304" + many).c_str()).fault, WireFault::too_large);
  EXPECT_STREQ(fault("04 01020304 02").field, "equal");
  const std::string short_question = "05 01020304 1112131415161718 0000000000000007";
  EXPECT_EQ(fault(short_question.c_str()).fault, WireFault::truncated);
  EXPECT_EQ(fault((short_question + "000000000000000000000000000001").c_str()).fault,
            WireFault::out_of_range);
}

TEST(EventParts, AreFoundAmongOthers) {
  const ByteVector parts = hex("07 02 aabb 01 04 03050001 02 00");
  EXPECT_EQ(to_vector(find_event_part(parts, EventPart::gossip)), hex("03050001"));
  EXPECT_TRUE(find_event_part(hex("07 02 aabb"), EventPart::gossip).empty());
  EXPECT_TRUE(find_event_part(hex("07 09 aabb 01 01 00"), EventPart::gossip).empty());
  EXPECT_TRUE(find_event_part({}, EventPart::gossip).empty());
}

TEST(RumourMessages, ShortIdsTakeFourBytesUnlessAWholeOneIsAmongThem) {
  EventIds::Room room;
  std::vector ids{short_id(EventId{0x1112131415161718}), EventId{5}};
  const ByteVector known = encoded(RumourKnown{EventIds(ids, room)});
  EXPECT_EQ(known, hex("54 80 01020304 15161718 00000005"));
  EXPECT_EQ(decoded<RumourKnown>(known).ids.size(), 2u);
  EXPECT_EQ(decoded<RumourKnown>(known).ids[1], EventId{5});
  EXPECT_FALSE(is_about_members(known));
  EXPECT_EQ(encoded(RumourWanted{EventIds(ids, room)}), hex("54 81 01020304 15161718 00000005"));
  ids[1] = EventId{0x2122232425262728};
  EXPECT_EQ(encoded(RumourKnown{EventIds(ids, room)}),
            hex("54 00 01020304 0000000015161718 2122232425262728"));
  EXPECT_FALSE(decode_rumour(hex("80 01020304 111213")));
  EXPECT_FALSE(decode_rumour(hex("83 01020304 11121314"))) << "only ids are short";
}

}  // namespace
}  // namespace starling::test
