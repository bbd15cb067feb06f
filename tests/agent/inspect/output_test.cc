#include "agent/inspect/output.h"

#include <gtest/gtest.h>

#include "tests/agent/inspect/fixtures.h"

namespace starling::agent::inspect {
namespace {

TEST(InspectOutput, MetadataIsTagsJsonTextOrHex) {
  EXPECT_EQ(metadata_json("\xff\x81\xa1k\xa1v").dump(), R"({"tags":{"k":"v"}})");
  EXPECT_EQ(metadata_json(R"({"port": 1})").dump(), R"({"json":{"port":1}})");
  EXPECT_EQ(metadata_json("web").dump(), R"({"text":"web"})");
  EXPECT_EQ(metadata_json("\xff\x81").dump(), R"({"hex":"ff81"})");
  EXPECT_EQ(metadata_text("\x1b[2J"), "0x1b5b324a");
  EXPECT_TRUE(metadata_json(std::string(30'000, '[') + std::string(30'000, ']')).contains("text"));
}

TEST(InspectOutput, EachChangeIsReportedOnce) {
  ChangeTracker tracker;
  const auto changes = [&](const std::vector<Table>& tables) {
    std::string all;
    for (const Change& change : tracker.update(report_of(tables))) all += change.event + " ";
    return all;
  };
  const Table alive{{"web", record_in(MemberState::alive)}};
  const Table suspect{{"web", record_in(MemberState::suspect)}};
  EXPECT_EQ(changes({alive}), "joined ");
  EXPECT_EQ(changes({alive, suspect}), "suspect problem ");
  EXPECT_EQ(changes({alive, suspect}), "");
  EXPECT_EQ(changes({Table{}}), "removed cleared ");
}

TEST(InspectOutput, MetricsOmitStaleValues) {
  Report report = report_of({Table{{"web", record_in(MemberState::alive)}}});
  EXPECT_TRUE(report_metrics(report).contains("members{status=\"alive\"} 1\n"));
  report.set_views({});
  EXPECT_TRUE(report_metrics(report).ends_with("starling_inspect_views 0\n"));
}

}  // namespace
}  // namespace starling::agent::inspect
