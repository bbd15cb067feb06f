#include "agent/cli/columns.h"

#include <sstream>

#include <gtest/gtest.h>

namespace starling::agent::cli {
namespace {

std::string format_columns(const std::vector<Row>& rows, bool colored) {
  std::ostringstream out;
  Columns columns;
  for (const Row& row : rows) columns.add(row);
  columns.print(out, colored);
  return out.str();
}

TEST(Columns, PadsAllButTheLastColumn) {
  const std::vector<Row> rows{{{"a"}, {"127.66.0.1:7946"}, {"alive"}, {"role=web,x=1"}},
                              {{"long"}, {"127.66.0.2:7946"}, {"left"}, {""}},
                              {{"c"}, {"127.66.0.3:7946"}, {"alive"}, {""}}};
  EXPECT_EQ(format_columns(rows, false),
            "a     127.66.0.1:7946  alive  role=web,x=1\n"
            "long  127.66.0.2:7946  left   \n"
            "c     127.66.0.3:7946  alive");
}

TEST(Columns, CountsCharactersNotBytes) {
  const std::vector<Row> rows{{{"b\u00e9"}, {"x"}}, {{"abc"}, {"y"}}};
  EXPECT_EQ(format_columns(rows, false), "b\u00e9   x\nabc  y");
  EXPECT_EQ(width_of("b\u00e9"), 2U);
  EXPECT_EQ(width_of("\xff\xfe"), 2U);
}

TEST(Columns, ColorCodesDoNotCountTowardWidth) {
  const std::vector<Row> rows{{{"ok", Color::green}, {"x"}}, {{"failed", Color::red}, {"y"}}};
  EXPECT_EQ(format_columns(rows, true), "\x1b[32mok\x1b[0m      x\n\x1b[31mfailed\x1b[0m  y");
}

TEST(Columns, TrimsWhitespaceOnlyAtBothEnds) {
  const std::vector<Row> rows{{{""}, {""}}, {{""}, {"b"}},  {{" c "}, {""}},
                              {{""}, {""}}, {{"d"}, {"e"}}, {{""}, {""}}};
  EXPECT_EQ(format_columns(rows, false), "b\nc  \n   \nd  e");
}

TEST(Columns, CellsCannotForgeRows) {
  Columns columns;
  columns.add({{"a\nb  alive\x1b[A"}, {"x"}});
  std::ostringstream out;
  columns.print(out, false);
  EXPECT_EQ(out.str(), "a\\nb  alive\\x1b[A  x");
}

TEST(Columns, HugeCellDoesNotWidenOtherRows) {
  const std::string huge(60'000, 'h');
  Columns columns;
  columns.add({{huge}, {"x"}});
  columns.add({{"a"}, {"y"}});
  std::ostringstream out;
  columns.print(out, false);
  EXPECT_TRUE(out.str() == huge + "  x\na  y");
}

TEST(Columns, NoRowsPrintNothing) {
  EXPECT_EQ(format_columns({}, false), "");
}

}  // namespace
}  // namespace starling::agent::cli
