#include "agent/base/durations.h"
#include "agent/base/go_text.h"
#include "agent/cli/command.h"
#include "agent/config/event_rules.h"

namespace starling::agent::cli {
namespace {

struct EventFlags {
  RpcFlags rpc;
  FormatFlag format;
  bool coalesce = true;
  std::string gossip;
  std::string order, topic;
  Duration timeout = std::chrono::seconds(5);
  bool fallback = false, early = false;
  FlagSet flags() {
    FlagSet set;
    set.text({"order", "order",
              "Deliver it in its place among other events: fifo, causal,\n"
              "time or total; see above."},
             order);
    set.text({"topic", "name", "Of an ordered event: topics never wait for each other."}, topic);
    set.duration({"timeout", "5s", "In total order: how long to wait for a sequencer."}, timeout);
    set.boolean({"fallback", "", "When none answers: send it in order of its sender."}, fallback);
    set.boolean({"early", "",
                 "Show it to those who follow with -early while the\n"
                 "sequencer still works on it."},
                early);
    set.text({"gossip", "rule",
              "When members stop passing it on; see above. Without it\n"
              "the agent's event_gossip decides."},
             gossip);
    set.boolean({"coalesce", "true",
                 "Of equally named events within a short time, handlers\n"
                 "may be shown only the last."},
                coalesce);
    format.define(set);
    rpc.define(set);
    return set;
  }
};

Help event_help() {
  EventFlags options;
  return help_text(
      "event [options] name [payload]",
      "  Sends a user event to all members. Whatever the rule, everybody gets it; the\n"
      "  rule decides how soon, and what it costs:\n\n"
      "    auto              once for each member, in hundredths of a second\n"
      "    hops[:HOPS]       fastest, also between continents, for ten copies\n"
      "    count             as Serf does, 16 to 28 copies\n"
      "    saturate[:TIMES]  until others have said it again so often\n"
      "    decay[:CHANCE]    with a chance that falls, such as 0.8\n"
      "    compare[:ROUNDS]  by id, until nobody asks for so many rounds\n"
      "    digest[:ROUNDS]   by checksum, until all agree for so many rounds\n\n"
      "  Events come in any order, unless one is asked for:\n\n"
      "    fifo              as this member has sent them\n"
      "    causal            the same, and after all that it had seen of the topic\n"
      "    time              by the senders' clocks, about a second later\n"
      "    total             as a sequencer says, the same for everybody\n",
      options.flags());
}

int publish(RpcClient& client, const EventRequest& event, const EventFlags& options,
            Console& console) {
  const auto published = client.publish({.name = event.name,
                                         .payload = event.payload,
                                         .topic = options.topic,
                                         .order = options.order,
                                         .gossip = options.gossip,
                                         .timeout_ns = options.timeout.count(),
                                         .fallback = options.fallback,
                                         .early = options.early});
  if (!published) return console.fail("Error sending event: " + published.error());
  if (options.format.json()) {
    print_json(console.out, {{"event", event.name},
                             {"order", published->order},
                             {"topic", options.topic},
                             {"id", published->id}});
    return 0;
  }
  console.out << "Event '" << event.name << "' dispatched! Order: " << published->order;
  if (!options.topic.empty()) console.out << ", topic '" << options.topic << "'";
  console.out << ", id " << published->id << "\n";
  return 0;
}

// It is sent all the same, as by Serf.
void warn_if_option(std::string_view payload, const FlagSet& flags, Console& console) {
  const std::size_t dashes = payload.find_first_not_of('-');
  if (dashes != 1 && dashes != 2) return;
  if (!flags.value(payload.substr(dashes, payload.find('=') - dashes))) return;
  console.err << "Warning: " << go_quote(payload)
              << " is the payload. Options come before the name.\n";
}

int run_event(std::span<const std::string> arguments, Console& console) {
  EventFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, event_help(), console);
  if (!positional) return positional.error();
  if (positional->empty()) return refuse("An event name must be specified.", event_help(), console);
  if (positional->size() > 2) {
    return refuse("Too many command line arguments. Only a name and payload must be specified.",
                  event_help(), console);
  }
  EventRequest request{.name = positional->front(),
                       .payload = {},
                       .coalesce = options.coalesce,
                       .gossip = options.gossip};
  if (positional->size() == 2) {
    request.payload = positional->back();
    warn_if_option(positional->back(), flags, console);
  }

  if (const auto problem = options.format.problem()) return console.fail(*problem);
  // Here, because an agent of Serf's would pass over it without a word.
  if (!options.gossip.empty()) {
    if (const auto rule = parse_gossip(options.gossip); !rule) return console.fail(rule.error());
  }
  const bool only_total = flags.given("timeout") || flags.given("fallback") || flags.given("early");
  if (options.order != "total" && only_total) {
    return console.fail("-timeout, -fallback and -early are for events in total order");
  }
  if (options.timeout <= Duration::zero()) return console.fail("-timeout must be positive");
  if (options.order.empty() && !options.topic.empty()) {
    return console.fail("-topic is for ordered events: give their -order, too");
  }
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  if (!options.order.empty()) return publish(*client, request, options, console);
  if (const auto done = client->event(request); !done) {
    return console.fail("Error sending event: " + done.error());
  }
  if (options.format.json()) {
    print_json(console.out, {{"event", request.name}, {"coalesce", options.coalesce}});
    return 0;
  }
  console.out << "Event '" << request.name
              << "' dispatched! Coalescing enabled: " << (options.coalesce ? "true" : "false")
              << "\n";
  return 0;
}

}  // namespace

Command event_command() {
  return {"event", "Send a user event to the cluster", event_help(), run_event};
}

}  // namespace starling::agent::cli
