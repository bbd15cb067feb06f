#include <map>

#include "agent/cli/command.h"
#include "agent/cli/interrupt.h"
#include "agent/cli/json_text.h"
#include "agent/cli/scope_flag.h"
#include "agent/cli/sign_flags.h"
#include "node/member/base/durations.h"
#include "node/member/base/go_text.h"
#include "node/member/query/query_manager.h"
#include "wire/base/number.h"

namespace starling::agent::cli {
namespace {

struct QueryFlags {
  RpcFlags rpc;
  SignFlags signing;
  std::string format = "text";
  std::vector<std::string> nodes;
  std::vector<std::string> tag_pairs;
  Duration timeout{};
  bool no_ack = false;
  std::optional<int> relay_factor;
  bool cell_only = false;
  FlagSet flags() {
    FlagSet set;
    set.text({"format", "text|json", "Output format."}, format);
    set.list({"node", "name", "Query only this member. May be repeated."}, nodes);
    set.list({"tag", "key=regexp",
              "Query only members whose whole tag value matches. A missing\n"
              "tag counts as empty. May be repeated with other keys."},
             tag_pairs);
    set.duration({"timeout", "15s",
                  "Time to wait for responses. The default is the estimated\n"
                  "gossip time for the cluster's size."},
                 timeout);
    set.boolean({"no-ack", "", "Do not request acks from members."}, no_ack);
    set.integer({"relay-factor", "0", "Also relay each response through this many other members."},
                relay_factor);
    signing.define(set);
    define_scope(set, cell_only);
    rpc.define(set);
    return set;
  }
};

Help query_help() {
  QueryFlags options;
  return help_text("query [options] name [payload]",
                   "  Sends a query to all members, or to those selected by -node and -tag, and\n"
                   "  prints the responses as they arrive.\n"
                   "\n"
                   "  An unknown -node is an error. The exit status is also 1 if the results of a\n"
                   "  cell are incomplete.\n",
                   options.flags());
}

std::size_t counted_acks_of(const QueryRecord& record) {
  return number_from<std::size_t>(record.payload).value_or(0);
}

// Prints one line for each ack and response, then the totals.
class QueryTextPrinter {
 public:
  QueryTextPrinter(std::ostream& out, bool show_acks) : out_(out), show_acks_(show_acks) {}
  void start(std::string_view name) {
    out_ << "Query '" << printable(name) << "' dispatched\n" << std::flush;
  }
  void add(const QueryRecord& record) {
    if (record.type == "ack") {
      ++acks_;
      out_ << "Ack from '" << printable(record.from) << "'\n";
    } else if (record.type == "counted-acks") {
      acks_ += counted_acks_of(record);
      out_ << counted_acks_of(record) << " further acks from cell '" << printable(record.from)
           << "'\n";
    } else {
      ++responses_;
      std::string_view text = record.payload;
      if (text.ends_with('\n')) text.remove_suffix(1);
      out_ << "Response from '" << printable(record.from) << "': " << printable_text(text) << "\n";
    }
    out_.flush();
  }
  void finish() {
    if (show_acks_) out_ << "Total Acks: " << acks_ << "\n";
    out_ << "Total Responses: " << responses_ << "\n";
  }

 private:
  std::ostream& out_;
  bool show_acks_;
  std::size_t acks_ = 0, responses_ = 0;
};

int run_query(std::span<const std::string> arguments, Console& console) {
  QueryFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, query_help(), console);
  if (!positional) return positional.error();
  auto tags = parse_tag_filters(options.tag_pairs, console);
  if (!tags) {
    return console.fail("Error: " + tags.error());
  }
  for (auto& [key, expression] : *tags) {
    if (console.as_serf) break;
    if (expression.empty())
      return console.fail("Error: -tag " + key + " is empty; '^$' selects the members without it");
    const auto anchored = anchored_expression(expression);
    if (!anchored) return console.fail("Error: " + anchored.error());
    expression = *anchored;
  }
  if (positional->empty()) return refuse("A query name must be specified.", query_help(), console);
  if (positional->size() > 2) {
    return refuse("Too many command line arguments. Only a name and payload must be specified.",
                  query_help(), console);
  }
  const int relay_factor = options.relay_factor.value_or(0);
  if (relay_factor < 0 || relay_factor > 255) {
    return console.fail("Relay factor must be between 0 and 255");
  }
  QueryRequest request{.name = positional->front(),
                       .payload = {},
                       .nodes = options.nodes,
                       .tags = *tags,
                       .timeout_ns = options.timeout.count(),
                       .relay_factor = static_cast<std::uint8_t>(relay_factor),
                       .want_acks = !options.no_ack,
                       .cell_only = options.cell_only};
  if (positional->size() == 2) request.payload = positional->back();

  if (const auto error = options.signing.load()) return console.fail(*error);
  if (const auto signer = options.signing.signer()) {
    member::QueryParams params{.name = request.name,
                               .payload = request.payload.value_or(""),
                               .nodes = request.nodes,
                               .tags = *tags};
    member::sign_query(*signer, params);
    request.payload = std::move(params.payload);
    request.tags = std::move(params.tags);
  }
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  if (options.format != "text" && options.format != "json") {
    return console.fail("Invalid format: " + options.format);
  }
  // A query needs no directory. If none can confirm a name, only the member's ack does.
  std::map<std::string, std::string> unconfirmed;  // with the lookup's error
  if (!console.as_serf) {
    for (const std::string& node : options.nodes) {
      const auto known = is_known(*client, node, options.cell_only);
      if (!known) unconfirmed[node] = known.error();
      if (!known || *known) continue;
      return console.fail("Error sending query: unknown member " + go_quote(node) +
                          (options.cell_only ? " in this agent's cell" : ""));
    }
  }
  request.want_acks |= !unconfirmed.empty();
  if (const auto sent = client->query(request); !sent) {
    return console.fail("Error sending query: " + sent.error());
  }
  QueryTextPrinter text(console.out, !options.no_ack);
  QueryResults results;
  const bool json = options.format == "json";
  if (!json) text.start(request.name);
  const InterruptDescriptor interrupt;
  bool incomplete = false;
  for (;;) {
    const auto record = client->next_record(interrupt.descriptor());
    // Serf prints nothing if the agent disconnects or the user interrupts.
    const bool print_reason = json || !console.as_serf;
    if (!record || !*record) {
      return print_reason ? console.fail(record ? "The query was interrupted"
                                                : "Lost connection to the agent: " + record.error())
                          : 1;
    }
    const auto reply = decode_as<QueryRecord>(as_bytes((*record)->body));
    if (!reply) return print_reason ? console.fail("Invalid response from the agent") : 1;
    if (reply->type == "done") break;
    // A Serf agent closes the query's Go channels before it sends "done". In between, it may read
    // hundreds of zero values from them and send those as acks and responses without a sender.
    if (reply->from.empty()) continue;
    if (reply->type == "ack" || reply->type == "response") unconfirmed.erase(reply->from);
    if (options.no_ack && reply->type == "ack") continue;
    if (reply->type == "incomplete") {
      incomplete = true;
      console.err << "Incomplete results from cell '" << printable(reply->from)
                  << "': " << printable(reply->payload) << "\n";
    } else if (!json) {
      text.add(*reply);
    } else if (reply->type == "ack") {
      results.acks.push_back(reply->from);
    } else if (reply->type == "counted-acks") {
      results.counted_acks += counted_acks_of(*reply);
    } else {
      results.responses[reply->from] = reply->payload;
    }
  }
  if (json && !console.as_serf) {
    print_json(console.out, {{"acks", results.acks},
                             {"counted_acks", results.counted_acks},
                             {"responses", results.responses}});
  } else if (json) {
    console.out << query_json(results) << "\n";
  } else {
    text.finish();
  }
  for (const auto& [node, error] : unconfirmed)
    console.err << "No ack from " << go_quote(node) << ", which may not exist: " << error << "\n";
  return incomplete || !unconfirmed.empty() ? 1 : 0;
}

}  // namespace

Command query_command() {
  return {"query", "Send a query and print the responses", query_help(), run_query};
}

}  // namespace starling::agent::cli
