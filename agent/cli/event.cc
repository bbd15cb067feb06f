#include "agent/cli/command.h"
#include "agent/cli/scope_flag.h"
#include "agent/cli/sign_flags.h"
#include "agent/config/event_rules.h"
#include "io/storage/text_file.h"
#include "node/member/base/durations.h"
#include "node/member/base/go_text.h"
#include "node/member/services/order_policy.h"

namespace starling::agent::cli {
namespace {

struct EventFlags {
  RpcFlags rpc;
  SignFlags signing;
  FormatFlag format;
  bool coalesce = false;
  std::string gossip, file;
  bool starling_only = false;
  std::string order, topic, id;
  Duration timeout = std::chrono::seconds(5);
  bool fallback = false, optimistic = false;
  bool cell_only = false;
  FlagSet flags() {
    FlagSet set;
    set.text({"order", "order", "Delivery order: fifo, causal, time or total (see above)."}, order);
    set.text({"topic", "name", "Topic of an ordered event. Topics are independent."}, topic);
    set.text({"id", "key",
              "Idempotency key (total order only). A repeat with the same\n"
              "key and topic is not delivered again."},
             id);
    set.duration({"timeout", "5s", "Time to wait for a sequencer (total order only)."}, timeout);
    set.boolean({"fallback", "", "Send in FIFO order if no sequencer responds in time."}, fallback);
    set.boolean({"optimistic", "",
                 "Deliver the event as tentative to optimistic subscribers\n"
                 "before the sequencer has confirmed it."},
                optimistic);
    set.text({"gossip", "rule",
              "Stop rule for gossip (see above). Defaults to the agent's\n"
              "event_gossip."},
             gossip);
    set.boolean({"coalesce", "",
                 "Allow coalescing: of several events with the same name in\n"
                 "a short period, handlers may receive only the last.\n"
                 "This is the default if the program is named serf."},
                coalesce);
    set.text({"file", "path",
              "Read the payload from a file, or from standard input if\nthe path is -. At most 16 "
              "MiB; 8 MiB with -order."},
             file);
    set.boolean({"starling-only", "",
                 "Send the event even if it is too large for the cluster's\n"
                 "Serf members, which then do not receive it."},
                starling_only);
    format.define(set);
    signing.define(set);
    define_scope(set, cell_only);
    rpc.define(set);
    return set;
  }
};

Help event_help() {
  EventFlags options;
  return help_text(
      "event [options] name [payload]",
      "  Sends a user event to all members. The event reaches every member under any\n"
      "  -gossip rule; the rule determines latency and traffic:\n\n"
      "    auto              one copy per member, within tens of milliseconds\n"
      "    hops[:HOPS]       fastest, also between continents; ten copies per member\n"
      "    count             Serf's rule; 16 to 28 copies per member\n"
      "    saturate[:TIMES]  forward until TIMES duplicates have been received\n"
      "    decay[:CHANCE]    forward with a decaying probability, such as 0.8\n"
      "    compare[:ROUNDS]  announce the id until ROUNDS rounds bring no request\n"
      "    digest[:ROUNDS]   compare checksums until they match for ROUNDS rounds\n\n"
      "  Events are unordered unless -order is given:\n\n"
      "    fifo              in the order in which this member sent them\n"
      "    causal            fifo, and after the topic's events delivered here so far\n"
      "    time              by the senders' clocks, delayed by about a second\n"
      "    total             in one order on all members, assigned by a sequencer\n",
      options.flags());
}

int publish(RpcClient& client, const EventRequest& event, const EventFlags& options,
            Console& console) {
  const auto result = client.publish({.name = event.name,
                                      .payload = view_of(event).payload,
                                      .topic = options.topic,
                                      .order = options.order,
                                      .gossip = options.gossip,
                                      .timeout_ns = options.timeout.count(),
                                      .fallback = options.fallback,
                                      .optimistic = options.optimistic,
                                      .client_id = options.id,
                                      .starling_only = options.starling_only});
  if (!result) return console.fail("Error sending event: " + result.error());
  if (!result->warning.empty())
    console.err << "Warning: " << printable_text(result->warning) << "\n";
  const Published& published = result->published;
  if (options.format.json()) {
    print_json(console.out, {{"event", event.name},
                             {"order", published.order},
                             {"topic", options.topic},
                             {"id", published.id},
                             {"duplicate", published.duplicate}});
    return 0;
  }
  console.out << "Event '" << event.name << "' dispatched! Order: " << printable(published.order);
  if (!options.topic.empty()) console.out << ", topic '" << options.topic << "'";
  console.out << ", id " << printable(published.id)
              << (published.duplicate ? " (duplicate)\n" : "\n");
  return 0;
}

void sign_event(const member::CommandSigner& signer, EventFlags& options, EventRequest& request) {
  const std::string_view payload = view_of(request).payload;
  for (const Order order : {Order::fifo, Order::causal, Order::time, Order::total}) {
    if (options.order != to_text(order)) continue;
    const auto event = member::sign_publication(signer, {.order = order,
                                                         .topic = options.topic,
                                                         .name = request.name,
                                                         .payload = as_bytes(payload),
                                                         .client_id = options.id});
    options.id = event.client_id;
    request.payload = event.payload;
    return;
  }
  request.payload = signer.sign({member::CommandKind::event, request.name, {}, payload});
}

int run_event(std::span<const std::string> arguments, Console& console) {
  EventFlags options;
  options.coalesce = console.as_serf;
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
                       .gossip = options.gossip,
                       .starling_only = options.starling_only,
                       .cell_only = options.cell_only};
  if (positional->size() == 2) request.payload = positional->back();
  // The client validates the rule, because a Serf agent would silently ignore the gossip field.
  if (!options.gossip.empty()) {
    if (const auto rule = parse_gossip(options.gossip); !rule) return console.fail(rule.error());
  }
  const bool only_total = flags.given("id") || flags.given("timeout") || flags.given("fallback") ||
                          flags.given("optimistic");
  if (options.order != "total" && only_total) {
    return console.fail("-id, -timeout, -fallback and -optimistic require -order=total");
  }
  if (options.timeout <= Duration::zero()) return console.fail("-timeout must be positive");
  if (options.order.empty() && !options.topic.empty()) {
    return console.fail("-topic requires -order");
  }
  if (!options.order.empty() && options.cell_only)
    return console.fail("-order cannot be combined with -scope=cell");
  if (!options.order.empty() && options.coalesce && flags.given("coalesce"))
    return console.fail("-order cannot be combined with -coalesce");
  if (!options.file.empty()) {
    if (request.payload) return console.fail("-file cannot be combined with a payload argument");
    auto payload =
        options.file == "-" ? io::read_standard_input() : io::read_text_file(options.file);
    if (!payload) return console.fail("Error reading payload: " + payload.error());
    request.payload = std::move(*payload);
  }
  if (const auto error = options.signing.load()) return console.fail(*error);
  if (const auto signer = options.signing.signer()) sign_event(*signer, options, request);
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  if (!options.order.empty()) return publish(*client, request, options, console);
  const auto warning = client->event(request);
  if (!warning) {
    const int status = console.fail("Error sending event: " + warning.error().text);
    if (warning.error().code == ErrorCode::too_large && !options.starling_only &&
        options.gossip.empty() && !console.json) {
      console.errors()
          << "\nHint: a starling agent sends up to 16 MiB with -starling-only. Serf members "
             "do not receive such an event.\n";
    }
    return status;
  }
  if (!warning->empty()) console.err << "Warning: " << printable_text(*warning) << "\n";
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
