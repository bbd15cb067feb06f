#include "io/storage/state_files.h"

#include "io/storage/text_file.h"
#include "tests/support/temporary_directory.h"

namespace starling::io {
namespace {

using member::Tags;

TEST(TagsFile, RuntimeChangeAppliesUnlessTheConfigurationChangedItsTag) {
  const test::TemporaryDirectory directory;
  const node::RuntimeTags saved{
      .configured =
          {{"changed", "0"}, {"deleted", "0"}, {"both", "0"}, {"dropped", "0"}, {"back", "0"}},
      .current = {{"changed", "1"}, {"added", "1"}, {"both", "1"}, {"dropped", "0"}}};
  const auto files = read_state_files({.tags = directory.write("t", saved.text())});
  EXPECT_EQ(files.value().tags.applied_to(
                {{"changed", "0"}, {"deleted", "0"}, {"both", "2"}, {"back", "2"}}),
            (Tags{{"changed", "1"}, {"added", "1"}, {"both", "2"}, {"back", "2"}}));
}

TEST(TagsFile, RoundTrips) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.path("tags.json");
  EXPECT_EQ(*read_tags_file(path), Tags{});
  const Tags tags{{"b", "<x>"}, {"a", "1"}};
  ASSERT_TRUE(write_text_file(path, node::tags_text(tags)));
  EXPECT_EQ(directory.read("tags.json"), "{\n  \"a\": \"1\",\n  \"b\": \"\\u003cx\\u003e\"\n}");
  EXPECT_EQ(*read_tags_file(path), tags);
  ASSERT_TRUE(write_text_file(path, node::tags_text({})));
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
}

}  // namespace
}  // namespace starling::io
