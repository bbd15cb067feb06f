#include <charconv>
#include <climits>

#include "agent/base/go_text.h"
#include "agent/cli/command.h"
#include "agent/cli/interrupt.h"
#include "agent/cli/json_text.h"

namespace starling::agent::cli {
namespace {

struct FollowFlags {
  RpcFlags rpc;
  FormatFlag format;
  std::string after;
  std::optional<int> count;
  bool optimistic = false;
  FlagSet flags() {
    FlagSet set;
    set.text({"after", "id",
              "Start after the event with this id. Use 1 to replay all\n"
              "events that the agent has retained."},
             after);
    set.integer({"count", "N", "Exit after N lines. Default: run until interrupted."}, count);
    set.boolean({"optimistic", "",
                 "Also show events that are not yet sequenced. Each line\n"
                 "then begins with tentative, confirmed or void."},
                optimistic);
    format.define(set);
    rpc.define(set);
    return set;
  }
};

Help follow_help() {
  FollowFlags options;
  return help_text(
      "follow [options] [topic]",
      "  Prints ordered events as they are delivered, one per line: id, sender, name,\n"
      "  payload. Without a topic, prints all topics. Lost events are reported as a\n"
      "  gap. Runs until interrupted.\n",
      options.flags());
}

void show_line(const nlohmann::ordered_json& event, bool all_topics, bool optimistic,
               std::ostream& out) {
  // An empty payload is encoded as nil.
  const auto text = [&](const char* key) {
    const auto found = event.find(key);
    if (found == event.end() || found->is_null()) return std::string();
    return printable(found->is_string() ? found->get<std::string>() : found->dump());
  };
  std::string topic;
  if (all_topics) topic = (text("topic").empty() ? "(no name)" : text("topic")) + "  ";
  if (text("event") == "gap") {
    const std::string sender = text("sender");
    out << topic << "gap: events" << (sender.empty() ? "" : " of " + sender) << " after "
        << text("after") << " and before " << text("before") << " are lost\n";
    return;
  }
  if (optimistic) out << (text("event") == "ordered" ? "confirmed" : text("event")) << "  ";
  out << topic << text("id") << "  " << text("sender") << "  " << text("name");
  if (const std::string payload = text("payload"); !payload.empty()) out << "  " << payload;
  if (optimistic && !text("tentative_id").empty()) out << "  (was " << text("tentative_id") << ")";
  if (text("late") == "true") out << "  (late)";
  out << "\n";
}

// Converts RPC field names to the lower-case JSON keys of starling's own commands.
nlohmann::ordered_json lower_keys(const nlohmann::ordered_json& record) {
  nlohmann::ordered_json lower;
  for (const auto& [key, value] : record.items()) {
    lower[key == "TentativeId" ? std::string("tentative_id") : to_lower(key)] = value;
  }
  return lower;
}

int run_follow(std::span<const std::string> arguments, Console& console) {
  FollowFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, follow_help(), console);
  if (!positional) return positional.error();
  if (positional->size() > 1)
    return refuse("At most one topic can be given, and options must precede it.", follow_help(),
                  console);
  if (const auto error = options.format.validate()) return console.fail(*error);
  FollowRequest request{.topic = positional->empty() ? "" : positional->front(),
                        .optimistic = options.optimistic};
  if (!options.after.empty()) {
    const auto [end, error] = std::from_chars(
        options.after.data(), options.after.data() + options.after.size(), request.after);
    if (error != std::errc() || end != options.after.data() + options.after.size()) {
      return console.fail("-after must be a numeric event id");
    }
  }
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  const InterruptDescriptor interrupt;
  if (const auto begun = client->follow(request); !begun) {
    return console.fail("Error following: " + begun.error());
  }
  for (int line = 0; line < options.count.value_or(INT_MAX);) {
    const auto record = client->next_record(interrupt.descriptor());
    if (!record) return console.fail("the agent has exited or crashed");
    if (!*record) return 0;
    const auto read = record_json((*record)->body);
    if (!read) continue;
    const nlohmann::ordered_json event = lower_keys(*read);
    if (options.format.json()) {
      print_json(console.out, event);
    } else {
      show_line(event, request.topic.empty(), options.optimistic, console.out);
    }
    console.out.flush();
    if (options.count) ++line;
  }
  return 0;
}

}  // namespace

Command follow_command() {
  return {"follow", "Show ordered events as they are delivered", follow_help(), run_follow};
}

}  // namespace starling::agent::cli
