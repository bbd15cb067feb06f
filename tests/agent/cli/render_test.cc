#include "tests/agent/cli/agent_shell.h"

#include "io/storage/text_file.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent::cli {
namespace {

TEST(RenderCommand, RendersInstancesThatAreUp) {
  const test::TemporaryDirectory directory;
  const std::string template_path = directory.path("template"), out_path = directory.path("out");
  std::ofstream(template_path)
      << "{{#instances}}{{name}} {{address}}{{#port}}:{{port}}{{/port}};{{/instances}}";
  const AgentShell agent({"-service=web:80"});
  agent.out(host_command(), {"d", "-tag=role=web"});
  agent.out(host_command(), {"c", "-tag=role=web", "-tag=svc.web=80 down"});
  agent.out(host_command(), {"b", "-tag=app=web"});
  ASSERT_TRUE(agent.shows(members_command(), "app=web"));
  const auto with_files = [&](std::vector<std::string> flags) {
    flags.insert(flags.end(), {"-template=" + template_path, "-out=" + out_path, "-once"});
    return flags;
  };
  agent.out(render_command(), with_files({"-service=web"}));
  EXPECT_EQ(io::read_text_file(out_path), "a 127.0.0.1:80;d 127.0.0.1;");
  agent.out(render_command(),
            with_files({"-service=WEB", "-service-tag=app", "-service-tag=role"}));
  // A partition must not take a site down.
  EXPECT_TRUE(agent.err(render_command(), with_files({"-service=db"}))
                  .contains("unchanged (see -allow-empty)"));
  EXPECT_EQ(io::read_text_file(out_path), "a 127.0.0.1:80;b 127.0.0.1;d 127.0.0.1;");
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
