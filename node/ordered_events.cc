#include "node/ordered_events.h"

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

void save_time_and_deliver(Node& node, const OrderedEvents::Deliver& deliver,
                           const order::Delivery& delivery) {
  if (node.snapshot() != nullptr && delivery.kind == order::Delivery::Kind::event &&
      !delivery.already_delivered)
    node.snapshot()->on_user_event(to_number(delivery.time));
  if (deliver) deliver(delivery);
}

}  // namespace

OrderedEvents::OrderedEvents(Node& node, const EngineOptions& engine, Sequencer sequencer,
                             Deliver deliver, std::uint64_t seed)
    : node_(node),
      key_(Ed25519Key::from_secret(as_bytes(sequencer.signing_key))),
      service_(
          node.member(), order_options(node.options(), engine, sequencer, seed),
          {.deliver = std::bind_front(save_time_and_deliver, std::ref(node), std::move(deliver)),
           .advertise = std::bind_front(&OrderedEvents::advertise, this),
           .admit = std::bind_front(&Node::admit, &node)}) {}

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
