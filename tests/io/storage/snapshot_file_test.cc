#include "io/storage/snapshot_file.h"

#include <csignal>

#include <gtest/gtest.h>
#include <sys/mount.h>
#include <sys/resource.h>

#include "tests/io/storage/text_snapshot.h"
#include "tests/support/temporary_directory.h"

namespace starling::io {
namespace {

// While in scope, writes that would grow a file beyond `bytes` fail, as on a full disk.
class FileSizeLimit {
 public:
  explicit FileSizeLimit(rlim_t bytes) {
    std::signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &before_);
    rlimit limit = before_;
    limit.rlim_cur = bytes;
    setrlimit(RLIMIT_FSIZE, &limit);
  }
  ~FileSizeLimit() { setrlimit(RLIMIT_FSIZE, &before_); }
  FileSizeLimit(const FileSizeLimit&) = delete;
  FileSizeLimit& operator=(const FileSizeLimit&) = delete;

 private:
  rlimit before_{};
};

SnapshotFile opened(const std::string& path) {
  auto file = SnapshotFile::open(path);
  EXPECT_TRUE(file) << file.error();
  return std::move(*file);
}

TEST(SnapshotFile, IsCreatedAndAppendedTo) {
  const test::TemporaryDirectory directory;
  {
    SnapshotFile file = opened(directory.path("s"));
    EXPECT_TRUE(file.append("clock: 1\n"));
    EXPECT_TRUE(file.sync());
  }
  SnapshotFile file = opened(directory.path("s"));
  EXPECT_EQ(file.bytes(), 9U);
  EXPECT_TRUE(file.append("clock: 2\n"));
  EXPECT_EQ(directory.read("s"), "clock: 1\nclock: 2\n");
  const auto refused = SnapshotFile::open(directory.path("no/such"));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error(), "open " + directory.path("no/such") + ": no such file or directory");
}

// After a crash at any byte, the file continues with complete lines.
TEST(SnapshotFile, AppendsCleanlyAfterTruncationAtAnyByte) {
  const test::TemporaryDirectory directory;
  const std::string text =
      "alive: a 10.0.0.1:7946\nclock: 12\nalive: b 10.0.0.2:7946\nclock: 3456\n";
  for (std::size_t cut = 0; cut <= text.size(); ++cut) {
    directory.write("s", text.substr(0, cut));
    ASSERT_TRUE(opened(directory.path("s")).append("clock: 99\n"));
    const node::Recovered before = recover_text(text.substr(0, cut));
    const node::Recovered after = recover_text(directory.read("s"));
    EXPECT_EQ(nodes_of(after), nodes_of(before)) << cut;
    EXPECT_EQ(after.clock, 99U) << cut;
    EXPECT_TRUE(after.warnings.empty()) << cut << ": " << directory.read("s");
  }
}

// A file that is not a snapshot is not truncated.
TEST(SnapshotFile, LeavesALongLineAlone) {
  const test::TemporaryDirectory directory;
  const std::string line(10'000, 'x');
  directory.write("s", line);
  ASSERT_TRUE(opened(directory.path("s")).append("clock: 5\n"));
  EXPECT_EQ(directory.read("s"), line + "\nclock: 5\n");
}

TEST(SnapshotFile, CompactionReplacesFileAtomically) {
  const test::TemporaryDirectory directory;
  SnapshotFile file = opened(directory.path("s"));
  ASSERT_TRUE(file.append("old\n"));
  ASSERT_TRUE(file.begin_compaction());
  ASSERT_TRUE(file.append_compacted("alive: a 1.1.1.1:1\n"));
  ASSERT_TRUE(file.append("not-alive: b\n"));
  EXPECT_EQ(directory.read("s"), "old\nnot-alive: b\n")
      << "the old file stays until compaction finishes";
  ASSERT_TRUE(file.finish_compaction());
  EXPECT_EQ(directory.read("s"), "alive: a 1.1.1.1:1\nnot-alive: b\n");
  EXPECT_EQ(file.bytes(), directory.read("s").size());
  ASSERT_TRUE(file.append("clock: 1\n"));
  EXPECT_EQ(directory.read("s"), "alive: a 1.1.1.1:1\nnot-alive: b\nclock: 1\n");
  EXPECT_FALSE(std::filesystem::exists(directory.path("s.compact")));

  ASSERT_TRUE(file.begin_compaction());
  file.abandon_compaction();
  EXPECT_FALSE(file.compacting());
  EXPECT_FALSE(std::filesystem::exists(directory.path("s.compact")));
}

TEST(SnapshotFile, FailedAppendIsRolledBack) {
  const test::TemporaryDirectory directory;
  SnapshotFile file = opened(directory.path("s"));
  ASSERT_TRUE(file.append("alive: a 10.0.0.1:7946\n"));
  {
    const FileSizeLimit limit(40);
    const auto failed = file.append("alive: bbbbbbbbbbbb 10.0.0.2:7946\nalive: c 10.0.0.3:7946\n");
    ASSERT_FALSE(failed);
    EXPECT_EQ(failed.error(), "write " + directory.path("s") + ": file too large");
    EXPECT_EQ(directory.read("s"), "alive: a 10.0.0.1:7946\n");
    EXPECT_TRUE(file.append("clock: 7\n")) << "a line that fits is written";
  }
  EXPECT_TRUE(file.append("clock: 8888888888888888888\n"));
  EXPECT_EQ(directory.read("s"), "alive: a 10.0.0.1:7946\nclock: 7\nclock: 8888888888888888888\n");
}

TEST(SnapshotFile, AFailedCompactionLeavesTheOldFile) {
  const test::TemporaryDirectory directory;
  SnapshotFile file = opened(directory.path("s"));
  ASSERT_TRUE(file.append("clock: 1\n"));
  const FileSizeLimit limit(30);
  ASSERT_TRUE(file.begin_compaction());
  EXPECT_FALSE(file.append_compacted("alive: bbbbbbbbbbbb 10.0.0.2:7946\n"));
  EXPECT_FALSE(file.compacting());
  EXPECT_FALSE(std::filesystem::exists(directory.path("s.compact")));
  EXPECT_TRUE(file.append("clock: 2\n"));
  EXPECT_EQ(directory.read("s"), "clock: 1\nclock: 2\n");

  // The line fits into the old file and no longer into the new one.
  ASSERT_TRUE(file.begin_compaction());
  ASSERT_TRUE(file.append_compacted("alive: bbb 10.0.0.2:79\n"));
  EXPECT_TRUE(file.append("clock: 3\n"));
  EXPECT_FALSE(file.compacting());
  EXPECT_NE(file.compaction_error().find("file too large"), std::string::npos);
  EXPECT_EQ(directory.read("s"), "clock: 1\nclock: 2\nclock: 3\n");
}

TEST(SnapshotFile, CompactionPreservesSymlink) {
  const test::TemporaryDirectory directory;
  directory.write("real", "old\n");
  std::filesystem::create_symlink("real", directory.path("s"));
  SnapshotFile file = opened(directory.path("s"));
  ASSERT_TRUE(file.begin_compaction());
  ASSERT_TRUE(file.append_compacted("new\n"));
  ASSERT_TRUE(file.finish_compaction());
  EXPECT_TRUE(std::filesystem::is_symlink(directory.path("s")));
  EXPECT_EQ(directory.read("real"), "new\n");
}

TEST(SnapshotFile, AMountedFileIsOverwritten) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.write("s", "");
  const std::string volume = directory.write("volume", "");
  if (mount(volume.c_str(), path.c_str(), nullptr, MS_BIND, nullptr) != 0) {
    GTEST_SKIP() << "no permission to bind-mount a file";
  }
  {
    SnapshotFile file = opened(path);
    ASSERT_TRUE(file.append("clock: 1\nclock: 2\n"));
    ASSERT_TRUE(file.begin_compaction());
    ASSERT_TRUE(file.append_compacted("clock: 3\n"));
    const auto finished = file.finish_compaction();
    EXPECT_TRUE(finished) << finished.error();
    EXPECT_EQ(file.bytes(), 9U);
    EXPECT_TRUE(file.append("clock: 4\n"));
  }
  EXPECT_EQ(umount(path.c_str()), 0);
  EXPECT_EQ(directory.read("volume"), "clock: 3\nclock: 4\n");
  EXPECT_FALSE(std::filesystem::exists(path + ".compact"));
}

// Uses a real full file system, if the test may mount one.
TEST(SnapshotFile, StaysValidOnFullDisk) {
  const test::TemporaryDirectory directory;
  const std::string disk = directory.path("disk");
  std::filesystem::create_directory(disk);
  if (mount("starling", disk.c_str(), "tmpfs", 0, "size=64k") != 0) {
    GTEST_SKIP() << "no permission to mount a tmpfs";
  }
  {
    SnapshotFile file = opened(disk + "/s");
    const std::string line = "alive: " + std::string(1000, 'n') + " 10.0.0.2:7946\n";
    std::size_t lines = 0;
    while (lines < 1000 && file.append(line)) ++lines;
    EXPECT_GT(lines, 30U);
    EXPECT_LT(lines, 100U);
    const auto failed = file.append(line);
    ASSERT_FALSE(failed);
    EXPECT_EQ(failed.error(), "write " + disk + "/s: no space left on device");
    // There is no space for a new file either; the old one stays intact.
    if (file.begin_compaction()) {
      EXPECT_FALSE(file.append_compacted(std::string(8192, 'x') + "\n"));
    }
    const auto recovered = recover_file(disk + "/s", {});
    ASSERT_TRUE(recovered);
    EXPECT_EQ(recovered->nodes.size(), 1U);
    EXPECT_TRUE(recovered->warnings.empty());
    EXPECT_EQ(std::filesystem::file_size(disk + "/s"), file.bytes());
  }
  EXPECT_EQ(umount(disk.c_str()), 0);
}

}  // namespace
}  // namespace starling::io
