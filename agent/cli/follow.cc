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
  bool early = false;
  FlagSet flags() {
    FlagSet set;
    set.text({"after", "id",
              "Begin behind the event with this id; 1: with all that the\n"
              "agent remembers."},
             after);
    set.integer({"count", "N", "End after so many lines. Default: when interrupted."}, count);
    set.boolean({"early", "",
                 "Also show events that wait for their sequencer. Each line\n"
                 "then begins with tentative, confirmed or void."},
                early);
    format.define(set);
    rpc.define(set);
    return set;
  }
};

Help follow_help() {
  FollowFlags options;
  return help_text("follow [options] [topic]",
                   "  Shows ordered events as they are delivered, one on a line: id, sender,\n"
                   "  name, payload. Without a topic those of all topics. Events that nobody\n"
                   "  has any more are announced as a gap. Until interrupted.\n",
                   options.flags());
}

void show_line(const nlohmann::ordered_json& event, bool all_topics, bool early,
               std::ostream& out) {
  // An empty payload is nil.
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
  if (early) out << (text("event") == "ordered" ? "confirmed" : text("event")) << "  ";
  out << topic << text("id") << "  " << text("sender") << "  " << text("name");
  if (const std::string payload = text("payload"); !payload.empty()) out << "  " << payload;
  if (early && !text("early").empty()) out << "  (was " << text("early") << ")";
  if (text("late") == "true") out << "  (late)";
  out << "\n";
}

// The keys of our own commands are in lower case.
nlohmann::ordered_json lower_keys(const nlohmann::ordered_json& record) {
  nlohmann::ordered_json lower;
  for (const auto& [key, value] : record.items()) lower[to_lower(key)] = value;
  return lower;
}

int run_follow(std::span<const std::string> arguments, Console& console) {
  FollowFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, follow_help(), console);
  if (!positional) return positional.error();
  if (positional->size() > 1)
    return refuse("There is one topic at most, and options come before it.", follow_help(),
                  console);
  if (const auto problem = options.format.problem()) return console.fail(*problem);
  FollowRequest request{.topic = positional->empty() ? "" : positional->front(),
                        .early = options.early};
  if (!options.after.empty()) {
    const auto [end, error] = std::from_chars(
        options.after.data(), options.after.data() + options.after.size(), request.after);
    if (error != std::errc() || end != options.after.data() + options.after.size()) {
      return console.fail("-after wants the id of an event, a number");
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
      show_line(event, request.topic.empty(), options.early, console.out);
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
