#include "node/member/services/order_service.h"

#include "node/member/base/go_text.h"
#include "node/member/log/trace_log.h"
#include "wire/stamp.h"

namespace starling::member {

namespace {

// The time to deliver an event and to verify a signature, in hashed bytes.
constexpr std::size_t entry_cost_bytes = 256, signature_cost_bytes = 48u << 10;
// Peers choose the topic lists, so the cache is emptied at this size.
constexpr std::size_t cached_trusts = 256;

void read_order_messages(DirectDispatcher& dispatcher, const DirectDispatcher::Reader& reader) {
  dispatcher.read({DirectMessageKind::failed_request, DirectMessageKind::failed,
                   DirectMessageKind::client_frame, DirectMessageKind::server_frame,
                   DirectMessageKind::head_notice, DirectMessageKind::earlier_topics_request,
                   DirectMessageKind::earlier_topics, DirectMessageKind::topics_request,
                   DirectMessageKind::topics},
                  reader);
}

}  // namespace

order::OrderOptions default_order_options(const EngineOptions& engine, std::uint64_t seed) {
  return {.self = engine.name,
          .seed = seed,
          .serf_event_bytes_max = engine.serf.user_event_bytes_max,
          .time_delay = 7 * engine.swim.gossip_interval,
          .spread_time = 10 * engine.swim.gossip_interval,
          .delay_ceiling = engine.delay_ceiling()};
}

OrderService::OrderService(Member& member, order::OrderOptions options, Callbacks callbacks)
    : member_(member),
      context_(member.context()),
      callbacks_(std::move(callbacks)),
      outbox_(std::make_shared<Outbox>(
          context_, [this](const events::Done& done) { ordering_->on_broadcast_done(done); })) {
  if (context_.gate.enabled()) {
    options.sequencer_trust = std::bind_front(&OrderService::trust_for, this);
    options.authorize = [this](const order::Authorization& at, order::Delivery& event) {
      return authorize_ordered(context_.gate, context_.time().us, at, event,
                               member_.large_events().digest(signed_part(event.payload)));
    };
  }
  ordering_.emplace(std::move(options), member_.keys().keyring(), static_cast<order::Host&>(*this),
                    now());
  member_.attach(*this);
  read_order_messages(member_.direct(), [this](const ReplyTo& from, Bytes message) {
    ordering_->on_direct_message(context_.host.now(), from, message);
  });
  request_poll();
}

void OrderService::warn(std::string_view leader, const channel::Connection::Warning& warning) {
  const std::string transfer =
      leader.empty() ? "sequencer" : "sequencer leader=" + std::string(leader);
  log(Severity::warning, "order-transfer",
      transfer_warning(transfer, warning.peer, warning.stall_cause));
}

OrderService::~OrderService() {
  outbox_->detach();
  ordering_.reset();
  for (const Timers::Id timer : {requested_poll_, timed_poll_}) context_.timers.cancel(timer);
  read_order_messages(member_.direct(), {});
  member_.detach(*this);
}

order::Now OrderService::now() const {
  return {.at = context_.host.now(), .wall_us = context_.time().us};
}

void OrderService::on_member(const events::Member& event) {
  const bool hosted = event.name == member_.name() || context_.host.hosts(event.name);
  const bool is_peer = !hosted && !(context_.fleet && context_.fleet->elects_on_backbone());
  if (hosted || !context_.fleet || !context_.fleet->overrules(event))
    return add_member(event, is_peer);
  if (is_peer) ordering_->count_peer(context_.host.now(), event);
}

void OrderService::on_remote_member(const events::Member& event) {
  add_member(event, context_.fleet->elects_on_backbone());
}

void OrderService::add_member(const events::Member& event, bool is_peer) {
  if (context_.gate.enabled()) {
    const std::string name(event.name);
    if (event.change != MemberEventKind::reap &&
        as_text(event.meta).contains(order::sequencer_tag)) {
      claims_[name] = {event, std::string(as_text(event.meta)), is_peer};
    } else {
      claims_.erase(name);
    }
  }
  pass_member(event, is_peer);
}

std::string OrderService::fault() const {
  if (ordering_->sequencer_state() != order::SequencerState::failing) return {};
  return "journal is failing: " +
         printable(ordering_->status(context_.host.now()).sequencer_detail);
}

const order::SequencerTrust& OrderService::trust_for(std::string_view topics) {
  if (const auto known = trusts_.find(topics); known != trusts_.end()) return known->second;
  if (trusts_.size() == cached_trusts) trusts_.clear();
  return trusts_.emplace(topics, sequencer_trust(context_.gate.verifier().policy(), topics))
      .first->second;
}

void OrderService::on_policy() {
  trusts_.clear();
  for (auto& [name, claim] : claims_) {
    claim.event.name = name;
    claim.event.meta = as_bytes(claim.tags);
    pass_member(claim.event, claim.is_peer);
  }
}

void OrderService::pass_member(events::Member event, bool is_peer) {
  Gate& gate = context_.gate;
  if (gate.enabled() && !allows_sequencer_tags(gate.verifier().policy(), event.name, event.meta)) {
    gate.deny({CommandKind::sequencer, event.name}, Denial::not_allowed);
    event.meta = {};
  }
  ordering_->on_member(context_.host.now(), event, !is_peer);
}

void OrderService::add_verified_parts(const events::User& event, std::vector<Bytes>& parts) const {
  const StampKind kind = stamp_kind(event.stamp);
  const bool is_batch = kind == StampKind::batch || kind == StampKind::repeated_batch;
  if (is_batch) parts.push_back(event.payload);
  if (!context_.gate.enabled() || kind >= StampKind::kv) return;
  if (!is_batch) return parts.push_back(signed_part(event.payload));
  for (Reader in(decode_batch(event.payload).value_or(Batch()).entries); in.left() > 0;) {
    const Bytes payload = read_entry(in).payload;
    if (needs_digest(payload)) parts.push_back(signed_part(payload));
  }
}

bool OrderService::take(const events::User& event) {
  if (stamp_kind(event.stamp) >= StampKind::kv) return false;
  ordering_->on_event(context_.host.now(), event);
  return true;
}

void OrderService::advertise(std::string_view topics, std::uint64_t since) {
  if (callbacks_.advertise) callbacks_.advertise(topics, since);
}

void OrderService::deliver(const order::Delivery& delivery) {
  if (delivery.name != events::benchmark_name) {
    if (callbacks_.deliver) callbacks_.deliver(delivery);
  } else if (delivery.kind == order::Delivery::Kind::event && !delivery.already_delivered) {
    context_.host.on_event(
        {context_.host.now(),
         events::User{.name = delivery.name, .payload = delivery.payload, .benchmark = true}});
  }
}

void OrderService::broadcast(const commands::UserEvent& event) {
  outbox_->send_borrowed(event);
  request_poll();  // which wakes the shard
}

std::shared_ptr<const void> OrderService::share_buffer(Bytes payload) {
  return member_.large_events().share_buffer(payload);
}

bool OrderService::may_verify_response(const std::shared_ptr<const void>& owner, Bytes content) {
  return member_.large_events().admit(owner,
                                      {content, signature_cost_bytes + content.size(), false});
}

bool OrderService::may_read_entry(const std::shared_ptr<const void>& owner, Bytes payload,
                                  bool live) {
  const bool is_signed = context_.gate.enabled() && decode_signed_payload(as_text(payload));
  const std::size_t cost = payload.size() + (is_signed ? signature_cost_bytes : entry_cost_bytes);
  return member_.large_events().admit(owner,
                                      {is_signed ? signed_part(payload) : Bytes(), cost, live});
}

void OrderService::request_poll() {
  if (requested_poll_ != 0) return;
  requested_poll_ = context_.timers.after(Duration::zero(), [this] {
    requested_poll_ = 0;
    poll();
  });
}

void OrderService::poll() {
  const Instant due = ordering_->poll(now());
  context_.commands.flush();
  if (due == Instant::max() || (timed_poll_ != 0 && timed_poll_at_ <= due)) return;
  context_.timers.cancel(timed_poll_);
  timed_poll_at_ = due;
  timed_poll_ = context_.timers.at(due, [this] {
    timed_poll_ = 0;
    poll();
  });
}

// A client that fills the space registers again, behind the others.
void OrderService::on_space() {
  while (!waiting_for_space_.empty() && ordering_->has_space()) {
    const std::function<void()> callback = std::move(waiting_for_space_.front());
    waiting_for_space_.pop_front();
    callback();
  }
}

void OrderService::log(Severity severity, const char* key, std::string_view text) {
  if (severity == Severity::info) return context_.log.routine(key).info("agent: {}", text);
  if (severity == Severity::warning) return context_.log.refused(key).warn("agent: {}", text);
  context_.log.refused(key).err("agent: {}", text);
}

}  // namespace starling::member
