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
  Backbone backbone({config, loop, log, bind, [&] {
                       return engine_options({.config = config, .files = {}, .advertise = bind});
                     }});
  config.backbone_port = backbone.start({}, nullptr).value()->transport().bound().port;
  EXPECT_FALSE(backbone.check_port());
  backbone.stop_backbone();
  EXPECT_TRUE(backbone.check_port());
  config = {};  // the default port would exceed 65535
  EXPECT_FALSE(backbone.check_port());
}

}  // namespace
}  // namespace starling::agent
