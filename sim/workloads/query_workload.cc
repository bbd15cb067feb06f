#include "sim/workloads/query_workload.h"

#include "core/serf/query_filter.h"

namespace starling::sim {

namespace {

// Response sizes in bytes. Every engine rejects a long response: at `long_response` bytes it
// exceeds the size limit once encoded, and at twice that size the payload alone exceeds it.
constexpr std::size_t short_response_max = 300;
constexpr std::size_t long_response = 1000;
// The tag that QuerySpec::tagged filters on. Its value is the node's name.
constexpr std::string_view tag_of_name = "node";

bool matches_tag_filters(NodeId node, const events::Query& event) {
  bool matches = true;
  const bool decoded = for_each_tag_filter(
      BytesList(event.filters, event.filter_count), [&](const TagFilter& filter) {
        matches = matches && filter.tag == tag_of_name && filter.expression == name_of(node);
      });
  return decoded && matches;
}

}  // namespace

QueryWorkload::QueryWorkload(World& world, Random random) : world_(world), random_(random) {
  world_.set_event_hook([this](Instant, NodeId node, const Event& event) {
    if (const auto* query = event.as<events::Query>()) on_query(node, *query);
  });
}

bool QueryWorkload::send_query(NodeId sender, const QuerySpec& spec) {
  std::vector<std::string> names;
  for (const NodeId node : spec.nodes) names.push_back(name_of(node));
  const std::vector<std::string_view> views(names.begin(), names.end());
  std::vector<TagFilter> tags;
  const std::string tagged = spec.tagged ? name_of(*spec.tagged) : "";
  if (spec.tagged) tags.push_back({.tag = tag_of_name, .expression = tagged});
  std::array<std::byte, 1024> buffer, scratch;
  Writer filters(buffer);
  const auto count = write_filters(views, tags, filters, scratch);
  CHECK(count.has_value());

  const commands::Query query{.name = spec.name,
                              .payload = as_bytes(spec.payload),
                              .filters = filters.written(),
                              .filter_count = *count,
                              .timeout = spec.timeout,
                              .want_acks = spec.want_acks,
                              .relay_factor = spec.relay_factor};
  if (!world_.command(sender, query)) return false;
  world_.trace().note(world_.now(), "query " + name_of(sender) + " " + spec.name);
  world_.checkers().queries().on_sent(world_.now(), sender, world_.last_request_id(), spec);
  return true;
}

void QueryWorkload::on_query(NodeId node, const events::Query& event) {
  // Sample everything first, so that one response does not change the random choices for the next.
  const bool late = random_.chance(0.2), twice = random_.chance(0.2), large = random_.chance(0.1);
  const Duration time_left = event.deadline - world_.now();
  const double share = random_.unit();
  const std::size_t large_size = long_response << random_.below(2);
  const std::size_t small_size = random_.between(100, short_response_max);

  const std::string name(event.name);
  if (world_.checkers().queries().spec_of(name) == nullptr) return;
  const std::uint32_t generation = world_.generation(node);
  const std::uint64_t number = event.number;
  const std::string words =
      name + " by " + name_of(node) + " in life " + std::to_string(generation);
  if (event.filter_count > 0) {
    if (!matches_tag_filters(node, event)) return;
    if ((event.flags & Query::flag_ack) != 0)  // the node sends it
      world_.checkers().queries().on_acknowledged(world_.now(), node, name);
  }
  // Late responses are delayed by up to 1.5 times the remaining time.
  const Duration wait = late ? Duration(static_cast<Duration::rep>(
                                   1.5 * share * static_cast<double>(time_left.count())))
                             : Duration::zero();
  for (const bool again : {false, true}) {
    if (again && !twice) break;
    PendingResponse response{.node = node,
                             .generation = generation,
                             .query = number,
                             .deadline = event.deadline,
                             .name = name,
                             .payload = words + (again ? " again " : " "),
                             .again = again};
    response.payload.resize(large ? large_size : small_size, '.');
    world_.at_instant(world_.now() + wait, [this, response] { send_response(response); });
  }
}

void QueryWorkload::send_response(const PendingResponse& response) {
  if (world_.generation(response.node) != response.generation) return;
  const commands::Respond respond{
      .query = response.query, .name = {}, .payload = as_bytes(response.payload)};
  if (!world_.command(response.node, respond)) return;
  QueryChecker& queries = world_.checkers().queries();
  if (response.again || world_.now() > response.deadline ||
      response.payload.size() >= long_response) {
    queries.on_invalid_response(world_.last_request_id(), response.name);
  } else {
    queries.on_responded(world_.now(), response.node, response.name, response.payload);
  }
}

}  // namespace starling::sim
