#include "sim/workloads/order_consumer.h"

namespace starling::sim {

namespace {

void advance_cursor(order::Cursor& cursor, const order::Cursor& to) {
  for (const auto& [group, position] : to) cursor[group] = std::max(cursor[group], position);
}

}  // namespace

std::string delivery_text(const order::Delivery& delivery) {
  constexpr std::array kinds{"event ", "gap ", "tentative ", "voided ", "progress "};
  std::string text = kinds[std::to_underlying(delivery.kind)] + std::string(delivery.name) + " ";
  if (delivery.sequenced()) order::append_id(delivery, text);
  return delivery.late ? text + "late" : text;
}

struct OrderConsumer::Commits final : order::OutcomeListener {
  void on_outcome(std::uint64_t tag, const order::Outcome& outcome) override {
    if (outcome.error.empty()) advance_cursor(acknowledged, by_tag[tag]);
  }
  std::vector<order::Cursor> by_tag;
  order::Cursor acknowledged, attempted;
};

OrderConsumer::OrderConsumer(World& world, OrderChecker& checker, Random random, std::string name,
                             std::string topic)
    : world_(world),
      checker_(checker),
      random_(random),
      name_(name),
      lags_(random_.chance(0.3)),
      commits_(std::make_shared<Commits>()) {
  const bool named = random_.chance(0.3);
  subscription_ = {.topic = std::move(topic),
                   .oldest = random_.chance(0.5),
                   .name = named ? name : "",
                   .optimistic = random_.chance(0.5) && !named,
                   .total_only = random_.chance(0.2) || named,
                   .on_ready = [this] { read(slow_ ? 0 : SIZE_MAX); }};
  id_ = checker_.add_reader(std::move(name), subscription_.topic, subscription_.oldest);
}

void OrderConsumer::tick(NodeHost* other, bool faults) {
  slow_ = lags_ && faults;
  if (host_ != nullptr && random_.chance(0.03) && faults) {
    NodeHost& same = *host_;
    leave(same);
    if (!world_.leaving(same.id()) && random_.chance(0.5)) other = &same;
  }
  if (host_ == nullptr && other != nullptr) subscribe(*other);
  if (host_ == nullptr || !world_.responsive(host_->id())) return;
  if (!subscription_.total_only && host_->ready()) checker_.on_listening(id_);
  if (slow_) read(random_.below(2));
  if (!slow_) read(SIZE_MAX);
  if (!subscription_.name.empty() && random_.chance(0.2)) commit();
}

void OrderConsumer::leave(const NodeHost& host) {
  if (host_ != &host) return;
  consumer_ = nullptr;
  host_ = nullptr;
}

void OrderConsumer::subscribe(NodeHost& host) {
  order::Subscription subscription = subscription_;
  if (!subscription.name.empty()) {
    checker_.on_resume_named(id_, commits_->acknowledged, commits_->attempted);
    cursor_.clear();
  } else if (!cursor_.empty()) {
    subscription.oldest = false;
    subscription.after = order::parse_cursor(order::to_text(cursor_)).value();
    world_.report().add(Count::total_resumed);
  }
  checker_.on_resume(id_, local_log_ == host.process());
  world_.trace().note(world_.now(), name_ + " subscribes at " + name_of(host.process().node) +
                                        " after " + order::to_text(cursor_));
  host_ = &host;
  consumer_ = host.ordering().subscribe(host.order_time(), std::move(subscription)).value();
}

void OrderConsumer::read(std::size_t deliveries_max) {
  for (; deliveries_max > 0; --deliveries_max) {
    const order::Delivery* const delivery = consumer_->next();
    if (delivery == nullptr) return;
    cursor_ = consumer_->cursor();
    // The leader has committed the start, which is at most the first position in each group.
    commits_->attempted.insert(cursor_.begin(), cursor_.end());
    local_log_ =
        cursor_.contains(order::GroupId::local) ? std::optional(host_->process()) : std::nullopt;
    world_.trace().note(world_.now(), name_ + " receives " + delivery_text(*delivery) + " cursor " +
                                          order::to_text(cursor_));
    checker_.on_delivery(id_, *delivery, cursor_);
  }
}

void OrderConsumer::commit() {
  if (cursor_.empty() || !host_->ordering().has_space()) return;
  commits_->by_tag.push_back(cursor_);
  advance_cursor(commits_->attempted, cursor_);
  if (host_->ordering().commit(host_->order_time(), subscription_.name, cursor_, commits_,
                               commits_->by_tag.size() - 1)) {
    world_.report().add(Count::total_commits);
  }
}

}  // namespace starling::sim
