#include "agent/discovery/local_services.h"

#include <gtest/gtest.h>

#include "agent/discovery/report_file.h"

namespace starling::agent {
namespace {

struct LocalServicesTest : testing::Test {
  void define(const std::string& checks) {
    const std::vector texts{R"({"name": "web", "port": 80, "checks": [)" + checks + "]}"};
    services.set(read_services(texts).value());
  }
  // Runs the loop and `meanwhile` until this state is published.
  bool publishes(
      const std::string& state, const std::function<void()>& meanwhile = [] {}) {
    const Instant until = EventLoop::now() + std::chrono::minutes(1);
    for (; published != state && EventLoop::now() < until; meanwhile())
      loop.run_once(std::chrono::milliseconds(10));
    return published == state;
  }

  EventLoop loop;
  Log log{LogLevel::err, [](std::string_view) {}};
  std::string published = "down", saved;
  int refusals = 0;
  LocalServices services{loop, log,
                         [this](const auto& done) {
                           if (refusals-- > 0) return done({ErrorCode::busy, "busy"});
                           published = services.states().at(0).state;
                         },
                         [this](std::string content) { saved = std::move(content); }};
};

TEST_F(LocalServicesTest, ArgumentsReachTheProgramWithoutAShell) {
  define(R"({"args": ["test", "$x; '", "=", "$x; '"]})");
  EXPECT_TRUE(publishes(""));
  define(R"({"args": ["exit", "0"]})");
  EXPECT_TRUE(publishes("down error"));
}

TEST_F(LocalServicesTest, RetriesARefusedChange) {
  refusals = 1;
  define(R"({"script": "exit 1"})");
  EXPECT_TRUE(publishes("warning exit 1"));
}

TEST_F(LocalServicesTest, ReloadsNeitherResetNorExtendATtl) {
  define(R"({"ttl": "1h"})");
  EXPECT_EQ(services.update({.id = "web", .status = "fine"}).code, ErrorCode::invalid);
  EXPECT_TRUE(services.update({.id = "service:web", .status = "passing"}).empty());
  EXPECT_TRUE(publishes(""));
  int reloads = 0;
  EXPECT_TRUE(
      publishes("down ttl", [&] { define(fmt::format(R"({{"ttl": "20{}ms"}})", ++reloads % 2)); }));
}

TEST_F(LocalServicesTest, SeveralTtlChecksNeedTheirOwnIds) {
  define(R"({"ttl": "1h"}, {"ttl": "1h", "id": "Disk"})");
  EXPECT_EQ(services.update({.id = "web", .status = "passing"}).code, ErrorCode::not_found);
  services.update({.id = "service:web:1", .status = "passing"});
  services.update({.id = "Disk", .status = "warning"});
  EXPECT_TRUE(publishes("warning reported"));
}

TEST_F(LocalServicesTest, RestartNeitherResetsNorExtendsATtl) {
  define(R"({"ttl": "1h"})");
  services.update({.id = "web", .status = "passing"});
  const SavedReport report =
      read_message<SavedReports>(as_bytes(saved)).value().reports.to_vector().at(0);
  const auto state_after_restart = [&](int minutes, std::string_view target = {}) {
    SavedReport earlier = report;
    earlier.at_us -= static_cast<std::uint64_t>(minutes * 60'000'000LL);
    if (!target.empty()) earlier.target = target;
    services.set({});
    define(R"({"ttl": "1h"})");
    services.restore(encode_fields(earlier));
    loop.run_once({});
    return services.states().at(0).state;
  };
  EXPECT_EQ(state_after_restart(61), "down");
  EXPECT_EQ(state_after_restart(-30), "down") << "the clock was set back";
  EXPECT_EQ(state_after_restart(0, "another"), "down");
  EXPECT_EQ(state_after_restart(40), "");
  define(R"({"ttl": "30m"})");
  EXPECT_TRUE(publishes("down ttl"));
  services.restore(saved.substr(1));
  EXPECT_TRUE(log.ring().back().text.contains("damaged"));
}

}  // namespace
}  // namespace starling::agent
