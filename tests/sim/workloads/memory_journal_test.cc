#include "sim/workloads/memory_journal.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

// Records the callbacks of one handle.
struct JournalClient final : order::Journal::User {
  JournalClient(MemoryJournal& journal, NodeId node) : handle(journal, node) { handle.open(*this); }
  void on_open(std::vector<order::Journal::Record> records) override {
    calls += "open " + std::to_string(records.size()) + ";";
  }
  void on_waiting(const order::Journal::Holder& current, std::string_view error) override {
    holder = current;
    calls += "waiting " + current.name + std::string(error) + ";";
  }
  void on_appended(order::Journal::Result result, std::string_view) override {
    calls += std::array{"durable;", "full;", "failed;"}[std::to_underlying(result)];
  }
  void on_lost(std::string_view) override { calls += "lost;"; }
  void append(std::uint64_t number, std::uint64_t needed = 1) {
    handle.append({number, std::make_shared<std::vector<std::byte>>(1)}, needed);
  }

  MemoryJournal::Handle handle;
  order::Journal::Holder holder;
  std::string calls;
};

class SharedJournalModel : public testing::Test {
 protected:
  SharedJournalModel() {
    for (const NodeId node : world_.all_nodes()) world_.start(node);
    first_.emplace(journal_, NodeId{0});
    second_.emplace(journal_, NodeId{1});
    run(10ms);
  }
  void run(Duration time) { world_.run_until(world_.now() + time); }

  World world_{{.nodes = 2}};
  MemoryJournal journal_{world_, Random(1), {.shared = true}};
  std::optional<JournalClient> first_, second_;
};

TEST_F(SharedJournalModel, LeaseAndPendingAppendOutliveTheWritersProcess) {
  run(10s);
  first_->append(1);
  world_.stop(NodeId{0}, false);
  first_->handle.close();
  run(1s);
  EXPECT_EQ(second_->calls, "waiting n000;");
  run(3s);
  EXPECT_EQ(second_->calls, "waiting n000;open 1;");
}

TEST_F(SharedJournalModel, TakeOverNeedsTheCurrentVersionAndFencesTheWriter) {
  const order::Journal::Holder stale = second_->holder;
  first_->handle.set_reach(2);
  run(2s);
  second_->handle.take_over(stale);
  run(10ms);
  second_->handle.take_over(second_->holder);
  run(10ms);
  first_->append(1);
  run(10ms);
  EXPECT_EQ(first_->calls, "open 0;failed;");
  EXPECT_EQ(second_->calls, "waiting n000;waiting n000;waiting n000;open 0;");
  EXPECT_EQ(journal_.size(), 0u);
}

TEST_F(SharedJournalModel, WriterThatIsCutOffLosesTheJournal) {
  journal_.faults.cut_off = {NodeId{0}};
  run(5s);
  EXPECT_EQ(first_->calls, "open 0;lost;");
  EXPECT_EQ(second_->calls, "waiting n000;open 0;");
}

TEST_F(SharedJournalModel, RestoreBringsBackDeletedRecords) {
  for (std::uint64_t number = 1; number <= 4; ++number) {
    journal_.faults.full = number == 4;
    first_->append(number, number == 3 ? 3 : 1);
    run(10ms);
  }
  EXPECT_EQ(journal_.retained().size(), 1u);
  journal_.restore(2);
  run(2s);
  EXPECT_EQ(first_->calls, "open 0;durable;durable;durable;full;lost;");
  EXPECT_EQ(second_->calls, "waiting n000;open 2;");
}

}  // namespace
}  // namespace starling::sim
