#include "sim/workloads/ordering_host.h"

namespace starling::sim {

namespace {

constexpr Duration full_ring_retry_delay = std::chrono::milliseconds(10);

order::OrderOptions options_of_process(const World& world, NodeId node,
                                       order::OrderOptions options) {
  options.self = name_of(node);
  options.seed = Random(world.options().seed).fork(options.self, world.generation(node)).next();
  return options;
}

}  // namespace

OrderingHost::OrderingHost(World& world, NodeId node, order::OrderOptions options,
                           Duration clock_error)
    : world_(world),
      node_(node),
      generation_(world.generation(node)),
      clock_error_(clock_error),
      process_(world, node, [this] { poll(); }),
      key_changes_(world.keys().changes()),
      ordering_(options_of_process(world, node, std::move(options)), world.keys().keyring(), *this,
                now()) {
  request_poll();
}

order::Now OrderingHost::now() const {
  return {world_.now(), clock_of(world_.now() + clock_error_)};
}

void OrderingHost::on_event(const Event& event) {
  const Instant at = world_.now();
  follow_keyring();
  if (const auto* const member = event.as<events::Member>()) {
    ordering_.on_member(at, *member, member->endpoint == world_.links().endpoint(node_));
  } else if (const auto* const user = event.as<events::User>()) {
    if (!user->stamp.empty() && stamp_kind(user->stamp) != StampKind::kv)
      ordering_.on_event(at, *user);
  } else if (const auto* const gap = event.as<events::Gap>()) {
    ordering_.on_gap(at, *gap);
  } else if (const auto* const message = event.as<events::DirectMessage>()) {
    if (const auto content = process_.reassemble(*message))
      ordering_.on_direct_message(at, reply_to_of(*message), as_bytes(*content));
  } else if (const auto* const done = event.as<events::Done>()) {
    if (submitted_ == 0 || done->request_id != broadcasts_.front().request_id) return;
    broadcasts_.pop_front();
    --submitted_;
    ordering_.on_broadcast_done(*done);
  }
}

void OrderingHost::broadcast(const commands::UserEvent& event) {
  Broadcast& copy =
      broadcasts_.emplace_back(event, std::string(event.name), std::string(as_text(event.stamp)),
                               std::string(as_text(event.content())));
  copy.event.name = copy.name;
  copy.event.stamp = as_bytes(copy.stamp);
  copy.event.payload = {};
  copy.event.borrowed_payload = as_bytes(copy.payload);
  submit_commands();
}

void OrderingHost::advertise(std::string_view topics, std::uint64_t since) {
  tags_.emplace();
  if (!topics.empty()) tags_->emplace(order::sequencer_tag, topics);
  if (!topics.empty() && since != 0) tags_->emplace(order::since_tag, std::to_string(since));
  submit_commands();
}

void OrderingHost::submit_commands() {
  if (!running()) return;
  if (tags_ && world_.set_tags(node_, *tags_)) tags_.reset();
  while (submitted_ < broadcasts_.size() && world_.command(node_, broadcasts_[submitted_].event)) {
    broadcasts_[submitted_++].request_id = world_.last_request_id();
  }
  if (tags_ || submitted_ < broadcasts_.size())
    process_.wake_at(world_.now() + full_ring_retry_delay);
}

void OrderingHost::deliver(const order::Delivery& delivery) {
  if (on_delivery) on_delivery(delivery);
}

void OrderingHost::on_space() {
  if (on_free_space) on_free_space();
}

void OrderingHost::log(Severity, const char*, std::string_view text) {
  world_.trace().note(world_.now(), name_of(node_) + " logs: " + std::string(text));
}

void OrderingHost::follow_keyring() {
  const std::uint64_t changes = world_.keys().changes();
  if (std::exchange(key_changes_, changes) != changes) ordering_.rekey(world_.keys().keyring());
}

void OrderingHost::poll() {
  if (stopped_) return;
  follow_keyring();
  submit_commands();
  process_.wake_at(ordering_.poll(now()));
}

}  // namespace starling::sim
