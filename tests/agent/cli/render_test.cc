#include "tests/agent/cli/replay.h"

#include "io/storage/text_file.h"
#include "node/member/mirror/tag_sets.h"

namespace starling::agent::cli {
namespace {

// Runs `render` against a fake agent. The first list holds the members with the tag svc.web, the
// second those with the role.
Outcome render(std::vector<std::vector<MemberView>> lists, std::vector<std::string> arguments) {
  lists.emplace_back();  // the members with a tag svc.web.ID
  std::string responses;
  append(responses, ResponseHeader{.error = "", .sequence = 1});
  append(responses, ResponseHeader{.error = "", .sequence = 2});
  append_stats(responses, {});
  for (std::uint64_t i = 0; i < lists.size(); ++i) {
    append(responses, ResponseHeader{.error = "", .sequence = i + 3});
    append_members_header(responses, lists[i].size());
    for (const MemberView& member : lists[i]) append(responses, member);
  }
  OneShotServer server(responses, SIZE_MAX);
  arguments.push_back("-rpc-addr=" + server.address());
  return run_command(render_command(), arguments);
}

TEST(RenderCommand, RendersInstancesThatAreUp) {
  const std::string directory = ::testing::TempDir() + "render-" + std::to_string(getpid());
  const std::string template_path = directory + ".mustache", out_path = directory + ".conf";
  std::ofstream(template_path)
      << "{{#instances}}{{name}} {{address}}{{#port}}:{{port}}{{/port}};{{/instances}}";
  const std::string up = encode_tags({{"svc.web", "8080"}}),
                    down = encode_tags({{"svc.web", "8080 down"}, {"role", "web"}}),
                    role = encode_tags({{"role", "web"}});
  const auto member = [](std::string_view name, std::string_view tags) {
    return MemberView{.name = name,
                      .endpoint = {IpAddress::v4(10, 0, 0, 1), 7946},
                      .status = MemberStatus::alive,
                      .tags = tags};
  };
  const std::vector<std::string> arguments{"-service=web", "-template=" + template_path,
                                           "-out=" + out_path, "-once"};
  const Outcome outcome = render({{member("b", up), member("a", up), member("c", down)},
                                  {member("c", down), member("d", role)}},
                                 arguments);
  EXPECT_EQ(outcome.status, 0) << outcome.out << outcome.err;
  EXPECT_EQ(io::read_text_file(out_path), "a 10.0.0.1:8080;b 10.0.0.1:8080;d 10.0.0.1;");

  // Service names are case-insensitive.
  std::vector<std::string> capitals = arguments;
  capitals.front() = "-service=WEB";
  EXPECT_EQ(render({{member("b", up), member("c", down)}, {}}, capitals).status, 0);
  EXPECT_EQ(io::read_text_file(out_path), "b 10.0.0.1:8080;");
  std::vector<std::string> more_tags = arguments;
  more_tags.insert(more_tags.end(), {"-service-tag=app", "-service-tag=role"});
  EXPECT_EQ(render({{member("a", up)}, {}, {member("d", role)}}, more_tags).status, 0);

  // A partition must not take a site down.
  const Outcome empty = render({{}, {}}, arguments);
  EXPECT_EQ(empty.status, 1);
  EXPECT_NE(empty.err.find("unchanged (see -allow-empty)"), std::string::npos) << empty.err;
  EXPECT_EQ(io::read_text_file(out_path), "a 10.0.0.1:8080;d 10.0.0.1;");
  std::remove(template_path.c_str());
  std::remove(out_path.c_str());
}

TEST(RenderCommand, ExampleInHelpSkipsInstancesWithoutPort) {
  const Outcome help = run_command(render_command(), {"-help"});
  EXPECT_TRUE((help.out + help.err).contains("{{#port}}server {{address}}:{{port}};{{/port}}"));
}

TEST(RenderCommand, RejectsMissingOrInvalidFlags) {
  EXPECT_EQ(run_command(render_command(), {"-service=web"}).status, 1);
  const std::vector<std::string> enough{"-service=we b", "-template=t", "-out=o"};
  EXPECT_TRUE(run_command(render_command(), enough).err.starts_with("Invalid service name"));
  EXPECT_TRUE(run_command(render_command(), {"-service=web", "-template=t", "-out=o", "-wait=1s"})
                  .err.starts_with("-wait: expected MIN:MAX"));
}

}  // namespace
}  // namespace starling::agent::cli
