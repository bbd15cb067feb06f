#include "sim/total_order_workload.h"

#include <algorithm>
#include <functional>

#include "order/anti_entropy.h"
#include "order/publisher.h"
#include "order/sequencer.h"
#include "order/stamper.h"
#include "sim/application_sender.h"
#include "sim/bounds.h"
#include "sim/subscriber.h"

namespace starling::sim {

namespace {

constexpr int total_events_per_run = 16;
constexpr std::string_view total_topic = "ledger";
constexpr Duration total_timeout = std::chrono::seconds(5);
// An agent opens its journal after the first delay if it has no peers, or after the second delay
// once it finds its first peer.
constexpr Duration sequencer_isolated_start_delay = std::chrono::seconds(2);
constexpr Duration sequencer_peers_settle_time = std::chrono::milliseconds(500);
// A slow disk, so that a process sometimes exits during an append.
constexpr Duration append_time_max = std::chrono::milliseconds(300);
constexpr Duration total_check_interval = std::chrono::seconds(1);

std::uint64_t call_time(Instant at) {
  return to_number(clock_of(at));
}

}  // namespace

// The state that a node with a snapshot keeps across restarts.
struct TotalOrderWorkload::SavedState {
  SavedState(NodeId node, OrderChecker& checker) : subscriber(name_of(node), keys, checker) {}
  order::TokenKeys keys;
  Subscriber subscriber;
};

class TotalOrderWorkload::Member final : order::Publisher::Delegate, order::Sequencer::Delegate {
 public:
  Member(TotalOrderWorkload& workload, NodeId node, bool resumes)
      : workload_(workload),
        world_(workload.world_),
        node_(node),
        resumes_(resumes),
        keys_(workload.saved_states_[index_of(node)]->keys),
        subscriber_(workload.saved_states_[index_of(node)]->subscriber),
        sequencer_name_(name_of(workload.starlings_[0])),
        sender_(world_, node, [this] { poll(); }),
        stamper_(name_of(node), static_cast<std::uint16_t>(world_.generation(node))),
        publisher_({.self = name_of(node)}, sender_, *this),
        anti_entropy_(sender_, workload.random_.next()) {
    if (!resumes)
      workload_.checker_.running_since(name_of(node), UINT64_MAX);  // no events are required yet
    subscriber_.start(clock());
    if (node == workload.starlings_[0]) opens_ = world_.now() + sequencer_isolated_start_delay;
    on_members();
  }
  // Call after the process has exited. A pending append becomes durable in half of the cases.
  void end() {
    if (handle_ && handle_->appending() && workload_.random_.chance(0.5)) {
      handle_->finish(order::Journal::Result::durable);
    }
  }
  bool running() const { return sender_.running(); }

  void on_members() {
    if (!has_peers_ && sees_peers()) {
      has_peers_ = true;
      subscriber_.joined(clock());
      if (!resumes_)
        workload_.checker_.running_since(name_of(node_),
                                         call_time(world_.now() + holdback_startup_grace));
      if (opens_ != Instant::max()) opens_ = world_.now() + sequencer_peers_settle_time;
    }
    const bool sees = sees_alive(workload_.starlings_[0]);
    if (!std::exchange(sees_sequencer_, sees) && sees) subscriber_.recheck();
    sender_.wake_at(world_.now());
  }

  void take(const events::User& event) {
    const auto stamp = decode_stamp(event.stamp);
    if (!stamp || stamp->order != Order::total) return;
    rekey();
    subscriber_.take(
        world_.now(), clock(),
        order::StampedEvent{.name = event.name, .payload = event.payload, .stamp = event.stamp});
    poll();
  }

  void take(const events::DirectMessage& message) {
    const auto decoded = order::decode_order_message(message.content);
    if (!decoded) return;
    const auto* const heads_request = std::get_if<order::HeadsRequest>(&*decoded);
    const bool is_request = heads_request != nullptr ||
                            std::holds_alternative<order::FetchRequest>(*decoded) ||
                            std::holds_alternative<order::Submission>(*decoded);
    if (!is_request && !message.proven) return;
    rekey();
    if (const auto* const heads = std::get_if<order::Heads>(&*decoded)) {
      anti_entropy_.take(world_.now(), *heads, spread_time(), world_.options().nodes,
                         std::bind_front(&Member::has, this));
    }
    if (const auto* const events = std::get_if<order::Events>(&*decoded)) {
      const std::size_t before = workload_.checker_.deliveries();
      subscriber_.take(world_.now(), clock(), *events);
      if (workload_.checker_.deliveries() > before) world_.report().add(Count::total_fetched);
    } else if (heads_request != nullptr) {
      std::array<std::byte, direct_message_bytes_max> buffer;
      Writer out(
          MutableBytes(buffer).first(message.proven ? buffer.size() : message.content.size()));
      const auto heads = subscriber_.holdback().heads();
      order::put_heads(*heads_request, sequencer_ ? sequencer_->with_journal(heads) : heads, out);
      sender_.reply(reply_to_of(message), out.written());
    } else if (!publisher_.on_direct_message(world_.now(), message.content) && sequencer_) {
      sequencer_->on_direct_message(world_.now(), reply_to_of(message), message.content);
    }
    poll();
  }

  void publish(std::size_t number, Duration timeout) {
    const std::string name = "total-" + std::to_string(number);
    const auto taken = publisher_.publish(
        world_.now(), {.token = number,
                       .topic = total_topic,
                       .name = name,
                       .payload = as_bytes(workload_.calls_[number].payload),
                       .hlc = stamper_.next_hlc(total_topic, clock(), subscriber_.holdback()),
                       .timeout = timeout});
    CHECK(taken.has_value());
    poll();
  }

 private:
  Hlc clock() const { return clock_of(world_.now()); }
  bool sees_alive(NodeId other) const {
    return world_.checkers().serf().row(node_, other).status == MemberStatus::alive;
  }
  bool sees_peers() const {
    return std::ranges::any_of(world_.all_nodes(),
                               [&](NodeId other) { return other != node_ && sees_alive(other); });
  }
  void rekey() {
    const std::uint64_t changes = world_.keys().changes();
    if (std::exchange(key_changes_, changes) != changes) keys_.rekey(world_.keys().keyring());
  }

  void poll() {
    const Instant now = world_.now();
    rekey();
    publisher_.poll(now);
    if (now >= opens_) open_journal();
    if (sequencer_) poll_sequencer();
    const auto heads = [&] { return subscriber_.holdback().heads(); };
    for (const auto& [topic, last] : anti_entropy_.poll(now, heads))
      subscriber_.hint_head(topic, last);
    subscriber_.poll(now, clock(), [&](std::uint32_t attempt, const order::FetchRequest& after) {
      std::array<std::byte, direct_message_bytes_max> buffer;
      Writer out(buffer);
      order::put_after(after, out);
      order::pad_to(direct_message_bytes_max, out);
      sender_.send(sequencer_of(after.topic, attempt), out.written());
    });
    sender_.wake_at(
        std::min({publisher_.next_due(), subscriber_.next_due(), anti_entropy_.next_due(), opens_,
                  appended_, sequencer_ ? sequencer_->next_due() : Instant::max()}));
  }

  void open_journal() {
    opens_ = Instant::max();
    if (!workload_.journal_.batches().empty()) world_.report().add(Count::journals_reopened);
    handle_.emplace(workload_.journal_, sequencer_name_);
    order::Sequencer::Delegate& delegate = *this;
    sequencer_.emplace(order::Sequencer::Options{}, *handle_, sender_, delegate, keys_,
                       world_.now());
  }

  void poll_sequencer() {
    if (world_.now() >= appended_) {
      appended_ = Instant::max();
      handle_->finish(order::Journal::Result::durable);
    }
    sequencer_->poll(world_.now(), clock());
    if (handle_->appending() && appended_ == Instant::max()) {
      appended_ = world_.now() + workload_.random_.between(Duration::zero(), append_time_max);
    }
  }

  std::string_view sequencer_of(std::string_view, std::uint32_t) override {
    return sees_sequencer_ ? std::string_view(sequencer_name_) : std::string_view();
  }
  void on_sequenced(std::uint64_t token, const order::StampedEvent& event) override {
    const auto stamp = decode_stamp(event.stamp);
    CHECK(stamp.has_value());
    OrderedCall& call = workload_.calls_[token];
    call.outcome = OrderedCall::Outcome::acknowledged;
    call.end_us = call_time(world_.now());
    call.id = to_number(stamp->hlc);
    world_.report().add(Count::total_acknowledged);
    gossip(event);
  }
  void on_failure(std::uint64_t token, order::Publisher::Failure failure,
                  std::string_view) override {
    if (failure == order::Publisher::Failure::refused) {
      workload_.calls_[token].outcome = OrderedCall::Outcome::refused;
    }
    world_.report().add(Count::total_failed);
  }
  Duration spread_time() override { return 2 * world_.options().swim.probe_interval; }
  bool has(std::string_view topic, Hlc hlc) override {
    return subscriber_.holdback().has(topic, hlc);
  }
  void gossip(const order::StampedEvent& event) override {
    world_.send_user_event(node_, event.name, as_text(event.payload), {}, event.stamp);
  }
  void on_state(order::Sequencer::State state, std::string_view) override {
    world_.trace().note(world_.now(),
                        "sequencer " + sequencer_name_ + " " + std::string(order::to_text(state)));
  }

  TotalOrderWorkload& workload_;
  World& world_;
  const NodeId node_;
  const bool resumes_;
  order::TokenKeys& keys_;
  Subscriber& subscriber_;
  const std::string sequencer_name_;
  ApplicationSender sender_;
  order::Stamper stamper_;
  order::Publisher publisher_;
  order::AntiEntropy anti_entropy_;
  std::optional<std::uint64_t> key_changes_;
  bool has_peers_ = false;
  bool sees_sequencer_ = false;
  Instant opens_ = Instant::max();
  Instant appended_ = Instant::max();
  std::optional<MemoryJournal::Handle> handle_;
  std::optional<order::Sequencer> sequencer_;
};

TotalOrderWorkload::TotalOrderWorkload(World& world, Random random)
    : world_(world),
      random_(random),
      starlings_(world.all_nodes()),
      saved_states_(world.options().nodes),
      members_(world.options().nodes) {
  std::erase_if(starlings_, [&](NodeId node) { return is_serf_peer(world_.options(), node); });
  random_.shuffle(std::span(starlings_));
  world_.add_listener([this](Instant, NodeId node, const Event& event) {
    const auto* const user = event.as<events::User>();
    const auto* const message = event.as<events::DirectMessage>();
    if (user == nullptr && message == nullptr && !event.as<events::Member>()) return;
    Member* const member = member_of(node);
    if (member == nullptr) return;
    if (user != nullptr) return member->take(*user);
    if (message != nullptr) return member->take(*message);
    member->on_members();
  });
  for (const NodeId node : starlings_) member_of(node);
}

TotalOrderWorkload::~TotalOrderWorkload() = default;

TotalOrderWorkload::Member* TotalOrderWorkload::member_of(NodeId node) {
  if (members_.empty() || !world_.running(node)) return nullptr;
  std::unique_ptr<Member>& member = members_[index_of(node)];
  if (member && member->running()) return member.get();
  if (is_serf_peer(world_.options(), node)) return nullptr;
  if (member) member->end();
  member.reset();
  std::unique_ptr<SavedState>& saved = saved_states_[index_of(node)];
  const bool resumes = saved && world_.options().remember_incarnations &&
                       !saved->subscriber.holdback().positions().empty();
  if (resumes) {
    saved->subscriber.save();
    world_.report().add(Count::total_resumed);
  } else {
    if (saved) discarded_holes_ += saved->subscriber.holes();
    saved = std::make_unique<SavedState>(node, checker_);
  }
  member = std::make_unique<Member>(*this, node, resumes);
  return member.get();
}

void TotalOrderWorkload::schedule_for(Duration length) {
  for (int i = 0; i < total_events_per_run && !starlings_.empty(); ++i) {
    const NodeId node = starlings_[random_.below(starlings_.size())];
    world_.at_instant(world_.now() + random_.between(Duration::zero(), length),
                      [this, node] { publish(node, total_timeout); });
  }
}

void TotalOrderWorkload::publish(NodeId node, Duration timeout) {
  Member* const member = member_of(node);
  if (member == nullptr || world_.paused(node) || world_.leaving(node)) return;
  const std::size_t number = calls_.size();
  calls_.push_back({.member = name_of(node),
                    .topic = std::string(total_topic),
                    .payload = std::to_string(number),
                    .begin_us = call_time(world_.now()),
                    .outcome = OrderedCall::Outcome::unknown});
  world_.trace().note(world_.now(), "submit " + name_of(node) + " total-" + std::to_string(number));
  world_.report().add(Count::total_submitted);
  member->publish(number, timeout);
}

std::vector<std::string> TotalOrderWorkload::broken() const {
  OrderChecker checker = checker_;
  for (const OrderedCall& call : calls_) checker.published(call);
  std::vector<std::string> all = checker.broken();
  std::size_t holes = discarded_holes_;
  for (const auto& saved : saved_states_) holes += saved ? saved->subscriber.holes() : 0;
  if (holes > 0) all.emplace_back("a gap was reported although the journal has every event");
  return all;
}

bool TotalOrderWorkload::wait_for_all() {
  const WorldOptions& options = world_.options();
  const Instant end = world_.now() + delivery(options.swim, options.nodes + options.hosted_members);
  while (!broken().empty() && world_.now() < end) {
    world_.run_until(world_.now() + total_check_interval);
  }
  const std::vector<std::string> all = broken();
  for (const std::string& text : all) {
    world_.checkers().violations().add(Rule::total_order_broken, world_.now(), starlings_[0], text);
  }
  return all.empty();
}

void TotalOrderWorkload::expect_all() {
  if (starlings_.empty()) return;
  // Check once before publishing the final event. That event would make every member notice and
  // fetch the events that it lacks, which could hide a defect.
  if (wait_for_all()) {
    const NodeId node = starlings_[random_.below(starlings_.size())];
    const std::size_t number = calls_.size();
    const Duration timeout = 4 * total_timeout;  // the sequencer may have just started
    publish(node, timeout);
    const auto sequenced = [&] { return number < calls_.size() && calls_[number].id != 0; };
    if (!world_.run_until(world_.now() + timeout, sequenced)) {
      world_.checkers().violations().add(Rule::never_sequenced, world_.now(), node,
                                         "after the faults");
    }
    wait_for_all();
  }
  world_.report().add(Count::total_delivered, checker_.deliveries());
  members_.clear();
}

}  // namespace starling::sim
