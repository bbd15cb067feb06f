#include "agent/host/join_commands.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

Lookup::Answer discovered_by(const std::string& command,
                             Duration time_limit = std::chrono::minutes(1)) {
  EventLoop loop;
  Log log(LogLevel::err, [](std::string_view) {});
  Resolver resolver(loop);
  JoinCommands join_commands(loop, log, time_limit);
  const std::vector<std::string> targets{"exec=" + command};
  join_commands.allow(targets);
  Lookup::Answer result;
  const auto done = [&](const Lookup::Answer& answer) {
    result = answer;
    loop.stop();
  };
  join_commands.resolve({.target = targets.front(), .default_port = 7946, .done = done}, resolver);
  loop.run();
  return result;
}

TEST(JoinCommands, ResolvesDistinctAddressesAndIgnoresStandardError) {
  const auto found = discovered_by("seq 100000 >&2; printf '10.0.0.1\\t[::1]:9\\r\\n10.0.0.1'");
  ASSERT_TRUE(found) << found.error();
  EXPECT_EQ(found->endpoints, (std::vector<Endpoint>{{IpAddress::v4(10, 0, 0, 1), 7946},
                                                     {*io::parse_address("::1"), 9}}));
}

TEST(JoinCommands, SamplesALongList) {
  const std::string command = "seq -f 10.0.0.%g 250";
  const std::vector<Endpoint> sample = discovered_by(command).value().endpoints;
  EXPECT_EQ(sample.size(), JoinCommands::addresses_max);
  EXPECT_NE(sample, discovered_by(command).value().endpoints);
}

TEST(JoinCommands, ErrorsNameTheCause) {
  EXPECT_EQ(discovered_by("echo 10.0.0.1; echo denied >&2; exit 3").error(),
            "command failed: exit status 3: stderr=\"denied\"");
  EXPECT_EQ(discovered_by("sleep 60", std::chrono::milliseconds(50)).error(),
            "command timed out after 50ms");
  EXPECT_TRUE(discovered_by("yes 10.0.0.1 | head -n 40000").error().contains("more than 262144"));
  EXPECT_TRUE(discovered_by("echo '{}'").error().starts_with("command printed \"{}\""));
  EXPECT_FALSE(parse_join_output("exec=/reboot"));
}

}  // namespace
}  // namespace starling::agent
