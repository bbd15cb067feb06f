#include "agent/cli/color.h"

#include <cstdlib>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

namespace starling::agent::cli {
namespace {

TEST(Color, PaintWrapsTextInEscapeSequences) {
  EXPECT_EQ(paint("alive", Color::green), "\x1b[32malive\x1b[0m");
  EXPECT_EQ(paint("plain", Color::none), "plain");
}

TEST(Color, DisabledIfNotATerminal) {
  const int file = open("/dev/null", O_WRONLY | O_CLOEXEC);
  EXPECT_FALSE(supports_color(file));
  close(file);
}

TEST(Color, DisabledByNoColorOrDumbTerminal) {
  const int terminal = posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC);
  if (terminal < 0) GTEST_SKIP() << "pseudo-terminals are not available";
  unsetenv("NO_COLOR");
  setenv("TERM", "xterm", 1);
  EXPECT_TRUE(supports_color(terminal));
  setenv("TERM", "dumb", 1);
  EXPECT_FALSE(supports_color(terminal));
  setenv("TERM", "xterm", 1);
  setenv("NO_COLOR", "1", 1);
  EXPECT_FALSE(supports_color(terminal));
  unsetenv("NO_COLOR");
  close(terminal);
}

TEST(Color, MapsMemberStatusAndLogLevel) {
  EXPECT_EQ(color_of_status("alive"), Color::green);
  EXPECT_EQ(color_of_status("failed"), Color::red);
  EXPECT_EQ(color_of_status("left"), Color::gray);
  EXPECT_EQ(color_of_status("leaving"), Color::yellow);
  EXPECT_EQ(color_of_status("none"), Color::none);
  EXPECT_EQ(color_of_log_line("2026/01/01 00:00:00 [ERR] agent: x"), Color::red);
  EXPECT_EQ(color_of_log_line("2026/01/01 00:00:00 [WARN] agent: x"), Color::yellow);
  EXPECT_EQ(color_of_log_line("2026/01/01 00:00:00 [INFO] agent: x"), Color::none);
}

}  // namespace
}  // namespace starling::agent::cli
