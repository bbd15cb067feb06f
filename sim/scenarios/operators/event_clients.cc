#include "sim/scenarios/operators/event_clients.h"

#include "sim/scenarios/read_number.h"
#include "sim/world/forger.h"

namespace starling::sim {
namespace {

constexpr std::string_view unsigned_event = "unsigned";
constexpr Duration stall_time_max = std::chrono::seconds(10);

// The period is a prime, so that a misplaced packet is detected.
std::string numbered_payload(std::size_t number, std::size_t bytes) {
  std::string payload(bytes, '\0');
  for (std::size_t i = 0; i < bytes; ++i) payload[i] = static_cast<char>((number + i) % 251);
  return payload;
}

std::uint64_t sender_id(NodeId node) {
  return to_number(hash_name(name_of(node)));
}

}  // namespace

class EventClients::Sender final : public member::EventSender {
 public:
  Sender(EventClients& clients, std::size_t number) : clients_(clients), number_(number) {}
  void on_done(const Error& error, std::string_view) override {
    clients_.sent_[number_].acknowledged = error.empty();
  }
  void on_space() override {}

 private:
  EventClients& clients_;
  const std::size_t number_;
};

void EventClients::send(NodeId node, std::size_t payload_bytes) {
  if (is_serf_peer(world_.options(), node)) return;
  const std::size_t number = sent_.size();
  sent_.push_back({.sender = world_.process(node),
                   .bytes = payload_bytes,
                   .at = world_.now(),
                   .copies = {node}});
  world_.trace().note(world_.now(), "send " + describe(number));
  const std::string name = std::to_string(number);
  std::string payload = numbered_payload(number, payload_bytes);
  if (site_.has(Feature::policy))
    payload = site_.signer(node).sign({member::CommandKind::event, name, {}, payload});
  NodeHost& host = *world_.host(node);
  const member::EventAdmission admission =
      host.node.submit_event({.name = name, .payload = as_bytes(payload), .starling_only = true},
                             node::Scope::fleet, std::make_shared<Sender>(*this, number));
  host.member().commands().flush();
  if (admission.status == member::EventAdmission::Status::full) return;
  site_.after_spread([this, number] { expect_everywhere(number); });
  world_.at_instant(world_.now() + stall_time_max, [this, number] { expect_progress(number); });
}

void EventClients::send_unsigned(NodeId node) {
  world_.command(node, commands::UserEvent{.name = unsigned_event});
}

void EventClients::send_as_job(NodeId node, bool fleet) {
  if (is_serf_peer(world_.options(), node)) return;
  const std::string name = std::string(workload_event_prefix) + std::to_string(jobs_.size());
  const LogId log{*jobs_.insert(to_number(hash_name(name))).first,
                  fleet && site_.has(Feature::cells) ? LogId::fleet_bit : 0};
  EngineOptions options = world_.engine_options(node);
  // The engine's options do not show the label of an assigned cell.
  NodeHost& host = *world_.host(node);
  options.label = host.cell ? fleet::labels_of(host.cell->fleet.topology.options()).cell
                            : host.engine().options().label;
  world_.network().send_immediately(world_.now(), node_id(Site::machines_max - 1), node,
                                    Forger(options).first_event(log, name));
}

std::string EventClients::describe(std::size_t number) const {
  const Sent& sent = sent_[number];
  return member::format_text("event {} of {} bytes from {} at {} ms", number, sent.bytes,
                             name_of(sent.sender.node),
                             (sent.at - world_.start_of_time()) / std::chrono::milliseconds(1));
}

void EventClients::on_ready(NodeId node) {
  if (is_serf_peer(world_.options(), node)) return;
  streams_[node].since = members_changed_ = world_.now();
  if (site_.has(Feature::handlers) && site_.has(Feature::data_dir))
    handlers_.try_emplace(node, streams_[node]);
}

void EventClients::on_exit(NodeId node, Exit how) {
  streams_.erase(node);
  members_changed_ = world_.now();
  if (how > Exit::stop) handlers_.erase(node);
  for (Sent& sent : sent_) {
    sent.loss_reported |=
        sent.sender == world_.process(node) && world_.leaving(node) && how > Exit::stop;
    if (sent.copies.erase(node) == 0 || !sent.copies.empty()) continue;
    sent.lost = sent.loss_reported || how > Exit::stop || (how == Exit::stop && sent.shared);
  }
}

void EventClients::on_event(NodeId node, const Event& event) {
  if (is_serf_peer(world_.options(), node)) return;
  if (const auto* const user = event.as<events::User>()) on_user_event(node, *user);
  if (const auto* const gap = event.as<events::Gap>()) on_gap(node, *gap);
  if (const auto* const row = event.as<events::Member>();
      row && row->change != MemberEventKind::update)
    members_changed_ = world_.now();
  if (const auto* const trace = event.as<events::Trace>();
      trace && trace->kind == TraceKind::transfer_stalled)
    stall_reported_ = world_.now();
}

void EventClients::on_gap(NodeId node, const events::Gap& gap) {
  Consumer& stream = streams_[node];
  if (jobs_.contains(gap.sender)) return;
  if (gap.sender == events::Gap::any_sender && site_.has(Feature::many_senders)) {
    stream.covered = world_.now();
    if (handlers_.contains(node)) handlers_[node].covered = world_.now();
    return;
  }
  stream.gaps[gap.sender] += gap.count;
  stream.progress[gap.sender] = world_.now();
  if (handlers_.contains(node)) handlers_[node].gaps[gap.sender] += gap.count;
  world_.report().add(Count::event_gaps);
  std::uint64_t missing = 0;
  for (std::size_t number = 0; number < sent_.size(); ++number)
    missing +=
        sender_id(sent_[number].sender.node) == gap.sender && !stream.received.contains(number);
  // Ordered and unsigned events share the sender's log. For a forgotten log, the count is an upper
  // bound.
  if (stream.gaps[gap.sender] > missing &&
      (site_.features & Features{Feature::order, Feature::policy, Feature::many_senders}).empty())
    world_.violate(Rule::gap_miscounted, node, std::string(gap.name));
}

void EventClients::on_user_event(NodeId node, const events::User& event) {
  if (event.name == unsigned_event)
    return world_.violate(Rule::unsigned_accepted, node, "an event");
  if (event.name.starts_with(workload_event_prefix)) return;
  std::size_t number = 0;
  if (sent_.empty() || !read_number(event.name, 0, sent_.size() - 1, number))
    return world_.violate(Rule::unexpected_event, node, std::string(event.name));
  Sent& sent = sent_[number];
  Consumer& stream = streams_[node];
  const auto expect = [&](bool holds, Rule rule) {
    if (!holds) world_.violate(rule, node, describe(number));
  };
  world_.report().add(Count::user_events);
  stream.progress[sender_id(sent.sender.node)] = world_.now();
  expect(as_text(event.payload) == numbered_payload(number, sent.bytes), Rule::event_damaged);
  expect(stream.received.insert(number).second, Rule::event_twice);
  expect(!handlers_.contains(node) || handlers_[node].received.insert(number).second,
         Rule::handled_twice);
  if (sent.at > stream.since)
    expect(std::exchange(stream.last[sent.sender.node], number) <= number, Rule::out_of_order);
  if (sent.at < site_.run(node).started) return;  // a replay
  sent.copies.insert(node);
  sent.shared |= node != sent.sender.node;
  sent.lost = false;
}

void EventClients::expect_everywhere(std::size_t number) {
  if (!sent_[number].acknowledged)
    return world_.violate(Rule::request_refused, sent_[number].sender.node, describe(number));
  for (const auto& [node, stream] : streams_) {
    if (!stream.received.contains(number))
      return world_.violate(Rule::event_late, node, describe(number));
  }
}

// While UDP is blocked, TCP keeps the members alive.
void EventClients::expect_progress(std::size_t number) {
  const Sent& sent = sent_[number];
  const NodeId sender = sent.sender.node;
  // An agent that starts without the backbone has no routes, and does not become ready.
  const bool routed = std::ranges::all_of(
      world_.running_nodes(), [&](NodeId node) { return site_.run(node).ready <= sent.at; });
  const bool calm =
      site_.calm(sent.at, {Feature::udp_blocked}) ||
      (routed && site_.calm(sent.at, {Feature::udp_blocked, Feature::backbone_blocked}));
  if (!sent.acknowledged || std::max(members_changed_, stall_reported_) >= sent.at || !calm) return;
  for (auto& [node, stream] : streams_) {
    if (stream.received.contains(number) || stream.progress[sender_id(sender)] >= sent.at ||
        (site_.same_cell(sender, node) && !site_.lists_alive(sender, node)))
      continue;
    return world_.violate(Rule::stall_unreported, node, describe(number));
  }
}

std::optional<Violation> EventClients::missing_at(NodeId node, const Consumer& consumer,
                                                  Rule rule) const {
  auto gaps = consumer.gaps;
  for (std::size_t number = 0; number < sent_.size(); ++number) {
    const Sent& sent = sent_[number];
    if (!sent.acknowledged || sent.lost || sent.at <= std::max(consumer.since, consumer.covered) ||
        consumer.received.contains(number))
      continue;
    if (gaps[sender_id(sent.sender.node)]-- == 0)
      return Violation{rule, world_.now(), node, describe(number)};
  }
  return std::nullopt;
}

std::optional<Violation> EventClients::missing() const {
  for (const auto& [node, stream] : streams_) {
    if (auto found = missing_at(node, stream, Rule::event_lost)) return found;
  }
  for (const auto& [node, handler] : handlers_) {
    if (!world_.running(node)) continue;
    if (auto found = missing_at(node, handler, Rule::skipped_by_restart)) return found;
  }
  return std::nullopt;
}

}  // namespace starling::sim
