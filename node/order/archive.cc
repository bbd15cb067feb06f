#include "node/order/archive.h"

#include <algorithm>
#include <utility>

namespace starling::order {

namespace {

constexpr std::uint64_t not_journaled = UINT64_MAX;

std::string client_key(const BatchEntry& entry) {
  std::string key(1, static_cast<char>(entry.topic.size()));
  return key.append(entry.topic).append(entry.client_id);
}

std::size_t cost_of(const JournalRecord& record) {
  return record.stored.storage->size() + Archive::record_overhead_bytes;
}

DroppedMarks marks_of(const JournalRecord& record) {
  return read_message<DroppedMarks>(record.dropped).value_or(DroppedMarks{});
}

void raise_mark(std::uint64_t& mark, std::uint64_t counter) {
  mark = std::max(mark, counter);
}

void forget_old_epochs(std::map<std::uint64_t, std::uint64_t>& epochs) {
  while (epochs.size() > DroppedMarks::epochs_max) epochs.erase(epochs.begin());
}

template <class Visit>
void for_each_entry(const Batch& batch, Visit&& visit) {
  Reader in(batch.entries);
  const std::size_t ahead = 8 * batch.entries.size() / std::max(batch.count, 1U);
  for (std::uint32_t i = 1; i <= batch.count; ++i) {
    // An old record is not in the processor's cache. Entries tend to have similar sizes.
    __builtin_prefetch(in.rest().data() + std::min(in.left(), ahead));
    visit(read_entry(in), Position{batch.epoch, batch.previous.counter + i});
  }
}

}  // namespace

std::expected<Archive, std::string> Archive::load(std::vector<Journal::Record> records) {
  Archive archive;
  for (Journal::Record& raw : records) {
    Decoded<JournalRecord> record = decode_record(std::move(raw.content));
    if (record && archive.records_.empty()) {
      archive.first_number_ = raw.number;
      archive.start_ = record->stored.batch.previous;
    }
    if (!record || raw.number != archive.next_number() ||
        record->stored.batch.previous != archive.head()) {
      return std::unexpected("journal record " + std::to_string(raw.number) +
                             " is malformed or out of sequence; restore or replace the journal");
    }
    for_each_entry(record->stored.batch, [&](const BatchEntry& entry, Position position) {
      archive.remember(entry, position);
    });
    for (Reader in(record->commits); in.left() > 0;) {
      const Commit commit = read_fields<Commit>(in);
      archive.consumers_.erase(std::string(commit.name));
      if (!commit.position) continue;
      archive.consumers_.emplace(commit.name, Committed{*commit.position, raw.number});
    }
    archive.add(std::move(*record), 0);
  }
  // Version 1.0 wrote no marks, and an operator may have removed records.
  const auto marked = archive.dropped_epochs_.find(archive.start_.epoch);
  if (marked == archive.dropped_epochs_.end() || marked->second < archive.start_.counter) {
    archive.dropped_topics_.raise_all(archive.start_.counter);
    archive.dropped_epochs_[archive.start_.epoch] = archive.start_.counter;
  }
  return archive;
}

const StoredBatch* Archive::last_events() const {
  const auto last = std::find_if(records_.rbegin(), records_.rend(),
                                 [](const auto& record) { return record.stored.batch.count > 0; });
  return last == records_.rend() ? nullptr : &last->stored;
}

const StoredBatch* Archive::find_batch(Bytes bytes) const {
  Reader in(bytes);
  const Position previous{in.u64(), in.u64()};
  const auto next = std::ranges::upper_bound(
      records_, previous, {},
      [](const JournalRecord& record) { return record.stored.batch.end(); });
  return next != records_.end() && next->stored.batch.count > 0 &&
                 as_text(next->stored.bytes) == as_text(bytes)
             ? &next->stored
             : nullptr;
}

bool Archive::has_passed(const BatchEntry& entry) const {
  const auto run = runs_.find(entry.run);
  return run != runs_.end() && entry.number < run->second.back().number + run->second.back().count;
}

std::uint64_t Archive::overtaken_by(const BatchEntry& entry) const {
  if (!has_passed(entry) || position_of(entry)) return 0;
  const std::deque<Range>& ranges = runs_.at(entry.run);
  const auto next = std::ranges::upper_bound(ranges, entry.number, {}, &Range::number);
  return next == ranges.begin() || next == ranges.end() ? 0 : next->number;
}

std::optional<Position> Archive::position_of(const BatchEntry& entry) const {
  const auto run = runs_.find(entry.run);
  if (run == runs_.end()) return std::nullopt;
  const auto next = std::ranges::upper_bound(run->second, entry.number, {}, &Range::number);
  if (next == run->second.begin()) return std::nullopt;
  const Range& range = *std::prev(next);
  const std::uint64_t offset = entry.number - range.number;
  if (offset >= range.count) return std::nullopt;
  return Position{range.position.epoch, range.position.counter + offset};
}

std::optional<Response> Archive::find(const BatchEntry& entry,
                                      std::optional<Position> retry_after) const {
  const auto run = runs_.find(entry.run);
  // A run's events are sequenced in the order of their numbers. Without any of them, the first
  // attempt may be among the dropped events.
  const bool is_old = run == runs_.end()
                          ? retry_after && *retry_after < start_ && start_.counter > 0
                          : has_passed(entry);
  if (const auto position = is_old ? position_of(entry) : std::nullopt)
    return Response{.position = *position};
  if (!entry.client_id.empty()) {
    if (const auto known = client_ids_.find(client_key(entry)); known != client_ids_.end()) {
      return Response{.status = Response::Status::duplicate, .position = known->second};
    }
  }
  if (is_old) return Response{.status = Response::Status::expired};
  return std::nullopt;
}

void Archive::remember(const BatchEntry& entry, Position position) {
  std::deque<Range>& ranges = runs_[entry.run];
  if (ranges.empty() || entry.number != ranges.back().number + ranges.back().count ||
      position != Position{ranges.back().position.epoch,
                           ranges.back().position.counter + ranges.back().count}) {
    ranges.push_back({.number = entry.number, .position = position});
  }
  ++ranges.back().count;
  if (!entry.client_id.empty()) client_ids_.insert_or_assign(client_key(entry), position);
}

bool Archive::commit(const Commit& commit) {
  const auto known = consumers_.find(commit.name);
  if (!commit.position) {
    if (known != consumers_.end()) consumers_.erase(known);
  } else if (known == consumers_.end()) {
    if (consumers_.size() >= consumers_max) return false;
    consumers_.emplace(commit.name, Committed{*commit.position, not_journaled});
  } else if (Position& stored = known->second.position;
             *commit.position > stored || stored > head()) {
    // A position beyond the head is not from this journal, and must not block later commits.
    stored = *commit.position;
    known->second.at_oldest = false;
  }
  return true;
}

bool Archive::register_consumer(const Fetch& fetch, TimeWindow window) {
  if (consumers_.contains(fetch.name)) return true;
  if (!commit({fetch.name, locate(fetch, window)})) return false;
  consumers_.find(fetch.name)->second.at_oldest = fetch.start == Fetch::Start::oldest;
  return true;
}

std::uint64_t Archive::complete_record(Buffer& record, Names names, std::size_t retention_bytes) {
  std::uint64_t needed = first_number_;
  Position next_start = start_;
  std::size_t bytes = bytes_ + record.size() + record_overhead_bytes;
  for (auto old = records_.begin(); old != records_.end() && bytes > retention_bytes; ++old) {
    for (Reader in(old->commits); in.left() > 0;) {
      const auto known = consumers_.find(read_fields<Commit>(in).name);
      if (known != consumers_.end() && known->second.record == needed) names.insert(known->first);
    }
    bytes -= cost_of(*old);
    next_start = old->stored.batch.end();
    ++needed;
  }
  for (const std::string& name : names) {
    Commit commit{.name = name, .position = std::nullopt};
    if (const auto known = consumers_.find(name); known != consumers_.end()) {
      // Otherwise the consumer would begin with a gap for the events that this record displaces.
      if (std::exchange(known->second.at_oldest, false)) known->second.position = next_start;
      known->second.record = next_number();
      commit.position = known->second.position;
    }
    append_fields(commit, record);
  }
  if (needed > first_number_) append_fields(marks_before(needed), record);
  return needed;
}

DroppedMarks Archive::marks_before(std::uint64_t needed) const {
  DroppedMarks marks{.floor = dropped_topics_.floor(), .epochs = {{start_.epoch, start_.counter}}};
  for (std::size_t index = 0; index < needed - first_number_; ++index) {
    // A mark that a later record exceeds is not carried on.
    const DroppedMarks carried = marks_of(records_[index]);
    for (const auto& [topic, counter] : carried.topics) {
      if (counter == dropped_topics_.of(topic)) raise_mark(marks.topics[topic], counter);
    }
    for (const auto& [epoch, counter] : carried.epochs) {
      const auto last = dropped_epochs_.find(epoch);
      if (last != dropped_epochs_.end() && last->second == counter)
        raise_mark(marks.epochs[epoch], counter);
    }
    const Batch& batch = records_[index].stored.batch;
    std::string_view topic;
    std::uint64_t* mark = nullptr;
    for_each_entry(batch, [&](const BatchEntry& entry, Position position) {
      if (std::exchange(topic, entry.topic) != entry.topic || mark == nullptr)
        mark = &marks.topics[hash_topic(topic)];
      raise_mark(*mark, position.counter);
    });
    raise_mark(marks.epochs[batch.epoch], batch.end().counter);
  }
  forget_old_epochs(marks.epochs);
  if (marks.topics.size() > DroppedMarks::topics_max) {
    for (const auto& [topic, counter] : std::exchange(marks.topics, {}))
      raise_mark(marks.floor, counter);
  }
  return marks;
}

void Archive::add(JournalRecord record, std::uint64_t needed) {
  const DroppedMarks marks = marks_of(record);
  dropped_topics_.raise_all(marks.floor);
  for (const auto& [topic, counter] : marks.topics) dropped_topics_.raise(topic, counter);
  for (const auto& [epoch, counter] : marks.epochs) raise_mark(dropped_epochs_[epoch], counter);
  forget_old_epochs(dropped_epochs_);
  bytes_ += cost_of(record);
  records_.push_back(std::move(record));
  while (first_number_ < needed) drop_oldest();
}

void Archive::drop_oldest() {
  const Batch& batch = records_.front().stored.batch;
  for_each_entry(batch, [&](const BatchEntry& entry, Position position) {
    const auto run = runs_.find(entry.run);
    Range& range = run->second.front();
    ++range.number;
    ++range.position.counter;
    if (--range.count == 0) run->second.pop_front();
    if (run->second.empty()) runs_.erase(run);
    if (entry.client_id.empty()) return;
    const auto known = client_ids_.find(client_key(entry));
    if (known != client_ids_.end() && known->second == position) client_ids_.erase(known);
  });
  start_ = batch.end();
  bytes_ -= cost_of(records_.front());
  records_.pop_front();
  ++first_number_;
}

Position Archive::locate(const Fetch& fetch, TimeWindow window) const {
  if (const auto known = consumers_.find(fetch.name); known != consumers_.end()) {
    return known->second.position;
  }
  if (fetch.start == Fetch::Start::after) return fetch.after;
  if (fetch.start == Fetch::Start::oldest) return start_;
  const auto older = std::find_if(records_.rbegin(), records_.rend(), [&](const auto& record) {
    const std::uint64_t timestamp = record.stored.batch.timestamp;
    return record.stored.batch.end() <= window.position &&
           (timestamp < window.from_us || timestamp > window.to_us);
  });
  if (older != records_.rend()) return std::min(older->stored.batch.end(), fetch.after);
  return {};  // dropped events may be younger too
}

bool Archive::dropped_only_other_topics(Position after, std::string_view topic) const {
  const auto epoch = dropped_epochs_.find(after.epoch);
  return epoch != dropped_epochs_.end() && after.counter <= epoch->second &&
         dropped_topics_.of_subscription(topic) <= after.counter;
}

Fetched Archive::read(const Fetch& fetch, TimeWindow window, std::size_t bytes_max) const {
  const Position after = locate(fetch, window);
  Fetched fetched{.start = after, .head = head()};
  if (after == head()) return fetched;
  auto next = std::ranges::upper_bound(
      records_, after, {}, [](const JournalRecord& record) { return record.stored.batch.end(); });
  // A position beyond the head is from another journal. All events of this one are then new.
  if (next == records_.end()) next = records_.begin();
  if (next == records_.end() || !next->stored.batch.contains(after)) {
    fetched.start = next == records_.end() ? start_ : next->stored.batch.previous;
    const bool was_dropped = after < start_;
    if (!was_dropped || !dropped_only_other_topics(after, fetch.topic)) fetched.gap_after = after;
    if (was_dropped && after.counter < start_.counter) {
      fetched.missed = start_.counter - after.counter;
    }
  }
  for (std::size_t bytes = 0; next != records_.end(); ++next) {
    if (next->stored.batch.end() == next->stored.batch.previous) continue;
    bytes += next->stored.bytes.size();
    if (bytes > bytes_max && !fetched.batches.empty()) break;
    fetched.batches.push_back(next->stored.bytes);
  }
  return fetched;
}

}  // namespace starling::order
