#include "core/swim/detect_time.h"

#include <gtest/gtest.h>

#include <array>

#include "wire/tags.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(DetectTime, ParsesGoDurationsAndDryRunSuffix) {
  const auto within = [](std::string_view text) {
    const auto time = detect_time_from(text);
    return time ? time->within : Duration(-1);
  };
  EXPECT_EQ(within("1s"), 1s);
  EXPECT_EQ(within("500ms"), 500ms);
  EXPECT_EQ(within("1.5s"), 1500ms);
  EXPECT_EQ(within(".5s"), 500ms);
  EXPECT_EQ(within("50000us"), 50ms);
  EXPECT_EQ(within("1s250ms"), 1250ms);
  EXPECT_FALSE(detect_time_from("1s")->dry_run);
  EXPECT_EQ(*detect_time_from("1s,dry-run"), (DetectTime{.within = 1s, .dry_run = true}));
}

TEST(DetectTime, ClampsToSupportedRange) {
  EXPECT_EQ(detect_time_from("1ns")->within, DetectTime::within_min);
  EXPECT_EQ(detect_time_from("100m")->within, DetectTime::within_max);
  EXPECT_EQ(detect_time_from(std::string(400, '9') + "s")->within, DetectTime::within_max);
}

TEST(DetectTime, RejectsInvalidText) {
  for (const std::string_view text : {"", "s", "1", "1 s", "-1s", "0s", "1h", "soon", "1s,",
                                      ",dry-run", "1s,dry-runs", ".s", "1..5s"}) {
    EXPECT_FALSE(detect_time_from(text)) << text;
  }
}

TEST(DetectTime, IsReadFromDetectTag) {
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  const std::array<Tag, 2> tags{Tag{"detect", "250ms"}, Tag{"role", "web"}};
  encode_meta(tags, out);
  EXPECT_EQ(detect_time_of(out.written()).within, 250ms);
  EXPECT_FALSE(detect_time_of(as_bytes("detect")));
  EXPECT_FALSE(detect_time_of({}));
}

}  // namespace
}  // namespace starling::test
