#include "io/storage/text_file.h"

#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/agent/timeouts.h"
#include "tests/support/temporary_directory.h"

namespace starling::io {
namespace {

TEST(TextFile, WriteReplacesContentWithMode0600) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.path("x");
  EXPECT_FALSE(file_exists(path));
  ASSERT_TRUE(write_text_file(path, "one"));
  ASSERT_TRUE(write_text_file(path, "second"));
  EXPECT_EQ(*read_text_file(path), "second");
  EXPECT_TRUE(file_exists(path));
  struct stat status {};
  ASSERT_EQ(stat(path.c_str(), &status), 0);
  EXPECT_EQ(status.st_mode & 0777U, 0600U);
}

TEST(TextFile, DoesNotReplaceSpecialFile) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.path("pipe");
  ASSERT_EQ(mkfifo(path.c_str(), 0600), 0);
  EXPECT_FALSE(write_text_file(path, "tags"));
  EXPECT_TRUE(std::filesystem::is_fifo(path));
}

TEST(TextFile, CreatesMissingSymlinkTarget) {
  const test::TemporaryDirectory directory;
  std::filesystem::create_directory(directory.path("volume"));
  std::filesystem::create_symlink("volume/tags", directory.path("tags"));
  ASSERT_TRUE(write_text_file(directory.path("tags"), "first"));
  EXPECT_TRUE(std::filesystem::is_symlink(directory.path("tags")));
  EXPECT_EQ(directory.read("volume/tags"), "first");
}

TEST(TextFile, PreservesSymlink) {
  const test::TemporaryDirectory directory;
  std::filesystem::create_directory(directory.path("real"));
  directory.write("real/keys", "old and longer");
  std::filesystem::create_symlink("real/keys", directory.path("keys"));
  ASSERT_TRUE(write_text_file(directory.path("keys"), "new"));
  EXPECT_TRUE(std::filesystem::is_symlink(directory.path("keys")));
  EXPECT_EQ(directory.read("real/keys"), "new");
}

// A bind-mounted file, such as a container secret, cannot be replaced by a rename.
TEST(TextFile, OverwritesMountedFileInPlace) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.write("keys", "");
  const std::string secret = directory.write("secret", "old and longer");
  if (mount(secret.c_str(), path.c_str(), nullptr, MS_BIND, nullptr) != 0) {
    GTEST_SKIP() << "no permission to mount a file";
  }
  const auto written = write_text_file(path, "new");
  EXPECT_TRUE(written) << written.error();
  EXPECT_EQ(umount(path.c_str()), 0);
  EXPECT_EQ(directory.read("secret"), "new");
  EXPECT_FALSE(file_exists(hidden_beside(path, ".new")));
}

TEST(TextFile, OverwritesInPlaceInReadOnlyDirectory) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.write("keys", "old and longer");
  ASSERT_EQ(chmod(path.c_str(), 0666), 0);
  ASSERT_EQ(chmod(directory.path("").c_str(), 0555), 0);
  // Root ignores permissions, so write as an unprivileged user.
  agent::await_end_of_other_threads();
  const pid_t child = fork();
  if (child == 0) {
    if (getuid() == 0 && setuid(65534) != 0) _exit(2);
    _exit(write_text_file(path, "new") ? 0 : 1);
  }
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_EQ(directory.read("keys"), "new");
  chmod(directory.path("").c_str(), 0755);
}

TEST(TextFile, ErrorsMatchGo) {
  EXPECT_EQ(read_text_file("/nonexistent/x").error(),
            "open /nonexistent/x: no such file or directory");
  EXPECT_EQ(write_text_file("/nonexistent/x", "").error(),
            "open /nonexistent/x: no such file or directory");
  EXPECT_EQ(read_text_file("/").error(), "read /: is a directory");
}

TEST(ResultFile, KeepsOldContentUntilWrite) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.path("results");
  ASSERT_TRUE(write_text_file(path, "older and longer"));
  auto file = ResultFile::open(path);
  ASSERT_TRUE(file);
  EXPECT_EQ(read_text_file(path), "older and longer");
  EXPECT_TRUE(file->write("new"));
  EXPECT_EQ(read_text_file(path), "new");
  EXPECT_EQ(ResultFile::open(directory.path("none/results")).error(),
            "open " + directory.path("none/results") + ": no such file or directory");
  EXPECT_TRUE(ResultFile::open("/dev/null")->write("discarded"));
  EXPECT_EQ(ResultFile::open("/dev/full")->write("x").error(),
            "write /dev/full: no space left on device");
}

TEST(TextFile, KeepsTheGroupsAccessAndFollowsNoLinkAtTheTemporaryName) {
  const test::TemporaryDirectory directory;
  directory.write("victim", "precious");
  directory.write("keys", "old");
  ASSERT_EQ(chmod(directory.path("keys").c_str(), 0640), 0);
  std::filesystem::create_symlink("victim", directory.path(".keys.new"));
  ASSERT_TRUE(write_text_file(directory.path("keys"), "new"));
  EXPECT_EQ(directory.read("victim"), "precious");
  EXPECT_EQ(std::filesystem::status(directory.path("keys")).permissions(),
            std::filesystem::perms{0640});
  ASSERT_EQ(chmod(directory.path("keys").c_str(), 0644), 0);
  ASSERT_TRUE(write_text_file(directory.path("keys"), "newer"));
  EXPECT_EQ(std::filesystem::status(directory.path("keys")).permissions(),
            std::filesystem::perms{0600});
}

}  // namespace
}  // namespace starling::io
