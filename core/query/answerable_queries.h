// AnswerableQueries: the received queries that this node can still respond to.
//
// protocol/serf section 10 allows one response per query, before its deadline. The originator
// chooses the deadline, so keeping each entry until its deadline would let a peer fill the table.
// Instead, a new query always finds a place: that of an expired query, or else of the oldest
// answered one, or else of the oldest. Owned by one shard and called on its thread.
//
// Bounds: `queries_max` entries, each with a name of up to `name_bytes_max`, from the arena. add()
// reads all of them if none has expired.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/time.h"
#include "wire/base/types.h"

namespace starling {

struct AnswerableQueryLimits {
  std::uint32_t queries_max = 1024;
  std::uint32_t name_bytes_max = 255;
};

struct AnswerableQuery {
  std::uint64_t number = 0;  // identifies the query to the application; rises from 1, in steps
  LamportTime time{};
  std::uint32_t id = 0;
  Endpoint origin;  // destination of acks and responses
  NameHash origin_member{};
  Instant deadline{};
  std::uint8_t relay_factor = 0;
  bool answered = false;
  bool filtered = false;  // the query has filters
  bool receipts = false;  // see Query::flag_receipts
  std::uint16_t source_bytes = 0;
};

class AnswerableQueries {
 public:
  AnswerableQueries(Arena& arena, AnswerableQueryLimits limits);
  static std::size_t footprint(AnswerableQueryLimits limits);

  // Stores a query and assigns its number. `source` is the originator's name. It is truncated to
  // name_bytes_max, which is harmless because it only labels relayed responses.
  const AnswerableQuery& add(Instant now, AnswerableQuery query, std::string_view source);
  // Returns nullptr if the number is unknown or a newer query has overwritten the entry.
  AnswerableQuery* find(std::uint64_t number);
  // Returns the query with this id and originator, even if it has expired, or nullptr. Reads all
  // entries.
  AnswerableQuery* find(std::uint32_t id, std::string_view originator);
  // Returns false if the query, which find() lacks, has certainly expired.
  bool may_be_evicted(Instant now, std::uint64_t number) const {
    return number <= evicted_number_ && now <= evicted_deadline_;
  }
  std::string_view source(const AnswerableQuery& query) const;

 private:
  std::size_t index_for(std::uint64_t number) const { return number % queries_.size(); }

  std::span<AnswerableQuery> queries_;
  std::span<char> names_;
  std::uint32_t name_bytes_max_;
  std::uint64_t last_ = 0;
  // The highest values among the entries that were overwritten before their deadline.
  std::uint64_t evicted_number_ = 0;
  Instant evicted_deadline_ = Instant::min();
};

}  // namespace starling
