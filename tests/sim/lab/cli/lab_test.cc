#include "sim/lab/cli/lab.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <sstream>

#include "tests/support/temporary_directory.h"

namespace starling::agent::lab {
namespace {

TEST(Lab, WritesTableJsonAndCsv) {
  const test::TemporaryDirectory directory;
  LabOptions options;
  options.members = {100, 200};
  options.rules = all_rules();
  options.runs = 2;
  options.json_path = directory.path("lab.json");
  options.csv_path = directory.path("lab.csv");
  std::ostringstream out, progress;
  EXPECT_EQ(run_lab(options, {.out = out, .progress = progress}), true);
  EXPECT_NE(out.str().find("200 members"), std::string::npos);
  EXPECT_EQ(progress.str(), "");
  EXPECT_GT(std::filesystem::file_size(options.json_path), 1'000u);
  EXPECT_GT(std::filesystem::file_size(options.csv_path), 1'000u);

  out.str("");
  const std::string before = directory.read("lab.json");
  EXPECT_EQ(run_lab(options, {.out = out, .progress = progress, .json = true}), true);
  EXPECT_EQ(out.str(), before) << "the output must equal the JSON file";
}

TEST(Lab, PageHasAllPlotsAndOnlyFinitePoints) {
  const test::TemporaryDirectory directory;
  LabOptions options;
  options.members = {100, 200};
  options.rules = all_rules();
  options.runs = 2;
  options.repair = false;
  options.html_path = directory.path("lab.html");
  std::ostringstream out;
  EXPECT_EQ(run_lab(options, {.out = out, .progress = out}), true);
  const std::string html = directory.read("lab.html");
  for (const char* text : {"without the event", "never reaches", "until 99.9 %", "<td>200</td>"})
    EXPECT_TRUE(html.contains(text)) << text;
  EXPECT_FALSE(html.contains("nan") || html.contains("inf"));
}

// A short version of `starling lab -check`.
TEST(Lab, CheckPassesWithAllRules) {
  LabOptions options;
  options.check = true;
  options.members = {64};
  options.losses = {0.01};
  options.rules = all_rules();
  options.runs = 20;
  std::ostringstream out, progress;
  EXPECT_EQ(run_lab(options, {.out = out, .progress = progress}), true) << out.str();
  EXPECT_NE(out.str().find("Check passed"), std::string::npos) << out.str();
}

TEST(Lab, UnwritableFileFailsBeforeAnyRun) {
  const test::TemporaryDirectory directory;
  LabOptions options;
  options.rules = all_rules();
  options.runs = 1'000'000;  // would take hours
  std::ostringstream out;
  const auto error = [&] { return run_lab(options, {.out = out, .progress = out}).error(); };
  for (std::string* const path : {&options.csv_path, &options.html_path, &options.json_path}) {
    *path = directory.path("none/file");
    EXPECT_EQ(error(), "open " + *path + ": no such file or directory");
    *path = "";
  }
  EXPECT_EQ(out.str(), "");
}

}  // namespace
}  // namespace starling::agent::lab
