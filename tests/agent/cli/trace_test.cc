#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

Outcome shown(const EventTrace& trace, const std::string& error,
              const std::vector<std::string>& more) {
  std::string bytes;
  append(bytes, ResponseHeader{.error = "", .sequence = 1});
  append(bytes, ResponseHeader{.error = error, .sequence = 2});
  append(bytes, trace);
  OneShotServer server(bytes, SIZE_MAX);
  std::vector<std::string> arguments{"-rpc-addr=" + server.address()};
  arguments.insert(arguments.end(), more.begin(), more.end());
  return run_command(trace_command(), arguments);
}

MemberDelivery delivery_report(const std::string& member, std::int64_t age_us,
                               const std::string& source) {
  return {.member = member,
          .received = true,
          .age_us = age_us,
          .within_us = 400,
          .source = source,
          .hops = 2,
          .copies = 1,
          .ids = 10,
          .served = source == "asked" ? std::uint8_t{0} : std::uint8_t{3},
          .sent = 5};
}

const EventTrace deploy{.events = {{.name = "deploy",
                                    .time = 41,
                                    .payload_bytes = 57,
                                    .gossip = "auto",
                                    .own = delivery_report("a", 12'398'000, "push")}},
                        .members = 1'000,
                        .asked = 5,
                        .reports = {delivery_report("web-3", 12'400'000, "sent"),
                                    delivery_report("b", 12'397'000, "asked"),
                                    delivery_report("c", 12'350'000, "asked"),
                                    {.member = "d", .received = false}}};

TEST(TraceCommand, SummarizesDeliveryReports) {
  const Outcome outcome = shown(deploy, "", {"deploy"});
  EXPECT_EQ(outcome.status, 0);
  EXPECT_EQ(outcome.out,
            "event deploy, time 41, 57 bytes, auto, sent 12.4 s ago by web-3\n"
            "queried 6 of 1 000 members: 4 received it, 1 with no record, 1 did not respond\n"
            "no record        d (joined later, or record expired)\n"
            "\n"
            "latency          p50 3.0 ms   p90 50 ms   p99 50 ms   max 50 ms   "
            "(uncertainty 0.4 ms)\n"
            "received via     asked: 2, push: 1\n"
            "hops             mean 2.00, max 2\n"
            "copies received  mean 1.00, max 1\n"
            "ids received     mean 10.0, max 10\n"
            "pushed           mean 5.00, max 5\n"
            "sent on request  mean 1.50, max 3\n");
}

TEST(TraceCommand, ListsRecentEventsIfNoNameIsGiven) {
  EXPECT_EQ(shown(deploy, "", {}).out,
            "deploy  time 41  57 bytes  auto  12.4 s ago  push  copies 1  ids 10\n");
  EXPECT_EQ(shown({}, "", {}).out, "no recent events\n");
}

TEST(TraceCommand, PrintsJson) {
  const auto json = nlohmann::json::parse(shown(deploy, "", {"-format=json", "deploy"}).out);
  EXPECT_EQ(json["events"][0]["name"], "deploy");
  EXPECT_EQ(json["asked"], 5);
  EXPECT_EQ(json["reports"][1]["age_us"], 12'397'000);
  EXPECT_EQ(json["reports"][3], (nlohmann::json{{"member", "d"}, {"received", false}}));
}

TEST(TraceCommand, ReportsUnknownEventAndInvalidArguments) {
  EXPECT_EQ(shown({}, "no recent event has the name \"x\"", {"x"}).err,
            "Error tracing the event: no recent event has the name \"x\"\n");
  EXPECT_EQ(run_command(trace_command(), {"a", "b"}).status, 1);
  for (const char* const sample : {"-sample=0", "-sample=251"}) {
    EXPECT_TRUE(run_command(trace_command(), {sample, "a"})
                    .err.starts_with("-sample must be between 1 and 250."));
  }
}

}  // namespace
}  // namespace starling::agent::cli
