#include "node/member/mirror/tag_sets.h"
#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

TEST(ServicesCommand, ListsEachInstanceOnceWithItsState) {
  const std::string tags =
      encode_tags({{"role", "web"}, {"svc.web.a", "80"}, {"svc.web.b", "10.0.0.2:81 down tls"}});
  std::string responses;
  append(responses, ResponseHeader{.error = "", .sequence = 1});
  for (const std::uint64_t sequence : {2U, 3U}) {
    append(responses, ResponseHeader{.error = "", .sequence = sequence});
    append_members_header(responses, 1);
    append(responses, MemberView{.name = "m",
                                 .endpoint = {IpAddress::v4(10, 0, 0, 1), 7946},
                                 .status = MemberStatus::alive,
                                 .tags = tags});
  }
  OneShotServer server(responses, SIZE_MAX);
  EXPECT_EQ(run_command(services_command(), {"-rpc-addr=" + server.address()}).out,
            "web  m  a  10.0.0.1:80  up\nweb  m  b  10.0.0.2:81  down tls\n");
}

}  // namespace
}  // namespace starling::agent::cli
