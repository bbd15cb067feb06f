#include "lib/c/options.h"

#include <fstream>

#include "tests/lib/c/cluster.h"

namespace starling::test {
namespace {

std::string source_text(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(STARLING_SOURCE_DIR "/" + path).rdbuf();
  return text.str();
}

TEST(CapiOptions, ReferenceListsEachKeyAndWhetherTheAgentHasIt) {
  const std::string page = source_text("docs/reference/library.md");
  const std::string agent = source_text("agent/config/options.h");
  const std::size_t own = page.find("## Keys of the library only");
  for (const std::string_view option : capi::option_keys()) {
    const std::string key(option);
    const std::size_t listed = page.find("`" + key + "`");
    EXPECT_NE(listed, std::string::npos) << key;
    EXPECT_EQ(listed < own, agent.contains("\n    {\"" + key + "\",") ||
                                agent.contains("Option{\"" + key + "\",") ||
                                agent.contains("shared(\"" + key + "\","))
        << key;
  }
}

TEST_F(Cluster, ExtremeValueIsAnErrorOrYieldsAWorkingNode) {
  for (const std::string_view option : capi::option_keys()) {
    for (const char* value : {"", "0", "1", "-1", "255", "2147483647", "1ms", "8760h", "true"}) {
      SCOPED_TRACE(std::string(option) + "=" + value);
      const Config settings = config("a", 1);
      starling_config_set(settings.get(), option.data(), value);
      if (starling_footprint(settings.get()) == 0) continue;
      Program& a = start(1, settings);
      EXPECT_EQ(finish(a, starling_counters(a.node)).result, STARLING_OK);
    }
  }
}

}  // namespace
}  // namespace starling::test
