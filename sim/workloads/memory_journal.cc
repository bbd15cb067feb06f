#include "sim/workloads/memory_journal.h"

#include <algorithm>

namespace starling::sim {

namespace {
constexpr Duration journal_watch_interval = std::chrono::milliseconds(200);
constexpr std::uint64_t unreachable_version = UINT64_MAX;
constexpr std::string_view unreachable_text = "the journal is unreachable";
}  // namespace

MemoryJournal::Handle::Handle(MemoryJournal& journal, NodeId node)
    : journal_(journal), node_(node), process_(journal.world_, node, [this] { on_timer(); }) {}

void MemoryJournal::Handle::open(User& user) {
  CHECK(user_ == nullptr);
  user_ = &user;
  process_.wake_at(journal_.world_.now() + std::chrono::milliseconds(1));
}

void MemoryJournal::Handle::take_over(const Holder& holder) {
  CHECK(shared() && user_ != nullptr && term_ == 0);
  take_over_ = holder.version;
  process_.wake_at(journal_.world_.now() + std::chrono::milliseconds(1));
}

void MemoryJournal::Handle::append(Record record, std::uint64_t needed) {
  CHECK(needed <= record.number);
  CHECK(!record.content->empty() && record.content->size() <= record_bytes_max());
  start({std::move(record), needed});
}

void MemoryJournal::Handle::start(Stored stored) {
  CHECK(term_ != 0 && !append_);
  append_ = std::make_shared<std::optional<Result>>();
  World& world = journal_.world_;
  const Duration time = journal_.random_.between(Duration(1), journal_.faults.append_time_max);
  world.at_instant(world.now() + time, [this, &journal = journal_, node = node_, term = term_,
                                        stored = std::move(stored), weak = std::weak_ptr(append_)] {
    const Result result = journal.write(node, term, stored);
    const auto pending = weak.lock();
    if (!pending) return;  // the handle is closed or destroyed
    *pending = result;
    process_.wake_at(journal.world_.now());
  });
}

void MemoryJournal::Handle::close() {
  if (term_ != 0 && term_ == journal_.term_ && process_.running() && journal_.reachable(node_)) {
    journal_.set_writer("", 0);
  }
  user_ = nullptr;
  term_ = 0;
  take_over_ = reported_ = std::nullopt;
  append_ = nullptr;
}

void MemoryJournal::Handle::on_timer() {
  if (user_ == nullptr) return;
  process_.wake_at(journal_.world_.now() +
                   (term_ == 0 ? journal_watch_interval : journal_.options_.lease / 3));
  if (term_ == 0) return try_to_open();
  renew();
  User& user = *user_;
  if (append_ && *append_) {
    const Result result = **std::exchange(append_, nullptr);
    if (result == Result::failed) close();
    user.on_appended(result, result == Result::durable ? "" : "the append failed");
  } else if (!append_ && journal_.reachable(node_) && term_ != journal_.term_) {
    close();
    user.on_lost("the lease has ended");
  } else if (!append_ && journal_.world_.now() > lease_until_) {
    close();
    user.on_lost(unreachable_text);
  }
}

void MemoryJournal::Handle::try_to_open() {
  const std::optional<std::uint64_t> replaced = std::exchange(take_over_, std::nullopt);
  const Holder holder = journal_.holder_;
  const bool reachable = journal_.reachable(node_);
  const bool leased =
      shared() && !holder.name.empty() && journal_.world_.now() < journal_.lease_until_;
  if (reachable && (!leased || replaced == holder.version)) {
    journal_.set_writer(name_of(node_), reach_);
    term_ = journal_.term_;
    renew();
    if (!shared() && std::ranges::count(journal_.writers_, name_of(node_)) == 0) {
      journal_.writers_.push_back(name_of(node_));
    }
    return user_->on_open(journal_.retained());
  }
  const std::uint64_t version = reachable ? holder.version : unreachable_version;
  if (std::exchange(reported_, version) == version && !replaced) return;
  user_->on_waiting(reachable ? holder : Holder{}, reachable ? "" : unreachable_text);
}

void MemoryJournal::Handle::renew() {
  if (term_ != journal_.term_ || !journal_.reachable(node_)) return;
  lease_until_ = journal_.lease_until_ = journal_.world_.now() + journal_.options_.lease;
  if (std::exchange(journal_.holder_.reach, reach_) != reach_) ++journal_.holder_.version;
}

bool MemoryJournal::reachable(NodeId node) const {
  return std::ranges::count(faults.cut_off, node) == 0;
}

void MemoryJournal::set_writer(std::string name, std::uint32_t reach) {
  holder_ = {.name = std::move(name), .reach = reach, .version = holder_.version + 1};
  ++term_;
}

order::Journal::Result MemoryJournal::write(NodeId node, std::uint64_t term, Stored stored) {
  using Result = order::Journal::Result;
  if (term != term_) return Result::failed;  // fencing
  const bool fails = random_.chance(faults.failure) || !reachable(node);
  if (!stored.record.content) return fails ? Result::failed : Result::durable;
  if (faults.full && !fails) return Result::full;
  if (!fails || random_.chance(0.5)) {
    CHECK(stored.record.number == records_.size() + 1);
    records_.push_back(std::move(stored));
  }
  return fails ? Result::failed : Result::durable;
}

void MemoryJournal::restore(std::size_t records) {
  records_.resize(std::min(records, records_.size()));
  if (records == 0) writers_.clear();
  set_writer("", 0);
}

std::vector<order::Journal::Record> MemoryJournal::retained() const {
  std::vector<order::Journal::Record> all;
  for (const Stored& stored : records_) {
    if (stored.record.number >= records_.back().needed) all.push_back(stored.record);
  }
  return all;
}

}  // namespace starling::sim
