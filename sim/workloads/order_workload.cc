#include "sim/workloads/order_workload.h"

#include <algorithm>
#include <cmath>

#include "sim/world/bounds.h"

namespace starling::sim {

namespace {

constexpr int order_bursts_per_run = 24, order_consumers = 5, order_clock_jumps = 4;
constexpr Duration order_tick_interval = std::chrono::milliseconds(500);
// The bound on each step after the faults, besides delivery(). A tentative event expires after a
// minute.
constexpr Duration order_recovery_time = std::chrono::seconds(90);
constexpr std::array<const char*, 2> order_topics{"a", "b"};

// No name is a prefix of another, so that the checker can search the journal for it.
std::string order_event_name(std::size_t call) {
  return std::string(workload_event_prefix) + "order-" + std::to_string(call) + ".";
}

}  // namespace

struct OrderWorkload::Member {
  std::optional<MemoryJournal::Handle> journal;
  NodeHost* host = nullptr;
  OrderChecker::ReaderId reader{};  // of Host::deliver()
};

struct OrderWorkload::Group {
  std::string topics;
  std::vector<NodeId> sequencers = {};
  std::vector<std::unique_ptr<MemoryJournal>> journals = {};  // one, or one for each sequencer
  bool restored = false;

  OrderChecker::History history() const {
    OrderChecker::History result;
    std::size_t written = 0;
    for (const auto& journal : journals) {
      const std::vector<order::Journal::Record> records = journal->retained();
      written += !records.empty();
      result.trimmed |= records.size() < journal->size();
      for (const auto& record : records) result.retained += as_text(*record.content);
    }
    result.forked = restored || written > 1;
    return result;
  }
};

struct OrderWorkload::Outcomes final : order::OutcomeListener {
  explicit Outcomes(OrderWorkload& its_workload) : workload(its_workload) {}
  void on_outcome(std::uint64_t tag, const order::Outcome& outcome) override {
    workload.on_outcome(tag, outcome);
  }
  OrderWorkload& workload;
};

OrderWorkload::OrderWorkload(World& world, Random random, Options options)
    : Client(world),
      options_(std::move(options)),
      random_(random),
      starlings_(world.all_nodes()),
      shared_(random_.chance(0.7)),
      restores_(random_.chance(0.2)),
      outcomes_(std::make_shared<Outcomes>(*this)),
      members_(world.options().nodes) {
  std::erase_if(starlings_, [&](NodeId node) { return is_serf_peer(world_.options(), node); });
  if (starlings_.empty()) return;
  const std::size_t candidates = std::min(options_.candidates, starlings_.size());
  random_.shuffle(std::span(starlings_).first(candidates));
  checker_.checks_time_order = !options_.wrong_clocks;
  if (random_.chance(0.3)) journal_retention_bytes_ = std::size_t{1'024} << random_.below(8);
  if (random_.chance(0.4)) retention_bytes_ = 1'024 << random_.below(8);

  const bool two_lists = random_.chance(0.25) && candidates >= 4;
  auto next = starlings_.begin();
  for (std::size_t list = 0; list < (two_lists ? 2 : 1); ++list) {
    Group& group = groups_.emplace_back(two_lists ? order_topics[list] : "all");
    const std::size_t count = std::min(random_.between(2, 3), candidates / (two_lists ? 2 : 1));
    while (group.sequencers.size() < count) group.sequencers.push_back(*next++);
    while (group.journals.size() < (shared_ ? 1 : count)) {
      group.journals.push_back(std::make_unique<MemoryJournal>(
          world_, Random(random_.next()), MemoryJournal::Options{.shared = shared_}));
    }
  }
  for (int i = 0; i < order_consumers; ++i) {
    const std::uint64_t topic = random_.below(3);
    consumers_.emplace_back(world_, checker_, Random(random_.next()),
                            "consumer-" + std::to_string(i),
                            topic < order_topics.size() ? order_topics[topic] : "");
  }
  world_.at_instant(world_.now(), [this] { tick(); });
}

OrderWorkload::~OrderWorkload() {
  for (const NodeId node : starlings_) world_.stop(node, false);
}

std::string OrderWorkload::describe() const {
  std::string text = shared_ ? "shared journal" : "file journals";
  if (groups_.size() > 1) text += ", 2 lists";
  if (options_.wrong_clocks) text += ", wrong clocks";
  return text + ", retention " + std::to_string(journal_retention_bytes_ >> 10) + " and " +
         std::to_string(retention_bytes_ >> 10) + " KiB";
}

OrderWorkload::Member* OrderWorkload::member_of(NodeId node) {
  return world_.running(node) ? members_[index_of(node)].get() : nullptr;
}

void OrderWorkload::on_start(NodeId node, NodeHost& host) {
  if (Member* const member = member_of(node)) member->host = &host;
}

void OrderWorkload::on_exit(NodeId node, Exit) {
  const Member* const member = member_of(node);
  if (member == nullptr) return;
  for (OrderConsumer& consumer : consumers_) consumer.leave(*member->host);
  checker_.on_exit(member->host->process());
  checker_.retire(member->reader);
}

void OrderWorkload::configure(NodeId node, NodeSetup& setup) {
  if (is_serf_peer(world_.options(), node)) return;
  const std::unique_ptr<Member>& member = members_[index_of(node)] = std::make_unique<Member>();
  setup.options.order_retention = retention_bytes_;
  setup.ordering = {.retention_bytes = journal_retention_bytes_};
  for (const Group& group : groups_) {
    for (std::size_t i = 0; i < group.sequencers.size(); ++i) {
      if (group.sequencers[i] != node) continue;
      setup.ordering->journal = &member->journal.emplace(*group.journals[shared_ ? 0 : i], node);
      setup.ordering->topics = group.topics;
      setup.ordering->signing_key = options_.signing_key;
    }
  }
  member->reader = checker_.add_reader(
      name_of(node) + " life " + std::to_string(world_.generation(node)), "", false);
  if (options_.steps_clocks) world_.clock_error(node) = pick_clock_error();
  setup.on_ordered = [this, node, reader = member->reader](const order::Delivery& delivery) {
    world_.trace().note(world_.now(), name_of(node) + " receives " + delivery_text(delivery));
    checker_.on_delivery(reader, delivery, {});
    if (delivery.kind == order::Delivery::Kind::gap)
      return world_.report().add(Count::ordered_gaps);
    world_.report().add(delivery.sequenced() ? Count::total_delivered : Count::ordered_events);
  };
}

OrderWorkload::Member* OrderWorkload::pick_member() {
  const std::optional<NodeId> node = world_.pick_responsive(random_);
  return !node || world_.leaving(*node) ? nullptr : member_of(*node);
}

OrderWorkload::Member& OrderWorkload::any_member() {
  Member* const member = pick_member();
  return member != nullptr ? *member : *member_of(starlings_.front());
}

Duration OrderWorkload::pick_clock_error() {
  if (random_.chance(0.3)) return {};
  const Duration error = random_.across(std::chrono::seconds(1), std::chrono::days(10));
  return random_.chance(0.5) ? error : -error;
}

void OrderWorkload::tick() {
  if (stopped_) return;
  world_.at_instant(world_.now() + order_tick_interval, [this] { tick(); });
  for (const NodeId node : starlings_) {
    const Member* const member = member_of(node);
    if (member != nullptr && member->host->ready()) checker_.on_listening(member->reader);
  }
  for (OrderConsumer& consumer : consumers_) {
    Member* const other = pick_member();
    consumer.tick(other != nullptr ? other->host : nullptr, has_faults());
  }
}

void OrderWorkload::schedule_for(Duration length, double share) {
  if (starlings_.empty()) return;
  const Instant end = world_.now() + length;
  const auto schedule = [&](std::uint64_t times, const std::function<void()>& action) {
    for (auto left = std::lround(static_cast<double>(times) * share); left > 0; --left)
      world_.at_instant(end - random_.between(Duration::zero(), length), action);
  };
  schedule(order_bursts_per_run, [this] { publish_burst(); });
  schedule(random_.below(8), [this, end] { inject_journal_fault(end); });
  schedule(options_.steps_clocks ? order_clock_jumps : 0, [this] {
    if (Member* const member = pick_member())
      world_.clock_error(member->host->id()) = pick_clock_error();
  });
  faults_until_ = std::max(faults_until_, end);
}

void OrderWorkload::inject_journal_fault(Instant end) {
  Group& group = groups_[random_.below(groups_.size())];
  MemoryJournal& journal = *group.journals[random_.below(group.journals.size())];
  const std::uint64_t kind = random_.below(restores_ ? 7 : 5);
  constexpr std::array names{"slow",        "failing",  "full", "cut off from one node",
                             "unreachable", "restored", "lost"};
  world_.trace().note(world_.now(), "a journal of " + group.topics + " is " + names[kind]);
  world_.report().add(Count::journal_faults);
  if (kind == 0)
    journal.faults.append_time_max =
        random_.across(std::chrono::milliseconds(100), std::chrono::seconds(8));
  if (kind == 1) journal.faults.failure = random_.unit();
  if (kind == 2) journal.faults.full = true;
  if (kind == 3)
    journal.faults.cut_off = {group.sequencers[random_.below(group.sequencers.size())]};
  if (kind == 4) journal.faults.cut_off = group.sequencers;
  if (kind >= 5) journal.restore(kind == 5 ? random_.below(journal.size() + 1) : 0);
  group.restored |= kind >= 5;
  const Duration length = random_.across(std::chrono::seconds(1), std::chrono::seconds(40));
  const Instant until = std::min(end, world_.now() + length);
  journal_faults_until_ = std::max(journal_faults_until_, until + journal.faults.append_time_max);
  world_.at_instant(until, [&journal] { journal.faults = {}; });
}

void OrderWorkload::publish_burst() {
  Member* const member = pick_member();
  for (std::uint64_t left = random_.between(1, 8); member != nullptr && left > 0; --left) {
    constexpr std::array orders{Order::fifo, Order::causal, Order::causal, Order::time};
    Request request{
        .order = random_.chance(0.6) ? Order::total : orders[random_.below(orders.size())],
        .topic = order_topics[random_.below(order_topics.size())],
        .payload = std::to_string(requests_.size())};
    if (request.order == Order::total) {
      if (random_.chance(0.4)) request.client_id = request.payload;
      request.retries = request.client_id.empty() ? 0 : 3;
      request.fallback = random_.chance(0.15);
      request.optimistic = random_.chance(0.2) && !request.fallback;
    }
    request.payload.append(random_.below(random_.chance(0.03) ? 100'000 : 300), '.');
    publish(*member, std::move(request));
  }
}

// Returns the number of the call.
std::size_t OrderWorkload::publish(Member& member, Request request) {
  const std::size_t call = requests_.size();
  const std::string name = order_event_name(call);
  NodeHost& host = *member.host;
  checker_.on_call({name, request.payload, request.topic, request.order, host.process(),
                    world_.now(), member.reader});
  world_.trace().note(world_.now(), name_of(host.process().node) + " publishes " + name + " in " +
                                        std::string(to_text(request.order)) + " order on " +
                                        request.topic);
  world_.report().add(Count::total_submitted, request.order == Order::total);
  requests_.push_back(request);
  CHECK(host.ordering().has_space());  // a whole run publishes less than the limit
  const auto accepted = host.ordering().publish(host.order_time(),
                                                {.order = request.order,
                                                 .topic = request.topic,
                                                 .name = name,
                                                 .payload = as_bytes(request.payload),
                                                 .starling_only = true,
                                                 .client_id = request.client_id,
                                                 .fallback = request.fallback,
                                                 .optimistic = request.optimistic},
                                                outcomes_, call);
  if (!accepted) on_outcome(call, {.error = accepted.error().text});
  return call;
}

void OrderWorkload::on_outcome(std::size_t call, const order::Outcome& outcome) {
  checker_.on_outcome(world_.now(), order_event_name(call), outcome);
  const bool succeeded = outcome.error.empty();
  requests_[call].succeeded = succeeded;
  world_.trace().note(
      world_.now(), order_event_name(call) +
                        (succeeded ? " is at " + order::to_text({{outcome.group, outcome.position}})
                                   : " failed: " + std::string(outcome.error)));
  if (requests_[call].order != Order::total) return;
  world_.report().add(succeeded ? Count::total_acknowledged : Count::total_failed);
  world_.report().add(Count::total_deduplicated, outcome.duplicate);
  // A client also retries if it has lost the response.
  if (requests_[call].retries == 0 || (succeeded && random_.chance(0.7))) return;
  world_.at_instant(world_.now() + random_.between(Duration::zero(), std::chrono::seconds(3)),
                    [this, retry = requests_[call]]() mutable {
                      --retry.retries;
                      Member* const member = has_faults() ? pick_member() : nullptr;
                      if (member != nullptr) publish(*member, std::move(retry));
                    });
}

bool OrderWorkload::wait_until(const std::function<bool()>& holds) {
  const WorldOptions& options = world_.options();
  return world_.await(
      order_recovery_time + delivery(options.swim, options.nodes + options.hosted_members),
      order_tick_interval, holds);
}

void OrderWorkload::fail(Rule rule, const std::string& text) {
  world_.violate(rule, starlings_[0], text);
}

bool OrderWorkload::expect_leaders() {
  return std::ranges::all_of(groups_, [&](const Group& group) {
    const auto leaders = [&] {
      return std::ranges::count_if(group.sequencers, [&](NodeId node) {
        return member_of(node)->host->ordering().sequencer_state() ==
               order::SequencerState::serving;
      });
    };
    if (wait_until([&] { return leaders() == 1; })) return true;
    fail(Rule::not_one_leader, group.topics + " has " + std::to_string(leaders()) + " leaders");
    return false;
  });
}

// No further event may be needed to deliver the last one.
bool OrderWorkload::expect_caught_up() {
  OrderChecker::Problems due;
  const auto none_due = [&] {
    due = checker_.missing();
    for (const Group& group : groups_) {
      if (due.empty() && !group.history().forked)
        due = checker_.behind(order::group_of(group.topics));
    }
    return due.empty();
  };
  if (!wait_until(none_due)) fail(Rule::order_broken, due.front());
  return due.empty();
}

// Publishes one event, and waits until every reader has recovered far enough to pass it.
bool OrderWorkload::expect_sequenced(const std::string& topic) {
  const std::size_t call =
      publish(any_member(), {.topic = topic, .payload = std::to_string(requests_.size())});
  wait_until([&] { return requests_[call].succeeded.has_value(); });
  if (requests_[call].succeeded != true) {
    fail(Rule::never_sequenced, order_event_name(call));
    return false;
  }
  if (wait_until([&] { return checker_.all_passed(order_event_name(call)); })) return true;
  fail(Rule::order_broken, "a reader never reached " + order_event_name(call));
  return false;
}

void OrderWorkload::expect_all() {
  if (starlings_.empty()) return;
  world_.run_until(std::max(world_.now(), faults_until_));
  if (expect_leaders() && expect_caught_up() &&
      std::ranges::all_of(order_topics,
                          [&](const char* topic) { return expect_sequenced(topic); })) {
    checker_.on_faults_ended();
    // One small event at a time, which even the smallest retention holds.
    for (const Order order : {Order::total, Order::total, Order::causal}) {
      publish(any_member(), {.order = order,
                             .topic = order_topics[requests_.size() % order_topics.size()],
                             .payload = std::to_string(requests_.size())});
      if (!wait_until([&] { return checker_.missing().empty(); })) break;
    }
    expect_leaders();
  }
  OrderChecker::Histories histories;
  for (const Group& group : groups_) histories[order::group_of(group.topics)] = group.history();
  for (const std::string& text : checker_.violations(histories)) fail(Rule::order_broken, text);
  for (const std::string& text : checker_.missing()) fail(Rule::order_broken, text);
  for (const NodeId node : starlings_) {
    if (!world_.running(node)) continue;
    const order::OrderCounters counters =
        member_of(node)->host->ordering().status(world_.now()).counters;
    world_.report().add(Count::total_fetched, counters.fetches);
    world_.report().add(Count::sequencer_elections, counters.elections);
  }
  stopped_ = true;
  consumers_.clear();
}

}  // namespace starling::sim
