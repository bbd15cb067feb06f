#include "io/journal/file_store.h"

#include <gtest/gtest.h>

#include <array>
#include <csignal>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include <sched.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/io/journal/some_records.h"
#include "tests/support/temporary_directory.h"

namespace starling::order {
namespace {

using Result = Journal::Result;
using Numbers = std::vector<std::uint64_t>;
using test::numbers_of;
using test::record_number;

class FileStores : public testing::Test {
 protected:
  FileStore::Options options() const {
    return {.directory = directory.path() + "/j", .writer = "n1"};
  }
  // Opens the directory as a new process would.
  Store::Opened reopen(FileStore::Options with) {
    store.reset();
    store.emplace(std::move(with));
    return store->open({});
  }
  std::vector<std::string> files() const {
    std::vector<std::string> found;
    for (const auto& entry : std::filesystem::directory_iterator(options().directory)) {
      if (entry.path().extension() == ".journal") found.push_back(entry.path());
    }
    std::ranges::sort(found);
    return found;
  }
  // Without the padding.
  static std::string content(const std::string& path) {
    std::ifstream file(path, std::ios::binary);
    const std::string text{std::istreambuf_iterator<char>(file), {}};
    return text.substr(0, text.find_last_not_of('\0') + 1);
  }
  static void overwrite(const std::string& path, std::string_view bytes) {
    std::ofstream(path, std::ios::binary | std::ios::trunc)
        .write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  }

  test::TemporaryDirectory directory;
  std::optional<FileStore> store;
};

TEST_F(FileStores, KeepRecordsOverARestart) {
  ASSERT_TRUE(reopen(options()).open);
  for (std::uint64_t i = 1; i <= 5; ++i) {
    ASSERT_EQ(store->append(record_number(i), 0).result, Result::durable);
  }
  EXPECT_EQ(numbers_of(reopen(options()).records), (Numbers{1, 2, 3, 4, 5}));
  ASSERT_EQ(store->append(record_number(6), 0).result, Result::durable);
  EXPECT_EQ(numbers_of(reopen(options()).records), (Numbers{1, 2, 3, 4, 5, 6}));
  EXPECT_EQ(files().size(), 1u);
}

TEST_F(FileStores, KeepOneWriterAfterTheLockFileIsRemoved) {
  ASSERT_TRUE(reopen(options()).open);
  ASSERT_TRUE(std::filesystem::remove(options().directory + "/lock"));
  EXPECT_FALSE(FileStore(options()).open({}).open);
}

TEST_F(FileStores, HaveOneWriterAtATime) {
  ASSERT_TRUE(reopen(options()).open);
  FileStore::Options other = options();
  other.writer = "n2";
  FileStore second(other);
  const Store::Opened refused = second.open({});
  EXPECT_FALSE(refused.open);
  EXPECT_EQ(refused.holder.name, "n1");
  store.reset();
  using Names = std::vector<std::string>;
  EXPECT_EQ(second.previous_writers(), Names{"n1"});
  EXPECT_TRUE(second.open({}).open);
  EXPECT_EQ(second.previous_writers(), (Names{"n1", "n2"}));
  second.close();
  EXPECT_TRUE(reopen(options()).open);
  EXPECT_EQ(second.previous_writers(), (Names{"n2", "n1"}));
  EXPECT_EQ(FileStore({.directory = directory.path("other")}).previous_writers(), Names());
}

TEST_F(FileStores, DropUnneededSegments) {
  FileStore::Options small = options();
  small.segment_bytes = 5'000;
  ASSERT_TRUE(reopen(small).open);
  for (std::uint64_t i = 1; i <= 100; ++i) {
    ASSERT_EQ(store->append(record_number(i, 1'000), 3).result, Result::durable);
  }
  EXPECT_EQ(numbers_of(reopen(small).records).front(), 1u) << "its segment holds a needed record";
  ASSERT_EQ(store->append(record_number(101, 1'000), 88).result, Result::durable);
  const Numbers kept = numbers_of(reopen(small).records);
  EXPECT_EQ(kept, test::numbers_from(86, 101)) << "a segment has five records";
}

// However a power failure tears the last record, earlier ones survive and appends continue.
TEST_F(FileStores, TruncateTornLastRecord) {
  ASSERT_TRUE(reopen(options()).open);
  for (std::uint64_t i = 1; i <= 3; ++i) store->append(record_number(i), 0);
  store.reset();
  const std::string path = files().at(0);
  const std::string whole = content(path);
  for (std::size_t size = 0; size < whole.size(); ++size) {
    overwrite(path, std::string_view(whole).substr(0, size));
    const Store::Opened opened = reopen(options());
    ASSERT_TRUE(opened.open) << opened.error;
    const std::uint64_t left = size / (whole.size() / 3);
    EXPECT_EQ(opened.records.size(), left);
    EXPECT_EQ(opened.warning.contains(path), size % (whole.size() / 3) != 0) << size;
    ASSERT_EQ(store->append(record_number(left + 1), 0).result, Result::durable);
    const Numbers kept = numbers_of(reopen(options()).records);
    ASSERT_EQ(kept.size(), left + 1);
    EXPECT_EQ(kept.back(), left + 1);
    for (const std::string& file : files()) std::filesystem::remove(file);
  }
}

TEST_F(FileStores, NeverReturnCorruptRecord) {
  FileStore::Options small = options();
  small.segment_bytes = 80;  // two records each
  ASSERT_TRUE(reopen(small).open);
  for (std::uint64_t i = 1; i <= 4; ++i) store->append(record_number(i), 0);
  store.reset();
  ASSERT_EQ(files().size(), 2u);
  for (const std::string& path : files()) {
    const bool last = path == files().back();
    const std::string whole = content(path);
    for (std::size_t at = 0; at < whole.size(); ++at) {
      std::string hurt = whole;
      hurt[at] = static_cast<char>(hurt[at] ^ 0x10);
      overwrite(path, hurt);
      const Store::Opened opened = reopen(small);
      if (last && at >= whole.size() / 2) {  // looks like a torn write
        EXPECT_EQ(numbers_of(opened.records), (Numbers{1, 2, 3}));
        EXPECT_TRUE(opened.warning.starts_with("Truncated the journal's damaged last record"));
      } else {
        EXPECT_FALSE(opened.open);
        EXPECT_NE(opened.error.find("damaged: file=" + path), std::string::npos) << opened.error;
      }
    }
    overwrite(path, whole);
  }
  EXPECT_EQ(numbers_of(reopen(small).records), (Numbers{1, 2, 3, 4}));
}

// Acknowledged records survive, whenever the process is killed.
TEST_F(FileStores, SurviveProcessKill) {
  FileStore::Options small = options();
  small.segment_bytes = 20'000;
  std::uint64_t last = 0;
  for (int kill_after_us = 0; kill_after_us < 40'000; kill_after_us += 1'000) {
    std::array<int, 2> ends{};
    ASSERT_EQ(pipe(ends.data()), 0);
    const pid_t writer = fork();
    ASSERT_GE(writer, 0);
    if (writer == 0) {
      FileStore mine(small);
      if (!mine.open({}).open) _exit(1);
      for (std::uint64_t next = last + 1;; ++next) {
        if (mine.append(record_number(next, 3'000), 0).result != Result::durable) _exit(1);
        if (write(ends[1], &next, sizeof next) != sizeof next) _exit(1);
      }
    }
    close(ends[1]);
    std::uint64_t acknowledged = last;
    // At least one, so that each round has something to lose.
    ASSERT_EQ(read(ends[0], &acknowledged, sizeof acknowledged), ssize_t{sizeof acknowledged});
    usleep(static_cast<useconds_t>(kill_after_us));
    kill(writer, SIGKILL);
    waitpid(writer, nullptr, 0);
    while (read(ends[0], &acknowledged, sizeof acknowledged) == ssize_t{sizeof acknowledged}) {
    }
    close(ends[0]);
    const Numbers kept = numbers_of(reopen(small).records);
    store.reset();
    ASSERT_GE(kept.size(), acknowledged);
    ASSERT_LE(kept.size(), acknowledged + 1) << "the last record may be durable but unacknowledged";
    last = kept.size();
    ASSERT_EQ(kept.back(), last) << "none is missing in between";
  }
}

TEST_F(FileStores, SmallAppendsDoNotGrowTheFile) {
  ASSERT_TRUE(reopen(options()).open);
  store->append(record_number(1), 0);
  const std::uintmax_t size = std::filesystem::file_size(files().at(0));
  store->append(record_number(2), 0);
  EXPECT_EQ(std::filesystem::file_size(files().at(0)), size);
  store->append(record_number(3, store->record_bytes_max()), 0);
  store->append(record_number(4), 0);
  const Store::Opened opened = reopen(options());
  EXPECT_EQ(numbers_of(opened.records), (Numbers{1, 2, 3, 4}));
  EXPECT_EQ(opened.warning, "");
}

TEST_F(FileStores, RefuseMissingSegmentAndEarlierFormat) {
  FileStore::Options small = options();
  small.segment_bytes = 1;
  ASSERT_TRUE(reopen(small).open);
  for (std::uint64_t i = 1; i <= 3; ++i) store->append(record_number(i), 0);
  std::filesystem::remove(files().at(1));
  EXPECT_TRUE(reopen(small).error.starts_with("the journal lacks records"));
  overwrite(files().at(0), "sjb1 and a record");
  EXPECT_TRUE(reopen(small).error.starts_with("the journal has an earlier format"));
  EXPECT_EQ(content(files().at(0)), "sjb1 and a record");
}

TEST_F(FileStores, ReportDirectoryErrors) {
  FileStore::Options nowhere = options();
  nowhere.directory = directory.path() + "/a/b";
  const Store::Opened opened = reopen(nowhere);
  EXPECT_FALSE(opened.open);
  EXPECT_EQ(opened.error, "make " + nowhere.directory + ": no such file or directory");
}

// After any error other than a full disk, the file's state is uncertain.
TEST_F(FileStores, StayFailedAfterWriteError) {
  ASSERT_TRUE(reopen(options()).open);
  ASSERT_EQ(store->append(record_number(1), 0).result, Result::durable);
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &before), 0);
  const rlimit small{.rlim_cur = 1'000, .rlim_max = before.rlim_max};
  std::signal(SIGXFSZ, SIG_IGN);
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &small), 0);
  const Store::Appended failed = store->append(record_number(2, 10'000), 0);
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &before), 0);
  EXPECT_EQ(failed.result, Result::failed);
  EXPECT_NE(failed.error.find("file too large"), std::string::npos) << failed.error;
  EXPECT_EQ(store->append(record_number(3), 0).result, Result::failed);
  EXPECT_FALSE(store->open({}).open);
  EXPECT_EQ(numbers_of(reopen(options()).records), (Numbers{1})) << "a new process can continue";
}

TEST_F(FileStores, StayOpenOnFullDisk) {
  // A private file system, in a mount namespace that ends with this program.
  if (unshare(CLONE_NEWNS) != 0 || mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0 ||
      mount("none", directory.path().c_str(), "tmpfs", 0, "size=16m") != 0) {
    GTEST_SKIP() << "mounting a small file system needs root";
  }
  ASSERT_TRUE(reopen(options()).open);
  directory.write("other", std::string(1 << 20, 'x'));
  std::uint64_t next = 1;
  while (store->append(record_number(next, 64'000), 0).result == Result::durable) ++next;
  EXPECT_EQ(store->append(record_number(next, 64'000), 0).result, Result::full);
  std::filesystem::remove(directory.path("other"));
  EXPECT_EQ(store->append(record_number(next, 64'000), 0).result, Result::durable);
  EXPECT_EQ(numbers_of(reopen(options()).records), test::numbers_from(1, next));
  store.reset();
  umount2(directory.path().c_str(), MNT_DETACH);
}

TEST_F(FileStores, DirectoryOpensOnlyWithItsFirstTopicList) {
  ASSERT_TRUE(reopen(options()).open);
  FileStore::Options other = options();
  other.topics = "a/,b/";
  const Store::Opened refused = reopen(other);
  EXPECT_FALSE(refused.open);
  EXPECT_NE(refused.error.find("topics=all"), std::string::npos) << refused.error;
  EXPECT_TRUE(reopen(options()).open);
}

}  // namespace
}  // namespace starling::order
