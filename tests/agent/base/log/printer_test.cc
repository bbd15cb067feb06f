#include "agent/base/log/printer.h"

#include <sstream>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace starling::agent {
namespace {

TEST(Printer, TextHasSerfsPrefixes) {
  std::ostringstream out;
  Printer printer(out, false);
  printer.err("failed");
  printer.info("");
  printer.detail("name");
  printer.verbatim(LogLevel::info, "a\nb\n");
  EXPECT_EQ(out.str(), "==> failed\n\n    name\na\nb\n");
}

TEST(Printer, JsonPrintsOneRecordPerLogLineAtTheThreshold) {
  std::ostringstream out;
  Printer printer(out, true);
  Log log(LogLevel::warn, printer.sink());
  printer.attach(log);
  log.info("agent: below the threshold");
  log.err("agent.rpc: name: {}", "\"\n\xff");
  log.open_gate();
  printer.info("");
  const auto record = nlohmann::json::parse(out.str());
  EXPECT_EQ(record.at("@level"), "error");
  EXPECT_EQ(record.at("@module"), "agent.rpc");
  EXPECT_EQ(record.at("@message"), "name: \"\n\t\\xff");
}

TEST(Printer, JsonSplitsVerbatimLines) {
  std::stringstream out;
  Printer(out, true).verbatim(LogLevel::info, "a\nb\n");
  std::string messages;
  for (std::string line; std::getline(out, line);) {
    messages += nlohmann::json::parse(line).at("@message").get<std::string>() + ";";
  }
  EXPECT_EQ(messages, "a;b;");
}

}  // namespace
}  // namespace starling::agent
