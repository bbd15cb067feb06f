#include "agent/base/file_saver.h"

#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

TEST(FileSaver, ReplacesFileContent) {
  const test::TemporaryDirectory directory;
  FileSaver saver(directory.path("file"));
  for (const char* const content : {"a longer one", "short"}) {
    saver.save(content);
    saver.finish();
    EXPECT_FALSE(saver.busy());
    EXPECT_EQ(saver.take_error(), "");
    EXPECT_EQ(directory.read("file"), content);
  }
}

TEST(FileSaver, ReportsErrorOnce) {
  const test::TemporaryDirectory directory;
  FileSaver saver(directory.path("no/directory"));
  saver.save("content");
  saver.finish();
  EXPECT_NE(saver.take_error().find("no such file or directory"), std::string::npos);
  EXPECT_EQ(saver.take_error(), "");
}

}  // namespace
}  // namespace starling::agent
