#include "agent/discovery/render/swap.h"

#include <filesystem>
#include <fstream>

#include <gtest/gtest.h>
#include <sys/stat.h>

#include "io/storage/text_file.h"

namespace starling::agent {
namespace {

class SwapTest : public ::testing::Test {
 protected:
  SwapTest() { std::filesystem::create_directories(directory); }
  ~SwapTest() override { std::filesystem::remove_all(directory); }
  std::string text(const std::string& name) const {
    return io::read_text_file(directory + "/" + name).value_or("(none)");
  }
  std::size_t files() const {
    const std::filesystem::directory_iterator all(directory);
    return static_cast<std::size_t>(std::distance(begin(all), end(all)));
  }

  const std::string directory = ::testing::TempDir() + "swap-" + std::to_string(getpid());
  // The check requires content that starts with "good"; the reload copies the file.
  const FileSwap file{.path = directory + "/web.conf",
                      .check = "grep -q ^good " + directory + "/web.conf",
                      .reload = "cp " + directory + "/web.conf " + directory + "/read"};
};

TEST_F(SwapTest, WritesFileAndReloadsOnlyOnChange) {
  EXPECT_EQ(swap_file(file, "good 1"), Swapped::yes);
  EXPECT_EQ(text("web.conf"), "good 1");
  EXPECT_EQ(text("read"), "good 1");
  EXPECT_EQ(files(), 2U);
  std::filesystem::remove(directory + "/read");
  EXPECT_EQ(swap_file(file, "good 1"), Swapped::unchanged);
  EXPECT_EQ(text("read"), "(none)");
}

TEST_F(SwapTest, RestoresOldFileIfCheckFails) {
  const auto first = swap_file(file, "bad 0");
  ASSERT_FALSE(first);
  EXPECT_NE(first.error().find("exit status 1"), std::string::npos) << first.error();
  EXPECT_EQ(swap_file(file, "good 1"), Swapped::yes);
  std::filesystem::permissions(file.path, std::filesystem::perms(0640));
  EXPECT_FALSE(swap_file(file, "bad 2"));
  EXPECT_EQ(text("web.conf"), "good 1");
  EXPECT_EQ(text("read"), "good 1");
  EXPECT_EQ(files(), 2U);
  EXPECT_EQ(swap_file(file, "good 3"), Swapped::yes);
  EXPECT_EQ(std::filesystem::status(file.path).permissions(), std::filesystem::perms(0640));
}

TEST_F(SwapTest, AFailedReloadIsTriedAgain) {
  FileSwap failing = file;
  failing.reload = "test -e " + directory + "/ready";
  EXPECT_FALSE(swap_file(failing, "good 1"));
  EXPECT_EQ(text("web.conf"), "good 1");
  std::ofstream(directory + "/ready") << "";
  EXPECT_EQ(swap_file(failing, "good 1"), Swapped::yes);
  EXPECT_EQ(swap_file(failing, "good 1"), Swapped::unchanged);
}

// Simulates a kill during the check: the unvalidated new file is installed.
TEST_F(SwapTest, RestoresOldFileAfterCrash) {
  std::ofstream(file.path) << "bad 2";
  std::ofstream(directory + "/.web.conf.old") << "good 1";
  EXPECT_FALSE(swap_file(file, "bad 2"));
  EXPECT_EQ(text("web.conf"), "good 1");
}

// Simulates a kill after the backup link was made but before the new file was installed.
TEST_F(SwapTest, RecoversWhenBackupIsHardLinkToFile) {
  std::ofstream(file.path) << "good 1";
  std::filesystem::create_hard_link(file.path, directory + "/.web.conf.old");
  EXPECT_EQ(swap_file(file, "good 2"), Swapped::yes);
  EXPECT_EQ(text("web.conf"), "good 2");
  EXPECT_EQ(files(), 2U);
}

// "include sites-enabled/*" must not match two files, and users keep their own copies.
TEST_F(SwapTest, UsesHiddenTemporariesAndKeepsUserCopies) {
  std::ofstream(file.path) << "good 1";
  std::ofstream(file.path + ".old") << "mine";
  std::ofstream(file.path + ".new") << "mine, too";
  FileSwap listing = file;
  listing.check = "ls " + directory + " >" + directory + "/.seen";
  EXPECT_EQ(swap_file(listing, "good 2"), Swapped::yes);
  EXPECT_EQ(text(".seen"), "web.conf\nweb.conf.new\nweb.conf.old\n");
  EXPECT_EQ(text("web.conf.old"), "mine");
  EXPECT_EQ(text("web.conf.new"), "mine, too");
}

TEST_F(SwapTest, DoesNotFollowSymlinkAtTemporaryPath) {
  std::ofstream(directory + "/precious") << "precious";
  std::filesystem::create_symlink(directory + "/precious", directory + "/.web.conf.new");
  EXPECT_EQ(swap_file(file, "good 1"), Swapped::yes);
  EXPECT_EQ(text("precious"), "precious");
  EXPECT_FALSE(std::filesystem::is_symlink(file.path));
}

TEST_F(SwapTest, KeepsTheOwner) {
  if (getuid() != 0) GTEST_SKIP() << "changing a file's owner requires root";
  std::ofstream(file.path) << "good 1";
  constexpr uid_t owner = 4711, group = 4712;
  ASSERT_EQ(chown(file.path.c_str(), owner, group), 0);
  const auto is_theirs = [&] {
    struct stat now {};
    return stat(file.path.c_str(), &now) == 0 && now.st_uid == owner && now.st_gid == group;
  };
  EXPECT_EQ(swap_file(file, "good 2"), Swapped::yes);
  EXPECT_TRUE(is_theirs());
  EXPECT_FALSE(swap_file(file, "bad 3"));
  EXPECT_TRUE(is_theirs());
}

// As root -out /dev/null would replace the device.
TEST_F(SwapTest, ReplacesOnlyRegularFiles) {
  ASSERT_EQ(mkfifo(file.path.c_str(), 0600), 0);
  const auto swapped = swap_file(file, "good 1");
  ASSERT_FALSE(swapped);
  EXPECT_EQ(swapped.error(), file.path + " is not a regular file");
  EXPECT_EQ(files(), 1U);
}

TEST_F(SwapTest, ReportsWriteError) {
  const auto swapped =
      swap_file({.path = directory + "/none/web.conf", .check = {}, .reload = {}}, "x");
  ASSERT_FALSE(swapped);
  EXPECT_NE(swapped.error().find("no such file"), std::string::npos) << swapped.error();
}

}  // namespace
}  // namespace starling::agent
