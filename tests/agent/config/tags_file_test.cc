#include "agent/config/tags_file.h"

#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

TEST(TagsFile, RoundTrips) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.path("tags.json");
  EXPECT_EQ(*read_tags_file(path), Tags{});
  const Tags tags{{"b", "<x>"}, {"a", "1"}};
  ASSERT_TRUE(write_tags_file(path, tags));
  EXPECT_EQ(directory.read("tags.json"), "{\n  \"a\": \"1\",\n  \"b\": \"\\u003cx\\u003e\"\n}");
  EXPECT_EQ(*read_tags_file(path), tags);
  ASSERT_TRUE(write_tags_file(path, {}));
  EXPECT_EQ(directory.read("tags.json"), "{}");
}

TEST(TagsFile, ErrorsNameTheFile) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.write("t", "[");
  EXPECT_EQ(read_tags_file(path).error(), "Failed to decode tags file: " + path + ": not JSON");
  directory.write("t", "[]");
  EXPECT_EQ(read_tags_file(path).error(),
            "Failed to decode tags file: " + path + ": not an object");
  directory.write("t", R"({"a":1})");
  EXPECT_EQ(read_tags_file(path).error(),
            "Failed to decode tags file: " + path + ": tag \"a\" is not a string");
  EXPECT_FALSE(write_tags_file("/nonexistent/t", {}));
}

}  // namespace
}  // namespace starling::agent
