#include "agent/cli/columns.h"
#include "agent/cli/command.h"

namespace starling::agent::cli {
namespace {

struct TopicsFlags {
  RpcFlags rpc;
  FormatFlag format;
  std::optional<std::string> skip, delete_consumer;
  FlagSet flags() {
    FlagSet set;
    set.text({"skip", "topic",
              "Skip the missing events that block this total order topic.\n"
              "Subscribers receive a gap."},
             skip);
    set.text({"delete-consumer", "name",
              "Delete the committed cursor of this named consumer, or\nrelease a retired "
              "sequencer's topics with prefix:PREFIX."},
             delete_consumer);
    format.define(set);
    rpc.define(set);
    return set;
  }
};

Help topics_help() {
  TopicsFlags options;
  return help_text("topics [options]",
                   "  Lists the sequencer groups and the topics of ordered events that this agent\n"
                   "  knows. A serving sequencer also lists the named consumers and their lag.\n",
                   options.flags());
}

void show_topics_json(const TopicsResponse& status, std::ostream& out) {
  using Json = nlohmann::ordered_json;
  Json groups = Json::array(), topics = Json::array(), consumers = Json::array();
  for (const TopicsResponse::Group& group : status.groups) {
    groups.push_back({{"topics", group.topics}, {"leader", group.leader}, {"head", group.head}});
  }
  for (const order::OrderStatus::Topic& topic : status.topics) {
    topics.push_back({{"topic", topic.name},
                      {"last", topic.last},
                      {"events", topic.events},
                      {"sequencer", topic.sequencer}});
  }
  for (const TopicsResponse::Consumer& each : status.consumers) {
    consumers.push_back({{"name", each.name}, {"position", each.position}, {"lag", each.lag}});
  }
  print_json(out, {{"groups", groups},
                   {"topics", topics},
                   {"consumers", consumers},
                   {"held_back", status.held_back},
                   {"waiting", status.waiting},
                   {"gaps", status.gaps},
                   {"local_consumers", status.local_consumers},
                   {"local_lag", status.local_lag}});
}

void show_topics(const TopicsResponse& status, Console& console) {
  Columns rows;
  for (const TopicsResponse::Group& group : status.groups) {
    rows.add({{"group"},
              {group.topics},
              {"head " + group.head},
              {group.leader.empty() ? "no leader" : "leader " + group.leader}});
  }
  for (const order::OrderStatus::Topic& topic : status.topics) {
    rows.add({{"topic"},
              {topic.name.empty() ? "(no name)" : topic.name},
              {"last " + topic.last},
              {std::to_string(topic.events) + " events" +
               (topic.sequencer.empty() ? "" : ", sequencer " + topic.sequencer)}});
  }
  for (const TopicsResponse::Consumer& each : status.consumers) {
    rows.add(
        {{"consumer"}, {each.name}, {"at " + each.position}, {"lag " + std::to_string(each.lag)}});
  }
  if (status.groups.empty() && status.topics.empty()) console.out << "No ordered events yet.";
  rows.print(console.out, console.colored);
  console.out << "\nThis agent: " << status.local_consumers << " consumers, largest lag "
              << status.local_lag << ", " << status.waiting << " waiting for a journal, "
              << status.held_back << " events held back, " << status.gaps << " gaps\n";
}

int run_topics(std::span<const std::string> arguments, Console& console) {
  TopicsFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, topics_help(), console);
  if (!positional) return positional.error();
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  if (options.delete_consumer) {
    const auto deleted =
        client->call(CommitRequest{.consumer = *options.delete_consumer, .remove = true});
    if (!deleted) return console.fail("Error deleting the consumer: " + deleted.error().text);
  }
  const auto topics = client->call(TopicsRequest{.skip = options.skip});
  if (!topics) return console.fail("Error listing topics: " + topics.error().text);
  if (options.format.json()) {
    show_topics_json(*topics, console.out);
  } else {
    show_topics(*topics, console);
  }
  return 0;
}

}  // namespace

Command topics_command() {
  return {"topics", "List topics of ordered events", topics_help(), run_topics};
}

}  // namespace starling::agent::cli
