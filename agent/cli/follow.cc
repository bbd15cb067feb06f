#include <climits>

#include "agent/base/event_loop.h"
#include "agent/cli/command.h"
#include "agent/cli/interrupt.h"
#include "agent/cli/json_text.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

// A commit costs a journal write, so a batch of lines shares one.
constexpr Duration commit_interval = std::chrono::milliseconds(200);
// A commit that fails may have blocked the output for seconds.
constexpr Duration commit_retry_interval = std::chrono::seconds(2);

struct FollowFlags {
  RpcFlags rpc;
  FormatFlag format;
  FollowRequest request;
  std::optional<int> count;
  bool progress = false;
  FlagSet flags() {
    FlagSet set;
    set.text({"after", "cursor",
              "Start after this id or cursor, or with the oldest retained\n"
              "event if it is 'oldest'. Default: the next event."},
             request.after);
    set.text({"consumer", "name",
              "Resume where this named consumer stopped, at any agent, and\n"
              "commit the printed total order events under this name.\n"
              "-after applies only to a new name."},
             request.consumer);
    set.boolean({"total-only", "", "Omit events in FIFO, causal and time order."},
                request.total_only);
    set.boolean({"progress", "", "Also print the cursor when it changes without an event."},
                progress);
    set.integer({"count", "N",
                 "Exit after N events and gaps. Default: run until\n"
                 "interrupted."},
                count);
    set.boolean({"optimistic", "",
                 "Also show events that are not yet sequenced. Each line\n"
                 "then begins with tentative, confirmed or void."},
                request.optimistic);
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
      "  gap. Runs until interrupted. To resume, pass the last line's cursor to\n"
      "  -after. It is the id, unless the line has a separate cursor in JSON format.\n",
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
  if (text("event") == "progress") {
    out << "progress: " << text("cursor") << "\n";
    return;
  }
  if (text("event") == "gap") {
    out << topic << "gap: events";
    if (!text("sender").empty()) out << " of " << text("sender");
    if (!text("id").empty()) out << " after " << text("after") << " up to " << text("id");
    out << " are lost" << (text("missed") == "0" ? "" : " (at most " + text("missed") + ")")
        << "\n";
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

void show_json(nlohmann::ordered_json event, std::ostream& out) {
  const auto payload = event.find("payload");
  if (payload != event.end() && payload->is_string() &&
      !is_utf8(payload->get_ref<const std::string&>())) {
    event["payload_base64"] = base64_encode(payload->get<std::string>());
    event.erase("payload");
  }
  print_json(out, event);
}

// Commits a named consumer's cursor. It has its own connection, on which no records precede the
// response. Without a connection it does nothing.
struct Committer {
  std::optional<RpcClient> client = {};
  CommitRequest request;  // the cursor is empty unless it awaits a commit
  Instant due{};

  bool pending() const { return client && !request.cursor.empty(); }
  bool commit(Console& console) {
    if (!pending()) return true;
    const auto done = client->call(request);
    due = EventLoop::now() + (done ? commit_interval : commit_retry_interval);
    if (done) {
      request.cursor.clear();
    } else {
      console.err << "Failed to commit the cursor: cursor=" << printable(request.cursor)
                  << " error=" << printable(done.error().text) << "\n";
    }
    return done.has_value();
  }
};

// Returns the exit status.
int show_records(RpcClient& client, const FollowFlags& options, int interrupt, Committer& committer,
                 Console& console) {
  for (int shown = 0; shown < options.count.value_or(INT_MAX);) {
    if (committer.pending()) {
      const Duration left = committer.due - EventLoop::now();
      if (left <= Duration::zero() || !client.has_input(left)) committer.commit(console);
    }
    const auto record = client.next_record(interrupt);
    if (!record) return console.fail("the agent has exited or crashed");
    if (!*record) return 0;
    const auto read = record_json((*record)->body);
    if (!read) continue;
    const nlohmann::ordered_json event = lower_keys(*read);
    const auto text = [&](const char* key) {
      return event.contains(key) && event[key].is_string() ? event[key].get<std::string>() : "";
    };
    const bool progress = text("event") == "progress";
    if (!progress || options.progress) {
      if (options.format.json()) {
        show_json(event, console.out);
      } else {
        show_line(event, options.request.topic.empty(), options.request.optimistic, console.out);
      }
      if (!console.out.flush()) return 1;
    }
    committer.request.cursor = text(event.contains("cursor") ? "cursor" : "id");
    if (options.count && !progress) ++shown;
  }
  return 0;
}

int run_follow(std::span<const std::string> arguments, Console& console) {
  FollowFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, follow_help(), console);
  if (!positional) return positional.error();
  if (positional->size() > 1)
    return refuse("At most one topic can be given.", follow_help(), console);
  if (!positional->empty()) options.request.topic = positional->front();
  if (const auto valid = subscription_of(options.request); !valid) {
    return console.fail("-after: " + valid.error());
  }
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  Committer committer{.request = {.consumer = options.request.consumer}};
  if (!options.request.consumer.empty()) {
    committer.client = connect(options.rpc, console);
    if (!committer.client) return 1;
  }
  const InterruptDescriptor interrupt;
  if (const auto begun = client->follow(options.request); !begun) {
    return console.fail("Error following: " + begun.error());
  }
  const int status = show_records(*client, options, interrupt.descriptor(), committer, console);
  return committer.commit(console) ? status : 1;
}

}  // namespace

Command follow_command() {
  return {"follow", "Show ordered events as they are delivered", follow_help(), run_follow};
}

}  // namespace starling::agent::cli
