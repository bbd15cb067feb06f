#include "sim/causal_order_workload.h"

#include <algorithm>
#include <map>
#include <set>

#include "order/holdback_queue.h"
#include "order/stamper.h"
#include "sim/application_sender.h"

namespace starling::sim {

namespace {

constexpr int ordered_events = 40;
constexpr Duration holdback_interval = std::chrono::milliseconds(500);

}  // namespace

struct CausalOrderWorkload::Sent {
  std::string name;
  NodeId sender{};
  std::uint32_t generation = 0;
  Order order{};
  Hlc hlc{};
  Instant at{};
  std::set<std::size_t> seen;  // causal events that the sender had delivered
};

class CausalOrderWorkload::Delegate : public order::HoldbackQueue::Reader {
 public:
  Delegate(CausalOrderWorkload& workload, NodeId at)
      : node(at),
        generation(workload.world_.generation(at)),
        started(workload.world_.now()),
        holdback({}, *this),
        stamper(name_of(at), static_cast<std::uint16_t>(generation)),
        workload_(workload) {
    holdback.joined(clock_of(started));
  }

  void on_event(const order::OrderedEvent& event) override {
    const auto found = std::ranges::find(workload_.sent_, event.name, &Sent::name);
    if (found == workload_.sent_.end() || found->hlc != event.stamp.hlc) {
      return fault(Rule::unexpected_event, "invalid stamp on " + std::string(event.name));
    }
    Hlc& last = last_of_[{found->sender, found->generation, found->order}];
    if (found->hlc <= last)
      fault(Rule::out_of_order, found->name + " delivered after a later event");
    last = found->hlc;
    for (const std::size_t earlier : found->seen) {
      // A gap names the chain that was waiting, which may not be the chain of the missing event. So
      // any gap that ends after the missing event excuses its absence.
      if (!misses(earlier) || workload_.sent_[earlier].hlc < last_gap_end_) continue;
      fault(Rule::out_of_order, found->name + " delivered before " + workload_.sent_[earlier].name);
    }
    delivered.insert(static_cast<std::size_t>(found - workload_.sent_.begin()));
    workload_.world_.report().add(Count::ordered_events);
  }
  void on_gap(const order::Gap& gap) override {
    gaps_.push_back({std::string(gap.sender), gap.after, gap.before});
    last_gap_end_ = std::max(last_gap_end_, gap.before);
  }

  // Returns true if this process must receive the event but has neither the event nor a gap for it.
  bool misses(std::size_t number) const {
    const Sent& sent = workload_.sent_[number];
    const auto covers = [&](const ReportedGap& gap) {
      return (gap.sender.empty() || gap.sender == name_of(sent.sender)) && gap.after < sent.hlc &&
             sent.hlc <= gap.before;
    };
    return sent.at >= started + holdback_startup_grace && !delivered.contains(number) &&
           !delivered_unstamped.contains(sent.name) && std::ranges::none_of(gaps_, covers);
  }
  void fault(Rule rule, std::string text) {
    workload_.world_.checkers().violations().add(rule, workload_.world_.now(), node,
                                                 std::move(text));
  }

  const NodeId node;
  const std::uint32_t generation;
  const Instant started;
  order::HoldbackQueue holdback;
  order::Stamper stamper;
  std::set<std::size_t> delivered;
  std::set<std::string> delivered_unstamped;  // events whose stamps a Serf push/pull dropped

 private:
  struct ReportedGap {
    std::string sender;
    Hlc after{}, before{};
  };
  CausalOrderWorkload& workload_;
  std::map<std::tuple<NodeId, std::uint32_t, Order>, Hlc> last_of_;
  std::vector<ReportedGap> gaps_;
  Hlc last_gap_end_{};
};

CausalOrderWorkload::CausalOrderWorkload(World& world, Random random)
    : world_(world), random_(random), delegates_(world.options().nodes) {
  world_.add_listener([this](Instant, NodeId node, const Event& event) {
    if (const auto* const user = event.as<events::User>()) on_event(node, *user);
  });
  tick();
}

CausalOrderWorkload::~CausalOrderWorkload() = default;

CausalOrderWorkload::Delegate* CausalOrderWorkload::delegate_of(NodeId node) {
  if (!world_.running(node) || is_serf_peer(world_.options(), node)) return nullptr;
  std::unique_ptr<Delegate>& delegate = delegates_[index_of(node)];
  if (!delegate || delegate->generation != world_.generation(node))
    delegate = std::make_unique<Delegate>(*this, node);
  return delegate.get();
}

void CausalOrderWorkload::schedule_for(Duration length) {
  for (int i = 0; i < ordered_events; ++i) {
    const NodeId node{static_cast<std::uint16_t>(random_.below(delegates_.size()))};
    world_.at_instant(world_.now() + random_.between(Duration::zero(), length),
                      [this, node] { publish(node); });
  }
}

void CausalOrderWorkload::publish(NodeId node) {
  Delegate* const delegate = delegate_of(node);
  if (delegate == nullptr || world_.paused(node) || world_.leaving(node)) return;
  const Order order = random_.chance(0.5) ? Order::fifo : Order::causal;
  const auto stamp =
      delegate->stamper.stamp(order, "web", clock_of(world_.now()), delegate->holdback);
  CHECK(stamp.has_value());
  std::array<std::byte, stamp_bytes_max> buffer;
  Writer out(buffer);
  encode_stamp(*stamp, out);
  Sent sent{.name = "ordered-" + std::to_string(sent_.size()),
            .sender = node,
            .generation = delegate->generation,
            .order = order,
            .hlc = stamp->hlc,
            .at = world_.now(),
            .seen = {}};
  if (!world_.send_user_event(node, sent.name, "", {}, out.written())) {
    return delegate->stamper.take_back(order, "web", stamp->hlc);
  }
  for (const std::size_t seen : delegate->delivered) {
    if (order == Order::causal && sent_[seen].order == order) sent.seen.insert(seen);
  }
  sent_.push_back(std::move(sent));
}

void CausalOrderWorkload::on_event(NodeId node, const events::User& event) {
  Delegate* const delegate = delegate_of(node);
  if (delegate == nullptr) return;
  if (event.stamp.empty()) {
    delegate->delivered_unstamped.emplace(event.name);
    return;
  }
  const auto stamp = decode_stamp(event.stamp);
  if (!stamp)
    return delegate->fault(Rule::unexpected_event, "invalid stamp on " + std::string(event.name));
  if (stamp->order == Order::total) return;
  delegate->holdback.take(world_.now(), clock_of(world_.now()),
                          {.raw_stamp = event.stamp,
                           .stamp = *stamp,
                           .time = event.time,
                           .name = event.name,
                           .payload = event.payload,
                           .already_delivered = event.repeated});
}

void CausalOrderWorkload::tick() {
  for (const NodeId node : world_.all_nodes()) {
    Delegate* const delegate = delegate_of(node);
    if (delegate == nullptr || world_.paused(node)) continue;
    delegate->holdback.poll(world_.now(), clock_of(world_.now()));
  }
  world_.at_instant(world_.now() + holdback_interval, [this] { tick(); });
}

void CausalOrderWorkload::expect_all() {
  const auto missed = [&](const Delegate* delegate, std::size_t number) {
    const Sent& sent = sent_[number];
    return delegate != nullptr && world_.generation(sent.sender) == sent.generation &&
           delegate->misses(number);
  };
  const auto first_missed = [&]() -> std::optional<std::pair<Delegate*, std::size_t>> {
    for (const NodeId node : world_.all_nodes()) {
      for (std::size_t number = 0; number < sent_.size(); ++number) {
        if (missed(delegate_of(node), number)) return std::pair(delegate_of(node), number);
      }
    }
    return std::nullopt;
  };
  const Instant end = world_.now() + 2 * order::HoldbackLimits{}.gap_time;
  while (first_missed() && world_.now() < end) world_.run_until(world_.now() + holdback_interval);
  if (const auto lost = first_missed()) {
    const Sent& sent = sent_[lost->second];
    lost->first->fault(Rule::event_lost, sent.name + " from " + name_of(sent.sender));
  }
}

}  // namespace starling::sim
