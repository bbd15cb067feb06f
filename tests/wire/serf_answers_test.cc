#include <gtest/gtest.h>

#include "tests/support/vectors.h"
#include "wire/serf_messages.h"

namespace starling {
namespace {

using test::from_hex;
using test::to_hex;

TEST(SerfConflict, NilMeansUnknownAndAMapMeansKnown) {
  Scratch scratch;
  const auto unknown = decode_conflict_response(from_hex("c0"), scratch);
  ASSERT_TRUE(unknown);
  EXPECT_FALSE(unknown->known);
  const auto empty = decode_conflict_response(from_hex("80"), scratch);
  ASSERT_TRUE(empty);
  EXPECT_TRUE(empty->known);
  EXPECT_EQ(empty->versions.protocol_max, 0) << "an absent field is zero, not the Versions default";
  EXPECT_FALSE(decode_conflict_response({}, scratch));
}

TEST(SerfConflict, RejectsResponseWithMalformedTags) {
  Scratch scratch;
  const auto body = from_hex("81a45461677381a16105");
  EXPECT_EQ(decode_conflict_response(body, scratch).error().fault, WireFault::wrong_type);
}

TEST(SerfConflict, VersionFieldsRoundTrip) {
  ConflictResponse response;
  response.known = true;
  response.port = 1;
  response.name = "n";
  response.versions = {1, 2, 3, 4, 5, 6};
  std::array<std::byte, 256> buffer;
  Writer out(buffer);
  const std::array<Tag, 2> tags{Tag{"a", "1"}, Tag{"b", "2"}};
  encode(response, tags, out);
  ASSERT_TRUE(out.ok());
  Scratch scratch;
  const auto again = decode_conflict_response(out.written().subspan(1), scratch);
  ASSERT_TRUE(again);
  EXPECT_EQ(again->versions, response.versions);
  EXPECT_EQ(again->tags.size(), 2u);
}

TEST(SerfKeys, EmptyKeyIsNotEncodedAsNil) {
  std::array<std::byte, 16> buffer;
  Writer out(buffer);
  encode(KeyRequest{}, out);
  EXPECT_EQ(to_hex(out.written()), "0781a34b6579a0");
  Scratch scratch;
  EXPECT_TRUE(decode_key_request(from_hex("80"), scratch).value().key.empty());
}

TEST(SerfKeys, AcceptsKeyAsIntegerArray) {
  Scratch scratch;
  const auto body = from_hex("81a34b6579dc0010000102030405060708090a0b0c0d0e0f");
  const auto request = decode_key_request(body, scratch);
  ASSERT_TRUE(request);
  EXPECT_EQ(to_hex(request->key), "000102030405060708090a0b0c0d0e0f");
}

TEST(SerfKeys, RejectsResponseWithWrongFieldTypes) {
  EXPECT_FALSE(decode_key_response(from_hex("81a44b6579739107")));
  EXPECT_FALSE(decode_key_response(from_hex("81a6526573756c7407")));
  EXPECT_TRUE(decode_key_response(from_hex("81a6526573756c7401")).value().result);
}

}  // namespace
}  // namespace starling
