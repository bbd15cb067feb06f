// OpenQueries: this node's outstanding queries, and the members that have replied to each.
//
// protocol/serf section 10: a query accepts one ack and one response per member. Serf keeps two
// maps per query. Here all replies share one chained hash table, keyed by query, kind and name, so
// memory is bounded however the replies are distributed. Two names with the same 64-bit hash count
// as one member. Owned by one shard and called on its thread.
//
// Bounds: `queries_max` queries and `answers_max` replies in total. find() is O(open queries),
// add_reply() is O(1), and close() is O(replies to the query).
#pragma once

#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/time.h"
#include "wire/base/types.h"

namespace starling {

struct OpenQueryLimits {
  std::uint32_t queries_max = 256;
  std::uint32_t answers_max = 65'536;
};

struct OpenQuery {
  bool used = false;
  bool want_acks = false;
  // No caller is waiting for the query. It is kept to recognize late replies until its entry is
  // needed.
  bool ended = false;
  std::uint32_t id = 0;
  std::uint32_t index = 0;    // index in the table; also identifies its timer
  std::uint32_t answers = 0;  // head of its reply list, as entry index + 1; 0 if empty
  LamportTime time{};
  std::uint64_t request_id = 0;  // of the command that started the query
  Instant deadline{}, started_at{};
  Bytes message = {};  // the encoded query, in QueryState::messages
};

enum class ReplyKind : std::uint8_t { ack, response };

class OpenQueries {
 public:
  // `key` makes hash table positions unpredictable to responders.
  OpenQueries(Arena& arena, OpenQueryLimits limits, HashKey key);
  static std::size_t footprint(OpenQueryLimits limits);

  // Stores a copy of `query` and initializes its bookkeeping fields. If the table is full, closes
  // an ended query to make space, or returns nullptr if there is none.
  OpenQuery* open(const OpenQuery& query);
  // Returns the query with this Lamport time, or nullptr. A node sends at most one query per time.
  OpenQuery* find(LamportTime time);
  OpenQuery* find_by_request_id(std::uint64_t request_id);
  OpenQuery& at(std::uint32_t index) { return queries_[index]; }
  void close(OpenQuery& query);
  std::uint32_t size() const { return size_; }
  std::uint32_t capacity() const { return static_cast<std::uint32_t>(queries_.size()); }

  enum class Verdict : std::uint8_t { fresh, duplicate, no_space };
  Verdict add_reply(OpenQuery& query, ReplyKind kind, NameHash from);
  // Removes the reply that was added last, so that its repetition counts as fresh.
  void forget_reply(OpenQuery& query);

 private:
  struct Reply {
    std::uint64_t key;
    std::uint32_t next;           // next entry + 1, in the bucket or the free list
    std::uint32_t next_of_query;  // next entry + 1 of the same query
    std::uint32_t index;          // index of its query
  };
  std::size_t bucket(std::uint64_t key) const {
    return static_cast<std::size_t>(key_.of(NameHash{key})) & (buckets_.size() - 1);
  }
  void unlink(std::uint32_t entry);
  bool close_ended();

  HashKey key_;
  std::span<OpenQuery> queries_;
  std::span<Reply> answers_;
  std::span<std::uint32_t> buckets_;  // first entry + 1
  std::uint32_t free_ = 0;            // head of the free list, as entry + 1
  std::uint32_t fresh_ = 0;           // entries from here on were never used
  std::uint32_t size_ = 0;
  std::uint32_t end_ = 0;  // one past the highest query index in use
};

}  // namespace starling
