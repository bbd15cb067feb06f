#include "agent/config/services.h"

#include <gtest/gtest.h>

#include "agent/config/file.h"
#include "agent/config/tag_space.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

std::string validate(std::string_view text) {
  const auto service = read_service(text);
  return service ? "" : service.error();
}

Tags service_tags(const std::vector<std::string>& texts) {
  Config config;
  config.services = texts;
  return publish_tags({}, initial_states(config), config).value().tags;
}

TEST(Services, ParsesNameAndPort) {
  EXPECT_EQ(service_tags({"Web:8080", "web:[fd00::1]:81"}),
            (Tags{{"svc.web", "8080"}, {"svc.web.web-81", "[fd00::1]:81"}}));
}

TEST(Services, ParsesConsulsSpellingsWithConsulsDefaults) {
  const std::string text =
      R"({"Name": "db", "ID": "db:1", "Port": 5432, "Address": "", "Tags": ["a b"], "Meta": {"k": "v"},
    "Checks": [{"HTTP": "https://a", "TLSSkipVerify": true}, {"Args": ["a"], "CheckID": "b"}]})";
  const auto service = read_service(text);
  ASSERT_TRUE(service) << service.error();
  EXPECT_TRUE(service->checks.at(0).http.tls_skip_verify);
  EXPECT_EQ(service->checks.at(0).timeout, 10s);
  EXPECT_EQ(service->checks.at(1).timeout, 30s);
  EXPECT_EQ(service_tags({text}), (Tags{{"svc.db.db:1", "5432,a%20b,@k=v down"}}));
}

TEST(Services, FileAcceptsStringsAndObjects) {
  const auto config = decode_config(R"({"services": ["a:1", {"name": "b", "port": 2}]})");
  ASSERT_TRUE(config) << config.error();
  const auto services = read_services(config->values.services);
  ASSERT_TRUE(services) << services.error();
  EXPECT_EQ(service_tags(config->values.services), (Tags{{"svc.a", "1"}, {"svc.b", "2"}}));
  EXPECT_FALSE(decode_config(R"({"services": [80]})"));
  EXPECT_FALSE(decode_config(R"({"retry_join": [{"name": "b"}]})"));
}

TEST(Services, RejectsInvalidServices) {
  EXPECT_EQ(validate("web"), "Invalid service web: a port is required, as in web:8080");
  for (const std::string_view text :
       {"", ":", "web:", "web:0", "web:99999", "we b:80", ":80", "a.b:80", "{", "{}",
        R"({"name": "a", "port": "80"})", R"({"name": "a", "port": 80, "x": 1})",
        R"({"name": "a", "port": 80, "check": {}})",
        R"({"name": "a", "port": 80, "check": {"http": "127.0.0.1"}})",
        R"({"name": "a", "port": 80, "check": {"tcp": "127.0.0.1"}})",
        R"({"name": "a", "port": 80, "check": {"tcp": "a:1", "script": "true"}})",
        R"({"name": "a", "port": 80, "check": {"script": "true", "interval": 5}})",
        R"({"name": "a", "port": 80, "check": {"script": "true", "interval": "1ms"}})",
        R"({"name": "a", "port": 80, "check": {"script": "true", "rise": 0}})"}) {
    EXPECT_NE(validate(text), "") << text;
  }
  EXPECT_FALSE(read_services(std::vector<std::string>{"a:1", "A:1"}));
  std::vector<std::string> many;
  for (std::size_t i = 0; i <= own_services_max; ++i)
    many.push_back("s" + std::to_string(i) + ":1");
  EXPECT_FALSE(read_services(many));
  many.pop_back();
  EXPECT_TRUE(read_services(many));
}

TEST(Services, CheckErrorsNameTheProblemWithoutQuotingValues) {
  const Tags errors{
      {R"("grpc": "secret")", "grpc_health_probe"},
      {R"("h2ping": "secret")", "unsupported check field"},
      {R"("ttl": "1s", "interval": "1s")", "no field interval"},
      {R"("args": "secret")", "list of strings"},
      {R"("tcp": "a:1", "body": "secret")", "need an http check"},
      {R"("http": "http://a", "header": {"A": "secret"})", "must have the form"},
      {R"("http": "http://a", "header": {"A": ["secret\r\nB: c"]})", "control character"},
      {R"("http": "http://a", "method": "GET /")", "method must be"},
      {R"("http": "http://a", "tls_skip_verify": 1)", "true or false"},
      {R"("http": "http://a", "cert_file": "a")", "set together"},
      {R"("http": "http://a", "ca_file": "/nonexistent")", "not readable"}};
  for (const auto& [fields, expected] : errors) {
    const std::vector<std::string> texts{R"({"name": "a", "port": 1, "check": {)" + fields + "}}"};
    const std::string error = validate_services(texts).value_or("");
    EXPECT_TRUE(error.contains(expected) && !error.contains("secret")) << fields << ": " << error;
  }
}

}  // namespace
}  // namespace starling::agent
