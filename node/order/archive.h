// Archive: the leader's copy of its journal, with the indexes for deduplication and the positions
// of durable consumers.
//
// All of its state follows from the retained records, so a new leader rebuilds it by reading them.
// The indexes also cover events that are not durable yet; the leader discards the archive when an
// append fails. Single-threaded.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "node/order/messages.h"
#include "node/order/topic_marks.h"

namespace starling::order {

class Archive {
 public:
  static constexpr std::size_t consumers_max = 1'024;
  // A record counts this much more than its size, which bounds the number of records.
  static constexpr std::size_t record_overhead_bytes = 1'024;
  using Names = std::set<std::string, std::less<>>;

  // Returns an error for the user if the records are malformed or not consecutive.
  static std::expected<Archive, std::string> load(std::vector<Journal::Record> records);

  Position start() const { return start_; }  // precedes the oldest retained event
  Position head() const { return records_.empty() ? start_ : records_.back().stored.batch.end(); }
  std::uint64_t next_number() const { return first_number_ + records_.size(); }
  std::size_t bytes() const { return bytes_; }
  // Returns a time that no dropped event follows, in microseconds since 1970; 0 if there is none.
  std::uint64_t dropped_us() const {
    return start_.counter == 0 || records_.empty() ? 0 : records_.front().stored.batch.timestamp;
  }
  // Returns the newest batch that has events, or nullptr.
  const StoredBatch* last_events() const;

  // Returns the retained batch that has events and equals `bytes`, or nullptr.
  const StoredBatch* find_batch(Bytes bytes) const;

  // Returns the response to an event that must not be sequenced (again), or nullopt.
  std::optional<Response> find(const BatchEntry& entry, std::optional<Position> retry_after) const;
  // Returns true if this number of the entry's run, or a later one, is retained.
  bool has_passed(const BatchEntry& entry) const;
  // If earlier and later numbers are retained, but not this one, returns the next. Otherwise 0.
  std::uint64_t overtaken_by(const BatchEntry& entry) const;
  void remember(const BatchEntry& entry, Position position);

  struct Committed {
    Position position;
    std::uint64_t record = 0;  // the newest record that has it
    bool at_oldest = false;    // `position` follows start() until a record has it
  };
  const std::map<std::string, Committed, std::less<>>& consumers() const { return consumers_; }
  // Returns true if a durable record has the consumer's name, and no later one is being appended.
  bool is_durable(std::string_view name) const {
    const auto known = consumers_.find(name);
    return known != consumers_.end() && known->second.record < next_number();
  }
  // Applies a commit that will be in a later record. Returns false at consumers_max.
  bool commit(const Commit& commit);

  // Completes the next record, which so far has only its batch, with the positions of `names` and
  // of the consumers whose record it displaces. Returns the first record that is still needed.
  std::uint64_t complete_record(Buffer& record, Names names, std::size_t retention_bytes);
  // Adds the next record once it is durable, and drops the records below `needed`.
  void add(JournalRecord record, std::uint64_t needed);

  // The start for Fetch::Start::age: the batches after `position`, and those just before it whose
  // timestamps are within the bounds.
  struct TimeWindow {
    Position position = {};
    std::uint64_t from_us = UINT64_MAX, to_us = 0;
  };
  // Commits the start of a fetch, unless its name has a position. Returns false at consumers_max.
  bool register_consumer(const Fetch& fetch, TimeWindow window);
  // Returns at least one batch, if any follows the start, and otherwise at most `bytes_max`. The
  // views are valid until add().
  Fetched read(const Fetch& fetch, TimeWindow window, std::size_t bytes_max) const;

 private:
  // Consecutive submissions of one run with consecutive positions.
  struct Range {
    std::uint64_t number = 0, count = 0;
    Position position;
  };
  std::optional<Position> position_of(const BatchEntry& entry) const;
  void drop_oldest();
  DroppedMarks marks_before(std::uint64_t needed) const;
  Position locate(const Fetch& fetch, TimeWindow window) const;
  bool dropped_only_other_topics(Position after, std::string_view topic) const;

  std::deque<JournalRecord> records_;
  std::uint64_t first_number_ = 1;
  Position start_;
  std::size_t bytes_ = 0;

  std::map<std::uint64_t, std::deque<Range>> runs_;
  std::map<std::string, Position> client_ids_;
  std::map<std::string, Committed, std::less<>> consumers_;

  // The last dropped counter of each topic and of each epoch.
  TopicMarks dropped_topics_;
  std::map<std::uint64_t, std::uint64_t> dropped_epochs_;
};

}  // namespace starling::order
