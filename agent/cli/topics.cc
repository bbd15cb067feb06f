#include "agent/cli/columns.h"
#include "agent/cli/command.h"

namespace starling::agent::cli {
namespace {

struct TopicsFlags {
  RpcFlags rpc;
  FormatFlag format;
  std::optional<std::string> skip;
  FlagSet flags() {
    FlagSet set;
    set.text({"skip", "topic",
              "Skip the missing events that block this total order topic.\n"
              "Subscribers receive a gap."},
             skip);
    format.define(set);
    rpc.define(set);
    return set;
  }
};

Help topics_help() {
  TopicsFlags options;
  return help_text("topics [options]",
                   "  Lists the topics of ordered events that this agent knows, with the last id,\n"
                   "  the number of delivered events and gaps, and any held-back events.\n",
                   options.flags());
}

std::string of(const Tags& topic, const std::string& key) {
  const auto found = topic.find(key);
  return found == topic.end() ? "" : found->second;
}

int run_topics(std::span<const std::string> arguments, Console& console) {
  TopicsFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, topics_help(), console);
  if (!positional) return positional.error();
  if (!positional->empty()) return refuse("topics takes no arguments", topics_help(), console);
  if (const auto error = options.format.validate()) return console.fail(*error);
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  const auto topics = client->topics({.skip = options.skip});
  if (!topics) return console.fail("Error listing topics: " + topics.error());
  if (options.format.json()) {
    nlohmann::ordered_json shown = nlohmann::ordered_json::array();
    for (const auto& [name, topic] : *topics) {
      const auto number = [&](const std::string& key) {
        return std::strtoull(of(topic, key).c_str(), nullptr, 10);
      };
      shown.push_back({{"topic", name},
                       {"last", number("last")},
                       {"events", number("events")},
                       {"gaps", number("gaps")},
                       {"held_back", number("held_back")},
                       {"sequencer", of(topic, "sequencer")},
                       {"waiting_for", of(topic, "waiting_for")}});
    }
    print_json(console.out, shown);
    return 0;
  }
  if (topics->empty()) console.out << "No ordered events yet.\n";
  Columns rows;
  for (const auto& [name, topic] : *topics) {
    const std::string held = of(topic, "held_back");
    const std::string waits = of(topic, "waiting_for");
    std::string state =
        held == "0" ? "" : held + " held back" + (waits.empty() ? "" : ", waiting for " + waits);
    if (const std::string sequencer = of(topic, "sequencer"); !sequencer.empty()) {
      state += (state.empty() ? "ordered by " : "; ordered by ") + sequencer;
    }
    rows.add({{name.empty() ? "(no name)" : name},
              {"last " + of(topic, "last")},
              {of(topic, "events") + " events"},
              {of(topic, "gaps") + " gaps"},
              {state}});
  }
  if (!topics->empty()) {
    rows.print(console.out, console.colored);
    console.out << "\n";
  }
  return 0;
}

}  // namespace

Command topics_command() {
  return {"topics", "List topics of ordered events", topics_help(), run_topics};
}

}  // namespace starling::agent::cli
