#include "agent/host/backbone.h"

#include "tests/agent/running_agent.h"

namespace starling::agent {
namespace {

TEST(Backbone, HoldsItsPortOnlyWhileItRuns) {
  Config config{{.node_name = "a", .bind = "127.0.0.1:0"}};
  config.cell = "east";
  const Endpoint bind{IpAddress::v4(127, 0, 0, 1), 65'000};
  EventLoop loop;
  Log log(LogLevel::err, [](std::string_view) {});
  const Backbone backbone({config, loop, log, bind});
  auto runner =
      backbone.start(*engine_options({.config = config, .files = {}, .advertise = bind}), {})
          .value();
  const MembersMirror& members = runner->member().mirror();
  for (int turn = 0; turn < 3'000 && members.size() == 0; ++turn)
    loop.run_once(std::chrono::milliseconds(20));
  config.backbone_port = members.find("a").value().endpoint.port;
  EXPECT_FALSE(backbone.check_port());
  runner.reset();
  EXPECT_TRUE(backbone.check_port());
  config = {};  // the default port would exceed 65535
  EXPECT_FALSE(backbone.check_port());
}

}  // namespace
}  // namespace starling::agent
