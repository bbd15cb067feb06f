#include "io/storage/state_files.h"

#include "io/storage/text_file.h"
#include "node/member/keys/key_change.h"
#include "tests/support/temporary_directory.h"

namespace starling::io {
namespace {

using member::decode_key;

constexpr std::string_view key_a = "MDEyMzQ1Njc4OWFiY2RlZg==";  // 16 bytes
constexpr std::string_view key_b = "ZmVkY2JhOTg3NjU0MzIxMA==";

TEST(DecodeKey, ValidatesLengthAndAlphabet) {
  EXPECT_EQ(as_text(decode_key(key_a)->bytes()), "0123456789abcdef");
  EXPECT_EQ(decode_key("MTIz").error(), "key size must be 16, 24 or 32 bytes");
  EXPECT_EQ(decode_key("zzz").error(), "illegal base64 data at input byte 0");
}

TEST(KeyringFile, FirstIsPrimary) {
  const test::TemporaryDirectory directory;
  const std::string path =
      directory.write("k", "[\"" + std::string(key_a) + "\", \"" + std::string(key_b) + "\"]");
  const auto keyring = read_keyring_file(path);
  ASSERT_TRUE(keyring) << keyring.error();
  EXPECT_EQ(keyring->keys().size(), 2U);
  EXPECT_EQ(as_text(keyring->primary().bytes()), "0123456789abcdef");
}

TEST(KeyringFile, ReportsMissingAndInvalidFiles) {
  const test::TemporaryDirectory directory;
  EXPECT_EQ(read_keyring_file("/nope").error(), "stat /nope: no such file or directory");
  const std::string path = directory.write("k", "[]");
  EXPECT_EQ(read_keyring_file(path).error(), "Keyring file contains no keys");
  const auto wrong = [&](const std::string& text) {
    directory.write("k", text);
    return read_keyring_file(path).error();
  };
  const std::string start = "Failed to decode keyring file: " + path + ": ";
  EXPECT_EQ(wrong("{"), start + "not JSON");
  EXPECT_EQ(wrong("{}"), start + "not an array");
  EXPECT_EQ(wrong("[1]"), start + "key 1 is not a string");
  EXPECT_EQ(wrong("[\"MTIz\"]"), start + "key 1: key size must be 16, 24 or 32 bytes");
}

TEST(KeyringFile, WritesSerfFormat) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.write("k", "[]");
  std::filesystem::permissions(path, std::filesystem::perms(0644));
  Keyring keyring;
  ASSERT_TRUE(keyring.add(*decode_key(key_b)) && keyring.add(*decode_key(key_a)) &&
              keyring.use(*decode_key(key_a)));
  const auto written = write_text_file(path, node::keyring_text(keyring));
  ASSERT_TRUE(written) << written.error();
  EXPECT_EQ(directory.read("k"),
            "[\n  \"" + std::string(key_a) + "\",\n  \"" + std::string(key_b) + "\"\n]");
  EXPECT_EQ(std::filesystem::status(path).permissions(), std::filesystem::perms(0600));
  const auto again = read_keyring_file(path);
  ASSERT_TRUE(again) << again.error();
  EXPECT_TRUE(std::ranges::equal(again->keys(), keyring.keys()));
}

}  // namespace
}  // namespace starling::io
