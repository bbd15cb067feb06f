#include "io/journal/journal_thread.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "io/journal/file_store.h"
#include "tests/io/journal/application_loop.h"
#include "tests/io/journal/some_records.h"
#include "tests/support/temporary_directory.h"

namespace starling::order {
namespace {

using namespace std::chrono_literals;
using Numbers = std::vector<std::uint64_t>;
using test::record_number;

class JournalUser final : public Journal::User {
 public:
  void on_open(std::vector<Journal::Record> records) override {
    open = true;
    kept = test::numbers_of(records);
  }
  void on_waiting(const Journal::Holder& holder, std::string_view) override {
    ++waited;
    writer = holder.name;
  }
  void on_appended(Journal::Result what, std::string_view) override {
    ++appended;
    result = what;
  }
  void on_lost(std::string_view why) override { ADD_FAILURE() << why; }
  bool open = false;
  Numbers kept;
  int waited = 0, appended = 0;
  std::string writer;
  Journal::Result result{};
};

class JournalThreads : public testing::Test {
 protected:
  std::unique_ptr<JournalThread> journal(const std::string& writer) {
    return std::make_unique<JournalThread>(
        std::make_unique<FileStore>(
            FileStore::Options{.directory = directory.path() + "/j", .writer = writer}),
        JournalThread::Application{.post = loop.handle(),
                                   .after_callback = [this] { ++callbacks; },
                                   .warn = [this](std::string_view text) { warning = text; }});
  }
  template <class Done>
  void run_until(Done&& done) {
    while (!done()) ASSERT_TRUE(loop.run_once(1min));
  }

  test::TemporaryDirectory directory;
  test::ApplicationLoop loop;
  int callbacks = 0;
  std::string warning;
};

TEST_F(JournalThreads, CallBackOnApplicationThread) {
  auto first = journal("n1");
  JournalUser user;
  first->open(user);
  EXPECT_FALSE(user.open) << "not before the application's loop runs";
  run_until([&] { return user.open; });
  for (std::uint64_t i = 1; i <= 3; ++i) {
    first->append(record_number(i), 0);
    run_until([&] { return user.appended == static_cast<int>(i); });
    EXPECT_EQ(user.result, Journal::Result::durable);
  }
  first->confirm();
  run_until([&] { return user.appended == 4; });
  EXPECT_EQ(user.result, Journal::Result::durable);
  EXPECT_EQ(callbacks, 5);
  first.reset();

  auto second = journal("n1");
  JournalUser next;
  second->open(next);
  run_until([&] { return next.open; });
  EXPECT_EQ(next.kept, (Numbers{1, 2, 3}));
}

TEST_F(JournalThreads, WaitForTheWriterToGo) {
  auto first = journal("n1");
  JournalUser writer;
  first->open(writer);
  run_until([&] { return writer.open; });

  auto second = journal("n2");
  JournalUser successor;
  second->open(successor);
  run_until([&] { return successor.waited > 0; });
  EXPECT_EQ(successor.writer, "n1");
  EXPECT_FALSE(loop.run_once(500ms)) << "the status is reported once";
  first.reset();
  run_until([&] { return successor.open; });
}

TEST_F(JournalThreads, CloseLetsAnotherMemberWrite) {
  auto first = journal("n1");
  JournalUser user;
  first->open(user);
  run_until([&] { return user.open; });
  first->close();
  auto second = journal("n2");
  JournalUser next;
  second->open(next);
  run_until([&] { return next.open; });
  second->append(record_number(1), 0);
  run_until([&] { return next.appended == 1; });

  second->close();
  user.open = false;
  first->open(user);
  run_until([&] { return user.open; });
  EXPECT_EQ(user.kept, (Numbers{1}));
  first->append(record_number(2), 0);
  run_until([&] { return user.appended == 1; });
  EXPECT_EQ(user.result, Journal::Result::durable);
}

TEST_F(JournalThreads, CloseDropsCallbacksOfEarlierCalls) {
  auto one = journal("n1");
  for (int i = 0; i < 50; ++i) {
    JournalUser abandoned, user;
    one->open(abandoned);
    usleep(static_cast<useconds_t>(20 * i));
    one->close();
    one->open(user);
    run_until([&] { return user.open; });
    one->append(record_number(user.kept.size() + 1), 0);
    usleep(static_cast<useconds_t>(20 * i));
    one->close();
    while (loop.run_once(0s)) {
    }
    EXPECT_FALSE(abandoned.open);
    EXPECT_EQ(user.appended, 0);
  }
  EXPECT_EQ(callbacks, 50);
}

TEST_F(JournalThreads, PassWarningsToTheApplication) {
  std::filesystem::create_directory(directory.path("j"));
  directory.write("j/0000000000000001.journal", "torn");
  auto one = journal("n1");
  JournalUser user;
  one->open(user);
  run_until([&] { return user.open; });
  EXPECT_TRUE(warning.starts_with("Truncated"));
}

TEST_F(JournalThreads, DropCallbacksAfterDestruction) {
  for (int i = 0; i < 20; ++i) {
    auto gone = journal("n1");
    {
      JournalUser user;
      gone->open(user);
      if (i % 2 == 0) {
        run_until([&] { return user.open; });
        gone->append(record_number(user.kept.size() + 1), 0);
      }
      gone.reset();
    }
    while (loop.run_once(0s)) {
    }
  }
}

}  // namespace
}  // namespace starling::order
