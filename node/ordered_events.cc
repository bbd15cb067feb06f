#include "node/ordered_events.h"
#include "node/member/base/format.h"
#include "wire/base/number.h"

namespace starling::node {
namespace {

order::OrderOptions order_options(const Options& shared, const EngineOptions& engine,
                                  const OrderedEvents::Sequencer& sequencer, std::uint64_t seed) {
  order::OrderOptions options = member::default_order_options(engine, seed);
  options.verified_topics = shared.order_verified;
  options.gap_time = shared.order_gap_time;
  options.retention_bytes = static_cast<std::size_t>(shared.order_retention);
  options.journal = sequencer.journal;
  options.sequencer_topics = sequencer.topics;
  const Bytes key = as_bytes(sequencer.signing_key);
  options.signing_key.assign(key.begin(), key.end());
  options.journal_retention_bytes = sequencer.retention_bytes;
  return options;
}

// "run:ID" has the number of a SavedOrder::Run, and its time while it is in the frontier.
// "group:HIGH" has a GroupId and its position. "order:" shows that the earlier run had ordering.
// "topic:HASH" is one of SavedOrder::local_topics, and "late:" has SavedOrder::late_below.
// "order-final:" shows that the run has delivered nothing after its last checkpoint.
constexpr const char *order_topic_prefix = "topic:", *order_run_prefix = "run:",
                     *order_group_prefix = "group:", *order_key = "order:",
                     *order_late_key = "late:", *order_final_key = "order-final:";

std::optional<order::SavedOrder> saved_order(const Checkpoints& checkpoints) {
  if (checkpoints.saved(order_key).empty()) return std::nullopt;
  order::SavedOrder saved{.joined_at = checkpoints.resumed()->joined_at,
                          .saved_at = checkpoints.resumed()->saved_at,
                          .trails = checkpoints.saved(order_final_key).empty()};
  for (const auto& [key, values] : checkpoints.saved(order_run_prefix)) {
    const auto id = number_from<std::uint64_t>(key);
    if (!id || values.empty()) continue;
    saved.runs.push_back({*id, values[0]});
    if (values.size() > 1) saved.runs.back().in_frontier = checkpoints.from_timeline(values[1]);
  }
  for (const auto& [key, values] : checkpoints.saved(order_group_prefix)) {
    if (values.size() == 4) saved.cursor[{values[0], values[1]}] = {values[2], values[3]};
  }
  for (const auto& [key, values] : checkpoints.saved(order_topic_prefix)) {
    if (const auto hash = number_from<std::uint32_t>(key))
      saved.local_topics.push_back(order::TopicHash{*hash});
  }
  for (const auto& [key, values] : checkpoints.saved(order_late_key)) {
    if (values.size() == 2) saved.late_below = {values[0], values[1]};
  }
  return saved;
}

order::OrderOptions with_checkpoints(order::OrderOptions options, const Checkpoints* checkpoints) {
  options.tracks_changes = checkpoints != nullptr;
  if (checkpoints != nullptr) options.resumed = saved_order(*checkpoints);
  return options;
}

}  // namespace

OrderedEvents::OrderedEvents(Node& node, const EngineOptions& engine, Sequencer sequencer,
                             Deliver deliver, std::uint64_t seed)
    : node_(node),
      key_(Ed25519Key::from_secret(as_bytes(sequencer.signing_key))),
      service_(node.member(),
               with_checkpoints(order_options(node.options(), engine, sequencer, seed),
                                node.checkpoints()),
               {.deliver = std::move(deliver),
                .advertise = std::bind_front(&OrderedEvents::advertise, this),
                .admit = std::bind_front(&Node::admit, &node)}) {
  if (node.checkpoints() == nullptr) return;
  if (node.snapshot() != nullptr) node.snapshot()->set_cursors({{order_final_key, ""}});
  // After a crash before the first checkpoint, the engine replays all events since the join.
  if (!node.checkpoints()->resumed()) node.checkpoints()->store({{order_key, "1"}});
  order::Ordering& ordering = service_.ordering();
  const auto progress = [&ordering] {
    return Checkpoints::Progress{ordering.accepted(), ordering.passed()};
  };
  node.checkpoints()->watch(Checkpoints::Stage::ordering,
                            {progress, std::bind_front(&OrderedEvents::save, this)});
  ending_delivery_ = node.ending_delivery.add([this] {
    service_.ordering().release_held();
    service_.poll();
    has_ended_ = true;
  });
}

void OrderedEvents::save(Cursors& changes) {
  const order::SavedOrder state = service_.ordering().take_changes();
  for (const order::SavedOrder::Run& run : state.runs) {
    std::string& value = changes[order_run_prefix + std::to_string(run.id)];
    if (run.number == 0) continue;
    value = std::to_string(run.number);
    if (run.in_frontier)
      value += " " + std::to_string(node_.checkpoints()->to_timeline(*run.in_frontier));
  }
  for (const auto& [group, position] : state.cursor) {
    changes[order_group_prefix + std::to_string(group.high)] =
        member::format_text("{} {} {} {}", group.high, group.low, position.epoch, position.counter);
  }
  for (const order::TopicHash topic : state.local_topics)
    changes[order_topic_prefix + std::to_string(std::to_underlying(topic))] = "1";
  // A later causal event matters only up to the first timestamp, so this value rarely changes.
  if (const auto [after_missing, last_causal] = state.late_below; after_missing > 0) {
    changes[order_late_key] =
        member::format_text("{} {}", after_missing, std::min(after_missing, last_causal));
  }
  changes[order_key] = "1";
  // A host without a snapshot may restore one state several times.
  if (has_ended_ && node_.snapshot() != nullptr) changes[order_final_key] = "1";
}

void OrderedEvents::advertise(std::string_view topics, std::uint64_t since) {
  const std::string since_text = topics.empty() || since == 0 ? "" : std::to_string(since);
  const std::string proof =
      key_ && !topics.empty()
          ? member::sequencer_proof(*key_, {node_.member().name(), topics, since_text})
          : "";
  node_.tags.generate({{order::sequencer_tag, std::string(topics)},
                       {order::since_tag, since_text},
                       {member::sequencer_proof_tag, proof}},
                      [log = node_.member().context().log](const Error& error) {
                        if (error.empty() || error.code == ErrorCode::stopped) return;
                        log.err("agent: Failed to update sequencer tag: {}", error.text);
                      });
}

}  // namespace starling::node
