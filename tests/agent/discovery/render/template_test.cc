#include "agent/discovery/render/template.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

const std::vector<ServedInstance> two_instances{{.name = "a",
                                                 .address = "10.0.0.1",
                                                 .port = 8080,
                                                 .tags = {{"zone", "x"}, {"svc.web", "8080"}}},
                                                {.name = "b", .address = "[::1]", .tags = {}}};

TEST(Template, ListsInstances) {
  EXPECT_EQ(render_template(
                "{{#instances}}server {{address}}{{#port}}:{{port}}{{/port}};\n{{/instances}}",
                {{"web", two_instances}}),
            "server 10.0.0.1:8080;\nserver [::1];\n");
  EXPECT_EQ(render_template(
                "{{service}} {{count}}: {{#instances}}{{name}}{{^last}}, {{/last}}{{/instances}}",
                {{"web", two_instances}}),
            "web 2: a, b");
  EXPECT_EQ(render_template("{{#instances}}{{tags.zone}}{{tags.svc_web}} {{/instances}}",
                            {{"web", two_instances}}),
            "x8080  ");
  EXPECT_EQ(render_template("{{^instances}}none{{/instances}}", {{"web", {}}}), "none");
}

// Member names are arbitrary, and the output is a program's configuration.
TEST(Template, UntrustedNamesCannotInjectDirectives) {
  const std::string hostile = "a;}\n server 6.6.6.6; {{service}} \"'$`\\#&\xff";
  const ServedInstance instance{
      .name = hostile, .address = "10.0.0.1", .tags = {{"zone", hostile}}};
  for (const std::string name : {"{{name}}", "{{{name}}}", "{{&name}}", "{{tags.zone}}"}) {
    const auto text =
        render_template("{{#instances}}" + name + "{{/instances}}", {{"web", {instance}}});
    ASSERT_TRUE(text);
    EXPECT_EQ(*text, sanitize_for_template(hostile));
    EXPECT_EQ(text->find_first_of(";{} \n\"'$`\\#&\xff"), std::string::npos) << *text;
  }
  EXPECT_EQ(sanitize_for_template("web-1.example_2"), "web-1.example_2");
}

TEST(Template, ReportsInvalidTemplate) {
  const auto text = render_template("{{#instances}}", {{"web", two_instances}});
  ASSERT_FALSE(text);
  EXPECT_NE(text.error(), "");
}

TEST(Template, RefusesNamesOutsideTheirScopeEvenInAnEmptySection) {
  for (const char* const text :
       {"{{address}}", "{{#instances}}{{adress}}{{/instances}}", "{{>file}}",
        "{{by_name.api.count}}", "{{#instances}}{{tags.my-zone}}{{/instances}}"})
    EXPECT_FALSE(render_template(text, {{"web", {}}})) << text;
}

TEST(Template, SelectsAServiceByName) {
  EXPECT_EQ(
      render_template(
          "{{by_name.api.count}} {{#by_name.web.instances}}{{name}}{{/by_name.web.instances}}",
          {{"api", {}}, {"web", two_instances}}),
      "0 ab");
}

}  // namespace
}  // namespace starling::agent
